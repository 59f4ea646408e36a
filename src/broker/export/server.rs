//! The HTTP exporter, for OpenSearch or any other server.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, StatusCode};
use http_body_util::Full;

use super::failure::Failure;
use super::opensearch;
use super::progress::Exported;
use super::values::line;
use beegate_config::{HttpUrl, SecretUrl, UrlError};
use beegate_model::event;
use beegate_tls::{Egress, HttpClient};

/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of records per request.
const BATCH: usize = 1000;
/// Maximum size of a request with several records.
const BATCH_BYTES: usize = 8 << 20;
/// Maximum size of a response.
const RESPONSE_BYTES: usize = 16 << 20;

/// An HTTP export target.
pub struct Server {
    /// Built for the first request. A failed start drops its targets inside the broker's runtime,
    /// where dropping another runtime would panic.
    runtime: Option<tokio::runtime::Runtime>,
    client: HttpClient,
    url: SecretUrl,
    /// The path and query of `url`, where a webhook has its secret.
    secret_parts: Vec<String>,
    /// Whether it is OpenSearch or Elasticsearch.
    bulk: bool,
    /// The value types whose index template is installed.
    prepared: BTreeSet<String>,
    /// [`BATCH_BYTES`], or half of the smallest request that the server found too large.
    batch_bytes: usize,
    /// Records that the server can never accept, since the worker last took this count.
    pub skipped: u64,
}

impl Server {
    /// Creates the target for a URL.
    pub fn new(name: &str) -> Result<Self, String> {
        let bulk = name.strip_prefix("opensearch:");
        let url = bulk.unwrap_or(name).trim_end_matches('/').to_owned();
        let parsed = url.parse::<HttpUrl>().map_err(|error| match error {
            UrlError::Scheme => "it must start with file:, http:, https: or opensearch:".to_owned(),
            error => format!("it {error}"),
        })?;
        let client = HttpClient::trusting("SSL_CERT_FILE", "", TIMEOUT, Egress::Environment)
            .map_err(|error| error.to_string())?;
        let mut secret_parts = vec![parsed.uri.path().to_owned()];
        secret_parts.extend(parsed.uri.query().map(str::to_owned));
        secret_parts.retain(|part| part.len() > 1);
        Ok(Self {
            runtime: None,
            client,
            url: url.into(),
            secret_parts,
            bulk: bulk.is_some(),
            prepared: BTreeSet::new(),
            batch_bytes: BATCH_BYTES,
            skipped: 0,
        })
    }

    /// Sends as many records as fit into one request.
    pub fn export(&mut self, records: &[Exported]) -> Result<usize, Failure> {
        loop {
            let (body, count) = self.batch(records);
            let size = body.len();
            match self.post(&records[..count], body) {
                Ok(()) => return Ok(count),
                Err(Failure { status: Some(413), .. }) if count > 1 => {
                    self.batch_bytes = size / 2;
                }
                Err(failure) => return Err(failure),
            }
        }
    }

    /// Builds a request body from the first records, and returns their number too.
    fn batch(&self, records: &[Exported]) -> (String, usize) {
        let mut body = String::new();
        let mut count = 0;
        for exported in records.iter().take(BATCH) {
            let lines =
                if self.bulk { opensearch::lines(exported) } else { line(&exported.record) };
            if count > 0 && body.len() + lines.len() > self.batch_bytes {
                break;
            }
            body += &lines;
            count += 1;
        }
        (body, count)
    }

    fn post(&mut self, records: &[Exported], body: String) -> Result<(), Failure> {
        if !self.bulk {
            return self.send(Method::POST, "", body).map(drop);
        }
        let taken = self
            .prepare(records)
            .and_then(|()| self.send(Method::POST, "/_bulk", body))
            .and_then(|response| opensearch::refused(&response));
        if taken.is_err() {
            // A server that was down may have lost its templates.
            self.prepared.clear();
        }
        for cause in taken? {
            self.skipped += 1;
            event!(Warn, "record_refused", to = self.url.origin(), cause = quoted(cause));
        }
        Ok(())
    }

    /// Installs the index templates of these records, before their first document.
    fn prepare(&mut self, records: &[Exported]) -> Result<(), Failure> {
        for Exported { record, .. } in records {
            let value_type = record["valueType"].as_str().unwrap_or_default();
            if !self.prepared.contains(value_type) {
                let (path, template) = opensearch::template(value_type);
                self.send(Method::PUT, &path, template.to_string())?;
                self.prepared.insert(value_type.to_owned());
            }
        }
        Ok(())
    }

    fn send(&mut self, method: Method, path: &str, body: String) -> Result<Bytes, Failure> {
        let kind = if method == Method::PUT { "application/json" } else { "application/x-ndjson" };
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url.expose()))
            .header("content-type", kind)
            .body(Full::new(Bytes::from(body)))
            .map_err(|error| error.to_string())?;
        let runtime = match self.runtime.take() {
            Some(runtime) => runtime,
            None => tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(|error| error.to_string())?,
        };
        let runtime = self.runtime.insert(runtime);
        // The runtime stands still between requests, so it does not notice that the server has
        // closed an idle connection. Repeating is safe, because delivery is at least once.
        let response = self.client.request_repeatable(request);
        let response = runtime.block_on(self.client.read(response, TIMEOUT, RESPONSE_BYTES))?;
        let status = response.status();
        let body = response.into_body();
        if status.is_success() {
            return Ok(body);
        }
        Err(Failure { status: Some(status.as_u16()), cause: self.describe_error(status, &body) })
    }

    /// Describes an error response by its status and the start of its body.
    fn describe_error(&self, status: StatusCode, body: &Bytes) -> String {
        const TEXT: usize = 300;
        let mut text = String::from_utf8_lossy(body).into_owned();
        // Many servers quote the request, as in "Cannot POST /path".
        for part in &self.secret_parts {
            text = text.replace(part, "******");
        }
        let text: String = text.chars().filter(|c| !c.is_control()).take(TEXT).collect();
        format!("status {status} {}", text.replace('"', "'"))
    }
}
