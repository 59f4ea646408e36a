//! What the gateway asks the cluster for the sake of access rules, and whom the answers serve.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use beegate::config::{AuthenticationMode, Config};
use beegate_model::{ClusterView, Millis};
use futures::future::join_all;
use harness::events::Events;
use harness::views::one_broker;
use serde_json::{Value, json};

use super::access::guarded;
use super::{Cluster, FOUND, prefixes, request};
use crate::fixture::Fixture;
use crate::http::Request;
use crate::setup::{DEMO, access_rules};

const ONLY_A: [&str; 2] = [
    "effect = 'allow', operations = ['start', 'deploy'], names = ['a-*']",
    "effect = 'deny', operations = ['start', 'deploy']",
];

/// A cluster in which a session's cookie is its user's name, and only `ann` may read definitions.
struct Scene {
    cluster: Cluster,
    fixture: Fixture,
    state: Rc<State>,
}

#[derive(Default)]
struct State {
    /// The path and the session of each lookup.
    asked: RefCell<Vec<String>>,
    /// The id of the process with the key 1. That with the key 2 is `a-blue`, of the tenant `blue`.
    first_id: Cell<&'static str>,
    /// How many more lookups of a definition get 404.
    lag: Cell<usize>,
    is_down: Cell<bool>,
}

fn response(status: u16, body: &Value) -> String {
    let body = body.to_string();
    let length = body.len();
    format!("HTTP/1.1 {status} \r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}")
}

impl State {
    fn respond(&self, request: &str) -> String {
        let session = request.split("camunda-session=").nth(1);
        let Some(user) = session.and_then(|rest| rest.split([';', '\r']).next()) else {
            return response(401, &json!({}));
        };
        if request.contains("x-forwarded-proto") {
            return FOUND.to_owned();
        }
        let path = request.split(' ').nth(1).expect("a path");
        self.asked.borrow_mut().push(format!("{path} {user}"));
        let definition = |key: &str, id: &str, tenant: &str| json!({"processDefinitionKey": key, "processDefinitionId": id, "tenantId": tenant});
        let lag = self.lag.replace(self.lag.get().saturating_sub(1));
        let (status, body) = match path.rsplit('/').next().expect("a segment") {
            _ if self.is_down.get() => (503, json!({})),
            _ if user == "expired" => (401, json!({})),
            "me" => (200, json!({"username": user, "groups": [format!("{user}-group")]})),
            _ if user != "ann" => (403, json!({})),
            "1" if lag == 0 => (200, definition("1", self.first_id.get(), "<default>")),
            "2" => (200, definition("2", "a-blue", "blue")),
            _ => (404, json!({})),
        };
        response(status, &body)
    }
}

fn view(version: &str) -> ClusterView {
    let mut view = one_broker(1, &harness::ports::address().to_string());
    version.clone_into(&mut view.brokers[0].version);
    view
}

impl Scene {
    async fn with(rules: &[&str], change: impl FnOnce(&mut Config)) -> Self {
        let state = Rc::new(State { first_id: "a-order".into(), ..State::default() });
        let shared = Rc::clone(&state);
        let cluster = Cluster::with(move |request| Some(shared.respond(request))).await;
        let mut config = guarded(&cluster);
        config.rest.forward_paths = prefixes(["/operate", "/v1"]);
        config.access = access_rules(rules);
        change(&mut config);
        Self { fixture: Fixture::detached(config, view("8.8.0")), cluster, state }
    }

    /// `passes` if the cluster gets the request, and otherwise the gateway's status and error.
    async fn verdict(&self, user: &str, request: Request) -> String {
        let before = self.cluster.count();
        let request = request.header("Cookie", &format!("camunda-session={user}"));
        let response = request.send(self.fixture.rest).await;
        if self.cluster.count() > before {
            return "passes".to_owned();
        }
        format!("{} {}", response.status, response.body)
    }

    async fn refuses(&self, user: &str, request: Request, text: &str) {
        let verdict = self.verdict(user, request).await;
        assert!(verdict.starts_with("403") && verdict.contains(text), "{user}: {verdict}");
    }

    /// The lookups since the last call.
    fn asked(&self) -> Vec<String> {
        self.state.asked.take()
    }

    fn replace_cluster(&self) {
        self.fixture.gateway.publish(ClusterView { replaced_at: Some(Millis(1)), ..view("8.8.0") });
    }
}

fn mode_cluster(config: &mut Config) {
    config.authentication.mode = AuthenticationMode::Cluster;
    config.authentication.users.clear();
    config.authentication.physical_tenants.clear();
}

fn creation(body: &Value) -> Request {
    request("POST /v2/process-instances").json(&body.to_string())
}

fn by_key(key: &str) -> Request {
    creation(&json!({"processDefinitionKey": key}))
}

