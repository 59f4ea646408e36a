//! The tools that Camunda 8.9 documents, each as calls of the REST API.

use http::Method;
use serde_json::{Value, json};

use crate::http::internal::{Api, Outcome};
use crate::http::problem::Problem;
use beegate_operations::{Rest as _, incidents};
use beegate_request_log::note;
use beegate_rest_model::{Json, Key, Object, object};

/// A tool and its REST operation.
#[derive(Debug)]
pub(super) struct Tool {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// The variable in the path, if there is one, is a parameter of the tool.
    pub(super) path: &'static str,
    pub(super) description: &'static str,
}

/// What a tool does with its operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Status,
    Get,
    Search,
    Create,
    Assign,
    Resolve,
}

const fn tool(
    name: &'static str,
    kind: Kind,
    path: &'static str,
    description: &'static str,
) -> Tool {
    Tool { name, kind, path, description }
}

#[rustfmt::skip]
pub(super) static TOOLS: &[Tool] = &[
    tool("getClusterStatus", Kind::Status, "/v2/status",
        "Returns HEALTHY if a partition has a healthy leader, and otherwise UNHEALTHY."),
    tool("getTopology", Kind::Get, "/v2/topology", "Lists the brokers with their partitions."),
    tool("searchIncidents", Kind::Search, "/v2/incidents/search", "Finds incidents."),
    tool("getIncident", Kind::Get, "/v2/incidents/{incidentKey}", "Returns one incident."),
    tool("resolveIncident", Kind::Resolve, "/v2/incidents/{incidentKey}/resolution",
        "Resolves an incident. A job without retries gets one more."),
    tool("searchProcessDefinitions", Kind::Search, "/v2/process-definitions/search",
        "Finds deployed processes."),
    tool("getProcessDefinition", Kind::Get, "/v2/process-definitions/{processDefinitionKey}",
        "Returns one version of a deployed process."),
    tool("getProcessDefinitionXml", Kind::Get, "/v2/process-definitions/{processDefinitionKey}/xml",
        "Returns the BPMN model of a deployed process."),
    tool("searchProcessInstances", Kind::Search, "/v2/process-instances/search",
        "Finds running and finished process instances."),
    tool("getProcessInstance", Kind::Get, "/v2/process-instances/{processInstanceKey}",
        "Returns one process instance."),
    tool("createProcessInstance", Kind::Create, "/v2/process-instances",
        "Starts a process, given either its id or its key. With awaitCompletion it returns the \
         variables at the end; add a unique tag, by which to find the instance after a timeout."),
    tool("searchUserTasks", Kind::Search, "/v2/user-tasks/search", "Finds user tasks."),
    tool("getUserTask", Kind::Get, "/v2/user-tasks/{userTaskKey}", "Returns one user task."),
    tool("assignUserTask", Kind::Assign, "/v2/user-tasks/{userTaskKey}/assignment",
        "Assigns a user task, or unassigns it if there is no assignee."),
    tool("searchUserTaskVariables", Kind::Search,
        "/v2/user-tasks/{userTaskKey}/effective-variables/search",
        "Finds the variables that a user task sees. Their values are JSON."),
    tool("searchVariables", Kind::Search, "/v2/variables/search",
        "Finds variables. Their values are JSON, in filters too: a string has quotes."),
    tool("getVariable", Kind::Get, "/v2/variables/{variableKey}",
        "Returns one variable with its whole value, as JSON."),
];

/// The body of a successful response, or a sentence.
type Done = Result<String, Outcome>;

impl Tool {
    pub(super) fn method(&self) -> Method {
        if matches!(self.kind, Kind::Status | Kind::Get) { Method::GET } else { Method::POST }
    }

