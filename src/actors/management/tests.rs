//! Checks requests and responses against recorded bytes.

use std::assert_matches;
use std::path::Path;

use bytes::Bytes;
use serde_json::json;

use super::*;
use beegate_model::management::{ConfigurationRequest as R, ExportingMode};
use beegate_model::{BrokerId, Key, MemberId, PartitionId, Release};
use beegate_routing::management::{Destination, Refusal};

fn vector(name: &str) -> Bytes {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors").join(name);
    let text = std::fs::read_to_string(path).expect("a recording");
    harness::unhex(&text).into()
}

fn ids(ids: &[&str]) -> Vec<MemberId> {
    ids.iter().map(|id| MemberId::new(*id)).collect()
}

#[test]
fn requests_about_the_configuration_are_as_recorded() {
    let dry_run = true;
    let id = |id| MemberId::new(id);
    let cases = [
        (R::Query, "topology-query", "query"),
        (
            R::AddBrokers { brokers: ids(&["0", "1"]), dry_run },
            "topology-member-add",
            "add-members",
        ),
        (
            R::ScaleBrokers {
                brokers: ids(&["0", "1"]),
                replication_factor: Some(2),
                dry_run: false,
            },
            "topology-member-scale",
            "scale-brokers",
        ),
        (
            R::JoinPartition { broker: id("1"), partition: 2, priority: 3, dry_run },
            "topology-partition-join",
            "join-partition",
        ),
        (
            R::PatchCluster {
                add: ids(&["2"]),
                remove: ids(&["0"]),
                partitions: Some(4),
                replication_factor: Some(3),
                dry_run,
            },
            "topology-cluster-patch",
            "patch",
        ),
        (
            R::ScaleCluster {
                brokers: Some(3),
                partitions: Some(4),
                replication_factor: None,
                dry_run,
            },
            "topology-cluster-scale",
            "cluster-scale",
        ),
        (
            R::ForceRemoveBrokers { brokers: ids(&["2"]), dry_run: false },
            "topology-broker-force-remove",
            "force-remove",
        ),
        (R::CancelChange(6), "topology-change-cancel", "cancel"),
        (
            R::EnableExporter {
                exporter: "es".to_owned(),
                initialize_from: Some("other".to_owned()),
                dry_run,
            },
            "topology-exporter-enable",
            "exporter-enable",
        ),
        (
            R::DisableExporter { exporter: "es".to_owned(), dry_run: false },
            "topology-exporter-disable",
            "exporter-disable",
        ),
    ];
    for (request, subject, file) in cases {
        let expected = vector(&format!("cluster/topology-req-{file}.hex"));
        assert_eq!(configuration::request(&request), (subject.to_owned(), expected), "{file}");
    }
}

fn to(broker: Option<BrokerId>) -> Destination {
    Destination { address: "a:1".to_owned(), broker, release: Release::V8_6 }
}

#[test]
fn coordinator_responses_are_decoded_as_recorded() {
    let decode = |file| configuration::response(&vector(&format!("cluster/{file}.hex")));
    let refused =
        ManagementError::Refused { refusal: Refusal::NotAllowed, message: "no".to_owned() };
    assert_eq!(decode("topology-resp-error"), Err(refused));

    let Ok(ManagementOutcome::Change(change)) = decode("topology-resp-change") else {
        panic!("no change")
    };
    let at = "2023-11-14T22:13:20.000000005Z";
    let brokers = json!([{
        "id": 0, "state": "ACTIVE", "version": 3, "lastUpdatedAt": at,
        "partitions": [{
            "id": 1, "state": "ACTIVE", "priority": 2,
            "config": {"exporting": {"exporters": [{"id": "es", "state": "DISABLED"}]}},
        }],
    }]);
    let planned = json!({
        "changeId": 6,
        "currentTopology": brokers,
        "plannedChanges": [{"operation": "BROKER_ADD", "brokerId": 1, "brokers": []}],
        "expectedTopology": brokers,
    });
    assert_eq!(serde_json::to_value(change).expect("JSON"), planned);

    let Ok(ManagementOutcome::Configuration(configuration)) = decode("topology-resp-topology")
    else {
        panic!("no configuration")
    };
    let expected = json!({
        "version": 7,
        "brokers": brokers,
        "lastChange": {
            "id": 5, "status": "COMPLETED", "startedAt": at,
            "completedAt": "2023-11-14T22:13:21.000000005Z",
        },
        "pendingChange": {
            "id": 6, "status": "IN_PROGRESS",
            "completed": [
                {"operation": "BROKER_ADD", "brokerId": 1, "brokers": [], "completedAt": at},
            ],
            "pending": [{
                "operation": "PARTITION_JOIN", "brokerId": 1, "partitionId": 1, "priority": 3,
                "brokers": [],
            }],
        },
        "routing": {
            "version": 4, "activePartitions": [1, 2, 3],
            "messageCorrelation": {"strategy": "HashMod", "partitionCount": 3},
        },
    });
    assert_eq!(serde_json::to_value(configuration).expect("JSON"), expected);
}

