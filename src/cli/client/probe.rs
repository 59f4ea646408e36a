//! Finds out what a port speaks or requires, after a call has failed there. Like that call, a probe
//! goes through the environment's proxy.

use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use beegate_tls::USER_AGENT;
use tokio_rustls::TlsConnector;

use super::target::Endpoint;
use crate::error::Protocol;
use beegate_tls::{Peer, explain};

/// How long a server may take to reveal its protocol.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The first byte of a TLS record with an alert.
const TLS_ALERT: u8 = 21;
/// The type of the frame with which an HTTP/2 server begins.
const SETTINGS: u8 = 4;

/// Sends a request in HTTP/1.1, and recognizes the start of the response.
pub(super) async fn protocol(address: &str) -> Option<Protocol> {
    let probe = async {
        let to = format!("http://{address}").parse().ok()?;
        let mut stream = beegate_tls::connect(to).await.ok()?.into_inner();
        let headers = format!("Host: localhost\r\nUser-Agent: {USER_AGENT}\r\nConnection: close");
        stream.write_all(format!("GET / HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await.ok()?;
        let mut start = [0; 5];
        stream.read_exact(&mut start).await.ok()?;
        Some(start)
    };
    match &tokio::time::timeout(TIMEOUT, probe).await.ok()?? {
        b"HTTP/" => Some(Protocol::Http),
        [TLS_ALERT, 3, ..] => Some(Protocol::Tls),
        [0, _, _, SETTINGS, 0] => Some(Protocol::Grpc),
        _ => None,
    }
}

/// Why a gRPC port refuses our certificate. In TLS 1.3 it says so after the handshake, and a call
/// that is already writing may see only a broken pipe. So this connection only reads.
pub(super) async fn refusal(to: &Endpoint, mut tls: ClientConfig) -> Option<String> {
    tls.alpn_protocols = vec![b"h2".to_vec()];
    let name = to.host.trim_matches(['[', ']']).to_owned().try_into().ok()?;
    let probe = async {
        let tcp = beegate_tls::connect(to.url().parse().ok()?).await.ok()?.into_inner();
        let mut stream = TlsConnector::from(Arc::new(tls)).connect(name, tcp).await.ok()?;
        explain(&stream.read_u8().await.err()?, Peer::Gateway)
    };
    tokio::time::timeout(TIMEOUT, probe).await.ok()?
}