    /// The name of the key in its path.
    pub(super) fn key(&self) -> Option<&'static str> {
        Some(self.path.split_once('{')?.1.split_once('}')?.0)
    }

    /// Calls the tool. An error is a result too, so that the model can react to it.
    pub(super) async fn call(&self, api: &Api<'_>, arguments: Object) -> Object {
        note(|note| note.name("tool", self.name));
        // Models send null for parameters that they do not use.
        let done = self.run(api, arguments.without_nulls()).await;
        let is_error = done.is_err();
        let text = done.unwrap_or_else(|error| String::from_utf8_lossy(&error.body).into_owned());
        let result = object! {
            "content": [object! {"type": "text", "text": text}],
            "isError": is_error,
            "structuredContent": serde_json::from_str::<Object>(&text).ok(),
        };
        result.without_nulls()
    }

    async fn run(&self, api: &Api<'_>, mut arguments: Object) -> Done {
        let mut path = self.path.replace("/v2/", "");
        let mut key = Key(0);
        if let Some(name) = self.key() {
            let given = arguments.0.shift_remove(name).unwrap_or_default();
            let number = given.read().ok().filter(|key: &Key| key.0 >= 0);
            key =
                number.ok_or_else(|| self.invalid(format!("{name} must be a key, not {given}")))?;
            path = path.replace(&format!("{{{name}}}"), &key.to_string());
        }
        let known: &[&str] = match self.kind {
            Kind::Create => {
                let body = Json::of(&arguments).to_string();
                // Its variables may have megabytes.
                drop(arguments);
                return self.fetch(api, &path, body).await;
            }
            Kind::Search => &["filter", "sort", "page", "truncateValues"],
            Kind::Assign => &["assignee", "assignmentOptions"],
            Kind::Status | Kind::Get | Kind::Resolve => &[],
        };
        if let Some(name) = arguments.0.keys().find(|name| !known.contains(&name.as_str())) {
            return Err(self.invalid(format!("{} has no parameter '{name}'", self.name)));
        }
        match self.kind {
            Kind::Status => {
                let healthy = self.fetch(api, &path, String::new()).await.is_ok();
                Ok(if healthy { "HEALTHY" } else { "UNHEALTHY" }.into())
            }
            Kind::Search => {
                let truncates = arguments.0.shift_remove("truncateValues").unwrap_or_default();
                if truncates.read().ok() == Some(false) {
                    path += "?truncateValues=false";
                }
                let request = Json::of(&arguments).read();
                let request = request.map_err(|error| self.invalid(error.to_string()))?;
                self.fetch(api, &path, translated(request)).await
            }
            Kind::Assign => self.assign(api, &path, key, &arguments).await,
            Kind::Resolve => {
                incidents::resolve(api, &api.get(&format!("incidents/{key}")).await?, None).await?;
                Ok(format!("Incident with key {key} resolved."))
            }
            Kind::Get | Kind::Create => self.fetch(api, &path, String::new()).await,
        }
    }

    async fn fetch(&self, api: &Api<'_>, path: &str, body: String) -> Done {
        Ok(String::from_utf8_lossy(&api.fetch(self.method(), path, body).await?).into_owned())
    }

    async fn assign(&self, api: &Api<'_>, path: &str, key: Key, arguments: &Object) -> Done {
        let given = arguments.0.get("assignee").cloned().unwrap_or_default();
        let invalid = |_| self.invalid(format!("assignee must be a string, not {given}"));
        let assignee: Option<String> = given.read().map_err(invalid)?;
        let Some(assignee) = assignee.filter(|name| !name.trim().is_empty()) else {
            api.send(Method::DELETE, &format!("user-tasks/{key}/assignee"), json!({})).await?;
            return Ok(format!("User task with key {key} unassigned."));
        };
        let options = arguments.0.get("assignmentOptions").map_or(Ok(object! {}), Json::read);
        let options =
            options.map_err(|_| self.invalid("assignmentOptions must be an object".to_owned()))?;
        api.send(Method::POST, path, options.with("assignee", &assignee)).await?;
        Ok(format!("User task with key {key} assigned to {assignee}."))
    }

    fn invalid(&self, detail: String) -> Outcome {
        let problem = Problem::invalid(detail);
        Outcome { status: problem.status(), body: problem.body(self.path).into() }
    }
}

/// Translates date ranges to operators, and sort fields such as `START_DATE` to those of the API.
fn translated(mut arguments: Value) -> String {
    if let Some(Value::Object(filter)) = arguments.get_mut("filter") {
        filter.retain(|_, value| !value.is_null());
        for range in filter.values_mut().filter_map(Value::as_object_mut) {
            for (bound, operator) in [("from", "$gte"), ("to", "$lt")] {
                let date = range.remove(bound).filter(|date| !date.is_null());
                range.extend(date.map(|date| (operator.to_owned(), date)));
            }
        }
    }
    for sort in arguments.get_mut("sort").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(Value::String(field)) = sort.get_mut("field") {
            field.retain(|character| character != '_');
        }
    }
    arguments.to_string()
}
