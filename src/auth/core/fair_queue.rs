//! Whose turn it is when more wait than there is time for.
//!
//! Those who wait are sorted by address, and below that by name. Addresses take turns, and so do the names of
//! an address. When all places are taken, the newest one of whoever has most gives way to whoever has fewer.
//! So nobody can keep others out by asking often, neither from one address nor in one name.

use std::collections::VecDeque;
use std::net::IpAddr;

/// Who wait; see the module.
#[derive(Debug)]
pub struct FairQueue<T> {
    addresses: VecDeque<Group<Option<IpAddr>, Names<T>>>,
    waiting: usize,
    most: usize,
}

/// The names of one address.
type Names<T> = VecDeque<Group<String, VecDeque<T>>>;

#[derive(Debug)]
struct Group<K, V> {
    of: K,
    waiting: V,
    count: usize,
}

/// The part of an address that one customer has: of IPv6 the first 64 bits.
fn customer(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() & !u128::from(u64::MAX)).into()),
        v4 => v4,
    }
}

/// The place of a group, which is made at the end if there is none.
fn group<K: PartialEq, V: Default>(groups: &mut VecDeque<Group<K, V>>, of: K) -> usize {
    groups.iter().position(|group| group.of == of).unwrap_or_else(|| {
        groups.push_back(Group { of, waiting: V::default(), count: 0 });
        groups.len() - 1
    })
}

/// The group in which most wait.
fn longest<K, V>(groups: &mut VecDeque<Group<K, V>>) -> Option<&mut Group<K, V>> {
    groups.iter_mut().max_by_key(|group| group.count)
}

impl<T> FairQueue<T> {
    /// Nobody waits yet, and at most so many may.
    #[must_use]
    pub fn new(most: usize) -> Self {
        Self { addresses: VecDeque::new(), waiting: 0, most }
    }

    /// Has `one` wait. When there is no place, who gives way comes back: `one` itself, or another.
    pub fn push(&mut self, address: Option<IpAddr>, name: &str, one: T) -> Option<T> {
        let at = group(&mut self.addresses, address.map(customer));
        let address = &mut self.addresses[at];
        let at = group(&mut address.waiting, name.to_owned());
        let name = &mut address.waiting[at];
        name.waiting.push_back(one);
        name.count += 1;
        address.count += 1;
        self.waiting += 1;
        if self.waiting > self.most { self.give_way() } else { None }
    }

    /// The newest of the name that has most at the address that has most.
    fn give_way(&mut self) -> Option<T> {
        let address = longest(&mut self.addresses)?;
        let name = longest(&mut address.waiting)?;
        let one = name.waiting.pop_back()?;
        name.count -= 1;
        address.count -= 1;
        address.waiting.retain(|name| name.count > 0);
        self.addresses.retain(|address| address.count > 0);
        self.waiting -= 1;
        Some(one)
    }

    /// Whose turn it is.
    pub fn pop(&mut self) -> Option<T> {
        let mut address = self.addresses.pop_front()?;
        let mut name = address.waiting.pop_front()?;
        let one = name.waiting.pop_front();
        name.count -= 1;
        address.count -= 1;
        self.waiting -= 1;
        if name.count > 0 {
            address.waiting.push_back(name);
        }
        if address.count > 0 {
            self.addresses.push_back(address);
        }
        one
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(last: u8) -> Option<IpAddr> {
        Some(IpAddr::from([10, 0, 0, last]))
    }

    fn all(turns: &mut FairQueue<u32>) -> Vec<u32> {
        std::iter::from_fn(|| turns.pop()).collect()
    }

    #[test]
    fn addresses_take_turns_and_so_do_their_names() {
        let mut turns = FairQueue::new(100);
        for number in 0..4 {
            assert_eq!(turns.push(ip(1), "x", number), None);
        }
        turns.push(ip(1), "y", 10);
        turns.push(ip(2), "x", 20);
        assert_eq!(all(&mut turns), [0, 20, 10, 1, 2, 3]);
        assert_eq!((turns.pop(), turns.waiting), (None, 0));
    }

    #[test]
    fn who_has_most_gives_way() {
        let mut turns = FairQueue::new(5);
        for number in 0..5 {
            assert_eq!(turns.push(ip(1), "x", number), None);
        }
        assert_eq!(turns.push(ip(1), "x", 5), Some(5), "its own newest");
        assert_eq!(turns.push(ip(1), "y", 10), Some(4), "another name");
        assert_eq!(turns.push(ip(2), "x", 20), Some(3), "another address");
        assert_eq!(all(&mut turns), [0, 20, 10, 1, 2]);
    }

    #[test]
    fn a_network_of_ipv6_is_one_address() {
        let v6 = |text: &str| customer(text.parse().expect("an address"));
        assert_eq!(v6("2001:db8::1"), v6("2001:db8::ffff:1"));
        assert_ne!(v6("2001:db8::1"), v6("2001:db8:0:1::1"));
        assert_eq!(v6("::ffff:10.0.0.1"), IpAddr::from([10, 0, 0, 1]));
    }
}
