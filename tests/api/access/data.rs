//! Data of every kind in the tenant `a`, and the values that address it in requests.

use std::collections::{BTreeMap, BTreeSet};

use harness::Retry;
use serde_json::{Value, json};

use super::system::{Client, PASSWORD, text};

/// The value of the variables and documents of tenant `a`.
pub const SECRET: &str = "classified";

/// `order` waits in every possible way. `plain` and `target` have one job, `quick` ends at once.
pub const PROCESSES: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
  <message id="m1" name="paid"><extensionElements><zeebe:subscription correlationKey="=order"/></extensionElements></message>
  <message id="m2" name="placed"><extensionElements><zeebe:subscription correlationKey="=order"/></extensionElements></message>
  <signal id="s1" name="alarm"/>
  <process id="order" isExecutable="true">
    <startEvent id="start"><extensionElements><zeebe:formDefinition formId="form"/></extensionElements></startEvent>
    <businessRuleTask id="rate"><extensionElements><zeebe:calledDecision decisionId="rate" resultVariable="rate"/></extensionElements></businessRuleTask>
    <exclusiveGateway id="choose"/>
    <parallelGateway id="fork"/>
    <serviceTask id="work"><extensionElements><zeebe:taskDefinition type="work"/><zeebe:agentDefinition agentType="aiAgentTask"/></extensionElements></serviceTask>
    <userTask id="review"><extensionElements><zeebe:userTask/><zeebe:formDefinition formId="form"/>
      <zeebe:assignmentDefinition assignee="ann" candidateUsers="carl" candidateGroups="clerks"/></extensionElements></userTask>
    <intermediateCatchEvent id="paid"><messageEventDefinition messageRef="m1"/></intermediateCatchEvent>
    <intermediateCatchEvent id="placed"><messageEventDefinition messageRef="m2"/></intermediateCatchEvent>
    <intermediateCatchEvent id="alarm"><signalEventDefinition signalRef="s1"/></intermediateCatchEvent>
    <intermediateCatchEvent id="late"><timerEventDefinition><timeDuration>P100D</timeDuration></timerEventDefinition></intermediateCatchEvent>
    <scriptTask id="fails"><extensionElements><zeebe:script expression="=assert(ok, ok)" resultVariable="r"/></extensionElements></scriptTask>
    <adHocSubProcess id="tools"><task id="tool"/></adHocSubProcess>
    <sequenceFlow id="f1" sourceRef="start" targetRef="rate"/>
    <sequenceFlow id="f2" sourceRef="rate" targetRef="choose"/>
    <sequenceFlow id="f3" sourceRef="choose" targetRef="fork"><conditionExpression>=rate = 1</conditionExpression></sequenceFlow>
    <sequenceFlow id="f4" sourceRef="fork" targetRef="work"/>
    <sequenceFlow id="f5" sourceRef="fork" targetRef="review"/>
    <sequenceFlow id="f6" sourceRef="fork" targetRef="paid"/>
    <sequenceFlow id="f7" sourceRef="fork" targetRef="placed"/>
    <sequenceFlow id="f8" sourceRef="fork" targetRef="alarm"/>
    <sequenceFlow id="f9" sourceRef="fork" targetRef="late"/>
    <sequenceFlow id="f10" sourceRef="fork" targetRef="fails"/>
    <sequenceFlow id="f11" sourceRef="fork" targetRef="tools"/>
  </process>
  <process id="plain" isExecutable="true">
    <startEvent id="p1"/><sequenceFlow id="p2" sourceRef="p1" targetRef="from"/>
    <serviceTask id="from"><extensionElements><zeebe:taskDefinition type="plain"/></extensionElements></serviceTask>
  </process>
  <process id="target" isExecutable="true">
    <startEvent id="t1"/><sequenceFlow id="t2" sourceRef="t1" targetRef="to"/>
    <serviceTask id="to"><extensionElements><zeebe:taskDefinition type="plain"/></extensionElements></serviceTask>
  </process>
  <process id="quick" isExecutable="true"><startEvent id="q1"/></process>
  <process id="conditional" isExecutable="true">
    <startEvent id="c1"><conditionalEventDefinition><condition>=go</condition></conditionalEventDefinition></startEvent>
  </process>
</definitions>"#;

const DECISION: &str = r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="rates" name="Rates" namespace="t">
  <decision id="rate" name="Rate"><literalExpression><text>1</text></literalExpression></decision>
