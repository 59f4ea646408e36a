//! `beegate verify` against healthy, secured and misconfigured gateways.

mod access_rules;
mod leftovers;

use std::time::{SystemTime, UNIX_EPOCH};

use harness::mock::{Request, Response};
use harness::{Retry, certificates, tokens};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder};
use crate::process::{
    Process, Running, address, beegate, logged_url, on_loopback, run, signal, stream,
};
use crate::requests::{request, response, success};

/// The hash of the password `right`, with few rounds.
pub const RIGHT_HASH: &str =
    "$pbkdf2-sha256$i=10000$Zm9yd2FyZGluZyB0ZXN0cw$rVhBYZIXMJmWXsiHuL+Bi0ZXs3zhVgZ9KX19T3oy5Mk";

/// Turns off load shedding, which a busy machine would trigger.
const PATIENT: &str = "[limits]\nmax_queue_time = '0s'\n";

/// The exit code and the JSON output of one run.
struct Verified(i32, Value);

impl Verified {
    fn check(&self, name: &str) -> &Value {
        let mut checks = self.1["checks"].as_array().expect("checks").iter();
        checks
            .find(|check| check["name"] == name)
            .unwrap_or_else(|| panic!("no {name}: {}", self.1))
    }

    #[track_caller]
    fn has(&self, name: &str, status: &str, detail: &str, cure: &str) -> &Self {
        let check = self.check(name);
        let contains = |field: &str, part| check[field].as_str().unwrap_or_default().contains(part);
        let matches =
            check["status"] == status && contains("detail", detail) && contains("cure", cure);
        assert!(matches, "{name}: {:#}", self.1);
        self
    }

    #[track_caller]
    fn exits(&self, code: i32) -> &Self {
        assert_eq!((self.0, &self.1["ok"]), (code, &json!(code == 0)), "{:#}", self.1);
        self
    }
}

/// Runs `beegate verify` with space-separated arguments. Both secret variables are `secret`.
fn verify(arguments: &str, secret: &str) -> Verified {
    let mut command = beegate();
    command
        .args(["verify", "--json", "--timeout", "60s", "--wait", "60s"])
        .args(arguments.split(' '));
    command.env("CAMUNDA_BASIC_AUTH_PASSWORD", secret).env("CAMUNDA_CLIENT_SECRET", secret);
    let (code, out, err) = run(&mut command);
    Verified(code, serde_json::from_str(&out).unwrap_or_else(|_| panic!("not JSON: {out}{err}")))
}

fn target(gateway: &Process) -> String {
    format!("--address {} --rest-address {}", address(&gateway.grpc), gateway.rest)
}

/// Starts an HTTP server that maps a request to a status and a body. Returns its URL.
fn mock(respond: impl Fn(&Request) -> (u16, String) + Send + Sync + 'static) -> String {
    harness::mock::serve(move |request| {
        let (status, body) = respond(request);
        Response::new(status).set_body_bytes(body)
    })
}

/// A gateway in front of a broker and of this mock of its cluster's REST API.
async fn reading_from(
    respond: impl Fn(&Request) -> (u16, String) + Send + Sync + 'static,
) -> Process {
    Process::start(&[&format!("rest.reads_from={}", mock(respond)), "authentication.mode=none"])
        .await
}

/// A gateway with its embedded broker that [`Process`] cannot probe, killed when it is dropped.
struct Secured {
    _process: Running,
    folder: Folder,
    grpc: String,
    rest: String,
}

impl Secured {
    fn start(config: &str) -> Self {
        let folder = Folder::new();
        let mut command = on_loopback();
        command.args(["--config", &folder.write("config.toml", config)]);
        command.args(["--set=authentication.timeout=60s", "--set=limits.max_queue_time=0s"]);
        let process = Running::start(&mut command);
        let started = process.err.find("event=started");
        let [grpc, rest] =
            ["grpc", "rest"].map(|port| address(&logged_url(&started, port)).to_owned());
        Self { _process: process, folder, grpc, rest }
    }

