//! A read of one item costs the same beside any amount of other data.

use super::combinations::key;
use super::costs::steps_of;
use super::permissions::permitted;
use super::*;
use beegate_wire::record::MessageRecord;
use harness::models::{
    call_activity, catch, element, literal_decision, message, on_message, process_with,
    start_message, triggered_start,
};

/// `caller` evaluates a decision, and calls `order` and the process that waits in every way.
fn deployed() -> Fixture {
    let mut fixture = Fixture::new(10_000);
    fixture.deploy(&waits::model());
    fixture.deploy_file(DEFAULT_TENANT, "rate.dmn", &literal_decision("rate", "1"));
    let decide = r#"<zeebe:calledDecision decisionId="rate" resultVariable="rate" />"#;
    let body = [
        start("s"),
        element("businessRuleTask", "d", decide),
        gateway("parallel", "f"),
        call_activity("a", "order"),
        call_activity("b", "all"),
        catch("c", &on_message("late")),
        flows("s>d>f>a, f>b, f>c"),
    ];
    for id in ["caller", "mine"] {
        fixture.deploy(&process_with(id, &body.concat(), &message("late", "=order")));
    }
    let started = triggered_start("s", &on_message("go"));
    fixture.deploy(&process_with("started", &started, &start_message("go")));
    fixture
}

impl Fixture {
    fn start_with_order(&mut self, process: &str, order: &str) {
        let record = ProcessInstanceCreationRecord {
            bpmn_process_id: process.to_owned(),
            variables: document("order", order),
            ..ProcessInstanceCreationRecord::default()
        };
        self.command(CommandKind::CreateProcessInstance, Key::NONE, record.to_bytes());
    }

    fn send_message(&mut self, name: &str, correlation_key: &str) {
        let message = MessageRecord {
            name: name.to_owned(),
            correlation_key: correlation_key.to_owned(),
            time_to_live: 3_600_000,
            ..MessageRecord::default()
        };
        self.command(CommandKind::PublishMessage, Key::NONE, message.to_bytes());
    }

    /// Ten instances with incidents and waits, and messages with every fate.
    async fn add_others(&mut self, round: usize) {
        for number in 0..10 {
            let order = format!("o-{round}-{number}");
            self.start_with_order("caller", &order);
            for name in ["paid", "go", "stray"] {
                self.send_message(name, &order);
            }
        }
        self.fail_jobs("closed").await;
    }

    async fn first(&self, table: &str, filter: Json) -> Json {
        self.items(&format!("{table}/search"), json!({"filter": filter})).await.remove(0)
    }
}