</definitions>"#;
pub const FORM: &str = r#"{"id": "form", "type": "default", "components": []}"#;
const SCRIPT: &str = r#"{"id": "robot", "script": "classified"}"#;

/// What must be created to renew a value, in the order of creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Directory,
    Resources,
    PlainInstance,
    SuspendedInstance,
    EndedInstance,
    Document,
    OrderInstance,
    /// No request uses the value up.
    Lasting,
}

/// The names of all values, except those of [`FOUND`].
#[rustfmt::skip]
const SOURCES: [(Source, &[&str]); 8] = [
    (Source::Directory, &[
        "tenantId", "username", "groupId", "roleId", "mappingRuleId", "name", "id", "authorizationKey", "ownerKey",
    ]),
    (Source::Resources, &["resourceKey", "conditionalKey"]),
    (Source::PlainInstance, &["plainKey"]),
    (Source::SuspendedInstance, &["suspendedKey"]),
    (Source::EndedInstance, &["endedKey"]),
    (Source::Document, &["documentId", "contentHash"]),
    (Source::OrderInstance, &["processInstanceKey"]),
    (Source::Lasting, &[
        "order", "tenant", "entityId", "processDefinitionKey", "targetKey", "decisionDefinitionKey",
        "decisionRequirementsKey", "formKey", "agentDefinitionKey", "batchOperationKey", "errorHashCode",
    ]),
];

fn source(name: &str) -> Source {
    if FOUND.iter().any(|row| row.2 == name) {
        return Source::OrderInstance;
    }
    let row = SOURCES.iter().find(|(_, names)| names.contains(&name));
    row.unwrap_or_else(|| panic!("`{name}` needs a row in SOURCES")).0
}

/// Where the keys within an instance of `order` are found: the collection, the element if it has
/// several, the value's name and its field. The last row only waits for the subscription.
#[rustfmt::skip]
const FOUND: [(&str, &str, &str, &str); 11] = [
    ("jobs", "", "jobKey", "jobKey"),
    ("jobs", "", "elementInstanceKey", "elementInstanceKey"),
    ("incidents", "", "incidentKey", "incidentKey"),
    ("incidents", "", "blockedKey", "elementInstanceKey"),
    ("user-tasks", "", "userTaskKey", "userTaskKey"),
    ("variables", "", "variableKey", "variableKey"),
    ("timers", "", "timerKey", "timerKey"),
    ("decision-instances", "", "decisionEvaluationKey", "decisionEvaluationKey"),
    ("decision-instances", "", "decisionEvaluationInstanceKey", "decisionEvaluationInstanceKey"),
    ("element-instances", "tools", "adHocSubProcessInstanceKey", "elementInstanceKey"),
    ("message-subscriptions", "paid", "subscription", "messageName"),
];

/// The values of path variables, and of the names in braces in the requests of the cases.
#[derive(Clone, Debug, Default)]
pub struct Values {
    by_name: BTreeMap<&'static str, String>,
    round: usize,
}

/// The first value of a field, anywhere in a document.
fn find<'a>(json: &'a Value, name: &str) -> Option<&'a Value> {
    match json {
        Value::Object(fields) => (fields.get(name).filter(|value| !value.is_null()))
            .or_else(|| fields.values().find_map(|value| find(value, name))),
        Value::Array(items) => items.iter().find_map(|item| find(item, name)),
        _ => None,
    }
}

/// Deploys all models to a tenant.
pub async fn deploy(owner: &Client<'_>, tenant: &str) -> Value {
    let files = [("p.bpmn", PROCESSES), ("d.dmn", DECISION), ("f.form", FORM), ("r.rpa", SCRIPT)];
    let mut parts = files.map(|(name, content)| ("resources", name, content)).to_vec();
    parts.push(("tenantId", "", tenant));
    let deployed = owner.upload("/v2/deployments", &parts).await;
    assert!(deployed.is_ok(), "{deployed:?}");
    deployed.json()
}

/// Starts an instance and returns its key. Other partitions get a deployment a moment later.
pub async fn start(owner: &Client<'_>, tenant: &str, process: &str, order: &str) -> String {
    let variables = json!({"order": order, "salary": SECRET});
    let request =
        json!({"processDefinitionId": process, "tenantId": tenant, "variables": variables});
    let mut retry = Retry::default();
    loop {
        let created = owner.call("POST /v2/process-instances", &request).await;
        if created.status != 404 {
            assert!(created.is_ok(), "{created:?}");
            return text(&created.json()["processInstanceKey"]);
        }
        retry.pause(&created.body).await;
    }
}

