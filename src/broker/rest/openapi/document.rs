//! The document with all routes.

use serde_json::{Value as Json, json};

use super::operation::Operation;
use super::schemas::{Schemas, item};
use crate::rest::route::{Route, Schema};

/// The `paths` and `schemas` of these routes, with their successful responses.
pub fn describe(routes: &[Route]) -> Json {
    let mut paths = Json::Null;
    let mut schemas = Schemas::default();
    for route in routes {
        let method = route.method.as_str().to_lowercase();
        let mut operation = Operation::new(&method, route.path, &mut schemas);
        match route.schema {
            Schema::Search(table) => {
                operation.search(&format!("Search {}.", table.name.replace('-', " ")), table);
            }
            Schema::Lookup(table) => {
                let summary = format!("Get one of the {}.", table.name.replace('-', " "));
                operation.responds(&summary, item(table, true));
            }
            Schema::Custom(describe) => describe(&mut operation),
            Schema::Internal => continue,
        }
        paths[format!("/v2/{}", route.path)][&method] = operation.json;
    }
    json!({"paths": paths, "schemas": schemas.0})
}
