//! Promises between gateways, which spare the owner of a new idempotency key its lookups.
//!
//! Of any two gateways, one ranks higher for a key (`ownership`). The lower one always looks
//! the key up at the higher one. The higher one skips its lookup while it holds this promise of the
//! lower one:
//!
//! > Of the keys for which you rank higher, I have only those in this filter. For the next
//! > [`TERM`], I take no other unless you have confirmed that I withdraw this promise.
//!
//! A gateway takes such a key only when it stands in for the owner, or adopts the keys of one that
//! stops. If the holder does not confirm the withdrawal, it waits for the end of the term.
//!
//! Invariant: a holder stops relying on a promise before its giver takes a key that it excludes.
//! The holder counts the term from its request, and the giver from its response, so their clocks
//! need not agree. Without a promise there is a lookup, so a lost message costs only time.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};

use super::key_filter::KeyFilter;
use super::ownership::Rank;
use beegate_model::Millis;

/// How long a promise binds its giver. It is shorter than the timeout of a lookup, and than gossip
/// takes to suspect a frozen holder.
pub const TERM: Millis = Millis(800);
/// How long its holder relies on it, which allows for clocks of different speeds.
const RELIED_ON: Millis = Millis(720);
/// If the wall clock gains this much on the monotonic one, the machine may have been suspended.
const SUSPENSION_MIN: Millis = Millis(40);
/// How often a busy holder renews it.
const RENEWAL: Millis = Millis(400);
/// After a withdrawal, the giver refuses that holder for this long. More such keys usually follow,
/// and each would need another withdrawal and another filter.
const PAUSE: Millis = Millis(2_000);
/// Both sides drop a promise that is not renewed for this long.
const FORGOTTEN_AFTER: Millis = Millis(60_000);

/// A promise, or its renewal.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Promise {
    /// The giver's name in the fleet.
    pub giver: String,
    /// Stays the same for as long as the filter is valid.
    pub serial: i64,
    /// The giver's keys, unless the holder has them under this serial.
    pub keys: Option<KeyFilter>,
}

#[derive(Debug, Default)]
struct Held {
    promise: Option<Promise>,
    until: Millis,
    asked_at: Millis,
    /// Whether the response to that request is still to come, and counts.
    is_awaited: bool,
}

/// The promises that a gateway holds, by the address of their giver.
#[derive(Debug)]
pub struct HeldPromises<A> {
    by_giver: BTreeMap<A, Held>,
    last_key_at: Option<Millis>,
    /// How far the wall clock was last ahead of the monotonic one.
    wall_offset: Option<Millis>,
}

impl<A> Default for HeldPromises<A> {
    fn default() -> Self {
        Self { by_giver: BTreeMap::new(), last_key_at: None, wall_offset: None }
    }
}

impl<A: Ord + Clone> HeldPromises<A> {
    /// Records what the wall clock shows at `now`. The monotonic clock stops while a machine is
    /// suspended, but the givers' terms run on. So after a suspension, each promise needs a renewal.
    pub fn set_wall_clock(&mut self, wall: Millis, now: Millis) {
        let offset = wall - now;
        if self.wall_offset.replace(offset).is_some_and(|last| offset - last >= SUSPENSION_MIN) {
            for held in self.by_giver.values_mut() {
                held.until = now;
                held.is_awaited = false;
            }
        }
    }

    /// Whether this peer has promised that it does not have the key.
    #[must_use]
    pub fn excludes(&self, peer: &A, rank: &Rank<'_>, now: Millis) -> bool {
        let Some(Held { promise: Some(promise), until, .. }) = self.by_giver.get(peer) else {
            return false;
        };
        now < *until
            && promise.keys.as_ref().is_some_and(|keys| !keys.may_contain(rank.key))
            && rank.is_above(&promise.giver)
    }

