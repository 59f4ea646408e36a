//! A member of the cluster, and the limits of what is read of members.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::original::Original;
use super::version::Version;
use crate::address::Address;
use beegate_model::{MemberId, MemberState, Millis};

/// Most members a received list may have.
pub const MEMBERS_MAX: u32 = 4096;
/// Most properties a received member may have; Zeebe uses two.
pub const PROPERTIES_MAX: u32 = 64;

/// What a member tells about itself, by name. Sorted, so that equal maps have equal bytes.
pub type Properties = BTreeMap<String, String>;

/// A member of the cluster as somebody knows it (cluster-protocol §3.3).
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
    /// Grows with each change it makes to itself; decides which of two opinions is newer.
    pub incarnation: i64,
    /// The sender's opinion of it; none for placeholders.
    pub state: Option<MemberState>,
    /// What it tells about itself.
    pub properties: Properties,
    /// The fields as they arrived, if they hold more than the above.
    pub original: Option<Arc<Original>>,
}

impl Member {
    /// Stands for a contact point whose member is not known yet (cluster-protocol §3.5).
    #[must_use]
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
    #[must_use]
    pub fn is_relayable(&self) -> bool {
        self.original.as_ref().is_none_or(|original| original.is_portable())
    }

    /// Whether both members can be in one list, which names the fields only once.
    #[must_use]
    pub fn has_layout_of(&self, other: &Self) -> bool {
        match (&self.original, &other.original) {
            (Some(ours), Some(theirs)) => ours.has_layout_of(theirs),
            (ours, theirs) => ours.is_none() && theirs.is_none(),
        }
    }
}
