//! Whom to probe next: contact points and members in turn, suspects out of turn.

use std::collections::VecDeque;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

use super::members::Members;
use beegate_model::{MemberId, MemberState};
use beegate_wire::swim::{Address, Member};

/// Bytes of a random member id.
const ID_BYTES: usize = 16;

/// A contact point's address, with the id that stands for the unknown member there.
#[derive(Clone, Debug)]
struct ContactPoint {
    address: Address,
    placeholder: MemberId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Target {
    Contact(Address),
    Member(MemberId),
}

/// The order of probes: rounds over everybody, each in an order of its own, so that nobody waits
/// longer than two rounds.
#[derive(Debug)]
pub(super) struct Targets {
    contacts: Vec<ContactPoint>,
    round: VecDeque<Target>,
    /// Whether the last probe went to a suspect out of turn.
    out_of_turn: bool,
}

impl Targets {
    /// Begins with these contact points; our own address is skipped.
    pub(super) fn new(addresses: Vec<Address>, own: &Address, rng: &mut StdRng) -> Self {
        let mut contacts: Vec<ContactPoint> = Vec::new();
        for address in addresses {
            if address == *own || contacts.iter().any(|contact| contact.address == address) {
                continue;
            }
            let id = uuid::Builder::from_random_bytes(rng.random::<[u8; ID_BYTES]>());
            let placeholder = MemberId::new(id.into_uuid().to_string());
            contacts.push(ContactPoint { address, placeholder });
        }
        Self { contacts, round: VecDeque::new(), out_of_turn: false }
    }

    /// A member joined: it takes part in the round under way.
    pub(super) fn added(&mut self, id: &MemberId, rng: &mut StdRng) {
        let target = Target::Member(id.clone());
        if !self.round.is_empty() && !self.round.contains(&target) {
            let place = rng.random_range(0..=self.round.len());
            self.round.insert(place, target);
        }
    }

    /// The next one to probe, as we know it.
    pub(super) fn next(&mut self, members: &Members, rng: &mut StdRng) -> Option<Member> {
        self.out_of_turn = !self.out_of_turn;
        if self.out_of_turn {
            let suspects = members.iter().filter(|known| known.state() == MemberState::Suspect);
            let suspects: Vec<_> = suspects.collect();
            if !suspects.is_empty() {
                let chosen = suspects.get(rng.random_range(0..suspects.len()));
                return chosen.map(|known| known.member.clone());
            }
        }
        if self.round.is_empty() {
            self.begin_round(members, rng);
        }
        while let Some(target) = self.round.pop_front() {
            let found = match &target {
                Target::Contact(address) => self.placeholder(address),
                Target::Member(id) => members.get(id).map(|known| known.member.clone()),
            };
            if found.is_some() {
                return found;
            }
        }
        None
    }

    fn placeholder(&self, address: &Address) -> Option<Member> {
        let contact = self.contacts.iter().find(|contact| contact.address == *address)?;
        Some(Member::placeholder(contact.placeholder.clone(), contact.address.clone()))
    }

    fn begin_round(&mut self, members: &Members, rng: &mut StdRng) {
        let mut shuffled: Vec<_> = members.ids().cloned().map(Target::Member).collect();
        shuffled.shuffle(rng);
        let contacts = self.contacts.iter().map(|contact| Target::Contact(contact.address.clone()));
        self.round.extend(contacts);
        self.round.extend(shuffled);
    }
}