/// The first item of a search, once there is one.
pub async fn first(owner: &Client<'_>, collection: &str, filter: Value) -> Value {
    let mut retry = Retry::default();
    loop {
        if let Some(item) = owner.search(collection, filter.clone()).await.into_iter().next() {
            return item;
        }
        retry.pause(&format!("no {collection} match {filter}")).await;
    }
}

/// Sends a request that creates something, unless that exists.
async fn ensure(owner: &Client<'_>, route: &str, body: impl ToString) {
    let outcome = owner.call(route, body).await;
    assert!(outcome.is_ok() || outcome.status == 409, "{route}: {outcome:?}");
}

/// Creates a user, a group, a role and a mapping rule with this id.
async fn ensure_entities(owner: &Client<'_>, id: &str) {
    ensure(owner, "POST /v2/users", json!({"username": id, "password": PASSWORD})).await;
    ensure(owner, "POST /v2/groups", json!({"groupId": id, "name": id})).await;
    ensure(owner, "POST /v2/roles", json!({"roleId": id, "name": id})).await;
    let rule = json!({"mappingRuleId": id, "name": id, "claimName": "team", "claimValue": id});
    ensure(owner, "POST /v2/mapping-rules", rule).await;
}

impl Values {
    /// Creates the data, including what only searches need. Members of the group `staff` are in
    /// tenant `a`.
    pub async fn create(owner: &Client<'_>) -> Self {
        let mut values = Self::default();
        ensure_entities(owner, "extra").await;
        ensure_entities(owner, "other").await;
        ensure(owner, "POST /v2/groups", json!({"groupId": "staff", "name": "Staff"})).await;
        owner.must("PUT /v2/groups/staff/users/ann", "").await;
        let names = SOURCES.iter().flat_map(|(_, names)| names.iter().copied());
        values.replace(owner, &Vec::from_iter(names.chain(FOUND.map(|row| row.2)))).await;
        let request = json!({"filter": {"type": "work"}, "changeset": {"retries": 5}});
        values
            .take(&owner.must("POST /v2/jobs/batch-update", request).await, &["batchOperationKey"]);
        first(owner, "batch-operations", json!({"state": "COMPLETED"})).await;
        for (entity, members) in [
            ("groups/some", "users clients mapping-rules"),
            ("roles/some", "users clients mapping-rules groups"),
            ("tenants/a", "users clients mapping-rules roles"),
        ] {
            for members in members.split(' ') {
                owner.must(&format!("PUT /v2/{entity}/{members}/some"), "").await;
            }
        }
        for (route, request) in [
            (
                "messages/correlation",
                r#"{"name": "placed", "correlationKey": "{order}", "tenantId": "a"}"#,
            ),
            (
                "messages/publication",
                r#"{"name": "lost", "correlationKey": "{order}", "tenantId": "a", "timeToLive": 9000000}"#,
            ),
            (
                "jobs/activation",
                r#"{"type": "work", "worker": "w", "timeout": 9000000, "maxJobsToActivate": 1, "tenantIds": ["a"]}"#,
            ),
            ("jobs/{jobKey}/failure", r#"{"retries": 1, "errorMessage": "classified"}"#),
        ] {
            owner.must(&values.fill(&format!("POST /v2/{route}")), values.fill(request)).await;
        }
        values.take(&first(owner, "agent-definitions", json!({})).await, &["agentDefinitionKey"]);
        first(owner, "correlated-message-subscriptions", json!({})).await;
        let errors =
            owner.must("POST /v2/incidents/statistics/process-instances-by-error", "{}").await;
        values.take(&errors, &["errorHashCode"]);
        values
    }

    /// Replaces the data behind each `{name}` of a request, because an earlier request may have used
    /// it up.
    pub async fn renew(&mut self, owner: &Client<'_>, request: &str) {
        let in_braces = request.split('{').filter_map(|rest| Some(rest.split_once('}')?.0));
        // The other braces are those of JSON.
        let is_name = |text: &&str| text.starts_with(char::is_alphabetic);
        self.replace(owner, &Vec::from_iter(in_braces.filter(is_name))).await;
    }

    async fn replace(&mut self, owner: &Client<'_>, names: &[&str]) {
        self.round += 1;
        let order = format!("order{}", self.round);
        self.set("order", &order);
        let start = async |process| start(owner, "a", process, &order).await;
        for source in BTreeSet::from_iter(names.iter().map(|name| source(name))) {
            match source {
                Source::Directory => self.renew_directory(owner).await,
                Source::Resources => self.renew_resources(owner).await,
                Source::PlainInstance => self.set("plainKey", start("plain").await),
                Source::SuspendedInstance => {
                    let key = start("plain").await;
                    owner.must(&format!("POST /v2/process-instances/{key}/suspension"), "").await;
                    self.set("suspendedKey", key);
                }
                Source::EndedInstance => self.set("endedKey", start("quick").await),
                Source::Document => {
                    let file = [("file", "d.txt", SECRET)];
                    let document = owner.upload("/v2/documents?tenantId=a", &file).await;
                    self.take(&document.json(), &["documentId", "contentHash"]);
                }
                Source::OrderInstance => self.find_keys(owner, &start("order").await, names).await,
                Source::Lasting => {}
            }
        }
    }

    /// Sets those of `names` that are within this instance of `order`.
    async fn find_keys(&mut self, owner: &Client<'_>, instance: &str, names: &[&str]) {
        self.set("processInstanceKey", instance);
        for (collection, element, name, field) in FOUND {
            if names.contains(&name) {
                let filter = json!({"processInstanceKey": instance, "elementId": element});
                let mut filter = filter.as_object().expect("a filter").clone();
                filter.retain(|_, value| *value != "");
                self.set(name, text(&first(owner, collection, filter.into()).await[field]));
            }
        }
    }

    async fn renew_resources(&mut self, owner: &Client<'_>) {
        let deployed = deploy(owner, "a").await;
        self.take(
            &deployed,
            &["decisionDefinitionKey", "decisionRequirementsKey", "formKey", "resourceKey"],
        );
        for (name, id) in [
            ("processDefinitionKey", "order"),
            ("targetKey", "target"),
            ("conditionalKey", "conditional"),
        ] {
            let all = deployed["deployments"].as_array().expect("deployments").iter();
            let mut all = all.map(|one| &one["processDefinition"]);
            let process = all.find(|one| one["processDefinitionId"] == id).expect(id);
            self.set(name, text(&process["processDefinitionKey"]));
        }
    }

    /// Restores the entries of the directory, and the cluster variables.
    async fn renew_directory(&mut self, owner: &Client<'_>) {
        ensure(owner, "POST /v2/tenants", json!({"tenantId": "a", "name": SECRET})).await;
        ensure(owner, "PUT /v2/tenants/a/groups/staff", "").await;
        ensure_entities(owner, "some").await;
        let variable = json!({"name": "some", "value": SECRET});
        ensure(owner, "POST /v2/cluster-variables/tenants/a", variable).await;
        ensure(owner, "POST /v2/cluster-variables/global", json!({"name": "some", "value": 1}))
            .await;
        let listener = json!({"id": "some", "type": "listen", "eventTypes": ["canceling"]});
        ensure(owner, "POST /v2/global-task-listeners", listener).await;
        let key = owner.grant("CLIENT", &self.fill("{order}"), "COMPONENT ACCESS operate").await;
        for name in ["authorizationKey", "ownerKey"] {
            self.set(name, key.clone());
        }
        for name in ["username", "groupId", "roleId", "mappingRuleId", "name", "id"] {
            self.set(name, "some");
        }
        for (name, value) in [("tenantId", "a"), ("tenant", "a"), ("entityId", "extra")] {
            self.set(name, value);
        }
    }

    pub fn set(&mut self, name: &'static str, value: impl Into<String>) {
        self.by_name.insert(name, value.into());
    }

    fn take(&mut self, response: &Value, names: &[&'static str]) {
        for name in names {
            self.set(
                name,
                text(find(response, name).unwrap_or_else(|| panic!("no {name} in {response}"))),
            );
        }
    }

    /// Replaces each `{name}` with its value.
    pub fn fill(&self, template: &str) -> String {
        let replace = |text: String, (name, value): (&&str, &String)| {
            text.replace(&format!("{{{name}}}"), value)
        };
        self.by_name.iter().fold(template.to_owned(), replace)
    }
}
