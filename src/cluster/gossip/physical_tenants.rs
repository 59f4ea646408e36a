//! The physical tenants other than the default one. Each has a [`BrokerDirectory`], and all are fed
//! the same events.
//!
//! Invariant: a physical tenant in the cluster configuration exists unless it is disabled there,
//! whether or not its brokers are up. Any other exists while a broker has a replica in it, and for
//! [`GRACE_PERIOD`] longer, or until the cluster has brokers again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::broker_directory::{BrokerDirectory, Change, Configuration};
use super::io::Event;
use beegate_model::Millis;
use beegate_wire::broker_info::{self, PropertyError};

/// How long a physical tenant without replicas is retained. A starting broker announces its
/// physical tenants one at a time.
const GRACE_PERIOD: Millis = Millis(5_000);
/// Maximum number of physical tenants; further ones are ignored. Peers choose the names, and each
/// physical tenant needs actors.
const PHYSICAL_TENANTS_MAX: usize = 64;

#[derive(Debug)]
struct PhysicalTenant {
    directory: BrokerDirectory,
    /// Whether the configuration enables it; `None` if that does not list it.
    is_enabled: Option<bool>,
    /// Whether it was ever seen with a replica.
    found: bool,
    /// Since when the cluster has had brokers, but no replica of this physical tenant.
    missing_since: Option<Millis>,
}

impl PhysicalTenant {
    fn configure(&mut self, now: Millis, name: &str, all: &Configuration) {
        self.is_enabled = all
            .physical_tenants
            .get(name)
            .map(|physical_tenant| !physical_tenant.availability.is_disabled);
        self.directory.configure(now, all.of_physical_tenant(name).map(Arc::new));
    }

    fn exists(&self) -> bool {
        self.is_enabled.unwrap_or(self.found)
    }
}

/// A physical tenant's name and the changes that an event caused in it.
pub type Changed = (Arc<str>, Result<Vec<Change>, PropertyError>);

/// The directories of the non-default physical tenants.
#[derive(Debug, Default)]
pub struct PhysicalTenants {
    by_name: BTreeMap<Arc<str>, PhysicalTenant>,
    /// The default physical tenant's configuration, which includes those of the others.
    configuration: Option<Arc<Configuration>>,
}

impl PhysicalTenants {
    /// Applies a membership event like [`BrokerDirectory::apply`], and returns the changed physical
    /// tenants.
    pub fn apply(&mut self, now: Millis, event: &Event) -> Vec<Changed> {
        if let Event::MemberAdded(member) | Event::MetadataChanged(member) = event {
            let named = member.properties.keys();
            for name in named.filter_map(|name| broker_info::other_group(name)) {
                self.add(now, name);
            }
        }
        let mut changed = Vec::new();
        for (name, physical_tenant) in &mut self.by_name {
            let changes = physical_tenant.directory.apply(now, event);
            physical_tenant.found |= physical_tenant.directory.has_replicas();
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
        if self.by_name.len() >= PHYSICAL_TENANTS_MAX {
            return;
        }
        let mut physical_tenant = PhysicalTenant {
            directory: BrokerDirectory::for_physical_tenant(name),
            is_enabled: None,
            found: false,
            missing_since: None,
        };
        if let Some(configuration) = &self.configuration {
            physical_tenant.configure(now, name, configuration);
        }
        self.by_name.insert(name.into(), physical_tenant);
    }

    /// Adds the physical tenants of the cluster configuration, and gives each physical tenant its
    /// part of it.
    pub fn configure(&mut self, now: Millis, configuration: &Arc<Configuration>) {
        for (name, physical_tenant) in &mut self.by_name {
            physical_tenant.configure(now, name, configuration);
        }
        self.configuration = Some(Arc::clone(configuration));
        for (name, physical_tenant) in &configuration.physical_tenants {
            if !physical_tenant.availability.is_disabled {
                self.add(now, name);
            }
        }
    }

    /// The physical tenants to be served, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &BrokerDirectory)> {
        let found = self.by_name.iter().filter(|(_, physical_tenant)| physical_tenant.exists());
        found.map(|(name, physical_tenant)| (name, &physical_tenant.directory))
    }

