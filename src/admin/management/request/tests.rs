//! The shapes of the requests in Camunda's manuals for 8.6 and 8.7, and in the OpenAPI files that
//! they link to.

use std::assert_matches;

use beegate_model::management::ConfigurationRequest as Change;
use beegate_model::management::ManagementOperation as Operation;
use serde_json::{Value, json};

use super::*;
use crate::management::physical_tenant;

/// Parses a method and a target below `/actuator`. As in the manuals, a request has a media type
/// only if it has a body.
fn parse(line: &str, body: &str) -> Result<Operation, Refused> {
    let (method, target) = line.split_once(' ').expect("a method and a target");
    let method: Method = method.parse().expect("a method");
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let endpoint = Endpoint::find(path)?;
    assert!(endpoint.methods().contains(&method), "{line}");
    if endpoint.consumes(&method).is_some() {
        assert!(!body.is_empty() && endpoint.accepts("application/json"), "{line}");
    }
    Ok(endpoint.parse(&method, query, body.as_bytes())?.operation)
}

fn ids(ids: &[&str]) -> Vec<MemberId> {
    ids.iter().map(|id| MemberId::new(*id)).collect()
}

/// Asserts that a body is this change, both with and without the quotes that `'` stands for.
#[track_caller]
fn assert_change(line: &str, body: &str, expected: Change) {
    let expected = Operation::Configuration(expected);
    for quote in ["\"", ""] {
        let body = body.replace('\'', quote);
        assert_eq!(parse(line, &body).expect(&body), expected, "{line} {body}");
    }
}

#[test]
fn brokers_are_scaled_by_a_list_of_ids() {
    let brokers = ids(&["0", "2", "11"]);
    let scale = |replication_factor, dry_run| Change::ScaleBrokers {
        brokers: brokers.clone(),
        replication_factor,
        dry_run,
    };
    let force = Change::ForceScaleDown {
        brokers: brokers.clone(),
        replication_factor: None,
        dry_run: false,
    };
    for (line, expected) in [
        ("POST cluster/brokers", scale(None, false)),
        ("POST cluster/brokers?dryRun=true", scale(None, true)),
        ("POST cluster/brokers?replicationFactor=2", scale(Some(2), false)),
        ("POST cluster/brokers?force=true", force),
    ] {
        assert_change(line, "['0', '2', '11']", expected.clone());
        assert_change(line, "['0', 2, '11']", expected);
    }
}

#[test]
fn the_cluster_is_patched_by_ids_or_counts() {
    assert_change(
        "PATCH cluster",
        r#"{"brokers": {"add": ['4', '5'], "remove": ['1']}, "partitions": {"count": '9'}}"#,
        Change::PatchCluster {
            add: ids(&["4", "5"]),
            remove: ids(&["1"]),
            partitions: Some(9),
            replication_factor: None,
            dry_run: false,
        },
    );
    assert_change(
        "PATCH cluster?dryRun=true",
        r#"{"brokers": {"count": '5'}, "partitions": {"count": null, "replicationFactor": '2'}}"#,
        Change::ScaleCluster {
            brokers: Some(5),
            partitions: None,
            replication_factor: Some(2),
            dry_run: true,
        },
    );
    assert_change(
        "PATCH cluster?force=true",
        r#"{"brokers": {"remove": ['1', '3']}}"#,
        Change::ForceRemoveBrokers { brokers: ids(&["1", "3"]), dry_run: false },
    );
}

