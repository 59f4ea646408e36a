//! Opens the four ports: REST, monitoring, admin and gRPC.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::dev::embedded::Development;
use super::error::RunError;
use super::{reload, security};
use beegate_actors::gateway::{FleetHandle, Gateway};
use beegate_admin::{
    AuthMetrics, Components, Diagnosis, Observation, serve_admin, serve_monitoring,
};
use beegate_api::grpc::{self, GrpcServer};
use beegate_api::http::{self, DocumentStore, Listening};
use beegate_api::lifecycle::Lifecycle;
use beegate_api::server::ServerHandle;
use beegate_auth::Authenticator;
use beegate_cli::dev::Addresses;
use beegate_config::{Config, LiveConfig, ReadsApi};

/// Everything that listens for clients and operators.
pub(super) struct Frontends {
    pub(super) lifecycle: Lifecycle,
    pub(super) diagnosis: Arc<Diagnosis>,
    pub(super) fleet: FleetHandle,
    pub(super) grpc: GrpcServer,
    grpc_shutdown: CancellationToken,
    pub(super) authenticator: Option<Authenticator>,
    pub(super) rest: Option<Http>,
    pub(super) monitoring: Http,
    pub(super) admin: Option<Http>,
}

pub(super) struct Http {
    address: Option<SocketAddr>,
    pub(super) handle: ServerHandle,
}

impl Http {
    fn new(listening: &Listening) -> Self {
        let address = listening.addresses.first().copied();
        Self { address, handle: listening.server.handle() }
    }

    /// Stops accepting connections and waits for the open ones, whose clients are asked to leave
    /// (see `api::http`). Connections that remain after `drain.timeout` are closed.
    pub(super) async fn drain(&self) {
        self.handle.stop(true).await;
    }
}

impl Frontends {
    pub(super) fn start(
        config: &Config,
        live: &LiveConfig,
        gateway: &Gateway,
        development: &Development,
    ) -> Result<Self, RunError> {
        let api = development.reads_api(config);
        let authenticator = Authenticator::start(config, &api)?;
        let lifecycle = Lifecycle::new(authenticator.clone());
        gateway.metrics().add(Arc::new(reload::ReloadMetrics(live.clone())));
        gateway.metrics().add(Arc::new(AuthMetrics::new(authenticator.clone())));
        let ports = Ports { config, api, live, gateway, development, authenticator, lifecycle };

        let diagnosis = ports.start_diagnosis();
        let (rest, documents) = ports.open_rest(&diagnosis)?.unzip();
        let monitoring = ports.open_monitoring(&diagnosis, documents)?;
        let admin = ports.open_admin(&diagnosis)?;
        let grpc_shutdown = CancellationToken::new();
        let grpc = ports.open_grpc(&grpc_shutdown)?;

        ports.lifecycle.started();
        let rest_address = rest.as_ref().and_then(|rest| rest.address);
        gateway.fleet().serve(grpc.address().port(), rest_address.map(|address| address.port()));
        Ok(Self {
            lifecycle: ports.lifecycle,
            diagnosis,
            fleet: gateway.fleet().clone(),
            grpc,
            grpc_shutdown,
            authenticator: ports.authenticator,
            rest,
            monitoring,
            admin,
        })
    }

    pub(super) fn addresses(&self) -> Addresses {
        Addresses {
            grpc: self.grpc.address(),
            rest: self.rest.as_ref().and_then(|rest| rest.address),
            monitoring: self.monitoring.address,
            admin: self.admin.as_ref().and_then(|admin| admin.address),
        }
    }

    pub(super) async fn close_client_ports(&self) {
        self.grpc_shutdown.cancel();
        if let Some(rest) = &self.rest {
            rest.handle.close().await;
        }
        self.grpc.closed().await;
    }
}

/// What the ports are opened with.
struct Ports<'a> {
    config: &'a Config,
    api: ReadsApi,
    live: &'a LiveConfig,
    gateway: &'a Gateway,
    development: &'a Development,
    authenticator: Option<Authenticator>,
    lifecycle: Lifecycle,
}

impl Ports<'_> {
    /// Also returns the document store, which a purge of the embedded broker empties.
    fn open_rest(
        &self,
        diagnosis: &Arc<Diagnosis>,
    ) -> Result<Option<(Http, Arc<DocumentStore>)>, RunError> {
        let settings = &self.config.rest;
        if !settings.enabled {
            return Ok(None);
        }
        let (listening, documents) = http::serve(
            self.config,
            &self.api,
            self.gateway.clone(),
            self.authenticator.clone(),
            self.lifecycle.clone(),
            Arc::<Diagnosis>::clone(diagnosis),
        )
        .map_err(|cause| http_error("rest", &settings.host, settings.port, cause))?;
        Ok(Some((Http::new(&listening), documents)))
    }

    /// Starts the search for problems, whose result the operators' ports and the REST port show.
    fn start_diagnosis(&self) -> Arc<Diagnosis> {
        let components = Components {
            config: Some(self.live.clone()),
            authenticator: self.authenticator.clone(),
            ..self.development.components(self.config)
        };
        let diagnosis = Diagnosis::new(self.config, &self.api, self.gateway.clone(), components);
        Arc::clone(&diagnosis).watch();
        diagnosis
    }

    fn open_monitoring(
        &self,
        diagnosis: &Arc<Diagnosis>,
        documents: Option<Arc<DocumentStore>>,
    ) -> Result<Http, RunError> {
        let settings = &self.config.monitoring;
        let listening = serve_monitoring(
            self.config,
            self.live,
            Arc::clone(diagnosis),
            self.lifecycle.clone(),
            self.development.test_broker(documents),
        )
        .map_err(|cause| http_error("monitoring", &settings.host, settings.port, cause))?;
        Ok(Http::new(&listening))
    }

    fn open_admin(&self, diagnosis: &Arc<Diagnosis>) -> Result<Option<Http>, RunError> {
        let settings = &self.config.admin;
        if !settings.enabled {
            return Ok(None);
        }
        let mut observations = vec![configuration(self.live.clone())];
        observations.extend(self.development.observations(self.config));
        observations.push(security::observation(self.config, self.authenticator.clone()));
        let lifecycle = self.lifecycle.clone();
        let listening = serve_admin(self.config, Arc::clone(diagnosis), lifecycle, observations)
            .map_err(|cause| http_error("admin", &settings.host, settings.port, cause))?;
        Ok(Some(Http::new(&listening)))
    }

    fn open_grpc(&self, shutdown: &CancellationToken) -> Result<GrpcServer, grpc::ServeError> {
        let authenticator = self.authenticator.clone();
        grpc::serve(self.config, &self.api, self.gateway.clone(), authenticator, shutdown.clone())
    }
}

/// `/config` on the admin port.
fn configuration(live: LiveConfig) -> Observation {
    let description =
        "the effective configuration, the source of each value, the result of the last reload";
    Observation::new("/config", description, move || live.snapshot())
}

fn http_error(table: &'static str, host: &str, port: u16, cause: io::Error) -> RunError {
    RunError::Http { table, host: host.to_owned(), port, cause }
}
