//! The commands that inspect, drive and repair instances.

use harness::models::{
    call_activity, end, flows, for_each, io, on_message, process_with, repeated, start,
    start_message, task, triggered_start, with_name,
};
use serde_json::json;

use crate::dev_process::{Dev, Folder, assert_has, loan, model, one_step, script, service};
use crate::process::{Running, beegate, run};

/// `parent` calls `child` once for each of its `items`, and `child` has a job.
pub fn family() -> [(&'static str, String); 2] {
    let calls = repeated(&call_activity("step", "child"), &for_each("items", false));
    let parent = one_step("parent", &with_name(&calls, "step", "Pick"));
    [("parent.bpmn", parent), ("child.bpmn", service("child"))]
}

#[tokio::test]
async fn run_and_describe_follow_calls_and_iterations() {
    let (dev, folder) = Dev::with(&family());
    let arguments =
        format!(r#"run {}/parent.bpmn --variables {{"items":["pen","ink"]}}"#, folder.path());
    let mut running = Running::start(&mut dev.command(&arguments));
    let wait = "\n          step waits for a worker for its job of type 'child' (job ";
    let seen = running.out.until("step waits") + &running.out.until("step waits");
    assert_has(&seen, "\n  Pick (multi-instance body step)\n");
    assert_has(
        &seen,
        "\n    Pick (call activity step) #2, item = \"ink\"\n      child (process), instance ",
    );
    assert_has(&seen, wait);

    let parent = dev.first("instances --process parent", "processInstanceKey");
    let job = dev.first(&format!("jobs --instance {parent}"), "jobKey");
    dev.ok(&format!("jobs --key {job} --fail empty"));
    assert_eq!(running.ended().await, Some(1));
    let rest = running.out.rest();
    assert_has(&rest, "    Pick (call activity step) #1, item = \"pen\", continued\n");
    assert_has(&rest, "\n          step has incident ");

    assert_eq!(dev.first(&format!("incidents --instance {parent}"), "jobKey"), job);
    let text = dev.ok(&format!("instances describe {parent}"));
    let lines = ["\n    Pick #1, item = \"pen\"  ", ": empty\n    Pick #2, item = \"ink\"  ", wait];
    lines.iter().for_each(|line| assert_has(&text, line));
}

#[test]
fn jobs_are_selected_by_instance() {
    let (dev, _folder) = Dev::with(&family());
    let [first, second] = [(); 2].map(|()| dev.instance("parent", r#"{"items":[1,2]}"#));
    let child = dev.first(&format!("jobs --instance {first}"), "processInstanceKey");
    assert_has(&dev.fails(&format!("instances rerun {child}"), 2), &format!("called by {first}"));
    assert_eq!(
        dev.ok(&format!("jobs child --instance {second} --complete {{}}")).lines().count(),
        2
    );
    assert_eq!(
        dev.first("instances --process parent --state completed", "processInstanceKey"),
        second
    );
    assert_eq!(dev.first("instances --process parent --state active", "processInstanceKey"), first);
}

#[test]
fn user_tasks_of_both_kinds_are_listed_and_completed() {
    let assignee = r#"<zeebe:assignmentDefinition assignee="kim"/>"#;
    let named = |xml: String| with_name(&xml, "step", "Review");
    let (dev, _folder) = Dev::with(&[
        ("a.bpmn", named(model("engine", "userTask", &format!("<zeebe:userTask/>{assignee}")))),
        ("b.bpmn", named(model("job", "userTask", assignee))),
        ("c.bpmn", one_step("caller", &call_activity("step", "job"))),
        ("d.bpmn", service("d")),
    ]);
    let instances = ["engine", "caller"].map(|process| dev.instance(process, "{}"));
    assert_eq!(dev.ok("tasks --assignee kim").matches("Review  kim").count(), 2);
    assert_eq!(dev.json("tasks --assignee lee"), json!([]));
    assert_has(&dev.fails("tasks --limit 1", 0), "showing 1 of 2 user tasks");
    for instance in instances {
        let task = dev.first(&format!("tasks --instance {instance}"), "userTaskKey");
        dev.ok(&format!(r#"tasks complete {task} --variables {{"ok":true}}"#));
        let ended = dev.json(&format!("instances describe {instance}"));
        assert_eq!(
            (&ended["state"], &ended["variables"]),
            (&json!("COMPLETED"), &json!({"ok": true}))
        );
    }
    dev.instance("d", "{}");
    let other = dev.fails(&format!("tasks complete {}", dev.first("jobs", "jobKey")), 2);
    assert_has(&other, "there is no open user task");
}

#[tokio::test]
async fn signals_timers_and_the_clock_end_waits() {
    let (dev, folder) = Dev::with(&loan());
    let variables = r#"{"loanId":"l-1","amount":1}"#;
    let arguments = format!("run {} --process loan --variables {variables}", folder.path());
    for (command, event) in [
        ("broadcast rates-changed", "outdated"),
        ("timers fire", "lapsed"),
        ("clock pin 3h", "lapsed"),
    ] {
        let mut running = Running::start(&mut dev.command(&arguments));
        running.out.until("Send the offer waits");
        dev.ok("jobs send-offer --complete {}");
        running.out.until("waits for the timer");
        let timer = dev.first("timers --process loan", "timerKey");
        dev.ok(&command.replace("fire", &format!("fire {timer}")));
        assert_eq!(running.ended().await, Some(0), "{command}");
        assert_has(&running.out.rest(), &format!("(intermediate catch event {event})"));
    }
    dev.ok("clock pin 2100-01-31T12:00:00Z");
    assert_eq!(dev.ok("evaluate now().year"), "2100\n");
    dev.ok("clock advance 2h");
    assert_has(&dev.ok("clock advance 1h"), "2100-01-31T15:00:00.000Z");
    dev.ok("clock reset");
    assert_eq!(dev.ok("evaluate now().year<2100"), "true\n");
}

#[test]
fn decisions_and_expressions_are_evaluated() {
    let (dev, _folder) = Dev::with(&loan());
    assert_has(&dev.ok("decisions"), "\nrisk      Risk of a loan  1  ");
    let text = dev.ok(r#"decisions evaluate risk --variables {"amount":200}"#);
    assert!(text.starts_with("decision risk returned \"low\"\n  Amount = 200\n"), "{text}");
    assert_has(
        &text,
        "  rule 2 (low) matched\n  rule 1 did not match: Amount is 200, not > 1000\n",
    );
    assert_has(
        &dev.ok(r#"decisions evaluate risk --variables {"amuont":1}"#),
        "did you mean amuont?",
    );
    assert_eq!(
        dev.json(r#"decisions evaluate risk --variables {"amount":2000}"#)["output"],
        "\"high\""
    );

    assert_eq!(dev.ok(r#"evaluate =a*2 --variables {"a":21}"#), "42\n");
    assert_has(&dev.fails("evaluate amuont", 0), "warning: ");
    let instance = dev.instance("loan", r#"{"loanId":"l-1","amount":1}"#);
    assert_eq!(dev.ok(&format!("evaluate risk --instance {instance}")), "\"low\"\n");
}

#[test]
fn incidents_are_counted_and_resolved_in_groups() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a")), ("b.bpmn", service("b"))]);
    for (process, message) in [("a", "down"), ("a", "down"), ("b", "down"), ("a", "late")] {
        dev.instance(process, "{}");
        dev.ok(&format!("jobs {process} --fail {message}"));
    }
    let groups = dev.json("incidents --group");
    let counts: Vec<_> = groups.as_array().expect("groups").iter().map(|it| &it["count"]).collect();
    assert_eq!(counts, [2, 1, 1]);
    let resolved =
        dev.ok(&format!("resolve {} --group", dev.first("incidents --group", "incidentKey")));
    assert_eq!(resolved.matches("is resolved").count(), 2);
    assert_eq!(dev.first("incidents --process a", "errorMessage"), "late");
    assert_eq!(dev.ok("jobs a --complete {}").lines().count(), 2);
    assert_eq!(dev.first("incidents --process b", "errorMessage"), "down");
}

#[test]
fn tokens_are_moved_and_added() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let key = dev.instance("a", "{}");
    let inactive = dev.fails(&format!("instances move {key} --from start --to end"), 2);
    assert_eq!(inactive, "beegate: start is not active; these are: step\n");
    dev.ok(&format!("instances move {key} --from step --to end"));
    assert_eq!(dev.first("instances", "state"), "COMPLETED");

    let key = dev.ok("start a --at step").trim().to_owned();
    assert_eq!(
        dev.json(&format!("instances get {key}"))["elementInstances"][0]["elementId"],
        "step"
    );
    dev.ok(&format!("instances move {key} --to step"));
    let ambiguous = dev.fails(&format!("instances move {key} --from step --to end"), 2);
    assert_has(&ambiguous, "step is active several times; pass one of: ");
    let element = dev.first("jobs", "elementInstanceKey");
    dev.ok(&format!("instances move {key} --from {element} --to end"));
    assert_eq!(dev.ok("jobs a --complete {}").lines().count(), 1);
}

#[test]
fn instances_are_suspended_and_resumed() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let key = dev.instance("a", "{}");
    assert_eq!(
        dev.ok(&format!("instances suspend {key}")),
        format!("instance {key} is suspended\n")
    );
    assert_has(
        &dev.fails("jobs a --complete {}", 1),
        &format!("`beegate instances describe {key}`"),
    );
    assert_has(&dev.ok(&format!("instances describe {key}")), "it is suspended");
    dev.ok(&format!("instances resume {key}"));
    dev.ok("jobs a --complete {}");
}

#[test]
fn an_instance_runs_again_with_its_first_variables() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let large = "x".repeat(10_000);
    let key = dev.instance("a", &json!({"n": 1, "m": 2, "large": large}).to_string());
    dev.ok(r#"jobs a --complete {"n":100,"later":true}"#);
    dev.ok(&format!("deploy {}", folder.write("a.bpmn", &script("a", "n + m"))));
    let again = dev.json(&format!(r#"instances rerun {key} --variables {{"m":5}}"#));
    assert_eq!(again["variables"], json!({"n": 1, "m": 5, "large": large, "result": 6}));
    assert_eq!(dev.json("processes")[0]["version"], 2);
    assert_eq!(dev.ok("processes --all").lines().count(), 3);
}

#[test]
fn an_instance_runs_again_with_the_variables_of_its_start_message() {
    let (dev, folder) = Dev::with(&loan());
    dev.ok(r#"publish audit-requested --variables {"year":2030}"#);
    let key = dev.first("instances", "processInstanceKey");
    dev.ok(&format!("deploy {}", folder.write("audit.bpmn", &script("audit", "year"))));
    assert_eq!(dev.json(&format!("instances rerun {key}"))["variables"]["result"], 2030);
}

#[tokio::test]
async fn a_rerun_has_the_message_before_its_mapping_and_takes_no_other_start() {
    let mapping = io(&[], &[("=order.id", "orderId")]);
    let mapped = format!("<bpmn:extensionElements>{mapping}</bpmn:extensionElements>");
    let ordered = triggered_start("ordered", &(mapped + &on_message("placed")));
    let body = [ordered, start("s"), task("a", "a"), task("b", "b"), flows("ordered>a, s>b")];
    let model = process_with("order", &body.concat(), &start_message("placed"));
    let (dev, _folder) = Dev::with(&[("a.bpmn", model)]);
    dev.ok(r#"publish placed --variables {"order":{"id":7}}"#);
    let key = dev.first("instances", "processInstanceKey");

    let plan = format!("{}/page/instances/{key}/rerun-plan", dev.address("rest"));
    let plan = harness::web::get(plan).await.expect("responds");
    let plan: serde_json::Value = plan.json().await.expect("JSON");
    assert_eq!(plan["variables"], r#"{"order":{"id":7}}"#);
    assert_has(&dev.fails(&format!("instances rerun {key}"), 2), "began at the event `ordered`");
    assert_eq!(dev.json("instances").as_array().map(Vec::len), Some(1));
}

#[test]
fn a_rerun_takes_the_plain_start_only_if_that_does_the_same() {
    let mapping = io(&[], &[("=n", "m")]);
    let mapped = format!("<bpmn:extensionElements>{mapping}</bpmn:extensionElements>");
    let model = |of_message: &str, of_plain: &str, target: &str| {
        let body = [
            triggered_start("ordered", &format!("{of_message}{}", on_message("placed"))),
            triggered_start("s", of_plain),
            end("a"),
            end("b"),
            flows(&format!("ordered>a, s>{target}")),
        ];
        process_with("order", &body.concat(), &start_message("placed"))
    };
    let (dev, folder) = Dev::with(&[("a.bpmn", model("", "", "a"))]);
    dev.ok(r#"publish placed --variables {"n":7}"#);
    let rerun = format!("instances rerun {}", dev.first("instances", "processInstanceKey"));
    assert_eq!(dev.json(&rerun)["variables"], json!({"n": 7}));
    for other in [model("", "", "b"), model(&mapped, "", "a"), model("", &mapped, "a")] {
        dev.ok(&format!("deploy {}", folder.write("a.bpmn", &other)));
        assert_has(&dev.fails(&rerun, 2), "began at the event `ordered`");
    }
}

#[tokio::test]
async fn a_rerun_is_refused_after_the_search_database_was_rebuilt() {
    let folder = Folder::new();
    let data = format!("{}/data", folder.path());
    let mut dev = Dev::start(&["--data", &data]);
    dev.ok(&format!("deploy {}", folder.write("a.bpmn", &service("a"))));
    let key = dev.instance("a", "{}");
    dev.ok(r#"jobs a --complete {"paid":true}"#);
    dev.process.child.kill().expect("it ran");
    dev.process.ended().await;
    for name in ["search.db", "search.db-wal"] {
        std::fs::remove_file(format!("{data}/{name}")).expect(name);
    }
    let error = Dev::start(&["--data", &data]).fails(&format!("instances rerun {key}"), 2);
    assert_has(&error, "the first value of paid is no longer known");
}

#[test]
fn a_rerun_is_refused_without_the_first_variables() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let key = dev.instance("a", &json!({"large": "x".repeat(10_000)}).to_string());
    dev.ok(r#"jobs a --complete {"large":1}"#);
    dev.ok(&format!("deploy {}", folder.write("a.bpmn", &script("a", "large"))));
    let rerun = format!("instances rerun {key}");
    assert_has(&dev.fails(&rerun, 2), "the first value of large is no longer known");
    assert_eq!(
        dev.json(&format!(r#"{rerun} --variables {{"large":2}}"#))["variables"]["result"],
        2
    );
}

#[test]
fn an_instance_is_migrated_by_element_id() {
    let (dev, folder) = Dev::with(&loan());
    let key = dev.instance("loan", r#"{"loanId":"l-1","amount":1}"#);
    let migrate = format!("instances migrate {key}");
    assert_eq!(dev.ok(&migrate), format!("instance {key} already runs version 1\n"));
    let [(name, loan), _] = loan();
    let deploy = |xml: String| dev.ok(&format!("deploy {}", folder.write(name, &xml)));
    deploy(loan.replace("PT2H", "PT3H"));
    assert_eq!(dev.ok(&migrate), format!("instance {key} is migrated to version 2\n"));

    deploy(loan.replace("\"offer\"", "\"send\""));
    assert_has(&dev.fails(&migrate, 2), "pass --map OLD=NEW; the new ids are: send\n");
    dev.ok(&format!("{migrate} --map offer=send"));
    assert_eq!(dev.first("jobs", "elementId"), "send");
    dev.ok(&format!("{migrate} --process-version 1 --map send=offer"));
    assert_eq!(dev.json("instances")[0]["processDefinitionVersion"], 1);
}

#[test]
fn a_completed_instance_becomes_a_test_case() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let key = dev.instance("a", r#"{"n":1}"#);
    dev.fails(&format!("instances test-case {key}"), 2);
    dev.ok(r#"jobs a --complete {"n":2}"#);
    folder.write("a.test.json", &dev.ok(&format!("instances test-case {key}")));
    let (code, out, err) = run(beegate().arg("test").current_dir(folder.path()));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn the_oldest_jobs_of_all_partitions_are_listed() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let keys = [(); 4].map(|()| {
        dev.ok("clock advance 1s");
        dev.instance("a", "{}")
    });
    let listed = dev.json("jobs");
    assert_eq!([0, 1, 2, 3].map(|at| listed[at]["processInstanceKey"].clone()), keys);
}

#[test]
fn a_dead_end_names_the_way_out() {
    let body = [triggered_start("s", &on_message("placed")), task("t", "order"), flows("s>t")];
    let by_message = process_with("order", &body.concat(), &start_message("placed"));
    let (dev, folder) = Dev::with(&[("a.bpmn", by_message)]);
    assert_has(&dev.fails("start order", 2), "beegate publish 'placed'");
    for list in ["instances", "incidents", "tasks", "timers"] {
        assert_has(&dev.fails(&format!("{list} --process odrer"), 0), "did you mean order?");
    }
    folder.write("config.toml", "theme = 'dark'");
    assert_has(&run(beegate().arg("check").current_dir(folder.path())).2, "--config /dev/null");
}

#[test]
fn variables_come_from_standard_input() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let input = std::fs::File::open(folder.write("in", r#"{"n": 4}"#)).expect("a file");
    let output = dev.command("evaluate n*2 --variables @-").stdin(input).output().expect("run");
    assert_eq!(output.stdout, b"8\n");
}

#[test]
fn the_example_project_passes_and_replaces_no_file() {
    let folder = Folder::new();
    let project = format!("{}/shop", folder.path());
    assert_eq!(run(beegate().args(["example", &project])).0, 0);
    let (code, out, _) = run(beegate().args(["test", &project, "--min-coverage", "100"]));
    assert_eq!(code, 0, "{out}");
    assert_has(&run(beegate().args(["example", &project])).2, "it exists already");
}
