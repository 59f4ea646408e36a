//! Modifications while tokens wait at joins.

use serde_json::json;

use super::harness::Cluster;
use super::models::{
    boundary, end, event_sub_process, flows, gateway, on_timer, process, start, sub_process, task,
    when,
};
use super::modifications::{begin, by_id, modify, move_tokens};
use beegate_model::Key;

/// An instance whose branch `pack` waits at the gateway `join` for the branch `bill`.
fn waiting_at_join(kind: &str) -> (Cluster, Key) {
    waiting_at_join_with(kind, "")
}

/// Like [`waiting_at_join`], with more elements in the process.
fn waiting_at_join_with(kind: &str, more: &str) -> (Cluster, Key) {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        task("pack", "pack"),
        task("bill", "bill"),
        gateway(kind, "join"),
        task("ship", "ship"),
        flows("s>fork>pack>join>ship, fork>bill>join"),
        more.to_owned(),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "pack");
    cluster.complete(job, json!({}));
    (cluster, instance)
}

#[test]
fn a_token_that_is_moved_to_a_join_takes_the_waiting_one_along() {
    for kind in ["parallel", "inclusive"] {
        let (mut cluster, instance) = waiting_at_join(kind);
        move_tokens(&mut cluster, instance, by_id("bill", "join"));
        assert_eq!(cluster.active(instance), ["ship"], "{kind}");
        let (job, _) = cluster.take(1, "ship");
        cluster.complete(job, json!({}));
        cluster.check_empty();
    }
}

#[test]
fn a_token_that_is_added_at_a_join_leaves_the_waiting_one_for_its_branch() {
    for kind in ["parallel", "inclusive"] {
        let (mut cluster, instance) = waiting_at_join(kind);
        modify(&mut cluster, instance, vec![begin("join")], &[]);
        complete_jobs(&mut cluster, &["ship", "bill", "ship"]);
        cluster.check_empty();
    }
}

/// Completes one job of each type, in this order.
fn complete_jobs(cluster: &mut Cluster, job_types: &[&str]) {
    for job_type in job_types {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({}));
    }
}

#[test]
fn an_instance_ends_after_its_last_branch_was_moved_past_the_join() {
    for kind in ["parallel", "inclusive"] {
        let (mut cluster, instance) = waiting_at_join(kind);
        move_tokens(&mut cluster, instance, by_id("bill", "ship"));
        assert_eq!(cluster.active(instance), ["ship"], "{kind}");
        complete_jobs(&mut cluster, &["ship"]);
        cluster.check_empty();
    }
}

#[test]
fn a_branch_that_is_moved_past_the_join_and_back_still_joins() {
    for kind in ["parallel", "inclusive"] {
        let (mut cluster, instance) = waiting_at_join(kind);
        move_tokens(&mut cluster, instance, by_id("bill", "ship"));
        move_tokens(&mut cluster, instance, by_id("ship", "bill"));
        complete_jobs(&mut cluster, &["bill", "ship"]);
        cluster.check_empty();
    }
}

#[test]
fn a_branch_that_is_moved_within_itself_and_then_to_the_join_continues() {
    for kind in ["parallel", "inclusive"] {
        let (mut cluster, instance) = waiting_at_join(kind);
        move_tokens(&mut cluster, instance, by_id("bill", "bill"));
        move_tokens(&mut cluster, instance, by_id("bill", "join"));
        complete_jobs(&mut cluster, &["ship"]);
        cluster.check_empty();
    }
}

#[test]
fn a_token_waits_at_its_parallel_join_after_the_other_branch_is_terminated() {
    let (mut cluster, instance) = waiting_at_join("parallel");
    let (_, job) = cluster.take(1, "bill");
    modify(&mut cluster, instance, Vec::new(), &[job.element_instance_key]);
    assert!(cluster.engines[0].state.elements.get(instance).is_some());
    modify(&mut cluster, instance, vec![begin("bill")], &[]);
    complete_jobs(&mut cluster, &["bill", "ship"]);
    cluster.check_empty();
}

