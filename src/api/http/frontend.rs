//! The state that the REST frontend shares between threads.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::header::HeaderMap;
use actix_web::web::Payload;
use bytes::Bytes;
use tokio::sync::Semaphore;

use super::documents::store::Store;
use super::endpoint::Endpoint;
use super::forward::{self, Forwarder};
use super::job_status::JobStatusSource;
use super::openapi;
use super::request::body::{self, BodyError};
use super::request::media;
use super::router::Router;
use super::transport::connection::Connection;
use super::transport::upload::DISCARDS_MAX;
use super::unknown_fields::UnknownFields;
use super::v2::ENDPOINTS;
use super::v2::disabled::DisabledApis;
use crate::call::lookups::Lookups;
use crate::call::{Caller, Guard, NameLimit};
use crate::cross_origin::CrossOrigin;
use crate::fleet::Fleet;
use crate::lifecycle::Lifecycle;
use crate::server::proxies::Proxies;
use beegate_actors::gateway::{Gateway, RequestBytes};
use beegate_auth::Authenticator;
use beegate_config::{BasePath, Config, DocumentStore, IdPattern, KeyForm, Keys, ReadsApi};
use beegate_error::Limit;
use beegate_metrics::http::HttpMetrics;
use beegate_model::Frontend::Rest;
use beegate_model::{ClusterView, Release};
use beegate_request_log::Client;

/// One thread's reference to the frontend. Requests clone the `Rc`, so threads share no reference
/// count.
pub(super) type LocalFrontend = Rc<Arc<Frontend>>;

/// The frontend's parts. Immutable after the start.
#[derive(Debug)]
pub(super) struct Frontend {
    pub(super) gateway: Gateway,
    pub(super) fleet: Fleet,
    pub(super) lifecycle: Lifecycle,
    pub(super) job_status: Arc<dyn JobStatusSource>,
    pub(super) router: Router,
    /// The prefix of all paths.
    pub(super) base: BasePath,
    /// The OpenAPI document.
    pub(super) openapi: openapi::document::Document,
    /// The caller of requests that are not authenticated.
    pub(super) anonymous: Arc<Caller>,
    /// `None` without authentication.
    pub(super) guard: Option<Guard>,
    pub(super) lookups: Lookups,
    /// The policy for requests from web pages.
    pub(super) cross_origin: CrossOrigin,
    /// The proxies that are trusted to name a request's client.
    pub(super) proxies: Proxies,
    /// Maximum size of a body, in bytes.
    pub(super) body_max: usize,
    /// How long a client may take to send it.
    pub(super) body_timeout: Duration,
    /// The bytes of variables after which a response with jobs accepts no more of them.
    pub(super) jobs_max: usize,
    /// Respond exactly as the JVM gateway of 8.6 does (`compatibility.exact`).
    pub(super) is_exact: bool,
    /// Whether the embedded broker serves the searches.
    pub(super) embedded: bool,
    /// Whether the brokers are embedded ones, in this process or in those of `beegate dev`.
    pub(super) has_own_brokers: bool,
    pub(super) id_pattern: IdPattern,
    pub(super) name_limit: NameLimit,
    pub(super) unknown_fields: UnknownFields,
    pub(super) disabled_apis: DisabledApis,
    /// `rest.keys`.
    keys: Keys,
    pub(super) documents: Arc<Store>,
    /// The proxy to the cluster's REST API, if `rest.reads_from` is set.
    pub(super) forwarder: Option<Forwarder>,
    /// A permit for each unread upload that is being discarded.
    pub(super) discards: Semaphore,
    pub(super) metrics: Arc<HttpMetrics>,
    /// The client in the request log for a request whose connection is unknown.
    unknown_client: Arc<Client>,
}

impl Frontend {
    /// Reads a body of at most `limit` bytes, and accounts for it in `bytes`.
    pub(super) async fn read(
        &self,
        headers: &HeaderMap,
        payload: Payload,
        limit: usize,
        bytes: &RequestBytes,
    ) -> Result<Bytes, BodyError> {
        body::read(headers, payload, limit, self.body_timeout, bytes).await
    }

