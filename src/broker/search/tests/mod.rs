//! Searches over the records of a real engine.

mod batches;
mod combinations;
mod costs;
mod explanations;
mod fields;
mod history;
pub mod index;
mod indexing;
mod meanings;
mod pages;
mod permissions;
mod rebuilds;
mod requests;
mod statistics;
mod tenants;
mod unrelated;
mod values;
mod waits;

use std::assert_matches;

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::schema::prepare;
use super::visibility::Visible;
use super::*;
use crate::rest::tests as rest;
use crate::rest::{ApiRequest, ApiResponse};
use crate::tests::process::{document, order, order_with};
use beegate_engine::{Access, CommandInput, Engine, EngineConfig, Input, RequestId};
use beegate_model::{CommandKind, DEFAULT_TENANT, Key, Millis, PartitionId, Tenants};
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, JobBatchRecord, JobRecord,
    ProcessInstanceCreationRecord, ProcessInstanceRecord, Record as _,
};
use harness::models::{choice, flows, gateway, loop_step, process, start, task, when};

const ONE: PartitionId = PartitionId(1);

fn keep(finished: usize) -> Retention {
    Retention { finished, bytes: 64 << 20 }
}

struct Fixture {
    engine: Engine,
    search: Search,
    now: i64,
    caller: Option<String>,
    tenants: Option<Vec<String>>,
}

impl Fixture {
    fn new(finished: usize) -> Self {
        let config = EngineConfig { keep_records: true, ..EngineConfig::new(ONE, 1) };
        let search = Search::open(None, keep(finished)).unwrap();
        let engine = Engine::new(config);
        let now = 1_800_000_000_000;
        let mut fixture = Self { engine, search, now, caller: None, tenants: None };
        fixture.deploy(&order());
        fixture
    }

    fn deploy(&mut self, process: &str) {
        self.deploy_for(DEFAULT_TENANT, process);
    }

    fn deploy_for(&mut self, tenant: &str, process: &str) {
        self.deploy_file(tenant, "order.bpmn", process);
    }

    fn deploy_file(&mut self, tenant: &str, name: &str, content: &str) {
        let resource = DeploymentResource {
            resource_name: name.to_owned(),
            resource: Binary(content.as_bytes().to_vec().into()),
        };
        let resources = vec![resource];
        let tenant_id = tenant.to_owned();
        let record = DeploymentRecord { resources, tenant_id, ..DeploymentRecord::default() };
        self.command(CommandKind::Deploy, Key::NONE, record.to_bytes());
    }

    fn command(&mut self, kind: CommandKind, key: Key, value: bytes::Bytes) {
        let records = self.execute(kind, key, value);
        self.search.publish(ONE, records);
    }

    fn execute(
        &mut self,
        kind: CommandKind,
        key: Key,
        value: bytes::Bytes,
    ) -> Vec<beegate_engine::Record> {
        self.now += 1000;
        let command = CommandInput {
            request: RequestId(1),
            value_type: kind.value_type(),
            intent: kind.intent(),
            key,
            operation_reference: None,
            access: Access::UNRESTRICTED,
            value,
        };
        self.engine.handle(Millis(self.now), Input::Command(command), &mut Vec::new());
        self.engine.take_records()
    }

    fn create(&mut self, order: &str) {
        self.create_for(DEFAULT_TENANT, order);
    }

    fn create_for(&mut self, tenant: &str, order: &str) {
        let record = ProcessInstanceCreationRecord {
            bpmn_process_id: "order".to_owned(),
            variables: document("order", order),
            tenant_id: tenant.to_owned(),
            ..ProcessInstanceCreationRecord::default()
        };
        self.command(CommandKind::CreateProcessInstance, Key::NONE, record.to_bytes());
    }

