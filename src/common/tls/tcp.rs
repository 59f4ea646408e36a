//! TCP connections to HTTP servers and proxies.

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::vec::IntoIter;

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use tower::service_fn;
use tower::util::BoxCloneSyncService;

use beegate_runtime::dns::{self, Names};

static NAMES: LazyLock<Names> = LazyLock::new(|| Names::new(dns::lookup));

/// Connects to the host of a URL, at its last known address if the name service fails.
pub type TcpConnector = HttpConnector<BoxCloneSyncService<Name, IntoIter<SocketAddr>, io::Error>>;

/// A connector for `http` and `https` URLs, without a timeout.
pub fn tcp_connector() -> TcpConnector {
    let mut tcp = HttpConnector::new_with_resolver(BoxCloneSyncService::new(service_fn(resolve)));
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp
}

async fn resolve(name: Name) -> io::Result<IntoIter<SocketAddr>> {
    // Connections are pooled, so the need for a new one may mean that the server has moved.
    NAMES.doubt(name.as_str());
    let found = NAMES.resolve(name.as_str()).await?;
    Ok(Vec::from_iter(found.into_iter().map(|ip| SocketAddr::new(ip, 0))).into_iter())
}
