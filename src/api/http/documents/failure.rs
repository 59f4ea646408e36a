//! The error of a document request.

use super::super::problem::Problem;
use super::super::request::multipart::FormError;
use super::document::StoreError;

/// Why a document request failed.
#[derive(Debug)]
pub(super) enum Failure {
    Problem(Problem),
    Store(StoreError),
    /// The upload cannot be parsed.
    Upload(FormError),
    /// A part has an unsupported media type.
    MediaType(String),
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl From<FormError> for Failure {
    fn from(error: FormError) -> Self {
        Self::Upload(error)
    }
}