#[test]
fn an_inclusive_join_in_a_loop_does_not_fire_for_a_branch_that_was_moved_past_it() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        gateway("exclusive", "begin"),
        task("pack", "pack"),
        task("bill", "bill"),
        gateway("inclusive", "join"),
        task("ship", "ship"),
        gateway("exclusive", "again"),
        // A token at this second join makes the scope check the first one again.
        gateway("parallel", "split"),
        task("mail", "mail"),
        gateway("parallel", "last"),
        flows("s>begin>fork>pack>join>ship>again, fork>bill>join, split>mail>last, split>last"),
        when("again", "begin", "=false"),
        when("again", "split", "=true"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    complete_jobs(&mut cluster, &["pack"]);
    move_tokens(&mut cluster, instance, by_id("bill", "ship"));
    complete_jobs(&mut cluster, &["ship", "mail"]);
    cluster.check_empty();
}

#[test]
fn an_inclusive_join_continues_without_its_last_branch_despite_an_unrelated_modification() {
    let more = task("audit", "audit") + &flows("bill>audit");
    let (mut cluster, instance) = waiting_at_join_with("inclusive", &more);
    modify(&mut cluster, instance, vec![begin("audit")], &[]);
    let (_, job) = cluster.take(1, "bill");
    modify(&mut cluster, instance, Vec::new(), &[job.element_instance_key]);
    complete_jobs(&mut cluster, &["ship", "audit"]);
    cluster.check_empty();
}

#[test]
fn a_loop_does_not_make_a_branch_take_the_place_of_a_waiting_token() {
    for (back_from, target) in [("bill", "bill"), ("ship", "audit")] {
        let mut cluster = Cluster::new(1);
        let body = [
            start("s"),
            gateway("exclusive", "begin"),
            gateway("parallel", "fork"),
            task("bill", "bill"),
            task("audit", "audit"),
            gateway("inclusive", "join"),
            task("ship", "ship"),
            gateway("exclusive", "again"),
            end("e"),
            flows("s>begin>fork>bill>join>ship, fork>join, bill>audit"),
            flows(&format!("{back_from}>again")),
            when("again", "begin", "=false"),
            when("again", "e", "=true"),
        ];
        cluster.deploy(&process("p", &body.concat()));
        let instance = cluster.create(1, "p", json!({}));
        move_tokens(&mut cluster, instance, by_id("bill", target));
        let (_, job) = cluster.take(1, target);
        modify(&mut cluster, instance, Vec::new(), &[job.element_instance_key]);
        complete_jobs(&mut cluster, &["ship"]);
        cluster.check_empty();
    }
}

#[test]
fn an_inclusive_join_fires_once_after_its_last_branch_was_moved_back() {
    for (target, jobs) in [("fork", &["bill", "pack", "ship"][..]), ("pack", &["pack", "ship"])] {
        let (mut cluster, instance) = waiting_at_join("inclusive");
        move_tokens(&mut cluster, instance, by_id("bill", target));
        complete_jobs(&mut cluster, jobs);
        cluster.check_empty();
    }
}

