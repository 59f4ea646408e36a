//! What a call has decided from the cluster's release still holds after it has waited for a leader.

use beegate::config::{AuthenticationMode, Config, Keys};
use beegate_api::grpc::proto as pb;
use beegate_model::{BrokerId, ClusterView};
use harness::mock::{self, Response as Reply};
use harness::{eventually, soon};
use serde_json::{Value, json};
use tonic::Code;

use crate::fields::cluster::Cluster;
use crate::fixture::refused;
use crate::http::{Request, Response, get};
use crate::setup::DEMO;

/// A cluster whose only broker has left, and can come back with any version.
struct Outage {
    cluster: Cluster,
    before: ClusterView,
}

impl Outage {
    /// `last_version` is `None` for a gateway that has not seen the broker yet.
    async fn start(last_version: Option<&str>, change: fn(&mut Config)) -> Self {
        let cluster = Cluster::start("8.6.0", |config| {
            config.broker.enabled = false;
            config.rest.keys = Keys::Auto;
            config.authentication.mode = AuthenticationMode::None;
            config.cluster.leader_wait = config.cluster.request_timeout;
            change(config);
        })
        .await;
        let before = ClusterView::clone(&cluster.fixture.gateway.view());
        let mut view = match last_version {
            Some(_) => harness::views::led_by(&[None; 3]),
            None => ClusterView::default(),
        };
        view.version = 2;
        view.last_version = last_version.map(str::to_owned);
        cluster.fixture.gateway.publish(view);
        Self { cluster, before }
    }

    /// Brings the broker back with `version`, once the call waits.
    async fn ends_during<T>(&self, version: &str, call: impl Future<Output = T>) -> T {
        let fixture = &self.cluster.fixture;
        let ending = async {
            eventually("the call waits", || {
                fixture.observed("dispatcher")["waiting_for_retry"] == 1
                    || fixture.observed("job-activation")["open"] == 1
                    || fixture.observed("job-streams")["clients"] == 1
            })
            .await;
            let mut view = ClusterView { version: 3, ..self.before.clone() };
            version.clone_into(&mut view.brokers[0].version);
            fixture.gateway.publish(view);
            fixture.gateway.announce_broker(BrokerId(0));
        };
        soon(async { tokio::join!(call, ending).0 }).await
    }

    async fn post(&self, version: &str, path: &str, body: &Value) -> Response {
        let request = Request::new("POST", path).header("Authorization", DEMO);
        let request = request.json(&body.to_string());
        self.ends_during(version, request.send(self.cluster.fixture.rest)).await
    }
}

fn poll(tenant: &str) -> Value {
    json!({"type": "t", "timeout": 1, "maxJobsToActivate": 1, "tenantIds": [tenant]})
}

fn creation(tenant: &str) -> Value {
    json!({"processDefinitionId": "p", "tenantId": tenant})
}

const POLLS: &str = "/v2/jobs/activation";
const CREATIONS: &str = "/v2/process-instances";

#[tokio::test]
async fn keys_have_the_type_of_the_release_that_responds() {
    for (last, version, is_string) in [
        (None, "8.7.0", true),
        (None, "8.6.0", false),
        (Some("8.6.0"), "8.7.0", true),
        (Some("8.7.0"), "8.6.0", false),
    ] {
        let outage = Outage::start(last, |_| ()).await;
        let key = match last {
            None => {
                outage.post(version, POLLS, &poll("a")).await.json()["jobs"][0]["jobKey"].take()
            }
            Some(_) => {
                outage.post(version, CREATIONS, &creation("a")).await.json()["processInstanceKey"]
                    .take()
            }
        };
        assert_eq!(
            (key.is_string(), key.is_number()),
            (is_string, !is_string),
            "{last:?} {version}"
        );
    }
}

