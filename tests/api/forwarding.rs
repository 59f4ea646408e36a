//! Forwarding to the cluster's REST API, which is a mock here.

mod access;
mod failover;
mod routes;
mod streaming;

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use beegate::api::lifecycle::Lifecycle;
use beegate::config::{AuthenticationMode, Config};
use harness::soon;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::http::{Request, Response};
use crate::rest::config;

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
        let (log, respond) = (Rc::clone(&requests), Rc::new(respond));
        actix_rt::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let (log, respond) = (Rc::clone(&log), Rc::clone(&respond));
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
async fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let (mut received, mut chunk) = (String::new(), [0; 4096]);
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
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let length: usize = length.map_or(0, |length| length.parse().expect("a number"));
    let mut rest = stream.take((length - body.len()) as u64);
    rest.read_to_string(&mut request).await.expect("a body");
    request
}

fn forwarding_to(addresses: &[String]) -> Config {
    let mut config = config();
    config.authentication.mode = AuthenticationMode::None;
    config.rest.reads_from = addresses.to_vec();
    config
}

fn prefixes<const N: usize>(paths: [&str; N]) -> Vec<beegate::config::BasePath> {
    paths.map(|path| path.to_owned().try_into().expect("a path")).into()
}

/// Runs a test on a runtime that the mocks and the gateway share.
fn run(test: impl Future<Output = ()>) {
    actix_rt::System::new().block_on(test);
}

/// Sends one request to a new gateway.
async fn send(config: Config, request: Request) -> Response {
    with_gateway(config, async |to| request.send(to).await).await
}

async fn with_gateway<T>(config: Config, test: impl AsyncFnOnce(SocketAddr) -> T) -> T {
    with_lifecycle(config, Lifecycle::default(), test).await
}

async fn with_lifecycle<T>(
    config: Config,
    lifecycle: Lifecycle,
    test: impl AsyncFnOnce(SocketAddr) -> T,
) -> T {
    config.validate().expect("a valid configuration");
    let authenticator = beegate::auth::Authenticator::start(&config).expect("starts");
    let (gateway, shutdown) = crate::rest::gateway(&config, beegate::model::ClusterView::default());
    let listening = beegate::api::http::serve_guarded(&config, gateway, authenticator, lifecycle);
    let listening = listening.expect("listens");
    let (address, handle) = (listening.addresses[0], listening.server.handle());
    actix_rt::spawn(listening.server);
    let result = test(address).await;
    handle.stop(false).await;
    shutdown.stop(Duration::ZERO).await;
    result
}

fn search() -> Request {
    Request::new("POST", SEARCH).json(r#"{"filter":{}}"#)
}

/// A request from a line such as `GET /v2/topology`.
fn request(line: &str) -> Request {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    Request::new(method, path)
}