/// An instance with a token at the gateway `inner`, and one at the inclusive join behind it.
fn waiting_at_nested_joins(inner_kind: &str) -> (Cluster, Key) {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        task("bill", "bill"),
        gateway(inner_kind, "inner"),
        task("check", "check"),
        gateway("inclusive", "join"),
        task("ship", "ship"),
        task("audit", "audit"),
        flows("s>fork>bill>inner>check>join>ship, fork>inner, fork>join, bill>audit"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    (cluster, instance)
}

#[test]
fn an_inclusive_join_does_not_wait_for_a_parallel_join_that_was_skipped() {
    let (mut cluster, instance) = waiting_at_nested_joins("parallel");
    move_tokens(&mut cluster, instance, by_id("bill", "audit"));
    complete_jobs(&mut cluster, &["ship", "audit"]);
    cluster.check_empty();
}

#[test]
fn an_instance_continues_once_after_its_last_branch_was_moved_past_two_joins() {
    for inner_kind in ["parallel", "inclusive"] {
        for target in ["join", "ship"] {
            let (mut cluster, instance) = waiting_at_nested_joins(inner_kind);
            move_tokens(&mut cluster, instance, by_id("bill", target));
            complete_jobs(&mut cluster, &["ship"]);
            cluster.check_empty();
        }
    }
}

#[test]
fn a_token_that_arrives_after_a_move_passes_an_inclusive_merge() {
    let more = [
        gateway("inclusive", "merge"),
        task("notify", "notify"),
        task("other", "other"),
        flows("bill>merge>notify, other>merge"),
    ];
    let (mut cluster, instance) = waiting_at_join_with("parallel", &more.concat());
    move_tokens(&mut cluster, instance, by_id("bill", "bill"));
    complete_jobs(&mut cluster, &["bill", "ship", "notify"]);
    cluster.check_empty();
}

#[test]
fn an_instance_ends_after_its_last_branch_was_moved_to_an_inclusive_split() {
    let more = [gateway("inclusive", "split"), task("y", "y"), flows("ship>split>y")];
    let (mut cluster, instance) = waiting_at_join_with("parallel", &more.concat());
    move_tokens(&mut cluster, instance, by_id("bill", "split"));
    complete_jobs(&mut cluster, &["y"]);
    cluster.check_empty();
}

#[test]
fn a_token_that_is_added_in_an_event_sub_process_leaves_the_waiting_one_counted() {
    let body = task("remind", "remind") + &flows("reminder-start>remind");
    let more = event_sub_process("reminder", false, &on_timer("timeDuration", "P1D"), &body);
    let (mut cluster, instance) = waiting_at_join_with("parallel", &more);
    modify(&mut cluster, instance, vec![begin("remind")], &[]);
    complete_jobs(&mut cluster, &["remind"]);
    let (_, job) = cluster.take(1, "bill");
    modify(&mut cluster, instance, Vec::new(), &[job.element_instance_key]);
    assert!(cluster.engines[0].state.elements.get(instance).is_some());
}

#[test]
fn an_instance_ends_after_its_last_branch_was_moved_into_an_interrupting_event_sub_process() {
    let body = task("abort", "abort") + &flows("timeout-start>abort");
    let more = event_sub_process("timeout", true, &on_timer("timeDuration", "P1D"), &body);
    for kind in ["parallel", "inclusive"] {
        let (mut cluster, instance) = waiting_at_join_with(kind, &more);
        move_tokens(&mut cluster, instance, by_id("bill", "abort"));
        complete_jobs(&mut cluster, &["abort"]);
        cluster.check_empty();
    }
}

fn terminate_task(cluster: &mut Cluster, instance: Key, job_type: &str) {
    let (_, job) = cluster.take(1, job_type);
    modify(cluster, instance, Vec::new(), &[job.element_instance_key]);
}

#[test]
fn a_loop_back_into_one_branch_keeps_the_waiting_token_of_the_other() {
    for branches in ["fork>join, fork>bill>check>join", "fork>bill>check>join, fork>join"] {
        for (target, is_past_the_join) in [("bill", false), ("check", false), ("ship", true)] {
            let mut cluster = Cluster::new(1);
            let body = [
                start("s"),
                gateway("parallel", "fork"),
                task("bill", "bill"),
                task("check", "check"),
                gateway("inclusive", "join"),
                task("ship", "ship"),
                gateway("exclusive", "again"),
                end("e"),
                flows(&format!("s>fork, {branches}, join>ship>again")),
                when("again", "bill", "=false"),
                when("again", "e", "=true"),
            ];
            cluster.deploy(&process("p", &body.concat()));
            let instance = cluster.create(1, "p", json!({}));
            move_tokens(&mut cluster, instance, by_id("bill", target));
            if !is_past_the_join {
                terminate_task(&mut cluster, instance, target);
            }
            complete_jobs(&mut cluster, &["ship"]);
            cluster.check_empty();
        }
    }
}

/// An instance whose token waits behind `pack`. The other branch can lead to `pack` too, and `first`
/// is one of two ways to the fork.
fn waiting_with_a_cross_path() -> (Cluster, Key) {
    let body = [
        start("s"),
        gateway("exclusive", "way"),
        ["first", "second", "pack", "bill", "check", "ship"].map(|id| task(id, id)).concat(),
        gateway("exclusive", "merge"),
        gateway("parallel", "fork"),
        gateway("exclusive", "cross"),
        gateway("inclusive", "join"),
        flows("s>way, first>merge, second>merge>fork>pack>join>ship, fork>bill>check>cross"),
        when("way", "first", "=true"),
        when("way", "second", "=false"),
        when("cross", "pack", "=false"),
        when("cross", "join", "=true"),
        boundary("late", "pack", true, &on_timer("timeDuration", "P1D")),
        flows("late>join"),
    ];
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    complete_jobs(&mut cluster, &["first", "pack"]);
    (cluster, instance)
}

#[test]
fn a_branch_that_can_lead_to_the_other_does_not_replace_its_token() {
    let (mut cluster, instance) = waiting_with_a_cross_path();
    for (source, target) in [("bill", "check"), ("check", "bill"), ("bill", "bill")] {
        move_tokens(&mut cluster, instance, by_id(source, target));
    }
    terminate_task(&mut cluster, instance, "bill");
    complete_jobs(&mut cluster, &["ship"]);
    cluster.check_empty();
}

#[test]
fn a_move_back_to_one_of_several_ways_to_the_fork_replaces_the_waiting_token() {
    let (mut cluster, instance) = waiting_with_a_cross_path();
    move_tokens(&mut cluster, instance, by_id("bill", "second"));
    complete_jobs(&mut cluster, &["second", "pack", "bill", "check", "ship"]);
    cluster.check_empty();
}

#[test]
fn a_move_behind_a_join_keeps_the_token_of_the_next_round() {
    let body = [
        start("s"),
        gateway("inclusive", "join"),
        ["late", "pack", "ship"].map(|id| task(id, id)).concat(),
        gateway("exclusive", "again"),
        end("e"),
        flows("s>late>join>pack>ship>again"),
        when("again", "join", "=false"),
        when("again", "e", "=true"),
    ];
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    modify(&mut cluster, instance, vec![begin("pack")], &[]);
    complete_jobs(&mut cluster, &["late"]);
    move_tokens(&mut cluster, instance, by_id("pack", "ship"));
    modify(&mut cluster, instance, vec![begin("ship")], &[]);
    for (job, _) in cluster.activate(1, "ship", 2) {
        cluster.complete(job, json!({}));
    }
    complete_jobs(&mut cluster, &["pack", "ship"]);
    cluster.check_empty();
}

#[test]
fn a_move_to_a_handler_that_also_follows_the_join_lets_the_join_continue() {
    let timer = on_timer("timeDuration", "P1D");
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        ["bill", "check", "ship", "remind"].map(|id| task(id, id)).concat(),
        gateway("inclusive", "join"),
        boundary("bill-late", "bill", true, &timer),
        boundary("ship-late", "ship", true, &timer),
        flows("s>fork>join>ship, fork>bill>check>join, bill-late>remind, ship-late>remind"),
    ];
    for (completed, source) in [(&[][..], "bill"), (&["bill"], "check")] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&process("p", &body.concat()));
        let instance = cluster.create(1, "p", json!({}));
        complete_jobs(&mut cluster, completed);
        move_tokens(&mut cluster, instance, by_id(source, "remind"));
        complete_jobs(&mut cluster, &["remind", "ship"]);
        cluster.check_empty();
    }
}

