//! Refuses a search that the embedded broker could serve, but its release of Camunda could not.
//!
//! The broker has the searches of all releases, and filters and sorts by every field. beegate's
//! commands and page rely on that, so their requests are not checked.

mod table;

use actix_web::http::StatusCode;
use bytes::Bytes;
use serde_json::{Map, Value};

use crate::call::offload_if_large;
use crate::http::problem::Problem;
use beegate_model::Release;
use table::Read;

/// The search with the same filter as each route that is no search.
const SAME_FILTER: [(&str, &str); 9] = [
    ("/v2/process-instances/cancellation", INSTANCES),
    ("/v2/process-instances/deletion", INSTANCES),
    ("/v2/process-instances/incident-resolution", INSTANCES),
    ("/v2/process-instances/migration", INSTANCES),
    ("/v2/process-instances/modification", INSTANCES),
    ("/v2/process-instances/resumption", INSTANCES),
    ("/v2/process-instances/suspension", INSTANCES),
    ("/v2/decision-instances/deletion", "/v2/decision-instances/search"),
    ("/v2/jobs/batch-update", "/v2/jobs/search"),
];
const INSTANCES: &str = "/v2/process-instances/search";
const REMEDY: &str = "`rest.reject_unknown_fields = false` allows it";

/// Checks a request for a route of `forward::ENDPOINTS`. What is malformed is left to the broker.
pub(in crate::http) async fn check(
    release: Release,
    is_strict: bool,
    route: &str,
    body: Bytes,
) -> Result<(), Problem> {
    let search = SAME_FILTER.iter().find(|(batch, _)| *batch == route).map(|(_, search)| *search);
    let Some(read) = table::find(search.unwrap_or(route)) else { return Ok(()) };
    if release < read.since {
        let detail = format!("{route} {}. {REMEDY}", needs(read.since, release));
        return Err(Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", detail));
    }
    if read.properties.is_empty() {
        return Ok(());
    }
    offload_if_large(body.len(), move || {
        let request = serde_json::from_slice(&body).unwrap_or_default();
        Search { read, release, is_strict }.check(&request)
    })
    .await
}

/// A search as one release has it.
struct Search {
    read: &'static Read,
    release: Release,
    is_strict: bool,
}

impl Search {
    /// Clients of other releases send null or an empty list for what their user has not set.
    fn ignores(&self, value: &Value) -> bool {
        !self.is_strict && (value.is_null() || value.as_array().is_some_and(Vec::is_empty))
    }

    fn check(&self, request: &Value) -> Result<(), Problem> {
        let properties = &self.read.properties;
        let orders = request["sort"].as_array().into_iter().flatten();
        for field in orders.filter_map(|order| order["field"].as_str()) {
            let known = properties.iter().find(|(name, _)| name.eq_ignore_ascii_case(field));
            let since = known.and_then(|(_, property)| property.sort);
            self.require("sort.field", &format!("sorting by `{field}`"), since)?;
        }
        let Some(filter) = request["filter"].as_object() else { return Ok(()) };
        self.check_filter(filter)?;
        let own = properties.iter().filter(|(name, _)| !name.contains('='));
        match own.filter_map(|(_, property)| property.filter).min() {
            None => Ok(()),
            // Until then, even an empty one is refused.
            since => self.require("filter", "a filter", since),
        }
    }

    fn check_filter(&self, filter: &Map<String, Value>) -> Result<(), Problem> {
        for (name, condition) in filter {
            if !self.ignores(condition) {
                self.check_property(name, condition)?;
            }
        }
        let alternatives = filter.get("$or").and_then(Value::as_array).into_iter().flatten();
        for alternative in alternatives.filter_map(Value::as_object) {
            if alternative.contains_key("$or") {
                self.require("filter.$or.$or", "it", None)?;
            }
            self.check_filter(alternative)?;
        }
        Ok(())
    }

    fn check_property(&self, name: &str, condition: &Value) -> Result<(), Problem> {
        let path = format!("filter.{name}");
        let property = self.read.properties.get(name);
        self.require(&path, "it", property.and_then(|property| property.filter))?;
        let Some(operators) = condition.as_object() else {
            return self.check_constants(name, condition);
        };
        for (operator, operand) in operators {
            // Other members are the user's own names, as in `metadata`.
            if !operator.starts_with('$') {
                continue;
            }
            // Camunda ignores a null operator only for a property that takes operators.
            if operand.is_null() {
                self.require(&path, "an operator for it", property.and_then(|it| it.operators))?;
            }
            if self.ignores(operand) {
                continue;
            }
            let since = property.and_then(|property| property.operator(operator));
            self.require(&path, &format!("its operator `{operator}`"), since)?;
            self.check_constants(name, operand)?;
        }
        Ok(())
    }

    fn check_constants(&self, name: &str, operand: &Value) -> Result<(), Problem> {
        let values = operand.as_array().map_or(std::slice::from_ref(operand), Vec::as_slice);
        for value in values.iter().filter_map(Value::as_str) {
            let constant = format!("{name}={}", value.to_ascii_uppercase());
            if let Some(later) = self.read.properties.get(constant.as_str()) {
                self.require(&format!("filter.{name}"), &format!("`{value}`"), later.filter)?;
            }
        }
        Ok(())
    }

    /// The refusal begins with Camunda's message, which clients may compare.
    fn require(&self, path: &str, what: &str, since: Option<Release>) -> Result<(), Problem> {
        let reason = match since {
            Some(since) if since <= self.release => return Ok(()),
            Some(since) => format!("{what} {}", needs(since, self.release)),
            None => format!("Camunda does not support {what}"),
        };
        let detail = format!("Request property [{path}] cannot be parsed; {reason}. {REMEDY}");
        Err(Problem::bad_request(detail))
    }
}

fn needs(since: Release, release: Release) -> String {
    format!("needs Camunda {since}, but `broker.camunda_version` is {release}")
}
