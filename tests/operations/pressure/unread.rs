//! HTTP/2 clients that never open their flow-control window share one budget, on every port.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use h2::client::SendRequest;
use harness::certificates::Authority;
use harness::process::{Process, address};
use harness::{soon, web};
use http::Request;
use prost::Message as _;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_rustls::TlsConnector;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;

pub(super) const FILE_STORE: &str = "documents.store=file";

/// A client that receives heads and answers pings, but takes no byte of a body.
pub(super) struct Stalled {
    sender: SendRequest<Bytes>,
    connection: JoinHandle<Result<(), h2::Error>>,
    responses: Vec<http::Response<h2::RecvStream>>,
}

impl Stalled {
    pub(super) async fn on(io: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Self {
        let opened = h2::client::Builder::new().initial_window_size(0).handshake(io).await;
        let (sender, connection) = opened.expect("HTTP/2");
        Self { sender, connection: tokio::spawn(connection), responses: Vec::new() }
    }

    /// Sends a request without a body, and keeps the response unread.
    pub(super) async fn status(&mut self, request: Request<()>) -> u16 {
        let mut sender = self.sender.clone().ready().await.expect("it is open");
        let (head, _) = sender.send_request(request, true).expect("sends");
        let response = soon(head).await.expect("it is open");
        self.responses.push_mut(response).status().as_u16()
    }

    /// Sends a request so many times, and waits for the heads of the responses.
    async fn send(&mut self, count: usize, request: &Request<()>, body: &Bytes) {
        for batch in vec![request; count].chunks(20) {
            let mut heads = Vec::new();
            for &request in batch {
                let mut sender = self.sender.clone().ready().await.expect("it is open");
                let (head, mut upload) =
                    sender.send_request(request.clone(), false).expect("sends");
                upload.send_data(body.clone(), true).expect("sends");
                heads.push(head);
            }
            for response in soon(try_join_all(heads)).await.expect("it is open") {
                assert_eq!(response.status(), 200, "{}", request.uri());
                self.responses.push(response);
            }
        }
    }
}

pub(super) async fn connect(url: &str) -> TcpStream {
    let socket = TcpStream::connect(address(url)).await.expect("connects");
    socket.set_nodelay(true).expect("an option");
    socket
}

pub(super) fn get(path: &str) -> Request<()> {
    Request::get(format!("http://localhost{path}")).body(()).expect("valid")
}

fn post(path: &str, media_type: &str) -> Request<()> {
    let request = Request::post(format!("http://localhost{path}"));
    request.header("content-type", media_type).body(()).expect("valid")
}

/// The setting of a document store in this folder.
pub(super) fn directory(folder: &tempfile::TempDir) -> String {
    format!("documents.directory={}", folder.path().join("documents").display())
}

/// Stores the document `a`.
pub(super) async fn upload(rest: &str, size: usize) {
    let document = reqwest::multipart::Part::bytes(vec![7; size]).file_name("a");
    let upload = web::client().post(format!("{rest}/v2/documents?documentId=a"));
    let upload = upload.multipart(reqwest::multipart::Form::new().part("file", document));
    upload.send().await.expect("a response").error_for_status().expect("stored");
}

/// A client whose downloads take 48,000 of the budget's 50,000 responses.
async fn nearly_fill(gateway: &Process) -> Stalled {
    upload(&gateway.rest, 16 << 10).await;
    let mut downloads = Stalled::on(connect(&gateway.rest).await).await;
    downloads.send(6_500, &get("/v2/documents/a"), &Bytes::new()).await;
    if cfg!(target_os = "linux") {
        let files = std::fs::read_dir(format!("/proc/{}/fd", gateway.pid())).expect("a list");
        assert!(files.count() < 1_000, "the downloads keep their files open");
    }
    assert!(!downloads.connection.is_finished());
    downloads
}

/// Only the client with the largest share is closed.
async fn expect_closed(gateway: &Process, largest: Stalled, other: &Stalled) {
    let line = gateway.logged("reason=http2_abuse").await;
    assert!(line.contains("frontend=rest"), "{line}");
    let _closed_or_reset = soon(largest.connection).await.expect("no panic");
    assert!(!other.connection.is_finished());
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_and_other_rest_responses_count_by_their_size() {
    let folder = tempfile::tempdir().expect("a folder");
    let gateway = Process::embedded_with("", &[FILE_STORE, &directory(&folder)]).await;
    let downloads = nearly_fill(&gateway).await;
    // The response repeats the id.
    let ping = json!({"jsonrpc": "2.0", "id": "a".repeat(100 << 10), "method": "ping"});
    let mut pings = Stalled::on(connect(&gateway.rest).await).await;
    pings.send(160, &post("/mcp/cluster", "application/json"), &ping.to_string().into()).await;
    expect_closed(&gateway, downloads, &pings).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_of_reflection_count_by_their_size() {
    let folder = tempfile::tempdir().expect("a folder");
    let gateway = Process::start(&[FILE_STORE, &directory(&folder), "grpc.reflection=true"]).await;
    let downloads = nearly_fill(&gateway).await;
    let symbol = MessageRequest::FileContainingSymbol("gateway_protocol.Gateway".to_owned());
    let message = ServerReflectionRequest { host: String::new(), message_request: Some(symbol) };
    let length = u32::try_from(message.encoded_len()).expect("small").to_be_bytes();
    let body = [&[0], &length[..], &message.encode_to_vec()].concat().into();
    let rpc = post("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "application/grpc");
    let mut reflection = Stalled::on(connect(&gateway.grpc).await).await;
    reflection.send(200, &rpc, &body).await;
    expect_closed(&gateway, downloads, &reflection).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_of_the_ports_for_operators_count_by_their_size() {
    let folder = tempfile::tempdir().expect("a folder");
    let authority = Authority::new("test");
    let issued = authority.issue("localhost");
    let setting = |key: &str, content: &str| {
        let file = folder.path().join(key);
        std::fs::write(&file, content).expect("written");
        format!("monitoring.tls.{key}={}", file.display())
    };
    let chain = setting("certificate_chain_file", &issued.chain);
    let key = setting("private_key_file", &issued.key);
    let settings = [FILE_STORE, &directory(&folder), "monitoring.tls.enabled=true", &chain, &key];
    let gateway = Process::start(&settings).await;
    let downloads = nearly_fill(&gateway).await;

    let mut roots = rustls::RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.certificate.as_bytes()).expect("PEM");
    roots.add(root).expect("an authority");
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let tls = rustls::ClientConfig::builder_with_provider(provider);
    let tls = tls.with_safe_default_protocol_versions().expect("versions");
    let tls = Arc::new(tls.with_root_certificates(roots).with_no_client_auth());
    let connector = TlsConnector::from(tls);
    let name = "localhost".try_into().expect("a name");
    let socket = connect(gateway.monitoring.trim_start_matches("https://")).await;
    let stream = connector.with_alpn(vec![b"h2".to_vec()]).connect(name, socket).await;
    let mut scrapes = Stalled::on(stream.expect("TLS")).await;
    scrapes.send(400, &get("/metrics"), &Bytes::new()).await;
    expect_closed(&gateway, downloads, &scrapes).await;
}
