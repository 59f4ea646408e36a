//! Commands find the right version, iteration, instance and address.

use harness::models::{flows, for_each, start, sub_process, task};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, one_step, script, service};
use crate::process::{beegate, run};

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

#[test]
fn an_instance_is_found_by_a_value_with_an_emoji() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", service("p"))]);
    let key = dev.instance("p", r#"{"mood":"é😀"}"#);
    assert_eq!(dev.first("instances --variable mood=é😀", "processInstanceKey"), key);
}

#[test]
fn the_grpc_address_is_enough_although_rest_has_a_base_path() {
    let dev = Dev::start(&["--set=rest.base_path=/zeebe"]);
    assert_eq!(dev.json("instances"), json!([]));
}

#[test]
fn a_check_for_a_release_says_that_it_has_no_models() {
    let note = "note: no model was checked";
    let (code, _, errors) = run(beegate().args(["check", "--camunda", "8.8", "--strict"]));
    assert_eq!(code, 0, "{errors}");
    assert_has(&errors, note);
    assert!(!run(beegate().arg("check")).2.contains(note));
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
