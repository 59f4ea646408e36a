//! The id of a client request.

use serde::{Deserialize, Serialize};

/// Identifies a client request while its response is outstanding. Opaque to the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u64);