    /// Its administrator is `demo`, and `script` and `nobody` have no permissions yet. `broker` has
    /// further keys of that table.
    fn with_authorizations(broker: &str) -> Self {
        let users = ["demo", "script", "nobody"]
            .map(|name| format!("{{ name = '{name}', password_hash = '{RIGHT_HASH}' }}"));
        Self::start(&format!(
            "authentication = {{ mode = 'basic', users = [{}] }}\n\
             [broker]\nauthorizations = true\nadmin_users = ['demo']\n{broker}",
            users.join(", ")
        ))
    }

    /// Posts as `demo` to a path below `/v2`.
    async fn post(&self, path: &str, body: Value) -> (u16, Value) {
        let request = request(&format!("http://{}", self.rest), &format!("POST /v2/{path}"), body);
        response(request.basic_auth("demo", Some("right"))).await
    }

    /// Allows `script` these actions on all resources of a type.
    async fn grant(&self, resource: &str, actions: impl Iterator<Item = &str>) {
        let grant = json!({"ownerId": "script", "ownerType": "USER", "resourceId": "*",
            "resourceType": resource, "permissionTypes": Vec::from_iter(actions)});
        assert_eq!(self.post("authorizations", grant).await.0, 201);
    }

    /// Waits until all partitions have a leader. Returns the arguments that reach the gateway.
    async fn ready(&self, arguments: &str) -> String {
        let target = format!("--address {} --rest-address {} {arguments}", self.grpc, self.rest);
        let mut retry = Retry::default();
        loop {
            let verified = verify(&target, "right");
            if verified.check("topology")["status"] == "pass" {
                return target;
            }
            retry.pause(&verified.1.to_string()).await;
        }
    }
}

async fn search(gateway: &Process, what: &str) -> Vec<Value> {
    let found =
        success(request(&gateway.rest, &format!("POST /v2/{what}/search"), json!({}))).await;
    found["items"].as_array().expect("items").clone()
}

/// Asserts that the run's process can no longer be started.
fn assert_deleted(gateway: &Process, verified: &Verified) {
    let detail = verified.check("deployment")["detail"].as_str().expect("a detail");
    let id =
        detail.split([' ', ',']).find(|word| word.starts_with("beegate-verify-")).expect("an id");
    let (_, _, err) =
        run(beegate().args(["start", id, "--timeout", "60s", "--address", address(&gateway.grpc)]));
    assert!(err.contains(&format!("process ID '{id}', but none found")), "{err}");
}

