//! The rules in effect on one gateway, and their exchange with the other gateways.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::book::{Book, StoredRules, TooManyRules};
use super::bucket::Bucket;
use super::conflict::Conflict;
use super::effect::{Effect, RuleKind};
use super::exchange::Exchange;
use super::gate::{Bound, Gate, Restriction};
use super::rule::{Rule, Scope, Source};
use super::slot_shares::{Announcement, SlotShares};
use super::slots::Slots;
use crate::breaker::Breakers;
use crate::job_timing::ROUND_INTERVAL;
use beegate_model::Millis;

/// How often a gateway compares its rules with each peer, and the addition per peer in a large fleet.
const SYNC_INTERVAL: Millis = Millis(1_000);
const SYNC_INTERVAL_PER_PEER: i64 = 20;
/// After it has found the brokers, a new gateway gives gossip this long to reveal its peers.
const DISCOVERY: Millis = Millis(1_000);
/// It waits this long for the member list, and for peers that do not respond.
const LOAD_TIMEOUT: Millis = Millis(5_000);
/// The same two times after an outage, when its peers first have to find the brokers again.
const DISCOVERY_AFTER_OUTAGE: Millis = Millis(5_000);
const LOAD_TIMEOUT_AFTER_OUTAGE: Millis = Millis(20_000);
/// A waiting gateway asks for the member list in every round. A longer gap shows a stalled broker.
const MEMBER_LIST_GAP: Millis = Millis(1_000);
/// A smaller change of the wall clock is not a step, but the delay between reading two clocks.
const STEP_MIN: Millis = Millis(500);
/// How often the wall clock is checked for a step while a configured rule has an end.
const STEP_INTERVAL: Millis = Millis(5_000);
/// The rules are derived again at least this often, which drops those that ended long ago.
const DERIVE_INTERVAL: Millis = Millis(60_000);

#[derive(Debug, Default)]
struct Peer {
    /// The revision of its rules that we have.
    revision: Option<i64>,
    /// The revision of our rules that it has.
    known: Option<i64>,
    configured: Vec<Rule>,
    suspect: bool,
}

/// A change of the rules in effect.
#[derive(Clone, Debug, PartialEq)]
pub enum RuleChange {
    /// The rule applies from now on, possibly in place of another.
    Started(Rule),
    /// The rule was removed.
    Removed(Rule),
    /// The rule has expired.
    Expired(Rule),
}

/// The rules of a gateway. Call [`JobRules::refresh`] after every input.
#[derive(Debug, Default)]
pub struct JobRules {
    book: Book,
    /// What an earlier process stored, until this one has heard from its peers.
    restored: Option<StoredRules>,
    /// Whether a peer had the rules before this gateway started, and so may have seen them end.
    has_older_peer: bool,
    configured: Vec<Rule>,
    /// How far the wall clock is ahead of the monotonic one.
    wall_offset: Millis,
    revision: i64,
    peers: BTreeMap<String, Peer>,
    loaded: bool,
    brokers_found: Option<Millis>,
    /// How many member lists have arrived, and when the last one did.
    member_lists: (u64, Millis),
    /// When it last lacked a recent member list.
    lacked_members_at: Millis,
    /// Whether it started during an outage, so that its peers may still be rejoining the brokers.
    expects_peers: bool,
    next_sync: Millis,
    next_tokens: Millis,
    active: BTreeMap<(Scope, RuleKind), Rule>,
    /// Until when `active` is valid. `None` once the rules, the peers or the wall clock have changed.
    derived_until: Option<Millis>,
    /// The peers whose configured rules are in effect here.
    configured_at: BTreeSet<String>,
    buckets: BTreeMap<Scope, Arc<Bucket>>,
    slot_shares: SlotShares,
    breakers: Arc<Breakers>,
    /// The value of `loaded` when the gates were last derived.
    was_loaded: bool,
}

impl JobRules {
    /// Creates it without rules. A gateway that `shares` rules with a fleet activates no jobs until
    /// it has loaded them.
    pub fn new(shares: bool, now: Millis) -> Self {
        // A restarted gateway must not repeat a revision.
        let revision = now.0.saturating_mul(1_000);
        Self {
            revision,
            loaded: !shares,
            slot_shares: SlotShares::new(revision),
            ..Self::default()
        }
    }

    /// The circuit breakers, which follow the rules.
    pub fn breakers(&self) -> Arc<Breakers> {
        Arc::clone(&self.breakers)
    }

