//! `beegate test --worker`.

use harness::models::{flows, gateway, message, process_with, receive_task, start, task};
use serde_json::json;

use super::{assert_has, assertion, case, create, has_result, test_in};
use crate::dev_process::{Folder, service};
use crate::process::run;

/// Defines `poll`, which sets `key` to that of a job of the type `p`.
pub(super) const PRELUDE: &str = r#"
    post() { curl -sS -H content-type:application/json -d "$2" "$CAMUNDA_BASE_URL/jobs/$1"; }
    poll() {
        key=$(post activation '{"type": "p", "timeout": 600000, "maxJobsToActivate": 1}' |
            sed -n 's/.*"jobKey":"\([0-9]*\)".*/\1/p')
        test -n "$key" || poll
    }
"#;

fn project() -> Folder {
    let folder = Folder::new();
    folder.write("p.bpmn", &service("p"));
    folder.write("a.json", &case("real", &[create("p"), has_result(1)]));
    folder
}

/// A worker that outlived the run would keep its standard error open, and this test from ending.
#[test]
fn a_worker_gets_the_jobs_that_no_case_mocks() {
    let folder = project();
    let mock =
        json!({"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": "p", "variables": {"result": 2}});
    let active = assertion("PROCESS_INSTANCE", json!({"state": "IS_ACTIVE"}));
    let complete = json!({"type": "COMPLETE_JOB", "jobSelector": {"processDefinitionId": "p"}, "variables": {"result": 3}});
    folder.write("d.json", &case("no type is named", &[create("p"), complete, has_result(3)]));
    folder.write("b.json", &case("mocked", &[create("p"), active, mock, has_result(2)]));
    folder.write("q.bpmn", &service("q"));
    folder.write("c.json", &case("q is not awaited", &[create("q"), create("p"), has_result(1)]));
    let worker = PRELUDE.to_owned()
        + r#"while poll; do
            post "$key/failure" '{"retries": 1, "retryBackOff": 50}'
            poll; post "$key/completion" '{"variables": {"result": 1}}'
        done"#;
    let (code, out, err) = run(&mut test_in(folder.path(), &["--strict", "--worker", &worker]));
    assert!(code == 0 && out.contains("4 passed"), "{out}{err}");
}

