//! Which gateway is best for what a partition's leader does, for one client.
//!
//! Each gateway reaches every broker, so any choice works; a good one keeps traffic in the broker's rack
//! and spreads the rest. Rendezvous hashing with exact quotas (ADR 0010): a client's partitions are
//! shared out so that no gateway has two more than another that might have them, and the hash of client,
//! partition and gateway says who has which.
//!
//! Invariants: every partition has a gateway while there is any; a gateway in the leader's rack is taken
//! where there is one; the answer depends on the fleet's shape, the cluster's leaders, the client's name
//! and rack alone, so that all gateways give the same.

use super::view::{FleetMember, FleetView};
use beegate_model::{BrokerId, BrokerView, ClusterView, PartitionId};

/// Partitions that are mapped; a cluster has at most as many (command-api §3.1).
const PARTITIONS_MAX: i32 = 8192;

/// Where brokers run, if that is known.
pub type BrokerRackOf<'a> = &'a dyn Fn(&BrokerView) -> Option<&'a str>;

/// What a client is told of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionMapping {
    /// The partition.
    pub partition: PartitionId,
    /// The broker that leads it, if any.
    pub broker: Option<BrokerId>,
    /// Where to send what concerns it: the gateway's name.
    pub gateway: String,
}

/// The gateways that a client in this rack is to know: those of its rack, or all if there are none that
/// are usable. Without a rack, all.
#[must_use]
pub fn candidates<'v>(view: &'v FleetView, rack: Option<&str>) -> Vec<&'v FleetMember> {
    let near = |member: &&FleetMember| rack.is_some_and(|rack| member.announcement.rack == rack);
    let found: Vec<_> = view.members.iter().filter(near).collect();
    if found.iter().any(|member| member.is_usable()) {
        return found;
    }
    view.members.iter().collect()
}

/// The gateway for each partition, in the order of their numbers. Empty where no gateway is known.
#[must_use]
pub fn partitions(
    view: &FleetView,
    cluster: &ClusterView,
    rack_of: BrokerRackOf<'_>,
    client: &str,
    rack: Option<&str>,
) -> Vec<PartitionMapping> {
    let mut numbers: Vec<PartitionId> = (1..=cluster.partitions_count.clamp(0, PARTITIONS_MAX))
        .filter_map(|number| u16::try_from(number).ok().map(PartitionId))
        .chain(cluster.partitions.iter().map(|partition| partition.id))
        .collect();
    numbers.sort_unstable();
    numbers.dedup();
    let leader_of =
        |id: PartitionId| cluster.partition(i64::from(id.0)).and_then(|partition| partition.leader);
    let items: Vec<Item<'_>> = numbers
        .iter()
        .map(|id| {
            let broker = leader_of(*id).and_then(|leader| cluster.broker(leader));
            Item { key: u64::from(id.0), rack: broker.and_then(rack_of) }
        })
        .collect();
    let gateways = places(view, rack);
    let chosen = assign(&gateways, &items, client);
    let named = |(partition, place): (&PartitionId, Option<usize>)| {
        let gateway = gateways.get(place?)?.id.to_owned();
        Some(PartitionMapping { partition: *partition, broker: leader_of(*partition), gateway })
    };
    numbers.iter().zip(chosen).filter_map(named).collect()
}

/// The gateway for each broker, for answers that name one address per broker.
#[must_use]
pub fn brokers(
    view: &FleetView,
    cluster: &ClusterView,
    rack_of: BrokerRackOf<'_>,
    client: &str,
) -> Vec<(BrokerId, String)> {
    let mut brokers: Vec<&BrokerView> = cluster.brokers.iter().collect();
    brokers.sort_unstable_by_key(|broker| broker.id);
    // Brokers and partitions with one number are different things.
    let key = |broker: &BrokerView| (1 << 32) | u64::from(broker.id.0.unsigned_abs());
    let item = |broker: &&BrokerView| Item { key: key(broker), rack: rack_of(broker) };
    let items: Vec<Item<'_>> = brokers.iter().map(item).collect();
    let gateways = places(view, None);
    let chosen = assign(&gateways, &items, client);
    let named = |(broker, place): (&&BrokerView, Option<usize>)| {
        Some((broker.id, gateways.get(place?)?.id.to_owned()))
    };
    brokers.iter().zip(chosen).filter_map(named).collect()
}

/// The gateways that get anything.
fn places<'v>(view: &'v FleetView, rack: Option<&str>) -> Vec<Place<'v>> {
    preferred(candidates(view, rack)).into_iter().map(Place::of).collect()
}

