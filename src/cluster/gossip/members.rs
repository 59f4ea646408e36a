//! The member table and the rules for applying updates to it (cluster-protocol §3.6).

use std::collections::{BTreeMap, VecDeque};

use super::config::Limits;
use super::io::Event;
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::swim::{Address, Member, Properties};

/// An entry of the member table. Its state is never absent or dead: dead members are removed.
#[derive(Clone, Debug)]
pub struct KnownMember {
    /// The latest known state of the member.
    pub member: Member,
    /// When it last sent us a request or response; `None` if it is known only second-hand.
    pub last_heard: Option<Millis>,
    pub(super) suspect_since: Option<Millis>,
}

impl KnownMember {
    pub(super) fn state(&self) -> MemberState {
        self.member.state.unwrap_or(MemberState::Suspect)
    }
}

/// Event counts since startup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Updates rejected because a limit was reached.
    pub refused: u64,
    /// Stale updates about dead members that were ignored.
    pub stale: u64,
    /// Refutations of claims about the local member.
    pub refutations: u64,
    /// Failed probes, including those of contact points.
    pub probes_failed: u64,
    /// Suspicions raised by the local member.
    pub suspicions: u64,
    /// Members declared dead by the local member.
    pub deaths: u64,
    /// Member lists received in synchronisations.
    pub syncs: u64,
}

/// The origin of an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// From the member itself, in a request.
    Request,
    /// From the member itself, in its reply to our probe.
    Reply,
    /// From another member.
    SecondHand,
}

/// A member that died.
#[derive(Clone, Copy, Debug)]
struct Tombstone {
    incarnation: i64,
    since: Millis,
}

/// All other members. Ordered maps keep outputs independent of hash seeds.
#[derive(Debug)]
pub(super) struct Members {
    limits: Limits,
    /// Whether the local member is a broker.
    pub(super) is_broker: bool,
    known: BTreeMap<MemberId, KnownMember>,
    dead: BTreeMap<MemberId, Tombstone>,
    /// The latest update of each member that has not been gossiped yet.
    pub(super) queue: BTreeMap<MemberId, Member>,
    pub(super) events: VecDeque<Event>,
    pub(super) counters: Counters,
}

