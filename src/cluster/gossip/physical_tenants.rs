//! The non-default partition groups, which Zeebe 8.10 calls physical tenants. Each has a
//! [`BrokerDirectory`], and all are fed the same events.
//!
//! Invariant: a group in the cluster configuration exists unless it is disabled there, whether or
//! not its brokers are up. Any other exists while a broker has a replica in it, and for
//! [`GRACE_PERIOD`] longer, or until the cluster has brokers again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::broker_directory::{BrokerDirectory, Change, Configuration};
use super::io::Event;
use beegate_model::Millis;
use beegate_wire::broker_info::{self, PropertyError};

/// How long a group without replicas is retained. A starting broker announces its groups one at a
/// time.
const GRACE_PERIOD: Millis = Millis(5_000);
/// Maximum number of groups; further ones are ignored. Peers choose the names, and each group needs
/// actors.
const GROUPS_MAX: usize = 64;

#[derive(Debug)]
struct Group {
    directory: BrokerDirectory,
    /// Whether the configuration enables it; `None` if that does not list it.
    is_enabled: Option<bool>,
    /// Whether it was ever seen with a replica.
    found: bool,
    /// Since when the cluster has had brokers, but no replica of this group.
    missing_since: Option<Millis>,
}

impl Group {
    fn configure(&mut self, now: Millis, name: &str, all: &Configuration) {
        self.is_enabled = all.groups.get(name).map(|group| !group.availability.is_disabled);
        self.directory.configure(now, all.of_group(name).map(Arc::new));
    }

    fn exists(&self) -> bool {
        self.is_enabled.unwrap_or(self.found)
    }
}

/// A group's name and the changes that an event caused in it.
pub type Changed = (Arc<str>, Result<Vec<Change>, PropertyError>);

/// The directories of the non-default partition groups.
#[derive(Debug, Default)]
pub struct Groups {
    by_name: BTreeMap<Arc<str>, Group>,
    /// The default group's configuration, which includes those of the others.
    configuration: Option<Arc<Configuration>>,
}

impl Groups {
    /// Applies a membership event like [`BrokerDirectory::apply`], and returns the changed groups.
    pub fn apply(&mut self, now: Millis, event: &Event) -> Vec<Changed> {
        if let Event::MemberAdded(member) | Event::MetadataChanged(member) = event {
            let named = member.properties.keys();
            for name in named.filter_map(|name| broker_info::other_group(name)) {
                self.add(now, name);
            }
        }
        let mut changed = Vec::new();
        for (name, group) in &mut self.by_name {
            let changes = group.directory.apply(now, event);
            group.found |= group.directory.has_replicas();
            if !matches!(&changes, Ok(none) if none.is_empty()) {
                changed.push((Arc::clone(name), changes));
            }
        }
        changed
    }

    fn add(&mut self, now: Millis, name: &str) {
        if self.by_name.contains_key(name) {
            return;
        }
        if self.by_name.len() >= GROUPS_MAX {
            return;
        }
        let mut group = Group {
            directory: BrokerDirectory::for_group(name),
            is_enabled: None,
            found: false,
            missing_since: None,
        };
        if let Some(configuration) = &self.configuration {
            group.configure(now, name, configuration);
        }
        self.by_name.insert(name.into(), group);
    }

    /// Adds the groups of the cluster configuration, and gives each group its part of it.
    pub fn configure(&mut self, now: Millis, configuration: &Arc<Configuration>) {
        for (name, group) in &mut self.by_name {
            group.configure(now, name, configuration);
        }
        self.configuration = Some(Arc::clone(configuration));
        for (name, group) in &configuration.groups {
            if !group.availability.is_disabled {
                self.add(now, name);
            }
        }
    }

