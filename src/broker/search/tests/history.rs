//! Bounds on the history.

use super::*;
use beegate_wire::record::DecisionEvaluationRecord;
use harness::models::literal_decision;

impl Fixture {
    fn evaluation(&mut self, value: &str) -> Vec<beegate_engine::Record> {
        let record = DecisionEvaluationRecord {
            decision_id: "echo".to_owned(),
            variables: document("x", value),
            ..DecisionEvaluationRecord::default()
        };
        self.execute(CommandKind::EvaluateDecision, Key::NONE, record.to_bytes())
    }
}

#[tokio::test]
async fn only_the_newest_evaluations_and_job_failures_stay() {
    let mut fixture = Fixture::new(10);
    fixture.deploy_file(DEFAULT_TENANT, "echo.dmn", &literal_decision("echo", "x"));
    fixture.create("o-1");
    let job = fixture.items("jobs/search", json!({})).await.remove(0);
    let job = combinations::key(&job, "jobKey");
    let mut records = Vec::new();
    for number in 0..300 {
        records.extend(fixture.evaluation(&number.to_string()));
        let failure = JobRecord { retries: 1, ..JobRecord::default() };
        records.extend(fixture.execute(CommandKind::FailJob, job, failure.to_bytes()));
    }
    fixture.search.publish(ONE, records);
    let kept = fixture
        .items("decision-instances/search", json!({"sort": [{"field": "evaluationDate"}]}))
        .await;
    assert_eq!((kept.len(), &kept[9]["result"]), (10, &json!("\"299\"")));
    let statistics = fixture.items("jobs/statistics/by-types", json!({})).await;
    assert_eq!(statistics[0]["failed"]["count"], 10);
}

#[tokio::test]
async fn the_instance_that_ended_last_stays_although_the_clock_moved_back() {
    let mut fixture = Fixture::new(1);
    fixture.deploy_file(DEFAULT_TENANT, "echo.dmn", &literal_decision("echo", "x"));
    fixture.create("o-1");
    fixture.create("o-2");
    let instances = fixture.items("process-instances/search", json!({})).await;
    let mut records = Vec::new();
    // The instance with the lower key ends last, and at the earlier date.
    for instance in instances.iter().rev() {
        fixture.now -= 86_400_000;
        let key = combinations::key(instance, "processInstanceKey");
        let record = ProcessInstanceRecord::default().to_bytes();
        records.extend(fixture.execute(CommandKind::CancelProcessInstance, key, record));
    }
    // The history is pruned after this many additions.
    records.extend((0..500).flat_map(|_| fixture.evaluation("1")));
    fixture.search.publish(ONE, records);
    let kept = fixture.items("process-instances/search", json!({})).await;
    assert_eq!(kept.len(), 1);
    assert_eq!(kept[0]["processInstanceKey"], instances[0]["processInstanceKey"]);
}

#[tokio::test]
async fn deleting_a_decision_instance_deletes_its_whole_evaluation() {
    let mut fixture = Fixture::new(10);
    let inner = "<decision id='inner' name='inner'>\
        <literalExpression><text>1</text></literalExpression></decision></definitions>";
    let required = "<informationRequirement><requiredDecision href='#inner'/>\
        </informationRequirement><literalExpression>";
    let model = literal_decision("echo", "x").replace("<literalExpression>", required);
    fixture.deploy_file(DEFAULT_TENANT, "echo.dmn", &model.replace("</definitions>", inner));
    let records = fixture.evaluation("1");
    fixture.search.publish(ONE, records);
    let instances = fixture.items("decision-instances/search", json!({})).await;
    assert_eq!(instances.len(), 2);
    let key = combinations::key(&instances[0], "decisionEvaluationKey");
    fixture.query(&format!("decision-instances/{key}/deletion"), json!({})).await;
    assert_eq!(fixture.items("decision-instances/search", json!({})).await.len(), 0);
}