impl Members {
    pub(super) fn new(limits: Limits, own: &MemberId) -> Self {
        Self {
            limits,
            is_broker: own.is_of_broker(),
            known: BTreeMap::new(),
            dead: BTreeMap::new(),
            queue: BTreeMap::new(),
            events: VecDeque::new(),
            counters: Counters::default(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.known.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &KnownMember> {
        self.known.values()
    }

    pub(super) fn get(&self, id: &MemberId) -> Option<&KnownMember> {
        self.known.get(id)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &MemberId> {
        self.known.keys()
    }

    pub(super) fn address(&self, id: &MemberId) -> Option<&Address> {
        self.known.get(id).map(|known| &known.member.address)
    }

    /// Whether others may learn that we suspect this member or have given it up. A gateway cannot
    /// tell a broker's failure from its own, and brokers that believed it would start elections.
    pub(super) fn may_accuse(&self, id: &MemberId) -> bool {
        self.is_broker || !id.is_of_broker()
    }

    /// Records direct contact with a member.
    pub(super) fn record_contact(&mut self, now: Millis, id: &MemberId) {
        let may_accuse = self.may_accuse(id);
        if let Some(known) = self.known.get_mut(id) {
            known.last_heard = Some(now);
            // Nobody helps a broker to refute a gateway's suspicion, so it gets more time.
            if !may_accuse {
                known.suspect_since = known.suspect_since.and(Some(now));
            }
        }
    }

    /// Applies an update about another member. Updates without a state are placeholders and are
    /// ignored.
    pub(super) fn apply(&mut self, now: Millis, update: Member, source: Source) {
        let Some(state) = update.state else { return };
        let extra = update.original.as_ref().map_or(0, |original| original.extra_bytes());
        if !self.fits(&update.properties) || extra > self.limits.property_bytes_max {
            self.counters.refused += 1;
            return;
        }
        let id = update.id.clone();
        self.adopt_original(&update, source);
        match self.known.get(&id) {
            None => self.apply_unknown(now, update, state, source),
            Some(known) if is_replacement(&known.member, &update, state) => {
                self.replace(now, update, state);
            }
            Some(known) if update.incarnation > known.member.incarnation => {
                self.apply_newer(now, update, state);
            }
            Some(known) if update.incarnation == known.member.incarnation => {
                if state > known.state() {
                    self.advance(now, &id, state);
                    self.enqueue(&id, update);
                } else if source == Source::Reply
                    && state == MemberState::Alive
                    && !self.may_accuse(&id)
                {
                    // A broker with a leased node id replies without refuting. We notified nobody
                    // of our suspicion, so it needs no new incarnation.
                    self.end_suspicion(&id);
                }
            }
            Some(_) => {}
        }
        if source != Source::SecondHand {
            self.record_contact(now, &id);
        }
    }

    /// Keeps the most reliable encoding of a member. Relays of older versions drop fields and newer
    /// ones add defaults, so the member's own wins, and until then the one with extra fields.
    fn adopt_original(&mut self, update: &Member, source: Source) {
        let Some(known) = self.known.get_mut(&update.id) else { return };
        let is_better = source != Source::SecondHand
            || (known.last_heard.is_none() && known.member.original.is_none());
        if is_better && update.timestamp == known.member.timestamp {
            known.member.original.clone_from(&update.original);
        }
    }

    fn fits(&self, properties: &Properties) -> bool {
        let bytes: usize = properties.iter().map(|(name, value)| name.len() + value.len()).sum();
        bytes <= self.limits.property_bytes_max
    }

    fn apply_unknown(
        &mut self,
        now: Millis,
        mut update: Member,
        state: MemberState,
        source: Source,
    ) {
        if state != MemberState::Alive {
            return;
        }
        if self.known.len() >= self.limits.members_max {
            self.counters.refused += 1;
            return;
        }
        match self.dead.get(&update.id) {
            Some(tombstone) if tombstone.incarnation >= update.incarnation => {
                if source == Source::SecondHand {
                    self.counters.stale += 1;
                    return;
                }
                // The member is alive, but others consider it dead at this incarnation. As a
                // suspect it is probed next and refutes, and its higher incarnation then wins
                // everywhere. A gateway may have been alone in giving up a broker.
                if self.may_accuse(&update.id) || tombstone.incarnation > update.incarnation {
                    update.state = Some(MemberState::Suspect);
                    update.incarnation = tombstone.incarnation;
                }
            }
            _ => drop(self.queue.insert(update.id.clone(), update.clone())),
        }
        self.add(now, update);
    }

    fn add(&mut self, now: Millis, member: Member) {
        self.dead.remove(&member.id);
        self.events.push_back(Event::MemberAdded(member.clone()));
        let suspect_since = (member.state == Some(MemberState::Suspect)).then_some(now);
        let id = member.id.clone();
        self.known.insert(id, KnownMember { member, last_heard: None, suspect_since });
    }

    /// Replaces a member whose id a new process has taken over, discarding all its state.
    fn replace(&mut self, now: Millis, update: Member, state: MemberState) {
        debug_assert_ne!(state, MemberState::Dead);
        if let Some(old) = self.known.remove(&update.id) {
            self.events.push_back(Event::MemberRemoved(old.member));
        }
        self.queue.insert(update.id.clone(), update.clone());
        self.add(now, update);
    }

    fn apply_newer(&mut self, now: Millis, update: Member, state: MemberState) {
        let id = update.id.clone();
        let Some(known) = self.known.get_mut(&id) else { return };
        known.member.incarnation = update.incarnation;
        if known.member.version.is_none() {
            known.member.version.clone_from(&update.version);
        }
        if state == MemberState::Alive {
            self.end_suspicion(&id);
        } else if state == MemberState::Suspect && known.state() == MemberState::Suspect {
            // It refuted in between, so this suspicion is a new one.
            known.suspect_since = Some(now);
        }
        if state != MemberState::Dead {
            self.merge_properties(&id, &update.properties);
        }
        self.advance(now, &id, state);
        self.enqueue(&id, update);
    }

    fn end_suspicion(&mut self, id: &MemberId) {
        let Some(known) = self.known.get_mut(id) else { return };
        if known.suspect_since.take().is_some() {
            known.member.state = Some(MemberState::Alive);
            self.events.push_back(Event::ReachabilityChanged(known.member.clone()));
        }
    }

    /// Applies a worse state at the same incarnation. A better state is ignored.
    fn advance(&mut self, now: Millis, id: &MemberId, state: MemberState) {
        let Some(known) = self.known.get_mut(id) else { return };
        if state <= known.state() {
            return;
        }
        if state == MemberState::Dead {
            self.remove_dead(now, id);
            return;
        }
        known.member.state = Some(state);
        known.suspect_since = Some(now);
        self.events.push_back(Event::ReachabilityChanged(known.member.clone()));
    }

    /// Adds and overwrites properties, but never removes one (cluster-protocol §3.6).
    fn merge_properties(&mut self, id: &MemberId, latest: &Properties) {
        let Some(known) = self.known.get(id) else { return };
        let mut merged = known.member.properties.clone();
        merged.extend(latest.iter().map(|(name, value)| (name.clone(), value.clone())));
        if merged == known.member.properties {
            return;
        }
        // A member that keeps renaming its properties would grow without bound. Start over from its
        // current properties, which are within the limits.
        let merged = if self.fits(&merged) { merged } else { latest.clone() };
        if let Some(known) = self.known.get_mut(id) {
            known.member.properties = merged;
            self.events.push_back(Event::MetadataChanged(known.member.clone()));
        }
    }

    /// Queues a member's current state, or its death, for gossip.
    fn enqueue(&mut self, id: &MemberId, update: Member) {
        let latest = self.known.get(id).map_or(update, |known| known.member.clone());
        self.queue.insert(id.clone(), latest);
    }

    fn remove_dead(&mut self, now: Millis, id: &MemberId) -> Option<Member> {
        let KnownMember { mut member, .. } = self.known.remove(id)?;
        if self.dead.len() >= self.limits.members_max {
            let oldest = self.dead.iter().min_by_key(|(_, tombstone)| tombstone.since);
            if let Some(oldest) = oldest.map(|(id, _)| id.clone()) {
                self.dead.remove(&oldest);
            }
        }
        let tombstone = Tombstone { incarnation: member.incarnation, since: now };
        self.dead.insert(id.clone(), tombstone);
        member.state = Some(MemberState::Dead);
        self.events.push_back(Event::MemberRemoved(member.clone()));
        Some(member)
    }

    /// Suspects a member, unless its incarnation has increased since it was probed.
    pub(super) fn suspect(&mut self, now: Millis, id: &MemberId, probed: i64) -> Option<&Member> {
        let may_accuse = self.may_accuse(id);
        let known = self.known.get_mut(id)?;
        if known.member.incarnation != probed || known.state() != MemberState::Alive {
            return None;
        }
        known.member.state = Some(MemberState::Suspect);
        known.suspect_since = Some(now);
        self.counters.suspicions += 1;
        self.events.push_back(Event::ReachabilityChanged(known.member.clone()));
        if may_accuse {
            self.queue.insert(id.clone(), known.member.clone());
        }
        Some(&known.member)
    }

    /// Removes members that were suspect for longer than `timeout`.
    pub(super) fn expire(&mut self, now: Millis, timeout: Millis, tombstone_ttl: Millis) {
        let overdue =
            |known: &&KnownMember| known.suspect_since.is_some_and(|since| now - since > timeout);
        let ids: Vec<_> =
            self.known.values().filter(overdue).map(|known| known.member.id.clone()).collect();
        for id in ids {
            if let Some(member) = self.remove_dead(now, &id) {
                self.counters.deaths += 1;
                if self.may_accuse(&id) {
                    self.queue.insert(id, member);
                }
            }
        }
        self.dead.retain(|_, tombstone| now - tombstone.since <= tombstone_ttl);
    }

    pub(super) fn check(&self) {
        debug_assert!(self.known.len() <= self.limits.members_max);
        debug_assert!(self.dead.len() <= self.limits.members_max);
        debug_assert!(self.known.iter().all(|(id, known)| {
            *id == known.member.id
                && !self.dead.contains_key(id)
                && known.member.state != Some(MemberState::Dead)
                && (known.member.state == Some(MemberState::Suspect))
                    == known.suspect_since.is_some()
        }));
    }
}

/// Whether an update describes another process with the same id: a different version or a later
/// start time. JVM members detect only the former, and then keep the old address (cluster-protocol
/// §3.6).
fn is_replacement(known: &Member, update: &Member, state: MemberState) -> bool {
    if state == MemberState::Dead {
        return false;
    }
    let other_version = update.version.is_some()
        && known.version.is_some()
        && update.version != known.version
        && update.incarnation > known.incarnation;
    let later_start = update.timestamp > known.timestamp && update.incarnation >= known.incarnation;
    other_version || later_start
}
