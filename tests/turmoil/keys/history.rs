//! Follows each key through the gateways' traces, and names the cause if it runs twice.
//!
//! Invariant: no gateway skips one that has the key, whether or not it could have reached it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use beegate_routing::IdempotencyKey;

/// A lookup that begins this much later than its key arrived has waited for the end of a promise.
const WITHDRAWAL_MAX: Duration = Duration::from_millis(100);

/// Why a gateway ran a key that another one had run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// It asked a gateway that had the key, but got no response in time.
    Unanswered,
    /// It asked no gateway that had the key, because none was in its view of the fleet.
    Unknown,
    /// Every gateway that had the key has ended.
    Lost,
    /// Both got the key before either had run it.
    Overlap,
    /// The same, and one of them waited for the end of a promise.
    OverlapWithWait,
}

/// A key that is new to a gateway.
struct Lookup {
    began: Duration,
    /// The gateways that had the key then.
    holders: BTreeSet<String>,
    runs_before: usize,
    asked: BTreeSet<String>,
}

#[derive(Default)]
struct KeyHistory {
    /// The gateways that run the key, or have stored its outcome.
    holders: BTreeSet<String>,
    lookups: BTreeMap<String, Lookup>,
    has_waited: bool,
    runs: usize,
    cause: Option<Cause>,
}

/// What has happened to all keys.
#[derive(Default)]
pub struct History {
    keys: BTreeMap<String, KeyHistory>,
    /// How often a gateway has skipped another one.
    pub skips: u64,
    /// The skips of a gateway that had the key.
    pub wrong_skips: Vec<String>,
}

thread_local! {
    /// The history of the simulation that this thread runs.
    pub static HISTORY: RefCell<History> = RefCell::default();
}

fn host(address: &str) -> String {
    address.split_once(':').expect("a host and a port").0.to_owned()
}

/// Records an `event=idempotency_step`.
pub fn record(gateway: &str, key: String, step: &str) {
    HISTORY.with_borrow_mut(|history| history.record(host(gateway), key, step));
}

impl History {
    fn record(&mut self, gateway: String, key: String, step: &str) {
        let now = turmoil::sim_elapsed().expect("in the simulation");
        let history = self.keys.entry(key).or_default();
        match step.split_once(':').unwrap_or((step, "")) {
            ("new", _) => {
                let holders = history.holders.clone();
                let runs_before = history.runs;
                let lookup = Lookup { began: now, holders, runs_before, asked: BTreeSet::new() };
                history.lookups.insert(gateway, lookup);
            }
            ("skipped", peer) => {
                self.skips += 1;
                if history.holders.contains(&host(peer)) {
                    self.wrong_skips.push(format!("{gateway} skipped {peer} at {now:?}"));
                }
            }
            ("asked", peer) => {
                let lookup = history.lookups.get_mut(&gateway).expect("a new key");
                history.has_waited |= now - lookup.began > WITHDRAWAL_MAX;
                lookup.asked.insert(host(peer));
            }
            ("run", _) => {
                let lookup = history.lookups.remove(&gateway).expect("a new key");
                if history.runs > 0 {
                    history.cause = Some(lookup.cause(history.has_waited));
                }
                history.runs += 1;
                history.holders.insert(gateway);
            }
            ("stored", _) => {
                history.holders.insert(gateway);
            }
            ("dropped", _) => {
                // Its own attempt was certainly not executed, or that of the gateway that it asked.
                history.runs -= usize::from(history.holders.remove(&gateway));
            }
            _ => panic!("an unknown step: {step}"),
        }
    }

    /// Records that a gateway's process has ended.
    pub fn ended(&mut self, gateway: &str) {
        for history in self.keys.values_mut() {
            history.holders.remove(gateway);
        }
    }

    /// Why the order with this key ran more than once.
    pub fn cause(&self, key: &str) -> Option<Cause> {
        let digest = IdempotencyKey::new(None, key.as_bytes()).expect("a valid key");
        self.keys.get(&digest.to_string())?.cause
    }
}

impl Lookup {
    /// Why it has missed another run.
    fn cause(&self, has_waited: bool) -> Cause {
        if self.runs_before == 0 {
            return if has_waited { Cause::OverlapWithWait } else { Cause::Overlap };
        }
        if self.holders.is_empty() {
            Cause::Lost
        } else if self.holders.is_disjoint(&self.asked) {
            Cause::Unknown
        } else {
            Cause::Unanswered
        }
    }
}
