//! Client listeners. They bind every address of a host, and the wildcard covers IPv4 and IPv6.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs as _};
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use indexmap::IndexSet;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpStream;

use beegate_model::event;
use beegate_runtime::os::require_free_port;

/// The listen backlog.
const BACKLOG: i32 = 2048;
/// How long TCP handshakes in progress get to finish before a port closes. Enough for a local
/// network.
const ROUND_TRIP: Duration = Duration::from_millis(3);
/// How long clients that connected before the port closed get for the PROXY header, TLS and their
/// first bytes.
const LAST_HANDSHAKE: Duration = Duration::from_secs(2);

/// Listens on all addresses of this host. Port 0 picks a free one, the same for all addresses.
///
/// # Errors
/// No address can be bound, or the port is in use on one of them.
pub(crate) fn bind(host: &str, port: u16) -> io::Result<Vec<TcpListener>> {
    let mut addresses: Vec<SocketAddr> = match host {
        // Resolvers differ in which of the two they return.
        "localhost" => vec![(Ipv4Addr::LOCALHOST, port).into(), (Ipv6Addr::LOCALHOST, port).into()],
        _ => (host, port).to_socket_addrs()?.collect(),
    };
    // On the JVM, the IPv4 wildcard also covers IPv6. A separate IPv6 socket avoids IPv4-mapped
    // peer addresses.
    if addresses.iter().any(|address| address.ip() == Ipv4Addr::UNSPECIFIED) {
        addresses.push((Ipv6Addr::UNSPECIFIED, port).into());
    }
    bind_all(addresses, port)
}

fn bind_all(addresses: Vec<SocketAddr>, port: u16) -> io::Result<Vec<TcpListener>> {
    // A hosts file may list a name twice with one address.
    let addresses: IndexSet<SocketAddr> = addresses.into_iter().collect();
    let alone = addresses.len() == 1;
    let mut bound = Vec::<TcpListener>::new();
    let mut failed = None;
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

fn listen(address: SocketAddr, only_v6: bool) -> io::Result<TcpListener> {
    require_free_port(address)?;
    let protocol = Some(socket2::Protocol::TCP);
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, protocol)?;
    // On Windows, this would take over a port on which another program listens.
    socket.set_reuse_address(cfg!(unix))?;
    if address.is_ipv6() {
        socket.set_only_v6(only_v6)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Accepts the next connection on any of these listeners.
///
/// # Errors
/// The system call fails.
pub(crate) async fn accept(
    listeners: &[tokio::net::TcpListener],
) -> io::Result<(TcpStream, SocketAddr)> {
    std::future::poll_fn(|cx| {
        let mut accepted = listeners.iter().map(|listener| listener.poll_accept(cx));
        accepted.find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
    .await
}

/// Closes the listeners. Returns the connections still in the backlog, which the kernel would
/// otherwise reset.
pub(crate) async fn close(listeners: Vec<tokio::net::TcpListener>) -> Vec<(TcpStream, SocketAddr)> {
    #[cfg(target_os = "linux")]
    if let Err(error) = listeners.iter().try_for_each(drop_syns) {
        event!(Debug, "syn_filter_refused", cause = quoted(error));
    }
    tokio::time::sleep(ROUND_TRIP).await;
    let mut late = Vec::new();
    for listener in listeners {
        if let Err(error) = empty_backlog(listener, &mut late) {
            event!(Warn, "backlog_not_accepted", cause = quoted(error));
        }
    }
    late
}

/// Waits for the handshake of an accepted connection, with a short timeout once its port is
/// `closed`. It is boxed, so that an open connection does not keep kilobytes of its state.
pub(crate) async fn finish_handshake<T>(
    handshake: Pin<Box<impl Future<Output = Option<T>>>>,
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

/// Stops new connections from entering the backlog between the last accept and the close. Their
/// clients retransmit the SYN and are refused before they have sent anything.
#[cfg(target_os = "linux")]
fn drop_syns(listener: &tokio::net::TcpListener) -> io::Result<()> {
    use socket2::{SockFilter, SockRef};
    // Classic BPF, applied to the TCP header.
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

/// Accepts directly from the kernel, because the runtime learns of connections late and limits how
/// many a task may accept at once.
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
    async fn connections_in_the_backlog_are_served_after_close() {
        let bound = bind("127.0.0.1", 0).expect("a free port").remove(0);
        let address = bound.local_addr().expect("bound");
        let listener = tokio::net::TcpListener::from_std(bound).expect("a listener");
        assert!(accept(std::slice::from_ref(&listener)).now_or_never().is_none());
        let clients: Vec<_> =
            (0..3).map(|_| TcpStream::connect(address).expect("connects")).collect();
        assert_eq!(close(vec![listener]).await.len(), clients.len());
        assert!(TcpStream::connect(address).is_err(), "the port is closed");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn connecting_during_close_is_refused_not_reset() {
        let bound = bind("127.0.0.1", 0).expect("a free port").remove(0);
        let address = bound.local_addr().expect("bound");
        let listener = tokio::net::TcpListener::from_std(bound).expect("a listener");
        match drop_syns(&listener) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return eprintln!("skipped: this system does not allow socket filters");
            }
            attached => attached.expect("a filter"),
        }
        let mut connecting = Box::pin(tokio::net::TcpStream::connect(address));
        assert!(tokio::time::timeout(ROUND_TRIP, &mut connecting).await.is_err(), "it got in");
        assert!(close(vec![listener]).await.is_empty());
        assert_eq!(connecting.await.expect_err("closed").kind(), ErrorKind::ConnectionRefused);
    }

    #[test]
    fn an_address_that_is_listed_twice_is_bound_once() {
        let address: SocketAddr = harness::ports::address();
        let bound = bind_all(vec![address, address], address.port()).expect("a free port");
        assert_eq!(bound.len(), 1);
    }

    #[test]
    fn wildcard_covers_ipv4_and_ipv6() {
        let bound = bind("0.0.0.0", 0).expect("a free port");
        let port = bound[0].local_addr().expect("bound").port();
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("by IPv4");
        // Only if the machine has IPv6.
        if TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok() {
            TcpStream::connect((Ipv6Addr::LOCALHOST, port)).expect("by IPv6");
        }
        let taken = bind("0.0.0.0", port).expect_err("the port is in use");
        assert_eq!(taken.kind(), ErrorKind::AddrInUse);
        drop(bound);
        let local = bind("localhost", 0).expect("a free port");
        let ports = local.iter().map(|one| one.local_addr().expect("bound").port());
        assert_eq!(ports.collect::<std::collections::BTreeSet<_>>().len(), 1);
    }
}
