//! Tests of the embedded broker's explanations: gateways, decisions, variables, timers and messages.

use beegate_api::grpc::proto as pb;
use harness::Retry;
use serde_json::{Value, json};

use crate::fixture::Fixture;
use crate::http::{Request, get};

const LOAN: &str = include_str!("../interop/resources/page/loan.bpmn");
const RISK: &str = include_str!("../interop/resources/page/risk.dmn");

struct Loans(Fixture);

impl Loans {
    /// One partition, so that subscriptions open in the transaction of their instance.
    async fn start() -> Self {
        let fixture = Fixture::with_searches(|config| {
            config.broker.partitions = 1;
            // The conditions of the model overlap.
            config.broker.conditions_in_file_order = true;
        })
        .await;
        let resource = |(name, content): (&str, &'static str)| pb::Resource {
            name: name.into(),
            content: content.into(),
        };
        let resources = [("loan.bpmn", LOAN), ("risk.dmn", RISK)].map(resource).to_vec();
        let request = pb::DeployResourceRequest { resources, tenant_id: String::new() };
        fixture.client().await.deploy_resource(request).await.expect("a deployment");
        Self(fixture)
    }

    async fn send(&self, method: &'static str, path: &str, body: Value) -> (u16, Value) {
        let request = Request::new(method, &format!("/v2/{path}")).json(&body.to_string());
        let response = request.send(self.0.rest).await;
        (response.status, serde_json::from_str(&response.body).unwrap_or_default())
    }

    async fn post(&self, path: &str, body: Value) -> Value {
        let (status, response) = self.send("POST", path, body).await;
        assert!(status < 300, "{path}: {status} {response}");
        response
    }

    async fn items(&self, what: &str, filter: Value) -> Vec<Value> {
        let found = self.post(&format!("{what}/search"), json!({"filter": filter})).await;
        found["items"].as_array().expect("items").clone()
    }

    async fn get(&self, path: &str) -> Value {
        get(self.0.rest, &format!("/v2/{path}")).await.json()
    }

    async fn create(&self, id: &str) -> String {
        let variables = json!({"loanId": id, "amount": 200});
        let request = json!({"processDefinitionId": "loan", "variables": variables});
        text(&self.post("process-instances", request).await["processInstanceKey"])
    }

    /// Completes the job, after which the instance waits at the event-based gateway.
    async fn offer(&self, instance: &str) {
        let jobs = self.items("jobs", json!({"processInstanceKey": instance})).await;
        self.post(&format!("jobs/{}/completion", text(&jobs[0]["jobKey"])), json!({})).await;
    }

    async fn set(&self, instance: &str, variables: Value) {
        let path = format!("element-instances/{instance}/variables");
        assert_eq!(self.send("PUT", &path, json!({"variables": variables})).await.0, 204);
    }

    async fn publish(&self, name: &str, key: &str, time_to_live: i64) -> String {
        let request = json!({"name": name, "correlationKey": key, "timeToLive": time_to_live});
        text(&self.post("messages/publication", request).await["messageKey"])
    }

    async fn message(&self, key: &str) -> Value {
        self.items("published-messages", json!({"messageKey": key})).await.remove(0)
    }
}

