//! Commands find the right version, iteration, instance and address.

use harness::Retry;
use harness::models::{
    boundary, call_activity, flows, for_each, message, on_message, process_with, receive_task,
    start, sub_process, task,
};
use harness::process::Running;
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, one_step, script, service};
use crate::process::{beegate, run};
use crate::requests::success;

#[tokio::test]
async fn a_deleted_version_yields_to_the_one_before_it() {
    let folder = Folder::new();
    let dev = Dev::start(&["--partitions", "1"]);
    let deploy = |model: &str| dev.ok(&format!("deploy {}", folder.write("p.bpmn", model)));
    let delete_newest = async || {
        let key = dev.first("processes", "processDefinitionKey");
        dev.post(&format!("resources/{key}/deletion"), json!({})).await;
    };
    deploy(&script("p", "1"));
    let ended = dev.instance("p", "{}");
    delete_newest().await;
    assert_has(&dev.ok("processes"), "1 (deleted)");

    deploy(&service("p"));
    let old = dev.instance("p", "{}");
    deploy(&one_step("p", &task("step", "third")));
    deploy(&one_step("p", &task("step", "fourth")));
    let draining = dev.instance("p", "{}");
    delete_newest().await;
    assert_eq!(dev.json("processes")[0]["version"], 3);
    assert_has(&dev.ok(&format!("instances migrate {old}")), "to version 3");
    let migrate = format!("instances migrate {draining}");
    assert_has(&dev.fails(&migrate, 2), "runs a newer version than 3");
    dev.ok(&format!("{migrate} --process-version 3"));

    deploy(&script("p", "5"));
    deploy(&script("p", "6"));
    delete_newest().await;
    assert_has(&dev.ok(&format!("instances rerun {ended}")), "version 5");
}

