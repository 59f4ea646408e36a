//! Detects ports in use where binding does not.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::time::Duration;

/// Windows retries a closed port for seconds, whereas a local listener accepts at once.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(50);

/// Call this before binding. Unlike Linux, other systems let a program bind one address of a port
/// on which another listens for all addresses, and so take its connections.
///
/// # Errors
/// Another program accepts connections at this address.
pub fn require_free_port(address: SocketAddr) -> io::Result<()> {
    if !cfg!(target_os = "linux") && address.port() != 0 && has_listener(address) {
        return Err(ErrorKind::AddrInUse.into());
    }
    Ok(())
}

fn has_listener(address: SocketAddr) -> bool {
    let target = match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => (Ipv4Addr::LOCALHOST, address.port()).into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => (Ipv6Addr::LOCALHOST, address.port()).into(),
        _ => address,
    };
    TcpStream::connect_timeout(&target, CONNECT_TIMEOUT).is_ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_listener_is_found_at_an_address_that_overlaps_with_its_own() {
        let all = Ipv4Addr::UNSPECIFIED;
        let local = Ipv4Addr::LOCALHOST;
        for (theirs, ours) in [(all, local), (local, all)] {
            let listener = TcpListener::bind((theirs, 0)).unwrap();
            let address = listener.local_addr().unwrap();
            assert!(has_listener((ours, address.port()).into()));
            let client = TcpStream::connect((local, address.port())).unwrap();
            assert!(!has_listener(client.local_addr().unwrap()));
        }
    }
}
