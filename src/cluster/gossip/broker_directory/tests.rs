//! Tests of the directory, using golden broker infos and configurations.

mod confirmation;
mod grouped;

use super::*;
use crate::Swim;
use crate::{SwimConfig, SwimIdentity};
use beegate_wire::configuration::{self, ClusterTopology};
use beegate_wire::swim::Properties;

const NOW: Millis = Millis(1_700_000_000_000);

macro_rules! vector {
    ($file:literal) => {
        harness::unhex(include_str!(concat!("../../../../tests/vectors/cluster/", $file)))
    };
}

fn member(info: &BrokerInfo) -> Member {
    let property = (broker_info::PROPERTY.to_owned(), info.to_property().unwrap());
    Member {
        properties: [property].into(),
        state: Some(MemberState::Alive),
        ..Member::placeholder(
            MemberId::new(info.node_id.to_string()),
            Address::new("broker", 26502),
        )
    }
}

fn added(info: &BrokerInfo) -> Event {
    Event::MemberAdded(member(info))
}

fn changed(info: &BrokerInfo) -> Event {
    Event::MetadataChanged(member(info))
}

fn three_partitions() -> BrokerInfo {
    BrokerInfo::decode(&vector!("brokerinfo-3-partitions.hex")).unwrap()
}

fn mixed() -> BrokerInfo {
    BrokerInfo::decode(&vector!("brokerinfo-mixed.hex")).unwrap()
}

fn view(directory: &BrokerDirectory) -> ClusterView {
    let identity = SwimIdentity {
        id: MemberId::new("gw"),
        address: Address::new("gateway", 26502),
        version: None,
        properties: Properties::new(),
    };
    let swim = Swim::new(SwimConfig::default(), identity, vec![], 1, NOW);
    directory.view(NOW, Some(swim.own()), swim.members())
}

fn leader(directory: &BrokerDirectory, partition: u16) -> Option<i32> {
    view(directory).partition(partition.into()).and_then(|p| p.leader).map(|id| id.0)
}

#[test]
fn starts_empty() {
    let view = view(&BrokerDirectory::new());
    let dimensions = (view.cluster_size, view.partitions_count, view.replication_factor);
    assert_eq!(dimensions, (-1, 0, 0));
    assert_eq!(view.members.len(), 1, "ourselves");
}

#[test]
fn brokers_are_sorted_and_the_first_gives_the_dimensions() {
    let mut directory = BrokerDirectory::new();
    let changes = directory.apply(NOW, &added(&mixed())).unwrap();
    assert_eq!(changes, [Change::BrokerAdded(BrokerId(2))]);
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    let view = view(&directory);
    let dimensions = (view.cluster_size, view.partitions_count, view.replication_factor);
    assert_eq!(dimensions, (1, 3, 1));
    assert_eq!(view.brokers.iter().map(|b| b.id.0).collect::<Vec<_>>(), [0, 2]);
    let broker = &view.brokers[1];
    assert_eq!(broker.command_address, "broker-2:26501");
    assert_eq!(broker.internal_address, "broker:26502");
    // Broker 0 claims partition 1 with term 1, below broker 2's term 7.
    assert_eq!(leader(&directory, 1), Some(2));
    assert_eq!(leader(&directory, 2), Some(0));
    let replicas = broker.replicas.iter().map(|r| (r.partition.0, r.role, r.health));
    let expected = [
        (1, PartitionRole::Leader, PartitionHealth::Healthy),
        (2, PartitionRole::Follower, PartitionHealth::Unhealthy),
        (3, PartitionRole::Inactive, PartitionHealth::Dead),
    ];
    assert_eq!(replicas.collect::<Vec<_>>(), expected);
    assert_eq!(view.version, 2);
}

