//! What a membership shows of the members.

use beegate_gossip::{Counters, KnownMember};
use beegate_model::MemberId;
use beegate_wire::address::Address;
use beegate_wire::swim::Member;

/// All members as of some moment.
#[derive(Clone, Debug, Default)]
pub struct Members {
    /// Ourselves; none until the driver runs.
    pub own: Option<Member>,
    /// All others, by id.
    pub others: Vec<KnownMember>,
    /// What was refused, suspected, refuted so far.
    pub counters: Counters,
    /// Whom we were told to ask first.
    pub contacts: Vec<Contact>,
}

/// Somebody to ask first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// Where.
    pub address: Address,
    /// Why there was no answer the last time; none while there was one, or nothing was asked.
    pub failure: Option<String>,
}

impl Contact {
    /// One that was not asked yet.
    #[must_use]
    pub fn new(address: Address) -> Self {
        Self { address, failure: None }
    }
}

impl Members {
    /// The member that announces this very address text (cluster-protocol §3.9).
    #[must_use]
    pub fn by_address(&self, address: &Address) -> Option<&KnownMember> {
        self.others.iter().find(|known| known.member.address == *address)
    }

    /// The member with this id.
    #[must_use]
    pub fn by_id(&self, id: &MemberId) -> Option<&KnownMember> {
        self.others.iter().find(|known| known.member.id == *id)
    }
}
