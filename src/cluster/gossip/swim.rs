//! The SWIM state machine: request handling, probes and gossip.

mod non_members;
mod sync;

use std::collections::{BTreeSet, VecDeque};

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;

use super::batches::batches;
use super::config::SwimConfig;
use super::detector::{Outstanding, Purpose, Round};
use super::io::{Event, Input, Output, ReplyToken, RequestToken, SwimIdentity};
use super::members::{Counters, KnownMember, Members, Source};
use super::targets::Targets;
use super::verdicts::NonMembers;
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::swim::{Address, Member, Request, Response};

/// The target's incarnation in a probe that the target has asked for. Real ones are not negative.
const INVITED: i64 = -1;

/// One member's part in the protocol. Feed inputs with [`Swim::handle`], then drain
/// [`Swim::poll_output`], then call again no later than [`Swim::poll_timeout`].
#[derive(Debug)]
pub struct Swim {
    config: SwimConfig,
    rng: StdRng,
    own: Member,
    own_changed: bool,
    members: Members,
    targets: Targets,
    non_members: NonMembers,
    outstanding: Outstanding,
    round: Option<Round>,
    sync_order: Vec<MemberId>,
    syncing: bool,
    /// When a synchronisation last matched our member list, if nothing has changed since.
    agreed: Option<Millis>,
    next_gossip: Millis,
    next_probe: Millis,
    /// The earliest time of the next probe of a search; `None` while one is in progress.
    next_search: Option<Millis>,
    next_sync: Millis,
    next_conflict_report: Millis,
    next_extra_sync: Millis,
    extra_syncs: usize,
    outputs: VecDeque<Output>,
}

impl Swim {
    /// Creates a member. `now` is the wall clock time and becomes the first incarnation, so that a
    /// restarted member has a higher one. The first probes are due immediately.
    pub fn new(
        config: SwimConfig,
        identity: SwimIdentity,
        contact_points: Vec<Address>,
        seed: u64,
        now: Millis,
    ) -> Self {
        debug_assert!(config.gossip_interval > Millis(0) && config.probe_interval > Millis(0));
        debug_assert!(config.bootstrap_interval > Millis(0) && config.sync_interval > Millis(0));
        debug_assert!(config.probe_timeout > Millis(0));
        let mut rng = StdRng::seed_from_u64(seed);
        let targets = Targets::new(contact_points, &identity.address, &mut rng);
        let own = Member {
            id: identity.id,
            address: identity.address,
            version: identity.version,
            timestamp: now,
            incarnation: now.0,
            state: Some(MemberState::Alive),
            properties: identity.properties,
            original: None,
        };
        Self {
            members: Members::new(config.limits.clone(), &own.id),
            non_members: NonMembers::new(&own.id, targets.contact_points()),
            rng,
            own,
            own_changed: false,
            targets,
            outstanding: Outstanding::default(),
            round: None,
            sync_order: Vec::new(),
            syncing: false,
            agreed: None,
            next_gossip: now + config.gossip_interval,
            next_probe: now,
            next_search: Some(now),
            next_sync: now + config.probe_interval,
            next_conflict_report: now,
            next_extra_sync: now,
            extra_syncs: 0,
            outputs: VecDeque::new(),
            config,
        }
    }

    /// The local member, as advertised to others.
    pub fn own(&self) -> &Member {
        &self.own
    }

    /// A request that its recipient probes us.
    pub fn invitation(&self) -> Request {
        Request::ProbeFor(Box::new(Member { incarnation: INVITED, ..self.own.clone() }))
    }

    /// All other members, by id.
    pub fn members(&self) -> impl Iterator<Item = &KnownMember> {
        self.members.iter()
    }

    /// Looks up another member.
    pub fn member(&self, id: &MemberId) -> Option<&KnownMember> {
        self.members.get(id)
    }

    /// Event counts since startup.
    pub fn counters(&self) -> Counters {
        self.members.counters
    }