    /// Sets this gateway's name in the fleet.
    pub fn set_name(&mut self, name: String) {
        self.slot_shares.name = name;
    }

    /// Whether it has the fleet's rules, or has waited long enough for them.
    pub fn is_loaded(&self) -> bool {
        self.loaded
    }

    /// Records that this gateway started during an outage. The brokers then do not know its peers
    /// until those have rejoined, so it waits longer.
    pub fn expect_peers(&mut self) {
        self.expects_peers = true;
    }

    /// Records how many member lists have arrived. Without a recent one, there may be unknown peers.
    pub fn count_member_lists(&mut self, count: u64, now: Millis) {
        let (known, arrived_at) = self.member_lists;
        if count > known {
            self.member_lists = (count, now);
        } else if count == 0 || now - arrived_at > MEMBER_LIST_GAP {
            self.lacked_members_at = now;
        }
    }

    /// Takes the rules that an earlier process stored. They apply unless a peer knows better.
    pub fn restore(&mut self, stored: StoredRules) {
        self.restored = Some(stored);
    }

    /// The rules from the admin ports, for [`JobRules::restore`].
    pub fn to_store(&self) -> StoredRules {
        let current = self.book.writes().map(|write| write.clone().shifted(self.wall_offset));
        let restored = self.restored.iter().flat_map(|stored| &stored.0).cloned();
        StoredRules(current.chain(restored).collect())
    }

    /// A number that changes with the rules.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// The rules in effect.
    pub fn active(&self) -> impl Iterator<Item = &Rule> {
        self.active.values()
    }

    /// Adds or replaces a rule from the admin port.
    ///
    /// # Errors
    /// [`TooManyRules`].
    pub fn set(&mut self, rule: Rule, now: Millis) -> Result<(), TooManyRules> {
        self.revise();
        self.book.set(rule, now, now + self.wall_offset)
    }

    /// Removes the admin port's rule that has the scope and kind of `rule`.
    pub fn remove(&mut self, rule: Rule, now: Millis) {
        self.revise();
        self.book.remove(rule, now, now + self.wall_offset);
    }

    /// Records a change of the rules that this gateway passes on.
    fn revise(&mut self) {
        self.revision += 1;
        self.derived_until = None;
    }

    /// What keeps the setting or removal of `rule` from having its effect, if anything.
    pub fn conflict(&self, rule: &Rule, removed: bool) -> Option<Conflict> {
        if let Some(last) = self.book.contradiction(rule, removed) {
            let conflict = if last.removed { Conflict::Removed } else { Conflict::Set };
            return Some(conflict(Box::new(last.rule.clone())));
        }
        self.active().filter(|_| removed).find_map(|active| Conflict::remaining(rule, active))
    }

    /// Records what the wall clock shows at `now`.
    pub fn set_wall_clock(&mut self, wall: Millis, now: Millis) {
        if (wall - now - self.wall_offset).0.abs() >= STEP_MIN.0 {
            self.wall_offset = wall - now;
            self.derived_until = None;
        }
    }

    /// How far the wall clock is ahead of the clock that the rules in effect refer to.
    pub fn wall_offset(&self) -> Millis {
        self.wall_offset
    }

    /// Replaces the rules from this gateway's configuration.
    pub fn configure(&mut self, rules: Vec<Rule>) {
        if rules != self.configured {
            (self.configured, self.next_sync) = (rules, Millis(0));
            self.revise();
        }
    }

    /// Sets the other gateways, each with whether gossip suspects that it has failed.
    pub fn set_peers(&mut self, peers: &[(&str, bool)], has_brokers: bool, now: Millis) {
        let has_left = |name: &String, _: &mut Peer| peers.iter().all(|(peer, _)| peer != name);
        for (name, _) in self.peers.extract_if(.., has_left) {
            self.slot_shares.left(&name, now);
            self.derived_until = None;
        }
        for (name, suspect) in peers {
            if self.peers.get(*name).is_none_or(|peer| peer.suspect != *suspect) {
                self.peers.entry((*name).to_owned()).or_default().suspect = *suspect;
                self.derived_until = None;
            }
        }
        self.brokers_found = has_brokers.then(|| self.brokers_found.unwrap_or(now));
    }

    /// The limits under which a job holds these slots.
    pub fn scopes_of(&self, slots: &Slots) -> Vec<Scope> {
        self.slot_shares.scopes_of(slots)
    }

