//! Name resolution for members that advertise a host name.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::sockets;
use beegate_metrics::messaging::Lookups;
use beegate_runtime::dns::{self, Names};
use beegate_wire::address::Address;

/// Resolves names. It caches the results, because every gossip datagram needs one.
#[derive(Debug)]
pub struct Resolver(Names);

impl Resolver {
    /// Creates a resolver with an empty cache that counts its lookups in `lookups`.
    pub(super) fn new(lookups: Arc<Lookups>) -> Self {
        Self(Names::new(move |host| {
            let found = dns::lookup(host);
            lookups.ended(found.is_ok());
            found
        }))
    }

    /// The socket addresses behind `address`. Never empty.
    ///
    /// # Errors
    /// The lookup fails, and no earlier addresses are known.
    pub async fn resolve(&self, address: &Address) -> io::Result<Vec<SocketAddr>> {
        let found = match address.host.parse::<IpAddr>() {
            Ok(ip) => vec![ip],
            Err(_) => sockets::lookup(&self.0, &address.host).await?,
        };
        Ok(found.into_iter().map(|ip| SocketAddr::new(ip, address.port)).collect())
    }

    /// Has a name resolved again whose addresses were unreachable.
    pub fn doubt(&self, address: &Address) {
        self.0.doubt(&address.host);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_metrics::messaging::Traffic;
    use beegate_metrics::{Exposition, Source as _};

    #[tokio::test]
    async fn a_name_without_address_is_an_error_after_one_lookup() {
        let traffic = Traffic::default();
        let resolver = Resolver::new(traffic.lookups());
        // The empty label keeps the query from reaching a name server.
        assert!(resolver.resolve(&Address::new("zeebe-0..zeebe", 1)).await.is_err());
        let mut metrics = Exposition::default();
        traffic.expose(&mut metrics);
        let metrics = metrics.finish();
        assert!(metrics.contains("\nzeebe_dns_error_total 1"), "{metrics}");
    }
}
