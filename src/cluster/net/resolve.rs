//! Name resolution for members that advertise a host name.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use parking_lot::Mutex;

use super::sockets;
use beegate_metrics::messaging::Lookups;
use beegate_runtime::dns::{self, Names};
use beegate_wire::address::Address;

/// How many addresses with a failed attempt are remembered.
const FAILED_MAX: usize = 1024;

/// Resolves names. It caches the results, because every gossip datagram needs one.
#[derive(Debug)]
pub struct Resolver {
    names: Names,
    /// The addresses at which an attempt has failed, the latest last.
    failed: Mutex<Vec<SocketAddr>>,
}

/// An attempt to connect. It counts as failed when it is dropped, because that is all that a
/// caller's timeout does.
pub(super) struct PendingConnect<'a> {
    resolver: &'a Resolver,
    address: SocketAddr,
}

impl PendingConnect<'_> {
    pub(super) fn succeed(self) {
        std::mem::forget(self);
    }
}

impl Drop for PendingConnect<'_> {
    fn drop(&mut self) {
        let mut failed = self.resolver.failed.lock();
        failed.retain(|other| *other != self.address);
        if failed.len() >= FAILED_MAX {
            failed.remove(0);
        }
        failed.push(self.address);
    }
}

impl Resolver {
    /// Creates a resolver with an empty cache that counts its lookups in `lookups`.
    pub(super) fn new(lookups: Arc<Lookups>) -> Self {
        let names = Names::new(move |host| {
            let found = dns::lookup(host);
            lookups.ended(found.is_ok());
            found
        });
        Self { names, failed: Mutex::default() }
    }

    /// The socket addresses behind `address`. Never empty. Those that have failed come last, so that
    /// a silent one does not use up the time of every attempt.
    ///
    /// # Errors
    /// The lookup fails, and no earlier addresses are known.
    pub async fn resolve(&self, address: &Address) -> io::Result<Vec<SocketAddr>> {
        let found = match address.host.parse::<IpAddr>() {
            Ok(ip) => vec![ip],
            Err(_) => sockets::lookup(&self.names, &address.host).await?,
        };
        let mut found = Vec::from_iter(found.into_iter().map(|ip| (ip, address.port).into()));
        let failed = self.failed.lock();
        found.sort_by_cached_key(|one| failed.iter().position(|other| other == one));
        Ok(found)
    }

    pub(super) fn attempt(&self, address: SocketAddr) -> PendingConnect<'_> {
        PendingConnect { resolver: self, address }
    }

    /// Has a name resolved again whose addresses were unreachable.
    pub fn doubt(&self, address: &Address) {
        self.names.doubt(&address.host);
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

    #[tokio::test]
    async fn addresses_take_turns_until_one_works() {
        let names = Names::new(|_| Ok((1..=3).map(|n| IpAddr::from([127, 0, 0, n])).collect()));
        let resolver = Resolver { names, failed: Mutex::default() };
        for (expected, works) in
            [(1, false), (2, false), (3, false), (1, false), (2, true), (2, true)]
        {
            let first = resolver.resolve(&Address::new("zeebe", 9)).await.unwrap()[0];
            assert_eq!(first, SocketAddr::from(([127, 0, 0, expected], 9)));
            let attempt = resolver.attempt(first);
            if works {
                attempt.succeed();
            }
        }
    }
}
