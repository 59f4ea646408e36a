//! Authentication by client certificate, and failed handshakes.

use beegate::config::{AuthenticationMode, TenantRule};

use harness::eventually;

use super::*;

#[tokio::test]
async fn a_certificate_authenticates_on_both_frontends_and_maps_to_tenants() {
    let clients = Authority::new("clients");
    let certificate = clients.certificate.clone();
    let configure = move |config: &mut Config| {
        config.grpc.tls.client_certificates = ClientCertificates::Optional;
        config.rest.tls.client_certificates = ClientCertificates::Optional;
        fs::write(&config.grpc.tls.client_ca_file, certificate).expect("written");
        config.multi_tenancy.enabled = true;
        config.authentication.mode = AuthenticationMode::Certificate;
        config.authentication.tenant_mapping = vec![TenantRule {
            certificate: "spiffe://prod/worker".to_owned(),
            tenants: vec!["t1".to_owned()],
            ..TenantRule::default()
        }];
    };
    let fixture = secured(configure).await;
    let spiffe = rcgen::SanType::URI("spiffe://prod/worker".try_into().expect("ASCII"));
    let worker = clients.issue_with("x", |params| params.subject_alt_names = vec![spiffe]);
    let other = clients.issue_with("other", |_| {});
    let as_client = |identity: Option<&Issued>| Client::new(&fixture.authority, identity, &[b"h2"]);
    let publish = async |identity: Option<&Issued>| {
        let mut client = as_client(identity).grpc(fixture.grpc).await.expect("connects");
        let message = pb::PublishMessageRequest {
            name: "m".to_owned(),
            tenant_id: "t1".to_owned(),
            ..pb::PublishMessageRequest::default()
        };
        client.publish_message(message).await.map(|_| ()).map_err(|status| status.code())
    };
    assert_eq!(publish(Some(&worker)).await, Ok(()));
    assert_eq!(publish(Some(&other)).await, Err(tonic::Code::PermissionDenied));
    assert_eq!(publish(None).await, Err(tonic::Code::Unauthenticated));
    let me = async |identity: Option<&Issued>| {
        let path = "/v2/authentication/me";
        let response = as_client(identity).get(fixture.rest, path).await.expect("a response");
        let body: serde_json::Value = serde_json::from_slice(&response.body).expect("JSON");
        (response.status, body["username"].clone(), body["tenants"].clone())
    };
    let tenants = serde_json::json!([{"tenantId": "t1", "name": "t1", "description": null}]);
    assert_eq!(me(Some(&worker)).await, (200, "spiffe://prod/worker".into(), tenants));
    assert_eq!(me(Some(&other)).await, (200, "other".into(), serde_json::json!([])));
    assert_eq!(me(None).await.0, 401);
}

#[tokio::test]
async fn handshakes_that_fail_are_counted_on_every_port() {
    let events = harness::events::Events::capture();
    let clients = Authority::new("clients");
    let configure = move |config: &mut Config| {
        config.rest.tls.client_certificates = ClientCertificates::Required;
        fs::write(&config.rest.tls.client_ca_file, &clients.certificate).expect("written");
    };
    let fixture = secured(configure).await;
    let refused = |surface: &str, reason: &str| {
        let labels = format!("{{surface=\"{surface}\",reason=\"{reason}\"}}");
        fixture.metric(&format!("beegate_tls_handshakes_refused_total{labels}"))
    };
    let distrustful = Client::new(&Authority::new("other"), None, &[]);
    for (surface, at) in [
        ("grpc", fixture.grpc),
        ("rest", fixture.rest),
        ("admin", fixture.admin),
        ("monitoring", fixture.monitoring),
    ] {
        let series =
            format!("beegate_tls_certificate_expiry_timestamp_seconds{{surface=\"{surface}\"}}");
        let expiry = fixture.metric(&series).expect("a time");
        assert!(expiry > 1_700_000_000, "{surface} {expiry}");
        assert_eq!(refused(surface, "protocol"), Some(0), "{surface}");
        send_plaintext(at, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
        let counted = || refused(surface, "protocol") == Some(1);
        eventually(surface, counted).await;
        let event = format!("WARN event=tls_refused surface={surface} reason=protocol");
        events.logged(&format!("{event} peer=127.0.0.1:")).await;
        assert!(distrustful.connect(at).await.is_err());
        eventually(surface, || refused(surface, "alert") == Some(1)).await;
    }
    // A connection that closes without sending anything is not a failed handshake.
    drop(TcpStream::connect(fixture.rest).await.expect("connects"));
    let anonymous = Client::new(&fixture.authority, None, &[b"h2"]);
    assert!(anonymous.get(fixture.rest, "/v2/topology").await.is_err());
    let counted = || refused("rest", "client-certificate") == Some(1);
    eventually("a client without certificate", counted).await;
    assert_eq!(refused("rest", "connection"), Some(0));
}

#[tokio::test]
async fn a_revocation_closes_that_clients_connections_on_every_port() {
    let events = harness::events::Events::capture();
    let clients = Authority::new("clients");
    let fixture = secured(|Config { grpc, rest, monitoring, admin, .. }| {
        for tls in [&mut grpc.tls, &mut rest.tls, &mut monitoring.tls, &mut admin.tls] {
            tls.client_certificates = ClientCertificates::Required;
            tls.client_crl_file = tls.client_ca_file.replace("ca.pem", "crl.pem");
            tls.reload_interval = Duration::from_millis(20);
            fs::write(&tls.client_ca_file, &clients.certificate).expect("written");
            fs::write(&tls.client_crl_file, clients.revoked(&[])).expect("written");
        }
    })
    .await;
    // Returns the task of each connection, with the handle that keeps it open.
    let connect = async |name: &str, serial: u64| {
        let issued = clients.issue_with(name, |params| params.serial_number = Some(serial.into()));
        let client = Client::new(&fixture.authority, Some(&issued), &[b"h2"]);
        let mut connections = Vec::new();
        for at in [fixture.grpc, fixture.rest, fixture.admin, fixture.monitoring] {
            let io = TokioIo::new(client.connect(at).await.expect("a handshake"));
            let opened = http2::handshake(TokioExecutor::new(), io).await;
            let (mut sender, connection) = opened.expect("HTTP/2");
            let task = tokio::spawn(connection);
            sender.send_request(any_request()).await.expect("a response");
            connections.push((task, sender));
        }
        connections
    };
    let of_eve = connect("eve", 7).await;
    let of_ann = connect("ann", 8).await;
    fs::write(fixture.files.path().join("crl.pem"), clients.revoked(&[7])).expect("written");
    eventually("they are closed", || of_eve.iter().all(|(task, _)| task.is_finished())).await;
    for surface in ["grpc", "rest", "admin", "monitoring"] {
        let fields = format!(r#"surface={surface} name="eve" cause=revoked"#);
        events.logged(&format!("INFO event=tls_client_withdrawn {fields}")).await;
    }
    for (_, mut sender) in of_ann {
        sender.send_request(any_request()).await.expect("the connection is open");
    }
}

fn any_request() -> Request<Empty<Bytes>> {
    Request::get("https://localhost/none").body(Empty::new()).expect("a request")
}
