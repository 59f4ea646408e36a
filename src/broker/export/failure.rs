//! Why a target has not accepted records.

/// A failed export, which will be retried.
#[derive(Debug, PartialEq, Eq)]
pub struct Failure {
    /// The HTTP status, if a server has responded. `cause` then quotes the response.
    pub status: Option<u16>,
    pub cause: String,
}

impl Failure {
    /// The cause for clients and the admin port. A server's response may quote variables.
    pub fn summary(&self) -> String {
        match self.status {
            Some(status) => format!("status {status}; the log has more (event=export_failed)"),
            None => self.cause.clone(),
        }
    }
}

impl From<String> for Failure {
    fn from(cause: String) -> Self {
        Self { status: None, cause }
    }
}