    /// Counts a job of a gateway that is stopping against these limits.
    pub fn adopt(&mut self, scopes: &[Scope], time_left: Millis, now: Millis) -> Slots {
        let mut slots = Slots::default();
        for scope in scopes {
            self.count(&mut slots, scope, time_left, now);
        }
        slots
    }

    /// Counts a job in progress against a limit, unless its `slots` already do.
    pub(crate) fn count(&mut self, slots: &mut Slots, scope: &Scope, left: Millis, now: Millis) {
        self.slot_shares.adopt(slots, scope, left, now);
    }

    /// The limits on jobs in progress that have just begun, and may not count all running jobs yet.
    pub fn new_limits(&self, now: Millis) -> Vec<Scope> {
        self.slot_shares.new_limits(now)
    }

    /// Records that a peer has adopted this gateway's jobs, so its slots are free once it has left.
    pub fn handed_over(&mut self) {
        self.slot_shares.has_handed_over = true;
    }

    /// The requests that are due, each with the peer to send it to.
    pub fn requests(&mut self, now: Millis) -> Vec<(String, Exchange)> {
        let sync = now >= self.next_sync;
        if !sync && now < self.next_tokens {
            return Vec::new();
        }
        self.next_tokens = now + ROUND_INTERVAL;
        if sync {
            let interval = Millis(SYNC_INTERVAL_PER_PEER * self.peers.len() as i64);
            self.next_sync = now + interval.max(SYNC_INTERVAL);
        }
        let mut tokens = Vec::new();
        for (scope, bucket) in &self.buckets {
            let deficit = bucket.deficit(now);
            if deficit > 0.0 {
                tokens.push((scope.clone(), deficit));
            }
        }
        if self.loaded {
            self.slot_shares.advance(self.peers.keys().cloned().collect(), now);
        }
        let due = sync || !self.loaded || !tokens.is_empty() || self.slot_shares.is_in_round();
        let request = |name: &String| {
            (name.clone(), Exchange { tokens: tokens.clone(), ..self.update_for(name, now) })
        };
        self.peers.keys().filter(|_| due).map(request).collect()
    }

    /// A request that brings a peer up to date.
    pub fn update_for(&self, peer: &str, now: Millis) -> Exchange {
        self.exchange(peer, self.slot_shares.request(now), now)
    }

    /// Handles a peer's request, and returns the response.
    pub fn respond(&mut self, peer: &str, mut request: Exchange, now: Millis) -> Exchange {
        let give = |(scope, wanted): (Scope, f64)| {
            let given = self.buckets.get(&scope)?.give(wanted, now);
            (given > 0.0).then_some((scope, given))
        };
        let tokens = request.tokens.drain(..).filter_map(give).collect();
        let claims = self.slot_shares.respond(peer, std::mem::take(&mut request.claims), now);
        self.merge(peer, request, now);
        Exchange { tokens, ..self.exchange(peer, claims, now) }
    }

    /// Handles a peer's response.
    pub fn responded(&mut self, peer: &str, mut response: Exchange, now: Millis) {
        self.slot_shares.responded(peer, std::mem::take(&mut response.claims), now);
        for (scope, tokens) in &response.tokens {
            if let Some(bucket) = self.buckets.get(scope) {
                bucket.receive(*tokens, now);
            }
        }
        self.merge(peer, response, now);
    }

    fn has_rules_of(&self, peer: &str) -> bool {
        self.peers.get(peer).is_some_and(|peer| peer.revision.is_some())
    }

    fn exchange(&self, peer: &str, claims: Announcement, now: Millis) -> Exchange {
        let mut configured_at = self.configured_at.clone();
        configured_at.remove(peer);
        let peer = self.peers.get(peer);
        let is_current = peer.is_some_and(|peer| peer.known == Some(self.revision));
        let mut message = Exchange {
            revision: self.revision,
            known: peer.and_then(|peer| peer.revision),
            loaded: self.loaded,
            timeouts: Some(Default::default()),
            configured_at,
            evidence: self.breakers.evidence(now),
            activity: self.breakers.activity(now),
            sent_at: now + self.wall_offset,
            claims,
            ..Exchange::default()
        };
        if is_current {
            return message;
        }
        message.rules = Some(Default::default());
        for write in self.book.writes() {
            let (writes, _) = message.rules_of(write.rule.kind());
            writes.push(write.clone().shifted(self.wall_offset));
        }
        for rule in &self.configured {
            let (_, configured) = message.rules_of(rule.kind());
            configured.push(rule.clone());
        }
        message
    }

