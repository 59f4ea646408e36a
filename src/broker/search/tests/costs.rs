//! The cost of queries: their limits, their interruption, and how they grow with the data.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::join_all;

use super::*;
use crate::search::readers::{CONNECTIONS, FOR_LOOKUPS};
use harness::models::call_activity;

/// A query that never ends by itself.
const ENDLESS: &str =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";

#[tokio::test]
async fn endless_searches_delay_no_write_and_no_lookup_and_end_when_they_are_dropped() {
    let mut fixture = Fixture::new(10);
    let search =
        Arc::new(std::mem::replace(&mut fixture.search, Search::open(None, keep(10)).unwrap()));
    let (report, mut reports) = tokio::sync::mpsc::unbounded_channel();
    let endless = (FOR_LOOKUPS..CONNECTIONS).map(|_| {
        let search = Arc::clone(&search);
        let report = report.clone();
        tokio::spawn(async move {
            let query = move |database: &Connection| {
                database
                    .execute_batch("CREATE TEMP VIEW jobs AS SELECT * FROM main.jobs WHERE 0")
                    .unwrap();
                report.send(None).unwrap();
                let error = database.query_row(ENDLESS, [], |_| Ok(())).unwrap_err();
                report.send(error.sqlite_error_code()).unwrap();
            };
            search.read(&search.searches, Visible::ALL, query).await
        })
    });
    let endless: Vec<_> = endless.collect();
    for _ in &endless {
        assert_eq!(reports.recv().await, Some(None));
    }
    fixture.create("o-1");
    let key =
        fixture.items("process-instances/search", json!({})).await[0]["processInstanceKey"].take();
    fixture.engine.record_all(Millis(fixture.now));
    search.publish(ONE, fixture.engine.take_records());
    let lookup =
        fixture.request(&format!("process-instances/{}", key.as_str().unwrap()), &Json::Null);
    assert_matches!(harness::soon(rest::send(&search, lookup)).await, ApiResponse::Json(_));

    endless.iter().for_each(tokio::task::JoinHandle::abort);
    for _ in &endless {
        let ended = harness::soon(reports.recv()).await;
        assert_eq!(ended, Some(Some(rusqlite::ErrorCode::OperationInterrupted)));
    }
    // The connections are usable again, and have nothing left of those queries.
    let jobs =
        endless.iter().map(|_| rest::send(&search, fixture.request("jobs/search", &json!({}))));
    for response in join_all(jobs).await {
        let ApiResponse::Json(found) = response else { panic!("{response:?}") };
        assert_eq!(found["page"]["totalItems"], 1);
    }
}

#[tokio::test]
async fn one_costly_match_of_a_pattern_is_interrupted_too() {
    let search = Search::open(None, keep(10)).unwrap();
    let (report, mut reports) = tokio::sync::mpsc::unbounded_channel();
    let query = move |database: &mut Connection| {
        let values = ["a".repeat(2 << 20), format!("*{}b*", "a?".repeat(4_000))];
        // From here on, only the function can notice the interruption.
        database.progress_handler(0, None::<fn() -> bool>).unwrap();
        let mut select = database.prepare("SELECT is_like(?, ?)").unwrap();
        report.send(None).unwrap();
        let error = select.query_row(values, |_| Ok(())).unwrap_err();
        report.send(error.sqlite_error_code()).unwrap();
    };
    let costly = tokio::spawn(search.searches.acquire().await.unwrap().run(query));
    assert_eq!(reports.recv().await, Some(None));
    costly.abort();
    let ended = harness::soon(reports.recv()).await;
    assert_eq!(ended, Some(Some(rusqlite::ErrorCode::OperationInterrupted)));
}