#[test]
fn a_leader_must_have_the_highest_term() {
    let mut directory = BrokerDirectory::new();
    let mut info = three_partitions();
    directory.apply(NOW, &added(&info)).unwrap();
    let mut rival = BrokerInfo { node_id: BrokerId(1), ..info.clone() };
    rival.leader_terms = vec![(PartitionId(1), 0), (PartitionId(2), 1), (PartitionId(3), 2)];
    directory.apply(NOW, &added(&rival)).unwrap();
    let leaders = |directory: &BrokerDirectory| [1, 2, 3].map(|p| leader(directory, p).unwrap());
    assert_eq!(leaders(&directory), [0, 1, 1]);
    // The former leader announces its new role.
    info.roles[1].1 = PartitionRole::Follower;
    info.roles.remove(2);
    directory.apply(NOW, &changed(&info)).unwrap();
    assert_eq!(leaders(&directory), [0, 1, 1]);
    let view = view(&directory);
    assert_eq!(view.partition(2).unwrap().followers, [BrokerId(0)]);
    assert!(view.partition(3).unwrap().followers.is_empty(), "not listed any more");
    directory.apply(NOW, &changed(&three_partitions())).unwrap();
    assert_eq!(self::view(&directory).partition(2).unwrap().followers, [], "it leads again");
}

#[test]
fn removed_broker_loses_its_roles_but_partitions_and_dimensions_remain() {
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    let gone = Event::MemberRemoved(member(&three_partitions()));
    assert_eq!(directory.apply(NOW, &gone), Ok(vec![Change::BrokerRemoved(BrokerId(0))]));
    let view = view(&directory);
    assert!(view.brokers.is_empty());
    assert_eq!((view.partitions.len(), view.partitions_count), (3, 3));
    assert!(view.partitions.iter().all(|p| p.leader.is_none() && p.term == 1));
    assert_eq!(directory.apply(NOW, &gone), Ok(vec![]));
}

#[test]
fn the_release_remains_without_leaders_and_without_brokers() {
    let mut directory = BrokerDirectory::new();
    assert_eq!(view(&directory).release(), None);
    let mut info = three_partitions();
    info.version = "8.8.3".to_owned();
    directory.apply(NOW, &added(&info)).unwrap();
    for partition in 1..=3 {
        assert!(directory.leader_lost(NOW, PartitionId(partition), BrokerId(0), 1));
    }
    assert!(view(&directory).oldest_leader().is_none());
    assert_eq!(view(&directory).release(), Some(beegate_model::Release::V8_8));
    directory.apply(NOW, &Event::MemberRemoved(member(&info))).unwrap();
    assert_eq!(view(&directory).cluster_version(), Some("8.8.3"));
}

#[test]
fn a_partition_without_replicas_remains_while_the_cluster_may_have_it() {
    // The configurations name partition 2 only as a replica, and only in the routing state.
    for (partitions_count, payload, remaining) in
        [(0, vec![], 3), (3, payload_with(1, 2, &[2]), 2), (3, payload_with(1, 1, &[2, 4]), 2)]
    {
        let info = BrokerInfo { partitions_count, ..three_partitions() };
        let mut directory = BrokerDirectory::new();
        directory.apply(NOW, &added(&info)).unwrap();
        directory.learn_configuration(NOW, &payload).unwrap();
        directory.apply(NOW, &Event::MemberRemoved(member(&info))).unwrap();
        assert_eq!(view(&directory).partitions.len(), remaining);
    }
}

#[test]
fn replicas_are_listed_by_broker_whichever_announces_itself_first() {
    let mut directory = BrokerDirectory::new();
    for node_id in [2, 0, 1].map(BrokerId) {
        directory.apply(NOW, &added(&BrokerInfo { node_id, ..mixed() })).unwrap();
    }
    let view = view(&directory);
    assert_eq!(view.partition(2).unwrap().followers, [0, 1, 2].map(BrokerId));
    assert_eq!(view.partition(3).unwrap().inactive, [0, 1, 2].map(BrokerId));
}

#[test]
fn brokers_in_two_zones_may_share_a_node_id() {
    let mut directory = BrokerDirectory::new();
    let mut west = three_partitions();
    west.roles.truncate(1);
    let mut east = three_partitions();
    east.roles.drain(..1);
    let named = |id: &str, info: &BrokerInfo| Member { id: MemberId::new(id), ..member(info) };
    directory.apply(NOW, &Event::MemberAdded(named("west-0", &west))).unwrap();
    directory.apply(NOW, &Event::MemberAdded(named("east-0", &east))).unwrap();
    directory.apply(NOW, &Event::MetadataChanged(named("east-0", &east))).unwrap();
    let ids = |directory: &BrokerDirectory| {
        view(directory).brokers.iter().map(|broker| broker.id).collect::<Vec<_>>()
    };
    let [first, second] = ids(&directory)[..] else { panic!("two brokers") };
    assert_eq!((first.node(), second.node()), (0, 0));
    let leaders = [1, 2, 3].map(|partition| leader(&directory, partition).unwrap());
    assert_eq!(leaders, [first.0, second.0, second.0]);
    directory.apply(NOW, &Event::MemberRemoved(named("west-0", &west))).unwrap();
    assert_eq!(ids(&directory), [second]);
    assert_eq!(leader(&directory, 1), None);
}

