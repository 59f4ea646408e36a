//! The tree of an instance, the reasons for its waits, and the test case that it becomes.

use std::collections::BTreeSet;

use harness::models::{
    ad_hoc, boundary, call_activity, collecting, element, end, error, flows, gateway, io,
    mapped_task, message, on_error, on_signal, on_timer, process, process_with, receive_task,
    repeated, signal, start, task, user_task, with_name,
};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder};
use crate::process::{beegate, run};
use crate::requests::{response, success};

/// Picks each item and calls `pay` in parallel, and then waits for a user and a message.
fn order() -> String {
    let pick = repeated(&task("pick", "pick"), &collecting("items", false, "bins", "bin"));
    let body = [
        start("start"),
        gateway("parallel", "fork"),
        with_name(&gateway("parallel", "join"), "join", "Both"),
        with_name(&pick, "pick", "Pick\nitem"),
        with_name(&call_activity("call", "pay"), "call", "Take payment"),
        user_task("check", ""),
        boundary("remind", "check", false, &on_timer("timeCycle", "R2/P1D")),
        boundary("stop", "check", true, &on_signal("halt")),
        receive_task("receive", "shipped"),
        boundary("late", "receive", true, &on_timer("timeDuration", "PT2H")),
        ["done", "lost", "reminded", "stopped"].map(end).concat(),
        flows("start>fork>call>join, fork>pick>join>check>receive>done"),
        flows("late>lost, remind>reminded, stop>stopped"),
    ];
    let body = with_name(&with_name(&body.concat(), "late", "Too late"), "done", "Done");
    process_with("order", &body, &(message("shipped", "=order") + &signal("halt")))
}

fn pay() -> String {
    let amounts = io(&[("=count(items)", "amount")], &[("=id + amount", "receipt")]);
    let reason = io(&[], &[("=why", "reason")]);
    let reason = format!("<bpmn:extensionElements>{reason}</bpmn:extensionElements>");
    let body = [
        start("start"),
        end("paid") + &end("unpaid"),
        mapped_task("charge", "charge", &amounts),
        boundary("declined", "charge", true, &(reason + &on_error("DECLINED"))),
        flows("start>charge>paid, declined>unpaid"),
    ];
    process_with("pay", &body.concat(), &error("DECLINED"))
}

const DISCOUNT: &str = r##"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/"
    id="discounts" name="Discounts" namespace="test">
  <decision id="tier" name="Tier">
    <literalExpression><text>if customer.years > 5 then "gold" else "new"</text></literalExpression>
  </decision>
  <decision id="discount" name="Discount">
    <informationRequirement><requiredDecision href="#tier"/></informationRequirement>
    <decisionTable>
      <input label="Tier"><inputExpression><text>tier</text></inputExpression></input>
      <input><inputExpression><text>amount</text></inputExpression></input>
      <output name="percent"/>
      <rule>
        <inputEntry><text>"gold"</text></inputEntry><inputEntry><text>&gt; 100</text></inputEntry>
        <outputEntry><text>10</text></outputEntry>
      </rule>
    </decisionTable>
  </decision>
</definitions>"##;

struct Shop {
    dev: Dev,
    folder: Folder,
}

impl Shop {
    /// One partition, so that subscriptions open in the transaction of their instance.
    fn start() -> Self {
        Self::with(&[])
    }

    fn with(arguments: &[&str]) -> Self {
        let dev = Dev::start(&[&["--set", "broker.partitions=1"], arguments].concat());
        let folder = Folder::new();
        folder.write("order.bpmn", &order());
        folder.write("pay.bpmn", &pay());
        folder.write("discount.dmn", DISCOUNT);
        dev.ok(&format!("deploy {}", folder.path()));
        Self { dev, folder }
    }

    async fn send(&self, port: &str, line: &str, body: Value) -> (u16, Value) {
        response(self.dev.request(port, line, body)).await
    }

    async fn of(&self, instance: &str, part: &str) -> Value {
        self.dev.get(&format!("process-instances/{instance}/{part}")).await
    }

    async fn order(&self, id: &str, items: Value) -> String {
        let variables = json!({"order": id, "items": items});
        let request = json!({"processDefinitionId": "order", "variables": variables});
        text(&self.dev.post("process-instances", request).await["processInstanceKey"])
    }