/// The reads about the instance of `mine`, and about those that it has called.
async fn reads(fixture: &Fixture) -> Vec<(String, Json)> {
    let mine = fixture.first("process-instances", json!({"processDefinitionId": "mine"})).await;
    let root = key(&mine, "processInstanceKey");
    let called = json!({"parentProcessInstanceKey": root.0, "processDefinitionId": "all"});
    let called = key(&fixture.first("process-instances", called).await, "processInstanceKey");
    let call = fixture.first("element-instances", json!({"elementId": "a"})).await;
    let call = key(&call, "elementInstanceKey");
    let job = fixture.first("jobs", json!({"processInstanceKey": called.0})).await;
    let task = fixture.first("user-tasks", json!({})).await;
    let incident = fixture.first("incidents", json!({})).await;
    let evaluation = fixture.first("decision-instances", json!({})).await;
    let evaluation = key(&evaluation, "decisionEvaluationKey");
    let definition = key(&mine, "processDefinitionKey");

    let mut all = Vec::new();
    let mut add = |path: &str, body: Json| all.push((path.to_owned(), body));
    for instance in [root, called] {
        for part in ["", "/tree", "/call-hierarchy", "/sequence-flows"] {
            add(&format!("process-instances/{instance}{part}"), Json::Null);
        }
        for part in ["element-instances", "wait-states"] {
            add(&format!("process-instances/{instance}/statistics/{part}"), Json::Null);
        }
        add(&format!("process-instances/{instance}/incidents/search"), json!({}));
        add(&format!("process-instances/{instance}/missed-messages/search"), json!({}));
    }
    add(&format!("process-instances/{root}/explanation"), Json::Null);
    add(&format!("element-instances/{call}"), Json::Null);
    add(&format!("element-instances/{call}/visible-variables"), Json::Null);
    add(&format!("element-instances/{call}/incidents/search"), json!({}));
    add(&format!("decision-evaluations/{evaluation}/explanation"), Json::Null);
    for part in ["variables", "effective-variables"] {
        add(&format!("user-tasks/{}/{part}/search", key(&task, "userTaskKey")), json!({}));
    }
    add(&format!("process-definitions/{definition}/variable-names/search"), json!({}));
    let active = json!({"filter": {"state": "ACTIVE"}});
    add(&format!("process-definitions/{definition}/statistics/element-instances"), active);
    let own = json!({"filter": {"processDefinitionId": "mine"}});
    add("process-definitions/statistics/process-instances-by-version", own);

    // With a full page, the matches are counted too.
    let of_instance = json!({"filter": {"processInstanceKey": called.0}, "page": {"limit": 1}});
    add("element-instances/wait-states/search", of_instance.clone());
    add("variable-changes/search", of_instance.clone());
    for table in tables::ALL {
        let path = format!("{}/search", table.name);
        if table.column("processInstanceKey").is_none() || !rest::has_route(&path) {
            continue;
        }
        add(&path, of_instance.clone());
        for date in table.columns.iter().filter(|it| it.kind == columns::Kind::Date) {
            let mut body = of_instance.clone();
            body["sort"] = json!([{"field": date.name, "order": "DESC"}]);
            if date.is_sortable() {
                add(&path, body);
            }
        }
    }
    let open = json!({"$exists": false});
    for (table, filter) in [
        ("process-instances", json!({"businessId": "b"})),
        ("process-instances", json!({"parentElementInstanceKey": call.0})),
        ("process-instances", json!({"processInstanceKey": root.0, "elementId": "a"})),
        ("process-instances", json!({"processDefinitionId": "mine", "hasIncident": true})),
        (
            "process-instances",
            json!({"parentProcessInstanceKey": root.0, "processDefinitionId": "all", "tenantId": DEFAULT_TENANT}),
        ),
        ("element-instances", json!({"elementInstanceScopeKey": root.0})),
        ("element-instances", json!({"incidentKey": incident["incidentKey"]})),
        ("element-instances/wait-states", json!({"rootProcessInstanceKey": root.0})),
        ("element-instances/wait-states", json!({"elementInstanceKey": job["elementInstanceKey"]})),
        ("timers", json!({"elementInstanceKey": job["elementInstanceKey"]})),
        ("correlated-message-subscriptions", json!({"elementInstanceKey": call.0})),
        ("jobs", json!({"elementInstanceKey": {"$in": [job["elementInstanceKey"]]}})),
        ("jobs", json!({"processInstanceKey": called.0, "type": "work", "endTime": open})),
        ("jobs", json!({"type": "rare", "state": "COMPLETED"})),
        ("incidents", json!({"jobKey": job["jobKey"]})),
        ("user-tasks", json!({"elementInstanceKey": task["elementInstanceKey"]})),
        ("decision-instances", json!({"decisionEvaluationKey": evaluation.0})),
        ("correlated-message-subscriptions", json!({"messageKey": 1})),
        ("correlated-message-subscriptions", json!({"messageName": "paid", "correlationKey": "k"})),
    ] {
        add(&format!("{table}/search"), json!({"filter": filter, "page": {"limit": 1}}));
    }
    all
}

