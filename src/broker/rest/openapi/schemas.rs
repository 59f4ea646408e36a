//! JSON schemas of items, filters and pages, derived from the columns of a table.

use serde_json::{Map, Value as Json, json};

use crate::search::columns::{Column, Kind, Table, Visibility};
use crate::search::constants::{ELEMENT_STATE, TASK_EVENT};

/// The named schemas of a document.
#[derive(Debug, Default)]
pub struct Schemas(pub Map<String, Json>);

/// An object whose fields are all present.
pub fn object(properties: Json) -> Json {
    let required: Vec<_> = properties.as_object().into_iter().flat_map(Map::keys).collect();
    json!({"type": "object", "required": required, "properties": properties})
}

/// An object whose fields may be absent.
pub fn optional(properties: Json) -> Json {
    json!({"type": "object", "properties": properties})
}

/// An array.
pub fn list(items: Json) -> Json {
    json!({"type": "array", "items": items})
}

/// A value of this kind.
pub fn value(kind: Kind) -> Json {
    match kind {
        Kind::Key => json!({"type": "string", "pattern": "^-?[0-9]+$"}),
        Kind::OpaqueKey | Kind::Text => json!({"type": "string"}),
        Kind::Constant(all) => json!({"type": "string", "enum": Json::from_iter(all.all())}),
        Kind::Number => json!({"type": "integer", "format": "int64"}),
        Kind::Flag => json!({"type": "boolean"}),
        Kind::Date => json!({"type": "string", "format": "date-time"}),
        Kind::Json => json!({"anyOf": [list(json!({})), {"type": "object", "nullable": true}]}),
    }
}

/// A value of this kind, or null.
pub fn nullable(kind: Kind) -> Json {
    let mut schema = value(kind);
    if kind != Kind::Json {
        schema["nullable"] = true.into();
    }
    if let Some(Json::Array(constants)) = schema.get_mut("enum") {
        constants.push(Json::Null);
    }
    schema
}

/// An item with the columns that a search or a lookup returns.
pub fn item(table: &Table, is_lookup: bool) -> Json {
    let is_visible = |column: &&Column| {
        column.visibility == Visibility::Always
            || (is_lookup && column.visibility == Visibility::Lookup)
    };
    let columns = table.columns.iter().filter(is_visible);
    object(columns.map(|column| (column.name, nullable(column.kind))).collect())
}

impl Schemas {
    /// Names a schema, and returns a reference to it.
    pub fn add(&mut self, name: &str, schema: Json) -> Json {
        self.0.insert(name.to_owned(), schema);
        json!({"$ref": format!("#/components/schemas/{name}")})
    }

    /// The body of a search with this filter, sorted by the columns of a table.
    pub fn request(&mut self, table: &Table, filter: Json) -> Json {
        let sortable = table.columns.iter().filter(|column| column.is_sortable());
        let fields = Json::from_iter(sortable.map(|column| column.name));
        let sort = json!({"type": "object", "required": ["field"], "properties": {
            "field": {"type": "string", "enum": fields},
            "order": {"type": "string", "enum": ["ASC", "DESC"], "default": "ASC"},
        }});
        let page = optional(json!({
            "limit": {"type": "integer", "minimum": 0, "maximum": 10_000, "default": 100},
            "from": {"type": "integer", "minimum": 0, "description": "How many items to skip."},
            "after": {"type": "string", "description": "The `endCursor` of the previous page."},
            "before": {"type": "string", "description": "The `startCursor` of the next page."},
        }));
        let page = self.add("SearchPageRequest", page);
        optional(json!({"filter": filter, "sort": list(sort), "page": page}))
    }

    /// A page of items.
    pub fn page(&mut self, item: Json) -> Json {
        let page = object(json!({
            "totalItems": value(Kind::Number),
            "hasMoreTotalItems": value(Kind::Flag),
            "startCursor": nullable(Kind::Text),
            "endCursor": nullable(Kind::Text),
        }));
        object(json!({"items": list(item), "page": self.add("SearchPage", page)}))
    }

    /// The filter of a table: its columns, and the properties that `filter` derives from others.
    pub fn filter(&mut self, table: &Table) -> Json {
        let is_filter = |column: &&Column| {
            column.kind != Kind::Json
                && (column.is_sortable()
                    || ["elementInstanceScopeKey", "waitStateType"].contains(&column.name))
        };
        let columns = table.columns.iter().filter(is_filter);
        let mut all: Map<_, _> =
            columns.map(|column| (column.name.to_owned(), self.property(column.kind))).collect();
        if let Json::Object(derived) = self.derived_properties(table) {
            all.extend(derived);
        }
        let description = "Filters with the same properties, of which at least one must match.";
        let any = json!({"type": "array", "items": {"type": "object"}, "description": description});
        all.insert("$or".to_owned(), any);
        optional(all.into())
    }

    fn derived_properties(&mut self, table: &Table) -> Json {
        let text = self.property(Kind::Text);
        let strings = list(value(Kind::Text));
        let mut variables = list(object(json!({"name": value(Kind::Text), "value": text})));
        variables["description"] = "Variables that must match. Their values are JSON.".into();
        match table.name {
            "process-instances" => json!({
                "tags": strings,
                "variables": variables,
                "elementId": text,
                "elementInstanceState": self.property(Kind::Constant(ELEMENT_STATE)),
                "hasElementInstanceIncident": value(Kind::Flag),
                "errorMessage": text,
                "incidentErrorHashCode": self.property(Kind::Number),
                "hasRetriesLeft": value(Kind::Flag),
                "batchOperationKey": text,
            }),
            "user-tasks" => json!({
                "tags": strings,
                "processInstanceVariables": variables,
                "localVariables": variables,
                "candidateGroup": text,
                "candidateUser": text,
            }),
            "process-definitions" | "decision-definitions" => {
                json!({"isLatestVersion": value(Kind::Flag)})
            }
            "agent-instances" => json!({"elementInstanceKeys": list(self.property(Kind::Key))}),
            "authorizations" => json!({"resourceIds": strings, "resourcePropertyNames": strings}),
            "global-task-listeners" => {
                json!({"eventTypes": list(self.property(Kind::Constant(TASK_EVENT)))})
            }
            "cluster-variables" => json!({"metadata": {
                "type": "object",
                "additionalProperties": {"type": "object"},
                "description": "Operators for each entry, such as `{\"team\": {\"$eq\": \"a\"}}`.",
            }}),
            _ => Json::Null,
        }
    }

    /// A property of a filter: a value, or operators.
    pub fn property(&mut self, kind: Kind) -> Json {
        let one = value(kind);
        let mut operators = json!({
            "$eq": one, "$neq": one, "$exists": value(Kind::Flag),
            "$in": list(one.clone()), "$notIn": list(one.clone()),
        });
        if matches!(kind, Kind::Number | Kind::Date) {
            for name in ["$gt", "$gte", "$lt", "$lte"] {
                operators[name] = one.clone();
            }
        } else if kind != Kind::Key {
            let description = "A pattern: `*` matches any text, and `?` one character.";
            operators["$like"] = json!({"type": "string", "description": description});
        }
        let schema = json!({"anyOf": [one, optional(operators)]});
        match kind {
            Kind::Key => self.add("KeyFilter", schema),
            Kind::OpaqueKey | Kind::Text => self.add("StringFilter", schema),
            Kind::Number => self.add("IntegerFilter", schema),
            Kind::Date => self.add("DateFilter", schema),
            Kind::Constant(_) => schema,
            Kind::Flag | Kind::Json => one,
        }
    }
}
