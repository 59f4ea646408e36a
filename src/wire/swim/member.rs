//! A cluster member, and the limits for decoding members.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::original::Original;
use super::version::Version;
use crate::address::Address;
use beegate_model::{MemberId, MemberState, Millis};

/// Maximum number of members in a received list.
pub const MEMBERS_MAX: u32 = 4096;
/// Maximum number of properties in a whole payload. Tiny ones take far more memory than bytes.
pub const PROPERTIES_MAX: u32 = 1 << 18;

/// A member's properties by name. Sorted, so that equal maps have equal encodings.
pub type Properties = BTreeMap<String, String>;

/// One member's view of a cluster member (cluster-protocol §3.3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its id.
    pub id: MemberId,
    /// Its advertised address.
    pub address: Address,
    /// Version of its program; unknown for placeholders.
    pub version: Option<Version>,
    /// When its process started, by its own clock.
    pub timestamp: Millis,
    /// Incremented by the member on each change. It decides which of two updates is newer.
    pub incarnation: i64,
    /// Its state according to the sender; `None` for placeholders.
    pub state: Option<MemberState>,
    /// The properties that it advertises.
    pub properties: Properties,
    /// The fields as they arrived, if they hold more than the above.
    pub original: Option<Arc<Original>>,
}

impl Member {
    /// A placeholder for a contact point whose member is not known yet (cluster-protocol §3.5).
    pub fn placeholder(id: MemberId, address: Address) -> Self {
        Self {
            id,
            address,
            version: None,
            timestamp: Millis(0),
            incarnation: 0,
            state: None,
            properties: Properties::new(),
            original: None,
        }
    }

    /// Whether the member can be encoded again without losing or corrupting a field.
    pub fn is_relayable(&self) -> bool {
        self.original.as_ref().is_none_or(|original| original.is_portable())
    }

    /// Whether both members can be in one list, which names the fields only once.
    pub fn has_layout_of(&self, other: &Self) -> bool {
        match (&self.original, &other.original) {
            (Some(ours), Some(theirs)) => ours.has_layout_of(theirs),
            (ours, theirs) => ours.is_none() && theirs.is_none(),
        }
    }
}
