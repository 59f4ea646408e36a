//! Indices by which elements and flows refer to each other.

use serde::{Deserialize, Serialize};

/// Index of an element in [`Process::elements`](crate::Process::elements).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ElementIndex(pub u32);

impl ElementIndex {
    /// The process itself.
    pub const PROCESS: ElementIndex = ElementIndex(0);
}

/// Index of a sequence flow in [`Process::flows`](crate::Process::flows).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FlowIndex(pub u32);
