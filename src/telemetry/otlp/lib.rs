//! Exports the spans of calls to a collector, using OTLP over HTTP with JSON.
//!
//! A dedicated thread receives entries from the request log and sends them in batches. Invariant:
//! no call waits for it. Entries that overflow its queue, or that the collector does not accept
//! within a minute, are counted and dropped.

mod response;
mod spans;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};
use http_body_util::Full;
use rand::RngExt as _;
use tokio::sync::mpsc::{self, Receiver, error::TryRecvError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use response::{Verdict, backoff, verdict};
use spans::Traced;

use beegate_config as config;
use beegate_metrics::{Exposition, Source};
use beegate_model::{Significance, event};
use beegate_request_log::RequestLog;
use beegate_runtime::subsystem::Subsystem;
use beegate_tls::{Egress, HttpClient, TlsError};

/// Capacity of the queue, in entries.
const QUEUE: usize = 4096;
/// Maximum entries per request.
const BATCH: usize = 256;
/// How long entries accumulate before a batch is sent.
const BATCH_DELAY: Duration = Duration::from_secs(1);
/// Timeout of one request to the collector.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a batch is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of a response body, in bytes.
const RESPONSE_MAX: usize = 64 * 1024;

/// Why the exporter cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The endpoint is not a valid URL.
    #[error("`tracing.otlp_endpoint` = `{0}` is not an http or https URL")]
    Endpoint(config::SecretUrl),
    /// A header is invalid.
    #[error("`tracing.otlp_headers` has `{0}`, which is not a valid header")]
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
        let help = "Requests whose spans the collector accepted.";
        out.counter("beegate_traced_requests_sent_total", help, self.sent.load(Relaxed));
        let help = "Requests whose spans were dropped or rejected.";
        out.counter("beegate_traced_requests_lost_total", help, self.lost.load(Relaxed));
    }
}

/// The running exporter.
#[derive(Debug)]
pub struct Exporter {
    stop: CancellationToken,
    thread: Option<JoinHandle<()>>,
}

/// Starts exporting the request log's sampled calls.
///
/// # Errors
/// [`StartError`]. An unreachable collector is not an error.
pub fn start(
    settings: &config::Tracing,
    request_log: &Arc<RequestLog>,
    metrics: &beegate_metrics::Registry,
) -> Result<Exporter, StartError> {
    let invalid = |_| StartError::Endpoint(settings.otlp_endpoint.clone());
    let config::HttpUrl { uri, credentials } = settings.url().map_err(invalid)?;
    let ca_file = if settings.uses_tls() { settings.otlp_ca_file.as_str() } else { "" };
    let pool = HttpClient::trusting("tracing.otlp_ca_file", ca_file, TIMEOUT, Egress::Environment)?;
    let (queue, entries) = mpsc::channel::<Traced>(QUEUE);
    let stop = CancellationToken::new();
    let counts = Arc::new(Counts::default());
    metrics.add(Arc::<Counts>::clone(&counts));
    let mut headers = headers(settings)?;
    let resource = spans::resource(settings);
    headers.extend(credentials.map(|basic| (AUTHORIZATION, basic)));
    let worker = Worker { pool, uri, headers, resource, counts, stopped: stop.clone() };
    let counts = Arc::clone(&worker.counts);
    // After the checks, because dropping a runtime inside the caller's would panic.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let thread = Subsystem::optional("the export of spans")
        .start_thread("otlp", move || runtime.block_on(worker.run(entries)))?;
    let send = move |traced| {
        if queue.try_send(traced).is_err() {
            counts.lost.fetch_add(1, Relaxed);
        }
    };
    let send_job = send.clone();
    request_log.trace_jobs(move |job| send_job(Traced::Job(job)));
    request_log.trace(settings, move |entry| send(Traced::Call(Box::new(entry.clone()))));
    Ok(Exporter { stop, thread: Some(thread) })
}

impl Exporter {
    /// Sends the queued entries without retries, then stops the thread.
    pub fn stop(mut self) {
        self.stop.cancel();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            event!(Error, "otlp_thread_panicked");
        }
    }
}

