//! Drives one HTTP/2 connection: until its client goes, it must go, or the gateway stops.
//!
//! The server's accept loop → **this** → `connection`. Who must go gracefully gets two GOAWAYs, as RFC
//! 9113 has it: the first lets through what the client sent before it read it.

use std::error::Error as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::rt::Executor;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::connection::ConnectionService;
use super::transport::{ClientIo, ClientSocket};
use crate::limits::flood::FloodWatch;
use crate::limits::frame_guard::FrameGuard;
use crate::limits::lifetime::{Facts, Lifetime, Verdict};
use crate::limits::shedding::Place;
use beegate_metrics::connections::{Connections, Reason};

/// HTTP/2 windows of a stream and of a connection, in bytes (gateway-behaviour §1).
const WINDOW: u32 = 1 << 20;
/// Longest request headers, in bytes. Longer ones end their call, and from four times as long on the
/// library ends the connection; the JVM gateway's 8 KiB would make that a large token.
const MAX_HEADERS: u32 = 32 << 10;
/// Concurrent streams the JVM gateway announces; `limits.calls_per_connection` answers before.
const MAX_STREAMS: u32 = i32::MAX as u32;
/// Response bytes a stream may have buffered before its call is asked for no more: what makes a
/// slow reader of a job stream count as blocked (gateway-behaviour §9.4).
const SEND_BUFFER: usize = 32 * 1024;
/// A connection whose peer answers no ping for this long after an idle interval is dead.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(20);
/// Calls given up before they were looked at, after which the library ends the connection. On a busy
/// machine that happens to a client whose calls all end at one deadline; a flood of more is expensive.
const MAX_RESETS_PENDING: usize = 600;
/// Calls reset for their client's mistakes, after which the library ends the connection: its default,
/// stated because it must not go away.
const MAX_RESETS_FOR_MISTAKES: usize = 1024;

/// A connection and all that decides how long it stays.
pub struct Drive {
    /// Its socket.
    pub socket: Arc<ClientSocket>,
    /// The same as HTTP/2 sees it.
    pub io: ClientIo,
    /// Its client.
    pub peer: SocketAddr,
    /// How long it may stay.
    pub lifetime: Lifetime,
    /// Whether it is to go because others have fewer.
    pub place: Place,
    /// What its client may send.
    pub watch: FloodWatch,
    /// Where ends are counted.
    pub ended: Arc<Connections>,
    /// Announces the end of the gateway.
    pub shutdown: CancellationToken,
    /// Is the end.
    pub abort: CancellationToken,
}

/// Serves the connection to its end.
pub async fn serve(drive: Drive, service: ConnectionService) {
    let (socket, peer) = (Arc::clone(&drive.socket), drive.peer);
    run(drive, service).await;
    socket.closed(peer).await;
}

async fn run(drive: Drive, service: ConnectionService) {
    let Drive { socket, io, peer, mut lifetime, mut place, watch, ended, shutdown, abort } = drive;
    let activity = Arc::clone(socket.activity());
    let mut http = http2::Builder::new(OnThisThread);
    http.timer(TokioTimer::new())
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .max_concurrent_streams(MAX_STREAMS)
        .max_header_list_size(MAX_HEADERS)
        .max_send_buf_size(SEND_BUFFER)
        .max_pending_accept_reset_streams(MAX_RESETS_PENDING)
        .max_local_error_reset_streams(MAX_RESETS_FOR_MISTAKES)
        .auto_date_header(false)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT);
    let offence = {
        let ended = Arc::clone(&ended);
        Box::new(move |reason| ended.ended(reason, peer))
    };
    let io = FrameGuard::new(io, watch, Arc::clone(&activity), offence);
    let mut connection = std::pin::pin!(http.serve_connection(TokioIo::new(io), service));
    let accepted = Instant::from_std(activity.accepted());
    let mut look = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
    let (mut draining, mut told) = (false, false);
    loop {
        tokio::select! {
            outcome = connection.as_mut() => {
                if let Err(e) = outcome {
                    if is_abuse(&e) {
                        ended.ended(Reason::Http2Abuse, peer);
                    }
                    log::debug!("event=grpc_connection_ended peer={peer} cause=\"{e}\"");
                }
                return;
            }
            () = shutdown.cancelled(), if !draining => {
                draining = true;
                connection.as_mut().graceful_shutdown();
            }
            () = abort.cancelled() => return,
            () = place.told(), if !told => {
                told = true;
                if lifetime.send_away(activity.age(), Reason::FleetBalance) {
                    ended.ended(Reason::FleetBalance, peer);
                    place.leaves();
                    connection.as_mut().graceful_shutdown();
                    look.as_mut().reset(Instant::now());
                }
            }
            () = look.as_mut() => {
                let facts = Facts {
                    idle_since: activity.idle_since(),
                    incomplete_since: activity.incomplete_since(),
                };
                match lifetime.look(activity.age(), facts) {
                    Verdict::Wait(until) => {
                        // A time too far for the clock is never.
                        let at = accepted.checked_add(until.min(FAR)).unwrap_or(accepted + FAR);
                        look.as_mut().reset(at);
                    }
                    Verdict::Leave(reason) => {
                        ended.ended(reason, peer);
                        place.leaves();
                        connection.as_mut().graceful_shutdown();
                        look.as_mut().reset(Instant::now());
                    }
                    Verdict::Cut(reason) => {
                        ended.ended(reason, peer);
                        return;
                    }
                }
            }
        }
    }
}

/// Has calls polled beside their connection and the actors, by the same scheduler: two on one thread wake each
/// other through the system.
#[derive(Clone, Copy, Debug)]
struct OnThisThread;

impl<F: Future + 'static> Executor<F> for OnThisThread {
    fn execute(&self, call: F) {
        drop(tokio::task::spawn_local(call));
    }
}

/// Longer than a gateway lives.
const FAR: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);

/// Whether the library ended the connection because its client overdid something.
fn is_abuse(error: &hyper::Error) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<h2::Error>());
    cause.is_some_and(|cause| {
        cause.is_library() && cause.reason() == Some(h2::Reason::ENHANCE_YOUR_CALM)
    })
}
