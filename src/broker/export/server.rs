//! A server that takes records in requests: any, or OpenSearch.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;

use super::opensearch;
use super::progress::Exported;
use beegate_tls as tls;

/// How long a server may take for a request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Most records of one request.
const BATCH: usize = 1000;
/// Bytes of a request after which no further record is added.
const BATCH_BYTES: usize = 8 << 20;
/// Bytes of an answer that are read.
const ANSWER_BYTES: usize = 16 << 20;

/// The server.
pub struct Server {
    runtime: tokio::runtime::Runtime,
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    url: String,
    /// Whether it is OpenSearch or Elasticsearch.
    bulk: bool,
    /// Value types of which it knows how they are indexed.
    prepared: BTreeSet<String>,
}

impl Server {
    /// The one at this address.
    pub fn new(name: &str) -> Result<Self, String> {
        let bulk = name.strip_prefix("opensearch:");
        let url = bulk.unwrap_or(name).trim_end_matches('/').to_owned();
        if !url.starts_with("http://") && !url.starts_with("https://") {
            return Err("it begins with file:, http:, https: or opensearch:".to_owned());
        }
        let uri: http::Uri = url.parse().map_err(|error| format!("{error}"))?;
        if uri.host().is_none_or(str::is_empty) {
            return Err("it has no host".to_owned());
        }
        let tls = tls::client("broker.export_to", "").map_err(|error| error.to_string())?;
        let connector = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
        let client = Client::builder(TokioExecutor::new()).build(connector.enable_http1().build());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        Ok(Self { runtime, client, url, bulk: bulk.is_some(), prepared: BTreeSet::new() })
    }

    /// Hands over as many as one request may have.
    pub fn take(&mut self, records: &[Exported]) -> Result<usize, String> {
        if !self.bulk {
            let (body, count) = batch(records, |exported| format!("{}\n", exported.record));
            return self.ask(Method::POST, "", body).map(|_| count);
        }
        let (body, count) = batch(records, opensearch::lines);
        let taken = self
            .prepare(&records[..count])
            .and_then(|()| self.ask(Method::POST, "/_bulk", body))
            .and_then(|answer| opensearch::refused(&answer));
        if taken.is_err() {
            // Whoever was away may have forgotten it.
            self.prepared.clear();
        }
        for cause in taken? {
            log::warn!("event=record_refused to={} cause=\"{cause}\"", self.url);
        }
        Ok(count)
    }

    /// Says how the first records of their types are indexed, before they are there.
    fn prepare(&mut self, records: &[Exported]) -> Result<(), String> {
        for Exported { record, .. } in records {
            let value_type = record["valueType"].as_str().unwrap_or_default();
            if !self.prepared.contains(value_type) {
                let (path, template) = opensearch::template(value_type);
                self.ask(Method::PUT, &path, template.to_string())?;
                self.prepared.insert(value_type.to_owned());
            }
        }
        Ok(())
    }

    fn ask(&self, method: Method, path: &str, body: String) -> Result<Bytes, String> {
        let kind = if method == Method::PUT { "application/json" } else { "application/x-ndjson" };
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url))
            .header("content-type", kind)
            .body(Full::new(Bytes::from(body)))
            .map_err(|error| error.to_string())?;
        let answer = async {
            let answer = self.client.request(request).await.map_err(|error| causes(&error))?;
            let status = answer.status();
            let body = Limited::new(answer.into_body(), ANSWER_BYTES).collect().await;
            Ok::<_, String>((status, body.map_err(|error| error.to_string())?.to_bytes()))
        };
        let answer = self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, answer).await });
        let (status, body) = answer.map_err(|_| "no answer in time".to_owned())??;
        if status.is_success() { Ok(body) } else { Err(told(status, &body)) }
    }
}

/// The body of a request with the first of these records, and how many they are.
fn batch(records: &[Exported], line: impl Fn(&Exported) -> String) -> (String, usize) {
    let (mut body, mut count) = (String::new(), 0);
    for exported in records.iter().take(BATCH) {
        body += &line(exported);
        count += 1;
        if body.len() > BATCH_BYTES {
            break;
        }
    }
    (body, count)
}

/// The status, and the beginning of what is said about it.
fn told(status: StatusCode, body: &Bytes) -> String {
    const TEXT: usize = 300;
    let text = String::from_utf8_lossy(&body[..body.len().min(TEXT)]);
    let text: String = text.chars().filter(|c| !c.is_control()).collect();
    format!("status {status} {}", text.replace('"', "'"))
}

/// The client's own text only says that it failed.
fn causes(error: &dyn std::error::Error) -> String {
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    last.to_string()
}