#[test]
fn single_brokers_and_replicas_are_changed() {
    let add = Change::AddBrokers { brokers: ids(&["4"]), dry_run: false };
    assert_change("POST cluster/brokers/4", "", add);
    let remove = Change::RemoveBrokers { brokers: ids(&["4"]), dry_run: true };
    assert_change("DELETE cluster/brokers/4?dryRun=true", "", remove);
    let broker = MemberId::new("4");
    let join = Change::JoinPartition { broker, partition: 2, priority: 3, dry_run: false };
    assert_change("POST cluster/brokers/4/partitions/2", r#"{"priority": '3'}"#, join);
}

#[test]
fn an_exporters_id_stays_a_string() {
    let disable = Change::DisableExporter { exporter: "007".to_owned(), dry_run: false };
    assert_change("POST exporters/007/disable", "", disable);
    for (body, from) in [
        ("", None),
        (r#"{"initializeFrom" : "west"}"#, Some("west")),
        (r#"{"initializeFrom" : "008"}"#, Some("008")),
    ] {
        let enable = Change::EnableExporter {
            exporter: "007".to_owned(),
            initialize_from: from.map(str::to_owned),
            dry_run: false,
        };
        assert_change("POST exporters/007/enable", body, enable);
    }
}

#[test]
fn backups_exporting_and_queries_are_parsed() {
    for (line, body, expected) in [
        ("POST backups", r#"{ "backupId": "42" }"#, Operation::TakeBackup(42)),
        ("POST backups", r#"{"backupId": 1767225600}"#, Operation::TakeBackup(1_767_225_600)),
        ("POST backups", r#"{"backupId": "9223372036854775807"}"#, Operation::TakeBackup(i64::MAX)),
        ("GET backups", "", Operation::ListBackups),
        ("GET backups/42", "", Operation::BackupStatus(42)),
        ("DELETE backups/42", "", Operation::DeleteBackup(42)),
        ("POST exporting/pause", "", Operation::Exporting(ExportingMode::Paused)),
        ("POST exporting/pause?soft=true", "", Operation::Exporting(ExportingMode::SoftPaused)),
        ("POST exporting/resume", "", Operation::Exporting(ExportingMode::Resumed)),
        ("POST rebalance", "", Operation::Rebalance),
        ("GET cluster", "", Operation::Configuration(Change::Query)),
        ("GET exporters", "", Operation::Configuration(Change::Query)),
        ("GET flowControl", "", Operation::FlowControl),
    ] {
        assert_eq!(parse(line, body).expect(line), expected, "{line} {body}");
    }
}

/// By Camunda's pull requests 58612, 60145 and 60412, and its issue 57014. It has no parameter
/// `physicalTenant` for operations on brokers, or for rebalancing.
#[test]
fn an_operation_is_refused_unless_it_reaches_the_physical_tenants_that_it_means() {
    // Whether it is served without a name, for `default` and for `billing`.
    for (line, body, served) in [
        ("POST backups", r#"{"backupId": 7}"#, [false, true, false]),
        ("GET backups", "", [false, true, false]),
        ("GET backups/42", "", [false, true, false]),
        ("DELETE backups/42", "", [false, true, false]),
        ("POST flowControl", "{}", [false, true, false]),
        ("POST exporters/a/disable", "", [true, false, false]),
        ("POST exporters/a/enable", "", [true, false, false]),
        ("POST exporting/pause", "", [true, false, false]),
        ("POST exporting/resume", "", [true, false, false]),
        ("PATCH cluster", r#"{"partitions": {"count": 6}}"#, [true, true, false]),
        ("POST cluster/brokers/1/partitions/2", r#"{"priority": 1}"#, [true, true, false]),
        ("POST banning/42", "", [true, true, false]),
        ("GET exporters", "", [true, true, false]),
        ("GET flowControl", "", [true, true, false]),
        ("POST cluster/brokers", "[0, 1]", [true; 3]),
        ("DELETE cluster/changes/1", "", [true; 3]),
        ("POST rebalance", "", [true; 3]),
    ] {
        let operation = parse(line, body).expect(line);
        let is_served = |query: &str, body: &str, has_others| {
            physical_tenant::check(&operation, query, body.as_bytes(), has_others).is_ok()
        };
        for (name, served) in ["", "default", "billing"].into_iter().zip(served) {
            let query = format!("physical%54enant={name}");
            assert_eq!(is_served(&query, body, true), served, "{line} {name}");
            let named = json!({ "physicalTenant": name }).to_string();
            assert_eq!(is_served("", &named, true), served, "{line} {named}");
            assert_eq!(
                is_served(&query, body, false),
                served || name != "billing",
                "{line} {name}"
            );
        }
    }
}

#[test]
fn a_count_of_brokers_in_a_zone_is_refused() {
    let zoned = parse("PATCH cluster", r#"{"brokers": {"count": 5, "zone": "eu"}}"#);
    assert_matches!(zoned, Err(Refused::NotSupported(_)));
    assert!(parse("PATCH cluster", r#"{"brokers": {"count": 5, "zone": null}}"#).is_ok());
}

#[test]
fn every_field_of_a_write_limit_is_passed_on() {
    let body = r#"{"write": {"rampUp": 5, "enabled": true, "limit": 750, "throttling":
        {"enabled": true, "acceptableBacklog": 4000, "minimumLimit": 30, "resolution": 20}}}"#;
    let Ok(Operation::SetFlowControl(sent)) = parse("POST flowControl", body) else {
        panic!("refused")
    };
    let expected = json!({"request": null, "write": {
        "rampUp": 5.0, "enabled": true, "limit": 750,
        "throttling": {"enabled": true, "acceptableBacklog": 4000, "minimumLimit": 30,
            "resolution": 20.0},
    }});
    assert_eq!(serde_json::from_str::<Value>(&sent).expect("JSON"), expected);
}

#[test]
fn an_error_names_the_value_that_is_wrong() {
    for (line, body, cause) in [
        ("POST cluster/brokers", r#"["1", "x"]"#, r#"string "x", expected i32 at line 1"#),
        ("POST cluster/brokers", r#"["1", ""]"#, r#"string """#),
        ("POST cluster/brokers", r#"["1", "2.5"]"#, r#"string "2.5""#),
        ("POST cluster/brokers", r#"["1", null]"#, "null"),
        ("POST cluster/brokers", r#"["1", "2147483648"]"#, "`2147483648`, expected i32"),
        ("PATCH cluster", r#"{"brokers": {"count": "-1"}}"#, "`-1`, expected u32"),
        ("POST backups", r#"{"backupId": "9223372036854775808"}"#, "9223372036854775808"),
        ("POST backups", "{}", "missing field `backupId`"),
        ("POST exporters/a/enable", r#"{"initializeFrom": 8}"#, "expected a string"),
    ] {
        let Err(Refused::Bad(detail)) = parse(line, body) else { panic!("{line} {body}") };
        assert!(detail.contains(cause), "{body}: {detail}");
    }
    let zero = parse("POST backups", r#"{"backupId": "0"}"#);
    assert_matches!(zero, Err(Refused::InvalidBackup(_)));
}
