//! Divides each limit on jobs in progress among the gateways of a fleet.
//!
//! In each round a gateway first announces how many slots it claims, and then reads the claims of
//! all others. It uses its own claim only as far as theirs leave room. Of any two gateways, the one
//! that announced later has seen the other's claim, so the fleet stays within the limit, without a
//! coordinator or a common clock. A lost message only delays a round.
//!
//! Messages leave out the limits that a gateway does not use, and one that uses none starts no
//! round. So an idle fleet costs the same with any number of limits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::rule::Scope;
use super::slots::{ALL, Pool, Slots};
use crate::job_timing::{ROUND_TIMEOUT, SLOT_RESERVE_MAX};
use beegate_model::Millis;

/// Slots that cannot be divided equally change hands after this time.
const TURN: Millis = Millis(2_000);
/// For this long after a limit begins, jobs may arrive that were activated without it, and peers may
/// not have it yet.
const NEW_LIMIT: Millis = Millis(2_000);

/// One gateway's position on one limit.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct SlotShare {
    /// It has no more jobs in progress than this.
    slots: u32,
    /// How many it could use.
    wanted: u32,
    /// Slots that cannot be divided equally go to the lowest tickets.
    ticket: u64,
    /// How long its slots stay unused after it has left: its longest job timeout.
    timeout: Millis,
    /// The slots that it keeps free for gateways that have left. A newer gateway never saw those.
    reserved: u32,
}

impl SlotShare {
    /// Whether the peers can do without it.
    fn is_idle(&self) -> bool {
        self.slots == 0 && self.wanted == 0 && self.reserved == 0
    }
}

/// A gateway's claims, in a request or a response.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Announcement {
    /// Tells a restarted gateway from its predecessor.
    incarnation: i64,
    /// The round of the gateway that sends the request.
    round: u64,
    claims: Vec<(Scope, SlotShare)>,
}

/// The last announcement of a peer.
#[derive(Debug)]
struct Peer {
    incarnation: i64,
    claims: BTreeMap<Scope, SlotShare>,
}

#[derive(Debug, Default)]
struct Limit {
    pool: Arc<Pool>,
    /// When it began at this gateway.
    since: Millis,
    /// The fleet's limit.
    max: u32,
    claim: SlotShare,
    /// This gateway's share in the current round.
    share: u32,
    /// The sum of the claims in this round's responses.
    claimed_by_others: u32,
    /// Since when its share includes a slot that another gateway is waiting for.
    extra_since: Option<Millis>,
}

/// The slots of a gateway that has left. Its workers may still be busy with its jobs.
#[derive(Debug)]
struct Reserve {
    slots: u32,
    until: Millis,
}

/// By limit, and then by the gateway's name and incarnation.
type Reserves = BTreeMap<Scope, BTreeMap<(String, i64), Reserve>>;

/// This gateway's side of the rounds.
#[derive(Debug, Default)]
pub(super) struct SlotShares {
    /// This gateway's name in the fleet.
    pub(super) name: String,
    /// Whether this gateway is stopping, and another counts its jobs.
    pub(super) has_handed_over: bool,
    incarnation: i64,
    round: u64,
    round_ends: Millis,
    /// The peers that have not responded in this round.
    awaited: BTreeSet<String>,
    limits: BTreeMap<Scope, Limit>,
    peers: BTreeMap<String, Peer>,
    reserves: Reserves,
}