    /// Returns the next action to perform.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When the next [`Input::Tick`] is due, unless another input arrives first.
    pub fn poll_timeout(&self) -> Millis {
        // Do not wake up to gossip when there are no updates.
        let gossip = self.has_updates().then_some(self.next_gossip);
        let deadline = self.outstanding.next_deadline();
        let next = [gossip, self.probe_due(), self.search_due(), self.sync_due(), deadline];
        // A running round or synchronisation always has a deadline.
        next.into_iter().flatten().min().unwrap_or(self.next_gossip)
    }

    /// When the next probe is due; `None` while one is in progress.
    fn probe_due(&self) -> Option<Millis> {
        self.round.is_none().then(|| self.targets.due(self.next_probe, &self.members, &self.config))
    }

    /// When the next probe of a search for the brokers is due.
    fn search_due(&self) -> Option<Millis> {
        Some(self.next_search?.max(self.targets.search_begins(&self.members, &self.config)?))
    }

    /// Whether there are updates to gossip.
    fn has_updates(&self) -> bool {
        self.own_changed || !self.members.queue.is_empty()
    }

    /// Handles an input. The resulting actions are available from [`Swim::poll_output`].
    pub fn handle(&mut self, now: Millis, input: Input) {
        match input {
            Input::Tick => {}
            Input::Request { token, request } => self.handle_request(now, token, request),
            Input::Response { token, response } => self.succeeded(now, token, response),
            Input::RequestFailed { token } => self.failed(now, token),
            Input::Gossip { from, updates } => {
                let is_member = self.members().any(|known| known.member.address == from);
                if self.believes(now, &from, is_member) {
                    self.apply_updates(now, updates);
                }
            }
            Input::SetProperty { name, value } => self.set_property(name, value),
            Input::SyncWith(candidates) => self.sync_with(now, &candidates),
            Input::Leave => self.leave(),
        }
        self.publish_events(now);
        self.run_timers(now);
        self.members.check();
        debug_assert!(self.poll_timeout() > now, "a due timer was not handled");
    }

    fn run_timers(&mut self, now: Millis) {
        for token in self.outstanding.overdue(now) {
            self.failed(now, token);
        }
        if now >= self.next_gossip {
            self.gossip(now);
        }
        if self.probe_due().is_some_and(|due| now >= due) {
            self.probe(now);
        }
        if self.search_due().is_some_and(|due| now >= due)
            && let Some(contact) = self.targets.next_contact(now)
        {
            if self.non_members.may_probe(&contact.address) {
                self.next_search = None;
                let purpose = Purpose::Search(contact.address.clone());
                self.send_probe(now, contact, purpose);
            } else {
                self.next_search = Some(now + self.config.bootstrap_interval);
                self.check(now, &contact.address);
            }
        }
        // A change can make a synchronisation due.
        self.publish_events(now);
        if self.sync_due().is_some_and(|due| now >= due) {
            self.synchronise(now);
        }
    }

    // ---- incoming requests ----

    fn handle_request(&mut self, now: Millis, token: ReplyToken, request: Request) {
        let response = match request {
            Request::Probe { prober, target } => {
                self.refute_as_target(&target);
                let from = prober.address.clone();
                // A broker accepts an invitation without knowing us, so it still needs our probes.
                let is_invited = target.incarnation == INVITED;
                let source = if is_invited { Source::SecondHand } else { Source::Request };
                // Without a response, another cluster soon drops us from its members.
                if !self.heard_from(now, *prober, source) && self.non_members.is_refused(&from) {
                    return self.outputs.push_back(Output::Refuse { token });
                }
                Response::Member(Box::new(self.own.clone()))
            }
            Request::Sync(member) => {
                let from = member.address.clone();
                if self.heard_from(now, *member, Source::Request) {
                    Response::Members(self.sync_members())
                } else if self.non_members.is_refused(&from) {
                    return self.outputs.push_back(Output::Refuse { token });
                } else {
                    Response::Members(vec![self.own.clone()])
                }
            }
            Request::ProbeFor(target) => {
                if self.outstanding.relays() < self.config.limits.relays_max {
                    let reply = Purpose::Relay { reply: token, target: target.id.clone() };
                    self.send_probe(now, *target, reply);
                    return;
                }
                self.members.counters.refused += 1;
                Response::Reachable(false)
            }
        };
        self.outputs.push_back(Output::Reply { token, response });
    }