#[tokio::test]
async fn without_a_temporary_directory_the_database_is_in_memory() {
    let dir = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::new(10);
    for parent in [dir.path().to_owned(), dir.path().join("missing")] {
        let database = Database::temporary(&parent);
        let metadata = crate::metadata::Metadata::new(None, &[]);
        fixture.search = Search::start(
            database.unwrap(),
            keep(10),
            Lag::default(),
            metadata,
            Default::default(),
        )
        .unwrap();
        fixture.create("o-1");
        assert_eq!(fixture.items("process-instances/search", json!({})).await.len(), 1);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "a kill would leave files");
    }
}

#[tokio::test]
async fn in_memory_a_query_waits_for_the_writer_and_never_finds_the_database_locked() {
    let dir = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::new(10);
    let database = Database::temporary(&dir.path().join("missing")).unwrap();
    for reader in &database.readers {
        reader.busy_timeout(std::time::Duration::ZERO).unwrap();
    }
    let metadata = crate::metadata::Metadata::new(None, &[]);
    fixture.search =
        Search::start(database, keep(10), Lag::default(), metadata, Default::default()).unwrap();
    let count = |database: &mut Connection| {
        database.query_row("SELECT count(*) FROM jobs", [], |row| row.get::<_, i64>(0))
    };
    for created in 1..=20 {
        fixture.create("o");
        // Without a commit first, as when more records arrive between that and the query.
        harness::soon(async {
            while fixture.search.searches.acquire().await.unwrap().run(count).await
                != Ok(Ok(created))
            {
                let again = fixture.search.lookups.acquire().await.unwrap().run(count).await;
                assert_matches!(again, Ok(Ok(_)));
            }
        })
        .await;
    }
}

#[tokio::test]
async fn large_filters_work_and_are_refused_beyond_their_limits() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    let many = |count: usize, item: fn(usize) -> Json| Json::from_iter((0..count).map(item));
    type Body<'a> = &'a dyn Fn(usize) -> Json;
    let cases: [(usize, &str, Body<'_>); 7] = [
        (
            5_000,
            "conditions",
            &|n| json!({"filter": {"$or": many(n, |i| json!({"processDefinitionId": i.to_string()}))}}),
        ),
        (5_000, "conditions", &|n| json!({"filter": {"tags": many(n, |i| i.to_string().into())}})),
        (
            2_500,
            "conditions",
            &|n| json!({"filter": {"variables": many(n, |i| json!({"name": "a", "value": i.to_string()}))}}),
        ),
        (
            25_000,
            "values",
            &|n| json!({"filter": {"processInstanceKey": {"$in": many(n, |i| i.into())}}}),
        ),
        (
            16,
            "levels",
            &|n| json!({"filter": (0..n).fold(json!({"hasIncident": true}), |inner, _| json!({"$or": [inner, {"state": "ACTIVE"}]}))}),
        ),
        (
            10_000,
            "pattern",
            &|n| json!({"filter": {"processDefinitionId": {"$like": "[".repeat(n)}}}),
        ),
        (
            32,
            "sort fields",
            &|n| json!({"filter": {"state": "ACTIVE"}, "sort": many(n, |_| json!({"field": "hasIncident"}))}),
        ),
    ];
    for (limit, what, body) in cases {
        // SQLite takes seconds to compile the most conditions. This many exceed its limit on depth.
        let allowed = if what == "conditions" { 1_100 } else { limit };
        let response = fixture.query("process-instances/search", body(allowed)).await;
        assert_matches!(response, ApiResponse::Json(_), "{limit} {what}");
        for path in ["search", "cancellation"].map(|it| format!("process-instances/{it}")) {
            let response = fixture.query(&path, body(limit + 1)).await;
            let ApiResponse::Problem(400, _, detail) = response else { panic!("{response:?}") };
            assert!(detail.contains(what) && detail.contains("the limit is"), "{detail}");
        }
    }
}

