//! A proxy for the broker's monitoring port, which reads the broker's state before each purge.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::broker::Broker;
use super::coverage::Hits;
use super::diagnosis::{self, Extent};
use super::project::Project;
use super::warnings;
use crate::error::CallError;
use crate::output::warn;

const PURGE: &str = "/actuator/cluster/purge";
/// The largest request body, in bytes.
const BODY_MAX: usize = 1 << 20;

/// What a test suite has left on the broker so far.
pub(super) struct Observer<'a> {
    pub(super) hits: Hits<'a>,
    pub(super) warnings: BTreeSet<String>,
    /// The descriptions of what was open, as lines.
    pub(super) open: Vec<String>,
    purges: usize,
}

impl<'a> Observer<'a> {
    pub(super) fn new(project: &'a Project) -> Self {
        Self { hits: Hits::new(project), warnings: BTreeSet::new(), open: Vec::new(), purges: 0 }
    }

    /// Adds the broker's current state. `when` is its heading. An error must not fail the tests.
    pub(super) async fn look(&mut self, broker: &Broker, when: &str) {
        if let Err(error) = self.try_look(broker, when).await {
            warn(format!("the coverage is incomplete: {error}"));
        }
    }

    async fn try_look(&mut self, broker: &Broker, when: &str) -> Result<(), CallError> {
        if broker.needs_credentials().await {
            return Ok(());
        }
        broker.catch_up().await?;
        self.hits.collect(broker).await?;
        self.warnings.extend(warnings::of_gateways(broker).await?);
        let lines = diagnosis::describe(broker, Extent::Open, None).await?;
        if !lines.is_empty() {
            self.open.push(format!("\n{when}:"));
            self.open.extend(lines.iter().map(|line| format!("  {line}")));
        }
        Ok(())
    }
}

/// Serves until a connection cannot be accepted.
pub(super) async fn serve(
    listener: TcpListener,
    broker: &Broker,
    observer: &Mutex<Observer<'_>>,
) -> io::Error {
    let service = service_fn(|request| async move {
        Ok::<_, Infallible>(forward(request, broker, observer).await.unwrap_or_else(|error| {
            let mut response = Response::new(Full::from(error.to_string()));
            *response.status_mut() = StatusCode::BAD_GATEWAY;
            response
        }))
    });
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => {
                    connections.push(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
                }
                Err(error) => return error,
            },
            // How a connection ends matters only to its client.
            Some(_ended) = connections.next() => {}
        }
    }
}

async fn forward(
    request: Request<Incoming>,
    broker: &Broker,
    observer: &Mutex<Observer<'_>>,
) -> Result<Response<Full<Bytes>>, CallError> {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, BODY_MAX).collect().await;
    let body = body.map_err(|error| CallError::Failed(error.to_string()))?.to_bytes();
    // Held until the response, so that no state is read twice.
    let mut observer = observer.lock().await;
    if head.method == Method::POST && head.uri.path() == PURGE {
        observer.purges += 1;
        // A purge does not say which test has ended, but the suite's log has times.
        let time = jiff::ZonedDateTime::now().strftime("%T%.3f %Z").to_string();
        let when = format!("Left by the test that ended at {time} (purge {})", observer.purges);
        observer.look(broker, &when).await;
    }
    let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
    let url = format!("{}{path}", broker.addresses.monitoring);
    let mut upstream = Request::builder().method(head.method).uri(url);
    for (name, value) in &head.headers {
        upstream = upstream.header(name, value);
    }
    Ok(broker.client.http().await?.send(upstream, body).await?.map(Full::new))
}
