//! Per-client mapping of partitions to gateways.
//!
//! Every gateway reaches every broker, so any mapping works; a good one keeps traffic in the
//! broker's rack and spreads the rest. This is rendezvous hashing with exact quotas (ADR 0010): the
//! partition counts of eligible gateways differ by at most one, and a hash of client, partition and
//! gateway decides the assignment.
//!
//! Invariants: every partition has a gateway if there is one; a gateway in the leader's rack is
//! preferred; the result depends only on the fleet's shape, the partition leaders and the client's
//! name and rack, so all gateways agree.

use super::view::{FleetMember, FleetView};
use beegate_model::{BrokerId, BrokerView, ClusterView, PartitionId};

/// Maximum number of partitions in a cluster (command-api §3.1).
const PARTITIONS_MAX: i32 = 8192;

/// Looks up a broker's rack.
pub type BrokerRackOf<'a> = &'a dyn Fn(&BrokerView) -> Option<&'a str>;

/// The gateway recommended to a client for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionMapping {
    /// The partition.
    pub partition: PartitionId,
    /// Its leader, if known.
    pub broker: Option<BrokerId>,
    /// The gateway's member id.
    pub gateway: String,
}

/// The gateways to offer a client: those in its rack if any of them is usable, otherwise all.
pub fn candidates<'v>(view: &'v FleetView, rack: Option<&str>) -> Vec<&'v FleetMember> {
    let near = |member: &&FleetMember| rack.is_some_and(|rack| member.announcement.rack == rack);
    let found: Vec<_> = view.members.iter().filter(near).collect();
    if found.iter().any(|member| member.is_usable()) {
        return found;
    }
    view.members.iter().collect()
}

/// The gateway for each partition, ordered by partition id. Empty if no gateway is known.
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
    let gateways = targets(view, rack);
    let chosen = assign(&gateways, &items, client);
    let named = |(partition, target): (&PartitionId, Option<usize>)| {
        let gateway = gateways.get(target?)?.id.to_owned();
        Some(PartitionMapping { partition: *partition, broker: leader_of(*partition), gateway })
    };
    numbers.iter().zip(chosen).filter_map(named).collect()
}

/// The gateway for each broker, for responses that have one address per broker.
pub fn brokers(
    view: &FleetView,
    cluster: &ClusterView,
    rack_of: BrokerRackOf<'_>,
    client: &str,
) -> Vec<(BrokerId, String)> {
    let mut brokers: Vec<&BrokerView> = cluster.brokers.iter().collect();
    brokers.sort_unstable_by_key(|broker| broker.id);
    // Keeps broker keys distinct from partition keys.
    let key = |broker: &BrokerView| (1 << 32) | u64::from(broker.id.0.unsigned_abs());
    let item = |broker: &&BrokerView| Item { key: key(broker), rack: rack_of(broker) };
    let items: Vec<Item<'_>> = brokers.iter().map(item).collect();
    let gateways = targets(view, None);
    let chosen = assign(&gateways, &items, client);
    let named = |(broker, target): (&&BrokerView, Option<usize>)| {
        Some((broker.id, gateways.get(target?)?.id.to_owned()))
    };
    brokers.iter().zip(chosen).filter_map(named).collect()
}

/// The gateways that are eligible for assignments.
fn targets<'v>(view: &'v FleetView, rack: Option<&str>) -> Vec<Target<'v>> {
    preferred(candidates(view, rack)).into_iter().map(Target::of).collect()
}

/// Narrows to the usable gateways, failing that to the reachable ones, failing that to all.
pub fn preferred(mut found: Vec<&FleetMember>) -> Vec<&FleetMember> {
    let tests: [fn(&FleetMember) -> bool; 2] = [FleetMember::is_usable, |one| !one.suspect];
    if let Some(test) = tests.iter().find(|test| found.iter().any(|one| test(one))) {
        found.retain(|one| test(one));
    }
    found
}

#[derive(Clone, Copy, Debug)]
struct Target<'a> {
    id: &'a str,
    rack: &'a str,
}

impl<'a> Target<'a> {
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
    /// The item's rack, if it has a gateway.
    fn home(&self, targets: &[Target<'_>]) -> Option<&'a str> {
        self.rack.filter(|rack| targets.iter().any(|target| target.rack == *rack))
    }
}

/// Returns the index of each item's target. Items whose rack has a gateway are assigned first, rack
/// by rack; the rest go to the least loaded targets.
fn assign(targets: &[Target<'_>], items: &[Item<'_>], client: &str) -> Vec<Option<usize>> {
    let mut chosen = vec![None; items.len()];
    let mut counts = vec![0_usize; targets.len()];
    let homes: Vec<Option<&str>> = items.iter().map(|item| item.home(targets)).collect();
    let mut racks: Vec<&str> = homes.iter().flatten().copied().collect();
    racks.sort_unstable();
    racks.dedup();
    for rack in racks.into_iter().map(Some).chain([None]) {
        let allowed = |target: &Target<'_>| rack.is_none_or(|rack| target.rack == rack);
        let group: Vec<usize> =
            (0..items.len()).filter(|at| homes.get(*at) == Some(&rack)).collect();
        let eligible: Vec<usize> =
            (0..targets.len()).filter(|at| targets.get(*at).is_some_and(allowed)).collect();
        Group { targets, items, client, group, eligible }.distribute(&mut chosen, &mut counts);
    }
    chosen
}

/// Items that have the same eligible targets.
struct Group<'a> {
    targets: &'a [Target<'a>],
    items: &'a [Item<'a>],
    client: &'a str,
    group: Vec<usize>,
    eligible: Vec<usize>,
}

impl Group<'_> {
    /// Assigns each item, in a client-specific order, to the highest-scoring target with capacity
    /// left.
    fn distribute(mut self, chosen: &mut [Option<usize>], counts: &mut [usize]) {
        let (level, mut extras) = self.level(counts);
        let order = |at: &usize| self.items.get(*at).map(|item| score(self.client, item.key, ""));
        self.group.sort_by_cached_key(order);
        for at in &self.group {
            let Some(item) = self.items.get(*at) else { continue };
            let count = |target: usize| counts.get(target).copied().unwrap_or_default();
            let has_capacity = |target: &&usize| {
                count(**target) < level || (extras > 0 && count(**target) == level)
            };
            let best = self.eligible.iter().filter(has_capacity).max_by_key(|target| {
                let id = self.targets.get(**target).map_or("", |target| target.id);
                (score(self.client, item.key, id), **target)
            });
            let (Some(&target), Some(slot)) = (best, chosen.get_mut(*at)) else { continue };
            extras -= usize::from(count(target) >= level);
            *slot = Some(target);
            if let Some(count) = counts.get_mut(target) {
                *count += 1;
            }
        }
    }

    /// The number of items per target after an even distribution, and how many targets get one
    /// more.
    fn level(&self, counts: &[usize]) -> (usize, usize) {
        let mut held: Vec<usize> =
            self.eligible.iter().filter_map(|target| counts.get(*target).copied()).collect();
        held.sort_unstable();
        let mut left = self.group.len();
        let mut level = held.first().copied().unwrap_or_default();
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

/// A hash that is stable across platforms and releases: FNV-1a followed by a mixing finalizer.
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
