//! Connection counts per client address, for `limits.connections_per_address`.
//!
//! An address is removed when its last connection closes, so there are never more entries than
//! connections.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

/// The connection counts of one frontend.
#[derive(Debug)]
pub(crate) struct Addresses {
    /// Maximum number of connections per address; 0 means no limit.
    limit: usize,
    open: Mutex<BTreeMap<IpAddr, usize>>,
}

/// A guard that counts one connection until it is dropped.
#[derive(Debug)]
pub(crate) struct Counted(Option<(Arc<Addresses>, IpAddr)>);

impl Addresses {
    /// Allows `limit` connections per address; 0 means no limit.
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, open: Mutex::default() })
    }

    /// The limit.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// Counts a connection from this address, or returns `None` if the address is at its limit.
    pub(crate) fn enter(self: &Arc<Self>, address: IpAddr) -> Option<Counted> {
        if self.limit == 0 {
            return Some(Counted(None));
        }
        let address = address.to_canonical();
        let mut open = self.open.lock();
        let count = open.entry(address).or_insert(0);
        if *count >= self.limit {
            return None;
        }
        *count += 1;
        Some(Counted(Some((Arc::clone(self), address))))
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let Some((addresses, address)) = self.0.take() else { return };
        let mut open = addresses.open.lock();
        if let Some(count) = open.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                open.remove(&address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_counted_separately_and_removed_when_unused() {
        let addresses = Addresses::new(2);
        let [one, other] = [1, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        let mapped = "::ffff:10.0.0.1".parse().expect("an address");
        let held = [one, mapped].map(|address| addresses.enter(address).expect("below the limit"));
        assert!(addresses.enter(one).is_none(), "both notations are one address");
        let _other = addresses.enter(other).expect("of another address");
        drop(held);
        assert!(addresses.enter(one).is_some(), "a closed connection frees its slot");
        assert_eq!(addresses.open.lock().len(), 1);
        let free = Addresses::new(0);
        let all: Vec<_> = (0..10).map(|_| free.enter(one)).collect();
        assert!(all.iter().all(Option::is_some) && free.open.lock().is_empty());
    }
}