#[actix_rt::test]
async fn a_rule_stops_only_the_sessions_that_it_names() {
    let rules = [
        "effect = 'deny', operations = ['start'], callers = ['team-*']",
        "effect = 'deny', operations = ['start'], groups = ['guest-group']",
    ];
    let scene = Scene::with(&rules, mode_cluster).await;
    assert_eq!(scene.verdict("ann", request("POST /v1/tasks/search")).await, "passes");
    assert_eq!(scene.asked(), [""; 0], "no rule concerns a search");
    for _ in 0..2 {
        assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
        scene.refuses("team-a", by_key("1"), "Access rule 1").await;
        scene.refuses("guest", by_key("1"), "Access rule 2").await;
    }
    let me = |user| format!("/v2/authentication/me {user}");
    assert_eq!(scene.asked(), ["ann", "team-a", "guest"].map(me));

    for tenant in ["a", "default"] {
        let other = request(&format!("POST /physical-tenants/{tenant}/v2/process-instances"));
        assert_eq!(scene.verdict("ann", other.json("{}")).await, "passes");
        assert_eq!(scene.asked(), [format!("/physical-tenants/{tenant}{}", me("ann"))]);
    }
    scene.replace_cluster();
    assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
    assert_eq!(scene.asked(), [me("ann")]);
}

#[actix_rt::test]
async fn a_session_that_the_cluster_does_not_confirm_stays_out() {
    let uncached = |config: &mut Config| {
        mode_cluster(config);
        config.authentication.cluster_cache = Duration::ZERO;
    };
    let scene = Scene::with(&["effect = 'deny', callers = ['team-*']"], uncached).await;
    assert!(scene.verdict("expired", by_key("1")).await.starts_with("401"));
    assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
    scene.state.is_down.set(true);
    scene.refuses("ann", by_key("1"), "/v2/authentication/me does not respond").await;
    scene.state.is_down.set(false);
    assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
}

#[actix_rt::test]
async fn a_session_has_a_name_and_groups_only_where_a_token_gets_them_from_the_cluster() {
    let by_name = "effect = 'deny', callers = ['u-123']";
    let by_group = "effect = 'deny', groups = ['contractors']";
    for rule in [by_name, by_group] {
        let scene = Scene::with(&[rule], |_| {}).await;
        scene.refuses("ann", by_key("1"), "`authentication.mode` is `cluster`").await;
        assert_eq!(scene.asked(), [""; 0]);
    }
    let with_claim = |config: &mut Config| {
        mode_cluster(config);
        config.authentication.groups_claim = "groups".parse().expect("a path");
    };
    let scene = Scene::with(&[by_group], with_claim).await;
    scene.refuses("ann", by_key("1"), "authentication.groups_claim").await;
    let scene = Scene::with(&[by_name], with_claim).await;
    assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
}

#[actix_rt::test]
async fn the_tenants_of_a_session_are_unknown_unless_the_cluster_lists_them() {
    let scene = Scene::with(&["effect = 'deny', tenants = ['blue']"], mode_cluster).await;
    scene.refuses("ann", request("POST /v1/tasks/search"), "need the call's tenants").await;
}

/// Two calls, and a third only after a second.
fn two_calls(config: &mut Config) {
    config.quotas.client.rate = 1;
    config.quotas.client.burst = 2;
}

#[actix_rt::test]
async fn a_refused_call_pays_for_its_lookup() {
    let of_session = ["effect = 'deny', callers = ['team-*']"];
    for (rules, user) in [(&ONLY_A[..], "bob"), (&of_session[..], "expired")] {
        let scene = Scene::with(rules, |config| {
            mode_cluster(config);
            two_calls(config);
        })
        .await;
        let verdicts = join_all((0..20).map(|_| scene.verdict(user, by_key("1")))).await;
        let admitted = verdicts.iter().filter(|it| !it.starts_with("429")).count();
        assert!(admitted < 10, "{verdicts:?}");
        assert_eq!(scene.asked().len(), admitted);
    }
}

#[actix_rt::test]
async fn a_call_that_runs_after_its_lookup_pays_once() {
    let scene = Scene::with(&ONLY_A, two_calls).await;
    for _ in 0..2 {
        assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
    }
}

#[actix_rt::test]
async fn a_refused_call_with_an_idempotency_key_pays_once() {
    let scene = Scene::with(&ONLY_A, two_calls).await;
    for key in ["1", "2"] {
        let request = by_key(key).header("Authorization", DEMO).header("Idempotency-Key", "k");
        let response = request.send(scene.fixture.rest).await;
        assert_eq!(response.status, 403, "{response:?}");
    }
}

