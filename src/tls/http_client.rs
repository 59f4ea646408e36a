//! The HTTP client for identity providers, collectors, exporters and the command line.

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{Client, ResponseFuture};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::ClientConfig;

/// How long an idle connection stays open: less than common servers allow.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// A pooled HTTP/1.1 client for `http` and `https` that does not follow redirects. Clones share
/// connections.
///
/// It is not generic, so that hyper's client is compiled once and not in each crate that uses it.
#[derive(Clone, Debug)]
pub struct HttpClient(Client<HttpsConnector<HttpConnector>, Full<Bytes>>);

impl HttpClient {
    /// Creates a client with these trust settings, usually from [`client`](crate::client).
    #[must_use]
    pub fn new(tls: ClientConfig, connect_timeout: Duration) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(connect_timeout));
        let https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .build(https.enable_http1().wrap_connector(tcp));
        Self(client)
    }

    /// Sends a request. The caller limits the time and the size of the response.
    pub fn request(&self, request: Request<Full<Bytes>>) -> ResponseFuture {
        self.0.request(request)
    }
}
