//! The search database is derived from the logs: it catches up, is rebuilt, and holds no original.

use std::assert_matches;
use std::fs;
use std::path::Path;

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::batches::{all, found};
use super::cluster_variables::{evaluated, variable};
use super::directory::{command as change, send_request as request};
use super::persistence::{broker_in, instances, killed};
use super::process::{deploy, send_to};
use super::siblings::create;
use super::*;
use crate::rest::ApiResponse;
use crate::search::{ActionError, BatchAction};
use beegate_engine::Access;
use beegate_model::{CommandKind as Kind, Millis};
use beegate_wire::record::{ProcessInstanceRecord, Record as _};

const COLLECTIONS: [&str; 11] = [
    "process-definitions",
    "process-instances",
    "element-instances",
    "jobs",
    "users",
    "roles",
    "roles/clerk/users",
    "authorizations",
    "cluster-variables",
    "batch-operations",
    "batch-operation-items",
];

pub fn broker_with(dir: &Path, limits: Limits, export_to: &[String]) -> BrokerHandle {
    let (mut config, cluster) = broker_config();
    config.data = dir.display().to_string();
    config.export_to = export_to.iter().map(Into::into).collect();
    start_with(&config, &cluster, limits, engines(&config, limits.frame_bytes)).unwrap()
}

/// The position of the snapshot in a partition's file, after its broker has stopped.
pub fn compacted(dir: &Path, partition: u16) -> i64 {
    let log = Connection::open(dir.join(format!("partition-{partition}.db"))).unwrap();
    log.query_row("SELECT compacted FROM about", [], |row| row.get(0)).unwrap()
}

/// Leaves one instance running, one canceled and one deleted, and stores metadata of each kind.
async fn populate(broker: &BrokerHandle) {
    deploy(broker).await;
    let ann = json!({"username": "ann", "name": "Ann", "password": "a-sample"});
    assert_matches!(request(broker, "users", ann).await, ApiResponse::Created(_));
    change(broker, Kind::CreateRole, &[("roleId", "clerk"), ("name", "Clerk")]).await.unwrap();
    let member = [("roleId", "clerk"), ("entityType", "USER"), ("entityId", "ann")];
    change(broker, Kind::AddToRole, &member).await.unwrap();
    let grant = [("ownerId", "clerk"), ("ownerType", "ROLE"), ("resourceId", "*")];
    change(broker, Kind::CreateAuthorization, &grant).await.unwrap();
    send_to(broker, 1, Kind::CreateClusterVariable, -1, variable(None, &json!(5))).await;
    let ended = [create(broker, 2, "o-1").await, create(broker, 3, "o-2").await];
    let filter = json!({"filter": {"processDefinitionId": "order"}});
    all(broker, "process-instances/cancellation", filter).await;
    let deletion = format!("process-instances/{}/deletion", ended[0]);
    assert_eq!(request(broker, &deletion, json!({})).await, ApiResponse::Nothing);
    create(broker, 1, "o-3").await;
}

async fn everything(broker: &BrokerHandle) -> Vec<Vec<Json>> {
    let mut all = Vec::new();
    for collection in COLLECTIONS {
        all.push(found(broker, collection, json!({})).await);
    }
    all
}

fn lock(dir: &Path) -> Connection {
    let other = Connection::open(dir.join("search.db")).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    other
}

#[tokio::test]
async fn a_missing_or_damaged_search_database_is_rebuilt_with_the_metadata() {
    let events = harness::events::Events::capture();
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    populate(&broker).await;
    let before = everything(&broker).await;
    assert!(before.iter().all(|items| !items.is_empty()) && before[1].len() == 2, "{before:?}");
    broker.stop();
    let damages: [fn(&Path); 5] = [
        |file| fs::remove_file(file).unwrap(),
        |file| fs::write(file, "").unwrap(),
        |file| fs::write(file, "something else, and not short").unwrap(),
        |file| fs::write(file, &fs::read(file).unwrap()[..50_000]).unwrap(),
        |file| {
            let mut bytes = fs::read(file).unwrap();
            bytes[8192..40_960].fill(0xa5);
            fs::write(file, bytes).unwrap();
        },
    ];
    for (number, damage) in damages.into_iter().enumerate() {
        damage(&dir.path().join("search.db"));
        let broker = broker_in(dir.path()).unwrap();
        assert_eq!(everything(&broker).await, before, "damage {number}");
        assert_eq!(evaluated(&broker, 2, "=camunda.vars.env.LIMIT").await, json!(5));
        broker.stop();
    }
    assert!(dir.path().join("search.db.damaged").exists());
    let file = dir.path().join("search.db");
    events.logged(&format!("WARN event=search_rebuilt file={} cause=", file.display())).await;
}

