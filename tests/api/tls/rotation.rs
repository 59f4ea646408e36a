//! Certificate rotation while clients are calling.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use super::*;
use harness::{Retry, eventually};

/// How often the files are replaced.
const ROTATIONS: usize = 5;

/// Calls over a single connection until `stop` is set.
async fn keep_calling(mut client: GatewayClient<Channel>, stop: Arc<AtomicBool>) -> u64 {
    let mut calls = 0;
    while !stop.load(Relaxed) {
        topology(&mut client).await.expect("an open connection outlives the certificate");
        calls += 1;
    }
    calls
}

/// Opens a connection for every call.
async fn keep_connecting(fixture: Arc<Secured>, stop: Arc<AtomicBool>, calls: Arc<AtomicU64>) {
    while !stop.load(Relaxed) {
        let grpc = Client::new(&fixture.authority, None, &[b"h2"]);
        let mut client = grpc.grpc(fixture.grpc).await.expect("connects while files change");
        topology(&mut client).await.expect("a response");
        let http = Client::new(&fixture.authority, None, &[]);
        let response = http.get(fixture.rest, "/v2/topology").await.expect("a response");
        assert_eq!(response.status, 200);
        calls.fetch_add(1, Relaxed);
    }
}

#[tokio::test]
async fn rotation_disturbs_no_call() {
    let fixture = secured(|Config { grpc, rest, monitoring, admin, .. }| {
        for tls in [&mut grpc.tls, &mut rest.tls, &mut monitoring.tls, &mut admin.tls] {
            tls.reload_interval = Duration::from_millis(20);
        }
    })
    .await;
    let fixture = Arc::new(fixture);
    let stop = Arc::new(AtomicBool::new(false));
    let calls = Arc::new(AtomicU64::new(0));
    let grpc = Client::new(&fixture.authority, None, &[b"h2"]);
    let mut old = Vec::new();
    for _ in 0..2 {
        let client = grpc.grpc(fixture.grpc).await.expect("connects");
        old.push(tokio::spawn(keep_calling(client, Arc::clone(&stop))));
    }
    let connecting =
        tokio::spawn(keep_connecting(Arc::clone(&fixture), Arc::clone(&stop), Arc::clone(&calls)));
    for rotation in 0..ROTATIONS {
        let next = fixture.authority.issue(&format!("gateway {rotation}"));
        put(&fixture.files, &next);
        for at in [fixture.grpc, fixture.rest, fixture.admin, fixture.monitoring] {
            let mut retry = Retry::default();
            while presented(&fixture, at).await != der(&next.chain) {
                retry.pause(&format!("{at} presents an old certificate")).await;
            }
        }
        let before = calls.load(Relaxed);
        eventually("calls continue", || calls.load(Relaxed) > before).await;
        let pair = fixture.authority.issue("half of a pair");
        fs::write(fixture.files.path().join("key.pem"), pair.key).expect("written");
    }
    stop.store(true, Relaxed);
    connecting.await.expect("no call failed");
    for old in old {
        assert!(old.await.expect("no call failed") > 0);
    }
}

/// The certificate presented to a new connection.
async fn presented(fixture: &Secured, at: SocketAddr) -> CertificateDer<'static> {
    let client = Client::new(&fixture.authority, None, &[]);
    let stream = client.connect(at).await.expect("a handshake");
    stream.get_ref().1.peer_certificates().expect("a certificate")[0].clone()
}
