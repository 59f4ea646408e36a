//! A worker. It outlives the gateways, so the world drives it, and hosts only carry its calls.

use std::collections::VecDeque;

use rand::RngExt as _;
use rand::rngs::StdRng;

use super::GATEWAYS;
use super::ledger::Delivery;

/// How many jobs fit into the connection of a worker that does not read.
const SOCKET_JOBS: usize = 4;
/// Some jobs wait this long for another system, while their worker goes on.
const SLOW_CALL: i64 = 6_000;

#[derive(Debug)]
pub struct Worker {
    pub streams: bool,
    /// A proxy reads everything, also while the worker is frozen.
    pub has_proxy: bool,
    /// Whether a load balancer sends its results to any gateway.
    pub scatters_results: bool,
    pub gateway: usize,
    /// Changes when its connection breaks.
    pub connection: u64,
    pub is_frozen: bool,
    /// Jobs that were activated before this time waited through a freeze.
    pub thawed_at: i64,
    /// The time that a job takes. It does one after the other.
    work: i64,
    inbox: VecDeque<Delivery>,
    /// How many of those came over an earlier connection.
    inherited: usize,
    unread: usize,
    busy_until: i64,
    /// The jobs that it has started, each with when it ends.
    running: Vec<(i64, Delivery)>,
}

impl Worker {
    pub fn new(streams: bool, rng: &mut StdRng) -> Self {
        Self {
            streams,
            has_proxy: rng.random_bool(0.3),
            scatters_results: rng.random_bool(0.5),
            gateway: rng.random_range(0..GATEWAYS),
            connection: 0,
            is_frozen: false,
            thawed_at: 0,
            work: rng.random_range(250..450),
            inbox: VecDeque::new(),
            inherited: 0,
            unread: 0,
            busy_until: 0,
            running: Vec::new(),
        }
    }

    /// Whether its connection takes another job.
    pub fn reads(&self) -> bool {
        self.has_proxy || self.unread < SOCKET_JOBS
    }

    /// Whether it opens a stream or polls now.
    pub fn calls(&self) -> bool {
        !self.is_frozen && (self.streams || self.inbox.len() < 3)
    }

    /// Whether a polled job may take it beyond `limits.polled_jobs`. The gateway does not know the
    /// jobs of an earlier stream. It does count pushed jobs, but a poll that was already waiting
    /// when they came still fetches as many as it was opened for.
    pub fn may_exceed_its_limit(&self) -> bool {
        self.inherited > 0 || self.inbox.iter().any(|job| job.is_pushed)
    }

    pub fn receive(&mut self, delivery: Delivery) {
        self.unread += usize::from(self.is_frozen);
        self.inbox.push_back(delivery);
    }

    pub fn thaw(&mut self, now: i64) {
        if std::mem::take(&mut self.is_frozen) {
            self.unread = 0;
            self.thawed_at = now;
        }
    }

    pub fn reconnect(&mut self, gateway: usize) {
        self.gateway = gateway;
        self.inherited = self.inbox.len();
        self.connection += 1;
    }

    pub fn stop(&mut self) {
        self.is_frozen = true;
        self.connection += 1;
    }

    /// Replaces its process, which loses its jobs.
    pub fn restart(&mut self, gateway: usize, now: i64) {
        self.thaw(now);
        self.inbox.clear();
        self.running.clear();
        self.reconnect(gateway);
    }

    /// Works, and returns the jobs that are done.
    pub fn advance(&mut self, rng: &mut StdRng, now: i64) -> Vec<Delivery> {
        if self.is_frozen {
            return Vec::new();
        }
        if let Some(next) = self.inbox.pop_front_if(|_| now >= self.busy_until) {
            self.inherited = self.inherited.saturating_sub(1);
            self.busy_until = now + self.work;
            let call = if rng.random_bool(0.05) { SLOW_CALL } else { 0 };
            self.running.push((self.busy_until + call, next));
        }
        self.running.extract_if(.., |(end, _)| *end <= now).map(|(_, job)| job).collect()
    }
}
