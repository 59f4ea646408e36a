//! A bounded queue that is fair between addresses and user names.
//!
//! Entries are grouped by address, and within an address by name. Both levels are served
//! round-robin. When the queue is full, the newest entry of the largest group is evicted. So no
//! address or name can crowd out the others.

use std::collections::VecDeque;
use std::net::IpAddr;

/// A queue with round-robin order and eviction from the largest group.
#[derive(Debug)]
pub struct FairQueue<T> {
    addresses: VecDeque<Group<Option<IpAddr>, Names<T>>>,
    waiting: usize,
    capacity: usize,
}

/// The names of one address.
type Names<T> = VecDeque<Group<String, VecDeque<T>>>;

#[derive(Debug)]
struct Group<K, V> {
    key: K,
    waiting: V,
    count: usize,
}

/// The part of an address that identifies a client: the /64 prefix for IPv6.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() & !u128::from(u64::MAX)).into()),
        v4 => v4,
    }
}

/// The index of a group, which is appended if it does not exist.
fn group<K: PartialEq, V: Default>(groups: &mut VecDeque<Group<K, V>>, key: K) -> usize {
    groups.iter().position(|group| group.key == key).unwrap_or_else(|| {
        groups.push_back(Group { key, waiting: V::default(), count: 0 });
        groups.len() - 1
    })
}

/// The group with the most entries.
fn longest<K, V>(groups: &mut VecDeque<Group<K, V>>) -> Option<&mut Group<K, V>> {
    groups.iter_mut().max_by_key(|group| group.count)
}

impl<T> FairQueue<T> {
    /// An empty queue.
    pub fn new(capacity: usize) -> Self {
        Self { addresses: VecDeque::new(), waiting: 0, capacity }
    }

    /// Adds an entry. If the queue is full, returns the evicted entry, which may be the new one.
    pub fn push(&mut self, address: Option<IpAddr>, name: &str, entry: T) -> Option<T> {
        let at = group(&mut self.addresses, address.map(network));
        let address = &mut self.addresses[at];
        let at = group(&mut address.waiting, name.to_owned());
        let name = &mut address.waiting[at];
        name.waiting.push_back(entry);
        name.count += 1;
        address.count += 1;
        self.waiting += 1;
        if self.waiting > self.capacity { self.evict() } else { None }
    }

    /// Removes the newest entry of the largest name within the largest address.
    fn evict(&mut self) -> Option<T> {
        let address = longest(&mut self.addresses)?;
        let name = longest(&mut address.waiting)?;
        let entry = name.waiting.pop_back()?;
        name.count -= 1;
        address.count -= 1;
        address.waiting.retain(|name| name.count > 0);
        self.addresses.retain(|address| address.count > 0);
        self.waiting -= 1;
        Some(entry)
    }

    /// Removes the next entry.
    pub fn pop(&mut self) -> Option<T> {
        let mut address = self.addresses.pop_front()?;
        let mut name = address.waiting.pop_front()?;
        let entry = name.waiting.pop_front();
        name.count -= 1;
        address.count -= 1;
        self.waiting -= 1;
        if name.count > 0 {
            address.waiting.push_back(name);
        }
        if address.count > 0 {
            self.addresses.push_back(address);
        }
        entry
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(last: u8) -> Option<IpAddr> {
        Some(IpAddr::from([10, 0, 0, last]))
    }

    fn all(queue: &mut FairQueue<u32>) -> Vec<u32> {
        std::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn addresses_and_names_are_served_round_robin() {
        let mut queue = FairQueue::new(100);
        for number in 0..4 {
            assert_eq!(queue.push(ip(1), "x", number), None);
        }
        queue.push(ip(1), "y", 10);
        queue.push(ip(2), "x", 20);
        assert_eq!(all(&mut queue), [0, 20, 10, 1, 2, 3]);
        assert_eq!((queue.pop(), queue.waiting), (None, 0));
    }

    #[test]
    fn the_largest_group_is_evicted_from() {
        let mut queue = FairQueue::new(5);
        for number in 0..5 {
            assert_eq!(queue.push(ip(1), "x", number), None);
        }
        assert_eq!(queue.push(ip(1), "x", 5), Some(5), "its own newest");
        assert_eq!(queue.push(ip(1), "y", 10), Some(4), "another name");
        assert_eq!(queue.push(ip(2), "x", 20), Some(3), "another address");
        assert_eq!(all(&mut queue), [0, 20, 10, 1, 2]);
    }

    proptest::proptest! {
        #[test]
        fn it_keeps_its_capacity_and_loses_no_entry(steps: [Option<(u8, u8)>; 30]) {
            let mut queue = FairQueue::new(3);
            let mut waiting = std::collections::BTreeSet::new();
            for (entry, step) in steps.into_iter().enumerate() {
                let (left, is_due) = if let Some((address, name)) = step {
                    waiting.insert(entry);
                    let evicted = queue.push(ip(address % 4), &(name % 4).to_string(), entry);
                    (evicted, waiting.len() > 3)
                } else {
                    (queue.pop(), !waiting.is_empty())
                };
                assert_eq!(left.map(|entry| waiting.remove(&entry)), is_due.then_some(true));
            }
        }
    }

    #[test]
    fn an_ipv6_network_counts_as_one_address() {
        let v6 = |address: &str| network(address.parse().expect("an address"));
        assert_eq!(v6("2001:db8::1"), v6("2001:db8::ffff:1"));
        assert_ne!(v6("2001:db8::1"), v6("2001:db8:0:1::1"));
        assert_eq!(v6("::ffff:10.0.0.1"), IpAddr::from([10, 0, 0, 1]));
    }
}
