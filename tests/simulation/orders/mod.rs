//! Places the same orders with and without idempotency keys, through everyday faults.
//!
//! Summed over the seeds of a scene, orders with keys may be in doubt at most 1.5 times as often,
//! plus five, and all others must start. None starts twice. Orders without keys on healthy
//! partitions must not suffer from those with keys.

mod brokers;
mod scenes;
mod shop;

use std::fmt;
use std::time::Duration;

use scenes::Scene;
use shop::Verdict;

/// A bystander that takes longer has waited for more than the network.
const PROMPT: Duration = Duration::from_millis(200);

/// What has become of the orders of a scene.
#[derive(Default)]
struct Tally {
    orders: usize,
    doubts: usize,
    failures: usize,
    /// The orders that were repeated, or were not [`PROMPT`].
    troubled: usize,
    bystanders: usize,
    troubled_bystanders: usize,
}

impl Tally {
    fn of(scene: Scene, seeds: &[u64], has_keys: bool) -> Self {
        let mut tally = Self::default();
        for &seed in seeds {
            for (number, (order, instances)) in scene.play(seed, has_keys).into_iter().enumerate() {
                let verdict = order.verdict().expect("the scene has ended");
                let possible = match verdict {
                    Verdict::Started => 1..=1,
                    Verdict::Doubt => 0..=1,
                    Verdict::Failed => 0..=0,
                };
                assert!(
                    possible.contains(&instances),
                    "SIM_SEED={seed}: {scene:?}: order {number} is {verdict:?}, with {instances} instances"
                );
                let is_troubled =
                    verdict != Verdict::Started || order.attempts > 1 || order.took > PROMPT;
                if order.is_bystander {
                    tally.bystanders += 1;
                    tally.troubled_bystanders += usize::from(is_troubled);
                } else {
                    tally.orders += 1;
                    tally.doubts += usize::from(verdict == Verdict::Doubt);
                    tally.failures += usize::from(verdict == Verdict::Failed);
                    tally.troubled += usize::from(is_troubled);
                }
            }
        }
        tally
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { orders, doubts, failures, troubled, bystanders, troubled_bystanders } = self;
        write!(
            f,
            "{orders} orders, {doubts} in doubt, {failures} failed, {troubled} troubled, and \
             {troubled_bystanders} of {bystanders} bystanders"
        )
    }
}

/// Compares every scene, and prints a line for each.
pub fn compare(seeds: &[u64]) {
    let mut report = String::new();
    let mut has_failed = false;
    for scene in Scene::ALL {
        let [keyed, plain] = [true, false].map(|has_keys| Tally::of(scene, seeds, has_keys));
        assert_eq!(keyed.orders, plain.orders, "{scene:?} has the same orders in both runs");
        let holds = 2 * keyed.doubts <= 3 * plain.doubts + 10
            && keyed.failures == 0
            && (!scene.spares_bystanders()
                || keyed.troubled_bystanders <= plain.troubled_bystanders);
        // A restart should trouble nobody, and the scene has waited for each one.
        let has_occurred = keyed.troubled > 0 || scene == Scene::Restarts;
        let verdict = match (holds, has_occurred) {
            (true, true) => "ok",
            (true, false) => "NOT REACHED",
            (false, _) => "WORSE",
        };
        has_failed |= verdict != "ok";
        report += &format!("\n{verdict}: {scene:?}: with keys {keyed}; without keys {plain}");
    }
    assert!(!has_failed, "seeds {seeds:?}{report}");
    println!("seeds {seeds:?}{report}");
}
