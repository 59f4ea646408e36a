//! What a gateway has found out about non-members. `swim/non_members.rs` has the rules.

use std::collections::BTreeMap;

use beegate_model::{MemberId, Millis};
use beegate_wire::swim::{Address, Member};

/// How long a verdict holds before the non-member's list is read again.
const VERDICT_TIME: Millis = Millis(5_000);

/// A broker that has the id of one of ours, and was running at the same time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rival {
    /// The id of both.
    pub id: MemberId,
    /// Its address.
    pub address: Address,
    /// The address of ours.
    pub ours: Address,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Verdict {
    #[default]
    Open,
    Admitted,
    Refused,
}

#[derive(Debug, Default)]
pub(crate) struct NonMember {
    pub(crate) verdict: Verdict,
    pub(crate) next_check: Millis,
}

/// A non-member whose list has rivals, while one of our brokers is asked whether it still runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Dispute {
    pub(crate) non_member: Address,
    pub(crate) list: Vec<Member>,
    /// The broker that is asked comes first.
    pub(crate) rivals: Vec<Rival>,
    /// Whether each rival started after our broker was last heard.
    pub(crate) are_successors: bool,
}

#[derive(Debug)]
pub(crate) struct NonMembers {
    /// The contact points, each with whether it has led to our cluster. Empty at a broker.
    pub(crate) contacts: BTreeMap<Address, bool>,
    pub(crate) alias: MemberId,
    pub(crate) checked: BTreeMap<Address, NonMember>,
    /// Each with when a contact point or the rival itself last showed it.
    pub(crate) rivals: BTreeMap<Address, (Rival, Option<Millis>)>,
}

impl NonMembers {
    pub(crate) fn new(own: &MemberId, contacts: impl Iterator<Item = Address>) -> Self {
        let contacts = contacts.filter(|_| !own.is_of_broker());
        Self {
            contacts: contacts.map(|address| (address, false)).collect(),
            alias: MemberId::new(format!("{own}-visitor")),
            checked: BTreeMap::new(),
            rivals: BTreeMap::new(),
        }
    }

    pub(crate) fn has_joined(&self) -> bool {
        self.contacts.values().any(|leads_home| *leads_home)
    }

    /// Whether a contact point may be probed, which makes us a member of its cluster.
    pub(crate) fn may_probe(&self, contact: &Address) -> bool {
        let leads_home = self.contacts.get(contact) == Some(&true);
        !self.has_joined() || (leads_home && !self.rivals.contains_key(contact))
    }

    pub(crate) fn is_refused(&self, address: &Address) -> bool {
        self.checked.get(address).is_some_and(|non_member| non_member.verdict == Verdict::Refused)
    }

    /// Records that an address belongs to our cluster.
    pub(crate) fn is_ours(&mut self, address: &Address) {
        self.rivals.remove(address);
        if self.is_refused(address) {
            self.checked.remove(address);
        }
        if let Some(leads_home) = self.contacts.get_mut(address) {
            *leads_home = true;
        }
    }

    pub(crate) fn decide(&mut self, now: Millis, address: &Address, verdict: Verdict) {
        self.checked.insert(address.clone(), NonMember { verdict, next_check: now + VERDICT_TIME });
    }
}