#[tokio::test]
async fn old_evaluations_make_room_for_an_instance_that_has_just_ended() {
    let mut fixture = Fixture::new(1_000);
    fixture.search = Search::open(None, Retention { finished: 1_000, bytes: 2 << 20 }).unwrap();
    fixture.deploy_file(DEFAULT_TENANT, "echo.dmn", &literal_decision("echo", "x"));
    fixture.create("o-1");
    let instance = fixture.items("process-instances/search", json!({})).await.remove(0);
    let large = "x".repeat(100_000);
    let mut records: Vec<_> = (0..50).flat_map(|_| fixture.evaluation(&large)).collect();
    let key = combinations::key(&instance, "processInstanceKey");
    let record = ProcessInstanceRecord::default();
    records.extend(fixture.execute(CommandKind::CancelProcessInstance, key, record.to_bytes()));
    fixture.search.publish(ONE, records);
    let kept = fixture.items("decision-instances/search", json!({})).await.len();
    assert!((1..21).contains(&kept), "{kept} are left");
    assert_eq!(
        fixture.items("process-instances/search", json!({})).await[0]["state"],
        "TERMINATED"
    );
}

#[tokio::test]
async fn the_key_of_a_deleted_variable_is_not_used_again() {
    let mut fixture = Fixture::new(10);
    let mut keys = Vec::new();
    for order in ["o-1", "o-2", "o-3"] {
        fixture.create(order);
        let variable = fixture.items("variables/search", json!({})).await.remove(0);
        assert!(!keys.contains(&variable["variableKey"]), "{variable}");
        keys.push(variable["variableKey"].clone());
        let key = combinations::key(&variable, "processInstanceKey");
        let record = ProcessInstanceRecord::default().to_bytes();
        fixture.command(CommandKind::CancelProcessInstance, key, record);
        fixture.query(&format!("process-instances/{}/deletion", key.0), json!({})).await;
    }
}

#[tokio::test]
async fn failures_at_the_same_time_count_each() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    let job = combinations::key(&fixture.items("jobs/search", json!({})).await[0], "jobKey");
    let stopped = fixture.now;
    for _ in 0..3 {
        fixture.now = stopped;
        let failure = JobRecord { retries: 1, ..JobRecord::default() };
        fixture.command(CommandKind::FailJob, job, failure.to_bytes());
    }
    let statistics = fixture.items("jobs/statistics/by-types", json!({})).await;
    assert_eq!(statistics[0]["failed"]["count"], 3);
}

#[test]
fn the_failures_in_a_file_of_format_2_stay() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    let format_2 = r#"PRAGMA user_version = 2; DROP TABLE "job-failures";
        CREATE TABLE "job-failures" (jobKey INTEGER, date INTEGER, type TEXT, worker TEXT,
            errorCode TEXT, errorMessage TEXT, processInstanceKey INTEGER,
            PRIMARY KEY (jobKey, date)) STRICT, WITHOUT ROWID;
        CREATE INDEX "job-failures by instance" ON "job-failures" (processInstanceKey);
        CREATE INDEX "job-failures by date" ON "job-failures" (date);
        INSERT INTO "job-failures" VALUES (7, 20, 't', 'w', '', 'late', 5), (8, 10, 't', 'w', '', 'early', 5);"#;
    database.execute_batch(format_2).unwrap();
    let text = |sql| database.query_row(sql, [], |row| row.get::<_, String>(0)).unwrap();
    for _ in 0..2 {
        prepare(&database).unwrap().unwrap();
        let rows =
            "SELECT group_concat(jobKey || errorMessage ORDER BY rowid) FROM \"job-failures\"";
        assert_eq!(text(rows), "8early,7late");
        let indices = "SELECT group_concat(name ORDER BY name) FROM pragma_index_list('job-failures') \
            WHERE origin = 'c'";
        assert_eq!(text(indices), "job-failures by date,job-failures by instance");
    }
}
