//! Finding and repairing many instances.

use harness::eventually;
use harness::models::{flows, for_each, process, start, sub_process, task, with_name};
use serde_json::json;

use crate::dev_process::{Dev, assert_has, failing, service};
use crate::process::run;

fn keys(dev: &Dev, list: &str, field: &str) -> Vec<String> {
    let items = dev.json(list);
    let items = items.as_array().expect("a list").iter();
    items.map(|item| item[field].as_str().expect("a key").to_owned()).collect()
}

#[test]
fn several_keys_and_a_filter_resolve_incidents_with_different_messages() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a")), ("b.bpmn", failing("b"))]);
    dev.instance("b", "{}");
    for order in 0..4 {
        dev.instance("a", "{}");
        dev.ok(&format!("jobs a --fail order-{order}"));
    }
    let open = keys(&dev, "incidents --process a --element step", "incidentKey");
    let errors = dev.fails(&format!("resolve 123 {0} {1} {0}", open[0], open[1]), 2);
    assert_has(&errors, "2 resolved, 0 recurred, 1 failed");
    assert_has(&errors, "incident 123: there is no open incident");

    let (code, out, _) = run(&mut dev.command("resolve 123 --group --json"));
    assert_eq!((code, out.as_str()), (2, ""));
    assert_has(&dev.fails("resolve --yes", 2), "<INCIDENT|--process <ID>|--instance <KEY>|");
    assert_has(&dev.fails("resolve --process A --yes", 0), "no process with the id A is deployed");
    assert_has(&dev.fails("resolve --tenant= --yes", 2), "--tenant is empty");
    assert_has(&dev.fails("resolve 123 --process a", 2), "cannot be used with");
    assert_eq!(dev.ok("resolve --element end --yes"), "0 resolved, 0 recurred, 0 failed\n");
    assert_has(&dev.fails("resolve --process a", 2), "matches 2 open incidents");
    assert_eq!(dev.ok("resolve --process a --yes"), "2 resolved, 0 recurred, 0 failed\n");
    assert_eq!(dev.ok("jobs a --complete {}").lines().count(), 4);
    assert_eq!(keys(&dev, "incidents --all --process b", "incidentKey").len(), 1);
}

#[tokio::test]
async fn a_filter_acts_once_on_each_match_although_they_recur() {
    let (dev, _folder) = Dev::with(&[("b.bpmn", failing("b"))]);
    for _ in 0..105 {
        dev.post("process-instances", json!({"processDefinitionId": "b"})).await;
    }
    dev.ok(&format!("instances suspend {}", dev.first("instances", "processInstanceKey")));
    let (code, out, _) = run(&mut dev.command("resolve --element step --yes"));
    assert_eq!((code, out.as_str()), (2, "0 resolved, 104 recurred, 1 failed\n"));
    assert_eq!(dev.post("incidents/search", json!({})).await["page"]["totalItems"], 105 + 104);
}

#[tokio::test]
async fn instances_are_found_by_variables_and_tags_and_show_where_they_are() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", with_name(&service("a"), "step", "Charge"))]);
    for (id, tag) in [(json!(7), "eu"), (json!("7"), "us"), (json!("a=*"), "eu")] {
        let creation = json!({"processDefinitionId": "a", "variables": {"id": id}, "tags": [tag]});
        dev.post("process-instances", creation).await;
    }
    let found = |filter: &str| keys(&dev, &format!("instances {filter}"), "processInstanceKey");
    for (filter, expected) in [
        ("--variable id=7", 2),
        ("--variable id=a=*", 1),
        ("--variable id=7 --tag eu", 1),
        ("--tag eu --tag us", 0),
    ] {
        assert_eq!(found(filter).len(), expected, "{filter}");
    }
    assert_has(&dev.fails("instances --variable id", 2), "expected NAME=VALUE");
    assert_has(&dev.ok("instances --tag us"), "Charge  us\n");
    dev.ok(&format!("instances move {} --from Charge --to end", found("--tag us")[0]));
    assert_eq!(dev.first("instances --tag us", "state"), "COMPLETED");
}

#[tokio::test]
async fn the_list_reads_only_a_part_of_a_large_multi_instance_activity() {
    let body = [start("begin"), task("step", "a"), flows("begin>step")].concat();
    let each = sub_process("each", &(for_each("items", false) + &body));
    let model = process("a", &[start("start"), each, flows("start>each")].concat());
    let (dev, _folder) = Dev::with(&[("a.bpmn", model)]);
    // Each item has two elements. With the process, they exceed the 1,000 of a search.
    let creation = json!({"processDefinitionId": "a", "variables": {"items": vec![0; 500]}});
    dev.post("process-instances", creation).await;
    eventually("the list is marked as partial", || dev.ok("instances").contains("step, …")).await;
    let small = dev.instance("a", r#"{"items":[0]}"#);
    let list = dev.ok("instances");
    let row = list.lines().find(|row| row.starts_with(&small)).expect("listed");
    assert!(row.contains("step") && !row.contains('…'), "{list}");
}
