//! An upstream that hangs keeps no connection, and one that is only slow loses none.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use beegate::config::Config;
use harness::{eventually, soon};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, repeat, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

use super::{SEARCH, forwarding_to, gateway, listen, read_until};
use crate::identity::provider::acceptor;

/// `rest.reads_timeout`. A write or a handshake may wait twice as long.
const TIMEOUT: Duration = Duration::from_secs(5);
/// A slow transfer takes this many steps, which together outlast the timeout of a write.
const STEPS: u64 = 110;
const STEP: Duration = Duration::from_millis(100);
/// More than the buffers between the gateway and its upstream hold.
const LENGTH: u64 = 16 << 20;
const DOCUMENTS: &str = "/v2/documents";

fn config(scheme: &str, upstream: SocketAddr) -> Config {
    let mut config = forwarding_to(&[format!("{scheme}://{upstream}")]);
    let authority = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys/test-only-ca.pem");
    config.rest.reads_ca_file = authority.display().to_string();
    config.rest.reads_timeout = TIMEOUT;
    config
}

/// Connects and sends the head of a request.
async fn post(to: SocketAddr, path: &str, length: u64) -> TcpStream {
    let mut client = TcpStream::connect(to).await.expect("connects");
    let head =
        format!("POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n");
    client.write_all(head.as_bytes()).await.expect("writes");
    client
}

/// Sends a body, and meanwhile reads the response up to `end`, which may come first.
async fn exchange(client: &mut TcpStream, length: u64, end: &str) -> String {
    let (mut reader, mut writer) = client.split();
    let body = vec![b' '; usize::try_from(length).expect("a length")];
    let upload = async {
        // The gateway may close without reading the rest. The response shows whether it was right.
        let _unread = writer.write_all(&body).await;
        std::future::pending().await
    };
    tokio::select! {
        response = read_until(&mut reader, end) => response,
        never = upload => never,
    }
}

async fn accept(listener: &TcpListener) -> TcpStream {
    soon(listener.accept()).await.expect("a connection").0
}

/// Waits without reading, because that would let the gateway finish its write.
async fn assert_reset(upstream: &TcpStream) {
    let is_reset = || upstream.take_error().expect("a socket").is_some();
    eventually("the gateway resets the connection", is_reset).await;
}

fn assert_timed_out(response: &str) {
    assert!(response.starts_with("HTTP/1.1 504"), "{response}");
    let detail = "The cluster's REST API did not respond within `rest.reads_timeout`, 5000 ms";
    assert!(response.contains(detail), "{response}");
}

#[actix_rt::test]
async fn an_unread_upload_gets_504_and_its_connection_is_reset() {
    let (listener, address) = listen().await;
    let fixture = gateway(config("http", address));
    let mut client = post(fixture.rest, DOCUMENTS, LENGTH).await;
    let (response, upstream) = tokio::join!(exchange(&mut client, LENGTH, "}"), accept(&listener));
    assert_timed_out(&response);
    assert!(response.contains("ms; the request may have been executed"), "{response}");
    assert_reset(&upstream).await;
}

#[actix_rt::test]
async fn an_unread_search_over_tls_gets_504_and_its_connection_is_reset() {
    let (listener, address) = listen().await;
    let mut config = config("https", address);
    // Up to this size a search is buffered.
    config.rest.max_body_size = usize::try_from(LENGTH).expect("a length");
    let fixture = gateway(config);
    let mut client = post(fixture.rest, SEARCH, LENGTH).await;
    let handshake = async { acceptor().accept(accept(&listener).await).await };
    let (response, upstream) = tokio::join!(exchange(&mut client, LENGTH, "}"), handshake);
    assert_timed_out(&response);
    assert_reset(upstream.expect("a handshake").get_ref().0).await;
}

#[actix_rt::test]
async fn the_connection_of_an_unread_upload_is_reset_after_its_client_has_left() {
    let (listener, address) = listen().await;
    let fixture = gateway(config("http", address));
    let mut client = post(fixture.rest, DOCUMENTS, 1 << 40).await;
    let upstream = accept(&listener).await;
    // It leaves once its upload has been stuck for a while.
    let chunk = vec![b' '; 1 << 16];
    while let Ok(written) = tokio::time::timeout(TIMEOUT / 2, client.write_all(&chunk)).await {
        written.expect("writes");
    }
    drop(client);
    assert_reset(&upstream).await;
}

