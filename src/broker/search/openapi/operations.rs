//! The operations of the search API, each with the table that gives its schemas.

use serde_json::{Value as Json, json};

use super::schemas::{Schemas, item, list, nullable, object, optional, value};
use crate::search::columns::{Kind, Table, derived, text};
use crate::search::constants::BATCH_TYPE;
use crate::search::explain::tables::MESSAGES;
use crate::search::tables::{
    ALL, AUTHORIZATIONS, CLUSTER_VARIABLES, DECISION_INSTANCES, FORMS, INCIDENTS, JOBS,
    MAPPING_RULES, MEMBERS, MESSAGE_SUBSCRIPTIONS, PROCESS_INSTANCES, ROLES, SEQUENCE_FLOWS, USERS,
    VARIABLES,
};
use crate::search::{explain, job_statistics, statistics, waits};

const INSTANCE: &str = "process-instances/{processInstanceKey}";
const DEFINITION: &str = "process-definitions/{processDefinitionKey}";
const ELEMENT: &str = "element-instances/{elementInstanceKey}";
const TASK: &str = "user-tasks/{userTaskKey}";

/// The collections that are always empty.
const EMPTY: [&str; 3] = ["agent-instances", "audit-logs", "user-tasks/{userTaskKey}/audit-logs"];

/// The `paths` and `schemas` of all operations, with their successful responses.
#[must_use]
pub fn describe() -> Json {
    let mut document = Document::default();
    document.collections();
    document.parts();
    document.members();
    document.statistics();
    document.job_statistics();
    document.batch_operations();
    document.users();
    json!({"paths": document.paths, "schemas": document.schemas.0})
}

#[derive(Debug, Default)]
struct Document {
    paths: Json,
    schemas: Schemas,
}

/// Joins the words of a path, without its variables: `UserTasksSearch`.
fn name(path: &str) -> String {
    let words = path.split(['/', '-']).filter(|word| !word.is_empty() && !word.starts_with('{'));
    words.map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}

fn content(schema: Json) -> Json {
    json!({"application/json": {"schema": schema}})
}

fn query(name: &str, kind: Kind, required: bool) -> Json {
    json!({"name": name, "in": "query", "required": required, "schema": value(kind)})
}

impl Document {
    /// Adds an operation that responds with 200 and this JSON, and returns it.
    fn add(&mut self, method: &str, path: &str, summary: &str, response: Json) -> &mut Json {
        let variables = path.split('/').filter_map(|it| it.strip_prefix('{')?.strip_suffix('}'));
        let parameters = variables.map(|name| {
            let is_key = name.ends_with("Key") && name != DECISION_INSTANCES.key;
            let schema = value(if is_key { Kind::Key } else { Kind::Text });
            json!({"name": name, "in": "path", "required": true, "schema": schema})
        });
        let operation = &mut self.paths[format!("/v2/{path}")][method];
        *operation = json!({
            "operationId": format!("{method}{}", name(path)),
            "tags": ["searches"],
            "summary": summary,
            "parameters": Json::from_iter(parameters),
            "responses": {"200": {"description": "Done.", "content": content(response)}},
        });
        operation
    }

    fn post(&mut self, path: &str, summary: &str, request: Json, response: Json) -> &mut Json {
        let required = request.get("required").is_some();
        let operation = self.add("post", path, summary, response);
        operation["requestBody"] = json!({"required": required, "content": content(request)});
        operation
    }

    /// Adds an operation that returns a page of a table's items.
    fn paged(&mut self, path: &str, summary: &str, table: &Table, filter: Json) -> &mut Json {
        let mut request = self.schemas.request(table, filter);
        if request["properties"]["filter"].get("required").is_some() {
            request["required"] = json!(["filter"]);
        }
        let mut item = item(table, false);
        if table.name == MESSAGES.name {
            item["properties"]["reason"] = nullable(Kind::Text);
            item["properties"]["explanation"] = nullable(Kind::Text);
        }
        let of = if table.name.is_empty() { path } else { table.name };
        let item = self.schemas.add(&format!("{}Item", name(of)), item);
        let response = self.schemas.page(item);
        self.post(path, summary, request, response)
    }