#[tokio::test]
async fn a_damaged_row_is_noticed_by_a_search_and_rebuilt_while_commands_continue() {
    let events = harness::events::Events::capture();
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    populate(&broker).await;
    let before = everything(&broker).await;
    let changes = found(&broker, "variable-changes", json!({})).await.len();
    broker.stop();
    let damage = "UPDATE jobs SET type = CAST(x'fffe' AS TEXT)";
    Connection::open(dir.path().join("search.db")).unwrap().execute(damage, []).unwrap();
    let broker = broker_in(dir.path()).unwrap();
    let failure = || broker.observe()["search"]["failure"].clone();

    // The rebuild waits for this, so that a command can arrive in between.
    let metadata = broker.components.context.metadata.begin().await.unwrap();
    for path in ["jobs/search", "roles/search"] {
        let response = request(&broker, path, json!({})).await;
        let ApiResponse::Problem(503, _, detail) = response else { panic!("{response:?}") };
        assert!(detail.contains("search.db is damaged"), "{detail}");
    }
    assert_eq!(failure(), "search.db is damaged, and is being rebuilt");
    create(&broker, 1, "meanwhile").await;
    drop(metadata);
    eventually("it is rebuilt", || failure().is_null()).await;
    events.logged("WARN event=search_rebuilt cause=\"it was damaged\" hint=").await;

    create(&broker, 2, "afterwards").await;
    let after = everything(&broker).await;
    for (before, after) in before.iter().zip(&after) {
        assert!(before.iter().all(|item| after.contains(item)), "{before:?} {after:?}");
    }
    assert_eq!(after[1].len(), before[1].len() + 2, "the deleted instance stays deleted");
    assert_eq!(found(&broker, "variable-changes", json!({})).await.len(), changes + 2);
    assert!(dir.path().join("search.db.damaged").exists());
    broker.stop();
}

#[tokio::test]
async fn a_search_database_that_is_older_than_a_snapshot_is_rebuilt() {
    let dir = tempfile::tempdir().unwrap();
    let limits = Limits { log_bytes: 1, ..Limits::default() };
    broker_with(dir.path(), limits, &[]).stop();
    let old = fs::read(dir.path().join("search.db")).unwrap();
    let broker = broker_with(dir.path(), limits, &[]);
    deploy(&broker).await;
    for number in 0..30 {
        create(&broker, 2, &format!("o-{number}")).await;
        found(&broker, "jobs", json!({})).await;
    }
    broker.stop();
    assert!(compacted(dir.path(), 2) > 0);
    fs::write(dir.path().join("search.db"), old).unwrap();
    let broker = broker_in(dir.path()).unwrap();
    for collection in ["process-instances", "jobs", "variables"] {
        assert_eq!(found(&broker, collection, json!({})).await.len(), 30, "{collection}");
    }
    broker.stop();
}

#[tokio::test]
async fn searches_catch_up_after_a_foreign_write_lock_and_after_a_kill_during_it() {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_with(dir.path(), Limits { log_bytes: 1, ..Limits::default() }, &[]);
    deploy(&broker).await;
    found(&broker, "jobs", json!({})).await;
    let lock = lock(dir.path());
    for number in 0..20 {
        create(&broker, 2, &format!("o-{number}")).await;
    }
    change(&broker, Kind::CreateRole, &[("roleId", "clerk")]).await.unwrap();
    // No search returns less than was acknowledged, and no batch operation is "not found".
    let refused = request(&broker, "process-instances/search", json!({})).await;
    let ApiResponse::Problem(503, _, detail) = refused else { panic!("{refused:?}") };
    assert!(detail.ends_with("another program has locked it"), "{detail}");
    assert!(broker.controls().problem().is_some_and(|it| it.contains("search database")));
    let search = Arc::clone(broker.components.context.search.as_ref().unwrap());
    let action =
        search.apply_action(Millis(0), Key(1), BatchAction::Cancel, Access::UNRESTRICTED).await;
    assert_matches!(action, Err(ActionError::Unavailable(_)));
    let copy = killed(dir.path());
    drop(lock);
    let restarted = broker_in(copy.path()).unwrap();
    eventually("search has recovered", || broker.controls().problem().is_none()).await;
    for broker in [broker, restarted] {
        assert_eq!(found(&broker, "process-instances", json!({})).await.len(), 20);
        assert_eq!(found(&broker, "roles", json!({"roleId": "clerk"})).await.len(), 1);
        broker.stop();
    }
}

#[tokio::test]
async fn commands_are_refused_while_too_many_records_wait_for_a_locked_database() {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_with(dir.path(), Limits { backlog: 50, ..Limits::default() }, &[]);
    deploy(&broker).await;
    found(&broker, "jobs", json!({})).await;
    let lock = lock(dir.path());
    let (created, message) = super::exports::create_until_refused(&broker).await;
    assert!(message.ends_with("the search database: another program has locked it"), "{message}");
    drop(lock);
    eventually("commands are accepted", || broker.controls().problem().is_none()).await;
    create(&broker, 1, "o").await;
    assert_eq!(found(&broker, "process-instances", json!({})).await.len(), created + 1);
    broker.stop();
}

