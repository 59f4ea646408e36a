//! Port allocation for child processes whose ports must be known in advance.

use std::net::{TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU16, Ordering};

/// Below the ephemeral range (from 32768 on Linux), so that no outgoing connection takes a port
/// between the check and the bind. Does not overlap with the clusters of `xtask`.
const RANGE: Range<u16> = 11_000..26_000;

/// Returns ports that are currently free for both TCP and UDP. Successive calls in one process
/// cycle through the range.
///
/// # Errors
/// Fails if too few ports in the range are free.
pub fn free(count: usize) -> std::io::Result<Vec<u16>> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let size = RANGE.end - RANGE.start;
    // Concurrent processes start at different offsets.
    let start = u16::try_from(std::process::id() * 97 % u32::from(size)).unwrap_or(0);
    let tried = (0..size).map(|_| {
        let step = NEXT.fetch_add(1, Ordering::Relaxed) % size;
        RANGE.start + (start + step) % size
    });
    let ports: Vec<u16> = tried.filter(|&port| is_free(port)).take(count).collect();
    if ports.len() < count {
        return Err(std::io::Error::other(format!("no {count} free ports in {RANGE:?}")));
    }
    Ok(ports)
}

fn is_free(port: u16) -> bool {
    // Check all interfaces, because gateways listen on all by default.
    TcpListener::bind(("0.0.0.0", port)).is_ok() && UdpSocket::bind(("0.0.0.0", port)).is_ok()
}