#[tokio::test]
async fn a_field_reaches_no_older_leader_after_a_wait() {
    let mut leased = poll("a");
    leased["withLease"] = json!(true);
    let mut named = creation("a");
    named["tags"] = json!(["of-8-8"]);
    named["businessId"] = json!("of-8-9");
    for (last, path, body, version, refusal) in [
        (None, POLLS, &leased, "8.10.0", None),
        (None, POLLS, &leased, "8.9.0", Some("'withLease', but it needs brokers of version 8.10")),
        (Some("8.9.0"), CREATIONS, &named, "8.9.0", None),
        (
            Some("8.9.0"),
            CREATIONS,
            &named,
            "8.8.0",
            Some("'businessId', but it needs brokers of version 8.9"),
        ),
    ] {
        let outage = Outage::start(last, |_| ()).await;
        let response = outage.post(version, path, body).await;
        let commands = outage.cluster.take_commands();
        match refusal {
            None => assert_eq!((response.status, commands.len()), (200, 1), "{response:?}"),
            Some(field) => {
                let detail = format!("Expected to send a request with field {field} or newer");
                assert_eq!((response.status, commands.len()), (400, 0), "{response:?}");
                assert_eq!(response.json()["detail"], detail);
            }
        }
    }
}

#[tokio::test]
async fn a_stream_ends_if_the_first_brokers_lack_its_field() {
    for (version, is_supported) in [("8.10.0", true), ("8.9.0", false)] {
        let outage = Outage::start(None, |_| ()).await;
        outage.cluster.received.lock().unwrap().idle = true;
        let request = pb::StreamActivatedJobsRequest {
            r#type: "t".into(),
            timeout: 1,
            tenant_ids: vec!["a".into()],
            with_lease: true,
            ..Default::default()
        };
        let mut client = outage.cluster.fixture.client().await;
        let stream =
            async { client.stream_activated_jobs(request).await?.into_inner().message().await };
        let is_registered = || outage.cluster.received.lock().unwrap().has_stream;
        tokio::select! {
            ended = outage.ends_during(version, stream) => {
                assert!(!is_supported, "{ended:?}");
                assert_eq!(refused(ended).0, Code::InvalidArgument);
                assert_eq!(outage.cluster.take_commands().len(), 0);
            }
            () = eventually("the stream is registered", is_registered) => assert!(is_supported),
        }
    }
}

/// The cluster verifies callers, and lists only the tenant `a` for them.
fn with_cluster_users(config: &mut Config) {
    let api = mock::serve(|request| {
        if !request.headers.contains_key("authorization") {
            return Reply::new(401);
        }
        Reply::new(200).set_body_json(json!({"username": "demo", "tenants": [{"tenantId": "a"}]}))
    });
    config.rest.reads_from = vec![api.into()];
    config.multi_tenancy.open = false;
    config.authentication.mode = AuthenticationMode::Cluster;
}

#[tokio::test]
async fn an_unlisted_tenant_waits_for_a_leader_and_reaches_only_one_that_checks_it() {
    for (path, body, version, status) in [
        (CREATIONS, creation("b"), "8.8.0", 200),
        (CREATIONS, creation("b"), "8.7.0", 403),
        (CREATIONS, creation("a"), "8.7.0", 200),
        (POLLS, poll("b"), "8.7.0", 403),
        (POLLS, poll("a"), "8.7.0", 200),
    ] {
        let outage = Outage::start(Some("8.8.0"), with_cluster_users).await;
        let response = outage.post(version, path, &body).await;
        let sent = outage.cluster.take_commands().len();
        assert_eq!(
            (response.status, sent),
            (status, usize::from(status == 200)),
            "{body} {version}"
        );
    }
}

#[tokio::test]
async fn the_gateway_version_and_the_form_of_errors_outlast_the_brokers() {
    for (last, has_errors_of_8_8) in [("8.7.4", false), ("8.9.4", true)] {
        let outage = Outage::start(Some(last), |config| config.rest.reads_from.clear()).await;
        let rest = outage.cluster.fixture.rest;
        assert_eq!(get(rest, "/v2/topology").await.json()["gatewayVersion"], last);
        let error = Request::new("DELETE", "/v2/topology").send(rest).await.json();
        assert_eq!(error["title"].is_string(), has_errors_of_8_8, "{error}");
    }
}