    /// A reference to the filter of a table. `path` names it if the table has no name.
    fn filter(&mut self, path: &str, table: &Table) -> Json {
        let filter = self.schemas.filter(table);
        let of = if table.name.is_empty() { path } else { table.name };
        self.schemas.add(&format!("{}Filter", name(of)), filter)
    }

    fn search(&mut self, collection: &str, summary: &str, table: &Table) -> &mut Json {
        let filter = self.filter(collection, table);
        let operation = self.paged(&format!("{collection}/search"), summary, table, filter);
        if [VARIABLES.name, CLUSTER_VARIABLES.name].contains(&table.name) {
            let mut truncate = query("truncateValues", Kind::Flag, false);
            truncate["schema"]["description"] = "Whether long values are truncated.".into();
            truncate["schema"]["default"] = true.into();
            add_parameters(operation, [truncate]);
        }
        operation
    }

    /// The search and the lookup of each table. The gateway drops those that it does not route.
    fn collections(&mut self) {
        let has_path = |table: &&Table| ![MEMBERS.name, SEQUENCE_FLOWS.name].contains(&table.name);
        for table in ALL.into_iter().filter(has_path) {
            let words = table.name.replace('-', " ");
            self.search(table.name, &format!("Search {words}."), table);
            let paths = match table.name == CLUSTER_VARIABLES.name {
                true => vec!["global/{name}".to_owned(), "tenants/{tenantId}/{name}".to_owned()],
                false => vec![format!("{{{}}}", table.key)],
            };
            for path in paths {
                let (path, summary) =
                    (format!("{}/{path}", table.name), format!("Get one of the {words}."));
                self.add("get", &path, &summary, item(table, true));
            }
        }
        for collection in EMPTY {
            let (summary, any) =
                ("Always empty on the embedded broker.", json!({"type": "object"}));
            let page = self.schemas.page(any.clone());
            self.post(&format!("{collection}/search"), summary, any, page);
        }
    }

    /// The parts of an entity, and the collections that no table stores.
    fn parts(&mut self) {
        for owner in [INSTANCE, ELEMENT] {
            let summary = "Search the incidents of an instance and of those inside it.";
            self.search(&format!("{owner}/incidents"), summary, &INCIDENTS);
        }
        for variables in ["variables", "effective-variables"] {
            let summary = "Search the variables that a user task sees.";
            self.search(&format!("{TASK}/{variables}"), summary, &VARIABLES);
        }
        self.search("element-instances/wait-states", "Search wait states.", waits::rows().table);
        let (path, names) = (format!("{DEFINITION}/variable-names"), statistics::variable_names(0));
        self.search(&path, "Search the variable names of a process.", names.table);
        let changes = explain::variables::changes().table;
        self.search("variable-changes", "Search the values that variables had.", changes);
        let summary = "Search the messages that did not reach an instance.";
        self.search(&format!("{INSTANCE}/missed-messages"), summary, &MESSAGES);
        for owner in [DEFINITION, TASK] {
            let form =
                self.add("get", &format!("{owner}/form"), "Get the form.", item(&FORMS, true));
            form["responses"]["204"] = json!({"description": "There is no form."});
        }
        let decisions = "decision-definitions/{decisionDefinitionKey}";
        for owner in [DEFINITION, decisions, "decision-requirements/{decisionRequirementsKey}"] {
            let xml = self.add("get", &format!("{owner}/xml"), "Get the XML.", Json::Null);
            xml["responses"]["200"]["content"] = json!({"text/xml": {"schema": value(Kind::Text)}});
        }
        let flows = object(json!({"items": list(item(&SEQUENCE_FLOWS, false))}));
        self.add("get", &format!("{INSTANCE}/sequence-flows"), "Get the flows taken.", flows);
        let callers = list(object(json!({
            "processInstanceKey": value(Kind::Key),
            "processDefinitionKey": value(Kind::Key),
            "processDefinitionName": value(Kind::Text),
        })));
        let summary = "Get the instance and its callers, outermost first.";
        self.add("get", &format!("{INSTANCE}/call-hierarchy"), summary, callers);
        let summary = "Get the gateway choices, decisions, messages, timers and variable changes.";
        self.add("get", &format!("{INSTANCE}/explanation"), summary, json!({"type": "object"}));
        let summary = "Get the variables that an element instance saw.";
        self.add(
            "get",
            &format!("{ELEMENT}/visible-variables"),
            summary,
            json!({"type": "object"}),
        );
    }

