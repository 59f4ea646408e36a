//! Sends the spans of calls to a collector: OTLP over HTTP, as JSON.
//!
//! Journal → **otlp** → collector. A thread of its own gathers entries and sends them in batches.
//! Invariant: no call waits for it; what does not fit into its queue, or is not taken for a minute, is
//! counted and lost.

mod answer;
mod spans;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rand::RngExt as _;
use tokio::sync::mpsc::{self, Receiver, error::TryRecvError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use answer::{Verdict, pause, verdict};

use beegate_config as config;
use beegate_metrics::{Exposition, Kind, Source};
use beegate_request_log::{Entry, RequestLog};
use beegate_tls::{self as tls, TlsError};

/// Entries that wait to be sent.
const QUEUE: usize = 4096;
/// Entries in one request.
const BATCH: usize = 256;
/// How long entries are gathered.
const GATHER: Duration = Duration::from_secs(1);
/// How long the collector may take to answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long the same spans are sent again.
const PATIENCE: Duration = Duration::from_secs(60);
/// Largest answer that is read, in bytes.
const ANSWER_MAX: usize = 64 * 1024;

/// Why spans cannot be sent.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The endpoint is no address.
    #[error("`tracing.otlp_endpoint` = `{0}` is no http or https address")]
    Endpoint(String),
    /// A header cannot be sent.
    #[error("`tracing.otlp_headers` has `{0}`, which is no header")]
    Header(String),
    /// TLS cannot be set up.
    #[error("TLS: {0}")]
    Tls(#[from] TlsError),
    /// The thread cannot be started.
    #[error("cannot start the tracing thread: {0}")]
    Thread(#[from] io::Error),
}

#[derive(Debug, Default)]
struct Counts {
    sent: AtomicU64,
    lost: AtomicU64,
}

impl Source for Counts {
    fn expose(&self, out: &mut Exposition) {
        const SENT: &str = "beegate_traced_requests_sent_total";
        out.family(SENT, Kind::Counter, "Requests whose spans the collector took.");
        out.sample(SENT, &[], self.sent.load(Relaxed));
        const LOST: &str = "beegate_traced_requests_lost_total";
        out.family(LOST, Kind::Counter, "Requests whose spans found no room or were not taken.");
        out.sample(LOST, &[], self.lost.load(Relaxed));
    }
}

/// The running exporter.
#[derive(Debug)]
pub struct Exporter {
    stop: CancellationToken,
    thread: Option<JoinHandle<()>>,
}

type Pool = Client<HttpsConnector<HttpConnector>, Full<Bytes>>;

/// Sends spans of the request log's calls from now on.
///
/// # Errors
/// [`StartError`]; that the collector does not answer is none.
pub fn start(
    settings: &config::Tracing,
    request_log: &Arc<RequestLog>,
    metrics: &beegate_metrics::Registry,
) -> Result<Exporter, StartError> {
    let uri = address(&settings.otlp_endpoint)?;
    let pool = pool()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (queue, entries) = mpsc::channel::<Entry>(QUEUE);
    let stop = CancellationToken::new();
    let counts = Arc::new(Counts::default());
    metrics.add(Arc::<Counts>::clone(&counts));
    let (headers, resource) = (headers(settings)?, spans::resource(settings));
    let sending = Sending { pool, uri, headers, resource, counts, stopped: stop.clone() };
    let counts = Arc::clone(&sending.counts);
    let thread = std::thread::Builder::new()
        .name("otlp".to_owned())
        .spawn(move || runtime.block_on(sending.run(entries)))?;
    request_log.trace(settings, move |entry| {
        if queue.try_send(entry.clone()).is_err() {
            counts.lost.fetch_add(1, Relaxed);
        }
    });
    Ok(Exporter { stop, thread: Some(thread) })
}

impl Exporter {
    /// Sends what is queued, which takes at most the time of some requests, and ends.
    pub fn stop(mut self) {
        self.stop.cancel();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            log::error!("event=otlp_thread_panicked");
        }
    }
}

fn address(endpoint: &str) -> Result<Uri, StartError> {
    let wrong = || StartError::Endpoint(endpoint.to_owned());
    let uri: Uri =
        format!("{}/v1/traces", endpoint.trim_end_matches('/')).parse().map_err(|_| wrong())?;
    let usable = matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some();
    if usable { Ok(uri) } else { Err(wrong()) }
}

/// What every request to the collector carries.
fn headers(settings: &config::Tracing) -> Result<HeaderMap, StartError> {
    let header = |(name, value): (&str, String)| {
        let wrong = || StartError::Header(name.to_owned());
        let mut value = HeaderValue::try_from(value).map_err(|_| wrong())?;
        value.set_sensitive(true);
        Ok((HeaderName::try_from(name).map_err(|_| wrong())?, value))
    };
    let given = config::Tracing::pairs(&settings.otlp_headers).map(header);
    let mut headers: HeaderMap = given.collect::<Result<_, StartError>>()?;
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    Ok(headers)
}

/// Trusts the authorities of the system.
fn pool() -> Result<Pool, StartError> {
    let tls = tls::client("tracing.otlp_endpoint", "")?;
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(Some(TIMEOUT));
    let connector =
        HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();
    Ok(Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .build(connector.wrap_connector(tcp)))
}

struct Sending {
    pool: Pool,
    uri: Uri,
    headers: HeaderMap,
    resource: serde_json::Value,
    counts: Arc<Counts>,
    stopped: CancellationToken,
}

impl Sending {
    async fn run(self, mut entries: Receiver<Entry>) {
        while !self.stopped.is_cancelled() {
            let first = tokio::select! {
                first = entries.recv() => first,
                () = self.stopped.cancelled() => break,
            };
            let Some(first) = first else { return };
            self.wait(GATHER).await;
            self.send_queued(Some(first), &mut entries).await;
        }
        self.send_queued(None, &mut entries).await;
    }

    /// Waits so long, or until all is to end.
    async fn wait(&self, time: Duration) {
        let _sooner = tokio::time::timeout(time, self.stopped.cancelled()).await;
    }

    /// Sends what is queued now.
    async fn send_queued(&self, first: Option<Entry>, entries: &mut Receiver<Entry>) {
        let mut batch: Vec<Entry> = first.into_iter().collect();
        let mut left = QUEUE;
        loop {
            let next = entries.try_recv();
            let empty = matches!(next, Err(TryRecvError::Empty | TryRecvError::Disconnected));
            batch.extend(next);
            left -= 1;
            let last = empty || left == 0;
            if batch.len() >= BATCH || (last && !batch.is_empty()) {
                self.send(&std::mem::take(&mut batch)).await;
            }
            if last {
                return;
            }
        }
    }

    /// Sends a batch, and again as long as the collector may take it later.
    async fn send(&self, batch: &[Entry]) {
        let mut random = beegate_runtime::random::rng();
        let body = spans::export(&self.resource, batch, || random.random_range(1..=u64::MAX));
        let body = Bytes::from(body.to_string());
        let (began, requests) = (Instant::now(), batch.len() as u64);
        let mut attempt = 0;
        let failure = loop {
            let answer = tokio::time::timeout(TIMEOUT, self.post(body.clone())).await;
            let late = || Verdict::Again { after: None, because: "no answer in time".to_owned() };
            match answer.unwrap_or_else(|_elapsed| late()) {
                Verdict::Taken { rejected, because } => {
                    // A request has up to three spans, and is whole only with all of them.
                    let lost = rejected.min(requests);
                    self.counts.sent.fetch_add(requests - lost, Relaxed);
                    self.counts.lost.fetch_add(lost, Relaxed);
                    if rejected > 0 {
                        log::warn!("event=spans_rejected spans={rejected} cause=\"{because}\"");
                    }
                    return;
                }
                Verdict::Again { after, because } => {
                    let over = began.elapsed() >= PATIENCE || self.stopped.is_cancelled();
                    if over {
                        break because;
                    }
                    log::debug!("event=spans_sent_again attempt={attempt} cause=\"{because}\"");
                    self.wait(pause(attempt, after)).await;
                    attempt += 1;
                }
                Verdict::Lost(because) => break because,
            }
        };
        self.counts.lost.fetch_add(requests, Relaxed);
        log::warn!("event=spans_not_sent requests={requests} cause=\"{failure}\"");
    }

    async fn post(&self, body: Bytes) -> Verdict {
        let mut request = Request::new(Full::from(body));
        *request.method_mut() = http::Method::POST;
        *request.uri_mut() = self.uri.clone();
        request.headers_mut().clone_from(&self.headers);
        let again = |error: String| Verdict::Again { after: None, because: error };
        let response = match self.pool.request(request).await {
            Ok(response) => response,
            Err(error) => return again(error.to_string()),
        };
        let (head, body) = response.into_parts();
        // Read to its end, so that the connection can be used again.
        match Limited::new(body, ANSWER_MAX).collect().await {
            Ok(body) => verdict(head.status, &head.headers, &body.to_bytes()),
            Err(error) => again(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_is_that_of_traces() {
        for endpoint in ["http://collector:4318", "http://collector:4318/"] {
            assert_eq!(address(endpoint).unwrap(), "http://collector:4318/v1/traces");
        }
        for bad in ["collector:4318", "grpc://collector", "", "http://"] {
            assert!(address(bad).is_err(), "{bad}");
        }
    }
}
