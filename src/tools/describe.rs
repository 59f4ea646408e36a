//! `beegate instances describe`: everything that the searches know about one process instance.

use std::process::ExitCode;

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::connection::Client;
use super::error::CallError;
use super::explanation;
use super::output::{field, field_table, json_line, print, print_json, table};
use super::search::{Search, not_ended, open_tasks};
use super::tree::Tree;
use super::variables;

/// The maximum number of elements, variables, jobs and so on.
const LIMIT: usize = 1000;

/// An instance. The items are those of the REST API.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Description {
    #[serde(flatten)]
    instance: Value,
    element_instances: Vec<Value>,
    #[serde(flatten)]
    waits: Waits,
    /// The variables of the process.
    pub(super) variables: Map<String, Value>,
    /// The variables of its elements, by element instance key.
    local_variables: Map<String, Value>,
    /// Only the embedded broker has one.
    explanation: Option<Value>,
}

/// What an instance is waiting for.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Waits {
    /// Including those of called processes.
    pub(super) incidents: Vec<Value>,
    pub(super) jobs: Vec<Value>,
    pub(super) user_tasks: Vec<Value>,
    pub(super) message_subscriptions: Vec<Value>,
}

pub(super) async fn run(key: i64, client: &Client) -> Result<ExitCode, CallError> {
    let description = Description::fetch(client, key).await?;
    if client.json {
        print_json(&description);
        return Ok(ExitCode::SUCCESS);
    }
    let tree = match description.explanation.as_ref().map(|explanation| &explanation["tree"]) {
        None | Some(Value::Null) => None,
        Some(tree) => Some(Tree::new(client, tree).await),
    };
    print(description.text(tree.as_ref()));
    Ok(ExitCode::SUCCESS)
}

/// Looks up a process instance.
pub(super) async fn instance(client: &Client, key: i64) -> Result<Value, CallError> {
    let instance = client.get(&format!("/v2/process-instances/{key}")).await?;
    if !instance.is_object() {
        return Err(CallError::Failed("the response is not a process instance".to_owned()));
    }
    Ok(instance)
}

impl Waits {
    /// `instances` is the filter for the instances whose jobs, tasks and messages are wanted.
    pub(super) async fn fetch(
        client: &Client,
        key: i64,
        instances: &Value,
    ) -> Result<Self, CallError> {
        let open = async |path: &str, sort: &str, field: &str, condition: Value| {
            let filter = json!({"processInstanceKey": instances, field: condition});
            Search { path, filter, sort, limit: LIMIT }.send(client).await.map(|found| found.items)
        };
        let path = &format!("process-instances/{key}/incidents/search");
        let filter = json!({"state": "ACTIVE"});
        let incidents = Search { path, filter, sort: "creationTime", limit: LIMIT };
        Ok(Self {
            incidents: incidents.send(client).await?.items,
            jobs: open("jobs/search", "jobKey", "endTime", not_ended()).await?,
            user_tasks: open("user-tasks/search", "creationDate", "state", open_tasks()).await?,
            message_subscriptions: open(
                "message-subscriptions/search",
                "messageSubscriptionKey",
                "messageSubscriptionState",
                json!({"$in": ["CREATED", "MIGRATED"]}),
            )
            .await?,
        })
    }

    fn write(&self, out: &mut String) {
        let element = ("element", "elementId");
        let (job, message) = (("job", "jobKey"), ("message", "errorMessage"));
        let instance = ("instance", "processInstanceKey");
        let incident =
            [("incident", "incidentKey"), instance, element, job, ("type", "errorType"), message];
        field_table(out, incident, &self.incidents);
        let state = ("state", "state");
        let jobs = [job, element, ("type", "type"), state, ("retries", "retries")];
        field_table(out, jobs, &self.jobs);
        let task = [("user task", "userTaskKey"), element, state, ("assignee", "assignee")];
        field_table(out, task, &self.user_tasks);
        let awaited = [("message", "messageName"), element, ("correlation key", "correlationKey")];
        field_table(out, awaited, &self.message_subscriptions);
    }
}

impl Description {
    pub(super) async fn fetch(client: &Client, key: i64) -> Result<Self, CallError> {
        let instance = instance(client, key).await?;
        let all = async |path: &str, sort: &str, what: &str| {
            let filter = json!({"processInstanceKey": key.to_string()});
            let found = Search { path, filter, sort, limit: LIMIT }.send(client).await?;
            found.report_omitted(what, "");
            Ok::<_, CallError>(found.items)
        };
        // Of a long history, the end matters most.
        let mut element_instances =
            all("element-instances/search", "-elementInstanceKey", "elements").await?;
        element_instances.reverse();
        let mut scopes = Map::new();
        for variable in all("variables/search?truncateValues=false", "name", "variables").await? {
            let scope = scopes.entry(field(&variable, "scopeKey")).or_insert(json!({}));
            let text = |name: &str| variable[name].as_str().unwrap_or_default();
            scope[text("name")] = variables::parse(text("value"));
        }
        let variables = match scopes.remove(&key.to_string()) {
            Some(Value::Object(variables)) => variables,
            _ => Map::new(),
        };
        let waits = Waits::fetch(client, key, &key.to_string().into()).await?;
        let explanation = explanation::fetch(client, key).await?;
        Ok(Self {
            instance,
            element_instances,
            waits,
            variables,
            local_variables: scopes,
            explanation,
        })
    }

    fn text(&self, tree: Option<&Tree>) -> String {
        let of = |name| field(&self.instance, name);
        let process =
            [of("processDefinitionId"), of("processDefinitionVersion")].join(", version ");
        let facts = [
            ("instance", of("processInstanceKey")),
            ("process", process),
            ("state", of("state")),
            ("started", of("startDate")),
            ("ended", of("endDate")),
            ("called by", of("parentProcessInstanceKey")),
            ("business id", of("businessId")),
            ("tenant", of("tenantId")),
        ];
        let facts = facts.iter().filter(|(_, value)| value != "-");
        let mut out: String = facts.map(|(name, value)| format!("{name:<12} {value}\n")).collect();
        if let Some(tree) = tree {
            tree.write(&mut out);
        } else {
            let columns = [
                ("element", "elementId"),
                ("name", "elementName"),
                ("type", "type"),
                ("state", "state"),
                ("started", "startDate"),
                ("key", "elementInstanceKey"),
            ];
            field_table(&mut out, columns, &self.element_instances);
            self.waits.write(&mut out);
        }
        self.write_variables(&mut out, tree);
        explanation::write(&mut out, self.explanation.as_ref());
        out
    }

    fn write_variables(&self, out: &mut String, tree: Option<&Tree>) {
        let local = self.local_variables.iter().filter_map(|(key, variables)| {
            let mut elements = self.element_instances.iter();
            let element = elements.find(|element| field(element, "elementInstanceKey") == *key);
            let scope = element.map_or_else(|| key.clone(), |element| field(element, "elementId"));
            let scope = tree.and_then(|tree| tree.name_of(key)).unwrap_or(scope);
            Some((scope, variables.as_object()?))
        });
        let mut rows = Vec::new();
        for (scope, variables) in std::iter::once(("-".to_owned(), &self.variables)).chain(local) {
            let row = |(name, value): (&String, _)| [name.clone(), scope.clone(), json_line(value)];
            rows.extend(variables.iter().map(row));
        }
        if !rows.is_empty() {
            table(out, ["variable", "scope", "value"], rows.into_iter());
        }
    }
}
