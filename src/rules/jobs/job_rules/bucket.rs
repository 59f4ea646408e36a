//! One gateway's part of a fleet-wide token bucket. A token is the right to activate one job.

use parking_lot::{Mutex, MutexGuard};

use beegate_model::Millis;

/// Bounds of the wait for a token. The lower one batches jobs at high rates; the upper one is there
/// because tokens also arrive from other gateways and from requests that found no jobs.
pub(super) const WAIT_MIN: Millis = Millis(50);
const WAIT_MAX: Millis = Millis(1_000);

/// Shared by the actor that polls for the job type and the one that talks to other gateways.
#[derive(Debug)]
pub(super) struct Bucket(Mutex<State>);

#[derive(Debug)]
struct State {
    /// The fleet's jobs per second.
    rate: f64,
    gateways: f64,
    tokens: f64,
    /// This gateway's jobs per second, as a moving average.
    usage: f64,
    updated: Millis,
    /// Whether a worker has ever asked.
    demanded: bool,
    /// After a request has used up its offer, the bucket offers nothing until this time. That lets
    /// the waiting queues take turns, and other tenants of a request go ahead without this bound.
    rests_until: Millis,
}

impl State {
    fn advance(&mut self, now: Millis) {
        let seconds = (now - self.updated).0.max(0) as f64 / 1000.0;
        self.updated = self.updated.max(now);
        self.usage *= (-seconds).exp();
        // The idle buckets of a fleet add up to one second's worth.
        let capacity = self.rate.max(1.0) / self.gateways + self.reserve();
        self.tokens = (self.tokens + seconds * self.rate / self.gateways).min(capacity);
    }

    /// The level up to which this gateway asks others for tokens, and above which it gives them
    /// away. Twice the usage leaves room to grow. One token stays however rarely workers ask,
    /// because a poll that does not wait cannot get one from another gateway in time.
    fn reserve(&self) -> f64 {
        if self.gateways <= 1.0 || !self.demanded {
            return 0.0;
        }
        (2.0 * self.usage).min(self.rate - self.rate / self.gateways).max(1.0)
    }
}

impl Bucket {
    /// An empty bucket, so that a new limit starts without a burst.
    pub(super) fn new(rate: f64, now: Millis) -> Self {
        let gateways = 1.0;
        let tokens = 0.0;
        let usage = 0.0;
        let updated = now;
        let demanded = false;
        let rests_until = now;
        Self(Mutex::new(State { rate, gateways, tokens, usage, updated, demanded, rests_until }))
    }

    fn at(&self, now: Millis) -> MutexGuard<'_, State> {
        let mut state = self.0.lock();
        state.advance(now);
        state
    }

    pub(super) fn configure(&self, rate: f64, gateways: usize, now: Millis) {
        let mut state = self.at(now);
        (state.rate, state.gateways) = (rate, gateways as f64);
    }

    /// The number of jobs that may be activated now, or else when to ask again.
    pub(super) fn available(&self, now: Millis) -> Result<i32, Millis> {
        let mut state = self.at(now);
        state.demanded = true;
        if now < state.rests_until {
            return Err(state.rests_until);
        }
        if state.tokens >= 1.0 {
            return Ok(state.tokens as i32);
        }
        let wait = Millis(((1.0 - state.tokens) / state.rate * 1000.0).ceil() as i64);
        Err(now + wait.clamp(WAIT_MIN, WAIT_MAX))
    }

    /// Removes the tokens for a request.
    pub(super) fn take(&self, jobs: i32) {
        self.0.lock().tokens -= f64::from(jobs);
    }

    /// Returns the tokens that a request did not use.
    pub(super) fn settle(&self, taken: i32, used: i32, rest_until: Option<Millis>) {
        let mut state = self.0.lock();
        state.rests_until = rest_until.map_or(state.rests_until, |at| at.max(state.rests_until));
        state.tokens += f64::from(taken - used);
        state.usage += f64::from(used);
    }

    /// The number of tokens to ask other gateways for.
    pub(super) fn deficit(&self, now: Millis) -> f64 {
        let state = self.at(now);
        (state.reserve() - state.tokens).max(0.0)
    }

    /// Removes up to `wanted` spare tokens for another gateway.
    pub(super) fn give(&self, wanted: f64, now: Millis) -> f64 {
        let mut state = self.at(now);
        let given = (state.tokens - state.reserve()).min(wanted).max(0.0);
        state.tokens -= given;
        given
    }

    /// Adds tokens from another gateway.
    pub(super) fn receive(&self, tokens: f64, now: Millis) {
        self.at(now).tokens += tokens;
    }
}
