//! Choosing, forking, joining.

use beegate_model::Release;
use serde_json::json;

use super::harness::Cluster;
use super::models::{
    boundary, choice, element, end, flows, gateway, on_timer, process, script_task, start, task,
    when,
};

fn branching() -> String {
    let body = [
        start("s"),
        choice("x", "low"),
        task("low", "low"),
        task("high", "high"),
        end("e"),
        flows("s>x>low>e, high>e"),
        when("x", "high", "=amount > 100"),
    ];
    process("p", &body.concat())
}

#[test]
fn an_exclusive_gateway_takes_the_flow_whose_condition_holds() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&branching());
    cluster.create(1, "p", json!({"amount": 101}));
    cluster.take(1, "high");
    cluster.create(1, "p", json!({"amount": 100}));
    cluster.take(1, "low");
}

#[test]
fn conditions_are_evaluated_from_last_to_first() {
    let tasks = [start("s"), gateway("exclusive", "x"), task("a", "a"), task("b", "b")].concat();
    let body = [tasks, flows("s>x"), when("x", "a", "=a"), when("x", "b", "=b")];
    for (in_file_order, first, second) in [(false, "b", "a"), (true, "a", "b")] {
        let mut cluster = Cluster::configured(1, |config| {
            config.options.conditions_in_file_order = in_file_order;
        });
        cluster.deploy(&process("p", &body.concat()));
        for variables in [json!({"a": true, "b": true}), json!({first: true})] {
            cluster.create(1, "p", variables);
            cluster.take(1, first);
        }
        cluster.create(1, "p", json!({second: true}));
        assert_eq!(cluster.incidents(1).len(), 1, "{first} is null");
    }
}

#[test]
fn conditions_know_only_the_functions_of_the_chosen_release() {
    let model = branching().replace("amount &gt; 100", "from json(&quot;true&quot;)");
    for (release, incidents) in [(Release::V8_8, 1), (Release::V8_9, 0)] {
        let mut cluster = Cluster::configured(1, |config| config.release = release);
        cluster.deploy(&model);
        cluster.create(1, "p", json!({}));
        assert_eq!(cluster.incidents(1).len(), incidents, "{release}");
    }
}

#[test]
fn a_non_boolean_condition_raises_an_incident_without_a_chosen_release() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&branching());
    cluster.create(1, "p", json!({"amount": "much"}));
    assert_eq!(cluster.incidents(1)[0].1, "EXTRACT_VALUE_ERROR");
}

#[test]
fn without_a_flow_to_take_there_is_an_incident() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("exclusive", "x"),
        end("a"),
        end("b"),
        flows("s>x"),
        when("x", "a", "=n = 1"),
        when("x", "b", "=n = 2"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", json!({"n": 3}));
    assert_eq!(cluster.incidents(1)[0].1, "CONDITION_ERROR");
    cluster.create(1, "p", json!({"n": 2}));
    assert_eq!(cluster.running(), 1);
}

#[test]
fn a_parallel_gateway_forks_and_joins() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        task("a", "a"),
        task("b", "b"),
        gateway("parallel", "join"),
        task("after", "after"),
        end("e"),
        flows("s>fork>a>join>after>e, fork>b>join"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", json!({}));
    let (a, _) = cluster.take(1, "a");
    let (b, _) = cluster.take(1, "b");
    cluster.complete(b, json!({"b": 1}));
    assert!(cluster.activate(1, "after", 1).is_empty());
    cluster.complete(a, json!({"a": 1}));
    let (after, _) = cluster.take(1, "after");
    cluster.complete(after, json!({}));
    assert_eq!(cluster.result(request), json!({"a": 1, "b": 1}));
    cluster.check_empty();
}

#[test]
fn a_join_counts_tokens_per_flow() {
    // Two tokens on one branch do not activate a join. Each pair does, once.
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "f1"),
        gateway("exclusive", "merge"),
        task("a", "a"),
        task("b", "b"),
        gateway("parallel", "join"),
        task("after", "after"),
        flows("s>f1>merge>a>join>after, f1>merge2, f1>b>join"),
        gateway("exclusive", "merge2"),
        flows("merge2>merge"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", json!({}));
    for (job, _) in cluster.activate(1, "a", 10) {
        cluster.complete(job, json!({}));
    }
    assert!(cluster.activate(1, "after", 10).is_empty());
    let (b, _) = cluster.take(1, "b");
    cluster.complete(b, json!({}));
    assert_eq!(cluster.activate(1, "after", 10).len(), 1);
}

#[test]
fn an_inclusive_gateway_takes_every_flow_that_holds() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        r#"<bpmn:inclusiveGateway id="x" default="x-c"/>"#.to_owned(),
        task("a", "a"),
        task("b", "b"),
        task("c", "c"),
        flows("s>x>c"),
        when("x", "a", "=n > 1"),
        when("x", "b", "=n > 2"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", json!({"n": 3}));
    cluster.take(1, "a");
    cluster.take(1, "b");
    assert!(cluster.activate(1, "c", 1).is_empty());
    cluster.create(1, "p", json!({"n": 0}));
    cluster.take(1, "c");
}

