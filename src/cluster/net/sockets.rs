//! The sockets of the cluster transport, real or simulated.
//!
//! All other modules of [`net`](super) import their sockets from here. The test-only feature
//! `simulation` replaces them with those of [turmoil](https://docs.rs/turmoil).

#[cfg(not(feature = "simulation"))]
pub use system::*;

#[cfg(feature = "simulation")]
pub use simulated::*;

#[cfg(not(feature = "simulation"))]
mod system {
    use std::io::{self, ErrorKind};
    use std::net::{IpAddr, Ipv6Addr, SocketAddr};
    use std::time::Duration;

    use socket2::{SockRef, TcpKeepalive};
    pub use tokio::net::{TcpListener, TcpStream, UdpSocket};
    use tokio::runtime::Handle;

    use beegate_runtime::dns::Names;
    use beegate_runtime::os::require_free_port;

    /// Idle time before the kernel probes a silent peer.
    const TCP_KEEP_ALIVE: Duration = Duration::from_secs(60);
    /// The listen backlog. All data threads of a gateway dial each broker at the same time.
    const BACKLOG: i32 = 2048;
    /// Whether accepted sockets inherit the listener's options. That saves system calls on every
    /// probe from a broker.
    const INHERITS_OPTIONS: bool = cfg!(target_os = "linux");

    /// The addresses of a host name.
    ///
    /// # Errors
    /// The lookup fails.
    pub async fn lookup(names: &Names, host: &str) -> io::Result<Vec<IpAddr>> {
        names.resolve(host).await
    }

    /// Listens on the first of these addresses that can be bound. As on the JVM, the IPv4 wildcard
    /// also covers IPv6.
    ///
    /// # Errors
    /// No address can be bound.
    pub async fn listen(candidates: &[SocketAddr]) -> io::Result<TcpListener> {
        candidates.iter().copied().try_for_each(require_free_port)?;
        let listener = bind(candidates).await?;
        let socket = SockRef::from(&listener);
        socket.listen(BACKLOG)?;
        if INHERITS_OPTIONS {
            set_options(&socket);
        }
        Ok(listener)
    }

    async fn bind(candidates: &[SocketAddr]) -> io::Result<TcpListener> {
        if let [SocketAddr::V4(any)] = candidates
            && any.ip().is_unspecified()
        {
            match TcpListener::bind((Ipv6Addr::UNSPECIFIED, any.port())).await {
                Ok(both) if !SockRef::from(&both).only_v6()? => return Ok(both),
                Err(taken) if taken.kind() == ErrorKind::AddrInUse => return Err(taken),
                // The machine has no IPv6 or no dual-stack sockets.
                Ok(_) | Err(_) => {}
            }
        }
        TcpListener::bind(candidates).await
    }

    /// Moves the socket to another runtime.
    ///
    /// # Errors
    /// The socket cannot be deregistered or registered.
    pub fn hand_over(stream: TcpStream, runtime: &Handle) -> io::Result<TcpStream> {
        let _there = runtime.enter();
        TcpStream::from_std(stream.into_std()?)
    }

    /// Sets the options of every transport connection: no delay and keep-alive.
    pub fn tune(stream: &TcpStream) {
        set_options(&SockRef::from(stream));
    }

    /// Like [`tune`], for a connection accepted by a listener from [`listen`].
    pub fn tune_accepted(stream: &TcpStream) {
        if !INHERITS_OPTIONS {
            tune(stream);
        }
    }

    /// A socket that rejects an option still works, so the error is only logged.
    fn set_options(socket: &SockRef<'_>) {
        let keep_alive = TcpKeepalive::new().with_time(TCP_KEEP_ALIVE);
        for result in [socket.set_tcp_nodelay(true), socket.set_tcp_keepalive(&keep_alive)] {
            if let Err(error) = result {
                beegate_model::event!(Debug, "socket_option_refused", error = quoted(error));
            }
        }
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[cfg(target_os = "linux")]
        #[tokio::test]
        async fn hundreds_of_connections_may_wait_to_be_accepted() {
            let somaxconn = std::fs::read_to_string("/proc/sys/net/core/somaxconn").unwrap();
            let listener = listen(&[([127, 0, 0, 1], 0).into()]).await.unwrap();
            let address = listener.local_addr().unwrap();
            for _ in 0..somaxconn.trim().parse::<usize>().unwrap().min(300) {
                let connected = TcpStream::connect(address);
                tokio::time::timeout(Duration::from_secs(10), connected).await.unwrap().unwrap();
            }
        }

        #[tokio::test]
        async fn an_accepted_connection_has_the_options() {
            let listener = listen(&[([127, 0, 0, 1], 0).into()]).await.unwrap();
            let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let (accepted, _) = listener.accept().await.unwrap();
            tune_accepted(&accepted);
            let socket = SockRef::from(&accepted);
            assert!(socket.tcp_nodelay().unwrap() && socket.keepalive().unwrap());
            assert_eq!(socket.tcp_keepalive_time().unwrap(), TCP_KEEP_ALIVE);
        }
    }
}

#[cfg(feature = "simulation")]
mod simulated {
    use std::fmt;
    use std::io;
    use std::net::{IpAddr, Ipv4Addr, SocketAddr};

    use turmoil::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
    pub use turmoil::net::{TcpStream, UdpSocket};

    use crate::transport::Transport;
    use beegate_runtime::dns::Names;

    /// The address of a simulated host.
    ///
    /// # Errors
    /// There is no such host.
    pub async fn lookup(_: &Names, host: &str) -> io::Result<Vec<IpAddr>> {
        Ok(turmoil::net::lookup_host((host, 0)).await?.map(|found| found.ip()).collect())
    }

    /// Listens on the port of the first of these addresses. A simulated host has one address, and
    /// can only be bound by the wildcard.
    ///
    /// # Errors
    /// The port is taken.
    pub async fn listen(candidates: &[SocketAddr]) -> io::Result<TcpListener> {
        let first = candidates.first().ok_or(io::ErrorKind::AddrNotAvailable)?;
        let any = (IpAddr::from(Ipv4Addr::UNSPECIFIED), first.port());
        Ok(TcpListener(turmoil::net::TcpListener::bind(any).await?))
    }

    /// A simulated listening socket.
    pub struct TcpListener(turmoil::net::TcpListener);

    impl fmt::Debug for TcpListener {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_tuple("TcpListener").field(&self.local_addr()).finish()
        }
    }

    impl TcpListener {
        /// Accepts a connection.
        ///
        /// # Errors
        /// Never fails; the signature matches the real socket's.
        pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
            self.0.accept().await
        }

        /// The bound address: the wildcard and the port.
        ///
        /// # Errors
        /// Never fails; the signature matches the real socket's.
        pub fn local_addr(&self) -> io::Result<SocketAddr> {
            self.0.local_addr()
        }
    }

    /// A simulated connection belongs to no runtime.
    ///
    /// # Errors
    /// Never fails; the signature matches the real socket's.
    pub fn hand_over(stream: TcpStream, _: &tokio::runtime::Handle) -> io::Result<TcpStream> {
        Ok(stream)
    }

    /// A simulated connection has no options.
    pub fn tune(_: &TcpStream) {}
    pub use tune as tune_accepted;

    impl Transport for TcpStream {
        type Read = OwnedReadHalf;
        type Write = OwnedWriteHalf;

        fn into_halves(self) -> (OwnedReadHalf, OwnedWriteHalf) {
            self.into_split()
        }
    }
}
