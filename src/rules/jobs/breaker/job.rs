//! What a breaker knows about a job, and what it can decide.

use serde::{Deserialize, Serialize};

use beegate_model::{Key, Millis};
use beegate_rest_model::items::{Delay, NO_MESSAGE, split_error};

/// A hold keeps this many bytes of the error, because brokers store it again with each one.
const ERROR_MAX: usize = 500;

/// The shortest hold, and the time between two free attempts. Gateways exchange their results
/// several times within it.
pub(super) const WAIT_MIN: Millis = Millis(5_000);
/// The longest hold, unless more jobs wait than the rate lets through in that time.
pub(super) const WAIT_MAX: Millis = Millis(60_000);

/// A hash of a task's tenant, process and element.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(super) struct TaskId(u64);

/// A job, as its record describes it.
#[derive(Clone, Copy, Debug)]
pub struct JobFacts<'a> {
    /// Its key.
    pub key: Key,
    /// Its physical tenant.
    pub physical_tenant: &'a str,
    /// Its type.
    pub job_type: &'a str,
    /// Its tenant.
    pub tenant: &'a str,
    /// The id of its process.
    pub process: &'a str,
    /// The id of its task.
    pub element: &'a str,
    /// The attempts that it has left.
    pub retries: i32,
    /// The backoff of its last failure.
    pub backoff: Millis,
    /// The message of its last failure.
    pub error: &'a str,
}

impl JobFacts<'_> {
    /// Why it last waited, if a gateway has delayed it since its worker's failure.
    pub(super) fn delay(&self) -> Option<Delay> {
        split_error(self.error).0
    }

    pub(super) fn was_held(&self) -> bool {
        self.delay() == Some(Delay::Breaker)
    }

    pub(super) fn shows_failure(&self) -> bool {
        !self.error.is_empty() || self.backoff > Millis(0)
    }

    /// The hash is FNV-1a, because it must be the same in every release.
    pub(super) fn task(&self) -> TaskId {
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        for name in [self.tenant, self.process, self.element] {
            for byte in name.bytes().chain([0]) {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
            }
        }
        TaskId(hash)
    }

    /// The start of its worker's last error. It is never empty, so that every gateway sees the
    /// failure.
    pub(super) fn last_error(&self) -> &str {
        match split_error(self.error).1 {
            "" => NO_MESSAGE,
            error => error.split_at(error.floor_char_boundary(ERROR_MAX)).0,
        }
    }

    pub(super) fn hold(&self, backoff: Millis, prefix: &str) -> Verdict {
        Verdict::Hold { backoff, message: format!("{prefix}{}", self.last_error()) }
    }
}

/// What to do with an activated job of a protected type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Hand it out.
    Deliver,
    /// Hand it out with one more retry.
    FreeAttempt,
    /// Return it to its broker with unchanged retries.
    Hold {
        /// How long it waits there.
        backoff: Millis,
        /// Its error message meanwhile.
        message: String,
    },
}
