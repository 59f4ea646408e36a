//! Reading a search page by page: its order, its total, its cost and its memory.

use std::assert_matches;

use futures::FutureExt as _;

use super::costs::steps;
use super::permissions::permitted;
use super::*;
use crate::search::columns::Table;
use crate::search::counts::Counts;
use crate::search::explain::tables::{MESSAGES, TIMERS};
use crate::search::tables::{DECISION_INSTANCES, INCIDENTS, JOBS, PROCESS_INSTANCES, USER_TASKS};

/// The tables that the page and the commands sort by a date.
static BY_DATE: [(&Table, &str); 7] = [
    (&PROCESS_INSTANCES, "startDate"),
    (&INCIDENTS, "creationTime"),
    (&JOBS, "creationTime"),
    (&USER_TASKS, "creationDate"),
    (&DECISION_INSTANCES, "evaluationDate"),
    (&MESSAGES, "publishDate"),
    (&TIMERS, "dueDate"),
];

/// This many rows in each of these tables; the instances are of the process `p`. Several rows share
/// a date, and the dates are not in the order of the keys.
fn filled(rows: u32) -> Connection {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    for (table, date) in BY_DATE {
        let Table { name, key, .. } = table;
        let sql = format!(
            "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1) \
             INSERT INTO \"{name}\" ({key}, {date}, tenantId) \
             SELECT i, i * 7 % ?1 / 3, '{DEFAULT_TENANT}' FROM n"
        );
        database.execute(&sql, [rows]).unwrap();
    }
    let rest = r#"UPDATE "process-instances" SET processDefinitionId = 'p';
        UPDATE "published-messages" SET isDelivered = 1"#;
    database.execute_batch(rest).unwrap();
    database
}

fn page(database: &Connection, table: &Table, access: &Access, body: &Json) -> Json {
    let request = rest::request(&format!("{}/search", table.name), body);
    match rest::query(database, &ApiRequest { access: access.clone(), ..request }) {
        ApiResponse::Json(page) => page,
        other => panic!("{other:?}"),
    }
}

/// The number of items in all pages.
fn read_all(database: &Connection, table: &Table, access: &Access, mut body: Json) -> usize {
    body["page"] = json!({"limit": 20});
    let mut count = 0;
    loop {
        let mut found = page(database, table, access, &body);
        count += found["items"].as_array().unwrap().len();
        if found["page"]["endCursor"].is_null() {
            return count;
        }
        body["page"]["after"] = found["page"]["endCursor"].take();
    }
}

#[test]
fn each_page_costs_the_same_however_many_there_are() {
    let reader = permitted(&[["PROCESS_DEFINITION", "READ_PROCESS_INSTANCE", "p"]]);
    let mut searches = Vec::new();
    for (table, date) in BY_DATE {
        for order in ["ASC", "DESC"] {
            let body = json!({"sort": [{"field": date, "order": order}]});
            searches.push((table, Access::UNRESTRICTED, body));
        }
    }
    for access in [Access::UNRESTRICTED, Access::of(Tenants::Default), reader] {
        for field in ["startDate", "processInstanceKey"] {
            for filter in [json!({}), json!({"processDefinitionId": "p"})] {
                let body = json!({"filter": filter, "sort": [{"field": field, "order": "DESC"}]});
                searches.push((&PROCESS_INSTANCES, access.clone(), body));
            }
        }
    }
    let mut databases = [100, 400].map(|rows| (filled(rows), rows as usize));
    for (table, access, body) in searches {
        let [few, many] = databases.each_mut().map(|(database, rows)| {
            steps(database, |database| {
                let read = || read_all(database, table, &access, body.clone());
                assert_eq!(Counts::default().lend_to(read), *rows);
            })
        });
        assert!(many < few * 9 / 2, "{} {body} for {access:?}: {few} and {many}", table.name);
    }
}

#[test]
fn the_oldest_open_jobs_are_found_without_reading_the_ended_ones() {
    let body =
        json!({"filter": {"endTime": {"$exists": false}}, "sort": [{"field": "creationTime"}]});
    let [few, many] = [100, 400].map(|rows| {
        let mut database = filled(rows);
        database.execute_batch("UPDATE jobs SET endTime = 1 WHERE jobKey > 3").unwrap();
        steps(&mut database, |database| {
            let found = page(database, &JOBS, &Access::UNRESTRICTED, &body);
            assert_eq!(found["page"]["totalItems"], 3);
        })
    });
    assert!(many <= few + 1, "{few} and {many}");
}

