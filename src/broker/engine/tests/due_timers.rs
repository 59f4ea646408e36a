//! Timers that are due together fire in turn, as they would have without a jump of the clock.

use serde_json::json;

use super::harness::{Cluster, START};
use super::models::{boundary, catch, end, flows, on_timer, process, start, sub_process, task};
use beegate_model::Millis;

const TWO_DAYS: i64 = 2 * 86_400_000;

/// A sub-process that waits for an hour, and has a timeout of a day.
fn model() -> String {
    let wait = catch("c", &on_timer("timeDuration", "PT1H"));
    let body = [
        start("s"),
        sub_process("sub", &[start("is"), wait, end("ie"), flows("is>c>ie")].concat()),
        boundary("b", "sub", true, &on_timer("timeDuration", "P1D")),
        task("next", "next"),
        task("late", "late"),
        flows("s>sub>next, b>late"),
    ];
    process("p", &body.concat())
}

#[test]
fn the_steps_of_a_timer_run_before_a_later_timer() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model());
    cluster.create(1, "p", json!({}));
    cluster.now = START + Millis(TWO_DAYS);
    cluster.tick(1);
    cluster.take(1, "next");
}

#[test]
fn the_order_holds_if_their_steps_take_several_ticks() {
    let mut cluster = Cluster::configured(1, |config| config.max_steps = 64);
    cluster.deploy(&model());
    for _ in 0..40 {
        cluster.create(1, "p", json!({}));
    }
    cluster.now = START + Millis(TWO_DAYS);
    cluster.advance(0);
    assert_eq!(cluster.activate(1, "next", 100).len(), 40);
}

#[test]
fn the_order_holds_after_a_suspension() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model());
    let instance = cluster.create(1, "p", json!({}));
    cluster.suspend(instance);
    cluster.advance(TWO_DAYS);
    cluster.resume(instance);
    cluster.advance(0);
    cluster.take(1, "next");
}