#[tokio::test]
async fn a_business_id_names_one_root_instance_and_for_a_change_an_active_one() {
    let caller = one_step("order", &call_activity("step", "p"));
    let (dev, _folder) = Dev::with(&[("p.bpmn", service("p")), ("order.bpmn", caller)]);
    let create = async |id: &str| {
        let request = json!({"processDefinitionId": "order", "businessId": id});
        let created = dev.post("process-instances", request).await;
        created["processInstanceKey"].as_str().expect("a key").to_owned()
    };
    let (first, other) = (create("o-1").await, create("o-10").await);
    assert_has(&dev.ok("instances describe --business-id o-1"), &first);
    assert_eq!(dev.json("jobs --business-id o-1").as_array().map(Vec::len), Some(1));
    for command in
        ["incidents", "tasks", "timers", "resolve", "instances suspend", "instances resume"]
    {
        dev.ok(&format!("{command} --business-id o-1"));
    }
    dev.ok(r#"instances set --business-id o-1 --variables {"a":41}"#);
    assert_has(&dev.ok("evaluate a+1 --business-id o-1"), "42");
    assert_has(&dev.fails("instances cancel --business-id o-2", 2), "no active instance has");
    dev.fails(&format!("instances cancel {other} --business-id o-1"), 2);
    for command in ["instances cancel", "instances set --variables {}"] {
        let mut command = dev.command(&format!("{command} --business-id o-1"));
        let (_, _, error) = run(command.env("CAMUNDA_DEFAULT_TENANT_ID", "another"));
        assert_has(&error, "no active instance has");
    }

    let second = create("o-1").await;
    for command in ["instances cancel", "instances describe", "jobs --complete {}"] {
        let listed = dev.fails(&format!("{command} --business-id o-1"), 1);
        assert!(listed.contains(&first) && listed.contains(&second), "{listed}");
    }
    assert_eq!(dev.json("instances --state active").as_array().map(Vec::len), Some(6));
    dev.ok(&format!("instances cancel {first}"));
    assert_has(&dev.ok("instances cancel --business-id o-1"), &second);
    assert_has(&dev.fails("instances describe --business-id o-1", 1), "2 instances have");
    assert_eq!(dev.get(&format!("process-instances/{other}")).await["state"], "ACTIVE");
}

#[tokio::test]
async fn events_are_limited_to_the_instance_with_a_business_id() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", service("p"))]);
    let mut keys = Vec::new();
    for id in ["o-1", "o-2"] {
        let request = json!({"processDefinitionId": "p", "businessId": id});
        let created = dev.post("process-instances", request).await;
        keys.push(created["processInstanceKey"].as_str().expect("a key").to_owned());
    }
    let command = ["events", "--business-id", "o-2", "--address", dev.address("admin")];
    let (code, _, error) = run(beegate().args(command));
    assert!(code == 2 && error.contains("pass --rest-address"), "{error}");

    let events =
        Running::start(beegate().args(command).args(["--rest-address", dev.address("rest")]));
    // There is no signal that the command has subscribed.
    let mut retry = Retry::default();
    for round in 0.. {
        for key in &keys {
            dev.ok(&format!(r#"instances set {key} --variables {{"a":{round}}}"#));
        }
        if let Some(line) = events.out.try_next() {
            return assert_has(&line, &keys[1]);
        }
        retry.pause("an event is printed").await;
    }
}

#[test]
fn a_token_moves_within_its_own_iteration() {
    let steps = [start("t"), task("a", "a"), task("b", "b"), flows("t>a>b")].concat();
    let inner = sub_process("inner", &steps);
    let body = [for_each("items", false), start("s"), inner, task("c", "c"), flows("s>inner>c")];
    let model = one_step("p", &sub_process("step", &body.concat()));
    let (dev, _folder) = Dev::with(&[("p.bpmn", model)]);
    let key = dev.instance("p", r#"{"items":[1,2,3]}"#);
    let jobs = dev.json("jobs a --peek");
    for (index, target) in [(1, "b"), (0, "c")] {
        let source = jobs[index]["elementInstanceKey"].as_str().expect("a key");
        dev.ok(&format!("instances move {key} --from {source} --to {target}"));
    }
    let item = |job_type: &str| -> Value {
        dev.json(&format!("jobs {job_type}"))["variables"]["item"].take()
    };
    assert_eq!(["c", "b", "a"].map(item), [1, 2, 3]);
    dev.ok(&format!("instances move {key} --from a --to end"));
}

/// Brokers write numbers as Java's `Double.toString` does, and escape emoji.
#[tokio::test]
async fn an_instance_is_found_by_a_value_however_it_is_spelt() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", service("p"))]);
    for (sent, typed, stored) in [
        (r#""é😀""#, "é😀", r#""é\uD83D\uDE00""#),
        ("20.50", "20.50", "20.5"),
        ("12345678.9", "12345678.9", "1.23456789E7"),
        ("0.0005", "0.0005", "5.0E-4"),
        ("30", "30.00", "30"),
        ("40000000.0", "40000000", "4.0E7"),
        ("[1.10]", "[1.100]", "[1.1]"),
        (r#""7.50""#, "7.50", r#""7.50""#),
        ("9007199254740993", "9007199254740993", "9007199254740993"),
    ] {
        let key = dev.instance("p", &format!(r#"{{"a":{sent}}}"#));
        let found = dev.json(&format!("instances --variable a={typed}"));
        assert_eq!(found[0]["processInstanceKey"], key, "{typed}");
        assert_eq!(found[1], Value::Null, "{typed}");
        let page = success(dev.request("rest", "POST /page/spellings", json!({"value": typed})));
        assert_has(&page.await["spellings"].to_string(), &json!(stored).to_string());
    }
    for other in ["20.55", "9007199254740992", "7.5"] {
        assert_eq!(dev.json(&format!("instances --variable a={other}")), json!([]));
    }
}

#[tokio::test]
async fn a_rerun_keeps_the_business_id_and_the_tags() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", script("p", "1"))]);
    let creation = json!({"processDefinitionId": "p", "businessId": "o-7", "tags": ["vip"]});
    let key = dev.post("process-instances", creation).await["processInstanceKey"].take();
    dev.ok(&format!("instances rerun {}", key.as_str().expect("a key")));
    assert_eq!(dev.json("instances --tag vip")[1]["businessId"], "o-7");
    assert_eq!(dev.json("instances")[0]["businessId"], "o-7");
}

#[test]
fn a_rerun_drops_an_idempotency_key_that_was_stored_as_a_variable() {
    let models = Folder::new();
    models.write("p.bpmn", &script("p", "1"));
    let dev = Dev::start(&["--set=idempotency.enabled=false", "--watch", models.path()]);
    let key = dev.instance("p", r#"{"beegateIdempotencyKey":"k"}"#);
    assert_has(&dev.ok(&format!("instances describe {key}")), "beegateIdempotencyKey");
    assert_has(&dev.ok(&format!("instances rerun {key}")), "with no variables");
}

#[tokio::test]
async fn a_description_has_the_subscriptions_that_stay_open_after_a_message() {
    let body = [
        start("start"),
        receive_task("first", "go"),
        task("a", "a"),
        boundary("noted", "a", false, &on_message("note")),
        flows("start>first>a"),
    ];
    let messages = message("go", "=\"1\"") + &message("note", "=\"1\"");
    let (dev, _folder) = Dev::with(&[("p.bpmn", process_with("p", &body.concat(), &messages))]);
    let key = dev.instance("p", "{}");
    for name in ["go", "note"] {
        dev.ok(&format!("publish {name} --key 1"));
        success(dev.request("monitoring", "GET /actuator/idle", Value::Null)).await;
    }
    let open = &dev.json(&format!("instances describe {key}"))["messageSubscriptions"];
    assert_eq!(open[0]["messageName"], "note");
    assert_eq!(open[0]["messageSubscriptionState"], "CORRELATED");
    assert_eq!(open[1], Value::Null);
}

#[test]
fn the_grpc_address_is_enough_although_rest_has_a_base_path() {
    let dev = Dev::start(&["--set=rest.base_path=/zeebe"]);
    assert_eq!(dev.json("instances"), json!([]));
}

#[test]
fn a_check_for_a_release_needs_models() {
    let (code, _, errors) = run(beegate().args(["check", "--camunda", "8.8"]));
    assert_eq!(code, 2, "{errors}");
    assert_has(&errors, "<FILES>");
    assert_eq!(run(beegate().args(["check", "--camunda", "8.8", Folder::new().path()])).0, 1);
}

#[test]
fn the_verbs_of_zbctl_lead_to_the_right_command() {
    for (typed, advice) in [
        ("create instance order", "`beegate start PROCESS`"),
        ("complete job 1", "`beegate jobs TYPE --complete"),
        ("fail job 1", "--fail"),
        ("cancel instance 1", "`beegate instances cancel KEY`"),
        ("validate", "`beegate check`"),
    ] {
        let (code, _, errors) = run(beegate().args(typed.split(' ')));
        assert!(code == 2 && errors.contains(advice) && !errors.contains("tip"), "{errors}");
    }
}
