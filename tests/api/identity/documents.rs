//! The tenants of documents in the gateway's own store.

use beegate::config::AuthenticationMode;

use super::*;
use crate::http::upload;
use crate::setup::{DEMO, demo_user};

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
