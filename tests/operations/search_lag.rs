//! `--search-lag`, and the commands and the page's operations while searches lag.

use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, failing, script, service};
use crate::process::{Running, beegate, run};
use crate::requests::{response, success};

async fn catch_up(dev: &Dev) {
    success(dev.request("monitoring", "POST /actuator/searches/catch-up", Value::Null)).await;
}

#[tokio::test]
async fn a_new_instance_is_not_found_and_describe_says_why() {
    let folder = Folder::new();
    folder.write("p.bpmn", &service("p"));
    let dev = Dev::start(&["--seed", folder.path(), "--search-lag", "5m"]);
    let status = json!({"isCurrent": false, "isPaused": false, "lagMillis": 300_000});
    assert_eq!(dev.get("searches/status").await, status);
    let key = dev.instance("p", "{}");
    let lookup = format!("GET /v2/process-instances/{key}");
    assert_eq!(response(dev.request("rest", &lookup, Value::Null)).await.0, 404);
    assert_has(&dev.fails(&format!("instances describe {key}"), 2), "searches may lag");
    catch_up(&dev).await;
    let (code, out, err) = run(&mut dev.command(&format!("instances describe {key}")));
    assert_eq!(code, 0, "{out}{err}");
    assert_has(&err, "the searches lag");
}

#[tokio::test]
async fn without_a_lag_only_a_pause_makes_the_searches_late() {
    let dev = Dev::start(&[]);
    let describe = "instances describe 2251799813685999";
    assert!(!dev.fails(describe, 2).contains("lag"));
    success(dev.request("admin", "POST /actuator/exporting/pause", Value::Null)).await;
    assert_has(&dev.fails(describe, 2), "searches may lag");
    assert_has(&dev.fails("instances migrate --process p --yes", 2), "if exporting is paused");

    let folder = Folder::new();
    dev.ok(&format!("deploy {}", folder.write("p.bpmn", &service("p"))));
    let lookup = format!("GET /v2/process-instances/{}", dev.instance("p", "{}"));
    success(dev.request("admin", "POST /actuator/exporting/resume", Value::Null)).await;
    success(dev.request("rest", &lookup, Value::Null)).await;
}

#[tokio::test]
async fn a_selection_notices_a_pause_beside_a_lag() {
    let folder = Folder::new();
    folder.write("p.bpmn", &service("p"));
    let dev = Dev::start(&["--seed", folder.path(), "--search-lag", "1s"]);
    success(dev.request("admin", "POST /actuator/exporting/pause", Value::Null)).await;
    dev.instance("p", "{}");
    let cancel = "instances cancel --process p --yes";
    assert_has(&dev.fails(cancel, 2), "if exporting is paused");
    success(dev.request("admin", "POST /actuator/exporting/resume", Value::Null)).await;
    assert_has(&dev.ok(cancel), "1 canceled");
}

#[test]
fn run_waits_for_the_embedded_tree_and_describe_for_a_new_instance() {
    let folder = Folder::new();
    let file = folder.write("p.bpmn", &failing("p"));
    let [current, lagging] = ["0s", "1s"].map(|lag| Dev::start(&["--search-lag", lag]));
    let steps = |dev: &Dev| {
        let (code, out, err) = run(&mut dev.command(&format!("run {file}")));
        assert_eq!(code, 1, "{out}{err}");
        let lines = out.lines().skip_while(|line| !line.ends_with("is started")).skip(1);
        lines.collect::<String>().replace(|c: char| c.is_ascii_digit(), "")
    };
    assert_eq!(steps(&lagging), steps(&current));
    let key = lagging.instance("p", "{}");
    assert_has(&lagging.ok(&format!("instances describe {key}")), "has incident");
}

#[tokio::test]
async fn the_page_waits_to_see_whether_a_resolved_incident_comes_back() {
    let folder = Folder::new();
    folder.write("p.bpmn", &failing("p"));
    let dev = Dev::start(&["--seed", folder.path(), "--search-lag", "500ms"]);
    dev.instance("p", "{}");
    catch_up(&dev).await;
    let line = format!("POST /page/incidents/{}/resolution", dev.first("incidents", "incidentKey"));
    let outcome = success(dev.request("rest", &line, json!({"waits": true}))).await;
    assert!(outcome["recurrence"].is_string(), "{outcome}");
}

fn test_in(folder: &Folder, arguments: &[&str]) -> (i32, String, String) {
    let mut command = beegate();
    command.current_dir(folder.path()).env("PATH", std::env::var_os("PATH").expect("a PATH"));
    run(command.arg("test").args(arguments))
}

#[test]
fn a_command_meets_the_lag_and_its_coverage_includes_what_is_held() {
    let folder = Folder::new();
    for id in ["purged", "last"] {
        folder.write(&format!("{id}.bpmn"), &script(id, "1"));
    }
    let commands = r#"set -e
        "$0" deploy purged.bpmn
        "$0" start purged
        curl -fsS -X POST "$CAMUNDA_MONITORING_API_ADDRESS/actuator/cluster/purge"
        "$0" deploy last.bpmn
        key=$("$0" start last)
        curl -s -o /dev/null -w 'lookup %{http_code}\n' "$CAMUNDA_BASE_URL/process-instances/$key""#;
    let binary = beegate();
    let own = binary.get_program().to_str().expect("UTF-8");
    let options = ["--search-lag", "5m", "--min-coverage", "100", "--", "sh", "-c", commands, own];
    let (code, out, err) = test_in(&folder, &options);
    assert_eq!(code, 0, "{out}{err}");
    assert_has(&out, "lookup 404");
    assert_has(&out, "with searches that lag by 300s");
}

#[test]
fn json_cases_run_without_the_lag_and_say_so() {
    let folder = Folder::new();
    assert_eq!(run(beegate().args(["example", folder.path()])).0, 0);
    let (code, out, err) = test_in(&folder, &["--search-lag", "5m"]);
    assert_eq!(code, 0, "{out}{err}");
    assert_has(&out, "searches lag by 300s only for a command");
    let (code, _, err) = test_in(&folder, &["--search-lag", "301s"]);
    assert_eq!(code, 2);
    assert_has(&err, "must be at most 5m");
}

#[tokio::test]
async fn several_brokers_have_no_searches_that_could_lag() {
    let arguments = ["dev", "--ephemeral", "--brokers", "2", "--search-lag", "2s"];
    let mut dev = Running::start(beegate().args(arguments));
    assert_has(&dev.err.until("broker.search_lag"), "--gateways");
    assert_eq!(dev.ended().await, Some(78));
}
