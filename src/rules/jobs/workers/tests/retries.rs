//! One job that is retried behind a balancer, which picks a gateway for each call.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

const GATEWAYS: usize = 3;
const JOB: Key = Key(1);
const TIMEOUT: i64 = 300_000;
/// Within this time, a result is collected, forwarded and collected again.
const SETTLING: i64 = 400;

/// A call that the broker has accepted.
#[derive(Clone, Copy)]
struct Call {
    at: i64,
    /// `None` for an activation.
    outcome: Option<Outcome>,
    /// The job's deadline in the reply.
    deadline: i64,
}

impl Gateway {
    fn serve(&mut self, call: Call) {
        let at = Millis(call.at);
        let broker_deadline = Some(Millis(call.deadline));
        if let Some(outcome) = call.outcome {
            let result = JobResult::without_reply(TenantId::of("default"), JOB, outcome, at);
            self.seen.finished(JobResult { broker_deadline, ..result }, Some(worker("t", "w")));
        } else {
            let job = NewJob {
                key: JOB,
                tenant: DEFAULT_TENANT,
                place: None,
                broker_deadline,
                failure_state: None,
                traceparent: None,
                watch: None,
            };
            self.seen.activated(worker("t", "w"), [job].into_iter(), Millis(TIMEOUT), at);
        }
    }

    /// Brings the ledger up to date, and returns the results for the other gateways.
    fn collect(&mut self, now: i64) -> Vec<JobResult> {
        self.ledger.collect(vec![self.seen.take_results(), self.seen.take_rest()], Millis(now));
        self.ledger.take_results_to_forward()
    }

    fn in_progress(&self) -> u64 {
        self.ledger.series().values().map(|series| series.jobs.in_progress).sum()
    }
}

#[test]
fn a_result_ends_the_activation_with_its_deadline_whatever_its_time() {
    // By another gateway's clock, the failure seems to precede both activations, or to follow both.
    for failed_at in [9, 13] {
        let mut gateway = Gateway::new(true);
        let [first, second] = [10, 12].map(|at| Call { at, outcome: None, deadline: at + TIMEOUT });
        gateway.serve(first);
        gateway.serve(second);
        gateway.serve(Call { at: failed_at, outcome: Some(Outcome::Failed), ..first });
        assert_eq!((gateway.collect(20), gateway.in_progress()), (vec![], 1));
        gateway.serve(Call { at: 30, outcome: Some(Outcome::Completed), ..second });
        assert_eq!((gateway.collect(40), gateway.in_progress()), (vec![], 0));
    }
}

#[test]
fn a_forwarded_result_needs_no_deadline() {
    let mut gateway = Gateway::new(true);
    gateway.serve(Call { at: 10, outcome: None, deadline: 10 + TIMEOUT });
    let message = serde_json::json!({
        "key": 1, "physical_tenant": TenantId::of("default"), "outcome": "failed", "at": 20, "micros": 0,
    });
    gateway.seen.forwarded(serde_json::from_value(message).unwrap());
    assert_eq!((gateway.collect(30), gateway.in_progress()), (vec![], 0));
}

/// A new timeout that the worker sets after each activation.
#[derive(Clone, Copy, Debug)]
struct Extension {
    timeout: i64,
    passes_the_fleet: bool,
}

/// Up to four attempts, of which all but the last fail.
fn history(rng: &mut StdRng, extension: Option<Extension>, ends_slowly: bool) -> Vec<Call> {
    let mut at = 10;
    let mut calls = Vec::new();
    let attempts = rng.random_range(1..=4);
    for attempt in 1..=attempts {
        let mut deadline = at + TIMEOUT;
        calls.push(Call { at, outcome: None, deadline });
        if let Some(Extension { timeout, passes_the_fleet }) = extension {
            at += rng.random_range(1..=3);
            deadline = at + timeout;
            if passes_the_fleet {
                let outcome = Some(Outcome::Extended(Millis(timeout)));
                calls.push(Call { at, outcome, deadline });
            }
        }
        let is_last = attempt == attempts;
        at += if is_last && ends_slowly { SETTLING } else { *[0, 1, 3, 150].choose(rng).unwrap() };
        let succeeds = is_last && rng.random_bool(0.7);
        let outcome = if succeeds { Outcome::Completed } else { Outcome::Failed };
        calls.push(Call { at, outcome: Some(outcome), deadline });
        at += [1, 2, 5, 150].choose(rng).unwrap();
    }
    calls
}

/// Makes each call at a random gateway. Returns the fleet's jobs in progress once it has settled.
fn in_progress_after(calls: &[Call], rng: &mut StdRng) -> u64 {
    let mut fleet = [(); GATEWAYS].map(|()| Gateway::new(true));
    // How often a ledger is collected under a limit, and without one.
    let interval = *[5, 100].choose(rng).unwrap();
    let phases = [(); GATEWAYS].map(|()| rng.random_range(0..interval));
    for now in 0..calls.last().unwrap().at + SETTLING {
        for call in calls.iter().filter(|call| call.at == now) {
            fleet[rng.random_range(0..GATEWAYS)].serve(*call);
        }
        for sender in (0..GATEWAYS).filter(|index| now % interval == phases[*index]) {
            for result in fleet[sender].collect(now) {
                for receiver in (0..GATEWAYS).filter(|index| *index != sender) {
                    // Both gateways round their clocks to milliseconds.
                    let at = result.at + Millis(rng.random_range(-1..=1));
                    fleet[receiver].seen.forwarded(JobResult { at, ..result.clone() });
                }
            }
        }
    }
    fleet.iter().map(Gateway::in_progress).sum()
}

const EXTENSIONS: [Option<Extension>; 5] = [
    None,
    Some(Extension { timeout: 2 * TIMEOUT, passes_the_fleet: true }),
    Some(Extension { timeout: 2 * TIMEOUT, passes_the_fleet: false }),
    Some(Extension { timeout: TIMEOUT / 5, passes_the_fleet: true }),
    Some(Extension { timeout: TIMEOUT / 5, passes_the_fleet: false }),
];

#[test]
fn no_history_loses_a_slot() {
    for extension in EXTENSIONS {
        for seed in 0..200 {
            let rng = &mut StdRng::seed_from_u64(seed);
            let calls = history(rng, extension, seed % 2 == 0);
            assert_eq!(in_progress_after(&calls, rng), 0, "seed {seed}, {extension:?}");
        }
    }
}

/// A failure can end the next activation only if that follows within the error of the clocks. Three
/// histories in four have a retry, one retry in four follows after 1 ms, and one time in three is
/// rounded up. So about 6 of 100 histories are at risk.
#[test]
fn few_histories_free_a_slot_early() {
    for extension in EXTENSIONS {
        let mut early = Vec::new();
        for seed in 0..100 {
            let rng = &mut StdRng::seed_from_u64(seed);
            let mut calls = history(rng, extension, true);
            // The last attempt is still running.
            calls.pop();
            if in_progress_after(&calls, rng) == 0 {
                early.push(seed);
            }
        }
        assert!(early.len() <= 6, "seeds {early:?}, {extension:?}");
    }
}
