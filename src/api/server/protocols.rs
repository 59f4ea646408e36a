//! The settings of actix-http that the REST, monitoring and admin ports share.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use actix_http::Protocol;
use actix_service::{Service as _, ServiceFactory, fn_factory, fn_service};

/// The HTTP/2 connection preface (RFC 9113, 3.4).
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The limit on a request's headers over HTTP/2. actix-http has the same for HTTP/1.1.
pub(crate) const HEADER_BYTES: u32 = 128 * 1024;
/// How long an HTTP/1.1 client may take to close its side after the gateway has closed.
pub(crate) const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The header timeout for HTTP/2. That of actix-http runs until the first request, so it would
/// close connections that clients open in advance. Each port has its own limit instead.
pub(crate) const NO_TIMEOUT: Duration = Duration::ZERO;

/// The input of actix-http's service.
pub(crate) type Incoming<T> = (T, Protocol, Option<SocketAddr>);

/// Gives each protocol its own service, because one service has the same settings for both.
pub(crate) fn by_protocol<T, F>(
    http1: F,
    http2: F,
) -> impl ServiceFactory<Incoming<T>, Config = (), Response = (), Error = F::Error, InitError = ()>
where
    F: ServiceFactory<Incoming<T>, Config = (), Response = (), InitError = ()>,
{
    fn_factory(move || {
        let http1 = http1.new_service(());
        let http2 = http2.new_service(());
        async move {
            let http1 = Rc::new(http1.await?);
            let http2 = Rc::new(http2.await?);
            Ok(fn_service(move |(io, protocol, peer): Incoming<T>| {
                let service = if protocol == Protocol::Http2 { &http2 } else { &http1 };
                service.call((io, protocol, peer))
            }))
        }
    })
}
