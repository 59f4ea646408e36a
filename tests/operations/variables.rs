//! Variables pass unchanged through every interface.

use std::collections::BTreeMap;

use harness::models::{collecting, repeated};
use serde_json::value::RawValue;

use crate::dev_process::{Dev, assert_has, model, script, service};
use crate::process::{beegate, run};

/// Members out of order, integers beyond 2^53, escapes, deep nesting, and 1,000 computed prices.
fn awkward() -> String {
    let prices = (100..1100).map(|tenths| format!("{:?}", f64::from(tenths) / 10.0 * 1.19));
    let prices = Vec::from_iter(prices).join(",");
    let deep = "[".repeat(200) + &"]".repeat(200);
    let scalars =
        r#""z":9223372036854775807,"y":-9007199254740993,"b":1.0,"a":"注\"\\\n😀","":null"#;
    format!(r#"{{{scalars},"prices":[{prices}],"deep":{deep}}}"#)
}

/// The text at a path of members, without whitespace.
#[track_caller]
fn at(json: &str, path: &str) -> String {
    let mut text = json;
    for name in path.split('.') {
        let members: BTreeMap<String, &RawValue> = serde_json::from_str(text).expect("an object");
        text = members.get(name).unwrap_or_else(|| panic!("no {name} in {text}")).get();
    }
    // Like the JVM gateway, REST and gRPC escape emoji.
    text.replace(r"\uD83D\uDE00", "😀").split_whitespace().collect()
}

/// A script that runs 1,000 times, and collects its results in `outs`.
fn iterations() -> String {
    let each = collecting("for i in 1..1000 return i", false, "outs", "result");
    repeated(&script("many", "item"), &each)
}

#[tokio::test]
async fn all_interfaces_return_the_same_variables() {
    let (dev, folder) = Dev::with(&[("many.bpmn", iterations())]);
    let value = awkward();
    let outs = serde_json::json!(Vec::from_iter(1..=1000)).to_string();
    let given = format!(r#"{{"value":{value}}}"#);
    let post = async |path: &str, body: String| {
        let request = harness::web::client().post(format!("{}{path}", dev.address("rest")));
        let response = request.header("content-type", "application/json").body(body).send().await;
        response.expect("a response").text().await.expect("a body")
    };
    let creation = format!(
        r#"{{"processDefinitionId":"many","awaitCompletion":true,"requestTimeout":90000,
            "variables":{given}}}"#
    );
    let call = format!(
        r#"{{"jsonrpc":"2.0","id":1,"method":"tools/call",
            "params":{{"name":"createProcessInstance","arguments":{creation}}}}}"#
    );
    let rest = post("/v2/process-instances", creation).await;
    let rerun =
        dev.ok(&format!("instances rerun {}", at(&rest, "processInstanceKey").replace('"', "")));
    let followed = dev.ok(&format!("run {} --json --variables {given}", folder.path()));
    assert_eq!(at(&followed, "localVariables").matches("loopCounter").count(), 1000);
    for (interface, variables) in [
        ("REST", at(&rest, "variables")),
        ("MCP", at(&post("/mcp/cluster", call).await, "result.structuredContent.variables")),
        ("gRPC", dev.ok(&format!("start many --wait --variables {given}"))),
        ("run", at(&followed, "variables")),
        ("rerun", rerun.lines().last().expect("a result").to_owned()),
    ] {
        assert_eq!(at(&variables, "value"), value, "{interface}");
        assert_eq!(at(&variables, "outs"), outs, "{interface}");
    }

    // The last step differs in one bit, and its failure shows what the broker has.
    let cases = r#"{"testCases": [{"name": "exact", "instructions": [
        {"type": "CREATE_PROCESS_INSTANCE", "processDefinitionSelector": MANY,
         "variables": {"value": VALUE, "price": 12.018999999999998}},
        {"type": "ASSERT_VARIABLES", "processInstanceSelector": MANY,
         "variables": {"outs": OUTS, "value": VALUE}},
        {"type": "ASSERT_VARIABLES", "processInstanceSelector": MANY, "variables": {"price": 12.019}}
    ]}]}"#;
    let cases = cases.replace("MANY", r#"{"processDefinitionId": "many"}"#);
    folder.write("a.test.json", &cases.replace("VALUE", &value).replace("OUTS", &outs));
    let (code, out, err) = run(beegate().arg("test").current_dir(folder.path()));
    assert_eq!(code, 1, "{out}{err}");
    assert_has(&out, "price = 12.018999999999998");
}

#[test]
fn commands_store_and_show_variables_as_given() {
    let task = model("task", "userTask", "<zeebe:userTask/>");
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a")), ("task.bpmn", task)]);
    let value = awkward();
    let named = |name: &str| format!(r#"{{"{name}":{value}}}"#);
    let key = dev.instance("task", "{}");
    dev.ok(&format!("instances set {key} --variables {}", named("set")));
    dev.ok(&format!(
        "tasks complete {} --variables {}",
        dev.first("tasks", "userTaskKey"),
        named("task")
    ));
    let described = dev.ok(&format!("instances describe {key} --json"));
    assert_eq!(at(&described, "variables"), format!(r#"{{"set":{value},"task":{value}}}"#));
    assert_eq!(dev.ok(&format!("instances describe {key}")).matches(&value).count(), 2);
    assert_eq!(
        at(&dev.ok(&format!("instances test-case {key}")), "testCases").matches(&value).count(),
        4
    );
    dev.instance("a", &named("job"));
    assert_eq!(at(&dev.ok("jobs a"), "variables.job"), value);
    assert_eq!(
        dev.ok(r#"evaluate a --variables {"a":12.018999999999998}"#),
        "12.018999999999998\n"
    );
}
