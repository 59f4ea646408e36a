//! The cost of indexing: how often rows are written, and how the work grows with the data.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use rusqlite::hooks::Action;

use super::*;
use crate::limits::Limits;
use crate::outputs::Sinks;
use crate::partition::RecordSink as _;
use crate::search::row::{PendingRows, Row};
use crate::search::tables::JOBS;
use crate::search::writer::{Shared, Task, Write, Writer};
use beegate_engine::{Change, Record};
use harness::models::{collecting, end, repeated};

/// What the writer did.
#[derive(Debug, Default)]
struct Work {
    /// The inserts and updates of each table with row ids.
    writes: Mutex<BTreeMap<String, usize>>,
    /// Tens of SQLite instructions.
    steps: AtomicU64,
}

/// Runs a writer to its end, with the records of these inputs in its queue.
fn index(mut database: Connection, retained: usize, inputs: Vec<Vec<Record>>) -> Arc<Work> {
    let work = Arc::new(Work::default());
    let writes = Arc::clone(&work);
    let steps = Arc::clone(&work);
    let count = move |action, _: &str, table: &str, _| {
        let mut writes = writes.writes.lock().unwrap();
        *writes.entry(table.to_owned()).or_default() +=
            usize::from(action != Action::SQLITE_DELETE);
    };
    database.update_hook(Some(count)).unwrap();
    let count = move || steps.steps.fetch_add(1, Ordering::Relaxed) == u64::MAX;
    database.progress_handler(10, Some(count)).unwrap();
    let shared = Arc::new(Shared::default());
    let (sender, queue) = mpsc::channel();
    for records in inputs {
        shared.backlog.add(&records);
        sender.send(Task::Write(Write::Records(ONE, records))).unwrap();
    }
    sender.send(Task::Stop).unwrap();
    Writer::new(database, Arc::clone(&shared), keep(retained)).run(&queue, None);
    assert_eq!(shared.backlog.records(), 0, "{:?}", shared.failure());
    work
}

fn empty() -> Connection {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    database
}

/// Runs an instance to its end, completing its jobs. Returns the records of each input.
fn run(body: &str) -> Vec<Vec<Record>> {
    let mut fixture = Fixture::new(1);
    fixture.deploy(&process("p", &[&start("start"), body, &flows("start>a")].concat()));
    let bpmn_process_id = "p".to_owned();
    let creation = ProcessInstanceCreationRecord { bpmn_process_id, ..Default::default() };
    let kind = CommandKind::CreateProcessInstance;
    let mut inputs = vec![fixture.execute(kind, Key::NONE, creation.to_bytes())];
    while fixture.engine.observe().process_instances > 0 {
        let job = inputs.last().unwrap().iter().rev().find_map(|record| match &record.change {
            Change::Job { job, .. } => Some(job.key),
            _ => None,
        });
        inputs.push(match job {
            Some(job) => {
                fixture.execute(CommandKind::CompleteJob, job, JobRecord::default().to_bytes())
            }
            None => {
                fixture.engine.handle(Millis(fixture.now), Input::Tick, &mut Vec::new());
                fixture.engine.take_records()
            }
        });
    }
    inputs
}

