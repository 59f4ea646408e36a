//! Finds out what a port speaks, after a call without TLS has failed there.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::error::Protocol;

/// How long a server may take to reveal its protocol.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The first byte of a TLS record with an alert.
const TLS_ALERT: u8 = 21;
/// The type of the frame with which an HTTP/2 server begins.
const SETTINGS: u8 = 4;

/// Sends a request in HTTP/1.1, and recognizes the start of the response.
pub(super) async fn protocol(address: &str) -> Option<Protocol> {
    let probe = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").await?;
        let mut start = [0; 5];
        stream.read_exact(&mut start).await?;
        Ok::<_, io::Error>(start)
    };
    match &tokio::time::timeout(TIMEOUT, probe).await.ok()?.ok()? {
        b"HTTP/" => Some(Protocol::Http),
        [TLS_ALERT, 3, ..] => Some(Protocol::Tls),
        [0, _, _, SETTINGS, 0] => Some(Protocol::Grpc),
        _ => None,
    }
}