#[tokio::test]
async fn new_tables_and_columns_are_filled_and_the_history_stays() {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    populate(&broker).await;
    let before = (everything(&broker).await, found(&broker, "variables", json!({})).await);
    broker.stop();
    let earlier = "DROP TABLE jobs; DROP TABLE roles; \
        DROP INDEX \"variables by value\"; ALTER TABLE variables DROP value; \
        DROP INDEX \"finished instances\"; \
        DROP INDEX \"process-instances by endDate\"; ALTER TABLE \"process-instances\" DROP endDate; \
        INSERT INTO forms (formKey, formId) VALUES (1, 'in no log')";
    Connection::open(dir.path().join("search.db")).unwrap().execute_batch(earlier).unwrap();
    let broker = broker_in(dir.path()).unwrap();
    assert_eq!((everything(&broker).await, found(&broker, "variables", json!({})).await), before);
    assert_matches!(request(&broker, "forms/1", Json::Null).await, ApiResponse::Json(_));
    broker.stop();
}

#[tokio::test]
async fn a_purge_is_complete_whichever_files_it_had_reached() {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    populate(&broker).await;
    broker.stop();
    let before = killed(dir.path());
    let broker = broker_in(dir.path()).unwrap();
    broker.controls().purge().await.unwrap();
    assert!(everything_but_members(&broker).await.is_empty());
    broker.stop();
    let files = ["search.db", "partition-1.db", "partition-2.db", "partition-3.db"];
    for unreached in 1..=files.len() {
        let copy = killed(dir.path());
        for file in &files[..unreached] {
            fs::copy(before.path().join(file), copy.path().join(file)).unwrap();
        }
        // The marker is removed once the logs are purged, and search follows.
        if unreached > 1 {
            fs::write(copy.path().join("purging-0"), "").unwrap();
        }
        let broker = broker_in(copy.path()).unwrap();
        assert_eq!((instances(&broker), everything_but_members(&broker).await), (0, Vec::new()));
        assert_eq!(evaluated(&broker, 2, "=camunda.vars.env.LIMIT").await, Json::Null);
        deploy(&broker).await;
        create(&broker, 2, "o-1").await;
        broker.stop();
        let broker = broker_in(copy.path()).unwrap();
        assert_eq!(instances(&broker), 1, "it is purged only once");
        broker.stop();
    }
}

async fn everything_but_members(broker: &BrokerHandle) -> Vec<Json> {
    let mut all = Vec::new();
    for collection in COLLECTIONS.into_iter().filter(|name| !name.contains('/')) {
        all.extend(found(broker, collection, json!({})).await);
    }
    all
}

#[tokio::test]
async fn the_clock_survives_a_kill_and_a_purge() {
    const MONTH: i64 = 30 * 86_400_000;
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    let after_a_kill = || {
        let copy = killed(dir.path());
        let restarted = broker_in(copy.path()).unwrap();
        let now = restarted.controls().now();
        restarted.stop();
        now
    };
    let controls = broker.controls();
    let moved = controls.change_clock(ClockChange::Add(MONTH)).await.unwrap();
    assert!(after_a_kill() >= moved);
    controls.change_clock(ClockChange::Pin(Millis(5))).await.unwrap();
    controls.purge().await.unwrap();
    assert_eq!(after_a_kill(), Millis(5));
    controls.change_clock(ClockChange::Reset).await.unwrap();
    assert!((Millis(6)..moved).contains(&after_a_kill()));
    broker.stop();
}

#[tokio::test]
async fn markers_of_deleted_instances_are_dropped_once_no_log_has_their_events() {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_with(dir.path(), Limits { log_bytes: 1, ..Limits::default() }, &[]);
    deploy(&broker).await;
    let instance = create(&broker, 2, "o").await;
    let record = ProcessInstanceRecord::default().to_bytes();
    send_to(&broker, 2, Kind::CancelProcessInstance, instance.0, record).await;
    request(&broker, &format!("process-instances/{instance}/deletion"), json!({})).await;
    for _ in 0..40 {
        create(&broker, 2, "later").await;
        found(&broker, "jobs", json!({})).await;
    }
    broker.stop();
    let markers = || -> i64 {
        let log = Connection::open(dir.path().join("partition-1.db")).unwrap();
        let sql = "SELECT count(*) FROM entries WHERE collection LIKE 'deleted-%'";
        log.query_row(sql, [], |row| row.get(0)).unwrap()
    };
    assert_eq!(markers(), 1);
    let broker = broker_in(dir.path()).unwrap();
    // Changes are made in order, so this one waits for the cleanup.
    change(&broker, Kind::CreateRole, &[("roleId", "clerk")]).await.unwrap();
    broker.stop();
    assert_eq!(markers(), 0);
}
