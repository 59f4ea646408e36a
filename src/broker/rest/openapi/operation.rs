//! The description of one route, while it is written.

use serde_json::{Value as Json, json};

use super::schemas::{Schemas, item, nullable, value};
use crate::search::columns::{Kind, Table};
use crate::search::explain::tables::MESSAGES;
use crate::search::tables::{CLUSTER_VARIABLES, DECISION_INSTANCES, VARIABLES};

/// An OpenAPI operation.
#[derive(Debug)]
pub struct Operation<'a> {
    /// The path of its route.
    pub path: &'static str,
    /// The operation object.
    pub json: Json,
    /// The named schemas of the document.
    pub schemas: &'a mut Schemas,
}

/// The name in a segment such as `{username}`.
pub fn variable_name(segment: &str) -> Option<&str> {
    segment.strip_circumfix('{', '}')
}

/// Joins the words of a path, without its variables: `UserTasksSearch`.
fn name(path: &str) -> String {
    let words = path.split(['/', '-']).filter(|word| !word.is_empty() && !word.starts_with('{'));
    words.map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}

fn content(schema: Json) -> Json {
    json!({"application/json": {"schema": schema}})
}

impl<'a> Operation<'a> {
    /// An operation with its id and the parameters of its path.
    pub fn new(method: &str, path: &'static str, schemas: &'a mut Schemas) -> Self {
        let parameters = path.split('/').filter_map(variable_name).map(|name| {
            let is_key = name.ends_with("Key") && name != DECISION_INSTANCES.key;
            let schema = value(if is_key { Kind::Key } else { Kind::Text });
            json!({"name": name, "in": "path", "required": true, "schema": schema})
        });
        let json = json!({
            "operationId": format!("{method}{}", name(path)),
            "tags": ["searches"],
            "parameters": Json::from_iter(parameters),
        });
        Self { path, json, schemas }
    }

    /// Sets the summary, and the JSON of the response with status 200.
    pub fn responds(&mut self, summary: &str, response: Json) {
        self.json["summary"] = summary.into();
        self.json["responses"] =
            json!({"200": {"description": "Done.", "content": content(response)}});
    }

    /// Sets the JSON of the request, which is required if one of its fields is.
    pub fn accepts(&mut self, request: Json) {
        let required = request.get("required").is_some();
        self.json["requestBody"] = json!({"required": required, "content": content(request)});
    }

    /// Adds a query parameter.
    pub fn query(&mut self, name: &str, schema: Json, required: bool) {
        if let Json::Array(parameters) = &mut self.json["parameters"] {
            parameters
                .push(json!({"name": name, "in": "query", "required": required, "schema": schema}));
        }
    }

    /// A reference to the filter of a table. The path names it if the table has no name.
    pub fn filter(&mut self, table: &Table) -> Json {
        let filter = self.schemas.filter(table);
        let collection = self.path.trim_end_matches("/search");
        let of = if table.name.is_empty() { collection } else { table.name };
        self.schemas.add(&format!("{}Filter", name(of)), filter)
    }

    /// Describes a page of a table's items, which match `filter`.
    pub fn paged(&mut self, summary: &str, table: &Table, filter: Json) {
        let mut request = self.schemas.request(table, filter);
        if request["properties"]["filter"].get("required").is_some() {
            request["required"] = json!(["filter"]);
        }
        self.accepts(request);
        let mut item = item(table, false);
        if table.name == MESSAGES.name {
            item["properties"]["reason"] = nullable(Kind::Text);
            item["properties"]["explanation"] = nullable(Kind::Text);
        }
        let of = if table.name.is_empty() { self.path } else { table.name };
        let item = self.schemas.add(&format!("{}Item", name(of)), item);
        let page = self.schemas.page(item);
        self.responds(summary, page);
    }

    /// Describes a search of a table.
    pub fn search(&mut self, summary: &str, table: &Table) {
        let filter = self.filter(table);
        self.paged(summary, table, filter);
        if [VARIABLES.name, CLUSTER_VARIABLES.name].contains(&table.name) {
            let mut truncate = value(Kind::Flag);
            truncate["description"] = "Whether long values are truncated.".into();
            truncate["default"] = true.into();
            self.query("truncateValues", truncate, false);
        }
    }
}