    /// The members for a sync response. It is one list, so it leaves out members with another
    /// layout than ours; the requester learns of those from gossip and from brokers.
    fn sync_members(&self) -> Vec<Member> {
        let others = self.members.iter().map(|known| &known.member);
        let others = others.filter(|member| {
            member.state == Some(MemberState::Alive) || self.members.may_accuse(&member.id)
        });
        let others = others.filter(|member| member.has_layout_of(&self.own)).cloned();
        std::iter::once(self.own.clone()).chain(others).collect()
    }

    /// A probe carries the prober's view of us. If that is wrong, refute it with a higher
    /// incarnation (cluster-protocol §3.4).
    fn refute_as_target(&mut self, seen: &Member) {
        if seen.id != self.own.id {
            return;
        }
        if seen.incarnation > self.own.incarnation {
            self.refute(seen.incarnation);
        } else if seen.state == Some(MemberState::Suspect) {
            self.refute(self.own.incarnation);
        }
    }

    fn refute(&mut self, incarnation: i64) {
        debug_assert!(incarnation >= self.own.incarnation);
        self.own.incarnation = incarnation.saturating_add(1);
        self.members.counters.refutations += 1;
        self.members.queue.insert(self.own.id.clone(), self.own.clone());
        if self.config.broadcast_disputes {
            self.broadcast(self.own.clone());
        }
    }

    // ---- incoming updates ----

    fn apply_updates(&mut self, now: Millis, mut updates: Vec<Member>) {
        let limit = self.config.limits.updates_max;
        self.members.counters.refused += updates.len().saturating_sub(limit) as u64;
        updates.truncate(limit);
        for update in updates {
            self.apply_update(now, update, Source::SecondHand);
        }
    }

    fn apply_update(&mut self, now: Millis, update: Member, source: Source) {
        if update.id == self.own.id {
            self.apply_update_about_self(now, update);
            return;
        }
        self.members.apply(now, update, source);
    }

    /// JVM members ignore updates about themselves and refute only when probed. We immediately
    /// refute a rumour that we have failed, or one about an earlier process with our id.
    fn apply_update_about_self(&mut self, now: Millis, rumour: Member) {
        if rumour.address != self.own.address {
            // Each synchronisation reports it again, which a predecessor would not cause.
            if now >= self.next_conflict_report {
                self.next_conflict_report = now + Millis(self.config.sync_interval.0 / 2);
                self.members.events.push_back(Event::IdentityConflict(rumour));
            }
            return;
        }
        let suspected = matches!(rumour.state, Some(MemberState::Suspect | MemberState::Dead));
        let outdated = rumour.incarnation > self.own.incarnation;
        if outdated || (suspected && rumour.incarnation == self.own.incarnation) {
            self.refute(rumour.incarnation);
        }
    }

    fn set_property(&mut self, name: String, value: Option<String>) {
        let before = match &value {
            Some(value) => self.own.properties.insert(name, value.clone()),
            None => self.own.properties.remove(&name),
        };
        self.own_changed |= before != value;
    }

    /// The protocol has no leave message. Declaring ourselves dead at a new incarnation has the
    /// same effect. Later responses report that state too.
    fn leave(&mut self) {
        self.own.state = Some(MemberState::Dead);
        self.own.incarnation = self.own.incarnation.saturating_add(1);
        self.broadcast(self.own.clone());
    }

    // ---- probes ----

    fn probe(&mut self, now: Millis) {
        let Some(target) = self.targets.next(now, &self.members, &self.config, &mut self.rng)
        else {
            self.end_round(now);
            return;
        };
        let contact = target.state.is_none().then(|| target.address.clone());
        if let Some(contact) = contact.as_ref().filter(|it| !self.non_members.may_probe(it)) {
            self.check(now, contact);
            return self.end_round(now);
        }
        self.round = Some(Round {
            target: target.id.clone(),
            incarnation: target.incarnation,
            contact,
            indirect_probes: BTreeSet::new(),
        });
        self.send_probe(now, target, Purpose::Probe);
    }

