//! A client that writes raw HTTP/2 frames, including invalid ones.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};

use crate::TEST_TIMEOUT;

/// The DATA frame type.
pub const DATA: u8 = 0;
/// The HEADERS frame type.
pub const HEADERS: u8 = 1;
/// The PRIORITY frame type.
pub const PRIORITY: u8 = 2;
/// The RST_STREAM frame type.
pub const RST_STREAM: u8 = 3;
/// The SETTINGS frame type.
pub const SETTINGS: u8 = 4;
/// The PING frame type.
pub const PING: u8 = 6;
/// The GOAWAY frame type.
pub const GOAWAY: u8 = 7;
/// The WINDOW_UPDATE frame type.
pub const WINDOW_UPDATE: u8 = 8;
/// The CONTINUATION frame type.
pub const CONTINUATION: u8 = 9;

/// The flag on the last frame of a stream.
pub const END_STREAM: u8 = 1;
/// The flag on the last frame of a header block.
pub const END_HEADERS: u8 = 4;

/// The client connection preface.
pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The first byte of a literal header, by whether it enters HPACK's table.
const NOT_INDEXED: u8 = 0;
const INDEXED: u8 = 0x40;

/// Encodes a frame (RFC 9113 §4.1).
pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("small").to_be_bytes();
    let mut out = length[1..].to_vec();
    out.extend([kind, flags]);
    out.extend(stream.to_be_bytes());
    out.extend(payload);
    out
}

/// The headers of a gRPC call, as literals without indexing or Huffman coding (RFC 7541 §6.2.2).
pub fn headers(rpc: &str) -> Vec<u8> {
    call_headers(NOT_INDEXED, rpc)
}

/// The headers of a connection's first call, which fill HPACK's table, and those of each later call,
/// which only refer to it.
pub fn indexed_headers(rpc: &str) -> (Vec<u8>, Vec<u8>) {
    // The newest of the six entries has the index 62.
    (call_headers(INDEXED, rpc), (62..68).rev().map(|index| 0x80 | index).collect())
}

fn call_headers(indexing: u8, rpc: &str) -> Vec<u8> {
    let path = format!("/gateway_protocol.Gateway/{rpc}");
    literals(
        indexing,
        &[
            (":method", "POST"),
            (":scheme", "http"),
            (":path", &*path),
            (":authority", "beegate"),
            ("content-type", "application/grpc"),
            ("te", "trailers"),
        ],
    )
}

/// The headers of a GET request, encoded like [`headers`].
pub fn get(path: &str) -> Vec<u8> {
    let fixed = [(":method", "GET"), (":scheme", "http"), (":authority", "beegate")];
    literals(NOT_INDEXED, &[&fixed[..], &[(":path", path)]].concat())
}

/// The headers of a POST request with JSON, encoded like [`headers`].
pub fn post(path: &str) -> Vec<u8> {
    let fixed = [(":method", "POST"), (":scheme", "http"), (":authority", "beegate")];
    let own = [(":path", path), ("content-type", "application/json")];
    literals(NOT_INDEXED, &[&fixed[..], &own].concat())
}

fn literals(indexing: u8, headers: &[(&str, &str)]) -> Vec<u8> {
    let mut out = Vec::new();
    for (name, value) in headers {
        out.push(indexing);
        for text in [name, value] {
            out.push(u8::try_from(text.len()).expect("short"));
            out.extend(text.as_bytes());
        }
    }
    out
}

/// How the server closed a connection.
#[derive(Debug, Default)]
pub struct Ended {
    /// Error code and debug data of the last GOAWAY.
    pub goaway: Option<(u32, String)>,
    /// Whether the connection was closed without a reset.
    pub graceful: bool,
}

/// The type and stream id of each complete frame in these bytes.
pub fn frames(bytes: &[u8]) -> Vec<(u8, u32)> {
    take_frames(&mut bytes.to_vec())
}

/// Like [`frames`], and removes these frames, so that a long response is parsed only once.
pub fn take_frames(received: &mut Vec<u8>) -> Vec<(u8, u32)> {
    let mut bytes = &received[..];
    let mut found = Vec::new();
    while let Some((head, rest)) = bytes.split_at_checked(9) {
        let length = usize::from(head[0]) << 16 | usize::from(head[1]) << 8 | usize::from(head[2]);
        let Some((_, rest)) = rest.split_at_checked(length) else { break };
        found.push((head[3], u32::from_be_bytes(head[5..9].try_into().expect("four"))));
        bytes = rest;
    }
    *received = bytes.to_vec();
    found
}

/// A TCP connection to the server under test.
pub struct Raw {
    stream: TcpStream,
}

impl Raw {
    /// Connects to `http://host:port` without sending anything.
    pub async fn connect(address: &str) -> Self {
        let address = address.trim_start_matches("http://");
        Self { stream: TcpStream::connect(address).await.expect("connects") }
    }

    /// Like [`Raw::connect`], from this local address.
    pub async fn connect_from(local: [u8; 4], address: &str) -> Self {
        let address = address.trim_start_matches("http://").parse().expect("an address");
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind((local, 0).into()).expect("an address of the machine");
        Self { stream: socket.connect(address).await.expect("connects") }
    }

    /// Connects and sends the HTTP/2 preface and settings.
    pub async fn greeted(address: &str) -> Self {
        let mut raw = Self::connect(address).await;
        let greeting = [PREFACE, &frame(SETTINGS, 0, 0, &[])].concat();
        assert!(raw.send(&greeting).await, "the server accepts the preface");
        raw
    }

    /// Writes bytes. Returns `false` if the write fails or blocks for five seconds.
    pub async fn send(&mut self, bytes: &[u8]) -> bool {
        let sent = tokio::time::timeout(Duration::from_secs(5), self.stream.write_all(bytes)).await;
        sent.is_ok_and(|sent| sent.is_ok())
    }

    /// Sends frames until the server closes the connection or `max` have been sent.
    pub async fn flood(&mut self, mut next: impl FnMut(u32) -> Vec<u8>, max: u32) -> Ended {
        const AT_ONCE: u32 = 50;
        let mut sent = 0;
        while sent < max {
            let bytes: Vec<u8> = (sent..sent + AT_ONCE).flat_map(&mut next).collect();
            sent += AT_ONCE;
            if !self.send(&bytes).await {
                break;
            }
        }
        self.ended().await
    }

    /// Reads until the server closes the connection.
    pub async fn ended(&mut self) -> Ended {
        let mut bytes = Vec::new();
        let read = tokio::time::timeout(TEST_TIMEOUT, self.stream.read_to_end(&mut bytes)).await;
        let graceful = read.expect("the server closes the connection").is_ok();
        let mut rest = &bytes[..];
        let mut goaway = None;
        while let Some((head, tail)) = rest.split_at_checked(9) {
            let length =
                usize::from(head[0]) << 16 | usize::from(head[1]) << 8 | usize::from(head[2]);
            let Some((payload, tail)) = tail.split_at_checked(length) else { break };
            if head[3] == GOAWAY {
                let code = u32::from_be_bytes(payload[4..8].try_into().expect("four"));
                goaway = Some((code, String::from_utf8_lossy(&payload[8..]).into_owned()));
            }
            rest = tail;
        }
        Ended { goaway, graceful }
    }

    /// Reads the next available bytes.
    pub async fn read_some(&mut self) -> Vec<u8> {
        let mut buffer = vec![0; 16 * 1024];
        let read = tokio::time::timeout(TEST_TIMEOUT, self.stream.read(&mut buffer)).await;
        buffer.truncate(read.expect("in time").unwrap_or(0));
        buffer
    }
}
