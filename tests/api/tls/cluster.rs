//! TLS between gateway and broker.

use std::assert_matches;
use std::time::UNIX_EPOCH;

use beegate_net::{DialError, EndpointOptions};
use beegate_tls::ClusterTls;
use beegate_wire::Address;

use super::*;

/// Connects to `address` as a member, with TLS from these files or without TLS.
async fn dial(address: &Address, secured_by: Option<&tempfile::TempDir>) -> Result<(), DialError> {
    let tls = secured_by.map(|files| {
        let mut tls = config().cluster.tls;
        tls.enabled = true;
        tls.certificate_chain_file = files.path().join("chain.pem").display().to_string();
        tls.private_key_file = files.path().join("key.pem").display().to_string();
        ClusterTls::load(&tls).expect("loads").expect("enabled")
    });
    let options =
        EndpointOptions { connect_timeout: Duration::from_secs(10), frame_bytes_max: 1 << 20 };
    let endpoint =
        beegate_net::Endpoint::new("zeebe-cluster", Address::new("127.0.0.1", 1), options);
    endpoint.with_tls(tls).dial(address).await.map(drop)
}

#[tokio::test]
async fn gateway_and_broker_require_tls() {
    let events = harness::events::Events::capture();
    let secure = |config: &mut Config| config.cluster.tls.enabled = true;
    let fixture = secured(secure).await;
    let client = Client::new(&fixture.authority, None, &[b"h2"]);
    let mut client = client.grpc(fixture.grpc).await.expect("connects");
    let message = pb::PublishMessageRequest {
        name: "m".to_owned(),
        correlation_key: "k".to_owned(),
        ..Default::default()
    };
    client.publish_message(message).await.expect("the broker's response");
    let expiry =
        fixture.metric(r#"beegate_tls_certificate_expiry_timestamp_seconds{surface="cluster"}"#);
    assert!(expiry > Some(1_700_000_000), "{expiry:?}");
    let foreign = tempfile::tempdir().expect("a folder");
    put(&foreign, &Authority::new("foreign").issue("gateway"));
    let view = fixture.gateway.view();
    let broker = view.brokers.first().expect("a broker");
    for address in [&broker.command_address, &broker.internal_address] {
        let address: Address = address.parse().expect("an address");
        dial(&address, Some(&fixture.files)).await.expect("a member of the cluster");
        let error = dial(&address, None).await.expect_err("no TLS");
        assert_matches!(error, DialError::Closed { .. }, "{error}");
        let error = dial(&address, Some(&foreign)).await.expect_err("not trusted");
        assert_matches!(error, DialError::Tls { .. }, "{error}");
    }
    events.logged_with("WARN event=member_not_understood", "refuses beegate's certificate").await;
}

#[tokio::test]
async fn after_a_renewal_the_advice_is_to_restart_the_brokers() {
    let authority = Authority::new("authority");
    let files = tempfile::tempdir().expect("a folder");
    let now = rcgen::date_time_ymd(1970, 1, 1) + UNIX_EPOCH.elapsed().expect("after 1970");
    put(
        &files,
        &authority.issue_with("member", |it| it.not_after = now + Duration::from_hours(72)),
    );
    let fixture = Fixture::start(|config| {
        require_tls(config, &files);
        for port in [&mut config.grpc.tls, &mut config.rest.tls, &mut config.admin.tls] {
            port.enabled = false;
        }
        config.cluster.tls.enabled = true;
        // Like Camunda's brokers, this one keeps the files of its start.
        config.cluster.tls.reload_interval = Duration::ZERO;
    })
    .await;
    let admin = fixture.open_admin();
    let expect_advice = async |expected: &str| {
        let mut retry = Retry::default();
        loop {
            let report = crate::http::get(admin, "/problems").await.json();
            let problems = report["problems"].as_array().expect("a list").iter();
            let expiring = problems.filter(|problem| problem["kind"] == "certificate_expiring");
            let advice = Vec::from_iter(expiring.map(|problem| problem["next_step"].clone()));
            if advice == [expected] {
                return;
            }
            retry.pause(&format!("{advice:?} becomes {expected}")).await;
        }
    };
    expect_advice("Renew it. beegate loads the new files without a restart.").await;
    put(&files, &authority.issue("member"));
    fixture.gateway.cluster_tls().expect("TLS between members").reload();
    expect_advice("Restart the brokers. They read new certificates only at startup.").await;
}