impl SlotShares {
    pub(super) fn new(incarnation: i64) -> Self {
        Self { incarnation, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.limits.is_empty()
    }

    /// Whether a round waits for responses.
    pub(super) fn is_in_round(&self) -> bool {
        !self.awaited.is_empty()
    }

    pub(super) fn pool(&self, scope: &Scope) -> Option<&Arc<Pool>> {
        self.limits.get(scope).map(|limit| &limit.pool)
    }

    pub(super) fn scopes_of(&self, slots: &Slots) -> Vec<Scope> {
        let limits = self.limits.iter().filter(|(_, limit)| slots.is_in(&limit.pool));
        limits.map(|(scope, _)| scope.clone()).collect()
    }

    pub(super) fn adopt(&mut self, slots: &mut Slots, scope: &Scope, left: Millis, now: Millis) {
        if let Some(limit) = self.limits.get_mut(scope).filter(|limit| !slots.is_in(&limit.pool)) {
            slots.adopt(&limit.pool, now);
            limit.pool.note_timeout(left);
            limit.claim.slots = limit.claim.slots.saturating_add(1);
        }
    }

    pub(super) fn new_limits(&self, now: Millis) -> Vec<Scope> {
        let new = self.limits.iter().filter(|(_, limit)| limit.is_new(now));
        new.map(|(scope, _)| scope.clone()).collect()
    }

    /// Replaces the limits. One that remains keeps counting its jobs.
    pub(super) fn set_limits<'a>(
        &mut self,
        limits: impl Iterator<Item = (&'a Scope, u32)>,
        now: Millis,
    ) {
        let mut before = std::mem::take(&mut self.limits);
        for (scope, max) in limits {
            let limit =
                before.remove(scope).unwrap_or_else(|| Limit { since: now, ..Limit::default() });
            limit.pool.lower_to(max);
            self.limits.insert(scope.clone(), Limit { max, share: limit.share.min(max), ..limit });
        }
    }

    /// Keeps the allowances alive, and starts a round with these peers unless one is under way.
    pub(super) fn advance(&mut self, peers: BTreeSet<String>, now: Millis) {
        self.retain_reserves(|_, reserve| now < reserve.until);
        self.limits.values().for_each(|limit| limit.pool.renew(now));
        if !self.awaited.is_empty() && now < self.round_ends {
            return;
        }
        self.round += 1;
        self.round_ends = now + ROUND_TIMEOUT;
        self.awaited = peers;
        let was_idle = self.is_idle(now);
        for (scope, limit) in &mut self.limits {
            let rivals = self.peers.iter();
            let rivals =
                rivals.filter_map(|(name, peer)| Some((name.as_str(), *peer.claims.get(scope)?)));
            let slots = limit.max.saturating_sub(unusable(&self.reserves, &self.peers, scope));
            limit.announce(
                &self.name,
                &rivals.collect::<Vec<_>>(),
                self.awaited.is_empty(),
                slots,
                now,
            );
        }
        // The round in which the last claim ends is still sent to the peers.
        if was_idle && self.is_idle(now) {
            self.awaited.clear();
        }
        self.finish_round();
    }

    fn is_idle(&self, now: Millis) -> bool {
        self.limits.values().all(|limit| limit.claim.is_idle() && !limit.is_new(now))
    }

    fn finish_round(&mut self) {
        for (scope, limit) in self.limits.iter().filter(|_| self.awaited.is_empty()) {
            let taken = limit.claimed_by_others.saturating_add(unusable(
                &self.reserves,
                &self.peers,
                scope,
            ));
            limit.pool.allow(limit.share.min(limit.max.saturating_sub(taken)));
        }
    }

    /// This gateway's claims, for a request in the current round. It names each new limit, so that
    /// the response shows whether the peer has that limit.
    pub(super) fn request(&self, now: Millis) -> Announcement {
        self.announcement(self.round, |_, limit| limit.is_new(now))
    }

    /// The claims that are not idle, and those that `is_wanted` selects.
    fn announcement(&self, round: u64, is_wanted: impl Fn(&Scope, &Limit) -> bool) -> Announcement {
        let mut claims = Vec::new();
        for (scope, limit) in &self.limits {
            // A round that is under way may have read the successor's claim before it grew.
            let timeout = if self.has_handed_over { ROUND_TIMEOUT } else { limit.claim.timeout };
            let claim =
                SlotShare { reserved: reserved(&self.reserves, scope), timeout, ..limit.claim };
            if !claim.is_idle() || is_wanted(scope, limit) {
                claims.push((scope.clone(), claim));
            }
        }
        Announcement { incarnation: self.incarnation, round, claims }
    }

    /// Records the claims in a peer's request, and returns those for the response. It has a claim for
    /// each limit that the request names, if this gateway has that limit.
    pub(super) fn respond(
        &mut self,
        peer: &str,
        request: Announcement,
        now: Millis,
    ) -> Announcement {
        let round = request.round;
        self.received(peer, request, now);
        let named = &self.peers[peer].claims;
        self.announcement(round, |scope, _| named.contains_key(scope))
    }

    fn received(&mut self, peer: &str, announcement: Announcement, now: Millis) {
        let Announcement { incarnation, claims, .. } = announcement;
        if self.peers.get(peer).is_some_and(|known| known.incarnation != incarnation) {
            self.left(peer, now);
        }
        self.retain_reserves(|(name, of), _| name != peer || *of != incarnation);
        self.peers
            .insert(peer.to_owned(), Peer { incarnation, claims: BTreeMap::from_iter(claims) });
    }

    /// Records the claims in a peer's response.
    pub(super) fn responded(&mut self, peer: &str, response: Announcement, now: Millis) {
        let is_awaited = response.round == self.round && self.awaited.remove(peer);
        self.received(peer, response, now);
        if !is_awaited {
            return;
        }
        let claims = &self.peers[peer].claims;
        for (scope, limit) in &mut self.limits {
            // A peer that has yet to apply a new limit has not counted its running jobs.
            let unknown = if limit.is_new(now) { ALL } else { 0 };
            let slots = claims.get(scope).map_or(unknown, |claim| claim.slots);
            limit.claimed_by_others = limit.claimed_by_others.saturating_add(slots);
        }
        self.finish_round();
    }

    /// Records that a peer is no longer a member.
    pub(super) fn left(&mut self, peer: &str, now: Millis) {
        if self.awaited.contains(peer) {
            self.round_ends = now;
        }
        let Some(Peer { incarnation, claims }) = self.peers.remove(peer) else {
            return;
        };
        for (scope, SlotShare { slots, timeout, .. }) in claims {
            let reserve = Reserve { slots, until: now + timeout.min(SLOT_RESERVE_MAX) };
            self.reserves.entry(scope).or_default().insert((peer.to_owned(), incarnation), reserve);
        }
    }

    fn retain_reserves(&mut self, keeps: impl Fn(&(String, i64), &Reserve) -> bool) {
        self.reserves.retain(|_, of_limit| {
            of_limit.retain(|gateway, reserve| keeps(gateway, reserve));
            !of_limit.is_empty()
        });
    }
}

fn reserved(reserves: &Reserves, scope: &Scope) -> u32 {
    let reserves = reserves.get(scope).into_iter().flatten();
    reserves.fold(0, |sum, (_, reserve)| sum.saturating_add(reserve.slots))
}

/// The most slots that any gateway keeps free for those that have left.
fn unusable(reserves: &Reserves, peers: &BTreeMap<String, Peer>, scope: &Scope) -> u32 {
    let claims = peers.values().filter_map(|peer| peer.claims.get(scope));
    claims.map(|claim| claim.reserved).fold(reserved(reserves, scope), u32::max)
}

impl Limit {
    fn is_new(&self, now: Millis) -> bool {
        now < self.since + NEW_LIMIT
    }