#[test]
fn gateways_and_suspicion_change_nothing_and_garbage_is_an_error() {
    let mut directory = BrokerDirectory::new();
    let mut gateway = member(&three_partitions());
    let suspected = Event::ReachabilityChanged(gateway.clone());
    assert_eq!(directory.apply(NOW, &suspected), Ok(vec![]));
    let garbage = ["!", "AAAA"].map(|value| {
        gateway.properties.insert(broker_info::PROPERTY.into(), value.into());
        directory.apply(NOW, &Event::MemberAdded(gateway.clone())).is_err()
    });
    assert_eq!(garbage, [true, true]);
    gateway.properties.clear();
    assert_eq!(directory.apply(NOW, &Event::MemberAdded(gateway)), Ok(vec![]));
    assert_eq!(directory.version(), 0);
}

#[test]
fn lost_leader_is_doubted_until_timeout_or_confirmation() {
    let one = PartitionId(1);
    let zero = BrokerId(0);
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    assert!(!directory.leader_lost(NOW, one, BrokerId(9), 1), "it does not lead");
    assert!(directory.leader_lost(NOW, one, zero, 1));
    assert_eq!(leader(&directory, 1), None);
    assert_eq!(directory.poll_timeout(), Some(Millis(NOW.0 + 250)));
    assert!(!directory.handle_timeout(Millis(NOW.0 + 249)));
    assert!(directory.handle_timeout(Millis(NOW.0 + 250)));
    assert_eq!((leader(&directory, 1), directory.poll_timeout()), (Some(0), None));

    directory.leader_lost(NOW, one, zero, 1);
    assert!(!directory.leader_confirmed(NOW, one, BrokerId(1), 1), "not the doubted one");
    assert!(!directory.leader_confirmed(NOW, one, zero, 0), "not in that term");
    assert!(directory.leader_confirmed(NOW, one, zero, 1));
    assert_eq!(leader(&directory, 1), Some(0));

    directory.leader_lost(NOW, one, zero, 1);
    directory.apply(NOW, &changed(&three_partitions())).unwrap();
    assert_eq!(leader(&directory, 1), None, "a repeated announcement");
    let mut again = three_partitions();
    again.leader_terms[0].1 = 2;
    directory.apply(NOW, &changed(&again)).unwrap();
    assert_eq!((leader(&directory, 1), directory.poll_timeout()), (Some(0), None));

    directory.leader_lost(NOW, one, zero, 2);
    let mut rival = BrokerInfo { node_id: BrokerId(1), ..three_partitions() };
    rival.leader_terms[0].1 = 3;
    directory.apply(NOW, &added(&rival)).unwrap();
    assert_eq!((leader(&directory, 1), directory.poll_timeout()), (Some(1), None));
}

#[test]
fn doubt_period_backs_off_to_two_seconds_and_resets_on_a_response() {
    let one = PartitionId(1);
    let zero = BrokerId(0);
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    let mut now = NOW;
    let mut doubt = |directory: &mut BrokerDirectory| {
        assert!(directory.leader_lost(now, one, zero, 1));
        let end = directory.poll_timeout().unwrap();
        let long = end - now;
        now = end;
        assert!(directory.handle_timeout(now));
        long.0
    };
    let grown: Vec<i64> = (0..6).map(|_| doubt(&mut directory)).collect();
    assert_eq!(grown, [250, 500, 1_000, 2_000, 2_000, 2_000]);
    assert!(!directory.leader_confirmed(NOW, one, zero, 1), "it leads already");
    assert_eq!(doubt(&mut directory), 250);
}

