//! `/v2/cluster-variables` (8.9). A path with a tenant addresses that tenant's variables.

use serde_json::{Value as Json, json};

use super::super::ids::IdRule;
use super::super::input::{Input, constant};
use super::super::json::{
    FromJson, Object, Unreadable, Variables, document, for_each_field, request,
};
use super::super::problem::{Problem, Violations};
use crate::call::fields::{METADATA, VARIABLE_KIND};
use beegate_model::{Command, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
use beegate_wire::record::{Binary, ClusterVariableRecord, Record as _, Symbol};

const METADATA_ENTRIES_MAX: usize = 100;

const KINDS: [&str; 2] = ["JSON", "SECRET_REFERENCE"];

request! {
    struct WriteRequest<'a> {
        name: String = "name", Required;
        value: RawJson<'a> = "value", Required;
        metadata: RawJson<'a> = METADATA, Schema("VariableMetadata");
        kind: String = VARIABLE_KIND, OneOf(&KINDS);
    }
}

/// Any JSON value, not yet parsed.
#[derive(Debug)]
pub(super) struct RawJson<'a>(&'a str);

impl<'a> FromJson<'a> for RawJson<'a> {
    fn from_json(json: &'a str) -> Result<Self, Unreadable> {
        Ok(Self(json))
    }
}

pub(super) fn create(input: &Input<'_>) -> Result<Command, Problem> {
    let mut request: WriteRequest<'_> = input.required()?;
    write(input, &request.name.take().unwrap_or_default(), request)
}

/// The path has the name, and the kind of a variable cannot change.
pub(super) fn update(input: &Input<'_>) -> Result<Command, Problem> {
    write(input, input.variable("name"), WriteRequest { kind: None, ..input.required()? })
}

pub(super) fn update_schema() -> Json {
    let all = &WriteRequest::schema()["properties"];
    let mut used = all.as_object().cloned().unwrap_or_default();
    used.retain(|name, _| name != "name" && name != VARIABLE_KIND.name);
    json!({"type": "object", "required": ["value"], "properties": used})
}

pub(super) fn delete(input: &Input<'_>) -> Result<Command, Problem> {
    let mut violations = Violations::default();
    let record = addressed(input, input.variable("name"), &mut violations);
    violations.check()?;
    Ok(input.unkeyed(Route::RoundRobin, &record))
}

/// A record with the name and scope of the variable.
fn addressed(input: &Input<'_>, name: &str, violations: &mut Violations) -> ClusterVariableRecord {
    let tenant = input.variable("tenantId");
    IdRule::Pattern.check("name", name, input.id_pattern, violations);
    if !tenant.is_empty() {
        IdRule::Tenant.check("tenantId", tenant, input.id_pattern, violations);
    }
    ClusterVariableRecord {
        name: name.to_owned(),
        scope: Symbol::Borrowed(if tenant.is_empty() { "GLOBAL" } else { "TENANT" }),
        tenant_id: tenant.to_owned(),
        ..ClusterVariableRecord::default()
    }
}

fn write(input: &Input<'_>, name: &str, request: WriteRequest<'_>) -> Result<Command, Problem> {
    let mut violations = Violations::default();
    let mut record = addressed(input, name, &mut violations);
    match request.value {
        Some(RawJson(json)) => record.value = Binary(json_to_msgpack(json, JsonDialect::Strict)?),
        None => violations.missing("value"),
    }
    let mut fields = input.versioned();
    let kind = request.kind.map(|kind| constant(kind, KINDS));
    match kind.as_deref() {
        None | Some("JSON") => {}
        Some("SECRET_REFERENCE") => fields.string(&VARIABLE_KIND, kind),
        Some(other) => violations.value("kind", other, "JSON or SECRET_REFERENCE"),
    }
    if let Some(RawJson(json)) = request.metadata {
        check_metadata(json, &mut violations)?;
        let metadata = document(Some(Variables::from_json(json)?))?;
        fields.value(&METADATA, Some(metadata).filter(|it| !it.is_empty()));
    }
    violations.check()?;
    input.with(fields, input.unkeyed(Route::RoundRobin, &record))
}

fn check_metadata(json: &str, violations: &mut Violations) -> Result<(), Problem> {
    let mut entries = 0;
    let mut scalar = true;
    for_each_field(json.as_bytes(), |_, value| {
        entries += 1;
        scalar &= value.starts_with(|c: char| c == '"' || c == '-' || c.is_ascii_digit());
        Ok(())
    })
    .map_err(|error| Problem::from(error).explained("'metadata' must be a JSON object"))?;
    if !scalar {
        violations.add("Each value of metadata must be a string or a number");
    }
    if entries > METADATA_ENTRIES_MAX {
        violations
            .add(format!("The provided metadata must not exceed {METADATA_ENTRIES_MAX} entries"));
    }
    Ok(())
}

/// The value is a string that contains JSON, as in search results.
pub(super) fn written(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = ClusterVariableRecord::from_bytes(&reply.value)?;
    out.string("name", &record.name);
    out.msgpack_string("value", &record.value.0)?;
    out.string("scope", &record.scope);
    out.string_or_null("tenantId", &record.tenant_id);
    out.string("kind", &record.kind);
    out.msgpack("metadata", record.metadata.as_msgpack())
}