#[actix_rt::test]
async fn an_outage_is_logged_once_for_all_keys() {
    let events = Events::capture();
    let scene = Scene::with(&ONLY_A, |_| {}).await;
    scene.state.is_down.set(true);
    for key in ["1", "2", "3"] {
        scene.refuses("ann", by_key(key), "does not respond").await;
    }
    let logged = events.with(&format!("_failed address={} ", scene.cluster.base()));
    assert!(
        logged.len() == 1 && logged[0].contains("event=definition_lookup_failed"),
        "{logged:?}"
    );
}

#[actix_rt::test]
async fn a_deletion_waits_only_briefly_for_a_key_that_may_be_no_process() {
    let scene = Scene::with(&ONLY_A, |_| {}).await;
    scene.refuses("ann", request("POST /v2/resources/3/deletion"), "the resource's id").await;
    assert_eq!(scene.asked().len(), 4);
}

#[actix_rt::test]
async fn the_name_of_a_key_serves_only_its_caller_tenant_and_installation() {
    let scene = Scene::with(&ONLY_A, |_| {}).await;
    for request in [
        by_key("1"),
        creation(&json!({"processDefinitionKey": 1})),
        request("PATCH /v1/internal/processes/1/start"),
        request("DELETE /operate/api/processes/1"),
        request("POST /v2/resources/1/deletion"),
    ] {
        let path = request.path.clone();
        assert_eq!(scene.verdict("ann", request).await, "passes", "{path}");
    }
    assert_eq!(scene.asked(), ["/v2/process-definitions/1 ann"]);
    scene.refuses("bob", by_key("1"), "READ_PROCESS_DEFINITION").await;
    assert_eq!(scene.asked(), ["/v2/process-definitions/1 bob"]);
    for request in [
        by_key("01"),
        creation(&json!({"processDefinitionKey": "1", "processDefinitionId": "b-order"})),
        request("DELETE /operate/api/decisions/1"),
        request("POST /physical-tenants/a/v2/resources/1/deletion"),
    ] {
        scene.refuses("ann", request, "Access rule 2").await;
    }

    let in_blue = creation(&json!({"processDefinitionKey": "2", "tenantId": "blue"}));
    assert_eq!(scene.verdict("ann", in_blue).await, "passes");
    scene.refuses("ann", by_key("2"), "no such process").await;

    scene.state.first_id.set("b-secret");
    scene.replace_cluster();
    for request in [by_key("1"), request("POST /v2/resources/1/deletion")] {
        let verdict = scene.verdict("ann", request).await;
        assert!(verdict.starts_with("403") && !verdict.contains("b-secret"), "{verdict}");
    }
}

#[actix_rt::test]
async fn a_miss_is_repeated_and_never_kept_and_an_error_names_what_is_missing() {
    let scene = Scene::with(&ONLY_A, |_| {}).await;
    scene.fixture.gateway.publish(view("8.7.0"));
    scene.refuses("ann", by_key("1"), "only from Camunda 8.8").await;
    assert_eq!(scene.asked(), [""; 0]);
    scene.fixture.gateway.publish(view("8.8.0"));
    scene.state.is_down.set(true);
    scene.refuses("ann", by_key("1"), "does not respond").await;
    scene.state.is_down.set(false);
    scene.state.lag.set(8);
    scene.refuses("ann", by_key("1"), "no such process").await;
    assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
}

#[actix_rt::test]
async fn a_key_is_looked_up_only_as_far_as_a_rule_needs_its_name() {
    let others = "effect = 'deny', operations = ['start'], names = ['b-*'], tenants = ['blue']";
    let scene = Scene::with(&[others, ONLY_A[0]], |_| {}).await;
    assert_eq!(scene.verdict("ann", by_key("1")).await, "passes");
    assert_eq!(scene.asked(), [""; 0]);

    let scene =
        Scene::with(&["effect = 'report', operations = ['start'], names = ['b-*']"], |_| {}).await;
    assert_eq!(scene.verdict("ann", by_key("3")).await, "passes");
    assert!(scene.asked().len() <= 1, "a report does not wait for the API to catch up");
}

#[actix_rt::test]
async fn a_command_for_the_brokers_is_looked_up_with_its_own_header() {
    let asked = Rc::new(RefCell::new(Vec::new()));
    let log = Rc::clone(&asked);
    let cluster = Cluster::with(move |request| {
        log.borrow_mut().push(request.to_owned());
        let definition = json!({"processDefinitionKey": "1", "processDefinitionId": "b-order"});
        Some(response(200, &definition))
    })
    .await;
    let config = Config { access: access_rules(&ONLY_A), ..guarded(&cluster) };
    let fixture = Fixture::detached(config, view("8.8.0"));
    let refused = by_key("1").header("Authorization", DEMO).send(fixture.rest).await;
    assert_eq!(refused.json()["detail"], "Access rule 2 denies the operation 'start'");
    let lookup = asked.take().into_iter().find(|it| it.contains("/v2/process-definitions/1 "));
    assert!(lookup.expect("a lookup").contains(&DEMO.to_lowercase()));
}