    fn members(&mut self) {
        static USERNAMES: Table = derived("username", &[text("username")]);
        static CLIENT_IDS: Table = derived("clientId", &[text("clientId")]);
        static GROUP_IDS: Table = derived("groupId", &[text("groupId")]);
        let all = [
            ("users", &USERNAMES),
            ("clients", &CLIENT_IDS),
            ("groups", &GROUP_IDS),
            ("roles", &ROLES),
            ("mapping-rules", &MAPPING_RULES),
        ];
        for owner in ["group", "role", "tenant"] {
            for (members, table) in all {
                let summary = format!("Search the {} of a {owner}.", members.replace('-', " "));
                self.search(&format!("{owner}s/{{{owner}Id}}/{members}"), &summary, table);
            }
        }
        let summary = "Search the caller's authorizations.";
        let own = self.search("authentication/me/authorizations", summary, &AUTHORIZATIONS);
        let page = &mut own["responses"]["200"]["content"]["application/json"]["schema"];
        page["properties"]["authorizationsEnabled"] = value(Kind::Flag);
    }

    fn statistics(&mut self) {
        let (text, number) = (value(Kind::Text), value(Kind::Number));
        let of_version = object(json!({"processDefinitionId": text}));
        let of_error = object(json!({"errorHashCode": number}));
        let subscriptions = self.filter("", &MESSAGE_SUBSCRIPTIONS);
        let (processes, incidents) = ("process-definitions/statistics", "incidents/statistics");
        for (owner, path, table, filter) in [
            (processes, "process-instances", &statistics::BY_PROCESS, optional(json!({}))),
            (processes, "process-instances-by-version", &statistics::BY_VERSION, of_version),
            (processes, "message-subscriptions", &statistics::BY_SUBSCRIPTIONS, subscriptions),
            (incidents, "process-instances-by-error", &statistics::BY_ERROR, optional(json!({}))),
            (incidents, "process-instances-by-definition", &statistics::OF_ERROR, of_error),
        ] {
            let summary = format!("Count {}.", path.replace('-', " "));
            self.paged(&format!("{owner}/{path}"), &summary, table, filter);
        }
        let counts = object(json!({"items": list(object(json!({
            "elementId": text, "active": number, "canceled": number, "incidents": number,
            "completed": number,
        })))}));
        let summary = "Count the instances of each element.";
        self.add(
            "get",
            &format!("{INSTANCE}/statistics/element-instances"),
            summary,
            counts.clone(),
        );
        let request = optional(json!({"filter": self.filter("", &PROCESS_INSTANCES)}));
        self.post(&format!("{DEFINITION}/statistics/element-instances"), summary, request, counts);
        let waiting = list(object(json!({"elementId": text, "waitingCount": number})));
        let (path, waiting) =
            (format!("{INSTANCE}/statistics/wait-states"), json!({"items": waiting}));
        self.add("get", &path, "Count the waiting instances of each element.", object(waiting));
        let usage = object(json!({
            "processInstances": number, "decisionInstances": number, "assignees": number,
            "activeTenants": number, "tenants": {"type": "object"},
        }));
        let usage = self.add("get", "system/usage-metrics", "Get usage metrics.", usage);
        add_parameters(usage, ["startTime", "endTime"].map(|name| query(name, Kind::Date, true)));
        let tenants =
            [query("tenantId", Kind::Text, false), query("withTenants", Kind::Flag, false)];
        add_parameters(usage, tenants);
        self.add(
            "get",
            "system/configuration",
            "Get the configuration.",
            json!({"type": "object"}),
        );
    }

