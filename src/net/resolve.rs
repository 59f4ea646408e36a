//! Name resolution, with a cache, for members that advertise a host name.
//!
//! Names go to the system's resolver unchanged, so the search list and `ndots` of `resolv.conf`
//! apply. Results are cached for a few seconds, because every gossip datagram needs one. They are
//! evicted when a connection fails, because the broker may have moved.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::sockets;
use beegate_metrics::messaging::Lookups;
use beegate_runtime::clock::instant;
use beegate_wire::address::Address;

/// How long a result is cached.
const CACHE_TTL: Duration = Duration::from_secs(5);
/// Capacity of the cache. It is cleared when it is full.
const NAMES_MAX: usize = 4096;

/// Resolves names and briefly caches the results.
#[derive(Debug, Default)]
pub struct Resolver {
    known: Mutex<HashMap<Box<str>, CacheEntry>>,
    lookups: Arc<Lookups>,
}

#[derive(Clone, Debug)]
struct CacheEntry {
    addresses: Vec<IpAddr>,
    since: Instant,
}

impl Resolver {
    /// Creates a resolver with an empty cache that counts its lookups in `lookups`.
    pub(super) fn new(lookups: Arc<Lookups>) -> Self {
        Self { known: Mutex::default(), lookups }
    }

    /// The socket addresses behind `address`. Never empty.
    ///
    /// # Errors
    /// The lookup fails, or finds no address ([`io::ErrorKind::NotFound`]).
    pub async fn resolve(&self, address: &Address) -> io::Result<Vec<SocketAddr>> {
        let port = address.port;
        if let Ok(ip) = address.host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(ip, port)]);
        }
        if let Some(addresses) = self.fresh(&address.host) {
            return Ok(with_port(&addresses, port));
        }
        let addresses = self.lookup(&address.host).await?;
        let mut known = self.known.lock();
        if known.len() >= NAMES_MAX {
            known.clear();
        }
        let since = instant();
        known.insert((&*address.host).into(), CacheEntry { addresses: addresses.clone(), since });
        Ok(with_port(&addresses, port))
    }

    async fn lookup(&self, host: &str) -> io::Result<Vec<IpAddr>> {
        let addresses = sockets::lookup(host, 0).await.and_then(|addresses| {
            if addresses.is_empty() {
                return Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address"));
            }
            Ok(addresses.iter().map(SocketAddr::ip).collect())
        });
        self.lookups.ended(addresses.is_ok());
        addresses
    }

    /// Evicts a name whose addresses were unreachable, so that it is resolved again.
    pub fn evict(&self, address: &Address) {
        self.known.lock().remove(&*address.host);
    }

    fn fresh(&self, host: &str) -> Option<Vec<IpAddr>> {
        let known = self.known.lock();
        let found = known
            .get(host)
            .filter(|known| instant().saturating_duration_since(known.since) < CACHE_TTL)?;
        Some(found.addresses.clone())
    }
}

fn with_port(addresses: &[IpAddr], port: u16) -> Vec<SocketAddr> {
    addresses.iter().map(|ip| SocketAddr::new(*ip, port)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_metrics::messaging::Traffic;
    use beegate_metrics::{Exposition, Source as _};

    #[tokio::test]
    async fn result_is_cached_until_a_connection_fails() {
        let resolver = Resolver::default();
        let address = Address::new("localhost", 26502);
        let found = resolver.resolve(&address).await.unwrap();
        assert!(found.iter().all(|found| found.ip().is_loopback() && found.port() == 26502));

        let moved = IpAddr::from([192, 0, 2, 7]);
        resolver.known.lock().get_mut("localhost").unwrap().addresses = vec![moved];
        let found = resolver.resolve(&address).await.unwrap();
        assert_eq!(found, [SocketAddr::new(moved, 26502)], "kept");

        resolver.evict(&address);
        assert!(resolver.resolve(&address).await.unwrap()[0].ip().is_loopback(), "resolved again");
    }

    #[tokio::test]
    async fn cached_result_expires() {
        let resolver = Resolver::default();
        let address = Address::new("localhost", 1);
        resolver.resolve(&address).await.unwrap();
        let old = Instant::now().checked_sub(CACHE_TTL).expect("the uptime exceeds the TTL");
        resolver.known.lock().get_mut("localhost").unwrap().since = old;
        assert_eq!(resolver.fresh("localhost"), None);
    }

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
