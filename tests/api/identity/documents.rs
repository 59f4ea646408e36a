//! The tenants of documents in the gateway's own store.

use beegate::config::{AuthenticationMode, DocumentStore};
use harness::events::Events;

use super::cluster_api::current_user;
use super::*;
use crate::http::upload;
use crate::setup::{DEMO, demo_user};

#[tokio::test]
async fn the_log_warns_if_the_tenants_of_a_cluster_share_the_documents() {
    let events = Events::capture();
    let (fixture, _api) = guarded(|config, api| {
        config.rest.reads_from = vec![api.url.clone()];
        config.authentication.mode = AuthenticationMode::Cluster;
        config.documents.store = DocumentStore::InMemory;
        api.state.lock().unwrap().cluster.add(DEMO, current_user(Some("demo"), &["a"]));
    })
    .await;
    fixture.get_as("/v2/documents/d", DEMO).await;
    events.logged_with("WARN event=documents_shared", "set multi_tenancy.enabled").await;
}

#[tokio::test]
async fn the_hash_selects_among_documents_of_one_id_in_the_callers_tenants() {
    let mut config = config();
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![demo_user(&["a", "b"])];
    config.multi_tenancy.enabled = true;
    let fixture = Fixture::without_brokers(config);
    let download = async |hash: &str| {
        let request = Request::new("GET", &format!("/v2/documents/d?contentHash={hash}"));
        request.header("Authorization", DEMO).send(fixture.rest).await
    };
    for tenant in ["a", "b"] {
        let path = format!("/v2/documents?documentId=d&tenantId={tenant}");
        let request = upload(&path, "file", "a.txt", tenant).header("Authorization", DEMO);
        let reference = request.send(fixture.rest).await.json();
        assert_eq!(download(reference["contentHash"].as_str().expect("a hash")).await.body, tenant);
    }
    assert_eq!(download("0").await.status, 400);
}
