//! Runs the same workloads against a fleet and against a model of a plain gateway.
//!
//! The fleet must not run more jobs twice, exceed a poll's maximum, give a broken replica more
//! jobs, or finish later. A restart and Node's pause at an expiry are the exceptions.

mod cluster;
mod fleet;
mod plain;
mod worker;
mod workload;

use std::time::Duration;

use crate::stage;
use worker::{Library, NODE_POLL_MS};
use workload::{Kind, OVERLOAD, Outcome, Workload};

/// The fleet may take a tenth longer, plus this. The model has no network, and one queue instead of
/// three partitions.
const TIME_TOLERANCE: Duration = Duration::from_secs(3);
/// Brokers choose streams at random, so a broken replica's share of the jobs varies by this much.
const SHARE_TOLERANCE: f64 = 0.1;

/// When the fleet must be done, if a plain gateway `took` this long.
fn deadline(kind: Kind, library: Library, took: Duration) -> Duration {
    let expected = match (kind, library) {
        // An expired token gets no job, and one that was not pushed waits for the next poll.
        (Kind::Expiry, Library::Node) => {
            Duration::from_millis((took.as_millis() as u64).next_multiple_of(NODE_POLL_MS))
        }
        _ => took.mul_f64(1.1),
    };
    expected + TIME_TOLERANCE
}

/// Whether the workload has caused the trouble that it is about.
fn has_occurred(kind: Kind, library: Library, ours: &Outcome, plain: &Outcome) -> bool {
    let in_both = |occurred: fn(&Outcome) -> bool| occurred(ours) && occurred(plain);
    match kind {
        Kind::Overload => in_both(|run| run.late >= OVERLOAD / 2),
        Kind::Timeouts => in_both(|run| run.ran_twice >= 10),
        // Node's first polls have taken the whole backlog.
        Kind::Restart => {
            in_both(|run| run.ended_streams > 0)
                && (ours.beyond_maximum > 0 || library == Library::Node)
        }
        Kind::Burst => in_both(|run| run.most_at_once >= 48),
        Kind::Expiry => ours.ended_streams >= 2,
        Kind::SlowBroker => in_both(|run| run.slowest_creation >= Duration::from_millis(900)),
        Kind::Failing => in_both(|run| run.broken_share > 0.0),
        Kind::Extended => in_both(|run| run.late > 0),
        Kind::Long | Kind::Mixed | Kind::Cancelled | Kind::ResultsElsewhere => true,
    }
}

/// Compares every kind of workload, and returns a line for each.
pub fn run(seed: u64) -> String {
    let mut report = String::new();
    let mut has_failed = false;
    for (index, kind) in Kind::ALL.into_iter().enumerate() {
        let library = match kind {
            Kind::Overload => Library::Generated,
            _ => Library::OFFICIAL[(seed as usize + index) % Library::OFFICIAL.len()],
        };
        let workload = move || Workload::new(kind, library, seed);
        let plain = stage::run(seed, async move { workload().run(plain::Plain::new(seed)).await });
        let ours =
            stage::run(seed, async move { workload().run(fleet::Fleet::start().await).await });
        assert_eq!(plain.unfinished, 0, "{kind:?} is too much for {library:?}");
        // After a restart, a full worker looks like one that only streams, and gets one job.
        let beyond_maximum = usize::from(kind == Kind::Restart);
        let holds = ours.unfinished == 0
            && ours.ran_twice <= plain.ran_twice
            && ours.beyond_maximum <= beyond_maximum
            && ours.broken_share <= plain.broken_share + SHARE_TOLERANCE
            && ours.took <= deadline(kind, library, plain.took);
        let verdict = match (holds, has_occurred(kind, library, &ours, &plain)) {
            (true, true) => "ok",
            (true, false) => "NOT REACHED",
            (false, _) => "WORSE",
        };
        has_failed |= verdict != "ok";
        report += &format!("\n{verdict}: {kind:?}, {library:?}: {ours:?}; plain: {plain:?}");
    }
    assert!(!has_failed, "SIM_SEED={seed}{report}");
    report
}