    fn merge(&mut self, name: &str, message: Exchange, now: Millis) {
        // A peer that gossip has yet to reveal is dropped again, with its configured rules.
        let is_member = self.peers.contains_key(name);
        if !is_member || message.rules.is_some() {
            self.derived_until = None;
        }
        let peer = self.peers.entry(name.to_owned()).or_default();
        self.has_older_peer |= !self.loaded && message.loaded && peer.revision.is_none();
        peer.known = message.known;
        self.breakers.merge(&message.evidence, now);
        self.breakers.merge_activity(&message.activity, now);
        if let Some((mut writes, mut configured)) = message.rules {
            for (more_writes, more_configured) in
                [message.concurrency, message.breakers, message.timeouts.unwrap_or_default()]
            {
                writes.extend(more_writes);
                configured.extend(more_configured);
            }
            configured.iter_mut().for_each(|rule| rule.gateway = Some(name.to_owned()));
            (peer.revision, peer.configured) = (Some(message.revision), configured);
            let ahead = now - message.sent_at;
            let writes = writes.into_iter().map(|write| write.shifted(ahead));
            self.revision += i64::from(self.book.merge(writes));
        }
        let is_current = peer.revision == Some(message.revision);
        let has_configured = message.configured_at.iter().all(|other| self.has_rules_of(other));
        self.loaded |= is_member && message.loaded && is_current && has_configured;
    }

    /// When [`JobRules::refresh`] and [`JobRules::requests`] are due next.
    pub fn next_deadline(&self, now: Millis) -> Option<Millis> {
        let expiries = self.active().filter_map(|rule| rule.expires_at);
        let has_peers = !self.peers.is_empty();
        // A breaker's changes are logged at the same interval.
        let has_breaker = self.active().any(|rule| rule.kind() == RuleKind::Breaker);
        let sync = (has_peers || has_breaker).then_some(self.next_sync);
        let has_rounds = (has_peers && !self.buckets.is_empty()) || !self.slot_shares.is_empty();
        let tokens = has_rounds.then_some(self.next_tokens);
        let loading = (!self.loaded).then_some(now + ROUND_INTERVAL);
        let has_end = self.configured.iter().any(|rule| rule.expires_at.is_some());
        let step = has_end.then_some(now + STEP_INTERVAL);
        expiries.chain(sync).chain(tokens).chain(loading).chain(step).min()
    }

    /// Derives the rules in effect. Returns their changes, or `None` if the gates stay the same.
    pub fn refresh(&mut self, now: Millis) -> Option<Vec<RuleChange>> {
        let heard_all = self.peers.values().all(|peer| peer.revision.is_some());
        let is_complete = heard_all && now >= self.lacked_members_at + DISCOVERY;
        let wait = match (self.expects_peers, is_complete) {
            (false, true) => DISCOVERY,
            (false, false) => LOAD_TIMEOUT,
            (true, true) => DISCOVERY_AFTER_OUTAGE,
            (true, false) => LOAD_TIMEOUT_AFTER_OUTAGE,
        };
        self.loaded |= self.brokers_found.is_some_and(|found| now >= found + wait);
        if let Some(StoredRules(mut writes)) = self.restored.take_if(|_| self.loaded) {
            if self.has_older_peer {
                writes.retain(|write| !self.book.may_have_dropped(write, now + self.wall_offset));
            }
            let behind = Millis(0) - self.wall_offset;
            self.book.merge(writes.into_iter().map(|write| write.shifted(behind)));
            self.revise();
        }
        if self.was_loaded == self.loaded && self.derived_until.is_some_and(|until| now < until) {
            return None;
        }
        self.derive(now)
    }

