//! Serves an application on the monitoring or admin port, with or without TLS. Unlike actix-web's
//! own server, it reports failed handshakes.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix_http::{HttpService, Protocol};
use actix_service::{IntoServiceFactory as _, Service as _, ServiceFactoryExt as _};
use actix_service::{apply_fn_factory, fn_service, map_config};
use actix_web::App;
use actix_web::dev::{AppConfig, ServiceResponse};
use actix_web::web::ServiceConfig;
use futures::TryFutureExt as _;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio_util::either::Either;

use crate::cross_origin::Arrived;
use crate::http::{LastBody, Listening, Paced, delimit_request};
use crate::server::handshakes::{self, ClientCertificate, HttpTls};
use crate::server::limits::flood::{Allowance, FloodWatch};
use crate::server::limits::frame_guard::FrameGuard;
use crate::server::limits::unsent;
use crate::server::listeners;
use crate::server::protocols::{
    DISCONNECT_TIMEOUT, HEADER_BYTES, Incoming, NO_TIMEOUT, PREFACE, by_protocol,
};
use crate::server::proxies::Early;
use crate::server::{Port, Server, Threads};
use beegate_actors::gateway::{Activity, Gateway, Reloadable};
use beegate_metrics::connections::Connections;
use beegate_runtime::subsystem::Subsystem;

/// Maximum concurrent connections.
const CONNECTIONS: usize = 25_600;
/// Maximum open streams of an HTTP/2 connection, which include its unread responses.
const STREAMS: u32 = 1024;
/// How long a client may take for the HTTP/2 preface, or for a request's headers over HTTP/1.1.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// The idle limit of HTTP/1.1. For HTTP/2 it is the interval and the timeout of pings, which a
/// client cannot answer within its headers.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
/// How long responses may take during a graceful shutdown.
const GRACE: Duration = Duration::from_secs(30);

/// One type for both ports and one for all kinds of stream, because actix-http is monomorphised
/// for each.
pub type Application = Arc<dyn Fn(&mut ServiceConfig) + Send + Sync>;
type Tls = tokio_rustls::server::TlsStream<TcpStream>;
/// HTTP/1.1, or HTTP/2.
type Io = Either<Paced<Either<TcpStream, Tls>>, FrameGuard<Early<Tls>>>;

/// Binds the port and serves the application there: HTTP/1.1, and HTTP/2 over TLS.
///
/// # Errors
/// No address can be bound.
pub fn serve(
    subsystem: Subsystem,
    application: Application,
    (host, port): (&str, u16),
    tls: Option<HttpTls>,
    gateway: &Gateway,
) -> io::Result<Listening> {
    let listeners = listeners::bind(host, port)?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<_>>()?;
    let port = Port {
        subsystem,
        listeners,
        threads: Threads::Operators,
        connections: CONNECTIONS,
        grace: GRACE,
    };
    let guards = Guards {
        allowance: gateway
            .reloadable(&gateway.config(), |config| Allowance::of_rest(&config.abuse)),
        ended: Arc::new(Connections::new("operator")),
    };
    let server = Server::start(port, gateway, move |context| {
        let service = |header_timeout| {
            let app = App::new()
                .configure(&*application)
                .wrap_fn(|request, app| app.call(delimit_request(request)).map_ok(count_body))
                .into_factory()
                .map_err(|error: actix_web::Error| error.error_response());
            let end = context.end.clone();
            HttpService::build()
                .keep_alive(KEEP_ALIVE)
                .client_request_timeout(header_timeout)
                .client_disconnect_timeout(DISCONNECT_TIMEOUT)
                .h2_max_header_list_size(HEADER_BYTES)
                .h2_max_concurrent_streams(STREAMS)
                .graceful_shutdown_signal(move || end.clone().cancelled_owned())
                .on_connect_ext(|io: &Io, data| {
                    data.insert(LastBody::default());
                    match io {
                        Either::Left(Paced { filter, inner }) => {
                            data.insert(Rc::clone(&filter.pipeline));
                            if let Either::Left(plain) = inner {
                                data.insert(Arrived::at(plain.local_addr().ok()));
                            }
                        }
                        Either::Right(guard) => drop(data.insert(Arc::clone(guard.activity()))),
                    }
                })
                .finish(map_config(app, |()| AppConfig::default()))
        };
        let http = by_protocol(service(HEADER_TIMEOUT), service(NO_TIMEOUT));
        // Errors were already logged where they occurred.
        let http = apply_fn_factory(http.map_err(drop), |(incoming, certificate), http| {
            unless_withdrawn(http.call(incoming), certificate)
        });
        let tls = tls.clone();
        let guards = guards.clone();
        fn_service(move |stream| open(stream, tls.clone(), guards.clone())).and_then(http)
    });
    Ok(Listening { addresses, server })
}

/// Applies the frame rates of REST to HTTP/2 connections, and the budget of unsent responses.
#[derive(Clone)]
struct Guards {
    allowance: Reloadable<Allowance>,
    /// Only for the log.
    ended: Arc<Connections>,
}

impl Guards {
    fn guard<T>(self, io: T, peer: SocketAddr) -> FrameGuard<T> {
        let watch = FloodWatch::new(&self.allowance.load());
        let on_abuse = Box::new(move |reason| self.ended.ended(reason, peer));
        FrameGuard::new(io, watch, Activity::new(), on_abuse)
    }
}

/// Counts a response over HTTP/2 by its size, until it is sent.
fn count_body(response: ServiceResponse) -> ServiceResponse {
    let Some(activity) = response.request().conn_data::<Arc<Activity>>().cloned() else {
        return response;
    };
    response.map_body(|_, body| unsent::counted_body(body, &activity))
}

/// Serves a connection until it ends, or its client's certificate is withdrawn.
async fn unless_withdrawn(
    serving: impl Future<Output = Result<(), ()>>,
    certificate: Option<ClientCertificate>,
) -> Result<(), ()> {
    let Some(certificate) = certificate else { return serving.await };
    tokio::select! {
        served = serving => served,
        () = certificate.withdrawn => Ok(()),
    }
}

async fn open(
    stream: TcpStream,
    tls: Option<HttpTls>,
    guards: Guards,
) -> Result<(Incoming<Io>, Option<ClientCertificate>), ()> {
    // An error means that the client has gone.
    let client = stream.peer_addr().map_err(drop)?;
    let peer = Some(client);
    let http1 = |stream| (Either::Left(Paced::new(stream)), Protocol::Http1, peer);
    let Some(tls) = tls else { return Ok((http1(Either::Left(stream)), None)) };
    let (mut stream, protocol) = tls.accept(stream, peer, handshakes::deadline()).await.ok_or(())?;
    let certificate = tls.certificate(&stream);
    if protocol != Protocol::Http2 {
        return Ok((http1(Either::Right(stream)), certificate));
    }
    // Pings begin only after the preface.
    let mut preface = vec![0; PREFACE.len()];
    let read = tokio::time::timeout(HEADER_TIMEOUT, stream.read_exact(&mut preface)).await;
    let Ok(Ok(_)) = read else { return Err(()) };
    let io = Either::Right(guards.guard(Early::new(preface.into(), stream), client));
    Ok(((io, protocol, peer), certificate))
}