#[test]
fn doubts_about_two_partitions_end_each_at_its_own_time() {
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    directory.leader_lost(NOW, PartitionId(2), BrokerId(0), 1);
    directory.leader_lost(NOW + Millis(100), PartitionId(1), BrokerId(0), 1);
    for (end, leaders) in [(250, [None, Some(0)]), (350, [Some(0), Some(0)])] {
        assert_eq!(directory.poll_timeout(), Some(NOW + Millis(end)));
        directory.handle_timeout(NOW + Millis(end));
        assert_eq!([1, 2].map(|partition| leader(&directory, partition)), leaders);
    }
}

#[test]
fn each_doubt_and_its_end_make_a_new_view_that_says_why() {
    let one = PartitionId(1);
    let zero = BrokerId(0);
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    for (step, source) in (1..).zip(["doubted", "reply", "doubted", "gossip, doubt ended"]) {
        let now = NOW + Millis(250 * step);
        let version = directory.version();
        assert!(match source {
            "doubted" => directory.leader_lost(now, one, zero, 1),
            "reply" => directory.leader_confirmed(now, one, zero, 1),
            _ => directory.handle_timeout(now),
        });
        let partition = &view(&directory).partitions[0];
        assert_eq!((partition.leader_source, partition.leader_seen), (source, now));
        assert!(directory.version() > version, "{source}");
    }
    assert_eq!(view(&directory).doubted_leaders, [(one, zero)].into(), "until it responds");
    let later = NOW + Millis(2_000);
    directory.leader_confirmed(later, one, zero, 1);
    let confirmed = view(&directory);
    let sources: Vec<_> =
        confirmed.partitions.iter().map(|p| (p.leader_source, p.leader_seen)).collect();
    assert_eq!(sources, [("reply", later), ("gossip", NOW), ("gossip", NOW)]);
    assert!(confirmed.doubted_leaders.is_empty());
}

#[test]
fn stale_report_does_not_depose_a_new_leader() {
    let one = PartitionId(1);
    let zero = BrokerId(0);
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    // The same broker leads again, and a command from its earlier term is rejected only now.
    let mut again = three_partitions();
    again.leader_terms[0].1 = 5;
    directory.apply(NOW, &changed(&again)).unwrap();
    assert!(!directory.leader_lost(NOW, one, zero, 1));
    assert!(!directory.leader_lost(NOW, one, zero, 4));
    // Another broker takes over.
    let mut rival = BrokerInfo { node_id: BrokerId(1), ..three_partitions() };
    rival.leader_terms[0].1 = 6;
    directory.apply(NOW, &added(&rival)).unwrap();
    assert!(!directory.leader_lost(NOW, one, zero, 5));
    assert!(!directory.leader_confirmed(NOW, one, zero, 5));
    assert_eq!((leader(&directory, 1), directory.poll_timeout()), (Some(1), None));
}

#[test]
fn view_lists_inactive_and_unhealthy_replicas_but_no_dead_broker() {
    let mut directory = BrokerDirectory::new();
    let mut info = three_partitions();
    info.roles[1].1 = PartitionRole::Inactive;
    info.health.retain(|(id, _)| id.0 != 2);
    info.health.iter_mut().filter(|(id, _)| id.0 == 3).for_each(|row| {
        row.1 = PartitionHealth::Dead;
    });
    directory.apply(NOW, &added(&info)).unwrap();
    let snapshot = view(&directory);
    let replicas: Vec<_> =
        snapshot.brokers[0].replicas.iter().map(|r| (r.partition.0, r.role, r.health)).collect();
    let expected = [
        (1, PartitionRole::Leader, PartitionHealth::Healthy),
        (2, PartitionRole::Inactive, PartitionHealth::Unhealthy),
        (3, PartitionRole::Leader, PartitionHealth::Dead),
    ];
    assert_eq!(replicas, expected, "unreported health counts as unhealthy");
    assert_eq!(snapshot.partition(2).unwrap().leader, None);
    directory.apply(NOW, &Event::MemberRemoved(member(&info))).unwrap();
    let gone = view(&directory);
    assert!(gone.brokers.is_empty());
    assert!(gone.partition(2).unwrap().inactive.is_empty(), "its inactive replica was removed too");
}