#[test]
fn a_loop_does_not_put_the_branch_beside_a_sub_process_before_or_after_it() {
    for back_to in ["sub", "audit"] {
        let inner = [
            start("inner-start"),
            gateway("parallel", "fork"),
            ["bill", "pack"].map(|id| task(id, id)).concat(),
            gateway("inclusive", "join"),
            flows("inner-start>fork>join>pack, fork>bill>join"),
        ];
        let body = [
            start("s"),
            ["top", "last"].map(|id| gateway("parallel", id)).concat(),
            sub_process("sub", &inner.concat()),
            task("audit", "audit"),
            gateway("exclusive", "again"),
            end("e"),
            flows("s>top>sub>last>again, top>audit>last"),
            when("again", back_to, "=false"),
            when("again", "e", "=true"),
        ];
        let mut cluster = Cluster::new(1);
        cluster.deploy(&process("p", &body.concat()));
        let instance = cluster.create(1, "p", json!({}));
        let ended = ["bill", "audit"].map(|it| cluster.take(1, it).1.element_instance_key);
        modify(&mut cluster, instance, vec![begin("audit")], &ended);
        complete_jobs(&mut cluster, &["pack", "audit"]);
        cluster.check_empty();
    }
}

#[test]
fn an_outer_join_waits_for_an_inner_one_despite_an_excused_token_between_them() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        gateway("inclusive", "join"),
        gateway("inclusive", "inner"),
        gateway("parallel", "between"),
        task("bill", "bill"),
        task("ship", "ship"),
        flows("s>fork>inner>between>join>ship, fork>bill>inner, fork>between, fork>join"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    move_tokens(&mut cluster, instance, by_id("bill", "bill"));
    terminate_task(&mut cluster, instance, "bill");
    complete_jobs(&mut cluster, &["ship"]);
    cluster.check_empty();
}