#[actix_rt::test]
async fn a_slow_but_steady_upload_outlasts_the_timeout_of_a_write() {
    const PIECE: u64 = 256 << 10;
    let (listener, address) = listen().await;
    let fixture = gateway(config("http", address));
    // The surplus keeps the gateway's writes waiting until the last step.
    let length = STEPS * PIECE + LENGTH;
    let mut client = post(fixture.rest, DOCUMENTS, length).await;
    let cluster = async {
        let mut upstream = accept(&listener).await;
        let start = read_until(&mut upstream, "\r\n\r\n").await;
        let mut received = start.split_once("\r\n\r\n").expect("a head").1.len() as u64;
        for _ in 0..STEPS {
            sleep(STEP).await;
            received += discard(&mut upstream, PIECE).await;
        }
        received += discard(&mut upstream, length - received).await;
        assert_eq!(received, length);
        upstream.write_all(b"HTTP/1.1 201 \r\nContent-Length: 0\r\n\r\n").await.expect("writes");
    };
    let (response, ()) = tokio::join!(exchange(&mut client, length, "\r\n\r\n"), cluster);
    assert!(response.starts_with("HTTP/1.1 201"), "{response}");
}

/// Reads up to `length` bytes, and returns how many there were.
async fn discard(upstream: &mut TcpStream, length: u64) -> u64 {
    soon(copy(&mut upstream.take(length), &mut sink())).await.expect("reads")
}

/// Responds to an upload of `length` bytes, which it leaves unread, with one byte at each step.
async fn assert_slow_download_succeeds(length: u64) {
    let (listener, address) = listen().await;
    let fixture = gateway(config("http", address));
    let mut client = post(fixture.rest, DOCUMENTS, length).await;
    let cluster = async {
        let mut upstream = accept(&listener).await;
        read_until(&mut upstream, "\r\n\r\n").await;
        let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {STEPS}\r\n\r\n");
        upstream.write_all(head.as_bytes()).await.expect("writes");
        for _ in 0..STEPS {
            sleep(STEP).await;
            upstream.write_all(b"x").await.expect("writes");
        }
        upstream
    };
    let body = "x".repeat(usize::try_from(STEPS).expect("a length"));
    let (response, _upstream) = tokio::join!(exchange(&mut client, length, &body), cluster);
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}

#[actix_rt::test]
async fn a_slow_but_steady_download_outlasts_the_timeout_of_a_write() {
    assert_slow_download_succeeds(0).await;
}

#[actix_rt::test]
async fn a_steady_download_succeeds_although_its_upload_stays_unread() {
    assert_slow_download_succeeds(LENGTH).await;
}

#[actix_rt::test]
async fn the_connection_of_an_unread_upload_is_reset_after_its_response_has_stalled() {
    let (listener, address) = listen().await;
    let fixture = gateway(config("http", address));
    let mut client = post(fixture.rest, DOCUMENTS, LENGTH).await;
    let cluster = async {
        let mut upstream = accept(&listener).await;
        read_until(&mut upstream, "\r\n\r\n").await;
        upstream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{").await.expect("writes");
        assert_reset(&upstream).await;
    };
    // The gateway cuts the response off, so the upload may fail.
    let mut body = repeat(b' ').take(LENGTH);
    let (_cut_off, ()) = tokio::join!(soon(copy(&mut body, &mut client)), cluster);
}

#[actix_rt::test]
async fn a_handshake_that_no_request_awaits_any_longer_is_ended() {
    const EMPTY: &[u8] = b"HTTP/1.1 204 \r\n\r\n";
    let (listener, address) = listen().await;
    let fixture = gateway(config("https", address));
    let _first = post(fixture.rest, SEARCH, 0).await;
    let mut working = acceptor().accept(accept(&listener).await).await.expect("a handshake");
    read_until(&mut working, "\r\n\r\n").await;
    // The second search opens a connection, but then takes the one that becomes free.
    let mut second = post(fixture.rest, SEARCH, 0).await;
    let mut silent = accept(&listener).await;
    working.write_all(EMPTY).await.expect("writes");
    read_until(&mut working, "\r\n\r\n").await;
    working.write_all(EMPTY).await.expect("writes");
    assert!(read_until(&mut second, "\r\n").await.starts_with("HTTP/1.1 204"));
    soon(silent.read_to_end(&mut Vec::new())).await.expect("the gateway closes");
}
