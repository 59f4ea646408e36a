//! What a run leaves in the cluster when its caller lacks a permission.

use harness::web;
use serde_json::{Value, json};

use super::{RIGHT_HASH, Secured, Verified};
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

/// A cluster of 8.9, which responds with NOT_FOUND to the cancellation of a terminating instance.
struct Cluster {
    gateway: Secured,
    target: String,
    _folder: tempfile::TempDir,
}

impl Cluster {
    /// Its user `script` has all of [`PERMISSIONS`] except `missing`, and may use documents.
    async fn start(missing: Option<(&str, &str)>) -> Self {
        let folder = tempfile::tempdir().expect("a directory");
        let [demo, script] = ["demo", "script"]
            .map(|name| format!("{{ name = '{name}', password_hash = '{RIGHT_HASH}' }}"));
        let config = format!(
            "broker = {{ authorizations = true, admin_users = ['demo'], camunda_version = '8.9' }}\n\
             authentication = {{ mode = 'basic', users = [{demo}, {script}] }}"
        );
        let gateway = Secured::start(&folder, &config);
        let cluster =
            Self { target: gateway.ready("--user script").await, gateway, _folder: folder };
        let mut granted = Vec::from(PERMISSIONS);
        granted.retain(|permission| Some(*permission) != missing);
        granted.extend(["CREATE", "READ", "DELETE"].map(|action| ("DOCUMENT", action)));
        for alike in granted.chunk_by(|a, b| a.0 == b.0) {
            let actions = Vec::from_iter(alike.iter().map(|(_, action)| action));
            let grant = json!({"ownerId": "script", "ownerType": "USER", "resourceId": "*",
                "resourceType": alike[0].0, "permissionTypes": actions});
            assert_eq!(cluster.post("authorizations", grant).await.status(), 201);
        }
        cluster
    }

    async fn post(&self, path: &str, body: Value) -> reqwest::Response {
        let request = web::client().post(format!("http://{}/v2/{path}", self.gateway.rest));
        request.basic_auth("demo", Some("right")).json(&body).send().await.expect("a response")
    }

    /// Runs with the default of `--wait`, because some steps wait in vain.
    async fn verify(&self, selection: &str) -> Verified {
        let mut command = beegate();
        command.args(["verify", "--json", "--timeout=60s", selection]).args(self.target.split(' '));
        command.env("CAMUNDA_BASIC_AUTH_PASSWORD", "right");
        let (code, out, err) =
            tokio::task::spawn_blocking(move || run(&mut command)).await.unwrap();
        Verified(code, out.parse().unwrap_or_else(|_| panic!("not JSON: {out}{err}")))
    }

    async fn search(&self, what: &str, filter: Value) -> Vec<Value> {
        let found = self.post(&format!("{what}/search"), json!({"filter": filter})).await;
        found.json::<Value>().await.expect("JSON")["items"].as_array().expect("items").clone()
    }

    /// The numbers of running instances, and of processes that can still be started.
    async fn leftovers(&self) -> (usize, usize) {
        let running = self.search("process-instances", json!({"state": "ACTIVE"})).await.len();
        let mut deployed = 0;
        for process in self.search("process-definitions", json!({})).await {
            let creation = json!({"processDefinitionKey": process["processDefinitionKey"]});
            deployed += usize::from(self.post("process-instances", creation).await.status() == 200);
        }
        (running, deployed)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_missing_permission_leaves_an_instance() {
    // A start blocks the thread, so only the runs are concurrent.
    let mut clusters = Vec::new();
    for missing in PERMISSIONS {
        clusters.push((missing, Cluster::start(Some(missing)).await));
    }
    let run_without = async |(missing, cluster): ((&str, &str), Cluster)| {
        let verified = cluster.verify("--run-process").await;
        match missing.1 {
            "CANCEL_PROCESS_INSTANCE" => {
                verified.exits(0).has("cancellation", "skip", missing.1, "")
            }
            "DELETE_PROCESS" => {
                verified.exits(1).has("cleanup", "fail", missing.1, "DeleteResource")
            }
            "READ_PROCESS_DEFINITION" => verified.exits(0),
            _ => verified.exits(1),
        };
        let undeletable = usize::from(missing.1 == "DELETE_PROCESS");
        assert_eq!(cluster.leftovers().await, (0, undeletable), "{missing:?}: {:#}", verified.1);
    };
    futures::future::join_all(clusters.into_iter().map(run_without)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_stays_while_a_listener_delays_the_end_of_its_instance() {
    let cluster = Cluster::start(None).await;
    let listener = json!({"id": "audit", "type": "audit", "eventTypes": ["canceling"]});
    assert_eq!(cluster.post("global-task-listeners", listener).await.status(), 201);
    let verified = cluster.verify("--only=user-tasks").await;
    verified.exits(1).has("cleanup", "fail", "has not ended", "first cancel all instances");
    assert_eq!(cluster.leftovers().await, (1, 1));
}