/// The headers of every request to the collector.
fn headers(settings: &config::Tracing) -> Result<HeaderMap, StartError> {
    let header = |(name, value): (&str, String)| {
        let invalid = || StartError::Header(name.to_owned());
        let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
        value.set_sensitive(true);
        Ok((HeaderName::try_from(name).map_err(|_| invalid())?, value))
    };
    let given = config::Tracing::pairs(&settings.otlp_headers).map(header);
    let mut headers: HeaderMap = given.collect::<Result<_, StartError>>()?;
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    Ok(headers)
}

struct Worker {
    pool: HttpClient,
    uri: Uri,
    headers: HeaderMap,
    resource: serde_json::Value,
    counts: Arc<Counts>,
    stopped: CancellationToken,
}

impl Worker {
    async fn run(self, entries: Receiver<Traced>) {
        // A collector that hangs would otherwise delay the exit by one timeout for each batch.
        let overdue = async {
            self.stopped.cancelled().await;
            tokio::time::sleep(TIMEOUT).await;
        };
        tokio::select! {
            () = self.export(entries) => {}
            () = overdue => event!(Warn, "spans_not_sent", cause = quoted("the gateway stops")),
        }
    }

    async fn export(&self, mut entries: Receiver<Traced>) {
        while !self.stopped.is_cancelled() {
            let first = tokio::select! {
                first = entries.recv() => first,
                () = self.stopped.cancelled() => break,
            };
            let Some(first) = first else { return };
            self.wait(BATCH_DELAY).await;
            self.send_queued(Some(first), &mut entries).await;
        }
        self.send_queued(None, &mut entries).await;
    }

    /// Sleeps, but returns early on shutdown.
    async fn wait(&self, time: Duration) {
        let _sooner = tokio::time::timeout(time, self.stopped.cancelled()).await;
    }

    /// Sends the entries that are queued now.
    async fn send_queued(&self, first: Option<Traced>, entries: &mut Receiver<Traced>) {
        let mut batch: Vec<Traced> = first.into_iter().collect();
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

    /// Sends a batch, retrying on transient failures.
    async fn send(&self, batch: &[Traced]) {
        let mut random = beegate_runtime::random::rng();
        let body = spans::export(&self.resource, batch, || random.random_range(1..=u64::MAX));
        let body = Bytes::from(body.to_string());
        let began = Instant::now();
        let requests = batch.len() as u64;
        let mut attempt = 0;
        let failure = loop {
            match self.post(body.clone()).await {
                Verdict::Accepted { rejected, reason } => {
                    // A request has up to three spans, and counts as lost if any is rejected.
                    let lost = rejected.min(requests);
                    self.counts.sent.fetch_add(requests - lost, Relaxed);
                    self.counts.lost.fetch_add(lost, Relaxed);
                    if rejected > 0 {
                        event!(Warn, "spans_rejected", spans = rejected, cause = quoted(reason));
                    }
                    return;
                }
                Verdict::Retry { after, reason } => {
                    let expired = began.elapsed() >= RETRY_TIMEOUT || self.stopped.is_cancelled();
                    if expired {
                        break reason;
                    }
                    event!(
                        Warn as Significance::Reminder,
                        "spans_sent_again",
                        attempt,
                        cause = quoted(reason)
                    );
                    self.wait(backoff(attempt, after)).await;
                    attempt += 1;
                }
                Verdict::Rejected(reason) => break reason,
            }
        };
        self.counts.lost.fetch_add(requests, Relaxed);
        event!(Warn, "spans_not_sent", requests, cause = quoted(failure));
    }

    async fn post(&self, body: Bytes) -> Verdict {
        let mut request = Request::new(Full::from(body));
        *request.method_mut() = http::Method::POST;
        *request.uri_mut() = self.uri.clone();
        request.headers_mut().clone_from(&self.headers);
        match self.pool.fetch(request, TIMEOUT, RESPONSE_MAX).await {
            Ok(response) => verdict(response.status(), response.headers(), response.body()),
            Err(reason) => Verdict::Retry { after: None, reason },
        }
    }
}