    fn derive(&mut self, now: Millis) -> Option<Vec<RuleChange>> {
        self.book.prune(now);
        self.derived_until = Some(self.next_end(now));
        let active = self.effective(now);
        let before = std::mem::replace(&mut self.active, active);
        let started = self.active.iter().filter(|(key, rule)| before.get(key) != Some(rule));
        let mut changes: Vec<_> = started.map(|(_, it)| RuleChange::Started(it.clone())).collect();
        for (key, rule) in before {
            if !self.active.contains_key(&key) {
                let end =
                    if rule.is_expired(now) { RuleChange::Expired } else { RuleChange::Removed };
                changes.push(end(rule));
            }
        }
        self.update_buckets(now);
        let mut limits = Vec::new();
        let mut protected = Vec::new();
        self.configured_at.clear();
        for rule in self.active.values() {
            if rule.source == Source::Configuration {
                self.configured_at.extend(rule.gateway.clone());
            }
            match rule.effect {
                Effect::Concurrency(jobs) => limits.push((&rule.scope, jobs)),
                Effect::Breaker(settings) => protected.push((&rule.scope, settings)),
                Effect::Pause | Effect::Limit(_) | Effect::Timeouts(_) => {}
            }
        }
        self.slot_shares.set_limits(limits.into_iter(), now);
        let was_loaded = std::mem::replace(&mut self.was_loaded, self.loaded);
        let has_changed = was_loaded != self.loaded || !changes.is_empty();
        if has_changed {
            // A new limit on jobs in progress admits nothing before its first round.
            self.next_tokens = now;
            self.breakers.set_rules(protected.into_iter());
        }
        has_changed.then_some(changes)
    }

    /// The configured rules of all gateways, with their ends on the wall clock.
    fn all_configured(&self) -> impl Iterator<Item = &Rule> {
        self.configured.iter().chain(self.peers.values().flat_map(|peer| &peer.configured))
    }

    /// When the next rule ends. One that is overridden counts, because its grace period may apply.
    fn next_end(&self, now: Millis) -> Millis {
        let configured = self.all_configured().filter_map(|rule| rule.expires_at);
        let commanded = self.book.active(now).filter_map(|rule| rule.expires_at);
        let ends = configured.map(|at| at - self.wall_offset).chain(commanded);
        ends.filter(|at| *at > now).fold(now + DERIVE_INTERVAL, Millis::min)
    }

    /// A rule from the admin port takes precedence; among configurations the strictest wins.
    fn effective(&self, now: Millis) -> BTreeMap<(Scope, RuleKind), Rule> {
        let mut active = BTreeMap::<_, Rule>::new();
        let to_monotonic = |rule: &Rule| rule.clone().shifted(Millis(0) - self.wall_offset);
        let configured = self.all_configured().map(to_monotonic);
        for rule in configured.filter(|rule| !rule.is_expired(now)) {
            let known = active.entry(rule.key()).or_insert_with(|| rule.clone());
            if rule.effect.is_stricter_than(known.effect) {
                *known = rule;
            }
        }
        let mut commanded = Vec::new();
        for mut rule in self.book.active(now).cloned() {
            // A command never shortens a configured grace period, not even for a single tenant.
            let all_tenants = (Scope { tenant: None, ..rule.scope.clone() }, rule.kind());
            let replaced = active.get(&rule.key()).or(active.get(&all_tenants));
            if let Some(Rule { effect: Effect::Breaker(configured), .. }) = replaced
                && let Effect::Breaker(protection) = &mut rule.effect
            {
                protection.grace = protection.grace.max(configured.grace);
            }
            commanded.push((rule.key(), rule));
        }
        active.extend(commanded);
        active
    }

    fn update_buckets(&mut self, now: Millis) {
        let sharing = self.peers.values().filter(|peer| !peer.suspect);
        let gateways = 1 + sharing.count();
        let mut before = std::mem::take(&mut self.buckets);
        for rule in self.active.values() {
            let Effect::Limit(rate) = rule.effect else { continue };
            let new = || Arc::new(Bucket::new(rate, now));
            let bucket = before.remove(&rule.scope).unwrap_or_else(new);
            bucket.configure(rate, gateways, now);
            self.buckets.insert(rule.scope.clone(), bucket);
        }
    }

    /// The gate of a physical tenant.
    pub fn gate(&self, physical_tenant: &str) -> Gate {
        let mut gate = Gate { closed: !self.loaded, ..Gate::default() };
        for (scope, kind) in self.active.keys() {
            let is_paused = self.active.contains_key(&(scope.clone(), RuleKind::Pause));
            let bound = match kind {
                RuleKind::Pause => Some(Bound::Pause),
                RuleKind::Breaker | RuleKind::Timeouts => None,
                _ if is_paused => None,
                RuleKind::Limit => self.buckets.get(scope).cloned().map(Bound::Rate),
                RuleKind::Concurrency => {
                    self.slot_shares.pool(scope).cloned().map(Bound::InProgress)
                }
            };
            if let Some(bound) = bound.filter(|_| scope.physical_tenant == physical_tenant) {
                let restriction = Restriction { tenant: scope.tenant.clone(), bound };
                gate.types.entry(scope.job_type.clone()).or_default().push(restriction);
            }
        }
        gate
    }
}
