//! Ports for processes that tests start and tell where to listen.

use std::net::{TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU16, Ordering};

/// Below those that systems give to outgoing connections (Linux: from 32768), so that no client takes
/// one between our look and the process that is to have it; and away from the clusters of `xtask`.
const RANGE: Range<u16> = 11_000..26_000;

/// Ports that nobody has now, for TCP and UDP. No two calls of a process get the same ones soon.
///
/// # Errors
/// All of the range are taken.
pub fn free(count: usize) -> std::io::Result<Vec<u16>> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let size = RANGE.end - RANGE.start;
    // Processes that run side by side begin elsewhere.
    let own = u16::try_from(std::process::id() * 97 % u32::from(size)).unwrap_or(0);
    let tried = (0..size).map(|_| {
        let turn = NEXT.fetch_add(1, Ordering::Relaxed) % size;
        RANGE.start + (own + turn) % size
    });
    let ports: Vec<u16> = tried.filter(|&port| is_free(port)).take(count).collect();
    if ports.len() < count {
        return Err(std::io::Error::other(format!("no {count} free ports in {RANGE:?}")));
    }
    Ok(ports)
}

fn is_free(port: u16) -> bool {
    // Everywhere, as gateways listen by default.
    TcpListener::bind(("0.0.0.0", port)).is_ok() && UdpSocket::bind(("0.0.0.0", port)).is_ok()
}