    fn send_probe(&mut self, now: Millis, target: Member, purpose: Purpose) {
        let mut timeout = self.config.probe_timeout;
        // Only our probe makes a real broker refute our suspicion, so it must survive an overload.
        let is_suspect = purpose == Purpose::Probe && target.state == Some(MemberState::Suspect);
        if is_suspect && !self.members.may_accuse(&target.id) {
            timeout = timeout.max(self.config.probe_interval);
        }
        let to = target.address.clone();
        let prober = Box::new(self.own.clone());
        let request = Request::Probe { prober, target: Box::new(target) };
        self.send(now, to, request, purpose, timeout);
    }

    fn send(
        &mut self,
        now: Millis,
        to: Address,
        request: Request,
        purpose: Purpose,
        timeout: Millis,
    ) -> RequestToken {
        let token = self.outstanding.open(purpose, now + timeout);
        self.outputs.push_back(Output::Send { to, token, request, timeout });
        token
    }

    fn end_round(&mut self, now: Millis) {
        self.round = None;
        let no_members = self.members.len() == 0;
        let pause =
            if no_members { self.config.bootstrap_interval } else { self.config.probe_interval };
        self.next_probe = now + pause;
    }

    fn succeeded(&mut self, now: Millis, token: RequestToken, response: Response) {
        let Some(purpose) = self.outstanding.close(token) else { return };
        match (purpose, response) {
            (Purpose::Probe, Response::Member(member)) => self.probe_succeeded(now, *member),
            (Purpose::Search(contact), Response::Member(member)) => {
                self.next_search = Some(now + self.config.probe_interval);
                self.contact_responded(now, &contact, *member);
            }
            (Purpose::Check(non_member), Response::Members(list)) => {
                self.judge(now, non_member, list)
            }
            (Purpose::Witness(dispute), response) => self.settle(now, *dispute, Some(response)),
            (Purpose::Greeting, Response::Member(member)) => {
                self.heard_from(now, *member, Source::Reply);
            }
            (Purpose::Indirect, Response::Reachable(true)) => self.end_round(now),
            (Purpose::Sync, Response::Members(members)) => {
                let is_known =
                    |one: &Member| one.id == self.own.id || self.member(&one.id).is_some();
                let agrees =
                    members.len() == self.members.len() + 1 && members.iter().all(is_known);
                self.agreed = agrees.then_some(now);
                self.members.counters.syncs += 1;
                self.apply_updates(now, members);
                self.end_sync(now);
            }
            (Purpose::ExtraSync, Response::Members(members)) => {
                self.members.counters.syncs += 1;
                self.apply_updates(now, members);
            }
            (Purpose::Relay { reply, target }, Response::Member(member)) => {
                self.relayed(reply, member.id == target);
            }
            (purpose, _) => self.purpose_failed(now, token, purpose),
        }
    }

    /// Another member may respond at the address of a dead one, which does not count as a sign of
    /// life.
    fn probe_succeeded(&mut self, now: Millis, member: Member) {
        if let Some(contact) = self.round.as_ref().and_then(|round| round.contact.clone()) {
            self.contact_responded(now, &contact, member);
            return self.end_round(now);
        }
        let expected = self.round.as_ref().is_some_and(|round| round.target == member.id);
        self.heard_from(now, member, Source::Reply);
        if expected {
            self.end_round(now);
        } else {
            self.probe_failed(now);
        }
    }

    fn failed(&mut self, now: Millis, token: RequestToken) {
        if let Some(purpose) = self.outstanding.close(token) {
            self.purpose_failed(now, token, purpose);
        }
    }

    fn purpose_failed(&mut self, now: Millis, token: RequestToken, purpose: Purpose) {
        match purpose {
            Purpose::Probe => self.probe_failed(now),
            Purpose::Search(_) => self.next_search = Some(now + self.config.bootstrap_interval),
            Purpose::Indirect => self.indirect_failed(now, token),
            Purpose::Sync => self.end_sync(now),
            Purpose::Witness(dispute) => self.settle(now, *dispute, None),
            Purpose::ExtraSync | Purpose::Check(_) | Purpose::Greeting => {}
            Purpose::Relay { reply, .. } => self.relayed(reply, false),
        }
    }

    fn relayed(&mut self, token: ReplyToken, reachable: bool) {
        let response = Response::Reachable(reachable);
        self.outputs.push_back(Output::Reply { token, response });
    }

