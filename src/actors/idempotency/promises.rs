//! Exchanges the promises that spare most lookups of new keys. [`beegate_fleet::promises`] has the
//! rules.
//!
//! No creation waits for a promise. A gateway that gives none, such as one of `9a76bb87`, is asked
//! for every key.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;

use super::peers::Peers;
use super::relay::{PromiseRequest, read, write};
use beegate_fleet::promises::{GivenPromises, HeldPromises, TERM};
use beegate_fleet::{FleetView, Rank};
use beegate_model::Millis;
use beegate_routing::idempotency::IdempotencyKey;
use beegate_runtime::clock::{Clock, wall};
use beegate_runtime::task;
use beegate_wire::Address;

/// The subject of a request for a promise.
pub(super) const PROMISE: &str = "beegate-promise-keys";
/// The subject of a withdrawal.
pub(super) const WITHDRAW: &str = "beegate-withdraw-promise";
/// Longer than a promise, because a late filter still makes the next request cheap.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The promises of all idempotency actors of a physical tenant. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Promises {
    peers: Peers,
    clock: Clock,
    held: Arc<Mutex<HeldPromises<Address>>>,
    given: Arc<Mutex<GivenPromises<Address>>>,
    /// Until then, the promises of an earlier process at this address may still bind. Any other
    /// gateway may hold one.
    inherited_until: Millis,
}

/// The promises that stand in the way of some keys.
#[derive(Debug)]
pub(super) struct Withdrawals {
    /// Each holder with the end of its term.
    holders: Vec<(Address, Millis)>,
    /// The end of the terms of holders that this gateway cannot know yet.
    unknown_until: Option<Millis>,
}

impl Withdrawals {
    pub fn is_empty(&self) -> bool {
        self.holders.is_empty() && self.unknown_until.is_none()
    }
}

fn own_name(view: &FleetView) -> Option<&str> {
    view.own().map(|own| own.announcement.member_id.as_str())
}

impl Promises {
    pub fn new(peers: Peers, clock: Clock, shares_keys: bool) -> Self {
        let inherited_until = if shares_keys { clock.now() + TERM } else { Millis(0) };
        Self { peers, clock, held: Arc::default(), given: Arc::default(), inherited_until }
    }

    /// Those of the [other gateways](Peers::others) that may have the key.
    pub fn possible_holders(
        &self,
        key: &IdempotencyKey,
        mut others: Vec<(Address, Duration)>,
    ) -> Vec<(Address, Duration)> {
        if others.is_empty() {
            return others;
        }
        let view = self.peers.fleet.view();
        let rank = Rank::new(own_name(&view), key.bytes());
        let mut held = self.held.lock();
        let now = self.clock.now();
        held.set_wall_clock(wall(), now);
        others.retain(|(there, _)| {
            let is_excluded = held.excludes(there, &rank, now);
            let step = if is_excluded { "skipped" } else { "asked" };
            self.peers.trace(key, format_args!("{step}:{there}"));
            !is_excluded
        });
        others
    }

    /// Asks the other gateways for the promises that are due. Call it for each new key.
    pub fn renew(&self, others: &[(Address, Duration)]) {
        let now = self.clock.now();
        let requests = self.held.lock().requests(others.iter().map(|(there, _)| there), now);
        for (there, serial) in requests {
            task::spawn_local(self.clone().request(there, serial, now));
        }
    }

    async fn request(self, there: Address, serial: Option<i64>, asked_at: Millis) {
        let mut promise = None;
        if let Some(holder) = own_name(&self.peers.fleet.view()) {
            let request = PromiseRequest { holder, address: &self.peers.own_address(), serial };
            let response = self.peers.call(&there, PROMISE, write(request), REQUEST_TIMEOUT).await;
            promise = response.and_then(|response| read(&response).ok());
        }
        self.held.lock().responded(&there, asked_at, promise);
    }

    /// Gives a promise, unless it refuses. Returns this gateway's name and the serial.
    pub fn give(&self, request: &PromiseRequest<'_>) -> Option<(String, i64)> {
        let view = self.peers.fleet.view();
        let giver = own_name(&view)?.to_owned();
        // A later process at this address must find the holder among the cluster's members.
        if view.member(request.holder).is_none_or(|holder| holder.suspect) {
            return None;
        }
        let there = request.address.parse().ok()?;
        let serial = self.given.lock().give(there, request.holder.to_owned(), self.clock.now())?;
        Some((giver, serial))
    }

    /// Stops relying on the promise of the gateway at `there`.
    pub fn withdrawn(&self, there: &Address) {
        self.held.lock().withdrawn(there);
    }

    /// Records that this gateway takes these keys. Their actors must have them, or have them in
    /// their mailboxes, so that every later filter does.
    pub fn take(&self, keys: &[IdempotencyKey]) -> Withdrawals {
        let view = self.peers.fleet.view();
        let name = own_name(&view);
        let ranks: Vec<_> = keys.iter().map(|key| Rank::new(name, key.bytes())).collect();
        let now = self.clock.now();
        let mut holders = self.given.lock().withdraw_for(&ranks, now);
        let mut unknown_until = None;
        if now < self.inherited_until {
            match self.inherited_holders() {
                Some(all) => holders.extend(all.into_iter().map(|one| (one, self.inherited_until))),
                None => unknown_until = Some(self.inherited_until),
            }
        }
        Withdrawals { holders, unknown_until }
    }

    /// The gateways that may hold a promise of an earlier process. `None` unless all of them are in
    /// the fleet's view: a lookup would miss a gateway that is not there yet, and one of another
    /// fleet would report this one as unauthenticated.
    fn inherited_holders(&self) -> Option<Vec<Address>> {
        let announcers = self.peers.fleet.announcers()?;
        let others = self.peers.others();
        let are_known = announcers.iter().all(|one| others.iter().any(|(there, _)| there == one));
        are_known.then_some(announcers)
    }

    /// Returns once no other gateway relies on these promises.
    pub async fn withdraw(&self, withdrawals: Withdrawals) {
        let withdraw = async |(there, until): (Address, Millis)| {
            let request = write(self.peers.own_address());
            if self.peers.confirms(&there, WITHDRAW, request, self.clock.until(until)).await {
                self.given.lock().released(&there, until);
            } else {
                tokio::time::sleep(self.clock.until(until)).await;
            }
        };
        join_all(withdrawals.holders.into_iter().map(withdraw)).await;
        if let Some(until) = withdrawals.unknown_until {
            tokio::time::sleep(self.clock.until(until)).await;
        }
    }
}
