//! Translation of filters to SQL, including the properties that are not columns.

use rusqlite::types::Value;
use serde_json::{Map, Value as Json, json};

use super::columns::{Kind, Table, Visibility};
use super::constants::{ELEMENT_STATE, TASK_EVENT};
use super::incidents;
use super::query::{Condition, Invalid, property};

/// The operators that compare numbers, with their SQL.
const SIGNS: [(&str, &str); 5] =
    [("$eq", "="), ("$gt", ">"), ("$gte", ">="), ("$lt", "<"), ("$lte", "<=")];

/// The condition for a filter.
///
/// # Errors
/// It has an unknown property, or a value of the wrong type.
pub fn condition(table: &Table, filter: &Map<String, Json>) -> Result<Condition, Invalid> {
    let mut parts = Vec::new();
    for (name, requested) in filter {
        let part = match (name.as_str(), requested) {
            ("$or", Json::Array(groups)) if groups.is_empty() => continue,
            ("$or", Json::Array(groups)) => {
                let group = |group: &Json| {
                    condition(table, group.as_object().ok_or("`$or` requires a list of filters")?)
                };
                Ok(Condition::or(groups.iter().map(group).collect::<Result<Vec<_>, _>>()?))
            }
            _ => one(table, name, requested),
        };
        parts.push(part.map_err(|invalid| format!("filter.{name}: {invalid}"))?);
    }
    parts.extend(of_one_element(table, filter)?);
    Ok(Condition::and(parts))
}

/// A required field of a filter.
///
/// # Errors
/// It is missing.
pub fn required<'a>(filter: &'a Map<String, Json>, name: &str) -> Result<&'a Json, Invalid> {
    filter.get(name).filter(|value| !value.is_null()).ok_or_else(|| format!("No {name} provided."))
}

fn one(table: &Table, name: &str, requested: &Json) -> Result<Condition, Invalid> {
    if let ("tags", Json::Array(tags)) = (name, requested)
        && table.column(name).is_some()
    {
        let all = tags.iter().map(|tag| listed("t.tags", Kind::Text, tag));
        return Ok(Condition::and(all.collect::<Result<Vec<_>, _>>()?));
    }
    match (table.name, name) {
        ("global-task-listeners", "eventTypes") => return event_types(requested),
        ("cluster-variables", "metadata") => return metadata(requested),
        _ => {}
    }
    if let Some(column) = table.column(name).filter(|it| it.visibility != Visibility::Private) {
        return property(&column.sql(), column.kind, requested);
    }
    match (table.name, name) {
        ("process-instances", "variables") => variables("t.processInstanceKey", requested),
        ("user-tasks", "processInstanceVariables") => variables("t.processInstanceKey", requested),
        ("user-tasks", "localVariables") => variables("t.elementInstanceKey", requested),
        ("user-tasks", "candidateGroup") => listed("t.candidateGroups", Kind::Text, requested),
        ("user-tasks", "candidateUser") => listed("t.candidateUsers", Kind::Text, requested),
        (
            "process-instances",
            "elementId" | "elementInstanceState" | "hasElementInstanceIncident",
        ) => {
            Ok(Condition::new("1", [])) // See `of_one_element`.
        }
        ("process-instances", "errorMessage") => {
            let message = error_message(requested)?;
            let joined = "i.processInstanceKey = t.processInstanceKey";
            Ok(related("incidents i", joined, requested, message))
        }
        ("process-instances", "hasRetriesLeft") => {
            let left = property("j.hasFailedWithRetriesLeft", Kind::Flag, requested)?;
            Ok(exists("jobs j", "j.processInstanceKey = t.processInstanceKey", left))
        }
        ("process-instances", "batchOperationId" | "batchOperationKey") => {
            let operation = property("b.batchOperationKey", Kind::OpaqueKey, requested)?;
            let joined = "b.processInstanceKey = t.processInstanceKey";
            Ok(related("\"batch-operation-items\" b", joined, requested, operation))
        }
        ("process-instances", "incidentErrorHashCode") => {
            let hash = property("error_hash(i.errorMessage)", Kind::Number, requested)?;
            Ok(exists("incidents i", "i.processInstanceKey = t.processInstanceKey", hash))
        }
        ("process-definitions", "isLatestVersion") => {
            latest(table, "processDefinitionId", requested)
        }
        ("decision-definitions", "isLatestVersion") => {
            latest(table, "decisionDefinitionId", requested)
        }
        ("authorizations", "resourceIds") => {
            property("t.resourceId", Kind::Text, &json!({"$in": requested}))
        }
        ("authorizations", "resourcePropertyNames") => {
            property("t.resourcePropertyName", Kind::Text, &json!({"$in": requested}))
        }
        _ => Err("there is no such property".to_owned()),
    }
}

