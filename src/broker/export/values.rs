//! The building blocks of exported values.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::ser::{Serialize, SerializeMap as _, Serializer};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use beegate_engine::{Definition, ElementRef, Owner};
use beegate_wire::msgpack::json::msgpack_to_json;

/// Converts a MsgPack value to a JSON string.
pub fn json_string(bytes: &Bytes) -> String {
    msgpack_to_json(bytes).unwrap_or_else(|_| "null".to_owned())
}

/// The member `variables` for a MsgPack map. It is JSON text until [`line()`] writes the record,
/// because variables may nest deeper than a [`Value`] can.
pub fn variables_text(bytes: &Bytes) -> Value {
    json_string(bytes).into()
}

/// A record as a line of JSON.
pub fn line(record: &Value) -> String {
    serde_json::to_string(&WithVariables(record)).expect("all keys are strings") + "\n"
}

/// Serializes a record, or a part of it in which `variables` comes from [`variables_text`]. Other
/// objects may have a member of that name from a model, such as a header.
struct WithVariables<'a>(&'a Value);

impl Serialize for WithVariables<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let members = match self.0 {
            Value::Object(members) => members,
            Value::Array(items) => return serializer.collect_seq(items.iter().map(Self)),
            other => return other.serialize(serializer),
        };
        let mut map = serializer.serialize_map(Some(members.len()))?;
        for (name, member) in members {
            if name == "variables"
                && let Some(text) = member.as_str()
                && let Ok(variables) = serde_json::from_str::<&RawValue>(text)
            {
                map.serialize_entry(name, variables)?;
            } else if name == "value" || member.is_array() {
                map.serialize_entry(name, &Self(member))?;
            } else {
                map.serialize_entry(name, member)?;
            }
        }
        map.end()
    }
}

/// Converts a record of the brokers' protocol, whose properties are exported under their names.
pub fn of_record(record: &Bytes) -> Value {
    let mut value = serde_json::from_str(&json_string(record)).unwrap_or_else(|_| json!({}));
    decode_binaries(&mut value);
    value
}

fn decode_binaries(record: &mut Value) {
    let Value::Object(fields) = record else { return };
    // Zeebe does not export these.
    fields.retain(|name, _| name != "fetchVariables" && name != "activatedElementInstanceKeys");
    for (name, field) in fields {
        let binary = || field.as_str().and_then(|text| STANDARD.decode(text).ok());
        let binary = || Bytes::from(binary().unwrap_or_default());
        match name.as_str() {
            "variables" => *field = variables_text(&binary()),
            "decisionOutput" | "inputValue" | "outputValue" => {
                *field = json_string(&binary()).into()
            }
            _ => field.as_array_mut().into_iter().flatten().for_each(decode_binaries),
        }
    }
}

/// Adds the fields that name a process.
pub fn in_process(mut value: Value, definition: &Definition) -> Value {
    value["bpmnProcessId"] = definition.process_id().into();
    value["processDefinitionKey"] = definition.key.0.into();
    value["tenantId"] = json!(definition.tenant);
    value
}

/// Adds the fields that name the process instance of an element instance.
pub fn in_instance(mut value: Value, element: &ElementRef) -> Value {
    value["processInstanceKey"] = element.process_instance.0.into();
    value["rootProcessInstanceKey"] = element.root.0.into();
    in_process(value, &element.definition)
}

/// Adds the fields that a job or user task has from its process instance.
pub fn with_owner(mut value: Value, owner: &Owner) -> Value {
    value["tags"] = json!(owner.tags);
    value["businessId"] = json!(owner.business_id);
    value["rootProcessInstanceKey"] = owner.root.0.into();
    value
}
