//! When brokers must confirm the configuration, and when it is given up.

use super::*;

#[test]
fn a_configuration_is_given_up_only_when_no_broker_has_it() {
    let ours = ClusterTopology { cluster_id: "first".to_owned(), ..full() };
    let restored = ClusterTopology { version: ours.version - 1, ..ours.clone() };
    let installed = ClusterTopology { cluster_id: "second".to_owned(), ..full() };
    let further = ClusterTopology { version: ours.version + 1, ..installed.clone() };
    for other in [restored, installed, further] {
        let mut directory = BrokerDirectory::new();
        directory.apply(NOW, &added(&leading(0, 1))).unwrap();
        directory.apply(NOW, &added(&leading(1, 2))).unwrap();
        let mut report = |broker, topology: &ClusterTopology| {
            let payload = configuration::encode(Some(topology));
            directory.end_sync(NOW, BrokerId(broker), SyncReply::Payload(&payload)).unwrap();
            let view = view(&directory);
            let adopted = directory.configuration().unwrap().topology == other;
            assert_eq!(view.replaced_at.is_some(), adopted);
            (adopted, view.unconfirmed_brokers.len())
        };
        for _ in 0..2 {
            assert_eq!(report(0, &ours), (false, 0));
            assert_eq!([report(1, &other), report(1, &other)], [(false, 1); 2], "it may lag");
        }
        assert_eq!([report(0, &other), report(0, &other)], [(false, 2), (true, 0)]);
    }
}

#[test]
fn a_new_incarnation_means_new_data_and_a_new_version_or_a_first_cluster_id_does_not() {
    let mut directory = BrokerDirectory::new();
    for (version, incarnation, id, replaced_at) in
        [(1, 0, "", None), (2, 0, "c-1", None), (3, 0, "c-1", None), (3, 1, "c-1", Some(NOW))]
    {
        // Field 1 of the topology is its version, 7 its incarnation, and 6 its cluster id.
        let payload =
            field(1, &[&[0x08, version, 7 << 3, incarnation], &field(6, &[id.as_bytes()])]);
        assert_eq!(directory.learn_configuration(NOW, &payload), Ok(true));
        assert_eq!(view(&directory).replaced_at, replaced_at);
        assert!(!view(&directory).awaits_configuration);
    }
}

#[test]
fn a_leader_without_a_handler_for_the_configuration_counts_as_confirmed() {
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&leading(0, 1))).unwrap();
    for (reply, unconfirmed) in
        [(SyncReply::Payload(&configuration::encode(None)), 1), (SyncReply::Unsupported, 0)]
    {
        let version = directory.version();
        directory.end_sync(NOW, BrokerId(0), reply).unwrap();
        assert_eq!(view(&directory).unconfirmed_brokers.len(), unconfirmed);
        assert_eq!(view(&directory).awaits_configuration, unconfirmed > 0);
        assert!(directory.version() > version);
    }
}

#[test]
fn a_broker_is_asked_at_once_whenever_it_may_have_new_data() {
    let payload = configuration::encode(Some(&full()));
    let is_asked = |directory: &mut BrokerDirectory| {
        let Some((broker, _)) = directory.begin_sync(NOW) else { return false };
        directory.end_sync(NOW, broker, SyncReply::Payload(&payload)).unwrap();
        true
    };
    let mut stopped = leading(0, 6);
    stopped.roles[0].1 = PartitionRole::Inactive;
    let mut directory = BrokerDirectory::new();
    for (case, info, expected) in [
        ("it joins", leading(0, 5), true),
        ("the same term", leading(0, 5), false),
        ("a higher term", leading(0, 6), false),
        ("a partition stops", stopped, false),
        ("it starts again", leading(0, 6), true),
        ("a lower term", leading(0, 2), true),
    ] {
        directory.apply(NOW, &changed(&info)).unwrap();
        assert_eq!(is_asked(&mut directory), expected, "{case}");
    }
    for (term, expected) in [(1, false), (2, true)] {
        directory.leader_lost(NOW, PartitionId(1), BrokerId(0), term);
        assert_eq!(is_asked(&mut directory), expected, "lost in term {term}");
    }
    directory.apply(NOW, &Event::MemberRemoved(member(&leading(0, 2)))).unwrap();
    assert_eq!(directory.sync_due(), None, "no broker is left");
}

#[test]
fn a_broker_without_our_configuration_is_asked_again_at_once_and_then_with_backoff() {
    let ours = configuration::encode(Some(&full()));
    let mut directory = BrokerDirectory::new();
    directory.apply(NOW, &added(&leading(0, 1))).unwrap();
    let delays = [&ours[..], &[], &[], &[], &[], &ours, &[]].map(|payload| {
        directory.end_sync(NOW, BrokerId(0), SyncReply::Payload(payload)).unwrap();
        (directory.sync_due().unwrap() - NOW).0
    });
    assert_eq!(delays, [10_000, 0, 0, 50, 100, 10_000, 0]);
}
