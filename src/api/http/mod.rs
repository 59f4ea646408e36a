//! The REST frontend: `/v2` as the JVM gateway serves it, over HTTP/1.1 and h2c, or TLS.
//!
//! Path of a request: `router` finds its row in the table `v2::ENDPOINTS`, `body` reads what
//! it carries, the row's translation turns that into a command, the connection's session executes
//! it, and the row's answer is written from the reply. What only the cluster's own REST API can answer is in
//! another table, and passed on by `reads`. `dispatch` and `action` are that sequence. Failures
//! before an endpoint is chosen look as `fallback` writes them, all later ones are a
//! `problem::Problem`.
//!
//! Differences from the JVM gateway. Each is harmless to clients: a JSON body has a limit
//! (`rest.max_body_size`, 413), explicit nulls are named in plain words, polls longer than 30 s are
//! allowed, jobs of a client that went away are given back, and documents can be read again. With
//! `compatibility.exact` those that a client can see in an answer are none any more: an error
//! closes the connection, back-pressure is 429 or 500 without Retry-After, a multipart body without
//! boundary is the server's fault (500), keys are numbers only, and what is newer than 8.6 is not
//! there.

mod accept;
mod action;
mod body;
mod charset;
mod connection;
mod dispatch;
mod documents;
mod endpoint;
mod fallback;
mod forward;
mod frontend;
mod ids;
mod input;
mod jobs_body;
mod json;
mod library;
mod media;
mod multipart;
mod openapi;
mod page;
mod plain;
pub(crate) mod problem;
mod router;
mod socket;
mod turn;
mod unauthenticated;
mod upgrade;
mod v2;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use actix_http::{HttpService, KeepAlive};
use actix_service::{IntoServiceFactory as _, ServiceFactory as _, ServiceFactoryExt as _};
use actix_service::{fn_factory, map_config};
use actix_web::App;
use actix_web::dev::AppConfig;
use actix_web::web::{self, ThinData};
use futures::stream::{FuturesUnordered, StreamExt as _};

use accept::{Accepting, ConnectionContext};
pub(crate) use fallback::Miss;
use socket::ClientIo;

use crate::handshakes::HttpTls;
use crate::lifecycle::Lifecycle;
use crate::listeners;
use crate::server::{Port, Server, ServiceContext, Threads};
use beegate_actors::gateway::Gateway;
use beegate_auth::Authenticator;
use beegate_config::Config;

/// actix-http reckons from a time that is up to half a second old, and never notices a deadline that was
/// over when it was set: a client that said half a head would stay. So deadlines of heads are this much later.
const COARSE_CLOCK: Duration = Duration::from_secs(1);

/// How long a client of HTTP/1.1 may take to close a connection that we closed.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Connections that wait to be told that there are too many. More are left to the system.
const WAITING_MAX: usize = 1024;

/// How long a new connection is spared by a drain. To actix-http it is idle until its first head is read.
const FIRST_REQUEST: Duration = Duration::from_millis(500);

/// How often expired documents are looked for. Nobody gets one in between, either.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// A server that was bound and answers.
#[derive(Debug)]
pub struct Listening {
    /// Where it listens.
    pub addresses: Vec<SocketAddr>,
    /// The server; its handle stops it.
    pub server: Server,
}

/// Serves with an authenticator of its own where the configuration asks for one.
///
/// # Errors
/// As [`serve_guarded`], and when authentication cannot start.
pub fn serve(config: &Config, gateway: Gateway) -> io::Result<Listening> {
    let authenticator = Authenticator::start(config).map_err(io::Error::other)?;
    serve_guarded(config, gateway, authenticator, Lifecycle::default())
}

/// Binds the REST frontend to `rest.host` and `rest.port`, and adds its metrics to the gateway's.
///
/// # Errors
/// When an address cannot be bound, or the document store cannot be opened.
pub fn serve_guarded(
    config: &Config,
    gateway: Gateway,
    authenticator: Option<Authenticator>,
    lifecycle: Lifecycle,
) -> io::Result<Listening> {
    let tls = HttpTls::load("rest", "rest.tls", &config.rest.tls, gateway.metrics())?;
    let door = ConnectionContext::new(config, gateway.clone(), lifecycle.clone(), tls);
    let frontend = Arc::new(frontend::Frontend::new(
        config,
        gateway.clone(),
        authenticator,
        lifecycle.clone(),
    )?);
    sweep(&frontend.documents, &gateway);
    let idle = config.rest.max_connection_idle;
    let header_timeout = match config.abuse.header_timeout {
        Duration::ZERO => Duration::ZERO,
        given => given.saturating_add(COARSE_CLOCK),
    };
    let listeners = listeners::bind(&config.rest.host, config.rest.port)?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<_>>()?;
    let port = Port {
        listeners,
        threads: Threads::Data(config.threads.http),
        // More than are served: what is over that is told so.
        connections: config.limits.connections.saturating_add(WAITING_MAX),
        grace: config.drain.timeout,
    };
    let server = Server::start(port, &gateway, move |ServiceContext { thread, .. }| {
        let app = App::new()
            .app_data(ThinData(frontend::LocalFrontend::new(Arc::clone(&frontend))))
            .default_service(web::to(dispatch::handle))
            .into_factory()
            .map_err(|error: actix_web::Error| error.error_response());
        let leaving = lifecycle.clone();
        let http = HttpService::build()
            .keep_alive(if idle.is_zero() { KeepAlive::Os } else { idle.into() })
            .client_request_timeout(header_timeout)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            // A client may close its half after its request and wait for the answer. See `LastWord`.
            .h1_allow_half_closed(true)
            // Idle connections of HTTP/1.1 end then, others with their answer.
            .graceful_shutdown_signal(move || {
                let (leaving, opened) = (leaving.clone(), tokio::time::Instant::now());
                async move {
                    // This is polled with each request, and `drains` takes a lock that all connections
                    // share. In the set it is polled only when it is woken.
                    FuturesUnordered::from_iter([leaving.drains()]).next().await;
                    tokio::time::sleep_until(opened + FIRST_REQUEST).await;
                }
            })
            .on_connect_ext(|io: &ClientIo, data| {
                if let Some(connection) = io.take_connection() {
                    data.insert(connection.arrived);
                    data.insert(connection);
                }
            })
            .finish(map_config(app, |()| AppConfig::default()));
        let door = door.clone();
        fn_factory(move || {
            let (http, door) = (http.new_service(()), door.clone());
            async move { http.await.map(|http| Accepting::new(http, door, thread)) }
        })
    });
    Ok(Listening { addresses, server })
}

/// Deletes expired documents now and then, as long as there is a store.
fn sweep(documents: &Arc<documents::Store>, gateway: &Gateway) {
    let documents = Arc::downgrade(documents);
    gateway.first_thread().spawn(move || async move {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let Some(documents) = documents.upgrade() else { return };
            if let Err(error) = documents.sweep().await {
                log::warn!("event=document_sweep_failed error={error}");
            }
        }
    });
}
