//! `beegate test --worker`.

use serde_json::json;

use super::{assert_has, assertion, case, create, has_result, test_in};
use crate::dev_process::{Folder, service};
use crate::process::run;

/// Defines `poll`, which sets `key` to that of a job of the type `p`.
const PRELUDE: &str = r#"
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
fn a_worker_that_ends_or_hangs_is_named() {
    let folder = project();
    let with = |worker: &str, timeout| {
        run(&mut test_in(folder.path(), &["--worker", worker, "--worker-timeout", timeout]))
    };
    let (code, out, _) = with(&format!("{PRELUDE} poll; exit 3"), "90s");
    assert_eq!(code, 1);
    assert_has(&out, &["jobs of p are still open", "exit status: 3"]);
    let (code, _, err) = with("sleep 600", "100ms");
    assert_eq!(code, 2);
    assert_has(&err, &["`sleep 600` has asked for no job: --worker-timeout 100ms"]);
}
