//! Processes that send commands to other partitions faster than those execute them.

use beegate_model::{CommandKind, Key, PartitionId};
use beegate_wire::record::SignalRecord;
use serde_json::json;

use super::harness::{Cluster, Network};
use super::models::{
    boundary, choice, end, flows, loop_step, message, on_message, on_signal, one_task,
    process_with, signal, start, sub_process, throw, when,
};
use crate::partitions::backpressure::CHANNEL_COMMANDS;
use crate::{Input, PartitionMessage};

const ROUNDS: usize = CHANNEL_COMMANDS + 200;

/// Two partitions that do not reach each other, and a process that repeats the element `a`.
fn looping(body: &str, beside: &str) -> Cluster {
    let count = loop_step("n", "i + 1", "i");
    let body = [
        &start("s"),
        body,
        &count,
        &choice("x", "e"),
        &end("e"),
        &flows("s>a>n>x>e"),
        &when("x", "a", &format!("=i < {ROUNDS}")),
    ];
    let mut cluster = Cluster::new(2);
    cluster.deploy(&process_with("p", &body.concat(), beside));
    cluster.deploy(&one_task("other", "work"));
    cluster.network = Network::Cut;
    cluster
}

fn throwing() -> Cluster {
    looping(&throw("a", &on_signal("go")), &signal("go"))
}

fn unacknowledged(cluster: &Cluster) -> usize {
    cluster.engines[0].observe().unacknowledged
}

fn reconnect(cluster: &mut Cluster) {
    cluster.network = Network::Perfect;
    cluster.advance(60_000);
}

#[test]
fn a_loop_waits_for_a_full_channel_while_others_continue() {
    let inner = sub_process("a", &start("inner"));
    let subscribing = [inner, boundary("b", "a", true, &on_message("m")), flows("b>e")].concat();
    for mut cluster in [throwing(), looping(&subscribing, &message("m", "=i"))] {
        let request = cluster.start(1, "p", json!({"i": 0}));
        assert!((CHANNEL_COMMANDS..CHANNEL_COMMANDS + 2).contains(&unacknowledged(&cluster)));
        cluster.check_restart();

        cluster.create(1, "other", json!({}));
        let (job, _) = cluster.take(1, "work");
        cluster.complete(job, json!({}));
        assert_eq!(cluster.running(), 1);

        reconnect(&mut cluster);
        assert_eq!(cluster.result(request), json!({"i": ROUNDS}));
        cluster.check_empty();
    }
}

#[test]
fn steps_of_canceled_instances_do_not_hold_up_later_ones() {
    let mut cluster = throwing();
    let record = SignalRecord { signal_name: "go".to_owned(), ..SignalRecord::default() };
    for _ in 0..CHANNEL_COMMANDS {
        cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &record);
    }
    for _ in 0..=CHANNEL_COMMANDS {
        let instance = cluster.create(1, "p", json!({"i": ROUNDS}));
        cluster.cancel(instance);
    }
    cluster.create(1, "p", json!({"i": ROUNDS}));
    // One acknowledgment for everything, after which no other arrives.
    let message = PartitionMessage::Acknowledge { through: u64::MAX };
    cluster.input(1, Input::FromPartition { from: PartitionId(2), message });
    assert_eq!(cluster.running(), 0);
}
