//! Serves an application on the monitoring or admin port, with or without TLS. Handshakes that come to
//! nothing are told of: actix-web's own server throws their errors away.

use std::fmt;
use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use actix_http::{HttpService, Protocol, Request, Response};
use actix_service::boxed::BoxServiceFactory;
use actix_service::{
    IntoServiceFactory, Service, ServiceFactory, ServiceFactoryExt as _, apply_fn_factory,
    map_config,
};
use actix_tls::accept::TlsError;
use actix_tls::accept::rustls_0_23::{Acceptor, TlsStream};
use actix_web::Error;
use actix_web::body::MessageBody;
use actix_web::dev::AppConfig;
use actix_web::rt::net::TcpStream;
use rustls::ServerConfig;

use crate::handshakes::{self, Secured};
use crate::http::Listening;
use crate::listeners;
use crate::pages::Arrived;
use crate::server::{Port, Server, Threads};
use beegate_actors::gateway::Gateway;
use beegate_metrics::tls::Surface;
use beegate_tls::HANDSHAKE_TIMEOUT;

/// Connections at a time. Operators have few.
const CONNECTIONS: usize = 25_600;
/// How long a client may take to close a connection that we closed.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long answers may take when the server stops gracefully.
const GRACE: Duration = Duration::from_secs(30);

/// Binds the port and serves the application there: HTTP/1.1, and HTTP/2 over TLS.
///
/// # Errors
/// No address can be bound.
pub(super) fn serve<F, I, S, B>(
    application: F,
    (host, port): (&str, u16),
    tls: Option<Secured>,
    gateway: &Gateway,
) -> io::Result<Listening>
where
    F: Fn() -> I + Send + Clone + 'static,
    I: IntoServiceFactory<S, Request>,
    S: ServiceFactory<Request, Config = AppConfig> + 'static,
    S::Error: Into<Error> + 'static,
    S::InitError: fmt::Debug,
    S::Response: Into<Response<B>> + 'static,
    <S::Service as Service<Request>>::Future: 'static,
    S::Service: 'static,
    B: MessageBody + 'static,
{
    let listeners = listeners::bind(host, port)?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<_>>()?;
    let port =
        Port { listeners, threads: Threads::Operators, connections: CONNECTIONS, grace: GRACE };
    let tls = tls.map(|Secured { config, surface }| (config, surface));
    let server = Server::start(port, gateway, move |serves| {
        let end = serves.end;
        let leaves = move || end.clone().cancelled_owned();
        let service = application().into_factory().map_err(|e| e.into().error_response());
        let service = map_config(service, |()| AppConfig::default());
        let Some((config, surface)) = tls.clone() else {
            let http = HttpService::build()
                .client_disconnect_timeout(DISCONNECT_TIMEOUT)
                .graceful_shutdown_signal(leaves)
                .on_connect_ext(|io: &TcpStream, data| Arrived::note(io, data));
            return boxed(http.finish(service).tcp());
        };
        let http = HttpService::build()
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .graceful_shutdown_signal(leaves)
            .finish(service);
        boxed(
            accepting(config, surface)
                .map_err(TlsError::into_service_error)
                .and_then(|io: TlsStream<TcpStream>| async move {
                    let h2 = io.get_ref().1.alpn_protocol() == Some(b"h2");
                    let protocol = if h2 { Protocol::Http2 } else { Protocol::Http1 };
                    let peer = io.get_ref().0.peer_addr().ok();
                    Ok((io, protocol, peer))
                })
                .and_then(http.map_err(TlsError::Service)),
        )
    });
    Ok(Listening { addresses, server })
}

/// One type for both, without errors: they were told where they happened.
fn boxed<S>(service: S) -> BoxServiceFactory<(), TcpStream, (), (), ()>
where
    S: ServiceFactory<TcpStream, Config = (), Response = (), InitError = ()> + 'static,
    S::Future: 'static,
    S::Service: 'static,
    S::Error: 'static,
    <S::Service as Service<TcpStream>>::Future: 'static,
{
    actix_service::boxed::factory(service.map_err(|_| ()))
}

/// Shakes hands, and tells of what fails.
fn accepting(
    config: ServerConfig,
    surface: Arc<Surface>,
) -> impl ServiceFactory<
    TcpStream,
    Config = (),
    Response = TlsStream<TcpStream>,
    Error = TlsError<io::Error, std::convert::Infallible>,
    InitError = (),
> {
    let mut acceptor = Acceptor::new(config);
    acceptor.set_handshake_timeout(HANDSHAKE_TIMEOUT);
    apply_fn_factory::<_, _, _, _, TcpStream, TcpStream, _, _>(acceptor, move |io, acceptor| {
        let (peer, surface) = (io.peer_addr().ok(), Arc::clone(&surface));
        let shaking = acceptor.call(io);
        async move {
            let shaken = shaking.await;
            match &shaken {
                Err(TlsError::Tls(error)) => handshakes::failed(&surface, peer, Some(error)),
                Err(TlsError::Timeout | TlsError::Service(_)) => {
                    handshakes::failed(&surface, peer, None);
                }
                Ok(_) => {}
            }
            shaken
        }
    })
}