    /// Activates jobs and fails them without retries.
    async fn fail_jobs(&mut self, message: &str) {
        let action = JobBatchRecord {
            job_type: "charge".to_owned(),
            worker: "w".to_owned(),
            timeout: 60_000,
            max_jobs_to_activate: 10,
            tenant_ids: vec![DEFAULT_TENANT.to_owned(), "a".to_owned()],
            ..JobBatchRecord::default()
        };
        self.command(CommandKind::ActivateJobs, Key::NONE, action.to_bytes());
        let taken = json!({"filter": {"worker": "w", "state": "CREATED"}});
        for job in self.items("jobs/search", taken).await {
            let failed = JobRecord { error_message: message.to_owned(), ..JobRecord::default() };
            let job = Key(job["jobKey"].as_str().unwrap().parse().unwrap());
            self.command(CommandKind::FailJob, job, failed.to_bytes());
        }
    }

    async fn query(&self, path: &str, body: Json) -> ApiResponse {
        rest::send(&self.search, self.request(path, &body)).await
    }

    fn request(&self, path: &str, body: &Json) -> ApiRequest {
        let tenants = self.tenants.clone().map_or(Tenants::All, Tenants::of);
        let access = Access { name: self.caller.as_deref().map(Into::into), ..Access::of(tenants) };
        ApiRequest { now: Millis(self.now), access, ..rest::request(path, body) }
    }