    /// One line for each running node, and for each of its waits.
    async fn outline(&self, instance: &str) -> String {
        let mut out = String::new();
        for node in list(&self.of(instance, "tree").await["items"]) {
            let indent = "  ".repeat(node["depth"].as_u64().expect("a depth") as usize);
            let iteration = ["counter", "variable", "item"].map(|it| text(&node["iteration"][it]));
            if node["endDate"].is_null() {
                out += &format!("{indent}{}", text(&node["name"]));
                out += &if node["iteration"].is_null() {
                    String::new()
                } else {
                    format!(" #{}", iteration.join(" "))
                };
                out += if node["hasIncident"] == true { " !\n" } else { "\n" };
            }
            for wait in list(&node["waits"]) {
                out += &format!("{indent}- {}\n", text(&wait["text"]));
            }
        }
        out
    }

    /// A field of the waits of an element, oldest first.
    async fn keys(&self, instance: &str, element: &str, field: &str) -> Vec<String> {
        let tree = self.of(instance, "tree").await;
        let nodes = list(&tree["items"]).iter().filter(|node| node["elementId"] == element);
        let waits = nodes.flat_map(|node| list(&node["waits"]));
        waits.filter(|wait| !wait[field].is_null()).map(|wait| text(&wait[field])).collect()
    }

    /// Posts to the newest job, user task or timer of an element.
    async fn act(&self, instance: &str, element: &str, action: &str, body: Value) {
        let (kind, verb) = action.split_once(' ').expect("two words");
        let field = match kind {
            "jobs" => "jobKey",
            "timers" => "timerKey",
            _ => "userTaskKey",
        };
        let key = self.keys(instance, element, field).await.pop().expect("a wait");
        self.dev.post(&format!("{kind}/{key}/{verb}"), body).await;
    }

    /// Takes an order without items to the receive task.
    async fn waiting_for_shipment(&self, id: &str) -> String {
        let order = self.order(id, json!([])).await;
        self.act(&order, "charge", "jobs completion", variables(json!({"id": 1}))).await;
        self.act(&order, "check", "user-tasks completion", json!({})).await;
        order
    }

