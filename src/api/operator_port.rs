//! Serves an application on the monitoring or admin port, with or without TLS. Unlike actix-web's
//! own server, it reports failed handshakes.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use actix_http::{HttpService, Protocol};
use actix_service::{IntoServiceFactory as _, ServiceFactoryExt as _, fn_service, map_config};
use actix_web::App;
use actix_web::dev::AppConfig;
use actix_web::web::ServiceConfig;
use tokio::net::TcpStream;
use tokio_util::either::Either;

use crate::cross_origin::Arrived;
use crate::handshakes::HttpTls;
use crate::http::Listening;
use crate::listeners;
use crate::server::{Port, Server, Threads};
use beegate_actors::gateway::Gateway;

/// Maximum concurrent connections.
const CONNECTIONS: usize = 25_600;
/// How long a client may take to close a connection that we closed.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long responses may take during a graceful shutdown.
const GRACE: Duration = Duration::from_secs(30);

/// One type for both ports and one for both kinds of stream, because actix-http is monomorphised
/// for each.
pub type Application = Arc<dyn Fn(&mut ServiceConfig) + Send + Sync>;
type Io = Either<TcpStream, tokio_rustls::server::TlsStream<TcpStream>>;

/// Binds the port and serves the application there: HTTP/1.1, and HTTP/2 over TLS.
///
/// # Errors
/// No address can be bound.
pub fn serve(
    application: Application,
    (host, port): (&str, u16),
    tls: Option<HttpTls>,
    gateway: &Gateway,
) -> io::Result<Listening> {
    let listeners = listeners::bind(host, port)?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<_>>()?;
    let port =
        Port { listeners, threads: Threads::Operators, connections: CONNECTIONS, grace: GRACE };
    let server = Server::start(port, gateway, move |context| {
        let app = App::new().configure(&*application).into_factory();
        let app = app.map_err(|error: actix_web::Error| error.error_response());
        let http = HttpService::build()
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .graceful_shutdown_signal(move || context.end.clone().cancelled_owned())
            .on_connect_ext(|io: &Io, data| {
                if let Either::Left(plain) = io {
                    data.insert(Arrived::at(plain.local_addr().ok()));
                }
            })
            .finish(map_config(app, |()| AppConfig::default()));
        let tls = tls.clone();
        // Errors were already logged where they occurred.
        fn_service(move |stream| open(stream, tls.clone())).and_then(http.map_err(drop))
    });
    Ok(Listening { addresses, server })
}

async fn open(
    stream: TcpStream,
    tls: Option<HttpTls>,
) -> Result<(Io, Protocol, Option<SocketAddr>), ()> {
    let peer = stream.peer_addr().ok();
    let Some(tls) = tls else { return Ok((Either::Left(stream), Protocol::Http1, peer)) };
    let (stream, protocol) = tls.accept(stream, peer).await.ok_or(())?;
    Ok((Either::Right(stream), protocol, peer))
}