#[test]
fn workers_run_beside_a_broker_with_an_admin_token() {
    let folder = project();
    let worker = PRELUDE.to_owned()
        + r#"while poll; do post "$key/completion" '{"variables": {"result": 1}}'; done"#;
    let mut command = test_in(folder.path(), &["--worker", &worker]);
    let (code, out, err) = run(command.env("BEEGATE_ADMIN_TOKEN", "0123456789abcdef"));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn the_spring_configuration_of_a_worker_is_not_read() {
    let folder = project();
    let worker = PRELUDE.to_owned()
        + r#"while poll; do post "$key/completion" '{"variables": {"result": 1}}'; done"#;
    let mut command = test_in(folder.path(), &["--worker", &worker]);
    let (code, out, err) = run(command.env("SPRING_CONFIG_LOCATION", "classpath:/worker.yaml"));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_worker_that_ends_or_hangs_is_named() {
    let folder = project();
    let with = |worker: &str, timeout| {
        run(&mut test_in(folder.path(), &["--worker", worker, "--worker-timeout", timeout]))
    };
    let (code, out, _) = with(&format!("{PRELUDE} poll; exit 3"), "90s");
    assert_eq!(code, 1);
    assert_has(&out, &["step 2", "exit status: 3"]);
    let (code, _, err) = with("sleep 600", "100ms");
    assert_eq!(code, 2);
    assert_has(&err, &["`sleep 600` has asked for no job: --worker-timeout 100ms"]);
}

#[test]
fn an_incident_ends_the_wait_unless_another_instance_can_move() {
    let folder = project();
    let worker =
        PRELUDE.to_owned() + r#"while poll; do post "$key/failure" '{"retries": 0}'; done"#;
    let with = |timeout| {
        run(&mut test_in(folder.path(), &["--worker", &worker, "--worker-timeout", timeout]))
    };
    let (code, out, _) = with("60s");
    assert_eq!(code, 1);
    assert_has(&out, &["step 2", "every active instance has an incident, and no job is open"]);
    folder.write("q.bpmn", &service("q"));
    folder.write("a.json", &case("real", &[create("q"), create("p"), has_result(1)]));
    assert_has(&with("3s").1, &["--worker-timeout 3s has passed"]);
}

#[test]
fn an_incident_does_not_end_the_wait_for_a_message() {
    let folder = project();
    let body = [
        start("start"),
        gateway("parallel", "fork"),
        task("bad", "=missing"),
        task("ask", "p"),
        receive_task("wait", "reply"),
        flows("start>fork>ask>wait, fork>bad"),
    ];
    folder.write("p.bpmn", &process_with("p", &body.concat(), &message("reply", "=id")));
    let worker = PRELUDE.to_owned()
        + r#"while poll; do
            post "$key/completion" '{"variables": {"id": "k"}}'
            sleep 3
            curl -sS -H content-type:application/json "$CAMUNDA_BASE_URL/messages/publication" \
                -d '{"name": "reply", "correlationKey": "k", "variables": {"result": 1}}'
        done"#;
    let (code, out, err) = run(&mut test_in(folder.path(), &["--worker", &worker]));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_denial_fails_if_a_worker_ends_without_doing_its_job() {
    let folder = project();
    let healthy = assertion("PROCESS_INSTANCE", json!({"hasActiveIncidents": false}));
    folder.write("a.json", &case("denial", &[create("p"), healthy]));
    let after_poll = |work: &str| {
        run(&mut test_in(folder.path(), &["--worker", &format!("{PRELUDE} poll; {work}")]))
    };
    let (code, out, _) = after_poll("exit 3");
    assert_eq!(code, 1, "{out}");
    assert_has(&out, &["a job of type 'p' is open, but the worker", "exit status: 3"]);
    let (code, out, err) = after_poll(r#"post "$key/completion" {}"#);
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_step_is_repeated_until_a_late_worker_has_acted() {
    let folder = project();
    let worker = PRELUDE.to_owned()
        + r#"post activation '{"type": "a", "timeout": 1, "maxJobsToActivate": 1, "requestTimeout": -1}'
        sleep 2; poll; post "$key/completion" '{"variables": {"result": 1}}'"#;
    let (code, out, err) = run(&mut test_in(folder.path(), &["--worker", &worker]));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_job_that_is_kept_or_backs_off_fails_no_step() {
    let folder = project();
    let later = json!({"type": "INCREASE_TIME", "duration": "PT1H"});
    let steps = [create("p"), has_result(0), later, has_result(1)];
    folder.write("a.json", &case("later", &steps));
    let tell = r#"instance=$(post search {} | sed 's/.*"processInstanceKey":"\([0-9]*\)".*/\1/')
        curl -sS -X PUT -H content-type:application/json -d '{"variables": {"result": 0}}' \
            "$CAMUNDA_BASE_URL/element-instances/$instance/variables""#;
    for first in [":", r#"post "$key/failure" '{"retries": 1, "retryBackOff": 300000}'"#] {
        let complete = r#"post "$key/completion" '{"variables": {"result": 1}}'"#;
        let worker = format!("{PRELUDE} poll; {first}; {tell}; poll; {complete}");
        let (code, out, err) = run(&mut test_in(folder.path(), &["--worker", &worker]));
        assert_eq!(code, 0, "{out}{err}");
    }
}

#[test]
fn a_denial_waits_for_the_retries_that_have_no_backoff() {
    let folder = project();
    let healthy = assertion("PROCESS_INSTANCE", json!({"hasActiveIncidents": false}));
    folder.write("a.json", &case("denial", &[create("p"), healthy]));
    let worker = PRELUDE.to_owned()
        + r#"poll; post "$key/failure" '{"retries": 1}'; sleep 1
        poll; post "$key/failure" '{"retries": 0}'; sleep 600"#;
    let (_, out, _) = run(&mut test_in(folder.path(), &["--worker", &worker]));
    assert_has(&out, &["FAIL  denial", "it has one at `step`"]);
}

#[test]
fn a_denial_waits_for_an_open_job_and_a_failure_says_why_no_worker_acts() {
    let folder = project();
    let end = json!({"elementSelectors": [{"elementId": "end"}], "state": "IS_NOT_ACTIVATED"});
    folder.write("a.json", &case("denial", &[create("p"), assertion("ELEMENT_INSTANCES", end)]));
    let complete = json!({"type": "COMPLETE_JOB", "jobSelector": {"jobType": "p"}});
    folder.write("q.bpmn", &service("q"));
    folder.write("b.json", &case("paused", &[create("q"), create("p"), has_result(1), complete]));
    let worker = format!(r#"{PRELUDE} poll; sleep 0.2; post "$key/completion" {{}}"#);
    let (_, out, _) = run(&mut test_in(folder.path(), &["--worker", &worker]));
    assert_has(&out, &["FAIL  denial", "'p': the whole type is paused", "'q': none has", "purged"]);
    assert!(!out.contains("run a --worker"), "{out}");
}

#[cfg(unix)]
#[test]
fn a_worker_gets_the_old_and_the_new_address_variables() {
    let folder = project();
    let (_, _, err) = run(&mut test_in(folder.path(), &["--worker", "env"]));
    assert_has(&err, &["ZEEBE_GRPC_ADDRESS=", "ZEEBE_ADDRESS=", "ZEEBE_INSECURE_CONNECTION=true"]);
}