/// The configuration of a cluster with `partitions` partitions of one broker and this field 2 in its
/// routing state.
fn payload_with(version: i64, partitions: i32, field_2: &[u8]) -> Vec<u8> {
    let mut topology = full();
    topology.version = version;
    let member = topology.members.get_mut("0").unwrap();
    let replica = member.partitions[&1].clone();
    member.partitions = (1..=partitions).map(|id| (id, replica.clone())).collect();
    let routing = topology.routing_state.as_mut().unwrap();
    routing.active_partitions = field_2.to_vec();
    configuration::encode(Some(&topology))
}

fn full() -> ClusterTopology {
    configuration::decode(&vector!("topology-gossip-full.hex")).unwrap().unwrap()
}

#[test]
fn configuration_overrides_the_dimensions() {
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&mixed())).unwrap();
    let payload = vector!("topology-gossip-1-broker-3-partitions.hex");
    let mut learn = |payload: &[u8]| directory.learn_configuration(NOW, payload);
    assert_eq!(learn(&payload), Ok(true));
    assert_eq!(learn(&payload), Ok(false), "known");
    assert_eq!(learn(&[]), Ok(false), "the sender has none");
    let now = view(&directory);
    assert_eq!((now.cluster_size, now.partitions_count, now.replication_factor), (1, 3, 1));
    assert_eq!(now.active_partitions, None);

    let mut learn = |payload: &[u8]| directory.learn_configuration(NOW, payload);
    assert_eq!(learn(&vector!("topology-gossip-full.hex")), Ok(true), "a higher version");
    assert_eq!(learn(&payload), Ok(false), "a lower version");
    let now = view(&directory);
    assert_eq!(now.active_partitions, Some([1, 2, 3].map(PartitionId).into()));
    assert_eq!(now.correlation_partitions, Some(3));
    assert_eq!((now.cluster_size, now.partitions_count, now.replication_factor), (1, 1, 1));
}

/// A length-delimited protobuf field. The numbers in the tests below are those of Camunda's
/// `topology.proto`.
fn field(number: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [&[number << 3 | 2, u8::try_from(content.len()).unwrap()], &content[..]].concat()
}

fn view_with(payload: &[u8]) -> ClusterView {
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&three_partitions())).unwrap();
    directory.learn_configuration(NOW, payload).unwrap();
    view(&directory)
}

#[test]
fn active_partitions_are_read_in_the_format_of_each_release() {
    let active = |routing: &[&[u8]]| {
        let view = view_with(&field(1, &[&field(5, routing)]));
        view.active_partitions.map(|active| active.into_iter().map(|id| id.0).collect::<Vec<_>>())
    };
    let all_of_two = [0x0a, 2, 0x08, 4];
    // Base 1; partition 3 is active and 2 is not yet.
    let growing = [0x12, 8, 0x08, 2, 0x12, 1, 6, 0x1a, 1, 4];
    let list = |zigzag: &[u8]| field(2, &[zigzag]);
    // Up to 8.7.
    assert_eq!(active(&[&list(&[2, 6])]), Some(vec![1, 3]));
    assert_eq!(active(&[&list(&[2, 6, 18])]), Some(vec![1, 3]), "no broker announced 9");
    assert_eq!(active(&[&list(&[18])]), None);
    assert_eq!(active(&[]), None);
    // From 8.8 on.
    assert_eq!(active(&[&field(4, &[&all_of_two])]), Some(vec![1, 2]));
    assert_eq!(active(&[&list(&[2, 4, 6]), &field(4, &[&growing])]), Some(vec![1, 3]));
    // Pre-releases of 8.8.
    assert_eq!(active(&[&field(2, &[&growing])]), Some(vec![1, 3]));
}

#[test]
fn the_cluster_id_comes_from_the_configuration() {
    let id = |topology: &[&[u8]]| view_with(&field(1, topology)).cluster_id;
    assert_eq!(id(&[&[0x08, 1], &field(6, &[b"c-1"])]).as_deref(), Some("c-1"));
    assert_eq!(id(&[&[0x08, 1]]), None);
}

