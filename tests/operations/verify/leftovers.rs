//! What a run leaves in the cluster when its caller lacks a permission, or its terminal closes.

use serde_json::{Value, json};

use super::{Secured, Verified};
use crate::process::{beegate, run};

const PERMISSIONS: [(&str, &str); 7] = [
    ("RESOURCE", "CREATE"),
    ("RESOURCE", "DELETE_PROCESS"),
    ("PROCESS_DEFINITION", "READ_PROCESS_DEFINITION"),
    ("PROCESS_DEFINITION", "CREATE_PROCESS_INSTANCE"),
    ("PROCESS_DEFINITION", "UPDATE_PROCESS_INSTANCE"),
    ("PROCESS_DEFINITION", "CANCEL_PROCESS_INSTANCE"),
    ("MESSAGE", "CREATE"),
];

/// A gateway of 8.9, which responds with NOT_FOUND to the cancellation of a terminating instance, and
/// the arguments for its user `script`. That has all of [`PERMISSIONS`] except `missing`, and may use
/// documents.
async fn start(missing: Option<(&str, &str)>) -> (Secured, String) {
    let gateway = Secured::with_authorizations("camunda_version = '8.9'");
    let target = gateway.ready("--user script").await;
    let mut granted = Vec::from(PERMISSIONS);
    granted.retain(|permission| Some(*permission) != missing);
    granted.extend(["CREATE", "READ", "DELETE"].map(|action| ("DOCUMENT", action)));
    for alike in granted.chunk_by(|a, b| a.0 == b.0) {
        gateway.grant(alike[0].0, alike.iter().map(|(_, action)| *action)).await;
    }
    (gateway, target)
}

/// Runs with the default of `--wait`, because some steps wait in vain.
async fn verify(target: &str, selection: &str) -> Verified {
    let mut command = beegate();
    command.args(["verify", "--json", "--timeout=60s", selection]).args(target.split(' '));
    command.env("CAMUNDA_BASIC_AUTH_PASSWORD", "right");
    let (code, out, err) = tokio::task::spawn_blocking(move || run(&mut command)).await.unwrap();
    Verified(code, out.parse().unwrap_or_else(|_| panic!("not JSON: {out}{err}")))
}

async fn search(gateway: &Secured, what: &str, filter: Value) -> Vec<Value> {
    let (_, found) = gateway.post(&format!("{what}/search"), json!({"filter": filter})).await;
    found["items"].as_array().expect("items").clone()
}

/// The numbers of running instances, and of processes that can still be started.
async fn leftovers(gateway: &Secured) -> (usize, usize) {
    let running = search(gateway, "process-instances", json!({"state": "ACTIVE"})).await.len();
    let mut deployed = 0;
    for process in search(gateway, "process-definitions", json!({})).await {
        let creation = json!({"processDefinitionKey": process["processDefinitionKey"]});
        deployed += usize::from(gateway.post("process-instances", creation).await.0 == 200);
    }
    (running, deployed)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "it starts a gateway for each permission; .ci/run includes it"]
async fn no_missing_permission_leaves_an_instance() {
    // A start blocks the thread, so only the runs are concurrent.
    let mut gateways = Vec::new();
    for missing in PERMISSIONS {
        gateways.push((missing, start(Some(missing)).await));
    }
    let run_without = async |(missing, (gateway, target)): ((&str, &str), (Secured, String))| {
        let verified = verify(&target, "--run-process").await;
        match missing.1 {
            "CANCEL_PROCESS_INSTANCE" => verified
                .exits(1)
                .has("cancellation", "skip", missing.1, "")
                .has("run", "fail", "skipped", ""),
            "DELETE_PROCESS" => {
                verified.exits(1).has("cleanup", "fail", missing.1, "DeleteResource")
            }
            "READ_PROCESS_DEFINITION" => verified.exits(0),
            _ => verified.exits(1),
        };
        let undeletable = usize::from(missing.1 == "DELETE_PROCESS");
        assert_eq!(leftovers(&gateway).await, (0, undeletable), "{missing:?}: {:#}", verified.1);
    };
    futures::future::join_all(gateways.into_iter().map(run_without)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_stays_while_a_listener_delays_the_end_of_its_instance() {
    let (gateway, target) = start(None).await;
    let listener = json!({"id": "audit", "type": "audit", "eventTypes": ["canceling"]});
    assert_eq!(gateway.post("global-task-listeners", listener).await.0, 201);
    let verified = verify(&target, "--only=user-tasks").await;
    verified.exits(1).has("cleanup", "fail", "has not ended", "first cancel all instances");
    assert_eq!(leftovers(&gateway).await, (1, 1));
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_run_cleans_up_after_its_terminal_has_closed() {
    cleans_up_after_a_hangup("").await;
    cleans_up_after_a_hangup("> >(cat)").await;
}

#[cfg(target_os = "linux")]
async fn cleans_up_after_a_hangup(redirection: &str) {
    // No search finds the process, so the run waits.
    let gateway = super::reading_from(|_| (200, r#"{"items":[]}"#.to_owned())).await;
    let line = format!(
        "echo $$; exec '{}' verify --run-process --timeout 60s --wait 600s {} {redirection}",
        beegate().get_program().display(),
        super::target(&gateway)
    );
    let mut script = std::process::Command::new("script");
    script.env_clear().env("PATH", std::env::var_os("PATH").expect("a PATH"));
    script.env("SHELL", "/bin/bash");
    let terminal = super::Running::start(script.args(["--quiet", "--command", &line, "/dev/null"]));
    let pid: u32 = terminal.out.until("").trim().parse().expect("a process id");
    let out = terminal.out.until("PASS  completion");
    let id = out.split([' ', ',']).find(|word| word.starts_with("beegate-verify-")).expect("an id");
    drop(terminal);
    let has_ended = || crate::dev_cluster::state(pid.into()).is_none();
    harness::eventually("verify has ended", has_ended).await;
    let creation = json!({"processDefinitionId": id});
    let (status, body) =
        super::response(super::request(&gateway.rest, "POST /v2/process-instances", creation))
            .await;
    assert_eq!(status, 404, "{body}");
}
