//! Standing in for connectors and agents. The expected values follow Camunda's page on using
//! connectors, and the behaviour of its connector runtime.

use harness::models::{boundary, element, end, error, flows, io, on_error, process_with, start};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, service};
use crate::process::{beegate, run};

const HTTP: &str = "io.camunda:http-json:1";
const AGENT: &str = "io.camunda.agenticai:aiagent-job-worker:1";

/// A process whose task is on line 6, has these headers, and catches the error `GONE`.
fn connector(job_type: &str, headers: &[(&str, &str)]) -> String {
    let headers = headers.iter().map(|(k, v)| format!("<zeebe:header key='{k}' value='{v}'/>"));
    let task = format!(
        "<zeebe:taskDefinition type='{job_type}'/><zeebe:taskHeaders>{}</zeebe:taskHeaders>",
        String::from_iter(headers)
    );
    let output = io(&[], &[("=why", "caught")]);
    let caught = format!("<bpmn:extensionElements>{output}</bpmn:extensionElements>");
    let body = [
        start("start") + "\n",
        element("serviceTask", "step", &task),
        boundary("gone", "step", true, &(caught + &on_error("GONE"))),
        end("end"),
        flows("start>step>end, gone>end"),
    ];
    process_with("p", &body.concat(), &error("GONE"))
}

