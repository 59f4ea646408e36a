//! The tools that Camunda 8.9 documents, each as calls of the REST API.

use actix_web::http::Method;
use serde_json::{Map, Value as Json, json};

use super::super::internal::{Api, Outcome};
use super::super::problem::Problem;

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

type Arguments = Map<String, Json>;

/// The body of a successful response, or a problem document.
type Done = Result<Json, Json>;

impl Tool {
    pub(super) fn method(&self) -> Method {
        if matches!(self.kind, Kind::Status | Kind::Get) { Method::GET } else { Method::POST }
    }

    /// The name of the key in its path.
    pub(super) fn key(&self) -> Option<&'static str> {
        Some(self.path.split_once('{')?.1.split_once('}')?.0)
    }

    /// Calls the tool. An error is a result too, so that the model can react to it.
    pub(super) async fn call(&self, api: &Api<'_>, arguments: Arguments) -> Json {
        let done = self.run(api, arguments).await;
        let is_error = done.is_err();
        let (Ok(value) | Err(value)) = done;
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let mut result = json!({"content": [{"type": "text", "text": text}], "isError": is_error});
        if value.is_object() {
            result["structuredContent"] = value;
        }
        result
    }

    async fn run(&self, api: &Api<'_>, mut arguments: Arguments) -> Done {
        // Models send null for parameters that they do not use.
        arguments.retain(|_, value| !value.is_null());
        let (mut path, mut key) = (self.path.to_owned(), 0);
        if let Some(name) = self.key() {
            let given = arguments.remove(name).unwrap_or_default();
            let number = given.as_u64().or_else(|| given.as_str()?.parse().ok());
            key =
                number.ok_or_else(|| self.invalid(format!("{name} must be a key, not {given}")))?;
            path = path.replace(&format!("{{{name}}}"), &key.to_string());
        }
        let known: &[&str] = match self.kind {
            Kind::Create => {
                return done(api.call(Method::POST, &path, Some(&arguments.into())).await);
            }
            Kind::Search => &["filter", "sort", "page", "truncateValues"],
            Kind::Assign => &["assignee", "assignmentOptions"],
            Kind::Status | Kind::Get | Kind::Resolve => &[],
        };
        if let Some(name) = arguments.keys().find(|name| !known.contains(&name.as_str())) {
            return Err(self.invalid(format!("{} has no parameter '{name}'", self.name)));
        }
        match self.kind {
            Kind::Status => {
                let healthy = api.call(Method::GET, &path, None).await.status.is_success();
                Ok(if healthy { "HEALTHY" } else { "UNHEALTHY" }.into())
            }
            Kind::Search => search(api, path, arguments).await,
            Kind::Assign => self.assign(api, &path, key, arguments).await,
            Kind::Resolve => resolve(api, &path, key).await,
            Kind::Get | Kind::Create => done(api.call(Method::GET, &path, None).await),
        }
    }

    async fn assign(&self, api: &Api<'_>, path: &str, key: u64, mut arguments: Arguments) -> Done {
        let assignee = match arguments.remove("assignee") {
            Some(Json::String(name)) if !name.trim().is_empty() => name,
            None | Some(Json::String(_)) => {
                done(
                    api.call(Method::DELETE, &format!("/v2/user-tasks/{key}/assignee"), None).await,
                )?;
                return Ok(format!("User task with key {key} unassigned.").into());
            }
            Some(other) => {
                return Err(self.invalid(format!("assignee must be a string, not {other}")));
            }
        };
        let mut body = match arguments.remove("assignmentOptions") {
            None => json!({}),
            Some(options @ Json::Object(_)) => options,
            Some(_) => return Err(self.invalid("assignmentOptions must be an object".to_owned())),
        };
        body["assignee"] = assignee.as_str().into();
        done(api.call(Method::POST, path, Some(&body)).await)?;
        Ok(format!("User task with key {key} assigned to {assignee}.").into())
    }

    fn invalid(&self, detail: String) -> Json {
        parse(Problem::invalid(detail).body(self.path).as_bytes())
    }
}

/// JSON, or else the text itself.
fn parse(body: &[u8]) -> Json {
    serde_json::from_slice(body).unwrap_or_else(|_| String::from_utf8_lossy(body).into())
}

fn done(Outcome { status, body }: Outcome) -> Done {
    if status.is_success() { Ok(parse(&body)) } else { Err(parse(&body)) }
}

/// Translates date ranges to operators, and sort fields such as `START_DATE` to those of the API.
async fn search(api: &Api<'_>, mut path: String, mut arguments: Arguments) -> Done {
    if arguments.remove("truncateValues") == Some(Json::Bool(false)) {
        path += "?truncateValues=false";
    }
    if let Some(Json::Object(filter)) = arguments.get_mut("filter") {
        filter.retain(|_, value| !value.is_null());
        for range in filter.values_mut().filter_map(Json::as_object_mut) {
            for (bound, operator) in [("from", "$gte"), ("to", "$lt")] {
                let date = range.remove(bound).filter(|date| !date.is_null());
                range.extend(date.map(|date| (operator.to_owned(), date)));
            }
        }
    }
    for sort in arguments.get_mut("sort").and_then(Json::as_array_mut).into_iter().flatten() {
        if let Some(Json::String(field)) = sort.get_mut("field") {
            field.retain(|character| character != '_');
        }
    }
    done(api.call(Method::POST, &path, Some(&arguments.into())).await)
}

/// Resolves an incident. A job without retries first gets one, or it could not run again.
async fn resolve(api: &Api<'_>, path: &str, key: u64) -> Done {
    let incident = done(api.call(Method::GET, &format!("/v2/incidents/{key}"), None).await)?;
    if let Some(job) = incident["jobKey"].as_str().filter(|_| incident["state"] == "ACTIVE") {
        let exhausted = json!({"filter": {"jobKey": job, "retries": {"$lte": 0}}});
        let found = done(api.call(Method::POST, "/v2/jobs/search", Some(&exhausted)).await)?;
        if found["page"]["totalItems"] != 0 {
            let retries = json!({"changeset": {"retries": 1}});
            done(api.call(Method::PATCH, &format!("/v2/jobs/{job}"), Some(&retries)).await)?;
        }
    }
    done(api.call(Method::POST, path, None).await)?;
    Ok(format!("Incident with key {key} resolved.").into())
}
