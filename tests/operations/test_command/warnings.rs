//! Cases that pass without checking what they seem to.

use harness::models::{end, flows, gateway, process, start, when, with_name};
use serde_json::{Value, json};

use super::{CASES, assert_has, assertion, case, cases, create, report, test_in};
use crate::dev_process::{Folder, failing, model, service};
use crate::process::{beegate, run};

fn project() -> Folder {
    let folder = Folder::new();
    folder.write("p.bpmn", &with_name(&service("p"), "step", "Pay\nback"));
    folder.write("stuck.bpmn", &failing("stuck"));
    folder.write("charge.bpmn", &service("charge"));
    let table = std::fs::read_to_string(format!("{CASES}/fee.dmn")).expect("a table");
    let table = table.replace("FIRST", "UNIQUE").replace("(100", "[100");
    folder.write("fee.dmn", &table);
    folder.write("toll.dmn", &table.replace("fee", "toll"));
    let call = r#"<zeebe:calledDecision decisionId="fee" resultVariable="fee"/>"#;
    folder.write("bill.bpmn", &model("bill", "businessRuleTask", call));
    folder
}

fn decided(amount: i32, field: &str, value: Value) -> Vec<Value> {
    let fee = json!({"decisionDefinitionId": "fee"});
    vec![
        json!({"type": "EVALUATE_DECISION", "decisionDefinitionSelector": fee, "variables": {"amount": amount}}),
        json!({"type": "ASSERT_DECISION", "decisionSelector": fee, field: value}),
    ]
}

#[test]
fn an_assertion_that_proves_nothing_fails_its_case() {
    let folder = project();
    let asserted = |kind, fields| vec![create("p"), assertion(kind, fields)];
    let never = |elements| {
        let fields = json!({"elementSelectors": elements, "state": "IS_NOT_ACTIVATED"});
        asserted("ELEMENT_INSTANCES", fields)
    };
    let satisfies = |feel: &str| {
        let fields = json!({"variableName": "order", "satisfiesExpression": feel});
        let mut steps = asserted("VARIABLE", fields);
        steps[0]["variables"] = json!({"order": {"status": 1, "items": [{}, {"rebate": 5}]}});
        steps
    };
    let message = json!({"messageSelector": {"messageName": "m"}, "state": "IS_NOT_WAITING"});
    let mut by_name = decided(1, "notMatchedRules", json!([5]));
    by_name[1]["decisionSelector"] = json!({"decisionDefinitionName": "Order fee"});
    let vain = [
        ("reads a missing member", satisfies("order.staus != 1")),
        ("reads a missing member", satisfies("count(order.items[rebat = 5]) = 0")),
        ("sees only `order`", satisfies("order.status != limit")),
        ("'absolute'", satisfies("absolute(order.status) != 2")),
        ("no element `Pay back`; did you mean Pay\\", never(json!([{"elementName": "Pay back"}]))),
        ("no element `setp`; did you mean step?", never(json!([{"elementId": "setp"}]))),
        ("no element `start-step`", never(json!([{"elementId": "start-step"}]))),
        ("nothing to check", never(json!([]))),
        ("nothing to check", asserted("PROCESS_INSTANCE", json!({}))),
        ("no message `m`", asserted("PROCESS_INSTANCE_MESSAGE_SUBSCRIPTION", message)),
        ("field `varaibles`", asserted("VARIABLES", json!({"varaibles": {"a": 1}}))),
        ("field `type`", never(json!([{"elementId": "end", "type": "END_EVENT"}]))),
        ("`output: null`", decided(1, "output", Value::Null)),
        ("no rule 4", decided(1, "notMatchedRules", json!([4]))),
        ("no rule 5", by_name),
        ("UNIQUE", decided(100, "matchedRules", json!([1]))),
    ];
    let sound = [
        never(json!([{"elementId": "end"}])),
        satisfies("order.error = null"),
        satisfies("some item in order.items satisfies item.rebate = 5"),
        satisfies("count(order.items[rebate = 5]) = 1"),
        asserted("PROCESS_INSTANCE", json!({"state": "IS_ACTIVE", "description": "it waits"})),
    ];
    let all = vain.iter().map(|(_, steps)| steps).chain(&sound);
    let all = all.map(|steps| json!({"name": "a case", "instructions": steps}));
    folder.write("p.json", &json!({"testCases": Vec::from_iter(all)}).to_string());
    let (code, report) = report(folder.path(), &[]);
    for ((reason, _), case) in vain.iter().zip(cases(&report)) {
        assert_has(&case["failure"]["actual"].to_string(), &[reason]);
        assert_eq!(case["failure"]["step"]["number"], 2, "{reason}");
    }
    assert_eq!((code, &report["passed"]), (1, &json!(sound.len())), "{report:#}");
}

#[test]
fn an_assertion_that_misses_a_steps_evaluation_fails_its_case() {
    let folder = project();
    let low = decided(1, "matchedRules", json!([1]));
    let wrong = decided(500, "matchedRules", json!([1]));
    folder.write("a.json", &case("two steps", &[low.clone(), wrong].concat()));
    let mut bill = create("bill");
    bill["variables"] = json!({"amount": 1});
    folder.write("b.json", &case("two instances", &[bill.clone(), bill, low[1].clone()]));
    let same = decided(2, "matchedRules", json!([1]));
    folder.write("c.json", &case("one outcome", &[low, same].concat()));
    let (code, report) = report(folder.path(), &[]);
    assert_eq!((code, &report["passed"]), (1, &json!(2)), "{report:#}");
    let failure = &cases(&report)[0]["failure"];
    assert_eq!(failure["step"]["number"], 4);
    assert_has(&failure["actual"].to_string(), &["only the first evaluation of `fee`"]);
}

