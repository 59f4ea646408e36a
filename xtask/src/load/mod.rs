//! Load generation for the benchmarks, the instruction counts, PGO training and slow links.

mod client;
mod clients;
mod cluster;
mod indexing;
mod json_server;
mod records;
mod request;
mod security;
pub mod slow_links;
mod stub;
pub mod usage;
mod variables;

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::gateway::{Backend, Gateway};
pub use client::Target;
pub use clients::{Clients, connection_cost, connection_memory};
pub use cluster::Cluster;
pub use json_server::JsonServer;
pub use request::{Call, Load, search_result};
pub use security::{Credentials, Mode, Offer, Security};
pub use stub::Stub;
pub use variables::Variables;

/// How to start a [`Rig`].
#[derive(Clone, Copy)]
pub struct Setup<'a> {
    /// The number of partitions.
    pub partitions: u16,
    /// Each job's variables.
    pub variables: Variables,
    /// Makes the gateway require TLS and a token.
    pub security: Option<&'a Security>,
    /// A broker of 8.6 and clients with only the required headers, instead of 8.9 and Java's client.
    pub is_older: bool,
    /// Additional `--set` settings.
    pub settings: &'a [&'a str],
}

impl Default for Setup<'_> {
    fn default() -> Self {
        Self {
            partitions: 3,
            variables: Variables::USUAL,
            security: None,
            is_older: false,
            settings: &[],
        }
    }
}

/// A gateway in front of a stub broker, which runs on a thread of this process.
pub struct Rig {
    /// The gateway's process.
    pub gateway: Gateway,
    /// The broker.
    pub stub: Stub,
    credentials: Option<Credentials>,
    sends_java_headers: bool,
    broker_thread: Arc<Runtime>,
    _log_folder: TempDir,
}

impl Rig {
    /// Starts the broker and the gateway.
    pub fn start(binary: &Path, setup: Setup) -> Result<Self> {
        let runtime = clients::thread()?;
        let stub = runtime.block_on(Stub::start(setup))?;
        Self::start_gateway(binary, setup, stub, runtime.into())
    }

    /// Starts a second gateway in front of the same broker.
    pub fn with_another_gateway(&self, binary: &Path, setup: Setup) -> Result<Self> {
        Self::start_gateway(binary, setup, self.stub.clone(), Arc::clone(&self.broker_thread))
    }

    fn start_gateway(
        binary: &Path,
        setup: Setup,
        stub: Stub,
        broker_thread: Arc<Runtime>,
    ) -> Result<Self> {
        let folder = TempDir::new()?;
        let contact = [stub.address.to_string()];
        let log = folder.path().join("beegate.log");
        let secure = setup.security.map(Security::settings).unwrap_or_default();
        // Keys have the JSON type of the broker's release.
        let mut settings = vec!["rest.keys=auto"];
        settings.extend(setup.settings);
        // These come last, because in mode `cluster` they must decide `rest.reads_from`.
        settings.extend(secure.iter().map(String::as_str));
        let gateway = Gateway::start(binary, Backend::Cluster(&contact), &settings, log)?;
        let credentials = setup.security.map(|security| security.credentials.clone());
        let sends_java_headers = !setup.is_older;
        let rig = Self {
            gateway,
            stub,
            credentials,
            sends_java_headers,
            broker_thread,
            _log_folder: folder,
        };
        if let Some(credentials) = &rig.credentials {
            rig.check_that_tokens_are_verified(credentials)?;
        }
        Ok(rig)
    }

    /// Guards against measuring a gateway that ignores the token.
    fn check_that_tokens_are_verified(&self, valid: &Credentials) -> Result<()> {
        let target = Target { credentials: Some(valid.with_wrong_signature()?), ..self.target() };
        for (call, rejection) in [(Call::Create, "gRPC status 16"), (Call::RestCreate, "HTTP 401")]
        {
            let result = Clients::connect(&target, Load::sequential(call))?.run(1);
            let rejected = result.as_ref().is_err_and(|e| e.to_string().contains(rejection));
            ensure!(rejected, "expected {rejection} for an invalid token, got {result:?}");
        }
        Ok(())
    }

    /// The gateway, as its clients reach it.
    pub fn target(&self) -> Target {
        Target {
            grpc: self.gateway.grpc,
            rest: self.gateway.rest,
            pids: vec![self.gateway.pid()],
            credentials: self.credentials.clone(),
            sends_java_headers: self.sends_java_headers,
            stub: Some(self.stub.clone()),
        }
    }

    /// Connects clients to the gateway.
    pub fn clients(&self, load: Load) -> Result<Clients> {
        Clients::connect(&self.target(), load)
    }

    /// Stops the gateway gracefully, and checks that it never panicked.
    pub fn stop(self) -> Result<()> {
        self.gateway.stop().map(drop)
    }
}