#[test]
fn a_page_that_is_too_large_is_refused_unless_its_values_are_truncated() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    let large = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 65) \
        INSERT INTO variables (scopeKey, value) SELECT i, ? FROM n";
    database.execute(large, ["x".repeat(2 << 20)]).unwrap();
    let search = |path| rest::query(&database, &Fixture::new(1).request(path, &json!({})));
    assert_matches!(search("variables/search"), ApiResponse::Json(_));
    let detail = "the page exceeds 128 MiB; set `page.limit` to at most 63".to_owned();
    let refused = ApiResponse::Problem(400, "INVALID_ARGUMENT", detail);
    assert!(search("variables/search?truncateValues=false") == refused);
}

#[test]
fn a_database_error_shows_no_sql() {
    let database = Connection::open_in_memory().unwrap();
    let response = rest::query(&database, &Fixture::new(1).request("jobs/search", &json!({})));
    let detail =
        "The search database cannot be read: an internal error, which the broker has logged";
    assert_eq!(response, ApiResponse::Problem(500, "INTERNAL", detail.to_owned()));
}

/// This many versions of a process, and instances with incidents and waits of every kind.
async fn filled(size: usize) -> Fixture {
    let mut fixture = Fixture::new(10_000);
    fixture.deploy(&waits::model());
    let calls = call_activity("a", "order") + &call_activity("b", "all");
    let body = [start("s"), gateway("parallel", "f"), calls, flows("s>f>a, f>b")];
    fixture.deploy(&process("caller", &body.concat()));
    for number in 0..size {
        fixture.deploy(&format!("{}<!-- {number} -->", order()));
        let record = ProcessInstanceCreationRecord {
            bpmn_process_id: "caller".to_owned(),
            variables: document("order", &format!("o-{number}")),
            ..ProcessInstanceCreationRecord::default()
        };
        fixture.command(CommandKind::CreateProcessInstance, Key::NONE, record.to_bytes());
        if number % 10 == 9 {
            fixture.fail_jobs(&format!("closed {number}")).await;
        }
    }
    fixture
}

/// Every search with each computed column, the filters across tables, and the statistics.
fn queries() -> Vec<(String, Json)> {
    let mut all = Vec::new();
    for table in tables::ALL {
        let computed = table
            .columns
            .iter()
            .filter(|column| column.computed.is_some() && column.kind != columns::Kind::Json);
        let filters = computed.map(|column| json!({"filter": {column.name: {"$exists": true}}}));
        let path = format!("{}/search", table.name);
        if rest::has_route(&path) {
            all.extend(filters.chain([json!({})]).map(|body| (path.clone(), body)));
        }
    }
    let variable = json!([{"name": "order", "value": {"$like": "*1*"}}]);
    let window = json!({"from": "2000-01-01T00:00:00Z", "to": "2100-01-01T00:00:00Z"});
    let filters = [
        ("process-definitions/search", json!({"isLatestVersion": true})),
        ("process-instances/search", json!({"variables": variable})),
        ("process-instances/search", json!({"errorMessage": "closed"})),
        ("process-instances/search", json!({"hasRetriesLeft": true})),
        ("process-instances/search", json!({"hasElementInstanceIncident": true})),
        ("process-instances/search", json!({"elementId": "a", "elementInstanceState": "ACTIVE"})),
        ("process-instances/search", json!({"incidentErrorHashCode": 1})),
        ("process-instances/cancellation", json!({"hasIncident": true})),
        ("process-instances/incident-resolution", json!({"hasIncident": true})),
        ("user-tasks/search", json!({"processInstanceVariables": variable})),
        ("element-instances/wait-states/search", json!({})),
        ("process-definitions/statistics/process-instances", json!({})),
        (
            "process-definitions/statistics/process-instances-by-version",
            json!({"processDefinitionId": "order"}),
        ),
        ("process-definitions/statistics/message-subscriptions", json!({})),
        ("incidents/statistics/process-instances-by-error", json!({})),
        ("jobs/statistics/by-types", window),
    ];
    all.extend(filters.map(|(path, filter)| (path.to_owned(), json!({"filter": filter}))));
    // Matches are counted only if they fill the page, which must not differ between the sizes.
    for (path, body) in &mut all {
        if path.ends_with("search") || path.contains("statistics") {
            body["page"] = json!({"limit": 1});
        }
    }
    all
}