/// A key, whether the response has it as a number or as a string.
fn text(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Some fields of each item.
fn fields(items: &Value, names: &[&str]) -> Value {
    let of = |item: &Value| Value::from_iter(names.iter().map(|name| item[name].clone()));
    items.as_array().expect("a list").iter().map(of).collect()
}

#[actix_rt::test]
async fn a_gateway_and_a_decision_show_what_they_read() {
    let loans = Loans::start().await;
    let instance = loans.create("l-1").await;
    let all = loans.get(&format!("process-instances/{instance}/explanation")).await;
    let flows = &all["gateways"]["items"][0]["flows"];
    let expected = json!([
        ["to-large", "amuont = 1000", "false", false],
        ["to-offer", "risk = \"low\"", "true", true],
        ["to-review", "amount < 5000", "true", false],
        ["to-refused", null, null, false],
    ]);
    assert_eq!(fields(flows, &["flowId", "condition", "result", "isTaken"]), expected);
    let read = |flow: usize| fields(&flows[flow]["variables"], &["name", "value", "similarName"]);
    assert_eq!(read(0), json!([["amuont", null, "amount"]]));
    assert_eq!(read(2), json!([["amount", "200", null]]));
    assert_eq!(flows[0]["warnings"][0], "[NO_VARIABLE_FOUND] No variable found with name 'amuont'");
    let decision = &all["decisions"]["items"][0];
    assert_eq!(fields(&decision["evaluatedInputs"], &["inputValue"]), json!([["200"]]));
    assert_eq!(fields(&decision["matchedRules"], &["ruleId"]), json!([["low"]]));
    assert_eq!(get(loans.0.rest, "/v2/process-instances/1/explanation").await.status, 404);
}

#[actix_rt::test]
async fn a_variable_has_a_bounded_history_with_origins() {
    let loans = Loans::start().await;
    let instance = loans.create("l-1").await;
    loans.offer(&instance).await;
    loans.set(&instance, json!({"amount": 300, "late": true})).await;
    let history = async |name: &str| {
        let filter = json!({"processInstanceKey": instance, "name": name});
        let request = json!({"filter": filter, "sort": [{"field": "revision"}]});
        loans.post("variable-changes/search", request).await["items"].clone()
    };
    let expected = json!([
        ["200", null, "CreateProcessInstance"],
        ["250", "offer", "CompleteJob"],
        ["300", null, "SetVariables"],
    ]);
    let amounts = history("amount").await;
    assert_eq!(fields(&amounts, &["value", "setByElementId", "setByCommand"]), expected);
    assert!(amounts[0]["setDate"].is_string());
    assert_eq!(fields(&history("risk").await, &["setByElementId"]), json!([["rate"]]));

    let gateway = &loans.items("gateway-evaluations", json!({})).await[0];
    let path =
        format!("element-instances/{}/visible-variables", text(&gateway["elementInstanceKey"]));
    let seen = async || fields(&loans.get(&path).await["items"], &["name", "value"]);
    assert_eq!(
        seen().await,
        json!([["amount", "200"], ["loanId", "\"l-1\""], ["risk", "\"low\""]])
    );

    for amount in 0..60 {
        loans.set(&instance, json!({"amount": amount})).await;
    }
    let revisions = fields(&history("amount").await, &["revision"]);
    assert_eq!(revisions, Value::from_iter((13..=63).map(|revision| json!([revision]))));
    assert_eq!(seen().await[0], json!(["amount", null]), "the value of that time is gone");
}

#[actix_rt::test]
async fn one_timer_fires_alone() {
    let loans = Loans::start().await;
    let first = loans.create("l-1").await;
    let second = loans.create("l-2").await;
    loans.offer(&first).await;
    loans.offer(&second).await;
    let timer = loans.items("timers", json!({"processInstanceKey": first})).await.remove(0);
    assert_eq!(timer["elementId"], "lapsed");
    let gateway =
        loans.get(&format!("element-instances/{}", text(&timer["elementInstanceKey"]))).await;
    let time = |date: &Value| text(date).parse::<jiff::Timestamp>().expect("a date").as_second();
    assert_eq!(time(&timer["dueDate"]) - time(&gateway["startDate"]), 2 * 3600);

    let trigger = format!("timers/{}/trigger", text(&timer["timerKey"]));
    loans.post(&format!("process-instances/{first}/suspension"), json!({})).await;
    assert_eq!(loans.send("POST", &trigger, json!({})).await.0, 409);
    loans.post(&format!("process-instances/{first}/resumption"), json!({})).await;
    assert_eq!(loans.send("POST", &trigger, json!({})).await.0, 204);
    assert_eq!(loans.send("POST", &trigger, json!({})).await.0, 404);
    assert_eq!(loans.get(&format!("process-instances/{first}")).await["state"], "COMPLETED");
    let pending = Value::from(loans.items("timers", json!({})).await);
    assert_eq!(fields(&pending, &["processInstanceKey"]), json!([[second]]));
}

#[actix_rt::test]
async fn a_message_that_reached_nobody_says_why() {
    let loans = Loans::start().await;
    let reason = async |key: &str| text(&loans.message(key).await["reason"]);
    let misspelt = loans.publish("offer-acepted", "l-1", 0).await;
    let early = loans.publish("offer-accepted", "l-1", 0).await;
    let expired = loans.publish("offer-accepted", "l-1", 1).await;
    let buffered = loans.publish("offer-accepted", "l-9", 3_600_000).await;
    let mut retry = Retry::default();
    while loans.message(&expired).await["isBuffered"] == true {
        retry.pause("the message expires").await;
    }
    assert_eq!(
        loans.message(&misspelt).await["explanation"],
        "No deployed process has a message named 'offer-acepted'. Did you mean 'offer-accepted'?"
    );
    let reasons = [reason(&early).await, reason(&expired).await, reason(&buffered).await];
    assert_eq!(reasons, ["TOO_EARLY", "EXPIRED", "BUFFERED"]);
    assert_eq!(loans.items("published-messages", json!({"isBuffered": true})).await.len(), 1);

    let instance = loans.create("l-1").await;
    loans.offer(&instance).await;
    assert_eq!(
        loans.message(&early).await["explanation"],
        format!(
            "The message had no time to live, and was published before the instance {instance} \
             began to wait for it."
        )
    );
    let other_key = json!({"name": "offer-accepted", "correlationKey": "L-1"});
    assert_eq!(loans.send("POST", "messages/correlation", other_key).await.0, 404);
    let missed = loans.get(&format!("process-instances/{instance}/explanation")).await;
    let expected = json!([["NO_SUCH_NAME"], ["TOO_EARLY"], ["EXPIRED"], ["OTHER_KEY"]]);
    assert_eq!(fields(&missed["missedMessages"]["items"], &["reason"]), expected);

    let right = loans.message(&loans.publish("offer-accepted", "l-1", 0).await).await;
    assert_eq!((&right["reachedInstanceKey"], &right["reason"]), (&json!(instance), &Value::Null));
    assert_eq!(reason(&loans.publish("offer-accepted", "l-1", 0).await).await, "TOO_LATE");

    assert_eq!(reason(&loans.publish("audit-requested", "a-1", 0).await).await, "null");
    assert_eq!(reason(&loans.publish("audit-requested", "a-1", 0).await).await, "ALREADY_RUNNING");
}