    /// Sets this round's share of the fleet's `slots`, and the claim. `rivals` are the peers whose
    /// claim is known.
    fn announce(
        &mut self,
        name: &str,
        rivals: &[(&str, SlotShare)],
        is_alone: bool,
        slots: u32,
        now: Millis,
    ) {
        if self.extra_since.is_some_and(|since| now >= since + TURN) {
            let last = rivals.iter().map(|(_, claim)| claim.ticket).max().unwrap_or(0);
            self.claim.ticket = last.saturating_add(1);
            self.extra_since = None;
        }
        let is_peer_short = rivals.iter().any(|(_, claim)| claim.wanted == ALL);
        self.claim.wanted = self.pool.wanted(is_peer_short, now);
        self.claim.timeout = self.pool.timeout();
        let (mut share, has_extra) = share((name, self.claim), rivals, slots);
        if is_alone {
            share = slots;
        }
        self.extra_since = has_extra.then(|| self.extra_since.unwrap_or(now));
        self.share = share;
        self.claim.slots = self.pool.lower_to(share).max(share);
        self.claimed_by_others = 0;
    }
}

/// A gateway's max-min fair share of `slots`, and whether it includes one of those that remain
/// after an equal division.
fn share((name, own): (&str, SlotShare), rivals: &[(&str, SlotShare)], slots: u32) -> (u32, bool) {
    let claims = || rivals.iter().map(|(_, claim)| claim).chain([&own]);
    let mut wants: Vec<u32> = claims().map(|claim| claim.wanted).filter(|n| *n > 0).collect();
    wants.sort_unstable();
    let mut left = slots;
    for (satisfied, wanted) in wants.iter().enumerate() {
        let sharing = u32::try_from(wants.len() - satisfied).unwrap_or(u32::MAX);
        let level = left / sharing;
        if *wanted <= level {
            left -= wanted;
        } else if own.wanted <= level {
            return (own.wanted, false);
        } else {
            let is_ahead = |(rival, claim): &&(&str, SlotShare)| {
                claim.wanted > level && (claim.ticket, *rival) < (own.ticket, name)
            };
            let has_extra = rivals.iter().filter(is_ahead).count() < (left % sharing) as usize;
            return (level + u32::from(has_extra), has_extra);
        }
    }
    // What nobody wants yet is shared, too, so that a burst of jobs need not wait for a round.
    let gateways = u32::try_from(wants.len()).unwrap_or(u32::MAX);
    let spare = if own.wanted > 0 { left / gateways } else { 0 };
    (own.wanted + spare, false)
}