/// An instance with a token at an inclusive join, two sub-processes deep. `more` is in the outer one.
fn waiting_in_sub_processes(more: &str) -> (Cluster, Key) {
    let inner = [
        start("inner-start"),
        gateway("parallel", "fork"),
        task("bill", "bill"),
        gateway("inclusive", "join"),
        task("pack", "pack"),
        flows("inner-start>fork>join>pack, fork>bill>join"),
    ];
    let inner = sub_process("inner", &inner.concat());
    let outer = [start("outer-start"), inner, flows("outer-start>inner"), more.to_owned()];
    let body = [
        start("s"),
        task("check", "check"),
        sub_process("outer", &outer.concat()),
        task("ship", "ship"),
        task("audit", "audit"),
        flows("s>check>outer>ship, s>audit"),
    ];
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    complete_jobs(&mut cluster, &["check", "audit"]);
    (cluster, instance)
}

#[test]
fn an_instance_continues_once_after_its_last_branch_was_moved_out_of_a_sub_process() {
    for (target, jobs) in [
        ("ship", &["ship"][..]),
        ("check", &["check", "bill", "pack", "ship"]),
        ("outer", &["bill", "pack", "ship"]),
        // This branch does not replace the sub-process.
        ("audit", &["audit", "pack", "ship"]),
    ] {
        let (mut cluster, instance) = waiting_in_sub_processes("");
        move_tokens(&mut cluster, instance, by_id("bill", target));
        complete_jobs(&mut cluster, jobs);
        cluster.check_empty();
    }
}

#[test]
fn a_move_out_of_a_sub_process_spares_it_while_something_else_runs_there() {
    let more = task("label", "label") + &flows("outer-start>label");
    let (mut cluster, instance) = waiting_in_sub_processes(&more);
    move_tokens(&mut cluster, instance, by_id("bill", "ship"));
    complete_jobs(&mut cluster, &["ship", "pack", "label", "ship"]);
    cluster.check_empty();
}
