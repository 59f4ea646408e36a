//! Tests of a gateway with a low limit on open files.

use std::process::Command;

use harness::raw::Raw;

use super::unread::{FILE_STORE, Stalled, connect, directory, get, upload};
use crate::dev_process::Dev;
use crate::process::beegate;

#[tokio::test]
async fn more_clients_are_served_than_the_soft_limit_allows() {
    const SOFT_LIMIT: usize = 128;
    let mut shell = Command::new("/bin/sh");
    shell.env_clear().args(["-c", &format!(r#"ulimit -Sn {SOFT_LIMIT} && exec "$0" "$@""#)]);
    shell.arg(beegate().get_program());
    let dev = Dev::of(shell.args(["dev", "--ephemeral", "--set", "rest.max_connection_idle=0s"]));
    let mut clients = Vec::new();
    for _ in 0..SOFT_LIMIT {
        let mut client = Raw::connect(dev.address("rest")).await;
        assert!(client.send(b"GET /v2/topology HTTP/1.1\r\nHost: localhost\r\n\r\n").await);
        assert!(client.read_some().await.starts_with(b"HTTP/1.1 200 "));
        clients.push(client);
    }
}

#[tokio::test]
async fn clients_leave_descriptors_for_probes_and_the_admin_port() {
    const LIMIT: usize = 256;
    let mut shell = Command::new("/bin/sh");
    shell.env_clear().args(["-c", &format!(r#"ulimit -n {LIMIT} && exec "$0" "$@""#)]);
    shell.arg(beegate().get_program());
    let dev = Dev::of(shell.args(["dev", "--ephemeral", "--set", "abuse.header_timeout=1h"]));
    harness::raise_file_limit();
    let mut silent = Vec::new();
    for port in ["rest", "grpc"] {
        for _ in 0..LIMIT {
            silent.push(Raw::connect(dev.address(port)).await);
        }
    }
    dev.process.err.until("event=file_limit_reached limit=256");
    for (port, path) in [("monitoring", "/ready"), ("admin", "/gateway")] {
        let response = harness::soon(harness::web::get(format!("{}{path}", dev.address(port))));
        assert_eq!(response.await.expect("responds").status(), 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_downloads_leave_descriptors_for_probes() {
    const LIMIT: usize = 256;
    let folder = tempfile::tempdir().expect("a folder");
    let mut shell = Command::new("/bin/sh");
    shell.env_clear().args(["-c", &format!(r#"ulimit -n {LIMIT} && exec "$0" "$@""#)]);
    shell.arg(beegate().get_program());
    let dev = Dev::of(shell.args([
        "dev",
        "--ephemeral",
        "--set",
        FILE_STORE,
        "--set",
        &directory(&folder),
    ]));
    upload(dev.address("rest"), 100_000).await;
    let mut downloads = Stalled::on(connect(dev.address("rest")).await).await;
    let mut statuses = Vec::new();
    for _ in 0..LIMIT {
        statuses.push(downloads.status(get("/v2/documents/a")).await);
    }
    // A late download may get the descriptor of something that has closed meanwhile.
    let count = |status| statuses.iter().filter(|it| **it == status).count();
    assert_eq!((statuses[0], count(200) + count(503)), (200, LIMIT));
    assert!(count(503) > LIMIT / 8, "{statuses:?}");
    let response = harness::soon(harness::web::get(format!("{}/ready", dev.address("monitoring"))));
    assert_eq!(response.await.expect("responds").status(), 200);
}