    /// The peer of a connection, as it appears in the request log.
    pub(super) fn client<'a>(&'a self, connection: Option<&'a Connection>) -> &'a Arc<Client> {
        connection.map_or(&self.unknown_client, |connection| &connection.client)
    }

    /// The form of keys in responses, unless a client requests another.
    pub(super) fn keys(&self, cluster: &ClusterView) -> KeyForm {
        media::default_keys(self.keys, cluster)
    }

    /// Whether a command may go to the cluster's REST API instead of a broker.
    pub(super) fn may_forward_commands(&self) -> bool {
        !self.is_exact
            && self.forwarder.as_ref().is_some_and(|forwarder| forwarder.routes.takes_commands())
    }

    /// Whether errors have the form of 8.8, as at the cluster's own gateway.
    pub(super) fn has_errors_of_8_8(&self) -> bool {
        !self.is_exact && self.gateway.view().release() >= Some(Release::V8_8)
    }

    /// Creates the frontend.
    ///
    /// # Errors
    /// The document store cannot be opened, or certificates cannot be loaded.
    pub(super) fn new(
        config: &Config,
        api: &ReadsApi,
        gateway: Gateway,
        authenticator: Option<Authenticator>,
        lifecycle: Lifecycle,
        job_status: Arc<dyn JobStatusSource>,
    ) -> io::Result<Self> {
        let is_exact = config.compatibility.exact;
        let own_release = config.broker.camunda_version.release();
        let rows = |endpoints: &'static [Endpoint]| -> Vec<(&str, &str)> {
            endpoints.iter().map(|endpoint| (endpoint.method.as_str(), endpoint.path)).collect()
        };
        let metrics = Arc::new(HttpMetrics::new(&rows(ENDPOINTS), &forward::metric_rows()));
        gateway.metrics().add(metrics.clone());
        let reads = gateway.budget(Limit::Reads).clone();
        let forwarder =
            Forwarder::new(config, api, reads, authenticator.as_ref(), lifecycle.clone())?;
        let guard = authenticator.map(|one| Guard::new(one, Rest, config, api, &gateway));
        let needs_credentials = guard.is_some();
        Ok(Self {
            fleet: Fleet::new(config, &gateway),
            gateway,
            forwarder,
            lifecycle,
            job_status,
            router: Router::new(ENDPOINTS.iter().chain(forward::ENDPOINTS), is_exact)
                .below(config.rest.base_path.clone()),
            base: config.rest.base_path.clone(),
            openapi: openapi::document::at(config.rest.base_path.clone()),
            cross_origin: CrossOrigin::of(config, needs_credentials),
            anonymous: Arc::new(Caller::unauthenticated(Rest, config)),
            guard,
            lookups: Lookups::new(config, api),
            proxies: Proxies::new(config, config.rest.proxy_protocol),
            body_max: config.rest.max_body_size,
            body_timeout: config.abuse.body_timeout,
            jobs_max: config.grpc.max_message_size,
            is_exact,
            embedded: api.is_embedded(),
            has_own_brokers: config.brokers().are_own(),
            id_pattern: config.rest.id_pattern.clone(),
            name_limit: NameLimit::new(config),
            unknown_fields: UnknownFields::new(config),
            disabled_apis: DisabledApis::new(config),
            // 8.6 has no string keys. The embedded broker's release is known before it has joined.
            keys: match config.rest.keys {
                _ if is_exact => Keys::Number,
                Keys::Auto if config.brokers().are_own() && own_release >= Release::V8_7 => {
                    Keys::String
                }
                wanted => wanted,
            },
            documents: Arc::new(open_store(config)?),
            metrics,
            discards: Semaphore::new(DISCARDS_MAX),
            unknown_client: Client::new(0, None, None),
        })
    }
}

fn open_store(config: &Config) -> io::Result<Store> {
    let mut documents = config.documents.clone();
    if !config.has_own_documents() {
        documents.store = DocumentStore::None;
    }
    Store::open(&documents, data_directory(config))
}

/// The data directory of the embedded broker, if there is one.
fn data_directory(config: &Config) -> Option<&std::path::Path> {
    let data = &config.broker.data;
    (config.brokers().are_own() && !data.is_empty()).then(|| data.as_ref())
}