    /// The directory of a physical tenant.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut BrokerDirectory> {
        self.by_name.get_mut(name).map(|physical_tenant| &mut physical_tenant.directory)
    }

    /// The earliest timeout of any directory.
    pub fn poll_timeout(&self) -> Option<Millis> {
        self.by_name
            .values()
            .filter_map(|physical_tenant| physical_tenant.directory.poll_timeout())
            .min()
    }

    /// Restores leaders whose doubt period has expired, and returns the changed physical tenants.
    pub fn handle_timeout(&mut self, now: Millis) -> Vec<Arc<str>> {
        let physical_tenants = self.by_name.iter_mut();
        let changed = physical_tenants.filter_map(|(name, physical_tenant)| {
            physical_tenant.directory.handle_timeout(now).then(|| Arc::clone(name))
        });
        changed.collect()
    }

    /// Removes and returns the physical tenants that no longer exist. `any_broker` says whether the
    /// cluster has a broker.
    pub fn prune(&mut self, now: Millis, any_broker: bool) -> Vec<Arc<str>> {
        let mut gone = Vec::new();
        self.by_name.retain(|name, physical_tenant| {
            if physical_tenant.is_enabled == Some(true)
                || !any_broker
                || physical_tenant.directory.has_replicas()
            {
                physical_tenant.missing_since = None;
                return true;
            }
            let stays = now - *physical_tenant.missing_since.get_or_insert(now) < GRACE_PERIOD;
            if !stays && physical_tenant.exists() {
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

    /// Broker 0, leading the given number of partitions in each physical tenant.
    fn broker(physical_tenants: &[(&str, u16)]) -> Member {
        let property = |(physical_tenant, partitions): &(&str, u16)| {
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
            (property_of(physical_tenant), info.to_property().unwrap())
        };
        Member {
            properties: physical_tenants.iter().map(property).collect(),
            state: Some(MemberState::Alive),
            ..Member::placeholder(MemberId::new("0"), Address::new("broker", 26502))
        }
    }

    fn names(physical_tenants: &PhysicalTenants) -> Vec<&str> {
        physical_tenants.iter().map(|(name, _)| &**name).collect()
    }

    fn leaders(physical_tenants: &PhysicalTenants, name: &str) -> usize {
        let directory = physical_tenants
            .iter()
            .find(|(physical_tenant, _)| &***physical_tenant == name)
            .unwrap()
            .1;
        let view = directory.view(NOW, None, &[]);
        view.partitions.iter().filter(|partition| partition.leader.is_some()).count()
    }

    #[test]
    fn each_physical_tenant_has_separate_partitions() {
        let mut physical_tenants = PhysicalTenants::default();
        let event = Event::MemberAdded(broker(&[("default", 3), ("billing", 1), ("sales", 2)]));
        let changed = physical_tenants.apply(NOW, &event);
        assert_eq!(changed.len(), 2, "the default group is not included");
        assert_eq!(names(&physical_tenants), ["billing", "sales"]);
        assert_eq!(
            (leaders(&physical_tenants, "billing"), leaders(&physical_tenants, "sales")),
            (1, 2)
        );
        let sales = physical_tenants.get_mut("sales").unwrap().view(NOW, None, &[]);
        let numbers = (sales.cluster_size, sales.partitions_count, sales.replication_factor);
        assert_eq!(numbers, (1, 2, 1));
        assert!(!sales.awaits_configuration, "only the default group requests it");
        let billing = physical_tenants.get_mut("billing").unwrap();
        assert!(billing.leader_lost(NOW, PartitionId(1), BrokerId(0), 1));
        assert_eq!(
            (leaders(&physical_tenants, "billing"), leaders(&physical_tenants, "sales")),
            (0, 2)
        );
        let sales = physical_tenants.get_mut("sales").unwrap();
        assert!(sales.leader_lost(NOW + Millis(1), PartitionId(1), BrokerId(0), 1));
        let due = physical_tenants.poll_timeout().expect("a doubt ends");
        assert_eq!(physical_tenants.handle_timeout(due), ["billing".into()]);
        assert_eq!(leaders(&physical_tenants, "billing"), 1);
        let second = Member { id: MemberId::new("1"), ..broker(&[("billing", 0)]) };
        physical_tenants.apply(NOW, &Event::MemberAdded(second));
        assert_eq!(
            leaders(&physical_tenants, "billing"),
            1,
            "a second broker does not replace the group"
        );
    }

    #[test]
    fn the_partition_with_the_most_replicas_gives_the_replication_factor() {
        let mut physical_tenants = PhysicalTenants::default();
        physical_tenants.apply(NOW, &Event::MemberAdded(broker(&[("sales", 2)])));
        physical_tenants.apply(NOW, &Event::MetadataChanged(broker(&[("sales", 1)])));
        let view = physical_tenants.get_mut("sales").unwrap().view(NOW, None, &[]);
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
            let physical_tenant = GroupConfiguration { routing_state, ..Default::default() };
            let physical_tenants = [("billing".to_owned(), physical_tenant)].into();
            let grouped =
                GroupedConfiguration { global: None, groups: physical_tenants }.encode_to_vec();
            GossipState { cluster_topology: Some(Default::default()), grouped }.encode_to_vec()
        };
        let mut physical_tenants = PhysicalTenants::default();
        let mut default = BrokerDirectory::new();
        default.apply(NOW, &Event::MemberAdded(broker(&[("default", 1)]))).unwrap();
        let mut report = |physical_tenants: &mut PhysicalTenants, payload: Vec<u8>| {
            default.end_sync(NOW, BrokerId(0), crate::SyncReply::Payload(&payload)).unwrap();
            physical_tenants.configure(NOW, default.configuration().unwrap());
        };
        report(&mut physical_tenants, received(1, 1));
        // A second partition exists, but is not active yet.
        physical_tenants.apply(NOW, &Event::MemberAdded(broker(&[("billing", 2)])));
        let numbers = |physical_tenants: &mut PhysicalTenants| {
            let view = physical_tenants.get_mut("billing").unwrap().view(NOW, None, &[]);
            (view.partitions_count, view.correlation_partitions, view.active_partition_count())
        };
        assert_eq!(numbers(&mut physical_tenants), (2, Some(1), 1));
        report(&mut physical_tenants, received(2, 2));
        assert_eq!(numbers(&mut physical_tenants), (2, Some(2), 2));
        report(&mut physical_tenants, received(1, 1));
        assert_eq!(numbers(&mut physical_tenants), (2, Some(2), 2), "it may be outdated");
        report(&mut physical_tenants, received(1, 1));
        physical_tenants.apply(NOW, &Event::MetadataChanged(broker(&[("billing", 1)])));
        assert_eq!(numbers(&mut physical_tenants), (1, Some(1), 1), "the cluster was restored");
    }

    #[test]
    fn a_physical_tenant_without_replicas_is_not_served() {
        let mut physical_tenants = PhysicalTenants::default();
        physical_tenants.apply(NOW, &Event::MemberAdded(broker(&[("billing", 0)])));
        assert!(names(&physical_tenants).is_empty());
        physical_tenants.apply(NOW, &Event::MetadataChanged(broker(&[("billing", 1)])));
        assert_eq!(names(&physical_tenants), ["billing"]);
    }

    #[test]
    fn physical_tenant_without_replicas_is_pruned_after_the_grace_period() {
        let mut physical_tenants = PhysicalTenants::default();
        let member = broker(&[("billing", 1)]);
        physical_tenants.apply(NOW, &Event::MemberAdded(member.clone()));
        physical_tenants.apply(NOW, &Event::MemberRemoved(member.clone()));
        let late = NOW + GRACE_PERIOD + GRACE_PERIOD;
        assert!(physical_tenants.prune(late, false).is_empty(), "the cluster has no brokers");
        assert!(physical_tenants.prune(late, true).is_empty());
        assert!(physical_tenants.prune(late + GRACE_PERIOD - Millis(1), true).is_empty());
        assert_eq!(names(&physical_tenants), ["billing"]);
        assert_eq!(physical_tenants.prune(late + GRACE_PERIOD, true), ["billing".into()]);
        assert!(names(&physical_tenants).is_empty());

        physical_tenants.apply(NOW, &Event::MemberAdded(member.clone()));
        physical_tenants.apply(NOW, &Event::MemberRemoved(member.clone()));
        assert!(physical_tenants.prune(late, true).is_empty());
        physical_tenants.apply(NOW, &Event::MemberAdded(member.clone()));
        assert!(
            physical_tenants.prune(late + GRACE_PERIOD, true).is_empty(),
            "it came back in time"
        );
        physical_tenants.apply(NOW, &Event::MemberRemoved(member));
        assert!(
            physical_tenants.prune(late + GRACE_PERIOD, true).is_empty(),
            "each absence has its period"
        );
    }

    #[test]
    fn number_of_physical_tenants_is_limited() {
        let mut physical_tenants = PhysicalTenants::default();
        for number in 0..PHYSICAL_TENANTS_MAX + 5 {
            let name = format!("group-{number}");
            physical_tenants.apply(NOW, &Event::MetadataChanged(broker(&[(&name, 1)])));
        }
        assert_eq!(physical_tenants.by_name.len(), PHYSICAL_TENANTS_MAX);
    }
}
