//! A client that repeats one request. Any unsuccessful response is an error.
//!
//! gRPC calls use h2 directly and send headers and message in one write, so that the gateway always
//! does the same work.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use harness::TEST_TIMEOUT;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderMap, HeaderValue};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use super::indexing;
use super::request::{Load, Request};
use super::security::{Credentials, Offer};
use super::stub::Stub;

/// The HTTP/2 receive window.
const WINDOW: u32 = 16 << 20;
/// The required headers, and a deadline, which Zeebe's clients set.
const GRPC_HEADERS: &[(&str, &str)] =
    &[("content-type", "application/grpc"), ("te", "trailers"), ("grpc-timeout", "10M")];
/// What Java's client sends besides the required headers.
const JAVA_GRPC_HEADERS: &[(&str, &str)] = &[
    ("user-agent", "camunda-client-java/8.9.0 grpc-java-netty/1.75.0"),
    ("grpc-accept-encoding", "gzip"),
];
const JAVA_REST_HEADERS: &[(&str, &str)] = &[
    ("accept", "application/json, application/problem+json"),
    ("accept-encoding", "gzip, deflate"),
    ("user-agent", "camunda-client-java/8.9.0"),
    ("connection", "keep-alive"),
];

/// The next idempotency key of any client.
static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

/// A server on loopback: a gateway, or something to compare it with.
pub struct Target {
    /// The gRPC port.
    pub grpc: u16,
    /// The REST port.
    pub rest: u16,
    /// The processes whose CPU time counts.
    pub pids: Vec<u32>,
    /// Present if clients use TLS and send a token.
    pub credentials: Option<Credentials>,
    /// Whether clients send the headers of Java's client, or only the required ones.
    pub sends_java_headers: bool,
    /// The broker that pushes jobs.
    pub stub: Option<Stub>,
}

/// A client with at most one call in flight. A clone shares its connection.
#[derive(Clone)]
pub struct Client {
    connection: Connection,
    request: Request,
    headers: HeaderMap,
    /// The header for each call's idempotency key, if it has one.
    key_header: Option<&'static str>,
}

#[derive(Clone)]
enum Connection {
    Grpc(h2::client::SendRequest<Bytes>),
    /// HTTP/1.1 has one call at a time, so clones wait for each other.
    Rest(Arc<Mutex<http1::SendRequest<Full<Bytes>>>>),
    /// The broker initiates the call, and a job stream receives the job.
    Push {
        stub: Stub,
        job_type: String,
    },
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

impl Client {
    /// Opens a new connection. If its task fails, the calls fail too.
    pub async fn connect(target: &Target, load: Load, request: Request) -> Result<Self> {
        Self::connect_for(target, load, &[request]).await
    }

    /// Opens a new connection, and makes these calls on it.
    pub async fn after_calls(target: &Target, load: Load, requests: &[Request]) -> Result<Self> {
        let mut client = Self::connect_for(target, load, requests).await?;
        for request in requests {
            client.request = request.clone();
            client.call().await?;
        }
        Ok(client)
    }

    async fn connect_for(target: &Target, load: Load, requests: &[Request]) -> Result<Self> {
        let request = requests.first().context("no request")?.clone();
        let mut headers = HeaderMap::new();
        if target.sends_java_headers {
            let java = if load.call.is_rest() { JAVA_REST_HEADERS } else { JAVA_GRPC_HEADERS };
            for &(name, value) in java {
                headers.insert(name, HeaderValue::from_static(value));
            }
        }
        if let Some(credentials) = &target.credentials {
            headers.insert(AUTHORIZATION, credentials.authorization.clone());
        }
        let key_header = if load.call.is_rest() { "idempotency-key" } else { "x-idempotency-key" };
        let key_header = load.has_keys.then_some(key_header);
        if load.call.is_rest() {
            let socket = TokioIo::new(dial(target, target.rest, b"http/1.1", load.offer).await?);
            let (sender, connection) = http1::handshake(socket).await?;
            tokio::spawn(connection);
            let connection = Connection::Rest(Arc::new(Mutex::new(sender)));
            return Ok(Self { connection, request, headers, key_header });
        }
        let mut http = h2::client::Builder::new();
        http.initial_window_size(WINDOW).initial_connection_window_size(WINDOW);
        let mut socket = dial(target, target.grpc, b"h2", load.offer).await?;
        if load.indexes_token {
            socket = with_indexing(socket, requests, &std::mem::take(&mut headers));
        }
        let (sender, connection) = http.handshake(socket).await?;
        tokio::spawn(connection);
        let client = Self { connection: Connection::Grpc(sender), request, headers, key_header };
        let Some(job_type) = client.request.pushed_type.clone() else { return Ok(client) };
        let mut stream = client.clone();
        tokio::spawn(async move { stream.exchange().await });
        let stub = target.stub.as_ref().context("only a gateway receives pushed jobs")?;
        let connection = Connection::Push { stub: stub.with_new_connection(), job_type };
        Ok(Self { connection, ..client })
    }

