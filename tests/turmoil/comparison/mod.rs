//! Runs the same workloads against a fleet and against a model of a plain gateway.
//!
//! The fleet must not run more jobs twice, exceed a poll's maximum, give a broken replica more
//! jobs, or finish later.

mod cluster;
mod fleet;
mod plain;
mod worker;
mod workload;

use std::time::Duration;

use crate::stage;
use worker::Library;
use workload::{Kind, Workload};

/// The fleet may take a tenth longer, plus this. The model has no network, and one queue instead of
/// three partitions.
const TIME_TOLERANCE: Duration = Duration::from_secs(3);
/// Brokers choose streams at random, so a broken replica's share of the jobs varies by this much.
const SHARE_TOLERANCE: f64 = 0.1;

/// Compares every kind of workload, and returns a line for each.
pub fn run(seed: u64) -> String {
    let mut report = String::new();
    let mut is_worse = false;
    for (index, kind) in Kind::ALL.into_iter().enumerate() {
        let library = Library::ALL[(seed as usize + index) % Library::ALL.len()];
        let workload = move || Workload::new(kind, library, seed);
        let plain = stage::run(seed, async move { workload().run(plain::Plain::new(seed)).await });
        let ours =
            stage::run(seed, async move { workload().run(fleet::Fleet::start().await).await });
        assert_eq!(plain.unfinished, 0, "{kind:?} is too much for {library:?}");
        let holds = ours.unfinished == 0
            && ours.ran_twice <= plain.ran_twice
            && ours.beyond_maximum == 0
            && ours.broken_share <= plain.broken_share + SHARE_TOLERANCE
            && ours.took <= plain.took.mul_f64(1.1) + TIME_TOLERANCE;
        is_worse |= !holds;
        let verdict = if holds { "ok" } else { "WORSE" };
        report += &format!("\n{verdict}: {kind:?}, {library:?}: {ours:?}; plain: {plain:?}");
    }
    assert!(!is_worse, "SIM_SEED={seed}{report}");
    report
}
