//! Selection of probe targets: contact points and members in turn, and suspects out of turn.
//!
//! An incoming probe gives both sides the same information as an outgoing one, so only members that
//! have been silent for a while are probed.
//!
//! Restarted brokers know a gateway only once it has called them. Until then, a new gateway can
//! neither find it nor get the fleet's job rules from it. A round is too slow for that, because after
//! an outage it is full of members that are gone. So a gateway that hears from no broker also
//! searches: it probes its contact points as quickly as when it starts.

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
/// After this many probe intervals without contact with any broker, a gateway begins to search.
const BROKER_SILENCE: i64 = 3;

/// A contact point's address and the placeholder id of the unknown member behind it.
#[derive(Clone, Debug)]
struct ContactPoint {
    address: Address,
    placeholder: MemberId,
    probed: Option<Millis>,
}

impl ContactPoint {
    fn probe(&mut self, now: Millis) -> Member {
        self.probed = Some(now);
        Member::placeholder(self.placeholder.clone(), self.address.clone())
    }

    /// Like [`quiet_since`]. While no member is known, contact points are probed continuously.
    fn quiet_since(&self, members: &Members) -> Option<Millis> {
        match members.iter().find(|known| known.member.address == self.address) {
            Some(known) => quiet_since(known),
            None => self.probed.filter(|_| members.len() > 0),
        }
    }
}

/// How long a member may be silent before it is probed: slightly longer than a broker's probe
/// cycle, which visits each broker twice, as a member and as a contact point. The time is capped
/// because probes also spread updates in large clusters.
fn max_silence(members: &Members, config: &SwimConfig) -> Millis {
    let probes = i64::try_from(2 * members.len() + 1).unwrap_or(i64::MAX);
    Millis(config.probe_interval.0.saturating_mul(probes)).min(config.sync_interval)
}

/// When a member's silence began; `None` if it must be probed regardless.
fn quiet_since(known: &KnownMember) -> Option<Millis> {
    known.last_heard.filter(|_| known.state() == MemberState::Alive)
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Target {
    Contact(Address),
    Member(MemberId),
}

/// The probe order. Each round visits all targets in a new random order, so that none waits longer
/// than two rounds.
#[derive(Debug)]
pub(super) struct Targets {
    contacts: Vec<ContactPoint>,
    round: VecDeque<Target>,
    /// Whether the last probe went to a suspect out of turn.
    out_of_turn: bool,
}

impl Targets {
    /// Starts with these contact points, skipping our own address.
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

    pub(super) fn contact_points(&self) -> impl Iterator<Item = Address> {
        self.contacts.iter().map(|contact| contact.address.clone())
    }

    /// Adds a new member to the current round.
    pub(super) fn added(&mut self, id: &MemberId, rng: &mut StdRng) {
        let target = Target::Member(id.clone());
        if !self.round.is_empty() && !self.round.contains(&target) {
            let index = rng.random_range(0..=self.round.len());
            self.round.insert(index, target);
        }
    }

    /// When the next target is due for a probe, but not before `earliest`.
    pub(super) fn due(&self, earliest: Millis, members: &Members, config: &SwimConfig) -> Millis {
        let max_silence = max_silence(members, config);
        let contacts = self.contacts.iter().map(|contact| contact.quiet_since(members));
        let mut first = None;
        for since in members.iter().map(quiet_since).chain(contacts) {
            match since.map(|since| since + max_silence) {
                Some(due) if due > earliest => first = Some(due.min(first.unwrap_or(due))),
                _ => return earliest,
            }
        }
        first.unwrap_or(earliest)
    }

    /// When a gateway begins to search, unless it hears from a broker before. One that knows no
    /// member has only contact points in its rounds, and needs no search.
    pub(super) fn search_begins(&self, members: &Members, config: &SwimConfig) -> Option<Millis> {
        if members.is_broker || members.len() == 0 || self.contacts.is_empty() {
            return None;
        }
        let brokers = members.iter().filter(|known| known.member.id.is_of_broker());
        let heard = brokers.filter_map(|known| known.last_heard).max().unwrap_or(Millis(0));
        Some(heard + Millis(config.probe_interval.0.saturating_mul(BROKER_SILENCE)))
    }

    /// Returns the contact point whose turn it is in a search.
    pub(super) fn next_contact(&mut self, now: Millis) -> Option<Member> {
        let contact = self.contacts.iter_mut().min_by_key(|contact| contact.probed)?;
        Some(contact.probe(now))
    }

    /// Returns the next member to probe.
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
        let max_silence = max_silence(members, config);
        self.next_in_round(now, max_silence, members).or_else(|| {
            self.begin_round(members, rng);
            self.next_in_round(now, max_silence, members)
        })
    }

    fn next_in_round(
        &mut self,
        now: Millis,
        max_silence: Millis,
        members: &Members,
    ) -> Option<Member> {
        let is_due = |since: Option<Millis>| since.is_none_or(|since| since + max_silence <= now);
        std::iter::from_fn(|| self.round.pop_front()).find_map(|target| match target {
            Target::Member(id) => {
                let known = members.get(&id)?;
                is_due(quiet_since(known)).then(|| known.member.clone())
            }
            Target::Contact(address) => {
                let contact = self.contacts.iter_mut().find(|one| one.address == address)?;
                is_due(contact.quiet_since(members)).then(|| contact.probe(now))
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