#[tokio::test]
async fn other_instances_and_messages_slow_no_read_of_one_instance() {
    let mut fixture = deployed();
    fixture.start_with_order("mine", "k");
    fixture.send_message("misspelt", "k");
    fixture.fail_jobs("closed").await;
    let mut permissions = vec![["DECISION_DEFINITION", "READ_DECISION_INSTANCE", "rate"]];
    for id in ["mine", "caller", "order", "all"] {
        permissions.push(["PROCESS_DEFINITION", "READ_PROCESS_INSTANCE", id]);
        permissions.push(["PROCESS_DEFINITION", "READ_USER_TASK", id]);
    }
    permissions.push(["MESSAGE", "READ", "misspelt"]);
    let callers = [
        ("anybody", Access::UNRESTRICTED),
        ("a tenant", Access::of(Tenants::Default)),
        ("permissions", permitted(&permissions)),
        ("both", Access { tenants: Tenants::Default, ..permitted(&permissions) }),
    ];
    let reads = reads(&fixture).await;
    let costs = async |fixture: &Fixture| {
        let mut costs = Vec::new();
        for (caller, access) in &callers {
            for (path, body) in &reads {
                let request = ApiRequest { access: access.clone(), ..fixture.request(path, body) };
                let cost = steps_of(&fixture.search, request).await;
                costs.push((format!("{path} {body} for {caller}"), cost));
            }
        }
        costs
    };
    fixture.add_others(0).await;
    let few = costs(&fixture).await;
    for round in 1..4 {
        fixture.add_others(round).await;
    }
    let mut slower = Vec::new();
    for ((read, few), (_, many)) in few.into_iter().zip(costs(&fixture).await) {
        if many > few + 3 {
            slower.push(format!("{read}: {few} and {many}"));
        }
    }
    assert!(slower.is_empty(), "{slower:#?}");
}

#[tokio::test]
async fn a_key_without_an_index_finds_all_its_rows() {
    let mut fixture = deployed();
    fixture.start_with_order("mine", "k");
    fixture.start_with_order("caller", "other");
    fixture.send_message("paid", "other");
    fixture.fail_jobs("closed").await;
    for (table, field) in [
        ("element-instances", "incidentKey"),
        ("element-instances/wait-states", "rootProcessInstanceKey"),
        ("element-instances/wait-states", "elementInstanceKey"),
        ("timers", "elementInstanceKey"),
        ("correlated-message-subscriptions", "elementInstanceKey"),
    ] {
        let path = format!("{table}/search");
        let mut all = fixture.items(&path, json!({})).await;
        all.retain(|item| item[field].is_string());
        assert!(!all.is_empty(), "{table}");
        for item in &all {
            let mut expected = all.clone();
            expected.retain(|other| other[field] == item[field]);
            let found = fixture.items(&path, json!({"filter": {field: item[field]}})).await;
            assert_eq!(found, expected, "{table} by {field}");
        }
    }
}

#[tokio::test]
async fn missed_messages_share_the_search_for_other_keys() {
    let mut fixture = deployed();
    for round in 0..3 {
        fixture.add_others(round).await;
    }
    for number in 0..30 {
        fixture.send_message("paid", &format!("k-{number}"));
    }
    let cost = async |limit: usize| {
        let sort = json!([{"field": "publishDate", "order": "DESC"}]);
        let body = json!({"sort": sort, "page": {"limit": limit}});
        steps_of(&fixture.search, fixture.request("published-messages/search", &body)).await
    };
    let one = cost(1).await;
    let thirty = cost(30).await;
    assert!(thirty < 6 * one, "{one} and {thirty}");
}

#[tokio::test]
async fn a_file_of_format_3_shows_the_scopes_that_its_incidents_block() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("search.db");
    let mut fixture = deployed();
    fixture.search = Search::open(Some(&path), keep(10)).unwrap();
    fixture.start_with_order("mine", "k");
    fixture.fail_jobs("closed").await;
    let blocked = async |fixture: &Fixture| {
        let mut ids = Vec::new();
        for (table, id) in [("process", "processDefinitionId"), ("element", "elementId")] {
            let body = json!({"filter": {"hasIncident": true}});
            let found = fixture.items(&format!("{table}-instances/search"), body).await;
            ids.extend(found.iter().map(|item| item[id].clone()));
        }
        json!(ids)
    };
    let expected = json!(["mine", "order", "a", "charge"]);
    assert_eq!(blocked(&fixture).await, expected);

    fixture.search = Search::open(None, keep(10)).unwrap();
    let format_3 =
        r#"PRAGMA user_version = 3; DROP TABLE "blocked-scopes"; DROP INDEX "business ids""#;
    Connection::open(&path).unwrap().execute_batch(format_3).unwrap();
    fixture.search = Search::open(Some(&path), keep(10)).unwrap();
    assert_eq!(blocked(&fixture).await, expected);

    let mine = fixture.first("process-instances", json!({})).await;
    let cancel = ProcessInstanceRecord::default().to_bytes();
    fixture.command(CommandKind::CancelProcessInstance, key(&mine, "processInstanceKey"), cancel);
    assert_eq!(blocked(&fixture).await, json!([]));
}
