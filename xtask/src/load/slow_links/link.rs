//! A network link with a bandwidth and a delay, between clients and their sockets.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream};
use tokio::net::TcpSocket;
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, sleep_until};

/// The size of a connection's buffers. Those of loopback would grow until they hide the link.
const BUFFER: usize = 128 << 10;
/// How much unused time the link makes up for, because timers are late.
const CATCH_UP: Duration = Duration::from_millis(100);

/// Its connections share the bandwidth evenly.
pub struct Link {
    up: Arc<Direction>,
    down: Arc<Direction>,
}

struct Direction {
    rate: usize,
    delay: Duration,
    /// The most bytes that a connection sends in one turn.
    packet: usize,
    free_at: Mutex<Instant>,
}

impl Link {
    /// `rate` is in bytes per second.
    pub fn new(rate: usize, round_trip: Duration, connections: usize) -> Self {
        // Large packets save CPU time, but each connection needs a few turns a second.
        let packet = (rate / connections / 2).clamp(1_400, BUFFER);
        let direction = || {
            let free_at = Mutex::new(Instant::now());
            Arc::new(Direction { rate, delay: round_trip / 2, packet, free_at })
        };
        Self { up: direction(), down: direction() }
    }

    /// Connects to a port on loopback.
    pub async fn connect(&self, port: u16) -> io::Result<DuplexStream> {
        let socket = TcpSocket::new_v4()?;
        socket.set_recv_buffer_size(BUFFER as u32)?;
        socket.set_nodelay(true)?;
        let (from_server, to_server) =
            socket.connect(([127, 0, 0, 1], port).into()).await?.into_split();
        let (client, near) = tokio::io::duplex(BUFFER);
        let (from_client, to_client) = tokio::io::split(near);
        tokio::spawn(Arc::clone(&self.up).carry(from_client, to_server));
        tokio::spawn(Arc::clone(&self.down).carry(from_server, to_client));
        Ok(client)
    }

    /// From now on nothing passes, and no socket is closed.
    pub async fn cut(&self) {
        for direction in [&self.up, &self.down] {
            *direction.free_at.lock().await += Duration::from_secs(3_600);
        }
    }
}

impl Direction {
    /// Copies until either side ends or fails. The other side sees a closed connection.
    async fn carry(
        self: Arc<Self>,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let (wire, mut under_way) = mpsc::channel(16);
        let send = async move {
            loop {
                let mut packet = BytesMut::with_capacity(self.packet);
                let Ok(length @ 1..) = from.read_buf(&mut packet).await else { return };
                let sent = self.reserve(length).await;
                wait_until(sent).await;
                if wire.send((Instant::now() + self.delay, packet)).await.is_err() {
                    return;
                }
            }
        };
        let receive = async move {
            while let Some((arrival, packet)) = under_way.recv().await {
                wait_until(arrival).await;
                to.write_all(&packet).await?;
            }
            to.shutdown().await
        };
        tokio::join!(send, receive).1
    }

    /// Queues a packet, and returns when it will have been sent.
    async fn reserve(&self, length: usize) -> Instant {
        let mut free_at = self.free_at.lock().await;
        let start = (*free_at).max(Instant::now() - CATCH_UP);
        *free_at = start + Duration::from_secs_f64(length as f64 / self.rate as f64);
        *free_at
    }
}

/// A timer would round even a past time up to the next millisecond.
async fn wait_until(time: Instant) {
    if time > Instant::now() {
        sleep_until(time).await;
    }
}
