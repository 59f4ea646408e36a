//! Shows whether a job has failed between two of its activations.

use super::table::id;

/// A digest of a job's retries, error and backoff. If a broker offers the job with another one, somebody has
/// failed it meanwhile, perhaps through a gateway that we do not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureState(u32);

impl FailureState {
    /// For a job with these retries and this error message, whose last backoff ended at that time.
    pub fn new(retries: i32, error: &str, recurring_time: i64) -> Self {
        let error = if error.is_empty() { 0 } else { id(&error) as u32 };
        Self(error ^ retries.cast_unsigned().reverse_bits() ^ recurring_time as u32)
    }
}
