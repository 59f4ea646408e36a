//! The HTTP client for identity providers, collectors, exporters and the command line.

use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use http::header::{self, AUTHORIZATION, HeaderValue, PROXY_AUTHORIZATION};
use http::{Request, Response, Uri};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper_rustls::{HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::{self, Client, ResponseFuture};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::ClientConfig;
use tower::timeout::Timeout;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, service_fn};

use crate::client::client;
use crate::explain::{Peer, explain};
use crate::proxy::{Egress, Stream, is_plain};
use crate::tcp::tcp_connector;
use crate::user_agent::USER_AGENT;
use crate::watch::TlsError;
use beegate_config::HttpUrl;

/// How long an idle connection stays open: less than common servers allow.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a gateway, whose monitoring and admin ports close idle connections after about 5 s.
/// A request that is sent at that moment would fail.
const GATEWAY_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// How much longer than connecting a handshake or a stalled write may take. Both can outlive their
/// request. The caller's own timeout must come first.
const STALL_MARGIN: Duration = Duration::from_secs(30);

type Connector = BoxCloneSyncService<Uri, MaybeHttpsStream<Stream>, BoxError>;

/// A pooled HTTP/1.1 client for `http` and `https` that does not follow redirects. Clones share
/// connections.
///
/// It is not generic, so that hyper's client is compiled once and not in each crate that uses it.
#[derive(Clone, Debug)]
pub struct HttpClient {
    pool: Client<Connector, Full<Bytes>>,
    connector: Connector,
    egress: Egress,
    peer: Peer<'static>,
}

impl HttpClient {
    /// A client that trusts `ca_file`, which the setting `key` names, or the system's authorities.
    ///
    /// # Errors
    /// [`TlsError`] names the setting and the file.
    pub fn trusting(
        key: &'static str,
        ca_file: &str,
        connect_timeout: Duration,
        egress: Egress,
    ) -> Result<Self, TlsError> {
        Ok(Self::new(client(key, ca_file)?, Peer::Server(key), connect_timeout, egress))
    }

    /// A client of `peer` with these TLS settings.
    pub fn new(
        tls: ClientConfig,
        peer: Peer<'static>,
        connect_timeout: Duration,
        egress: Egress,
    ) -> Self {
        let mut tcp = tcp_connector();
        tcp.set_connect_timeout(Some(connect_timeout));
        let stall_timeout = connect_timeout.saturating_add(STALL_MARGIN);
        let connector = service_fn(move |target| egress.open(tcp.clone(), target, stall_timeout));
        let https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
        let https = Timeout::new(https.enable_http1().wrap_connector(connector), stall_timeout);
        let idle = if matches!(peer, Peer::Gateway) { GATEWAY_IDLE_TIMEOUT } else { IDLE_TIMEOUT };
        let connector = BoxCloneSyncService::new(https);
        let pool = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(idle)
            .build(connector.clone());
        Self { pool, connector, egress, peer }
    }

    /// The same client, with a new connection for each request.
    fn unpooled(&self) -> Self {
        let pool = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .build(self.connector.clone());
        Self { pool, ..self.clone() }
    }

    /// The explanation of a request's error, if TLS has caused it.
    pub fn explain(&self, error: &(dyn Error + 'static)) -> Option<String> {
        explain(error, self.peer)
    }

    /// Sends a request, with the credentials of its URL unless it has its own. The caller limits
    /// the time and the size of the response.
    pub fn request(&self, mut request: Request<Full<Bytes>>) -> ResponseFuture {
        request
            .headers_mut()
            .entry(header::USER_AGENT)
            .or_insert(HeaderValue::from_static(USER_AGENT));
        if let Ok(HttpUrl { uri, credentials: Some(basic) }) = request.uri().clone().try_into() {
            *request.uri_mut() = uri;
            request.headers_mut().entry(AUTHORIZATION).or_insert(basic);
        }
        // In a tunnel, this header would reach the server. The connector reports an invalid proxy.
        if is_plain(request.uri())
            && let Ok(Some(proxy)) = self.egress.proxy(request.uri())
            && let Some(credentials) = proxy.basic_auth()
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        self.pool.request(request)
    }

    /// Sends a request that may arrive twice, and repeats it once if its connection is lost.
    ///
    /// # Errors
    /// There is no response.
    pub async fn request_repeatable(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Incoming>, legacy::Error> {
        match self.request(request.clone()).await {
            // A proxy that reloads closes all pooled connections, so this takes a new one.
            Err(error) if !error.is_connect() => self.unpooled().request(request).await,
            result => result,
        }
    }

    /// Sends a request and reads a response of at most `bytes_max` within `timeout`.
    ///
    /// # Errors
    /// The root cause, without the URL, which may be a secret.
    pub async fn fetch(
        &self,
        request: Request<Full<Bytes>>,
        timeout: Duration,
        bytes_max: usize,
    ) -> Result<Response<Bytes>, String> {
        self.read(self.request(request), timeout, bytes_max).await
    }

    /// Awaits and reads a response of at most `bytes_max` within `timeout`.
    ///
    /// # Errors
    /// As [`Self::fetch`].
    pub async fn read(
        &self,
        response: impl Future<Output = Result<Response<Incoming>, legacy::Error>>,
        timeout: Duration,
        bytes_max: usize,
    ) -> Result<Response<Bytes>, String> {
        let exchange = async {
            let (head, body) = response.await?.into_parts();
            let body = Limited::new(body, bytes_max).collect().await?;
            Ok::<_, BoxError>(Response::from_parts(head, body.to_bytes()))
        };
        match tokio::time::timeout(timeout, exchange).await {
            Ok(response) => response
                .map_err(|error| self.explain(&*error).unwrap_or_else(|| root_cause(&*error))),
            Err(_elapsed) => Err(format!("no response within {} s", timeout.as_secs())),
        }
    }
}

fn root_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
