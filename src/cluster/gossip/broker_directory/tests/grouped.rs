//! The grouped configuration of 8.10, written with the numbers of Camunda's `topology.proto`.

use super::*;
use crate::PhysicalTenants;
use beegate_model::ReplicaTransition;

const ACTIVE: u8 = 2;
const PROCESSING: u8 = 1;
const RECOVERING: u8 = 2;

fn entry(name: &str, value: &[&[u8]]) -> Vec<u8> {
    field(3, &[&field(1, &[name.as_bytes()]), &field(2, value)])
}

/// Broker 0 has partition 1 in `default` and in `billing`. `rest` has more fields of the latter.
fn configuration(mode: u8, replica_state: u8, rest: &[u8]) -> Arc<Configuration> {
    let global = field(2, &[&entry("0", &[&[0x18, ACTIVE]])]);
    let replica = field(3, &[&[0x08, 1], &field(2, &[&[0x08, replica_state]])]);
    let member = entry("0", &[&replica, &[0x20, mode]]);
    let default = entry("default", &[&member]);
    let billing = entry("billing", &[&member, rest]);
    Arc::new(Configuration::read(&field(2, &[&global, &default, &billing])).unwrap().unwrap())
}

#[test]
fn a_physical_tenant_without_brokers_exists_while_its_newest_availability_enables_it() {
    let enabled = 0;
    let disabled = 1;
    let removed = 2;
    let mut physical_tenants = PhysicalTenants::default();
    let mut known = configuration(PROCESSING, ACTIVE, &[]);
    for (version, state, exists) in [
        (0, enabled, true),
        (1, disabled, false),
        // From a broker that lags.
        (0, enabled, false),
        (2, enabled, true),
        (4, removed, false),
    ] {
        let availability = field(7, &[&[0x08, version, 0x10, state]]);
        known = Arc::new(known.merge(&configuration(PROCESSING, ACTIVE, &availability)).unwrap());
        physical_tenants.configure(NOW, &known);
        for now in [NOW, NOW + Millis(60_000)] {
            physical_tenants.prune(now, true);
            assert_eq!(physical_tenants.iter().count(), usize::from(exists), "version {version}");
        }
    }
}

#[test]
fn the_configuration_gives_the_transition_of_a_replica() {
    use PartitionHealth::{Dead, Healthy};
    use PartitionRole::{Inactive, Leader};
    use ReplicaTransition::{Joining, Learner, Leaving, Recovering};

    let transition = |mode, replica_state, role, health| {
        let roles = vec![(PartitionId(1), role)];
        let health = vec![(PartitionId(1), health)];
        let mut directory = BrokerDirectory::new();
        directory.apply(NOW, &added(&BrokerInfo { roles, health, ..three_partitions() })).unwrap();
        directory.configure(NOW, Some(configuration(mode, replica_state, &[])));
        view(&directory).brokers[0].replicas[0].transition
    };
    assert_eq!(transition(PROCESSING, ACTIVE, Inactive, Healthy), None);
    assert_eq!(transition(RECOVERING, ACTIVE, Inactive, Healthy), Some(Recovering));
    assert_eq!(transition(RECOVERING, ACTIVE, Leader, Healthy), None, "it has not stopped yet");
    assert_eq!(transition(RECOVERING, ACTIVE, Inactive, Dead), None, "it has failed");
    for (state, expected) in [(1, Joining), (3, Leaving), (6, Recovering), (7, Learner)] {
        assert_eq!(transition(PROCESSING, state, Inactive, Healthy), Some(expected));
    }
}

/// Brokers of 8.10 also send the format of 8.9, with the greater version. Those of 8.11 do not.
#[test]
fn the_grouped_configuration_is_no_newer_than_the_same_one_in_the_older_format() {
    let version = |version| [0x08, version];
    let global = field(2, &[&version(3), &entry("0", &[&version(4), &[0x18, ACTIVE]])]);
    let default = entry("default", &[&version(2), &entry("0", &[&version(5)])]);
    let grouped = Configuration::read(&field(2, &[&global, &default])).unwrap().unwrap();
    assert_eq!((grouped.topology.version, grouped.topology.members["0"].version), (3, 5));

    let older = configuration::ClusterTopology { version: 3, ..grouped.topology.clone() };
    let older = Configuration::read(&configuration::encode(Some(&older))).unwrap().unwrap();
    let mut directory = BrokerDirectory::new();
    for configuration in [&older, &grouped, &older] {
        directory.configure(NOW, Some(Arc::new(configuration.clone())));
    }
    assert_eq!(view(&directory).replaced_at, None);
}