/// The usable ones of these; if there are none, those that still serve; else all.
#[must_use]
pub fn preferred(mut found: Vec<&FleetMember>) -> Vec<&FleetMember> {
    let tests: [fn(&FleetMember) -> bool; 2] = [FleetMember::is_usable, |one| !one.suspect];
    if let Some(test) = tests.iter().find(|test| found.iter().any(|one| test(one))) {
        found.retain(|one| test(one));
    }
    found
}

#[derive(Clone, Copy, Debug)]
struct Place<'a> {
    id: &'a str,
    rack: &'a str,
}

impl<'a> Place<'a> {
    fn of(member: &'a FleetMember) -> Self {
        Self { id: &member.announcement.member_id, rack: &member.announcement.rack }
    }
}

#[derive(Clone, Copy, Debug)]
struct Item<'a> {
    key: u64,
    rack: Option<&'a str>,
}

impl<'a> Item<'a> {
    /// Its rack, if there is a place in it.
    fn home(&self, places: &[Place<'_>]) -> Option<&'a str> {
        self.rack.filter(|rack| places.iter().any(|place| place.rack == *rack))
    }
}

/// The place of each item. First those whose rack has a gateway, rack by rack; then all others, filling
/// up those that have least.
fn assign(places: &[Place<'_>], items: &[Item<'_>], client: &str) -> Vec<Option<usize>> {
    let mut chosen = vec![None; items.len()];
    let mut counts = vec![0_usize; places.len()];
    let homes: Vec<Option<&str>> = items.iter().map(|item| item.home(places)).collect();
    let mut racks: Vec<&str> = homes.iter().flatten().copied().collect();
    racks.sort_unstable();
    racks.dedup();
    for rack in racks.into_iter().map(Some).chain([None]) {
        let allowed = |place: &Place<'_>| rack.is_none_or(|rack| place.rack == rack);
        let group: Vec<usize> =
            (0..items.len()).filter(|at| homes.get(*at) == Some(&rack)).collect();
        let among: Vec<usize> =
            (0..places.len()).filter(|at| places.get(*at).is_some_and(allowed)).collect();
        Group { places, items, client, group, among }.share_out(&mut chosen, &mut counts);
    }
    chosen
}

/// Items that are shared out among the same places.
struct Group<'a> {
    places: &'a [Place<'a>],
    items: &'a [Item<'a>],
    client: &'a str,
    group: Vec<usize>,
    among: Vec<usize>,
}

impl Group<'_> {
    /// Each item, in an order of the client's own, takes the place with the highest score of those that
    /// have room.
    fn share_out(mut self, chosen: &mut [Option<usize>], counts: &mut [usize]) {
        let (level, mut extras) = self.level(counts);
        let order = |at: &usize| self.items.get(*at).map(|item| score(self.client, item.key, ""));
        self.group.sort_by_cached_key(order);
        for at in &self.group {
            let Some(item) = self.items.get(*at) else { continue };
            let count = |place: usize| counts.get(place).copied().unwrap_or_default();
            let room =
                |place: &&usize| count(**place) < level || (extras > 0 && count(**place) == level);
            let best = self.among.iter().filter(room).max_by_key(|place| {
                let id = self.places.get(**place).map_or("", |place| place.id);
                (score(self.client, item.key, id), **place)
            });
            let (Some(&place), Some(slot)) = (best, chosen.get_mut(*at)) else { continue };
            extras -= usize::from(count(place) >= level);
            *slot = Some(place);
            if let Some(count) = counts.get_mut(place) {
                *count += 1;
            }
        }
    }

    /// How many items each place may have once all are shared out as evenly as possible, and how many
    /// places have one more.
    fn level(&self, counts: &[usize]) -> (usize, usize) {
        let mut held: Vec<usize> =
            self.among.iter().filter_map(|place| counts.get(*place).copied()).collect();
        held.sort_unstable();
        let (mut left, mut level) = (self.group.len(), held.first().copied().unwrap_or_default());
        for lowest in 1..=held.len() {
            let next = held.get(lowest).copied().unwrap_or(usize::MAX);
            let step = (left / lowest).min(next - level);
            level += step;
            left -= step * lowest;
            if level < next {
                break;
            }
        }
        (level, left)
    }
}

/// The same everywhere and for ever: FNV-1a over the three, then a finalizer that spreads it.
fn score(client: &str, key: u64, gateway: &str) -> u64 {
    let parts = [client.as_bytes(), &key.to_le_bytes(), gateway.as_bytes()];
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for part in parts {
        for byte in (part.len() as u64).to_le_bytes().iter().chain(part) {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

#[cfg(test)]
mod tests;
