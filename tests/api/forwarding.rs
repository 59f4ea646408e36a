//! Forwarding to the cluster's REST API, which is a mock here.

mod access;
mod addresses;
mod failover;
mod lookups;
mod messages;
mod outages;
mod refused_uploads;
mod reloads;
mod routes;
mod rules;
mod stalls;
mod streaming;
mod usage;

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;

use beegate::config::{AuthenticationMode, Config, ReadsApi};
use harness::soon;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use crate::setup::config;

const SEARCH: &str = "/v2/process-instances/search";
const FOUND: &str = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nSet-Cookie: a=b\r\n\
                     Keep-Alive: timeout=9\r\nAccess-Control-Allow-Origin: *\r\n\
                     Connection: close\r\nContent-Length: 12\r\n\r\n{\"items\":[]}";

/// A server that handles one request per connection.
struct Cluster {
    address: SocketAddr,
    /// The requests that it received, in lower case, without the gateway's probes.
    requests: Rc<RefCell<Vec<String>>>,
}

impl Cluster {
    /// Always sends `response`.
    async fn start(response: &'static str) -> Self {
        Self::with(move |_| Some(response.to_owned())).await
    }

    /// Sends what `respond` returns for the lower-case request, and hangs on `None`.
    async fn with(respond: impl Fn(&str) -> Option<String> + 'static) -> Self {
        let (listener, address) = listen().await;
        let requests = Rc::new(RefCell::new(Vec::new()));
        let log = Rc::clone(&requests);
        let respond = Rc::new(respond);
        actix_rt::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let log = Rc::clone(&log);
                let respond = Rc::clone(&respond);
                actix_rt::spawn(async move {
                    let request = read_request(&mut stream).await.to_lowercase();
                    if request.contains("x-forwarded-proto") {
                        log.borrow_mut().push(request.clone());
                    }
                    match respond(&request) {
                        Some(response) => {
                            stream.write_all(response.as_bytes()).await.expect("writes")
                        }
                        None => std::future::pending().await,
                    }
                });
            }
        });
        Self { address, requests }
    }

    fn base(&self) -> String {
        format!("http://{}", self.address)
    }

    fn count(&self) -> usize {
        self.requests.borrow().len()
    }

    fn last(&self) -> String {
        self.requests.borrow().last().cloned().expect("a forwarded request")
    }
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind(harness::ports::address()).await.expect("a port");
    let address = listener.local_addr().expect("bound");
    (listener, address)
}

/// Reads until the received text contains `end`.
async fn read_until(stream: &mut (impl AsyncRead + Unpin), end: &str) -> String {
    let mut received = String::new();
    let mut chunk = [0; 4096];
    while !received.contains(end) {
        let length = soon(stream.read(&mut chunk)).await.expect("reads");
        assert!(length > 0, "closed before {end:?}: {received}");
        received += std::str::from_utf8(&chunk[..length]).expect("UTF-8");
    }
    received
}

/// Reads one request with its body.
async fn read_request(stream: &mut TcpStream) -> String {
    let mut request = read_until(stream, "\r\n\r\n").await;
    let (head, body) = request.split_once("\r\n\r\n").expect("a head");
    if head.contains("transfer-encoding: chunked") {
        let is_complete = body.ends_with("0\r\n\r\n");
        return if is_complete {
            request
        } else {
            request + &read_until(stream, "0\r\n\r\n").await
        };
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let length: usize = length.map_or(0, |length| length.parse().expect("a number"));
    let mut rest = stream.take((length - body.len()) as u64);
    rest.read_to_string(&mut request).await.expect("a body");
    request
}

fn forwarding_to(addresses: &[String]) -> Config {
    let mut config = config();
    config.authentication.mode = AuthenticationMode::None;
    config.rest.reads_from = addresses.iter().map(|address| address.as_str().into()).collect();
    config
}

fn prefixes<const N: usize>(paths: [&str; N]) -> Vec<beegate::config::BasePath> {
    paths.map(|path| path.to_owned().try_into().expect("a path")).into()
}

fn gateway(config: Config) -> Fixture {
    config.validate().expect("a valid configuration");
    Fixture::without_brokers(config)
}

/// Sends one request to a new gateway.
async fn send(config: Config, request: Request) -> Response {
    let fixture = gateway(config);
    request.send(fixture.rest).await
}

/// Like [`send`]. If `is_embedded`, the gateway takes its only address for the embedded broker's.
async fn send_as(is_embedded: bool, mut config: Config, request: Request) -> Response {
    if !is_embedded {
        return send(config, request).await;
    }
    config.validate().expect("a valid configuration");
    let api = ReadsApi::Embedded(config.rest.reads_from.remove(0));
    let fixture = Fixture::reading(config, api, Default::default());
    request.send(fixture.rest).await
}

fn search() -> Request {
    Request::new("POST", SEARCH).json(r#"{"filter":{}}"#)
}

/// A request from a line such as `GET /v2/topology`.
fn request(line: &str) -> Request {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    Request::new(method, path)
}