/// Starts an instance, acts on its job, and returns its description and the command's notes.
fn after(dev: &Dev, action: &str) -> (Value, String) {
    let key = dev.instance("p", r#"{"own":1}"#);
    let (_, _, notes) = run(&mut dev.command(&format!("jobs --instance {key} {action}")));
    (dev.json(&format!("instances describe {key}")), notes)
}

#[test]
fn a_response_is_mapped_without_the_variables_of_the_process() {
    let expression = "{a: body.n, b: response.body.n * 2, c: own}";
    let headers = [("resultVariable", "all"), ("resultExpression", expression)];
    let (dev, _folder) = Dev::with(&[("p.bpmn", connector("acme:custom:1", &headers))]);
    let (instance, notes) = after(&dev, r#"--response {"status":500,"body":{"n":4}}"#);
    let all = json!({"status": 500, "body": {"n": 4}});
    assert_eq!(instance["variables"], json!({"own": 1, "all": all, "a": 4, "b": 8, "c": null}));
    assert_has(&notes, "result expression: No variable found with name 'own'");
    assert_eq!(after(&dev, "--response 7").0["variables"]["all"], 7);
}

#[test]
fn the_error_expression_decides_how_the_job_ends() {
    let errors = r#"=if error.code = "404" then bpmnError("GONE", "no", {why: error.variables.response.body})
        else if error.code = "409" then ignoreError({known: true})
        else if error.code = "429" then jobError("slow", {}, job.retries + 2, @"P1D")
        else if response.text = "bad" then jobError("refused")
        else if text = "odd" then bpmnError("OTHER") else null // the rest"#;
    let headers = [("resultExpression", "={text: body}"), ("errorExpression", errors)];
    let (dev, _folder) = Dev::with(&[("p.bpmn", connector(HTTP, &headers))]);
    for (action, path, expected) in [
        (r#"--response {"status":200,"body":"ok"}"#, "/variables/text", json!("ok")),
        (r#"--response {"status":404,"body":"sold"}"#, "/variables/caught", json!("sold")),
        (r#"--error {"code":"409"}"#, "/variables", json!({"own": 1, "known": true})),
        (r#"--error {"code":"429"}"#, "/jobs/0/retries", json!(5)),
        (r#"--response {"status":500}"#, "/jobs/0/retries", json!(2)),
        (r#"--response {"body":"bad"}"#, "/incidents/0/errorMessage", json!("refused")),
        (r#"--response {"body":"odd"}"#, "/incidents/0/errorType", json!("UNHANDLED_ERROR_EVENT")),
    ] {
        let (instance, notes) = after(&dev, action);
        assert_eq!(instance.pointer(path), Some(&expected), "{action}: {notes}");
    }
    assert!(!after(&dev, "--response {}").1.contains("warning: error expression"));
}

#[test]
fn the_error_expression_gets_the_response_only_without_results() {
    let errors = ("errorExpression", r#"=if response.body = 1 then jobError("no") else null"#);
    for (variable, state) in [("other", "ACTIVE"), ("resultVariable", "COMPLETED")] {
        let (dev, _folder) = Dev::with(&[("p.bpmn", connector(HTTP, &[errors, (variable, "r")]))]);
        let (instance, notes) = after(&dev, r#"--response {"body":1}"#);
        assert_eq!(instance["state"], state);
        assert_eq!(notes.contains("in place of the response"), state == "COMPLETED", "{notes}");
    }
}

#[test]
fn a_response_for_an_instance_goes_to_the_tool_and_not_to_its_agent() {
    let model = include_str!("../interop/resources/page/assistant.bpmn");
    let (dev, _folder) = Dev::with(&[("a.bpmn", model.to_owned())]);
    let jobs = format!("jobs --instance {}", dev.instance("assistant", "{}"));
    dev.ok(&format!(r#"{jobs} --tool weather={{"city":"a"}} --tool weather={{"city":"b"}}"#));
    dev.ok(&format!("jobs {HTTP} --max 1 --response {{}}"));
    assert_has(&dev.fails(&format!("{jobs} --response {{}}"), 0), "stays open");
    assert_eq!(dev.first(&jobs, "type"), AGENT);
}

#[test]
fn a_refused_answer_leaves_the_job_open() {
    let dev = Dev::start(&[]);
    let folder = Folder::new();
    for (model, action, reason) in [
        (connector(HTTP, &[("resultExpression", "=1")]), "--response {}", "a context, not 1"),
        (connector(HTTP, &[("errorExpression", "=1+")]), "--response {}", "expression '=1+'"),
        (connector(HTTP, &[("errorExpression", "={a: 1}")]), "--error {}", "errorType"),
        (
            connector(HTTP, &[("resultExpression", "={a: createDocument(body)}")]),
            r#"--response {"body":"text"}"#,
            "calls createDocument()",
        ),
        (
            connector(HTTP, &[("errorExpression", r#"=jobError("a", {}, 2, backoff(1))"#)]),
            "--error {}",
            "calls backoff()",
        ),
        (connector(HTTP, &[]), "--tool a", "has no tools"),
        (service("p"), "--response {}", "is not a connector's"),
    ] {
        dev.ok(&format!("deploy {}", folder.write("p.bpmn", &model)));
        let (instance, notes) = after(&dev, action);
        assert_has(&notes, reason);
        assert_eq!(instance["jobs"][0]["state"], "CREATED", "{reason}");
    }
    dev.ok(&format!("jobs {HTTP} --hold 1h"));
    assert_has(&dev.fails(&format!("jobs {HTTP} --response {{}}"), 1), "a worker has job");
}

#[tokio::test]
async fn a_lock_ends_by_the_brokers_clock() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", connector(HTTP, &[]))]);
    dev.instance("p", "{}");
    dev.ok(&format!("jobs {HTTP} --hold 1h"));
    assert_eq!(dev.get("clock/status").await["pinnedAt"], Value::Null);
    let pinned = dev.json("clock advance 2h");
    assert_eq!(dev.get("clock/status").await["pinnedAt"], pinned["timestamp"]);
    dev.ok(&format!("jobs {HTTP} --response {{}}"));
}

#[test]
fn a_type_alone_does_not_reach_the_jobs_of_a_tenant() {
    let dev = Dev::start(&["--set", "multi_tenancy.enabled=true", "--partitions", "1"]);
    let folder = Folder::new();
    let file = folder.write("p.bpmn", &connector(HTTP, &[]));
    for tenant in ["acme", "other"] {
        dev.ok(&format!("deploy {file} --tenant {tenant}"));
        dev.ok(&format!("start p --tenant {tenant}"));
    }
    for option in ["", " --tenant="] {
        assert_has(&dev.fails(&format!("jobs {HTTP} --response {{}}{option}"), 2), "--tenant");
    }
    dev.ok(&format!("jobs {HTTP} --response {{}} --tenant acme"));
    assert_eq!(dev.first("jobs", "tenantId"), "other");
}

#[test]
fn an_agent_calls_tools_and_ends() {
    let model = include_str!("../interop/resources/page/assistant.bpmn");
    let (dev, folder) = Dev::with(&[("a.bpmn", model.to_owned())]);
    let describe = format!("instances describe {}", dev.instance("assistant", "{}"));
    assert_has(&dev.ok(&describe), "weather  Get the weather  city\n");
    assert_has(&dev.fails(&format!("jobs {AGENT} --tool wether"), 2), "[wether] do not exist");
    for city in ["Oslo", "Rome"] {
        dev.ok(&format!(r#"jobs {AGENT} --tool weather={{"city":"{city}"}}"#));
        let text = dev.ok(&describe);
        assert_has(&text, &format!("\"/weather/{city}\""));
        assert_has(&text, "To stand in for the connector");
        dev.ok(&format!(r#"jobs {HTTP} --response {{"body":{{"sky":"{city}-blue"}}}}"#));
    }
    dev.ok(&format!(r#"jobs {AGENT} --response {{"responseText":"Fine"}}"#));
    let variables = &dev.json(&describe)["variables"];
    assert_eq!(variables["reply"], "Fine");
    assert_eq!(variables["seen"], json!([{"name": "weather", "content": "Rome-blue"}]));

    dev.ok(&format!("deploy {}", folder.write("a.bpmn", &model.replace(AGENT, "own"))));
    for selection in ["own", "--instance KEY"] {
        let key = dev.instance("assistant", "{}");
        dev.ok(&format!("jobs {} --complete {{}}", selection.replace("KEY", &key)));
        assert_eq!(dev.json(&format!("instances describe {key}"))["state"], "COMPLETED");
    }
}

#[test]
fn check_parses_the_expressions_of_connectors() {
    let folder = Folder::new();
    for (job_type, name, expression, is_valid) in [
        (HTTP, "resultExpression", "{a: ", false),
        ("own", "errorExpression", "=if a then", false),
        (HTTP, "errorExpression", "bpmnError(error.code, error.message)", true),
        ("own", "resultExpression", "$..a[*]", true),
    ] {
        let file = folder.write("p.bpmn", &connector(job_type, &[(name, expression)]));
        let (code, out, _) = run(beegate().args(["check", &file]));
        let is_named = out.contains(&format!("p.bpmn:6: the connector's {name} is invalid"));
        assert_eq!((code == 0, !is_named), (is_valid, is_valid), "{out}");
    }
}