#[test]
fn requests_to_partitions_are_as_recorded() {
    let leader = Target::Leader(PartitionId(1));
    let bytes = |operation, broker| {
        let (subject, payload) = codec::request(&operation, &leader, &to(broker));
        assert!(subject.ends_with("-api-1"), "{subject}");
        payload
    };
    let zero = Some(BrokerId(0));
    for (operation, file) in [
        (ManagementOperation::Exporting(ExportingMode::Paused), "admin-pause-exporting"),
        (ManagementOperation::Exporting(ExportingMode::Resumed), "admin-resume-exporting"),
        (ManagementOperation::Exporting(ExportingMode::SoftPaused), "admin-soft-pause-exporting"),
        (ManagementOperation::Rebalance, "admin-step-down"),
        (ManagementOperation::FlowControl, "admin-get-flow-control"),
    ] {
        let expected = vector(&format!("command/raw/{file}.req.hex"));
        let found = bytes(operation.clone(), zero);
        assert_eq!(found, expected, "{operation:?}");
    }
    for (operation, file) in [
        (ManagementOperation::TakeBackup(7), "backup-take"),
        (ManagementOperation::BackupStatus(7), "backup-status"),
        (ManagementOperation::DeleteBackup(7), "backup-delete"),
        (ManagementOperation::ListBackups, "backup-list"),
    ] {
        // The empty pattern for newer brokers follows the recorded bytes.
        let expected = vector(&format!("command/raw/{file}.req.hex"));
        let found = bytes(operation, zero);
        assert_eq!(found.get(..expected.len()), Some(&expected[..]), "{file}");
        assert_eq!(found.len(), 8 + 11 + 4, "{file}");
    }
    let (_, ban) = codec::request(&ManagementOperation::BanInstance(Key(5)), &leader, &to(zero));
    assert_eq!(ban.get(13..21), Some(&5_i64.to_le_bytes()[..]));
}

#[test]
fn errors_of_partitions_keep_code_and_text() {
    let leader = Target::Leader(PartitionId(1));
    let payload = vector("command/raw/backup-list.rsp.hex");
    let error = codec::response(&ManagementOperation::ListBackups, &leader, &payload);
    let Err(ManagementError::Broker { code, message }) = error else { panic!("{error:?}") };
    assert_eq!(code, beegate_model::ErrorCode::UnsupportedMessage);
    assert!(message.contains("No backup store is configured"), "{message}");

    let limits = vector("command/raw/admin-get-flow-control.rsp.hex");
    let response = codec::response(&ManagementOperation::FlowControl, &leader, &limits);
    let Ok(BrokerResponse::FlowControl(json)) = response else { panic!("{response:?}") };
    assert!(json.contains("requestLimiter"), "{json}");

    let garbage = Bytes::from_static(b"garbage");
    for operation in [ManagementOperation::FlowControl, ManagementOperation::TakeBackup(1)] {
        let response = codec::response(&operation, &leader, &garbage);
        assert_matches!(response, Err(ManagementError::Unreadable(_)));
    }
}

#[test]
fn a_broker_in_a_zone_has_a_string_as_its_id() {
    // A configuration with the members `eu_0` and `1`.
    let payload = Bytes::from_static(b"\x1a\x0d\x12\x06\x0a\x04eu_0\x12\x03\x0a\x011");
    let Ok(ManagementOutcome::Configuration(read)) = configuration::response(&payload) else {
        panic!("no configuration")
    };
    let ids: Vec<_> = read.brokers.iter().map(|broker| &broker.id).collect();
    assert_eq!(json!(ids), json!([1, "eu_0"]));
}

/// The bytes follow the field numbers in `requests.proto` and `topology.proto` of 8.10.
#[tokio::test(start_paused = true)]
async fn a_change_of_exporting_succeeds_only_when_it_is_complete() {
    let coordinator = Target::Coordinator(beegate_model::MemberId::new("0"));
    let ended = |id, status| Bytes::from(vec![0x22, 8, 0x22, 6, 0x1a, 4, 0x08, id, 0x10, status]);
    let run = async |mode, state: u8, last: Bytes| {
        let sent = std::cell::Cell::new(0);
        let send = async |subject: &str, payload: Bytes| {
            let number = sent.replace(sent.get() + 1);
            let expected = match number {
                0 => ("topology-exporting-state-change", vec![0x08, state]),
                _ => ("topology-query", Vec::new()),
            };
            assert_eq!((subject, payload.to_vec()), expected);
            match number {
                // Change 7, with one phase and no step in the default physical tenant.
                0 => Ok(Bytes::from_static(b"\x12\x04\x08\x07\x3a\x00")),
                1 => Ok(ended(6, 1)),
                2 => Err(beegate_net::RequestError::Protocol),
                _ => Ok(last.clone()),
            }
        };
        super::exporting::change(mode, &coordinator, send).await
    };
    let completed = run(ExportingMode::Paused, 3, ended(7, 1)).await;
    assert_eq!(completed, Ok(Some(ManagementOutcome::Done)));
    let failed = run(ExportingMode::SoftPaused, 2, ended(7, 2)).await;
    assert_matches!(failed, Err(ManagementError::Failed(_)));
    let pending = run(ExportingMode::Resumed, 1, ended(8, 1)).await;
    assert_matches!(pending, Err(ManagementError::Timeout(_)));
}