async fn assert_nothing_is_left(gateway: &Process) {
    assert_eq!(search(gateway, "cluster-variables").await, [] as [Value; 0]);
    assert_eq!(search(gateway, "batch-operations").await, [] as [Value; 0], "history stays");
    for instance in search(gateway, "process-instances").await {
        assert_ne!(instance["state"], "ACTIVE", "{instance}");
    }
    for (what, key) in [
        ("process-definitions", "processDefinitionKey"),
        ("decision-definitions", "decisionRequirementsKey"),
    ] {
        for definition in search(gateway, what).await {
            let key = definition[key].as_str().expect("a key");
            let deletion =
                request(&gateway.rest, &format!("POST /v2/resources/{key}/deletion"), json!({}));
            assert_eq!(response(deletion).await.0, 404, "{definition}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn older_releases_pass_without_their_missing_features() {
    for release in ["8.6", "8.7", "8.8", "8.9"] {
        let gateway = Process::embedded(&format!("camunda_version = '{release}'\n{PATIENT}")).await;
        verify(&format!("{} --run-process", target(&gateway)), "")
            .exits(0)
            .has("jobs", "pass", "over REST", "")
            .has("leases", "skip", "8.10", "");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rest_port_without_commands_fails_by_default() {
    let gateway = Process::embedded(PATIENT).await;
    let rest = mock(|request| match request.url.path() {
        "/v2/topology" => (200, r#"{"partitionsCount":3}"#.to_owned()),
        _ => (404, String::new()),
    });
    verify(&format!("--address {} --rest-address {rest}", address(&gateway.grpc)), "")
        .exits(1)
        .has("leaders", "fail", "over REST to partition 1, 2, 3 returned 404", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_anonymous_caller_of_camunda_8_10_10_is_no_client() {
    let gateway = Process::embedded(PATIENT).await;
    let rest = mock(|request| match request.url.path() {
        "/v2/topology" => (200, r#"{"partitionsCount":3}"#.to_owned()),
        "/v2/authentication/me" => (200, r#"{"isAnonymous":true,"username":null}"#.to_owned()),
        _ => (404, String::new()),
    });
    verify(&format!("--address {} --rest-address {rest} --user a", address(&gateway.grpc)), "b")
        .has("identity", "fail", "the caller is anonymous", "authentication.mode");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_gateways_are_compared() {
    let own = Process::embedded(PATIENT).await;
    let port = &own.admin_json("/config").await["keys"]["broker.internal_port"]["value"];
    let settings = format!("cluster.initial_contact_points=127.0.0.1:{port}");
    let reads = format!("rest.reads_from={}", own.rest);
    let gateway =
        Process::start(&[&settings, &reads, "authentication.mode=none", "cluster.member_id=other"])
            .await;
    let compare = |other: &Process, more| {
        let Process { grpc, rest, .. } = other;
        verify(&format!("{} --compare {grpc} --compare-rest {rest}{more}", target(&gateway)), "")
    };
    compare(&gateway, "").exits(1).has("run", "fail", "the same REST address", "--compare-rest");
    let alias = gateway.grpc.replace("127.0.0.1", "localhost");
    let options = format!("{} --compare {alias} --compare-rest {}", target(&gateway), own.rest);
    verify(&options, "").exits(1).has("run", "fail", "the same gRPC address", "--compare");

    let numeric = [
        &settings,
        &reads,
        "authentication.mode=none",
        "cluster.member_id=numeric",
        "rest.keys=number",
    ];
    let numeric = Process::start(&numeric).await;
    let verified = compare(&numeric, " --only jobs");
    verified.exits(1).has(
        "jobs",
        "fail",
        "REST row 1 (DeployModel): /body/deploymentKey",
        "--json",
    );
    let first = &verified.1["differences"][0];
    assert_eq!(first["response"]["body"]["deploymentKey"], "KEY");
    assert!(first["compared"]["body"]["deploymentKey"].is_number());

    let twin =
        Process::start(&[&settings, &reads, "authentication.mode=none", "cluster.member_id=twin"])
            .await;
    compare(&twin, "").exits(0).has("user-tasks", "pass", "the same at both gateways", "");
    assert_nothing_is_left(&own).await;
    for gateway in [&gateway, &twin, &own] {
        for (url, path) in [(&gateway.admin, "/workers"), (&gateway.monitoring, "/metrics")] {
            let body = gateway.get(url, path).await;
            // The gauge of queued polls is not about workers, and keeps its types at 0.
            let is_left = |line: &&str| {
                line.contains("beegate-verify-") && !line.starts_with("zeebe_long_polling_queued")
            };
            assert_eq!(body.lines().find(is_left), None);
        }
    }
    let tasks = search(&own, "user-tasks").await;
    assert_eq!(Vec::from_iter(tasks.iter().map(|task| &task["assignee"])), ["beegate-verify"; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_permissions_skip_steps_and_a_caller_without_any_is_denied() {
    let gateway = Secured::with_authorizations("");
    let admin = gateway.ready("--user demo").await;
    let process = "READ_PROCESS_DEFINITION CREATE_PROCESS_INSTANCE UPDATE_PROCESS_INSTANCE CANCEL_PROCESS_INSTANCE";
    for (resource, permissions) in [
        ("RESOURCE", "CREATE DELETE_PROCESS"),
        ("PROCESS_DEFINITION", process),
        ("MESSAGE", "CREATE"),
        ("DOCUMENT", "CREATE READ DELETE"),
    ] {
        gateway.grant(resource, permissions.split(' ')).await;
    }
    let only = |scenario: &str| {
        verify(&format!("{} --only {scenario}", admin.replace("demo", "script")), "right")
    };
    only("jobs").exits(0).has("jobs", "pass", "", "");
    for (scenario, detail) in [
        ("modification", "MODIFY_PROCESS_INSTANCE"),
        ("user-tasks", "UPDATE_USER_TASK"),
        ("decisions", "DELETE_DRD"),
    ] {
        only(scenario).exits(1).has(scenario, "skip", detail, "").has("run", "fail", scenario, "");
    }

    let with_caller = |credentials: &str| {
        let file = gateway.folder.write("caller", credentials);
        verify(&format!("{admin} --denied-caller {file}"), "right")
    };
    with_caller("nobody:right").exits(0).has(
        "decisions",
        "pass",
        "the second caller is denied",
        "",
    );
    with_caller("nobody:wrong").exits(1).has("run", "fail", "Unauthenticated", "--denied-caller");
    with_caller("script:right")
        .exits(1)
        .has("jobs", "fail", "was accepted", "")
        .has("cleanup", "pass", "", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_gateway_passes_and_nothing_is_left_behind() {
    let gateway = Process::embedded("").await;
    let target = target(&gateway);
    let (code, out, err) =
        run(beegate().args(["verify", "--timeout", "60s"]).args(target.split(' ')));
    assert_eq!((code, err.as_str()), (0, ""), "{out}");
    assert!(out.contains("\nPASS  topology        1 of 1 brokers, 3 partitions"), "{out}");
    assert!(out.contains("accepted over gRPC and REST -> unless that is intended"), "{out}");
    assert!(out.ends_with("\n7 passed, 1 warned, 0 failed, 0 skipped\n"), "{out}");
    assert_eq!(search(&gateway, "process-definitions").await, [] as [Value; 0], "read-only");

    let verified = verify(&format!("{target} --run-process"), "");
    verified.exits(0).has("creation", "pass", "on all 3 partitions", "");
    for name in [
        "deployment",
        "polling",
        "message",
        "idempotency",
        "job-push",
        "completion",
        "search",
        "cleanup",
        "document",
        "leaders",
        "jobs",
        "user-tasks",
        "variables",
    ] {
        verified.has(name, "pass", "", "");
    }
    assert_deleted(&gateway, &verified);
    assert_nothing_is_left(&gateway).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_addresses_and_ignored_credentials_fail_with_a_cure() {
    let gateway = Process::embedded("").await;
    let closed = harness::ports::address();
    verify(&format!("--address {closed} --run-process"), "")
        .exits(2)
        .has("connection", "fail", "cannot connect", "--address")
        .has("cleanup", "skip", "", "");
    verify(&format!("--address {}", address(&gateway.rest)), "").exits(2).has(
        "connection",
        "fail",
        "speaks HTTP, not gRPC",
        "gRPC port",
    );
    verify(&format!("--address {} --rest-address {closed}", address(&gateway.grpc)), "")
        .exits(1)
        .has("rest", "fail", "cannot connect", "--rest-address")
        .has("reads", "skip", "", "");
    verify(&format!("{} --user demo", target(&gateway)), "any")
        .exits(1)
        .has("authentication", "fail", "accepted over gRPC and REST", "authentication.mode")
        .has("identity", "fail", "the caller is anonymous", "authentication.mode");
    verify(&format!("{} --run-process --tenant sales", target(&gateway)), "")
        .exits(1)
        .has("deployment", "fail", "sales", "--tenant")
        .has("cleanup", "skip", "nothing was deployed", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_cluster_api_fails_reads_and_documents() {
    let gateway = reading_from(|request| match request.method.as_str() {
        _ if request.url.path().contains("/search") => {
            (503, r#"{"detail":"no secondary storage"}"#.to_owned())
        }
        "POST" => (201, r#"{"documentId":"d","storeId":"aws"}"#.to_owned()),
        _ => (200, "another pod's document".to_owned()),
    })
    .await;
    verify(&format!("{} --run-process", target(&gateway)), "")
        .exits(1)
        .has("reads", "fail", "503: no secondary storage", "rest.reads_from")
        .has("document", "fail", "store `aws` did not return document d", "all replicas share")
        .has("completion", "pass", "", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn addresses_of_another_cluster_are_noticed() {
    let other = Process::embedded("").await;
    let gateway =
        Process::start(&[&format!("rest.reads_from={}", other.rest), "authentication.mode=none"])
            .await;
    verify(&format!("--address {} --rest-address {}", address(&gateway.grpc), other.rest), "")
        .exits(1)
        .has("rest", "fail", "different clusters", "--rest-address");
    verify(&target(&gateway), "").exits(1).has(
        "reads",
        "fail",
        "another cluster",
        "rest.reads_from",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_that_misses_the_process_only_warns() {
    let gateway = reading_from(|_| (200, r#"{"items":[]}"#.to_owned())).await;
    let mut command = beegate();
    command.args(["verify", "--run-process", "--timeout", "60s", "--wait", "3s"]);
    let (_, out, _) = run(command.args(target(&gateway).split(' ')));
    let search = out.lines().find(|line| line.starts_with("WARN  search"));
    assert!(search.is_some_and(|line| line.contains("rest.reads_from")), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_ends_the_run_after_its_cleanup() {
    // No search finds the process, so the run waits.
    let gateway = reading_from(|_| (200, r#"{"items":[]}"#.to_owned())).await;
    let mut command = beegate();
    command.args(["verify", "--run-process", "--timeout", "60s", "--wait", "600s"]);
    let mut running = Running::start(command.args(target(&gateway).split(' ')));
    running.out.until("PASS  deployment");
    signal(running.child.id(), "TERM");
    assert_eq!(running.ended().await, Some(1));
    let out = running.out.rest();
    assert!(out.contains("FAIL  run             interrupted"), "{out}");
    assert!(out.contains("PASS  cleanup         deleted"), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_step_is_reported_and_its_instances_are_cancelled() {
    let gateway = Process::embedded("[limits]\njob_streams = 1\nmax_queue_time = \"0s\"\n").await;
    let request = stream("other", "other");
    let _only_stream =
        gateway.client().await.stream_activated_jobs(request).await.expect("a stream");
    let verified = verify(&format!("{} --run-process", target(&gateway)), "");
    verified
        .exits(1)
        .has("message", "pass", "", "")
        .has("job-push", "fail", "limits.job_streams", "run again later")
        .has("completion", "skip", "", "")
        .has("cleanup", "pass", "deleted", "");
    assert_deleted(&gateway, &verified);
    assert!(
        search(&gateway, "process-instances").await.iter().all(|one| one["state"] == "TERMINATED")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn basic_credentials_work_over_tls() {
    let folder = Folder::new();
    let authority = certificates::Authority::new("test");
    let issued = authority.issue("gateway");
    let ca = folder.write("ca", &authority.certificate);
    let chain = folder.write("chain", &issued.chain);
    let key = folder.write("key", &issued.key);
    let tls = format!(
        "{{ enabled = true, certificate_chain_file = '{chain}', private_key_file = '{key}' }}"
    );
    let hash = RIGHT_HASH;
    let users = format!("[{{ name = 'demo', password_hash = '{hash}' }}]");
    let config = format!(
        "grpc.tls = {tls}\nrest.tls = {tls}\n[authentication]\nmode = 'basic'\nusers = {users}"
    );
    let gateway = Secured::start(&config);
    let target = gateway.ready(&format!("--tls --ca-file {ca} --user demo")).await;
    verify(&format!("{target} --run-process"), "right")
        .exits(0)
        .has("authentication", "pass", "rejected", "")
        .has("identity", "pass", "demo", "")
        .has("document", "pass", "", "");
    verify(&target, "wrong").exits(1).has("topology", "fail", "Unauthenticated", "--user");
    let address = format!("--address {}", gateway.grpc);
    verify(&format!("{address} --tls"), "").exits(2).has(
        "connection",
        "fail",
        "certificate",
        "--ca-file",
    );
    verify(&address, "").exits(2).has("connection", "fail", "", "--tls");
}

#[tokio::test(flavor = "multi_thread")]
async fn bearer_tokens_come_from_a_file_or_the_client_credentials_grant() {
    let signer = tokens::Signer::rsa("k1", tokens::RSA_1, "RS256");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let claims =
        json!({"iss": "https://id.test", "aud": "zeebe-api", "sub": "worker", "exp": now + 3600});
    let token = signer.token(&claims);
    let keys = tokens::jwks(&[&signer]);
    let granted = json!({"access_token": token}).to_string();
    let provider = mock(move |request| match str::from_utf8(&request.body).ok() {
        _ if request.url.path() == "/keys" => (200, keys.clone()),
        Some(
            "grant_type=client_credentials&client_id=worker&client_secret=right&audience=zeebe-api",
        ) => (200, granted.clone()),
        _ => (401, r#"{"error":"invalid_client"}"#.to_owned()),
    });
    let config = format!(
        "[authentication]\nmode = 'oidc'\nissuer = 'https://id.test'\njwks_url = '{provider}/keys'"
    );
    let gateway = Secured::start(&config);
    let oauth = format!("--client-id worker --audience zeebe-api --token-url {provider}/token");
    let target = gateway.ready(&oauth).await;
    verify(&target, "right").exits(0).has("identity", "pass", "worker", "");
    verify(&target, "wrong").exits(2).has(
        "credentials",
        "fail",
        "401: invalid_client",
        "--client-id",
    );

    // The variables of Camunda's clients, without any option.
    let mut command = beegate();
    command.envs([
        ("ZEEBE_ADDRESS", gateway.grpc.as_str()),
        ("CAMUNDA_CLIENT_ID", "worker"),
        ("CAMUNDA_CLIENT_SECRET", "right"),
        ("CAMUNDA_OAUTH_URL", &format!("{provider}/token")),
        ("CAMUNDA_TOKEN_AUDIENCE", "zeebe-api"),
    ]);
    let (code, out, err) = run(command.args(["instances", "--json", "--timeout", "60s"]));
    assert_eq!((code, out.as_str()), (0, "[]\n"), "{err}");

    let file = gateway.folder.write("token", &(token + "\n"));
    let target = target.replace(&oauth, &format!("--token-file {file}"));
    verify(&target, "").exits(0).has("identity", "pass", "worker", "");

    let old = json!({"iss": "https://id.test", "aud": ["a", "b"], "exp": 1_000_000_000});
    gateway.folder.write("token", &signer.token(&old));
    let shown = "issuer https://id.test and audience a, b, and expired at 2001-09-09T01:46:40Z";
    verify(&target, "").exits(1).has("topology", "fail", shown, "audience");

    let api = mock(|_| (503, String::new()));
    let config = format!("authentication.mode = 'cluster'\nrest.reads_from = ['{api}']");
    let Secured { grpc, rest, .. } = &Secured::start(&config);
    let verified = verify(&format!("--address {grpc} --rest-address {rest} --user demo"), "any");
    verified.exits(1).has("topology", "fail", "Unavailable", "rest.reads_from");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_continues_with_a_new_token() {
    let signer = tokens::Signer::rsa("k1", tokens::RSA_1, "RS256");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let grant = |audience| {
        let claims = json!({"iss": "https://id.test", "aud": audience, "sub": "w", "exp": now});
        json!({"access_token": signer.token(&claims)}).to_string()
    };
    // Only the second token is refused, so its use shows on a machine of any speed.
    let first = std::sync::Mutex::new(Some(grant("zeebe-api")));
    let second = grant("other");
    let keys = tokens::jwks(&[&signer]);
    let provider = mock(move |request| match request.url.path() {
        "/keys" => (200, keys.clone()),
        "/ready" => (200, first.lock().unwrap().clone().expect("unused")),
        _ => (200, first.lock().unwrap().take().unwrap_or(second.clone())),
    });
    let config = format!(
        "[authentication]\nmode = 'oidc'\nissuer = 'https://id.test'\nclock_skew = '1h'\n\
         audience = 'zeebe-api'\njwks_url = '{provider}/keys'"
    );
    let gateway = Secured::start(&config);
    let target = gateway.ready(&format!("--client-id w --token-url {provider}/ready")).await;
    let run = format!("{} --run-process", target.replace("/ready", "/token"));
    verify(&run, "right")
        .exits(1)
        .has("leaders", "pass", "", "")
        .has("document", "fail", "401", "");
}

#[test]
fn what_several_embedded_brokers_lack_is_skipped() {
    let dev = Dev::start(&["--brokers=3"]);
    Verified(0, dev.json("verify --run-process --wait 60s"))
        .has("reads", "skip", "no search", "")
        .has("variables", "skip", "no cluster variables", "")
        .has("user-tasks", "pass", "", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_with_several_tenants_uploads_to_the_named_one() {
    let user = format!("{{ name = 'demo', password_hash = '{RIGHT_HASH}', tenants = ['a', 'b'] }}");
    let gateway = Secured::start(&format!(
        "multi_tenancy.enabled = true\n[authentication]\nmode = 'basic'\nusers = [{user}]"
    ));
    let target = gateway.ready("--user demo --tenant a").await;
    let verified = verify(&format!("{target} --run-process"), "right");
    verified.exits(0).has("document", "warn", "read back and deleted", "SDKs");
}
