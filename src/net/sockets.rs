//! The sockets of the cluster transport: the system's, or those of a simulated network.
//!
//! Every other file of [`net`](super) takes them from here. The feature `simulation` is for tests
//! only: it puts [turmoil](https://docs.rs/turmoil)'s hosts and links in the system's place.

#[cfg(not(feature = "simulation"))]
pub use system::*;

#[cfg(feature = "simulation")]
pub use simulated::*;

#[cfg(not(feature = "simulation"))]
mod system {
    use std::io::{self, ErrorKind};
    use std::net::{Ipv6Addr, SocketAddr};
    use std::time::Duration;

    use socket2::{SockRef, TcpKeepalive};
    pub use tokio::net::{TcpListener, TcpStream, UdpSocket};
    use tokio::runtime::Handle;

    /// Idle time before the kernel probes a silent peer.
    const TCP_KEEP_ALIVE: Duration = Duration::from_secs(60);
    /// Connections that may wait to be accepted. Each data thread of a gateway dials each broker, all at once.
    const BACKLOG: i32 = 2048;
    /// Whether an accepted socket has the options of its listener. Each probe of a broker is one.
    const INHERITS_OPTIONS: bool = cfg!(target_os = "linux");

    /// The addresses of a host name.
    ///
    /// # Errors
    /// The resolver's.
    pub async fn lookup(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        Ok(tokio::net::lookup_host((host, port)).await?.collect())
    }

    /// Listens on the first of these addresses that can be bound. The wildcard of IPv4 is that of IPv6,
    /// too, as it is to a JVM.
    ///
    /// # Errors
    /// None can.
    pub async fn listen(candidates: &[SocketAddr]) -> io::Result<TcpListener> {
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
                // The machine has no IPv6, or keeps the two apart.
                Ok(_) | Err(_) => {}
            }
        }
        TcpListener::bind(candidates).await
    }

    /// Has another runtime watch the socket.
    ///
    /// # Errors
    /// The system's.
    pub fn hand_over(stream: TcpStream, runtime: &Handle) -> io::Result<TcpStream> {
        let _there = runtime.enter();
        TcpStream::from_std(stream.into_std()?)
    }

    /// Sets what every connection of the transport has: no delay, keep-alive.
    pub fn tune(stream: &TcpStream) {
        set_options(&SockRef::from(stream));
    }

    /// The same for one that was accepted where [`listen`] listens.
    pub fn tune_accepted(stream: &TcpStream) {
        if !INHERITS_OPTIONS {
            tune(stream);
        }
    }

    /// A socket that refuses an option still works, so that is only logged.
    fn set_options(socket: &SockRef<'_>) {
        let keep_alive = TcpKeepalive::new().with_time(TCP_KEEP_ALIVE);
        for result in [socket.set_tcp_nodelay(true), socket.set_tcp_keepalive(&keep_alive)] {
            if let Err(error) = result {
                log::debug!("event=socket_option_refused error=\"{error}\"");
            }
        }
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[cfg(target_os = "linux")]
        #[tokio::test]
        async fn hundreds_of_connections_may_wait_to_be_accepted() {
            let most = std::fs::read_to_string("/proc/sys/net/core/somaxconn").unwrap();
            let listener = listen(&[([127, 0, 0, 1], 0).into()]).await.unwrap();
            let address = listener.local_addr().unwrap();
            for _ in 0..most.trim().parse::<usize>().unwrap().min(300) {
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

    /// The address of a simulated host.
    ///
    /// # Errors
    /// There is no such host.
    pub async fn lookup(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        Ok(turmoil::net::lookup_host((host, port)).await?.collect())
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
        /// The next connection and where it comes from.
        ///
        /// # Errors
        /// None; it looks like the system's.
        pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
            self.0.accept().await
        }

        /// Where it listens: the wildcard, and its port.
        ///
        /// # Errors
        /// None; it looks like the system's.
        pub fn local_addr(&self) -> io::Result<SocketAddr> {
            self.0.local_addr()
        }
    }

    /// A simulated connection belongs to no runtime.
    ///
    /// # Errors
    /// None; it looks like the system's.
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