    async fn items(&self, path: &str, body: Json) -> Vec<Json> {
        match self.query(path, body).await {
            ApiResponse::Json(mut json) => json["items"].take().as_array().expect("items").clone(),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn a_running_instance_is_found_with_its_job_variables_and_element() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.create("o-2");
    let filter = json!({"variables": [{"name": "order", "value": "\"o-2\""}]});
    let found = fixture.items("process-instances/search", json!({"filter": filter})).await;
    let [instance] = &found[..] else { panic!("{found:?}") };
    assert_eq!((&instance["state"], &instance["hasIncident"]), (&json!("ACTIVE"), &json!(false)));
    assert_eq!(instance["startDate"], "2027-01-15T08:00:03.000Z");
    let key = instance["processInstanceKey"].clone();
    // The form of filter that the Java client sends.
    let exactly = json!({"$eq": key, "$in": [], "$notIn": []});
    let filter = json!({"processInstanceKey": exactly, "tags": [], "variables": [], "$or": []});
    let same = fixture.items("process-instances/search", json!({"filter": filter})).await;
    assert_eq!(same, found);
    assert_eq!(instance["rootProcessInstanceKey"], key);

    let of = json!({"filter": {"processInstanceKey": key}});
    let elements = fixture.items("element-instances/search", of.clone()).await;
    let places: Vec<_> =
        elements.iter().map(|it| (it["elementId"].clone(), it["state"].clone())).collect();
    assert_eq!(json!(places), json!([["start", "COMPLETED"], ["charge", "ACTIVE"]]));
    let jobs = fixture.items("jobs/search", of.clone()).await;
    assert_eq!((&jobs[0]["type"], &jobs[0]["state"]), (&json!("charge"), &json!("CREATED")));
    let variables = fixture.items("variables/search", of).await;
    assert_eq!(
        (&variables[0]["name"], &variables[0]["value"]),
        (&json!("order"), &json!("\"o-2\""))
    );

    // Both jobs fail without retries. Their instances report the incidents too.
    fixture.fail_jobs("closed").await;
    let troubled =
        fixture.items("process-instances/search", json!({"filter": {"hasIncident": true}})).await;
    assert_eq!(troubled[1]["processInstanceKey"], key);
    let path = format!("process-instances/{}/incidents/search", key.as_str().unwrap());
    let incidents = fixture.items(&path, json!({})).await;
    assert_eq!(incidents[0]["errorType"], "JOB_NO_RETRIES");
    let path = format!("process-instances/{}/statistics/element-instances", key.as_str().unwrap());
    let statistics = fixture.items(&path, Json::Null).await;
    assert_eq!(statistics[0]["elementId"], "charge");
    assert_eq!((&statistics[0]["active"], &statistics[0]["incidents"]), (&json!(0), &json!(1)));
}

#[tokio::test]
async fn a_suspended_instance_is_found_by_its_state() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.create("o-2");
    let first = fixture.items("process-instances/search", json!({})).await.remove(0);
    let key = Key(first["processInstanceKey"].as_str().unwrap().parse().unwrap());
    assert_eq!(first["suspendedDate"], Json::Null);
    let record = ProcessInstanceRecord::default();
    fixture.command(CommandKind::SuspendProcessInstance, key, record.to_bytes());
    let suspended = json!({"filter": {"state": "SUSPENDED"}});
    let found = fixture.items("process-instances/search", suspended.clone()).await;
    assert_eq!(found[0]["processInstanceKey"], first["processInstanceKey"]);
    assert_eq!(found[0]["suspendedDate"], "2027-01-15T08:00:04.000Z");
    let active = json!({"filter": {"state": "ACTIVE"}});
    assert_eq!(fixture.items("process-instances/search", active).await.len(), 1);
    // Publish the whole state, as after a restart with an older file.
    fixture.search.clear();
    fixture.engine.record_all(Millis(fixture.now));
    fixture.search.publish(ONE, fixture.engine.take_records());
    assert_eq!(fixture.items("process-instances/search", suspended).await.len(), 1);
    fixture.command(CommandKind::ResumeProcessInstance, key, record.to_bytes());
    let found = fixture.items("process-instances/search", json!({})).await;
    assert_eq!((&found[0]["state"], &found[0]["suspendedDate"]), (&json!("ACTIVE"), &Json::Null));
}

#[tokio::test]
async fn cursors_page_through_any_sort_order() {
    let mut fixture = Fixture::new(10);
    for number in 0..7 {
        fixture.create(&format!("o-{number}"));
    }
    let all = fixture.items("process-instances/search", json!({})).await;
    assert_eq!(all.len(), 7);
    for order in ["ASC", "DESC"] {
        let sort =
            json!([{"field": "endDate", "order": "ASC"}, {"field": "startDate", "order": order}]);
        let mut seen = Vec::new();
        let mut page = json!({"limit": 3});
        loop {
            let body = json!({"sort": sort, "page": page});
            let ApiResponse::Json(outcome) = fixture.query("process-instances/search", body).await
            else {
                panic!("no page")
            };
            assert_eq!(outcome["page"]["totalItems"], 7);
            let items = outcome["items"].as_array().unwrap().clone();
            if items.is_empty() {
                break;
            }
            seen.extend(items);
            page = json!({"limit": 3, "after": outcome["page"]["endCursor"]});
        }
        if order == "DESC" {
            seen.reverse();
        }
        assert_eq!(seen, all, "{order}");
    }
}

#[tokio::test]
async fn an_invalid_search_gets_a_precise_error() {
    let fixture = Fixture::new(10);
    let refused = async |path: &str, body: Json| match fixture.query(path, body).await {
        ApiResponse::Problem(status, _, detail) => (status, detail),
        other => panic!("{other:?}"),
    };
    let (status, detail) = refused("jobs/search", json!({"filter": {"colour": "red"}})).await;
    assert_eq!((status, &*detail), (400, "filter.colour: there is no such property"));
    let (_, detail) = refused("jobs/search", json!({"sort": [{"field": "colour"}]})).await;
    assert_eq!(detail, "cannot sort by `colour`");
    let (_, detail) = refused("jobs/search", json!({"filter": {"jobKey": "x' OR 1"}})).await;
    assert!(detail.contains("has the wrong type"), "{detail}");
    assert_eq!(refused("process-instances/1", Json::Null).await.0, 404);
    assert_eq!(refused("nothing/search", json!({})).await.0, 404);
}

#[test]
fn every_search_and_filter_produces_valid_sql() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    for table in tables::ALL {
        for column in table.columns {
            let wanted = match column.kind {
                columns::Kind::Key | columns::Kind::OpaqueKey | columns::Kind::Number => {
                    json!({"$in": [1, 2], "$gte": 1})
                }
                columns::Kind::Text => json!({"$like": "a*", "$notIn": ["b"]}),
                columns::Kind::Flag => json!(true),
                columns::Kind::Date => json!({"$lt": "2027-01-15T08:00:03Z", "$exists": true}),
                columns::Kind::Constant(constants) => json!(constants.all().next()),
                columns::Kind::Json => continue,
            };
            let sort: Json = match column.visibility {
                columns::Visibility::Private => continue,
                columns::Visibility::Never => json!([]),
                _ => json!([{"field": column.name}]),
            };
            let body = json!({"filter": {column.name: wanted}, "sort": sort}).to_string();
            let request = paging::request(body.as_bytes()).unwrap();
            let rows = paging::Rows::of(table, query::Condition::and([]));
            let outcome = paging::search(&database, request, rows, false);
            assert!(outcome.is_ok(), "{} {}: {outcome:?}", table.name, column.name);
        }
    }
}