/// A job for each of this many items, with an output collection.
fn jobs(count: usize) -> Vec<Vec<Record>> {
    let items = format!("for i in 1..{count} return i");
    // Without an input element, the only variable of a task is its `loopCounter`.
    let each = collecting(&items, true, "outputs", "1").replace(r#" inputElement="item""#, "");
    run(&repeated(&task("a", "a"), &each))
}

/// A loop through an event and a gateway.
fn turns(count: usize) -> Vec<Vec<Record>> {
    let body = [
        loop_step("a", "if i = null then 1 else i + 1", "i"),
        choice("split", "end"),
        end("end"),
        flows("a>split>end"),
        when("split", "a", &format!("=i < {count}")),
    ];
    run(&body.concat())
}

#[test]
fn what_begins_and_ends_between_two_commits_is_written_once() {
    let work = index(empty(), 10, jobs(3));
    let writes = work.writes.lock().unwrap();
    // The elements are the start event, the body and three tasks. The process instance then gets its
    // number in the order of ending.
    assert_eq!(["process-instances", "element-instances", "jobs"].map(|it| writes[it]), [2, 5, 3]);
}

#[test]
fn a_long_output_collection_is_not_rewritten_for_each_item() {
    let work = index(empty(), 10_000, jobs(1_100));
    // Each task has a `loopCounter`.
    let writes = work.writes.lock().unwrap()["variables"] - 1_100;
    assert!(writes < 10, "{writes}");
}

#[test]
fn the_history_of_a_long_output_collection_does_not_depend_on_the_batches() {
    let records = jobs(1_100).concat();
    let records = Vec::from_iter(records.iter().map(|record| (ONE, record)));
    let history = |size: usize| {
        let database = empty();
        records.chunks(size).for_each(|some| {
            crate::search::records::write(&database, some, beegate_model::Release::default())
                .unwrap()
        });
        let count = "SELECT count(*) FROM \"earlier-values\"";
        database.query_row(count, [], |row| row.get::<_, i64>(0)).unwrap()
    };
    // The list that is recorded at the end equals the collected one, so it is no new value.
    assert_eq!([history(100), history(records.len())], [0, 0]);
}

#[test]
fn a_rejected_record_is_skipped_and_the_others_are_applied_once() {
    let dir = tempfile::tempdir().unwrap();
    let open = || Connection::open(dir.path().join("search.db")).unwrap();
    let database = open();
    prepare(&database).unwrap().unwrap();
    let reject = "CREATE TRIGGER reject BEFORE INSERT ON \"sequence-flows\" \
        WHEN NEW.elementId = 'split-end' BEGIN SELECT RAISE(ABORT, 'rejected'); END";
    database.execute_batch(reject).unwrap();
    index(database, 10, turns(4));
    let text = |sql| open().query_row(sql, [], |row| row.get::<_, String>(0)).unwrap();
    let history = "SELECT group_concat(value ORDER BY revision) FROM \"earlier-values\"";
    let flows = "SELECT group_concat(elementId ORDER BY elementId) FROM \"sequence-flows\"";
    let state = "SELECT state FROM \"process-instances\"";
    assert_eq!(
        [history, flows, state].map(text),
        ["1,2,3", "a-split,split-a,start-a", "COMPLETED"]
    );
}

#[test]
fn each_turn_of_a_loop_costs_the_same() {
    let cost = |count| index(empty(), 10, turns(count)).steps.load(Ordering::Relaxed);
    let short = cost(400);
    let long = cost(4_000);
    assert!(long < short * 11, "{short} and {long}");
}

#[test]
fn pruning_the_elements_of_a_loop_does_not_read_those_of_other_instances() {
    let cost = |others: u32| {
        let database = empty();
        let waiting = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) \
            INSERT INTO \"element-instances\" (elementInstanceKey, processInstanceKey) SELECT i, i FROM n";
        database.execute(waiting, [others]).unwrap();
        index(database, 100, turns(300)).steps.load(Ordering::Relaxed)
    };
    let alone = cost(1);
    let beside = cost(20_000);
    assert!(beside < alone + alone / 100, "{alone} and {beside}");
}

#[test]
fn pruning_finished_instances_scans_no_table() {
    let database = empty();
    for table in tables::of_instances() {
        let mut plan = database
            .prepare(&format!("EXPLAIN QUERY PLAN {}", retention::deletion(table)))
            .unwrap();
        let first: String = plan.query_row(["[]"], |row| row.get(3)).unwrap();
        assert!(first.starts_with("SEARCH"), "{first}");
    }
}

#[tokio::test]
async fn partitions_pause_long_before_the_backlog_is_full() {
    let dir = tempfile::tempdir().unwrap();
    let database = Database::temporary(&dir.path().join("missing")).unwrap();
    let turns = database.turns.clone().unwrap();
    let metadata = crate::metadata::Metadata::new(None, &[]);
    let search =
        Search::start(database, keep(10), Lag::default(), metadata, Default::default()).unwrap();
    let sinks = Sinks {
        exporters: Default::default(),
        subscribers: Default::default(),
        incident_subscribers: Default::default(),
        search: Some(Arc::new(search)),
        has_closed_search: false,
        limits: Limits { unindexed: 20, ..Limits::default() },
        warned: Default::default(),
    };
    let reading = turns.read().await;
    sinks.publish(ONE, jobs(3).concat());
    let state = (sinks.is_behind(), sinks.refusal());
    drop(reading);
    assert_eq!(state, (true, None));
    harness::eventually("the writer catches up", || !sinks.is_behind()).await;
}

#[test]
fn rows_share_a_statement_only_if_their_columns_and_their_operation_are_the_same() {
    let database = empty();
    let mut rows = PendingRows::default();
    let job = |key: i64, column| Row::new(&JOBS, key).set(column, column);
    job(5, "worker").put(&database).unwrap();
    rows.put(job(1, "type"));
    rows.put(job(2, "worker"));
    rows.put(job(3, "type"));
    rows.change(job(4, "type"));
    rows.change(job(5, "type"));
    rows.write(&database).unwrap();
    let sql = "SELECT group_concat(concat_ws(' ', jobKey, type, '|', worker), ', ') FROM jobs";
    let written: String = database.query_row(sql, [], |row| row.get(0)).unwrap();
    assert_eq!(written, "1 type |, 2 | worker, 3 type |, 5 type | worker");
}
