//! Whom to probe next: contact points and members in turn, suspects out of turn.
//!
//! A member's probe of us tells both sides all that our probe of it would. So only those are probed
//! that have been silent for a while.

use std::collections::VecDeque;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

use super::config::SwimConfig;
use super::members::{KnownMember, Members};
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::swim::{Address, Member};

/// Bytes of a random member id.
const ID_BYTES: usize = 16;

/// A contact point's address, with the id that stands for the unknown member there.
#[derive(Clone, Debug)]
struct ContactPoint {
    address: Address,
    placeholder: MemberId,
    probed: Option<Millis>,
}

impl ContactPoint {
    /// As [`quiet_since`]. Without any member the search goes on without a rest.
    fn quiet_since(&self, members: &Members) -> Option<Millis> {
        match members.iter().find(|known| known.member.address == self.address) {
            Some(known) => quiet_since(known),
            None => self.probed.filter(|_| members.len() > 0),
        }
    }
}

/// How long somebody may be silent: a little longer than a broker takes to come round to us. It probes each
/// broker twice, as a member and as a contact point. In large clusters probes also spread news, hence the cap.
fn patience(members: &Members, config: &SwimConfig) -> Millis {
    let probes = i64::try_from(2 * members.len() + 1).unwrap_or(i64::MAX);
    Millis(config.probe_interval.0.saturating_mul(probes)).min(config.sync_interval)
}

/// Since when a member's silence counts; none if it is to be probed in any case.
fn quiet_since(known: &KnownMember) -> Option<Millis> {
    known.last_heard.filter(|_| known.state() == MemberState::Alive)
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
            contacts.push(ContactPoint { address, placeholder, probed: None });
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

    /// When there is somebody to probe, from `earliest` on.
    pub(super) fn due(&self, earliest: Millis, members: &Members, config: &SwimConfig) -> Millis {
        let patience = patience(members, config);
        let contacts = self.contacts.iter().map(|contact| contact.quiet_since(members));
        let mut first = None;
        for since in members.iter().map(quiet_since).chain(contacts) {
            match since.map(|since| since + patience) {
                Some(due) if due > earliest => first = Some(due.min(first.unwrap_or(due))),
                _ => return earliest,
            }
        }
        first.unwrap_or(earliest)
    }

    /// The next one to probe, as we know it.
    pub(super) fn next(
        &mut self,
        now: Millis,
        members: &Members,
        config: &SwimConfig,
        rng: &mut StdRng,
    ) -> Option<Member> {
        self.out_of_turn = !self.out_of_turn;
        if self.out_of_turn {
            let suspects = members.iter().filter(|known| known.state() == MemberState::Suspect);
            let suspects: Vec<_> = suspects.collect();
            if !suspects.is_empty() {
                let chosen = suspects.get(rng.random_range(0..suspects.len()));
                return chosen.map(|known| known.member.clone());
            }
        }
        let patience = patience(members, config);
        self.next_in_round(now, patience, members).or_else(|| {
            self.begin_round(members, rng);
            self.next_in_round(now, patience, members)
        })
    }

    fn next_in_round(
        &mut self,
        now: Millis,
        patience: Millis,
        members: &Members,
    ) -> Option<Member> {
        let is_due = |since: Option<Millis>| since.is_none_or(|since| since + patience <= now);
        std::iter::from_fn(|| self.round.pop_front()).find_map(|target| match target {
            Target::Member(id) => {
                let known = members.get(&id)?;
                is_due(quiet_since(known)).then(|| known.member.clone())
            }
            Target::Contact(address) => {
                let contact = self.contacts.iter_mut().find(|one| one.address == address)?;
                is_due(contact.quiet_since(members)).then(|| {
                    contact.probed = Some(now);
                    Member::placeholder(contact.placeholder.clone(), address)
                })
            }
        })
    }

    fn begin_round(&mut self, members: &Members, rng: &mut StdRng) {
        let mut shuffled: Vec<_> = members.ids().cloned().map(Target::Member).collect();
        shuffled.shuffle(rng);
        let contacts = self.contacts.iter().map(|contact| Target::Contact(contact.address.clone()));
        self.round.extend(contacts);
        self.round.extend(shuffled);
    }
}