#[test]
fn cursors_lead_through_equal_and_missing_dates_in_both_directions() {
    let database = filled(17);
    database.execute_batch("UPDATE jobs SET creationTime = NULL WHERE jobKey % 4 = 0").unwrap();
    let search = |body| page(&database, &JOBS, &Access::UNRESTRICTED, &body);
    for (field, order) in [("creationTime", "ASC"), ("creationTime", "DESC"), ("jobKey", "DESC")] {
        let sort = json!([{"field": field, "order": order}]);
        let all = search(json!({"sort": sort}))["items"].as_array().unwrap().clone();
        for at in 0..all.len() {
            let one = search(json!({"sort": sort, "page": {"from": at, "limit": 1}}));
            let cursor = &one["page"]["endCursor"];
            let after = &all[at + 1..all.len().min(at + 4)];
            let before = &all[at.saturating_sub(3)..at];
            for (side, expected) in [("after", after), ("before", before)] {
                let found = search(json!({"sort": sort, "page": {side: cursor, "limit": 3}}));
                assert_eq!(found["items"], json!(expected), "{sort} {side} {at}");
                assert_eq!(found["page"]["totalItems"], 17);
            }
        }
    }
}

#[tokio::test]
async fn a_total_follows_the_data_and_the_caller() {
    let mut fixture = Fixture::new(10);
    fixture.deploy_for("a", &order());
    for round in 1..=2 {
        fixture.create("o");
        fixture.create_for("a", "o");
        for (tenant, expected) in [(None, 2 * round), (Some("a"), round), (Some("b"), 0)] {
            fixture.tenants = tenant.map(|tenant| vec![tenant.to_owned()]);
            let found = fixture.query("jobs/search", json!({"page": {"limit": 0}})).await;
            let ApiResponse::Json(found) = found else { panic!("{found:?}") };
            assert_eq!(found["page"]["totalItems"], expected, "{tenant:?}");
        }
    }
    fixture.tenants = None;
    for expected in [5, 6] {
        fixture.create("o");
        let found = fixture.query("jobs/search", json!({"page": {"limit": 0}})).await;
        let ApiResponse::Json(found) = found else { panic!("{found:?}") };
        assert_eq!(found["page"]["totalItems"], expected);
    }
}

#[tokio::test]
async fn views_stay_for_the_same_caller_and_never_reach_another() {
    let mut fixture = Fixture::new(10);
    fixture.create("o");
    let read = async |tenants: Tenants| {
        let visible = Visible::new(&Access::of(tenants), visibility::RowFilter::Everything);
        let query = |database: &Connection| {
            ["SELECT count(*) FROM jobs", "PRAGMA temp.schema_version"]
                .map(|sql| database.query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap())
        };
        fixture.search.read(&fixture.search.lookups, visible, query).await.unwrap()
    };
    let other = || Tenants::of(vec!["a".to_owned()]);
    let first = read(other()).await;
    assert_eq!((first[0], read(other()).await), (0, first));
    for (tenants, jobs) in [(Tenants::Default, 1), (other(), 0), (Tenants::All, 1), (other(), 0)] {
        assert_eq!(read(tenants).await[0], jobs);
    }
}

#[tokio::test]
async fn only_a_large_page_waits_for_memory() {
    let mut fixture = Fixture::new(10);
    for letter in 'a'..='q' {
        fixture.create(&letter.to_string().repeat(1 << 20));
    }
    let path = "variables/search?truncateValues=false";
    let taken = fixture.search.page_memory.reserve().await.unwrap();
    let readers = &fixture.search.searches;
    let request = fixture.request(path, &json!({}));
    let unreserved = move |database: &mut Connection| {
        page_memory::allow_large_pages(false);
        rest::query(database, &request)
    };
    let large = fixture.items(path, json!({})).shared();
    let small = async {
        assert_eq!(fixture.items(path, json!({"page": {"limit": 15}})).await.len(), 15);
        let refused = readers.acquire().await.unwrap().run(unreserved).await.unwrap();
        assert_matches!(refused, ApiResponse::Problem(503, ..));
        assert!(large.peek().is_none());
        drop(taken);
    };
    let (items, ()) = tokio::join!(large.clone(), small);
    assert_eq!(items.len(), 17);
}