    /// Makes one call, checks its response, and returns the size of its body.
    pub async fn call(&mut self) -> Result<usize> {
        tokio::time::timeout(TEST_TIMEOUT, self.exchange()).await.context("no response")?
    }

    async fn exchange(&mut self) -> Result<usize> {
        let Request { uri, body, min_bytes, .. } = &self.request;
        let mut head = http::Request::post(uri);
        for (name, value) in &self.headers {
            head = head.header(name, value);
        }
        if let Some(name) = self.key_header {
            head = head.header(name, NEXT_KEY.fetch_add(1, Relaxed));
        }
        let received = match &mut self.connection {
            Connection::Grpc(sender) => rpc(sender.clone(), head, body.clone()).await?,
            Connection::Rest(sender) => post(&mut *sender.lock().await, head, body.clone()).await?,
            Connection::Push { stub, job_type } => return stub.push(job_type).await.map(|()| 0),
        };
        ensure!(received >= *min_bytes, "{uri} returned {received} bytes, expected {min_bytes}");
        Ok(received)
    }
}

async fn dial(
    target: &Target,
    port: u16,
    protocol: &[u8],
    offer: Offer,
) -> Result<Box<dyn Socket>> {
    let tcp = TcpStream::connect(("127.0.0.1", port)).await?;
    tcp.set_nodelay(true)?;
    Ok(match &target.credentials {
        Some(credentials) => Box::new(credentials.handshake(tcp, protocol, offer).await?),
        None => Box::new(tcp),
    })
}

/// Gives each call on this socket the same headers as [`rpc`] would, from HPACK's table.
fn with_indexing(
    socket: Box<dyn Socket>,
    requests: &[Request],
    own: &HeaderMap,
) -> Box<dyn Socket> {
    let paths = Vec::from_iter(requests.iter().map(|request| request.uri.path()));
    let mut headers: Vec<(&str, &[u8])> = vec![
        (":method", b"POST"),
        (":scheme", b"http"),
        (":authority", b"localhost"),
        (":path", paths[0].as_bytes()),
    ];
    headers.extend(own.iter().map(|(name, value)| (name.as_str(), value.as_bytes())));
    headers.extend(GRPC_HEADERS.iter().map(|(name, value)| (*name, value.as_bytes())));
    Box::new(indexing::relay(socket, &headers, &paths))
}

/// Sends a call, and returns the size of the response.
async fn rpc(
    sender: h2::client::SendRequest<Bytes>,
    mut head: http::request::Builder,
    message: Bytes,
) -> Result<usize> {
    for &(name, value) in GRPC_HEADERS {
        head = head.header(name, value);
    }
    let (response, mut sending) = sender.ready().await?.send_request(head.body(())?, false)?;
    // A server that rejects the headers may reset the stream, and its response has the reason.
    let sent = sending.send_data(message, true);
    let (head, mut body) = response.await?.into_parts();
    let mut received = 0;
    let end = if head.headers.contains_key("grpc-status") {
        head.headers
    } else {
        while let Some(data) = body.data().await.transpose()? {
            received += data.len();
            body.flow_control().release_capacity(data.len())?;
        }
        body.trailers().await?.unwrap_or_default()
    };
    let status = end.get("grpc-status").map_or(Ok("missing"), HeaderValue::to_str)?;
    ensure!(status == "0", "gRPC status {status}: {end:?}");
    sent?;
    Ok(received)
}

/// Sends a REST request and returns the size of the response.
async fn post(
    sender: &mut http1::SendRequest<Full<Bytes>>,
    head: http::request::Builder,
    json: Bytes,
) -> Result<usize> {
    let head = head.header(HOST, "localhost").header(CONTENT_TYPE, "application/json");
    sender.ready().await?;
    let (head, body) = sender.send_request(head.body(Full::new(json))?).await?.into_parts();
    let body = body.collect().await?;
    ensure!(head.status.is_success(), "HTTP {}: {:?}", head.status, body.to_bytes());
    Ok(bytes::Buf::remaining(&body.aggregate()))
}