#[test]
fn an_inclusive_join_waits_for_tokens_that_can_still_arrive() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("inclusive", "split"),
        task("a", "a"),
        task("b", "b"),
        task("b2", "b2"),
        task("c", "c"),
        gateway("inclusive", "join"),
        task("after", "after"),
        flows("s>split, a>join, b>b2>join, c>join, join>after"),
        when("split", "a", "=list contains(take, \"a\")"),
        when("split", "b", "=list contains(take, \"b\")"),
        when("split", "c", "=list contains(take, \"c\")"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let work = |cluster: &mut Cluster, job_type: &str| {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({}));
    };
    for (taken, path) in [(json!(["a"]), &["a"][..]), (json!(["a", "b"]), &["a", "b", "b2"])] {
        cluster.create(1, "p", json!({"take": taken}));
        for job_type in path {
            assert!(cluster.activate(1, "after", 1).is_empty(), "before {job_type}");
            work(&mut cluster, job_type);
        }
        work(&mut cluster, "after");
        cluster.check_empty();
    }
}

#[test]
fn an_inclusive_join_counts_paths_over_boundary_events() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        task("a", "a"),
        task("b", "b"),
        boundary("late", "b", false, &on_timer("timeDuration", "PT1M")),
        task("c", "c"),
        gateway("inclusive", "join"),
        task("after", "after"),
        end("e"),
        flows("s>fork>a>join>after, fork>b>e, late>c>join"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "a");
    cluster.complete(job, json!({}));
    assert!(cluster.activate(1, "after", 1).is_empty(), "the timer may still fire");
    let (job, _) = cluster.take(1, "b");
    cluster.complete(job, json!({}));
    let (job, _) = cluster.take(1, "after");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn inclusive_joins_that_wait_for_each_other_do_not_deadlock() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        gateway("inclusive", "x"),
        gateway("inclusive", "y"),
        gateway("exclusive", "xe"),
        gateway("exclusive", "ye"),
        end("e"),
        flows("s>fork>x>xe, fork>y>ye"),
        when("xe", "y", "=false"),
        when("ye", "x", "=false"),
        flows("xe>e, ye>e"),
    ]
    .concat()
    .replace(r#"<bpmn:exclusiveGateway id="xe"/>"#, &choice("xe", "e"))
    .replace(r#"<bpmn:exclusiveGateway id="ye"/>"#, &choice("ye", "e"));
    cluster.deploy(&process("p", &body));
    cluster.create(1, "p", json!({}));
    cluster.check_empty();
}

#[test]
fn nested_inclusive_joins_in_a_loop_continue_once() {
    for joins in [["inner", "outer"], ["outer", "inner"]] {
        for order in [["a", "c"], ["c", "a"]] {
            let mut cluster = Cluster::new(1);
            let body = [
                start("s"),
                gateway("exclusive", "begin"),
                gateway("parallel", "fork"),
                gateway("inclusive", "split"),
                joins.map(|id| gateway("inclusive", id)).concat(),
                ["a", "b", "c", "after"].map(|id| task(id, id)).concat(),
                gateway("exclusive", "again"),
                end("e"),
                flows("s>begin>fork>split, a>inner, b>inner>outer>after>again, fork>c>outer"),
                when("split", "a", "=true"),
                when("split", "b", "=false"),
                when("again", "begin", "=false"),
                when("again", "e", "=true"),
            ];
            cluster.deploy(&process("p", &body.concat()));
            cluster.create(1, "p", json!({}));
            for job_type in order.into_iter().chain(["after"]) {
                let (job, _) = cluster.take(1, job_type);
                cluster.complete(job, json!({}));
            }
            cluster.check_empty();
        }
    }
}

#[test]
fn a_loop_with_two_entries_does_not_put_an_outer_join_before_an_inner_one() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        gateway("inclusive", "inner"),
        gateway("inclusive", "outer"),
        ["a", "after"].map(|id| task(id, id)).concat(),
        ["skip", "again"].map(|id| gateway("exclusive", id)).concat(),
        end("e"),
        flows("s>fork>outer>after>again, fork>inner>outer, fork>a>skip"),
        when("skip", "inner", "=false"),
        when("skip", "e", "=true"),
        when("again", "a", "=false"),
        when("again", "e", "=true"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", json!({}));
    for job_type in ["a", "after"] {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn a_gateway_without_outgoing_flows_ends_its_path() {
    for kind in ["exclusive", "inclusive", "parallel"] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&process("p", &[start("s"), gateway(kind, "g"), flows("s>g")].concat()));
        cluster.create(1, "p", json!({}));
        cluster.check_empty();
    }
}

#[test]
fn the_branches_of_a_fork_start_from_last_to_first() {
    let conditions = when("g", "a", "=true") + &when("g", "b", "=true");
    for fork in [
        gateway("parallel", "g") + &flows("g>a, g>b"),
        gateway("inclusive", "g") + &conditions,
        element("task", "g", "") + &flows("g>a, g>b"),
    ] {
        let mut cluster = Cluster::new(1);
        let branches = script_task("a", "1", "r") + &script_task("b", "2", "r");
        cluster.deploy(&process("p", &(start("s") + &fork + &branches + &flows("s>g"))));
        let request = cluster.start(1, "p", json!({}));
        assert_eq!(cluster.result(request), json!({"r": 1}), "{fork}");
    }
}
