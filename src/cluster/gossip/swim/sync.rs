//! When a member fetches the member list, and from whom.

use super::Swim;
use crate::config::SwimConfig;
use crate::detector::Purpose;
use beegate_model::Millis;
use beegate_wire::swim::{Address, Request};

/// Number of consecutive synchronisations that are skipped while the membership is stable.
const SYNCS_SKIPPED: i64 = 5;
/// The minimum interval between synchronisations outside the schedule.
const EXTRA_SYNC_INTERVAL: Millis = Millis(125);

impl Swim {
    /// Whether there are other members, and we have had direct contact with each.
    pub fn has_contacted_all(&self) -> bool {
        self.members().next().is_some() && self.members().all(|known| known.last_heard.is_some())
    }

    /// When the next synchronisation is due; `None` while one is in progress. It is postponed while
    /// all members contact us directly and nothing changes, because a new member would contact us
    /// too.
    pub(super) fn sync_due(&self) -> Option<Millis> {
        let all_in_contact = |since| self.members().all(|known| known.last_heard > Some(since));
        let skipped = if self.agreed.is_some_and(all_in_contact) { SYNCS_SKIPPED } else { 0 };
        let longer = Millis(self.config.sync_interval.0.saturating_mul(skipped));
        (!self.syncing).then(|| self.next_sync + longer)
    }

    pub(super) fn synchronise(&mut self, now: Millis) {
        self.agreed = None;
        if self.sync_order.is_empty() {
            self.sync_order = self.members.ids().cloned().collect();
            rand::seq::SliceRandom::shuffle(&mut self.sync_order[..], &mut self.rng);
        }
        while let Some(id) = self.sync_order.pop() {
            let Some(to) = self.members.address(&id).cloned() else { continue };
            self.syncing = true;
            let request = Request::Sync(Box::new(self.sync_caller()));
            self.send(now, to, request, Purpose::Sync, self.config.probe_timeout);
            return;
        }
        self.end_sync(now);
    }

    /// The candidates take turns, and a silent one does not delay the next.
    pub(super) fn sync_with(&mut self, now: Millis, candidates: &[Address]) {
        if now >= self.next_extra_sync && !candidates.is_empty() {
            let to = candidates[self.extra_syncs % candidates.len()].clone();
            self.extra_syncs += 1;
            self.next_extra_sync = now + EXTRA_SYNC_INTERVAL;
            let request = Request::Sync(Box::new(self.sync_caller()));
            let timeout = self.config.probe_timeout.max(self.config.probe_interval);
            self.send(now, to, request, Purpose::ExtraSync, timeout);
        }
    }

    pub(super) fn end_sync(&mut self, now: Millis) {
        self.syncing = false;
        // A member that just started synchronises more often, because its view is incomplete and
        // few members know it. After direct contact with all known members, each interval equals
        // its uptime.
        let SwimConfig { probe_interval, sync_interval, .. } = self.config;
        let age = now - self.own.timestamp;
        let pause = if age >= sync_interval {
            sync_interval
        } else if self.has_contacted_all() {
            age.max(probe_interval)
        } else {
            probe_interval
        };
        self.next_sync = now + pause;
    }
}