fn exists(table: &str, joined: &str, condition: Condition) -> Condition {
    let sql = format!("EXISTS (SELECT 1 FROM {table} WHERE {joined} AND ({}))", condition.sql);
    Condition::new(sql, condition.values)
}

/// The condition on a property of related rows. It does not exist if there is no such row.
fn related(table: &str, joined: &str, requested: &Json, condition: Condition) -> Condition {
    if requested["$exists"] == false {
        return Condition::new(format!("NOT EXISTS (SELECT 1 FROM {table} WHERE {joined})"), []);
    }
    exists(table, joined, condition)
}

/// The element properties of a process instance filter, which must all match the same element.
fn of_one_element(table: &Table, filter: &Map<String, Json>) -> Result<Option<Condition>, Invalid> {
    if table.name != "process-instances" {
        return Ok(None);
    }
    let incident = format!("({})", incidents::OF_ELEMENT);
    let names = [
        ("elementId", "t.elementId", Kind::Text),
        ("elementInstanceState", "t.state", Kind::Constant(ELEMENT_STATE)),
        ("hasElementInstanceIncident", &incident, Kind::Flag),
    ];
    let requested = names.into_iter().filter_map(|(name, sql, kind)| {
        Some(
            property(sql, kind, filter.get(name)?)
                .map_err(|invalid| format!("filter.{name}: {invalid}")),
        )
    });
    let requested = requested.collect::<Result<Vec<_>, _>>()?;
    if requested.is_empty() {
        return Ok(None);
    }
    // In the inner query, `t` is the element.
    let Condition { sql, values } = Condition::and(requested);
    let sql = format!(
        "t.processInstanceKey IN (SELECT t.processInstanceKey FROM \"element-instances\" t WHERE {sql})"
    );
    Ok(Some(Condition::new(sql, values)))
}

/// The condition that a scope has variables with these JSON values.
fn variables(scope: &str, requested: &Json) -> Result<Condition, Invalid> {
    let one = |variable: &Json| {
        let name =
            variable.get("name").and_then(Json::as_str).ok_or("a variable requires a name")?;
        let value = variable.get("value").ok_or("a variable requires a value")?;
        let mut condition = property("v.value", Kind::Text, value)?;
        condition.sql = format!("v.name = ? AND ({})", condition.sql);
        condition.values.insert(0, Value::Text(name.to_owned()));
        Ok(exists("variables v", &format!("v.scopeKey = {scope}"), condition))
    };
    let all = requested.as_array().ok_or("variables must be a list")?;
    Ok(Condition::and(all.iter().map(one).collect::<Result<Vec<_>, Invalid>>()?))
}

/// The condition that a listener has an event type for each of these filters.
fn event_types(requested: &Json) -> Result<Condition, Invalid> {
    let all = requested.as_array().ok_or("event types must be a list")?;
    let all = all.iter().map(|one| listed("t.eventTypes", Kind::Constant(TASK_EVENT), one));
    Ok(Condition::and(all.collect::<Result<Vec<_>, _>>()?))
}

