//! Calls to servers outside the cluster.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use super::makers::*;
use super::*;
use crate::{Egress, HttpClient, Peer};

#[tokio::test]
async fn a_client_follows_its_file_and_resumes_no_session_of_a_removed_entry() {
    let (old, new) = (valid(), valid());
    let (folder, old_server) = (Folder::new(&old), server(&old));
    let client = folder.trusting("chain.pem");
    let calls_old = || shake(client.clone(), old_server.clone(), Peer::Gateway).is_ok();
    assert!(calls_old());
    folder.put(&new);
    harness::eventually("the old server is refused", || !calls_old()).await;
    assert!(shake(client, server(&new), Peer::Gateway).is_ok());
}

#[tokio::test]
async fn an_http_client_explains_a_refusal_and_sends_credentials_only_to_a_trusted_server() {
    let (issued, timeout) = (valid(), Duration::from_secs(90));
    let (listener, config) = (TcpListener::bind("127.0.0.1:0").unwrap(), server(&issued));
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
    let (folder, timeout) = (Folder::new(&valid()), Duration::from_secs(90));
    let tls = crate::client("the_key", &folder.config.grpc.tls.certificate_chain_file).unwrap();
    let client = HttpClient::new(tls, Peer::Gateway, timeout, Egress::Direct);
    for idle_seconds in [0, 4] {
        tokio::time::sleep(Duration::from_secs(idle_seconds)).await;
        let request = http::Request::get(&url).body(Default::default()).unwrap();
        assert_eq!(client.fetch(request, timeout, 0).await.unwrap().status(), 204);
    }
}
