//! The reasons why the broker cannot read or change its data at the moment.

/// Why an operation was not executed. Each message continues "…, because".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// The broker stops.
    #[error("the broker is shutting down")]
    ShuttingDown,
    /// A log or the data directory cannot be written.
    #[error("{0}")]
    Storage(String),
    /// The search database cannot be read or written.
    #[error("{0}")]
    Search(String),
}
