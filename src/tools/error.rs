//! The error of a command that calls a gateway.

use std::io;
use std::path::Path;
use std::process::ExitCode;

use super::output::printable;

/// Exit code of a command whose call failed.
pub(super) const CALL_FAILED: u8 = 2;

/// Why a call gave no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error("`{0}` is not HOST:PORT")]
    Address(String),
    #[error("{file}: {cause}")]
    File { file: String, cause: String },
    #[error("TLS: {0}")]
    Tls(String),
    #[error("cannot connect to {address}: {cause}")]
    Unreachable { address: String, cause: String },
    #[error(
        "{0} speaks HTTP, not gRPC: it is a REST, monitoring or admin port; the default gRPC port is \
         26500"
    )]
    Http(String),
    /// The server rejected the call or failed.
    #[error("{0}")]
    Failed(String),
    #[error("{0}")]
    System(#[from] io::Error),
}

impl CallError {
    pub(super) fn file(file: &Path, cause: impl ToString) -> Self {
        Self::File { file: file.display().to_string(), cause: cause.to_string() }
    }

    /// Prints the error and returns the exit code.
    pub(super) fn report(&self) -> ExitCode {
        eprintln!("beegate: {}", printable(&self.to_string()));
        ExitCode::from(CALL_FAILED)
    }
}

impl From<tonic::Status> for CallError {
    fn from(status: tonic::Status) -> Self {
        Self::Failed(format!("the gateway returned {:?}: {}", status.code(), status.message()))
    }
}

/// The innermost source of an error, which is the most specific.
pub(super) fn root_cause(error: &dyn std::error::Error) -> String {
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    last.to_string()
}
