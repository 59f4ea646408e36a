//! The membership snapshot.

use beegate_gossip::{Counters, KnownMember, Rival};
use beegate_model::MemberId;
use beegate_wire::address::Address;
use beegate_wire::swim::Member;

/// A snapshot of all members.
#[derive(Clone, Debug, Default)]
pub struct Members {
    /// The local member; `None` until the driver runs.
    pub own: Option<Member>,
    /// All others, by id.
    pub others: Vec<KnownMember>,
    /// Event counts since startup.
    pub counters: Counters,
    /// The configured contact points.
    pub contacts: Vec<Contact>,
    /// The brokers of other clusters that a contact point leads to, or that call this member.
    pub rivals: Vec<Rival>,
    /// How often a broker was asked to probe this member since a member last called it.
    pub unanswered_invitations: u32,
}

/// A contact point and its status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// Its address.
    pub address: Address,
    /// The error of the last request; `None` if it succeeded or none was sent yet.
    pub failure: Option<String>,
    /// Whether the last request got past the handshake, but no response.
    pub unanswered: bool,
}

impl Contact {
    /// A contact point that has not been tried yet.
    pub fn new(address: Address) -> Self {
        Self { address, failure: None, unanswered: false }
    }
}

impl Members {
    /// The member that advertises exactly this address string (cluster-protocol §3.9).
    pub fn by_address(&self, address: &Address) -> Option<&KnownMember> {
        self.others.iter().find(|known| known.member.address == *address)
    }

    /// The member with this id.
    pub fn by_id(&self, id: &MemberId) -> Option<&KnownMember> {
        self.others.iter().find(|known| known.member.id == *id)
    }
}