/// The tens of SQLite instructions that `work` takes, which no other load affects.
pub fn steps(database: &mut Connection, work: impl FnOnce(&Connection)) -> u64 {
    let steps = Arc::new(AtomicU64::new(1));
    let counter = Arc::clone(&steps);
    database.flush_prepared_statement_cache();
    database
        .progress_handler(10, Some(move || counter.fetch_add(1, Ordering::Relaxed) == 0))
        .unwrap();
    work(database);
    steps.load(Ordering::Relaxed)
}

/// The [`steps`] of a request.
pub async fn steps_of(search: &Search, request: ApiRequest) -> u64 {
    // A read waits for the pending writes. It also creates the views, which then cost no steps.
    let visible = rest::visible(&request);
    search.read(&search.searches, visible, |_| ()).await.unwrap();
    let count = move |database: &mut Connection| {
        steps(database, |database| {
            let response = rest::query(database, &request);
            assert!(!matches!(response, ApiResponse::Problem(..)), "{request:?}: {response:?}");
        })
    };
    search.searches.acquire().await.unwrap().run(count).await.unwrap()
}

async fn cost(fixture: &Fixture, path: &str, body: &Json) -> u64 {
    steps_of(&fixture.search, fixture.request(path, body)).await
}

#[tokio::test]
async fn ten_times_the_data_costs_about_ten_times_as_much() {
    let mut small = filled(20).await;
    let mut large = filled(200).await;
    let mut too_steep = Vec::new();
    for tenants in [None, Some(vec![DEFAULT_TENANT.to_owned()])] {
        (small.tenants, large.tenants) = (tenants.clone(), tenants.clone());
        for (path, body) in queries() {
            let costs = (cost(&small, &path, &body).await, cost(&large, &path, &body).await);
            if costs.1 > 15 * costs.0 {
                too_steep.push(format!("{path} {body} for {tenants:?}: {costs:?}"));
            }
        }
    }
    assert!(too_steep.is_empty(), "{too_steep:#?}");
}

#[tokio::test]
async fn the_open_jobs_of_a_type_are_found_without_reading_the_others() {
    let body =
        json!({"filter": {"type": "rare", "endTime": {"$exists": false}, "isSuspended": false}});
    let few = cost(&filled(2).await, "jobs/search", &body).await;
    let many = cost(&filled(40).await, "jobs/search", &body).await;
    assert!(many <= few + 1, "{few} and {many}");
}

#[tokio::test]
async fn a_value_is_found_without_reading_other_instances() {
    let value = "\"o-1\"";
    let order = |value: Json| json!([{"name": "order", "value": value}]);
    let searches = [
        ("variables", json!({"value": value})),
        ("variables", json!({"name": "order", "value": {"$in": [value, "7"]}})),
        ("process-instances", json!({"variables": order(json!({"$eq": value, "$in": []}))})),
        (
            "process-instances",
            json!({"processDefinitionId": "order", "variables": order(json!(value))}),
        ),
        ("user-tasks", json!({"processInstanceVariables": order(json!(value))})),
        ("user-tasks", json!({"localVariables": order(json!(value))})),
        ("process-instances", json!({"$or": [{"variables": order(json!(value))}]})),
    ];
    let mut small = filled(3).await;
    let mut large = filled(9).await;
    for tenants in [None, Some(vec![DEFAULT_TENANT.to_owned()])] {
        (small.tenants, large.tenants) = (tenants.clone(), tenants);
        for (table, filter) in &searches {
            let path = format!("{table}/search");
            let body = json!({"filter": filter});
            let few = cost(&small, &path, &body).await;
            let many = cost(&large, &path, &body).await;
            assert!(many <= few + 1, "{path} {body}: {few} and {many}");
        }
    }
}
