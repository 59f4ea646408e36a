//! One gateway's part of a limit on jobs in progress. A slot is the right to hold one job.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use crate::job_timing::SLOT_LEASE;
use beegate_model::Millis;

/// Bounds of the wait for a slot. Between them it is a fraction of the time since a job last took
/// one, so that slots stay unused only briefly and long jobs cause few wake-ups.
const WAIT_MIN: Millis = Millis(5);
const WAIT_MAX: Millis = Millis(250);
/// How long a request for jobs counts as demand. A waiting poll repeats its request within this.
const DEMAND: Millis = Millis(15_000);
/// How long a request that found no slot counts as demand for all of them.
const SHORTAGE: Millis = Millis(1_000);

/// What a gateway wants while a request finds no slot.
pub(super) const ALL: u32 = u32::MAX;

/// Shared by the actor that polls for the job type, the ledger, and the actor that talks to other
/// gateways.
#[derive(Debug, Default)]
pub(super) struct Pool(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    allowed: u32,
    allowed_until: Millis,
    /// Slots of jobs in progress and of requests in flight.
    used: u32,
    jobs: u32,
    last_job: Millis,
    demand_until: Millis,
    shortage_until: Millis,
    /// The longest job timeout that workers have asked for.
    timeout: Millis,
}

impl State {
    fn free(&self, now: Millis) -> u32 {
        if now < self.allowed_until { self.allowed.saturating_sub(self.used) } else { 0 }
    }
}

impl Pool {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// The number of jobs that may be activated now, or else when to ask again.
    pub(super) fn available(&self, now: Millis) -> Result<i32, Millis> {
        let mut state = self.lock();
        state.demand_until = now + DEMAND;
        let free = state.free(now);
        if free > 0 {
            return Ok(i32::try_from(free).unwrap_or(i32::MAX));
        }
        state.shortage_until = now + SHORTAGE;
        Err(now + Millis((now - state.last_job).0 / 8).clamp(WAIT_MIN, WAIT_MAX))
    }

    /// Reserves slots for a request, and returns how many. The allowance may have just shrunk.
    pub(super) fn reserve(&self, jobs: i32, now: Millis) -> i32 {
        let mut state = self.lock();
        let reserved = state.free(now).min(jobs.unsigned_abs());
        state.used += reserved;
        reserved.cast_signed()
    }

    /// Frees the slots that a request did not use.
    pub(super) fn release(&self, slots: i32) {
        let mut state = self.lock();
        state.used = state.used.saturating_sub(slots.max(0).unsigned_abs());
    }

    /// Records the job timeout of a request.
    pub(super) fn note_timeout(&self, timeout: Millis) {
        let mut state = self.lock();
        state.timeout = state.timeout.max(timeout);
    }

    pub(super) fn timeout(&self) -> Millis {
        self.lock().timeout
    }

    /// Whether only the lack of a share keeps this gateway from a job.
    pub(super) fn lacks_share(&self, now: Millis) -> bool {
        let state = self.lock();
        state.used == 0 && state.free(now) == 0
    }

    /// How many slots this gateway could use. Without jobs, it keeps none from a peer that is short.
    pub(super) fn wanted(&self, is_peer_short: bool, now: Millis) -> u32 {
        let state = self.lock();
        if now < state.shortage_until {
            ALL
        } else if is_peer_short && state.used == 0 {
            0
        } else {
            state.jobs + u32::from(now < state.demand_until)
        }
    }

    /// Extends the allowance, unless it has lapsed.
    pub(super) fn renew(&self, now: Millis) {
        let mut state = self.lock();
        if now >= state.allowed_until {
            state.allowed = 0;
        }
        state.allowed_until = now + SLOT_LEASE;
    }

    /// Lowers the allowance to at most `slots`, and returns the number in use.
    pub(super) fn lower_to(&self, slots: u32) -> u32 {
        let mut state = self.lock();
        state.allowed = state.allowed.min(slots);
        state.used
    }

    pub(super) fn allow(&self, slots: u32) {
        self.lock().allowed = slots;
    }
}

/// The slots of one job, under each limit that covers it. Dropping it frees them.
#[derive(Debug, Default)]
pub struct Slots(Vec<Arc<Pool>>);

impl Slots {
    /// Whether no limit covers the job.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_in(&self, pool: &Arc<Pool>) -> bool {
        self.0.iter().any(|own| Arc::ptr_eq(own, pool))
    }

    /// Takes a slot beyond the allowance, for a job that is already in progress.
    pub(super) fn adopt(&mut self, pool: &Arc<Pool>, now: Millis) {
        pool.lock().used += 1;
        self.add(pool, now);
    }

    /// Takes over a slot that a request has reserved.
    pub(super) fn add(&mut self, pool: &Arc<Pool>, now: Millis) {
        let mut state = pool.lock();
        state.jobs += 1;
        state.last_job = now;
        self.0.push(Arc::clone(pool));
    }
}

impl Drop for Slots {
    fn drop(&mut self) {
        for pool in &self.0 {
            let mut state = pool.lock();
            state.jobs -= 1;
            state.used = state.used.saturating_sub(1);
        }
    }
}