/// The condition that the entries of a cluster variable's metadata match their filters. Values are
/// strings or numbers, and a comparison holds only between values of one type.
fn metadata(requested: &Json) -> Result<Condition, Invalid> {
    let compare = |operator: &str, operand: &Json| {
        let (test, value) = match (operator, operand) {
            ("$eq", Json::String(text)) => ("m.value = ?".to_owned(), Value::Text(text.clone())),
            (_, Json::Number(number)) => {
                let sign = SIGNS.iter().find(|(name, _)| *name == operator);
                let (_, sign) = sign.ok_or_else(|| format!("`{operator}` takes no number"))?;
                let test = format!("m.type <> 'text' AND m.value {sign} ?");
                (test, Value::Real(number.as_f64().unwrap_or_default()))
            }
            ("$like", _) => return property("m.value", Kind::Text, &json!({operator: operand})),
            _ => return Err(format!("`{operator}` does not take the value {operand}")),
        };
        Ok(Condition::new(test, [value]))
    };
    let one = |name: &String, operator: &str, operand: &Json| {
        let (negated, test) = match (operator, operand) {
            ("$exists", Json::Bool(exists)) => (!exists, Condition::new("1", [])),
            ("$neq", _) => (true, compare("$eq", operand)?),
            ("$in", Json::Array(items)) if items.is_empty() => return Ok(Condition::new("1", [])),
            ("$in", Json::Array(items)) => {
                let any = items.iter().map(|item| compare("$eq", item));
                (false, Condition::or(any.collect::<Result<Vec<_>, Invalid>>()?))
            }
            _ => (false, compare(operator, operand)?),
        };
        let named = Condition::new("m.key = ?", [Value::Text(name.clone())]);
        let found = exists("json_each(t.metadataJson) m", "1", Condition::and([named, test]));
        let not = if negated { "NOT " } else { "" };
        Ok::<_, Invalid>(Condition::new(format!("{not}{}", found.sql), found.values))
    };
    let mut all = Vec::new();
    for (name, filter) in requested.as_object().ok_or("metadata must be an object")? {
        for (operator, operand) in filter.as_object().ok_or("an entry requires operators")? {
            all.push(one(name, operator, operand)?);
        }
    }
    Ok(Condition::and(all))
}

/// The condition that a list contains a matching item. The negative operators hold if no item
/// matches their opposite, and so also for an empty list.
fn listed(list: &str, kind: Kind, requested: &Json) -> Result<Condition, Invalid> {
    let any = |requested: &Json| {
        let item = property("l.value", kind, requested)?;
        Ok::<_, Invalid>(exists(&format!("json_each({list}) l"), "1", item))
    };
    let Json::Object(operators) = requested else { return any(requested) };
    let one = |(name, operand): (&String, &Json)| {
        let opposite = match (name.as_str(), operand) {
            ("$exists", Json::Bool(false)) => json!({"$exists": true}),
            ("$neq", _) => json!({"$eq": operand}),
            ("$notIn", Json::Array(items)) if !items.is_empty() => json!({"$in": operand}),
            // The Java client sends empty lists for operators that were not set.
            ("$in" | "$notIn", Json::Array(items)) if items.is_empty() => {
                return Ok(Condition::new("1", []));
            }
            _ => return any(&json!({name: operand})),
        };
        any(&opposite).map(|found| Condition::new(format!("NOT {}", found.sql), found.values))
    };
    Ok(Condition::and(operators.iter().map(one).collect::<Result<Vec<_>, _>>()?))
}

/// The condition on the message of incident `i`. As with Elasticsearch, a value matches a message
/// that contains its words in sequence.
fn error_message(requested: &Json) -> Result<Condition, Invalid> {
    let phrase = |text: &Json| {
        let text = text.as_str().ok_or_else(|| format!("the value {text} has the wrong type"))?;
        Ok(Condition::new("has_phrase(i.errorMessage, ?)", [Value::Text(text.to_owned())]))
    };
    let one = |(name, operand): (&String, &Json)| {
        let found = match (name.as_str(), operand) {
            ("$eq" | "$neq", _) => phrase(operand)?,
            ("$in" | "$notIn", Json::Array(items)) if !items.is_empty() => {
                Condition::or(items.iter().map(phrase).collect::<Result<Vec<_>, Invalid>>()?)
            }
            _ => return property("i.errorMessage", Kind::Text, &json!({name: operand})),
        };
        let not = if matches!(name.as_str(), "$neq" | "$notIn") { "NOT " } else { "" };
        Ok(Condition::new(format!("{not}({})", found.sql), found.values))
    };
    match requested {
        Json::Object(all) => {
            Ok(Condition::and(all.iter().map(one).collect::<Result<Vec<_>, _>>()?))
        }
        Json::Null => property("i.errorMessage", Kind::Text, requested),
        text => phrase(text),
    }
}

fn latest(table: &Table, id: &str, requested: &Json) -> Result<Condition, Invalid> {
    let newest = format!(
        "t.version = (SELECT max(o.version) FROM \"{}\" o WHERE o.{id} = t.{id} AND \
         o.tenantId = t.tenantId)",
        table.name
    );
    property(&format!("({newest})"), Kind::Flag, requested)
}
