//! Listening for clients: on every address of a host, and with the wildcard for IPv4 and IPv6 alike.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs as _};
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use tokio::net::TcpStream;

/// Connections that wait to be accepted.
const BACKLOG: i32 = 2048;
/// How long the handshakes of TCP that have begun may take before a port closes: enough for a local network.
const ROUND_TRIP: Duration = Duration::from_millis(3);
/// How long those who connected before a port closed may take for PROXY header, TLS and first bytes.
const LAST_HANDSHAKE: Duration = Duration::from_secs(2);

/// Listens on all addresses of this host. Port 0 takes a free one, the same for all.
///
/// # Errors
/// None can be listened on, or somebody else has the port of one.
pub(crate) fn bind(host: &str, port: u16) -> io::Result<Vec<TcpListener>> {
    let mut addresses: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
    // To a JVM the wildcard of IPv4 is that of both. A socket of its own keeps addresses of IPv4 what they are.
    if addresses.iter().any(|address| address.ip() == Ipv4Addr::UNSPECIFIED) {
        addresses.push((Ipv6Addr::UNSPECIFIED, port).into());
    }
    let alone = addresses.len() == 1;
    let (mut bound, mut failed) = (Vec::<TcpListener>::new(), None);
    for mut address in addresses {
        if let (0, Some(first)) = (port, bound.first()) {
            address.set_port(first.local_addr()?.port());
        }
        match listen(address, !alone) {
            Ok(listener) => bound.push(listener),
            Err(error) if error.kind() == ErrorKind::AddrInUse && port != 0 => return Err(error),
            // Not every machine has IPv6.
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    let nowhere = || io::Error::new(ErrorKind::AddrNotAvailable, "the host has no address");
    if bound.is_empty() { Err(failed.unwrap_or_else(nowhere)) } else { Ok(bound) }
}

fn listen(address: SocketAddr, only_its_kind: bool) -> io::Result<TcpListener> {
    let protocol = Some(socket2::Protocol::TCP);
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, protocol)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(only_its_kind)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// The next connection to any of these.
///
/// # Errors
/// The system's.
pub(crate) async fn accept(
    listeners: &[tokio::net::TcpListener],
) -> io::Result<(TcpStream, SocketAddr)> {
    std::future::poll_fn(|cx| {
        let mut accepted = listeners.iter().map(|listener| listener.poll_accept(cx));
        accepted.find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
    .await
}

/// Ends listening. Gives those who have connected and were not accepted yet: the system would reset them.
pub(crate) async fn close(listeners: Vec<tokio::net::TcpListener>) -> Vec<(TcpStream, SocketAddr)> {
    #[cfg(target_os = "linux")]
    if let Err(error) = listeners.iter().try_for_each(drop_syns) {
        log::debug!("event=syn_filter_refused cause=\"{error}\"");
    }
    tokio::time::sleep(ROUND_TRIP).await;
    let mut late = Vec::new();
    for listener in listeners {
        if let Err(error) = empty_backlog(listener, &mut late) {
            log::warn!("event=backlog_not_accepted cause=\"{error}\"");
        }
    }
    late
}

/// Waits for the handshake of an accepted connection, but not for long once its port is `closed`.
pub(crate) async fn finish_handshake<T>(
    handshake: Pin<&mut impl Future<Output = Option<T>>>,
    closed: impl Future<Output = ()>,
) -> Option<T> {
    let too_late = async {
        closed.await;
        tokio::time::sleep(LAST_HANDSHAKE).await;
    };
    tokio::select! {
        biased;
        done = handshake => done,
        () = too_late => None,
    }
}

/// Lets nobody new into the backlog, or they could enter between the last accept and the close. Their
/// systems try again, and are refused before anything was sent.
#[cfg(target_os = "linux")]
fn drop_syns(listener: &tokio::net::TcpListener) -> io::Result<()> {
    use socket2::{SockFilter, SockRef};
    // Classic BPF, over the header of TCP.
    const LOAD_BYTE: u16 = 0x30;
    const JUMP_IF_SET: u16 = 0x45;
    const KEEP_BYTES: u16 = 0x06;
    const FLAGS_OFFSET: u32 = 13;
    const SYN: u32 = 0x02;
    SockRef::from(listener).attach_filter(&[
        SockFilter::new(LOAD_BYTE, 0, 0, FLAGS_OFFSET),
        SockFilter::new(JUMP_IF_SET, 0, 1, SYN),
        SockFilter::new(KEEP_BYTES, 0, 0, 0),
        SockFilter::new(KEEP_BYTES, 0, 0, u32::MAX),
    ])
}

/// Asks the system itself: the runtime hears of a connection later, and lets a task take only so many.
fn empty_backlog(
    listener: tokio::net::TcpListener,
    into: &mut Vec<(TcpStream, SocketAddr)>,
) -> io::Result<()> {
    let listener = listener.into_std()?;
    for _ in 0..=BACKLOG {
        match listener.accept() {
            Ok((stream, peer)) => {
                stream.set_nonblocking(true)?;
                into.push((TcpStream::from_std(stream)?, peer));
            }
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn who_connected_before_the_end_is_served() {
        let bound = bind("127.0.0.1", 0).expect("a free port").remove(0);
        let address = bound.local_addr().expect("bound");
        let listener = tokio::net::TcpListener::from_std(bound).expect("a listener");
        assert!(accept(std::slice::from_ref(&listener)).now_or_never().is_none());
        let clients: Vec<_> =
            (0..3).map(|_| TcpStream::connect(address).expect("connects")).collect();
        assert_eq!(close(vec![listener]).await.len(), clients.len());
        assert!(TcpStream::connect(address).is_err(), "nobody listens any more");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn who_connects_while_the_port_closes_is_refused_not_reset() {
        let bound = bind("127.0.0.1", 0).expect("a free port").remove(0);
        let address = bound.local_addr().expect("bound");
        let listener = tokio::net::TcpListener::from_std(bound).expect("a listener");
        match drop_syns(&listener) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return eprintln!("skipped: this system keeps socket filters from us");
            }
            attached => attached.expect("a filter"),
        }
        let mut connecting = Box::pin(tokio::net::TcpStream::connect(address));
        assert!(tokio::time::timeout(ROUND_TRIP, &mut connecting).await.is_err(), "it got in");
        assert!(close(vec![listener]).await.is_empty());
        assert_eq!(connecting.await.expect_err("closed").kind(), ErrorKind::ConnectionRefused);
    }

    #[test]
    fn the_wildcard_is_that_of_both_kinds() {
        let bound = bind("0.0.0.0", 0).expect("a free port");
        let port = bound[0].local_addr().expect("bound").port();
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("by IPv4");
        // Where the machine has IPv6.
        if TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok() {
            TcpStream::connect((Ipv6Addr::LOCALHOST, port)).expect("by IPv6");
        }
        let taken = bind("0.0.0.0", port).expect_err("there is somebody");
        assert_eq!(taken.kind(), ErrorKind::AddrInUse);
        drop(bound);
        let local = bind("localhost", 0).expect("a free port");
        let ports = local.iter().map(|one| one.local_addr().expect("bound").port());
        assert_eq!(ports.collect::<std::collections::BTreeSet<_>>().len(), 1);
    }
}