    /// The groups to be served, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &BrokerDirectory)> {
        let found = self.by_name.iter().filter(|(_, group)| group.exists());
        found.map(|(name, group)| (name, &group.directory))
    }

    /// The directory of a group.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut BrokerDirectory> {
        self.by_name.get_mut(name).map(|group| &mut group.directory)
    }

    /// The earliest timeout of any directory.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Millis> {
        self.by_name.values().filter_map(|group| group.directory.poll_timeout()).min()
    }

    /// Restores leaders whose doubt period has expired, and returns the changed groups.
    pub fn handle_timeout(&mut self, now: Millis) -> Vec<Arc<str>> {
        let groups = self.by_name.iter_mut();
        let changed = groups.filter_map(|(name, group)| {
            group.directory.handle_timeout(now).then(|| Arc::clone(name))
        });
        changed.collect()
    }

    /// Removes and returns the groups that no longer exist. `any_broker` says whether the cluster
    /// has a broker.
    pub fn prune(&mut self, now: Millis, any_broker: bool) -> Vec<Arc<str>> {
        let mut gone = Vec::new();
        self.by_name.retain(|name, group| {
            if group.is_enabled == Some(true) || !any_broker || group.directory.has_replicas() {
                group.missing_since = None;
                return true;
            }
            let stays = now - *group.missing_since.get_or_insert(now) < GRACE_PERIOD;
            if !stays && group.exists() {
                gone.push(Arc::clone(name));
            }
            stays
        });
        gone
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use beegate_model::{
        BrokerId, MemberId, MemberState, PartitionHealth, PartitionId, PartitionRole,
    };
    use beegate_wire::broker_info::{BrokerInfo, property_of};
    use beegate_wire::configuration;
    use beegate_wire::swim::{Address, Member};

    const NOW: Millis = Millis(1_000_000);

    /// Broker 0, leading the given number of partitions in each group.
    fn broker(groups: &[(&str, u16)]) -> Member {
        let property = |(group, partitions): &(&str, u16)| {
            let all = || (1..=*partitions).map(PartitionId);
            let info = BrokerInfo {
                node_id: BrokerId(0),
                // 8.10 leaves these unset.
                partitions_count: i32::MIN,
                cluster_size: 1,
                replication_factor: i32::MIN,
                addresses: Vec::new(),
                roles: all().map(|id| (id, PartitionRole::Leader)).collect(),
                leader_terms: all().map(|id| (id, 1)).collect(),
                version: "8.10.0".to_owned(),
                health: all().map(|id| (id, PartitionHealth::Healthy)).collect(),
            };
            (property_of(group), info.to_property().unwrap())
        };
        Member {
            properties: groups.iter().map(property).collect(),
            state: Some(MemberState::Alive),
            ..Member::placeholder(MemberId::new("0"), Address::new("broker", 26502))
        }
    }

    fn names(groups: &Groups) -> Vec<&str> {
        groups.iter().map(|(name, _)| &**name).collect()
    }

    fn leaders(groups: &Groups, name: &str) -> usize {
        let directory = groups.iter().find(|(group, _)| &***group == name).unwrap().1;
        let view = directory.view(NOW, None, &[]);
        view.partitions.iter().filter(|partition| partition.leader.is_some()).count()
    }

    #[test]
    fn each_group_has_separate_partitions() {
        let mut groups = Groups::default();
        let event = Event::MemberAdded(broker(&[("default", 3), ("billing", 1), ("sales", 2)]));
        let changed = groups.apply(NOW, &event);
        assert_eq!(changed.len(), 2, "the default group is not included");
        assert_eq!(names(&groups), ["billing", "sales"]);
        assert_eq!((leaders(&groups, "billing"), leaders(&groups, "sales")), (1, 2));
        let sales = groups.get_mut("sales").unwrap().view(NOW, None, &[]);
        let numbers = (sales.cluster_size, sales.partitions_count, sales.replication_factor);
        assert_eq!(numbers, (1, 2, 1));
        assert!(!sales.awaits_configuration, "only the default group requests it");
        let billing = groups.get_mut("billing").unwrap();
        assert!(billing.leader_lost(NOW, PartitionId(1), BrokerId(0), 1));
        assert_eq!((leaders(&groups, "billing"), leaders(&groups, "sales")), (0, 2));
        let sales = groups.get_mut("sales").unwrap();
        assert!(sales.leader_lost(NOW + Millis(1), PartitionId(1), BrokerId(0), 1));
        let due = groups.poll_timeout().expect("a doubt ends");
        assert_eq!(groups.handle_timeout(due), ["billing".into()]);
        assert_eq!(leaders(&groups, "billing"), 1);
        let second = Member { id: MemberId::new("1"), ..broker(&[("billing", 0)]) };
        groups.apply(NOW, &Event::MemberAdded(second));
        assert_eq!(leaders(&groups, "billing"), 1, "a second broker does not replace the group");
    }

    #[test]
    fn the_partition_with_the_most_replicas_gives_the_replication_factor() {
        let mut groups = Groups::default();
        groups.apply(NOW, &Event::MemberAdded(broker(&[("sales", 2)])));
        groups.apply(NOW, &Event::MetadataChanged(broker(&[("sales", 1)])));
        let view = groups.get_mut("sales").unwrap().view(NOW, None, &[]);
        assert_eq!((view.partitions_count, view.replication_factor), (2, 1));
    }

    #[test]
    fn cluster_configuration_determines_the_routing() {
        use configuration::{AllPartitions, GossipState, HashMod, MessageCorrelation};
        use configuration::{GroupConfiguration, GroupedConfiguration, RequestHandling};

        let received = |version, partition_count| {
            let all = AllPartitions { partition_count };
            let strategy = Some(configuration::request_handling::Strategy::AllPartitions(all));
            let hash = HashMod { partition_count };
            let correlation = Some(configuration::message_correlation::Correlation::HashMod(hash));
            let routing_state = Some(configuration::RoutingState {
                version,
                active_partitions: Vec::new(),
                request_handling: Some(RequestHandling { strategy }),
                message_correlation: Some(MessageCorrelation { correlation }),
            });
            let group = GroupConfiguration { routing_state, ..Default::default() };
            let groups = [("billing".to_owned(), group)].into();
            let grouped = GroupedConfiguration { global: None, groups }.encode_to_vec();
            GossipState { cluster_topology: Some(Default::default()), grouped }.encode_to_vec()
        };
        let mut groups = Groups::default();
        let mut default = BrokerDirectory::new();
        default.apply(NOW, &Event::MemberAdded(broker(&[("default", 1)]))).unwrap();
        let mut report = |groups: &mut Groups, payload: Vec<u8>| {
            default.end_sync(NOW, BrokerId(0), crate::SyncReply::Payload(&payload)).unwrap();
            groups.configure(NOW, default.configuration().unwrap());
        };
        report(&mut groups, received(1, 1));
        // A second partition exists, but is not active yet.
        groups.apply(NOW, &Event::MemberAdded(broker(&[("billing", 2)])));
        let numbers = |groups: &mut Groups| {
            let view = groups.get_mut("billing").unwrap().view(NOW, None, &[]);
            (view.partitions_count, view.correlation_partitions, view.active_partition_count())
        };
        assert_eq!(numbers(&mut groups), (2, Some(1), 1));
        report(&mut groups, received(2, 2));
        assert_eq!(numbers(&mut groups), (2, Some(2), 2));
        report(&mut groups, received(1, 1));
        assert_eq!(numbers(&mut groups), (2, Some(2), 2), "it may be outdated");
        report(&mut groups, received(1, 1));
        groups.apply(NOW, &Event::MetadataChanged(broker(&[("billing", 1)])));
        assert_eq!(numbers(&mut groups), (1, Some(1), 1), "the cluster was restored");
    }

    #[test]
    fn a_group_without_replicas_is_not_served() {
        let mut groups = Groups::default();
        groups.apply(NOW, &Event::MemberAdded(broker(&[("billing", 0)])));
        assert!(names(&groups).is_empty());
        groups.apply(NOW, &Event::MetadataChanged(broker(&[("billing", 1)])));
        assert_eq!(names(&groups), ["billing"]);
    }

    #[test]
    fn group_without_replicas_is_pruned_after_the_grace_period() {
        let mut groups = Groups::default();
        let member = broker(&[("billing", 1)]);
        groups.apply(NOW, &Event::MemberAdded(member.clone()));
        groups.apply(NOW, &Event::MemberRemoved(member.clone()));
        let late = NOW + GRACE_PERIOD + GRACE_PERIOD;
        assert!(groups.prune(late, false).is_empty(), "the cluster has no brokers");
        assert!(groups.prune(late, true).is_empty());
        assert!(groups.prune(late + GRACE_PERIOD - Millis(1), true).is_empty());
        assert_eq!(names(&groups), ["billing"]);
        assert_eq!(groups.prune(late + GRACE_PERIOD, true), ["billing".into()]);
        assert!(names(&groups).is_empty());

        groups.apply(NOW, &Event::MemberAdded(member.clone()));
        groups.apply(NOW, &Event::MemberRemoved(member.clone()));
        assert!(groups.prune(late, true).is_empty());
        groups.apply(NOW, &Event::MemberAdded(member.clone()));
        assert!(groups.prune(late + GRACE_PERIOD, true).is_empty(), "it came back in time");
        groups.apply(NOW, &Event::MemberRemoved(member));
        assert!(groups.prune(late + GRACE_PERIOD, true).is_empty(), "each absence has its period");
    }

    #[test]
    fn number_of_groups_is_limited() {
        let mut groups = Groups::default();
        for number in 0..GROUPS_MAX + 5 {
            let name = format!("group-{number}");
            groups.apply(NOW, &Event::MetadataChanged(broker(&[(&name, 1)])));
        }
        assert_eq!(groups.by_name.len(), GROUPS_MAX);
    }
}