    /// The instructions of an instance's test case, after `beegate test` has passed it.
    async fn replayed(&self, instance: &str) -> Vec<Value> {
        let mut file = self.of(instance, "test-case").await;
        self.folder.write("order.test.json", &file.to_string());
        let (code, out, err) = run(beegate().args(["test", self.folder.path()]));
        assert_eq!((code, err.as_str()), (0, ""), "{out}\n{file:#}");
        serde_json::from_value(file["testCases"][0]["instructions"].take()).expect("a list")
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

fn variables(variables: Value) -> Value {
    json!({"variables": variables})
}

/// Some fields of each item.
fn fields(items: &[Value], names: &[&str]) -> Value {
    items.iter().map(|item| Value::from_iter(names.iter().map(|name| item[name].clone()))).collect()
}

#[tokio::test]
async fn a_tree_has_iterations_called_instances_and_their_waits() {
    let shop = Shop::start();
    let order = shop.order("o-1", json!(["pen", "ink"])).await;
    shop.act(&order, "pick", "jobs failure", json!({"retries": 0})).await;
    let poll = json!({"type": "charge", "worker": "w", "timeout": 600_000, "maxJobsToActivate": 1});
    shop.dev.post("jobs/activation", poll).await;
    let expected = r#"order !
  Pick item !
    Pick item #1 item "pen"
    - a worker for its job of type 'pick'
    Pick item #2 item "ink" !
    - its incident to be resolved
  Take payment
    pay
      charge
      - the worker 'w', which has its job of type 'charge'
"#;
    assert_eq!(shop.outline(&order).await, expected);
    let explanation = shop.of(&order, "explanation").await;
    assert_eq!(explanation["tree"], shop.of(&order, "tree").await);
    let changes = list(&explanation["calledInstances"][0]["variableChanges"]["items"]);
    assert!(changes.iter().any(|change| change["name"] == "amount"), "{changes:?}");

    shop.act(&order, "charge", "jobs completion", variables(json!({"id": 1}))).await;
    let outline = shop.outline(&order).await;
    assert!(
        outline.starts_with("order !\n- a token from 'Pick item' at the gateway 'Both'\n"),
        "{outline}"
    );

    let order = shop.order("o-2", json!([])).await;
    shop.act(&order, "charge", "jobs completion", variables(json!({"id": 1}))).await;
    let expected = "order\n  check\n  - a user to complete it\n  - the timer 'remind'\n  - the signal 'halt'\n";
    assert_eq!(shop.outline(&order).await, expected);
    shop.act(&order, "check", "user-tasks completion", json!({})).await;
    let expected = "order\n  receive\n  - the message 'shipped' with the key 'o-2'\n  - the timer 'Too late'\n";
    assert_eq!(shop.outline(&order).await, expected);
}

#[tokio::test]
async fn an_idle_ad_hoc_sub_process_waits_for_an_activation() {
    let shop = Shop::start();
    let body = [
        start("start"),
        ad_hoc("tools", "", &element("userTask", "ask", "")),
        flows("start>tools"),
    ];
    let file = shop.folder.write("help.bpmn", &process("help", &body.concat()));
    shop.dev.ok(&format!("deploy {file}"));
    let help = shop.dev.ok("start help").trim().to_owned();
    assert_eq!(
        shop.outline(&help).await,
        "help\n  tools\n  - one of its elements to be activated\n"
    );
    let tools = text(&shop.of(&help, "tree").await["items"][2]["key"]);
    let path = format!("element-instances/ad-hoc-activities/{tools}/activation");
    shop.dev.post(&path, json!({"elements": [{"elementId": "ask"}]})).await;
    let outline = shop.outline(&help).await;
    assert!(
        outline.ends_with("- a user to complete it\n") && !outline.contains("activated"),
        "{outline}"
    );
}

#[tokio::test]
async fn a_large_tree_keeps_its_incidents() {
    let shop = Shop::start();
    let order = shop.order("o-1", Value::from_iter(0..300)).await;
    shop.send("monitoring", "GET /actuator/idle", Value::Null).await;
    let newest =
        json!({"filter": {"type": "pick"}, "sort": [{"field": "jobKey", "order": "DESC"}]});
    let job = text(&shop.dev.post("jobs/search", newest).await["items"][0]["jobKey"]);
    shop.dev.post(&format!("jobs/{job}/failure"), json!({"retries": 0})).await;
    let tree = shop.of(&order, "tree").await;
    let nodes = list(&tree["items"]);
    let body = nodes.iter().find(|node| node["type"] == "MULTI_INSTANCE_BODY").expect("a body");
    assert_eq!((&tree["isTruncated"], &body["omittedChildren"]), (&json!(true), &json!(100)));
    let counters = nodes.iter().filter_map(|node| node["iteration"]["counter"].as_i64());
    assert_eq!(BTreeSet::from_iter(counters), (1..200).chain([300]).collect());
}

#[tokio::test]
async fn a_job_type_says_why_its_jobs_wait() {
    // Another tenant's pause changes none of the states.
    let shop = Shop::with(&["--set", "workers.paused=pick tenant=other"]);
    let state = async || {
        let response = shop.dev.post("job-types/status", json!({"jobTypes": ["pick"]})).await;
        let status = &response["items"][0];
        if status["isLimited"] == true && status["state"] != "paused" {
            return "limited".to_owned();
        }
        text(&status["state"])
    };
    let rule = async |method: &str, action: &str, options: Value| {
        let line = format!("{method} /job-types/pick/{action}");
        assert_eq!(shop.send("admin", &line, options).await.0, 200, "{action}");
    };
    shop.order("o-1", json!(["pen", "ink"])).await;
    let mut retry = harness::Retry::default();
    while state().await != "no_worker" {
        retry.pause("the jobs are counted").await;
    }
    let poll = json!({"type": "pick", "timeout": 600_000, "maxJobsToActivate": 1});
    shop.dev.post("jobs/activation", poll.clone()).await;
    while state().await != "waiting" {
        retry.pause("the poll has ended with a job").await;
    }
    rule("PUT", "limit", json!({"concurrent": 2})).await;
    assert_eq!(state().await, "waiting", "the limit is not reached");
    rule("PUT", "limit", json!({"concurrent": 1})).await;
    assert_eq!(state().await, "limited");
    rule("POST", "pause", json!({})).await;
    assert_eq!(state().await, "paused");
}

#[tokio::test]
async fn a_missed_message_keeps_the_key_of_a_wait_that_has_ended() {
    let shop = Shop::start();
    let order = shop.waiting_for_shipment("r-1").await;
    shop.waiting_for_shipment("a-2").await;
    shop.send("monitoring", "POST /actuator/clock/add", json!({"offsetMilli": 1000})).await;
    shop.dev.post("messages/publication", json!({"name": "shipped", "correlationKey": "r1"})).await;
    shop.act(&order, "receive", "timers trigger", Value::Null).await;
    let why =
        text(&shop.of(&order, "explanation").await["missedMessages"]["items"][0]["explanation"]);
    assert!(why.ends_with("such as 'r-1', 'a-2'."), "{why}");
}

#[tokio::test]
async fn a_decision_shows_its_failed_cells_variables_and_warnings() {
    let shop = Shop::start();
    let inputs = json!({"customer": "Ada", "amuont": 5});
    let request = json!({"decisionDefinitionId": "discount", "variables": inputs});
    let key = text(
        &shop.dev.post("decision-definitions/evaluation", request).await["decisionEvaluationKey"],
    );
    let all = shop.dev.get(&format!("decision-evaluations/{key}/explanation")).await;
    let [tier, discount] = list(&all["items"]) else { panic!("{all}") };
    let read = |it: &Value| fields(list(&it["variables"]), &["name", "value", "similarName"]);
    assert_eq!(tier["expression"], r#"if customer.years > 5 then "gold" else "new""#);
    assert_eq!(read(tier), json!([["customer", "\"Ada\"", null]]));
    assert!(text(&tier["warnings"][0]).contains("'years'"), "{tier}");
    assert_eq!(read(discount), json!([["tier", "\"new\"", null], ["amount", null, "amuont"]]));
    let names = ["ruleIndex", "inputIndex", "inputName", "inputValue", "test"];
    assert_eq!(
        fields(list(&discount["failedCells"]), &names),
        json!([[1, 1, "Tier", "\"new\"", "\"gold\""], [1, 2, "amount", "null", "> 100"]])
    );
    let unknown = shop.send("rest", "GET /v2/decision-evaluations/1/explanation", Value::Null);
    assert_eq!(unknown.await.0, 404);
}

#[tokio::test]
async fn a_completed_instance_becomes_a_test_case_that_passes() {
    let shop = Shop::start();
    let order = shop.order("o-1", json!(["pen", "ink"])).await;
    let line = format!("GET /v2/process-instances/{order}/test-case");
    assert_eq!(shop.send("rest", &line, Value::Null).await.0, 409);
    shop.act(&order, "pick", "jobs completion", variables(json!({"bin": "ink-bin"}))).await;
    shop.act(&order, "charge", "jobs completion", variables(json!({"id": 40}))).await;
    shop.act(&order, "pick", "jobs completion", variables(json!({"bin": "pen-bin"}))).await;
    shop.act(&order, "check", "timers trigger", Value::Null).await;
    shop.act(&order, "check", "timers trigger", Value::Null).await;
    let update = variables(json!({"order": "o-2"}));
    success(shop.dev.request(
        "rest",
        &format!("PUT /v2/element-instances/{order}/variables"),
        update,
    ))
    .await;
    shop.act(&order, "check", "user-tasks completion", variables(json!({"ok": true}))).await;
    let message = json!({"name": "shipped", "correlationKey": "o-2", "variables": {"by": "ship"}});
    shop.dev.post("messages/correlation", message).await;
    let expected = json!([
        ["CREATE_PROCESS_INSTANCE", {"order": "o-1", "items": ["pen", "ink"]}, null],
        ["COMPLETE_JOB", {"bin": "pen-bin"}, null],
        ["COMPLETE_JOB", {"id": 40}, null],
        ["COMPLETE_JOB", {"bin": "ink-bin"}, null],
        ["INCREASE_TIME", null, "PT24H"],
        ["INCREASE_TIME", null, "PT24H"],
        ["UPDATE_VARIABLES", {"order": "o-2"}, null],
        ["COMPLETE_USER_TASK", {"ok": true}, null],
        ["PUBLISH_MESSAGE", {"by": "ship"}, null],
        ["ASSERT_PROCESS_INSTANCE", null, null],
        ["ASSERT_ELEMENT_INSTANCES", null, null],
        ["ASSERT_VARIABLES", {
            "order": "o-2", "items": ["pen", "ink"], "bins": ["pen-bin", "ink-bin"], "receipt": 42,
            "ok": true, "by": "ship",
        }, null],
    ]);
    assert_eq!(fields(&shop.replayed(&order).await, &["type", "variables", "duration"]), expected);

    let order = shop.order("o-3", json!([])).await;
    let error = json!({"errorCode": "DECLINED", "variables": {"why": "expired"}});
    shop.act(&order, "charge", "jobs error", error).await;
    shop.dev
        .post("signals/broadcast", json!({"signalName": "halt", "variables": {"by": "ops"}}))
        .await;
    let expected = json!([
        ["THROW_BPMN_ERROR_FROM_JOB", {"why": "expired"}],
        ["BROADCAST_SIGNAL", {"by": "ops"}],
    ]);
    assert_eq!(fields(&shop.replayed(&order).await[1..3], &["type", "variables"]), expected);
}

#[tokio::test]
async fn an_instance_that_was_modified_becomes_no_test_case() {
    let shop = Shop::start();
    let start = json!({"processDefinitionId": "pay", "startInstructions": [{"elementId": "paid"}]});
    let key = text(&shop.dev.post("process-instances", start).await["processInstanceKey"]);
    let line = format!("GET /v2/process-instances/{key}/test-case");
    let (status, problem) = shop.send("rest", &line, Value::Null).await;
    assert_eq!(status, 409);
    assert!(text(&problem["detail"]).ends_with("on 'paid' without a sequence flow"), "{problem}");
}
