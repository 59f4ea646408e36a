//! `[threads]`: the number of data threads.

use serde::{Deserialize, Serialize};

/// `[threads]`; 0 lets beegate choose by the number of cores.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Threads {
    pub grpc: usize,
    pub http: usize,
    pub data: usize,
}