    fn job_statistics(&mut self) {
        let (date, job_type) = (value(Kind::Date), self.schemas.property(Kind::Text));
        for (path, table) in [
            ("by-types", &job_statistics::BY_TYPE),
            ("by-workers", &job_statistics::BY_WORKER),
            ("time-series", &job_statistics::BY_TIME),
            ("errors", &job_statistics::BY_ERROR),
        ] {
            let mut filter = object(json!({"from": date, "to": date, "jobType": job_type}));
            match path {
                "by-types" => filter["required"] = json!(["from", "to"]),
                "time-series" => {
                    filter["properties"]["resolution"] =
                        json!({"type": "string", "example": "PT1M"});
                }
                _ => {}
            }
            let summary = "Count the jobs of a time range.";
            self.paged(&format!("jobs/statistics/{path}"), summary, table, filter);
        }
        let count =
            object(json!({"count": value(Kind::Number), "lastUpdatedAt": nullable(Kind::Date)}));
        let totals = object(json!({
            "created": count, "completed": count, "failed": count, "isIncomplete": value(Kind::Flag),
        }));
        let totals = self.add("get", "jobs/statistics/global", "Count all jobs.", totals);
        add_parameters(totals, ["from", "to"].map(|name| query(name, Kind::Date, true)));
        add_parameters(totals, [query("jobType", Kind::Text, false)]);
    }

    fn batch_operations(&mut self) {
        let (text, number) = (value(Kind::Text), value(Kind::Number));
        let moves = list(object(json!({"sourceElementId": text, "targetElementId": text})));
        let plan =
            json!({"targetProcessDefinitionKey": value(Kind::Key), "mappingInstructions": moves});
        let changes = optional(json!({"retries": number, "timeout": number, "priority": number}));
        let instances = &PROCESS_INSTANCES;
        let started = object(json!({
            "batchOperationKey": text, "batchOperationType": value(Kind::Constant(BATCH_TYPE)),
        }));
        let started = self.schemas.add("StartedBatchOperation", started);
        for (table, verb, mut fields) in [
            (instances, "cancellation", json!({})),
            (instances, "suspension", json!({})),
            (instances, "resumption", json!({})),
            (instances, "deletion", json!({})),
            (instances, "incident-resolution", json!({})),
            (instances, "migration", json!({"migrationPlan": object(plan)})),
            (instances, "modification", json!({"moveInstructions": moves})),
            (&DECISION_INSTANCES, "deletion", json!({})),
            (&JOBS, "batch-update", json!({"changeset": changes})),
        ] {
            fields["filter"] = self.filter("", table);
            let mut request = object(fields);
            request["properties"]["operationReference"] = json!({"type": "integer", "minimum": 1});
            let summary = "Start a batch operation on all items that match a filter.";
            self.post(&format!("{}/{verb}", table.name), summary, request, started.clone());
        }
        let summary = "Start a batch operation that resolves the incidents of an instance.";
        self.add("post", &format!("{INSTANCE}/incident-resolution"), summary, started)["operationId"] =
            "resolveProcessInstanceIncidents".into();
        for (owner, id) in [
            (INSTANCE, "deleteProcessInstance"),
            ("decision-instances/{decisionEvaluationKey}", "deleteDecisionInstance"),
        ] {
            let summary = "Delete a finished instance from the history.";
            let deletion = self.add("post", &format!("{owner}/deletion"), summary, Json::Null);
            deletion["operationId"] = id.into();
            deletion["responses"] = json!({"204": {"description": "Done."}});
        }
    }

    fn users(&mut self) {
        let (text, user) = (value(Kind::Text), item(&USERS, true));
        let mut request = optional(json!({"password": text, "name": text, "email": text}));
        let update = self.add("put", "users/{username}", "Update a user.", user.clone());
        update["requestBody"] = json!({"required": true, "content": content(request.clone())});
        request["properties"]["username"] = text;
        request["required"] = json!(["username", "password"]);
        for (path, summary) in
            [("users", "Create a user."), ("setup/user", "Create the first administrator.")]
        {
            let creation = self.post(path, summary, request.clone(), user.clone());
            creation["responses"] = json!({"201": creation["responses"]["200"].take()});
        }
    }
}

fn add_parameters(operation: &mut Json, parameters: impl IntoIterator<Item = Json>) {
    if let Json::Array(all) = &mut operation["parameters"] {
        all.extend(parameters);
    }
}
