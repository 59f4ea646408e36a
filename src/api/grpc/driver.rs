//! Drives one HTTP/2 connection: until its client goes, it must go, or the gateway stops.
//!
//! The server's accept loop → **this** → `connection`. Who must go gracefully gets two GOAWAYs, as RFC
//! 9113 has it: the first lets through what the client sent before it read it.

use std::future::{pending, poll_fn};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use h2::{Ping, PingPong};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::connection::Connection;
use super::response::SEND_BUFFER;
use super::transport::{ClientIo, ClientSocket};
use crate::limits::flood::FloodWatch;
use crate::limits::frame_guard::FrameGuard;
use beegate_actors::gateway::{Activity, ConnectionControl};
use beegate_metrics::connections::{Connections, Reason};
use beegate_runtime::task;

/// HTTP/2 windows of a stream and of a connection, in bytes (gateway-behaviour §1).
const WINDOW: u32 = 1 << 20;
/// Largest frame, in bytes.
const MAX_FRAME: u32 = 16 << 10;
/// Longest request headers, in bytes. Longer ones end their call, and from four times as long on the
/// library ends the connection; the JVM gateway's 8 KiB would make that a large token.
const MAX_HEADERS: u32 = 32 << 10;
/// Concurrent streams the JVM gateway announces; `limits.calls_per_connection` answers before.
const MAX_STREAMS: u32 = i32::MAX as u32;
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
    pub socket: Rc<ClientSocket>,
    /// The same as HTTP/2 sees it.
    pub io: ClientIo,
    /// Its client.
    pub peer: SocketAddr,
    /// The decisions of its session.
    pub control: ConnectionControl,
    /// The activity counters of its session.
    pub activity: Arc<Activity>,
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
pub async fn serve(drive: Drive, calls: Rc<Connection>) {
    let (socket, peer) = (Rc::clone(&drive.socket), drive.peer);
    run(drive, calls).await;
    socket.closed(peer).await;
}

/// Runs until the connection must close. HTTP/2 has its own task, so calls do not poll any of this.
async fn run(drive: Drive, calls: Rc<Connection>) {
    let Drive { socket, io, peer, control, activity, watch, ended, shutdown, abort } = drive;
    let on_abuse = {
        let ended = Arc::clone(&ended);
        Box::new(move |reason| ended.ended(reason, peer))
    };
    let io = FrameGuard::new(io, watch, activity, on_abuse);
    let ((leave, leaving), (greeted, pings)) = (mpsc::channel(1), oneshot::channel());
    // Fails only if the connection has already closed.
    let go_away = || _ = leave.try_send(());
    let http = speak_http2(io, Rc::clone(&socket), calls, leaving, greeted);
    let http = AbortOnDropHandle::new(task::spawn_here(http));
    tokio::select! {
        outcome = http => {
            if let Ok(Err(e)) = outcome {
                if is_abuse(&e) {
                    ended.ended(Reason::Http2Abuse, peer);
                }
                log::debug!("event=grpc_connection_ended peer={peer} cause=\"{e}\"");
            }
        }
        () = stops_answering(pings, &socket) => {
            log::debug!("event=grpc_connection_ended peer={peer} cause=\"no pong\"");
        }
        () = control.run(shutdown.cancelled(), go_away) => {}
        () = abort.cancelled() => {}
    }
}

/// Accepts calls and moves their frames, until the connection ends.
async fn speak_http2(
    io: FrameGuard<ClientIo>,
    socket: Rc<ClientSocket>,
    calls: Rc<Connection>,
    mut leaving: mpsc::Receiver<()>,
    greeted: oneshot::Sender<Option<PingPong>>,
) -> Result<(), h2::Error> {
    let mut http = h2::server::Builder::new()
        .initial_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .max_frame_size(MAX_FRAME)
        .max_concurrent_streams(MAX_STREAMS)
        .max_header_list_size(MAX_HEADERS)
        .max_send_buffer_size(SEND_BUFFER)
        .max_pending_accept_reset_streams(MAX_RESETS_PENDING)
        .max_local_error_reset_streams(Some(MAX_RESETS_FOR_MISTAKES))
        .handshake::<_, Bytes>(io)
        .await?;
    // Without a receiver this task is about to be aborted.
    greeted.send(http.ping_pong()).ok();
    poll_fn(|cx| {
        if leaving.poll_recv(cx).is_ready() {
            http.graceful_shutdown();
        }
        socket.corked(cx, |cx| {
            while let Some((request, back)) = ready!(http.poll_accept(cx)?) {
                calls.accept(request, back);
            }
            Poll::Ready(Ok(()))
        })
    })
    .await
}

/// Pings a client that is silent. Resolves when it does not answer.
async fn stops_answering(pings: oneshot::Receiver<Option<PingPong>>, socket: &ClientSocket) {
    if let Ok(Some(mut pings)) = pings.await {
        let mut answered = Instant::now();
        loop {
            let heard = socket.heard();
            tokio::time::sleep_until(heard.max(answered) + PING_INTERVAL).await;
            if socket.heard() == heard {
                match tokio::time::timeout(PING_TIMEOUT, pings.ping(Ping::opaque())).await {
                    Ok(Ok(_pong)) => answered = Instant::now(),
                    Ok(Err(_closed)) => break,
                    Err(_elapsed) => return,
                }
            }
        }
    }
    // The connection ends by itself.
    pending().await
}

/// Whether the library ended the connection because its client overdid something.
fn is_abuse(error: &h2::Error) -> bool {
    error.is_library() && error.reason() == Some(h2::Reason::ENHANCE_YOUR_CALM)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    #[tokio::test]
    async fn a_silent_client_stays_as_long_as_it_answers_pings() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let silent =
            ClientSocket::new(TcpStream::connect(listener.local_addr().unwrap()).await.unwrap());
        tokio::time::pause();
        let (near, far) = tokio::io::duplex(4096);
        let (_requests, mut client) = h2::client::handshake(far).await.unwrap();
        let mut server = h2::server::handshake(near).await.unwrap();
        let (greeted, pings) = oneshot::channel();
        greeted.send(server.ping_pong()).unwrap();
        tokio::spawn(async move { server.accept().await.is_none() });
        let mut dead = pin!(stops_answering(pings, &silent));
        tokio::select! {
            _ = &mut client => panic!("the connection ended"),
            () = &mut dead => panic!("it answers"),
            () = tokio::time::sleep(Duration::from_secs(100)) => {}
        }
        let since = Instant::now();
        tokio::time::timeout(Duration::from_secs(100), dead).await.unwrap();
        // The next ping is due at 120 s.
        assert_eq!(since.elapsed().as_secs_f64().round(), 40.0);
    }
}
