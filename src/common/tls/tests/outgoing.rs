//! Calls to servers outside the cluster.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use tokio::task::JoinHandle;

use super::makers::*;
use super::*;
use crate::{Egress, HttpClient, Peer};

#[tokio::test]
async fn a_client_follows_its_file_and_resumes_no_session_of_a_removed_entry() {
    let old = valid();
    let new = valid();
    let folder = Folder::new(&old);
    let old_server = server(&old);
    let client = folder.trusting("chain.pem");
    let calls_old = || shake(client.clone(), old_server.clone(), Peer::Gateway).is_ok();
    assert!(calls_old());
    folder.put(&new);
    harness::eventually("the old server is refused", || !calls_old()).await;
    assert!(shake(client, server(&new), Peer::Gateway).is_ok());
}

#[tokio::test]
async fn an_http_client_explains_a_refusal_and_sends_credentials_only_to_a_trusted_server() {
    let issued = valid();
    let timeout = Duration::from_secs(90);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let config = server(&issued);
    let url = format!("https://Aladdin:open%20sesame@{}/", listener.local_addr().unwrap());
    let serving = std::thread::spawn(move || {
        let mut received = Vec::new();
        for socket in listener.incoming().take(2) {
            let connection = ServerConnection::new(config.clone()).unwrap();
            let mut stream = rustls::StreamOwned::new(connection, socket.unwrap());
            let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
            received.extend(lines.take_while(|line| !line.is_empty()));
            if !stream.conn.is_handshaking() {
                stream.write_all(b"HTTP/1.1 204 \r\n\r\n").unwrap();
            }
        }
        received
    });
    for (trusted, expected) in [(valid(), Err("its issuer with the_key)")), (issued, Ok(()))] {
        let folder = Folder::new(&trusted);
        let file = &folder.config.grpc.tls.certificate_chain_file;
        let client = HttpClient::trusting("the_key", file, timeout, Egress::Direct).unwrap();
        let request = http::Request::get(&url).body(Default::default()).unwrap();
        assert_outcome("GET", client.fetch(request, timeout, 0).await, expected);
    }
    let mut received = serving.join().unwrap();
    assert!(received.contains(&format!("user-agent: beegate/{}", env!("CARGO_PKG_VERSION"))));
    received.retain(|line| line.starts_with("authorization"));
    // The example of RFC 7617.
    assert_eq!(received, ["authorization: Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="]);
}

#[tokio::test]
async fn a_connection_that_a_gateway_is_about_to_close_is_not_used_again() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    // It closes each connection just when the second request arrives.
    std::thread::spawn(move || {
        for socket in listener.incoming().take(2).map(Result::unwrap) {
            let mut lines = BufReader::new(&socket).lines().map_while(Result::ok);
            lines.find(String::is_empty).expect("a request");
            (&socket).write_all(b"HTTP/1.1 204 \r\n\r\n").unwrap();
            lines.next();
        }
    });
    let folder = Folder::new(&valid());
    let timeout = Duration::from_secs(90);
    let tls = crate::client("the_key", &folder.config.grpc.tls.certificate_chain_file).unwrap();
    let client = HttpClient::new(tls, Peer::Gateway, timeout, Egress::Direct);
    for idle_seconds in [0, 4] {
        tokio::time::sleep(Duration::from_secs(idle_seconds)).await;
        let request = http::Request::get(&url).body(Default::default()).unwrap();
        assert_eq!(client.fetch(request, timeout, 0).await.unwrap().status(), 204);
    }
}

/// Far beyond every timeout of the client. It passes at once on a paused clock.
const HOUR: Duration = Duration::from_secs(3600);

/// Posts more than the sockets' buffers hold to a server that never reads. Returns the running
/// request and the server's socket, once the first bytes have arrived.
async fn post_to_hung_server(scheme: &str) -> (JoinHandle<bool>, tokio::net::TcpStream) {
    let listener = tokio::net::TcpListener::bind(harness::ports::address()).await.unwrap();
    let url = format!("{scheme}://{}/", listener.local_addr().unwrap());
    let folder = Folder::new(&valid());
    let tls = folder.trusting("chain.pem");
    let client = HttpClient::new(tls, Peer::Gateway, harness::TEST_TIMEOUT, Egress::Direct);
    let request = http::Request::post(url).body(vec![0; 32 << 20].into()).unwrap();
    let succeeds = tokio::spawn(async move { client.request(request).await.is_ok() });
    let (server, _) = harness::soon(listener.accept()).await.unwrap();
    harness::soon(server.peek(&mut [0])).await.unwrap();
    (succeeds, server)
}

#[tokio::test]
async fn the_connection_of_an_abandoned_request_is_reset_if_the_server_never_reads() {
    let (request, server) = post_to_hung_server("http").await;
    request.abort();
    tokio::time::pause();
    tokio::time::sleep(HOUR).await;
    tokio::time::resume();
    harness::eventually("the connection is reset", || server.take_error().unwrap().is_some()).await;
}

/// hyper continues a handshake in the background if its request finds a pooled connection first.
#[tokio::test]
async fn a_handshake_ends_without_a_timeout_of_the_caller() {
    let (request, _server) = post_to_hung_server("https").await;
    tokio::time::pause();
    let succeeded = tokio::time::timeout(HOUR, request).await.expect("the handshake ends");
    assert!(!succeeded.unwrap());
}