#[test]
fn each_warning_is_in_every_report_and_fails_a_strict_run() {
    let folder = project();
    let active = assertion("PROCESS_INSTANCE", json!({"state": "IS_ACTIVE"}));
    let low = decided(1, "matchedRules", json!([1]));
    let mut toll = decided(100, "matchedRules", json!([1])).remove(0);
    toll["decisionDefinitionSelector"]["decisionDefinitionId"] = json!("toll");
    let expected = [
        ("first of 2 instances", vec![create("p"), create("p"), active.clone()]),
        ("first of 2 evaluations", [&low[..], &low[..1]].concat()),
        ("UNIQUE", [vec![toll], low].concat()),
        ("no assertion", vec![]),
        ("an incident is left open at `step`", vec![create("stuck")]),
        (
            "step 1, line 1: the mock of `a` is never used",
            vec![json!({"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": "a"})],
        ),
        (
            "`chrage` is never used; did you mean charge?",
            vec![
                json!({"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": "chrage"}),
                create("charge"),
            ],
        ),
        (
            "`b` is never used",
            vec![json!({"type": "MOCK_CHILD_PROCESS", "processDefinitionId": "b"})],
        ),
        (
            "`c` is never used",
            vec![json!({"type": "MOCK_DMN_DECISION", "decisionDefinitionId": "c"})],
        ),
        (
            "never acts",
            vec![
                json!({"type": "CONDITIONAL_BEHAVIOR", "conditions": [active], "actions": [create("p")]}),
            ],
        ),
    ];
    let all = expected.iter().map(|(_, steps)| json!({"name": "a case", "instructions": steps}));
    folder.write("p.json", &json!({"testCases": Vec::from_iter(all)}).to_string());

    let (code, out, err) = run(&mut test_in(folder.path(), &["--junit", "junit.xml"]));
    assert_eq!(code, 0, "{out}{err}");
    let junit = std::fs::read_to_string(format!("{}/junit.xml", folder.path())).expect("a report");
    let (code, strict) = report(folder.path(), &["--strict"]);
    assert_eq!((code, &strict["failed"]), (1, &json!(expected.len())));
    assert_has(&out, &[&format!("0 failed, {} warnings", strict["warnings"])]);
    for ((warning, _), case) in expected.iter().zip(cases(&strict)) {
        for text in [&out, &junit, &case["warnings"].to_string()] {
            assert_has(text, &[warning]);
        }
    }
}

#[test]
fn a_path_that_depends_on_the_order_of_conditions_is_a_warning() {
    let folder = Folder::new();
    let write = |kind, conditions: [&str; 2]| {
        let [first, last] = conditions.map(|feel| when("step", "end", &format!("={feel}")));
        let choice = [gateway(kind, "step"), first, last.replace("step-end", "last")].concat();
        let body = [start("start"), flows("start>step"), choice, end("end")];
        folder.write("p.bpmn", &process("p", &body.concat()))
    };
    folder.write("p.json", &case("starts", &[create("p")]));
    for (kind, conditions, option, warns, missed) in [
        ("exclusive", ["true", "true"], "--camunda=8.8", true, json!(["step-end"])),
        (
            "exclusive",
            ["true", "true"],
            "--set=broker.conditions_in_file_order=true",
            true,
            json!(["last"]),
        ),
        ("exclusive", ["null", "true"], "--camunda=8.8", true, json!(["step-end"])),
        ("exclusive", ["null", "true"], "--camunda=8.6", false, json!(["step-end"])),
        ("exclusive", ["true", "false"], "--camunda=8.8", false, json!(["last"])),
        ("inclusive", ["true", "true"], "--camunda=8.8", false, json!([])),
    ] {
        write(kind, conditions);
        let (_, all) = report(folder.path(), &[option]);
        assert_eq!(all.to_string().contains("decided the path at `step`"), warns, "{all:#}");
        assert_eq!(all["coverage"]["models"][0]["flows"]["missed"], missed, "{all:#}");
    }
    let file = write("exclusive", ["true", "true"]);
    let mut command = test_in(folder.path(), &["--strict", "--"]);
    let (code, _, err) =
        run(command.arg(beegate().get_program()).args(["run", &file, "--timeout", "90s"]));
    assert!(code == 1 && err.contains("decided the path"), "{err}");
}

#[test]
fn what_check_refuses_is_a_warning() {
    let folder = Folder::new();
    let task = r#"<zeebe:taskDefinition type="a"/><zeebe:taskHeaders>
        <zeebe:header key="resultExpression" value="={a:"/></zeebe:taskHeaders>"#;
    folder.write("p.bpmn", &model("p", "serviceTask", task));
    folder.write("q.bpmn", "<definitions");
    folder.write("p.json", &case("starts", &[create("p")]));
    for arguments in [&[][..], &["--", "true"]] {
        let (_, out, err) = run(&mut test_in(folder.path(), arguments));
        assert_has(&(out + &err), &["warning: p.bpmn:7: the connector's", "q.bpmn was rejected"]);
    }
}
