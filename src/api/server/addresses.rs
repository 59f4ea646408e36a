//! Connection counts per client address, for `limits.connections_per_address`.
//!
//! An address is removed when its last connection closes, so there are never more entries than
//! connections.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

/// The connection counts of one frontend.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    open: Mutex<BTreeMap<IpAddr, usize>>,
}

/// A guard that counts one connection until it is dropped.
#[derive(Debug)]
pub(crate) struct Counted(Arc<Addresses>, IpAddr);

impl Addresses {
    /// Counts a connection from this address, or returns `None` if the address is at the limit.
    /// With 0 there is none, but the connection counts, because a reload may set one.
    pub(crate) fn enter(self: &Arc<Self>, address: IpAddr, limit: usize) -> Option<Counted> {
        let address = address.to_canonical();
        let mut open = self.open.lock();
        let count = open.entry(address).or_insert(0);
        if limit > 0 && *count >= limit {
            return None;
        }
        *count += 1;
        Some(Counted(Arc::clone(self), address))
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let Self(addresses, address) = self;
        let mut open = addresses.open.lock();
        if let Some(count) = open.get_mut(address) {
            *count -= 1;
            if *count == 0 {
                open.remove(address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_counted_separately_and_removed_when_unused() {
        let addresses = Arc::<Addresses>::default();
        let [one, other] = [1, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        let mapped = "::ffff:10.0.0.1".parse().expect("an address");
        let held =
            [one, mapped].map(|address| addresses.enter(address, 2).expect("below the limit"));
        assert!(addresses.enter(one, 2).is_none(), "both notations are one address");
        let _other = addresses.enter(other, 2).expect("of another address");
        drop(held);
        assert!(addresses.enter(one, 2).is_some(), "a closed connection frees its slot");
        assert_eq!(addresses.open.lock().len(), 1);
        let all: Vec<_> = (0..10).map(|_| addresses.enter(one, 0)).collect();
        assert!(all.iter().all(Option::is_some) && addresses.enter(one, 10).is_none());
    }
}