    /// Records a new key. Returns the peers to ask for a promise, each with the serial that is held.
    pub fn requests<'a>(
        &mut self,
        peers: impl Iterator<Item = &'a A>,
        now: Millis,
    ) -> Vec<(A, Option<i64>)>
    where
        A: 'a,
    {
        self.by_giver.retain(|_, held| now < held.asked_at + FORGOTTEN_AFTER);
        let mut requests = Vec::new();
        // With rare keys, a promise would end before it has spared a lookup.
        if self.last_key_at.replace(now).is_none_or(|at| now - at > RENEWAL) {
            return requests;
        }
        for peer in peers {
            let is_due = |held: &Held| !held.is_awaited && now >= held.asked_at + RENEWAL;
            if self.by_giver.get(peer).is_none_or(is_due) {
                let held = self.by_giver.entry(peer.clone()).or_default();
                held.asked_at = now;
                held.is_awaited = true;
                requests.push((peer.clone(), held.promise.as_ref().map(|promise| promise.serial)));
            }
        }
        requests
    }

    /// Records the response to the request from `asked_at`; `None` if it has brought no promise.
    pub fn responded(&mut self, peer: &A, asked_at: Millis, response: Option<Promise>) {
        let Some(held) = self.by_giver.get_mut(peer) else { return };
        if !held.is_awaited || held.asked_at != asked_at {
            return;
        }
        held.is_awaited = false;
        let Some(promise) = response else { return };
        if promise.keys.is_some() {
            held.promise = Some(promise);
        } else if held.promise.as_ref().is_none_or(|known| known.serial != promise.serial) {
            return;
        }
        held.until = asked_at + RELIED_ON;
    }

    /// Drops a peer's promise, and one that may be on its way.
    pub fn withdrawn(&mut self, peer: &A) {
        if let Some(held) = self.by_giver.get_mut(peer) {
            held.promise = None;
            held.is_awaited = false;
        }
    }
}

#[derive(Debug)]
struct Given {
    holder: String,
    serial: i64,
    /// The end of its term.
    until: Millis,
    /// When this gateway last took a key that it excludes.
    withdrawn_at: Option<Millis>,
    /// Whether the holder has confirmed the withdrawal.
    is_released: bool,
}

/// The promises that a gateway has given, by the address of their holder.
#[derive(Debug)]
pub struct GivenPromises<A>(BTreeMap<A, Given>);

impl<A> Default for GivenPromises<A> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<A: Ord + Clone> GivenPromises<A> {
    /// Gives or renews a promise, and returns its serial, unless it refuses. List the keys for its
    /// filter only afterwards.
    pub fn give(&mut self, peer: A, holder: String, now: Millis) -> Option<i64> {
        let serial = match self.0.get(&peer) {
            Some(Given { withdrawn_at: Some(at), .. }) if now < *at + PAUSE => return None,
            Some(given) if given.withdrawn_at.is_none() && given.holder == holder => given.serial,
            // A restarted gateway must not repeat a serial.
            _ => now.0,
        };
        let until = now + TERM;
        self.0
            .insert(peer, Given { holder, serial, until, withdrawn_at: None, is_released: false });
        Some(serial)
    }

    /// Records that this gateway takes these keys, which a filter must be able to find by now.
    /// Returns the holders that must first confirm a withdrawal, each with the end of its term.
    pub fn withdraw_for(&mut self, ranks: &[Rank<'_>], now: Millis) -> Vec<(A, Millis)> {
        self.0.retain(|_, given| now < given.until + FORGOTTEN_AFTER);
        let mut holders = Vec::new();
        for (peer, given) in &mut self.0 {
            if ranks.iter().all(|rank| rank.is_above(&given.holder)) {
                continue;
            }
            given.withdrawn_at = Some(now);
            if !given.is_released && now < given.until {
                holders.push((peer.clone(), given.until));
            }
        }
        holders
    }

    /// Records that a holder has confirmed the withdrawal of the promise that ends at `until`.
    pub fn released(&mut self, peer: &A, until: Millis) {
        if let Some(given) = self.0.get_mut(peer).filter(|given| given.until == until) {
            given.is_released = true;
        }
    }
}

#[cfg(test)]
mod tests;