#[test]
fn the_grouped_format_alone_configures_the_default_group() {
    let entry = |key: &[u8], value: &[&[u8]]| [field(1, &[key]), field(2, value)].concat();
    let active_broker = field(3, &[&entry(b"0", &[&[0x08, 1, 0x18, 2]])]);
    let global = field(2, &[&[0x08, 4], &field(2, &[b"c-1"]), &active_broker]);
    let replica = |id| field(3, &[&[0x08, id], &field(2, &[&[0x08, 2]])]);
    let replicas = field(3, &[&entry(b"0", &[&replica(1), &replica(2), &replica(3)])]);
    let two = field(1, &[&[0x08, 4]]);
    let routing = field(4, &[&field(3, &[&two]), &field(4, &[&two])]);
    let physical_tenant = field(3, &[&entry(b"default", &[&[0x08, 2], &replicas, &routing])]);

    let view = view_with(&field(2, &[&global, &physical_tenant]));
    assert_eq!((view.cluster_size, view.partitions_count, view.replication_factor), (1, 3, 1));
    assert_eq!(view.correlation_partitions, Some(2));
    assert_eq!(view.active_partitions, Some([1, 2].map(PartitionId).into()));
    assert_eq!(view.cluster_id.as_deref(), Some("c-1"));
}

#[test]
fn a_broken_routing_state_is_rejected() {
    let mut directory = BrokerDirectory::new();
    directory.learn_configuration(NOW, &payload_with(1, 1, &[2])).unwrap();
    assert!(directory.learn_configuration(NOW, &payload_with(2, 1, &[0x82])).is_err());
    assert_eq!(directory.configuration().unwrap().topology.version, 1);
}

#[test]
fn configurations_of_the_same_version_are_merged_by_member() {
    let full = full();
    let mut directory = BrokerDirectory::new();
    let mut learn = |received: &ClusterTopology| {
        let payload = configuration::encode(Some(received));
        directory.learn_configuration(NOW, &payload)
    };
    assert_eq!(learn(&full), Ok(true));
    let mut newer = full.clone();
    newer.members.get_mut("0").unwrap().version += 1;
    newer.members.get_mut("0").unwrap().state = configuration::State::Leaving as i32;
    newer.current_change.as_mut().unwrap().version += 1;
    assert_eq!(learn(&newer), Ok(true));
    // 8.10 reports the larger of two versions, so a change of the smaller one does not show.
    let mut later = newer.clone();
    later.members.get_mut("0").unwrap().state = configuration::State::Left as i32;
    assert_eq!(learn(&later), Ok(true));
    assert_eq!(learn(&full), Ok(false));
    assert_eq!(directory.configuration().unwrap().topology, later);
    assert_eq!(view(&directory).replaced_at, None);
}

#[test]
fn change_plan_of_a_newer_broker_is_applied() {
    let mut unknown = full();
    unknown.version += 1;
    unknown.current_change.as_mut().unwrap().pending_operations[0].step = None;
    // Field 99 of the outer message is a number that this gateway does not know.
    let payload = [configuration::encode(Some(&unknown)), vec![0x98, 0x06, 0x07]].concat();
    let mut directory = BrokerDirectory::new();
    assert_eq!(directory.learn_configuration(NOW, &payload), Ok(true));
    assert_eq!(directory.configuration().unwrap().topology, unknown);
}

/// A broker that leads three partitions in this term.
fn leading(node: i32, term: i64) -> BrokerInfo {
    let leader_terms = [1, 2, 3].map(|id| (PartitionId(id), term)).into();
    BrokerInfo { node_id: BrokerId(node), leader_terms, ..three_partitions() }
}

#[test]
fn a_lower_term_wins_once_no_higher_one_is_announced() {
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&leading(0, 8))).unwrap();
    directory.apply(NOW, &added(&leading(1, 7))).unwrap();
    assert_eq!(leader(&directory, 1), Some(0));
    directory.leader_lost(NOW, PartitionId(1), BrokerId(0), 8);
    directory.apply(NOW, &changed(&leading(1, 7))).unwrap();
    assert_eq!(leader(&directory, 1), None, "a doubt does not revive a deposed leader");
    directory.apply(NOW, &Event::MemberRemoved(member(&leading(0, 8)))).unwrap();
    assert_eq!((leader(&directory, 1), view(&directory).replaced_at), (Some(1), None));
    directory.apply(NOW, &changed(&leading(1, 1))).unwrap();
    assert_eq!((leader(&directory, 1), view(&directory).replaced_at), (Some(1), Some(NOW)));
}