#[tokio::test]
async fn a_file_of_an_earlier_release_is_upgraded() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("search.db");
    drop(Search::open(Some(&path), keep(10)).unwrap());
    let before = Connection::open(&path).unwrap();
    before
        .execute_batch(
            "DROP TABLE \"batch-operations\"; DROP TABLE \"batch-operation-items\"; \
             DROP TABLE \"job-failures\"; ALTER TABLE \"process-instances\" DROP COLUMN suspendedDate;",
        )
        .unwrap();
    drop(before);
    let search = Search::open(Some(&path), keep(10)).unwrap();
    assert_eq!(search.next_items(1).await, Ok(Vec::new()));
    for path in ["batch-operations/search", "process-instances/search"] {
        let outcome = rest::send(&search, rest::request(path, &json!({}))).await;
        assert_matches!(outcome, ApiResponse::Json(_));
    }
}

#[test]
fn all_sequence_flows_of_an_instance_are_listed() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    let flows = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 250) \
        INSERT INTO \"sequence-flows\" (sequenceFlowId, processInstanceKey) SELECT '5_' || i, 5 FROM n";
    database.execute_batch(flows).unwrap();
    let api_request = rest::request("process-instances/5/sequence-flows", &Json::Null);
    let ApiResponse::Json(found) = rest::query(&database, &api_request) else { panic!("no flows") };
    assert_eq!(found["items"].as_array().unwrap().len(), 250);
}

#[tokio::test]
async fn an_endless_loop_retains_only_its_newest_elements() {
    let mut fixture = Fixture::new(10);
    let body = [
        start("start"),
        gateway("exclusive", "merge"),
        loop_step("count", "i + 1", "i"),
        choice("split", "last"),
        task("last", "last"),
        flows("start>merge>count>split>last"),
        when("split", "merge", "=i < 600"),
    ];
    fixture.deploy(&process("loop", &body.concat()));
    let record = ProcessInstanceCreationRecord {
        bpmn_process_id: "loop".to_owned(),
        variables: beegate_wire::record::Document::from_msgpack(b"\x81\xa1i\x00"[..].into())
            .unwrap(),
        ..ProcessInstanceCreationRecord::default()
    };
    fixture.command(CommandKind::CreateProcessInstance, Key::NONE, record.to_bytes());
    let all = json!({"page": {"limit": 10_000}});
    let elements = fixture.items("element-instances/search", all).await;
    // 1,800 elements ended. Retention is checked after every 500 or more.
    assert!((10..1_000).contains(&elements.len()), "{}", elements.len());
    let last = elements.last().unwrap();
    assert_eq!((&last["elementId"], &last["state"]), (&json!("last"), &json!("ACTIVE")));
    let variables = fixture.items("variables/search", json!({})).await;
    assert_eq!((&variables[0]["name"], &variables[0]["value"]), (&json!("i"), &json!("600")));
}

#[tokio::test]
async fn instances_with_large_variables_are_pruned_sooner() {
    let mut fixture = Fixture::new(1_000);
    fixture.search = Search::open(None, Retention { finished: 1_000, bytes: 8 << 20 }).unwrap();
    for letter in 'a'..='t' {
        fixture.create(&letter.to_string().repeat(1 << 20));
    }
    let running = fixture.items("process-instances/search", json!({})).await;
    assert_eq!(running.len(), 20, "what runs stays");
    for instance in running {
        let key = Key(instance["processInstanceKey"].as_str().unwrap().parse().unwrap());
        let record = ProcessInstanceRecord::default();
        fixture.command(CommandKind::CancelProcessInstance, key, record.to_bytes());
    }
    let ended = fixture.items("process-instances/search", json!({})).await;
    assert!((1..8).contains(&ended.len()), "{} are left", ended.len());
}
