//! TLS between gateway and broker.

use beegate::net::{DialError, EndpointOptions};
use beegate::tls::ClusterTls;
use beegate::wire::Address;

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
        beegate::net::Endpoint::new("zeebe-cluster", Address::new("127.0.0.1", 1), options);
    endpoint.with_tls(tls).dial(address).await.map(drop)
}

#[tokio::test]
async fn gateway_and_broker_require_tls() {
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
    let foreign = tempfile::tempdir().expect("a folder");
    put(&foreign, &Authority::new("foreign").issue("gateway"));
    let view = fixture.gateway.view();
    let broker = view.brokers.first().expect("a broker");
    for address in [&broker.command_address, &broker.internal_address] {
        let address: Address = address.parse().expect("an address");
        dial(&address, Some(&fixture.files)).await.expect("a member of the cluster");
        let error = dial(&address, None).await.expect_err("no TLS");
        assert!(matches!(error, DialError::Closed { .. }), "{error}");
        let error = dial(&address, Some(&foreign)).await.expect_err("not trusted");
        assert!(matches!(error, DialError::Tls { .. }), "{error}");
    }
}