    fn probe_failed(&mut self, now: Millis) {
        self.members.counters.probes_failed += 1;
        let Some(mut round) = self.round.take() else { return };
        let target = self.members.get(&round.target).map(|known| known.member.clone());
        let Some(target) = target.filter(|target| target.incarnation == round.incarnation) else {
            self.end_round(now);
            return;
        };
        let helpers = self.helpers(&round.target);
        let timeout = self.config.probe_timeout + self.config.probe_timeout;
        for helper in helpers {
            let request = Request::ProbeFor(Box::new(target.clone()));
            round.indirect_probes.insert(self.send(
                now,
                helper,
                request,
                Purpose::Indirect,
                timeout,
            ));
        }
        let alone = round.indirect_probes.is_empty();
        self.round = Some(round);
        if alone {
            self.suspect_target(now);
        }
    }

    /// Addresses of randomly chosen members that can probe on our behalf.
    fn helpers(&mut self, target: &MemberId) -> Vec<Address> {
        let count = self.config.suspect_probes.saturating_sub(1);
        let others = self.members.iter().filter(|known| known.member.id != *target);
        let chosen = others.sample(&mut self.rng, count);
        chosen.into_iter().map(|known| known.member.address.clone()).collect()
    }

    fn indirect_failed(&mut self, now: Millis, token: RequestToken) {
        let Some(round) = &mut self.round else { return };
        if round.indirect_probes.remove(&token) && round.indirect_probes.is_empty() {
            self.suspect_target(now);
        }
    }

    /// Suspects the round's target after all probes have failed.
    fn suspect_target(&mut self, now: Millis) {
        let Some(round) = self.round.take() else { return };
        if let Some(suspect) = self.members.suspect(now, &round.target, round.incarnation) {
            let suspect = suspect.clone();
            let may_accuse = self.members.may_accuse(&suspect.id);
            if self.config.broadcast_updates && may_accuse {
                self.broadcast(suspect);
            } else if self.config.notify_suspect || !may_accuse {
                self.send_update(suspect.address.clone(), suspect);
            }
        }
        self.end_round(now);
    }

    // ---- gossip ----

    fn gossip(&mut self, now: Millis) {
        self.next_gossip = now + self.config.gossip_interval;
        self.members.expire(now, self.config.failure_timeout, self.config.tombstone_ttl);
        if std::mem::take(&mut self.own_changed) {
            self.own.incarnation = self.own.incarnation.saturating_add(1);
            self.members.queue.insert(self.own.id.clone(), self.own.clone());
            self.members.events.push_back(Event::MetadataChanged(self.own.clone()));
        }
        if self.members.queue.is_empty() {
            return;
        }
        let fanout = self.config.gossip_fanout;
        let chosen = self.members.iter().sample(&mut self.rng, fanout);
        let peers: Vec<_> = chosen.into_iter().map(|known| known.member.address.clone()).collect();
        // Without peers they are dropped, because they may be wrong by the time that one appears.
        let updates = std::mem::take(&mut self.members.queue).into_values();
        let updates = updates.filter(Member::is_relayable);
        for batch in batches(updates, self.config.limits.datagram_bytes_max) {
            for to in &peers {
                let to = to.clone();
                let updates = batch.clone();
                self.outputs.push_back(Output::Datagram { to, updates });
            }
        }
    }

    fn broadcast(&mut self, update: Member) {
        let all: Vec<_> = self.members.iter().map(|known| known.member.address.clone()).collect();
        for to in all {
            self.send_update(to, update.clone());
        }
    }

    fn send_update(&mut self, to: Address, update: Member) {
        if update.is_relayable() {
            self.outputs.push_back(Output::Datagram { to, updates: vec![update] });
        }
    }

    fn publish_events(&mut self, now: Millis) {
        while let Some(event) = self.members.events.pop_front() {
            self.agreed = None;
            if let Event::MemberAdded(member) = &event {
                self.targets.added(&member.id, &mut self.rng);
                self.non_members.is_ours(&member.address);
                if self.members.len() == 1 && !self.syncing {
                    // Fetch the member list from the first known member right away.
                    self.next_sync = now;
                }
            }
            self.outputs.push_back(Output::Event(event));
        }
    }
}
