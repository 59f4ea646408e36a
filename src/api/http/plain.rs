//! Table-driven endpoints, whose request maps field by field to the command's record. Most endpoints
//! for identities and listeners are of this kind.

use actix_web::http::StatusCode;
use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::ids::{IdRule, LENGTH_MAX, check_length};
use super::input::Input;
use super::json::schema::{self, Rule};
use super::json::{FromJson, Object, Unreadable, for_each_field, unreadable};
use super::problem::{Problem, Violations};
use crate::call::is_at_least;
use beegate_model::{Command, CommandKind, Key, PartitionId, Release, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::{Symbol, from_properties, property_bytes};

/// The definition of a table-driven endpoint.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plain {
    /// The command that it sends.
    pub(super) kind: CommandKind,
    /// The partition that receives the command.
    pub(super) target: Target,
    /// Properties that the endpoint implies.
    pub(super) fixed: &'static [(&'static str, &'static str)],
    /// For each path variable that is validated, in order: its name in messages, and its rule.
    /// Every path variable becomes a property.
    pub(super) path_ids: &'static [(&'static str, IdRule)],
    /// The fields of the request body.
    pub(super) fields: &'static [Field],
    /// Status and fields of the response; `None` for 204.
    pub(super) response: Option<(StatusCode, &'static [Field])>,
}

/// The partition that receives a command.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    /// The deployment partition, which distributes the change to the others.
    Deployment,
    /// Any partition.
    Any,
    /// The partition of the key in the path.
    Key,
}

/// A field of a request or response. Its record property has the same name.
#[derive(Clone, Copy, Debug)]
pub(super) struct Field {
    name: &'static str,
    of: Type,
    required: bool,
    added: bool,
}

/// The type of a field.
#[derive(Clone, Copy, Debug)]
pub(super) enum Type {
    String,
    /// A string that a response has as `null` when it is empty.
    NullIfEmpty,
    Id(IdRule),
    /// A string that from 8.9 on may be no longer than an id.
    Name,
    Number,
    Bool,
    /// A list of constants in lower case, which a request may write in any case.
    LowerCaseConstants,
}

/// A field that must be present and not empty.
pub(super) const fn required(name: &'static str, of: Type) -> Field {
    Field { name, of, required: true, added: false }
}

/// A field that may be absent.
pub(super) const fn optional(name: &'static str, of: Type) -> Field {
    Field { name, of, required: false, added: false }
}

/// A response field that Camunda's API lacks. Its SDKs do not get it, because one refuses it.
pub(super) const fn added(name: &'static str, of: Type) -> Field {
    Field { added: true, ..optional(name, of) }
}

impl Field {
    /// Validates the field's JSON value and encodes it as a property.
    fn encode(
        &self,
        json: &str,
        input: &Input<'_>,
        violations: &mut Violations,
    ) -> Result<Bytes, Unreadable> {
        let (value, empty) = match self.of {
            Type::String | Type::NullIfEmpty | Type::Name => {
                let string = String::from_json(json)?;
                if matches!(self.of, Type::Name)
                    && is_at_least(input.cluster, Release::V8_9.patch(0))
                {
                    check_length(self.name, &string, LENGTH_MAX, violations);
                }
                (property_bytes(&string), string.trim().is_empty())
            }
            Type::Id(rule) => {
                let id = String::from_json(json)?;
                rule.check(self.name, &id, input.id_pattern, violations);
                (property_bytes(&id), false)
            }
            Type::Number => (property_bytes(&i32::from_json(json)?), false),
            Type::Bool => (property_bytes(&bool::from_json(json)?), false),
            Type::LowerCaseConstants => {
                let mut strings = Vec::<String>::from_json(json)?;
                strings.iter_mut().for_each(|constant| constant.make_ascii_lowercase());
                (property_bytes(&strings), strings.is_empty())
            }
        };
        if empty && self.required {
            violations.missing(self.name);
        }
        Ok(value)
    }
}

impl Plain {
    /// An endpoint without a body that responds with 204.
    pub(super) const fn new(kind: CommandKind, target: Target) -> Self {
        Self { kind, target, fixed: &[], path_ids: &[], fields: &[], response: None }
    }

    /// The OpenAPI schema of its request or response.
    pub(super) fn schema(&self, fields: &[Field]) -> Json {
        let mut object = json!({"type": "object"});
        for Field { name, of, required, added } in fields {
            let mut member = match of {
                _ if name.ends_with("Key") => i64::schema(),
                Type::String | Type::NullIfEmpty | Type::Id(_) | Type::Name => String::schema(),
                Type::Number => i32::schema(),
                Type::Bool => bool::schema(),
                Type::LowerCaseConstants => Vec::<String>::schema(),
            };
            if self.fixed.iter().any(|(fixed, _)| fixed == name) {
                member["readOnly"] = true.into();
            } else if !(*required || *added) || matches!(of, Type::NullIfEmpty) {
                member["nullable"] = true.into();
            }
            schema::add(
                &mut object,
                name,
                member,
                "",
                required.then_some(Rule::Required).as_slice(),
            );
        }
        object
    }

    /// Translates a request into the command.
    pub(super) fn translate(&self, input: &Input<'_>) -> Result<Command, Problem> {
        let mut violations = Violations::default();
        for ((field, rule), (_, id)) in self.path_ids.iter().zip(input.path) {
            rule.check(field, id, input.id_pattern, &mut violations);
        }
        let mut properties = Vec::new();
        for (name, value) in input.path {
            let value = match name.ends_with("Key") {
                true => property_bytes(&input.key.0),
                false => property_bytes(value),
            };
            properties.push((*name, value));
        }
        for (name, value) in self.fixed {
            properties.push((*name, property_bytes(&Symbol::Borrowed(value))));
        }
        let explain = |_| unreadable::problem(input.body, &self.schema(self.fields), &["null"]);
        let mut values = vec![None; self.fields.len()];
        if !self.fields.is_empty() {
            for_each_field(input.object()?, |name, json| {
                if let Some(index) = self.fields.iter().position(|field| field.name == name) {
                    values[index] = (json != "null").then_some(json);
                } else {
                    input.unknown.borrow_mut().add(
                        name,
                        json,
                        self.fields.iter().map(|field| field.name),
                    );
                }
                Ok(())
            })
            .map_err(explain)?;
        }
        for (field, json) in self.fields.iter().zip(values) {
            match json {
                Some(json) => {
                    let value = field.encode(json, input, &mut violations).map_err(explain)?;
                    properties.push((field.name, value));
                }
                None if field.required => violations.missing(field.name),
                None => {}
            }
        }
        violations.check()?;
        let (route, key) = match self.target {
            Target::Deployment => (Route::Partition(PartitionId::DEPLOYMENT), Key::NONE),
            Target::Any => (Route::RoundRobin, Key::NONE),
            Target::Key => (Route::Key(input.key), input.key),
        };
        Ok(input.raw(route, key, from_properties(&properties)))
    }

    /// Writes the fields of a response from the reply's record.
    pub(super) fn write(
        fields: &'static [Field],
        reply: &Reply,
        out: &mut Object<'_>,
    ) -> Result<(), DecodeError> {
        let mut record = Reader::new(&reply.value);
        let mut properties = Vec::new();
        for _ in 0..record.map()? {
            properties.push((record.str()?, record.raw()?));
        }
        for Field { name, of, added, .. } in fields {
            if *added && !out.older_names() {
                continue;
            }
            let Some((_, value)) = properties.iter().find(|(property, _)| property == name) else {
                out.raw(name, "null");
                continue;
            };
            let mut reader = Reader::new(value);
            match (reader.kind()?, of) {
                (Kind::Int, _) if name.ends_with("Key") => out.key(name, reader.int()?),
                (_, Type::NullIfEmpty) => out.string_or_null(name, reader.str()?),
                _ => out.msgpack(name, value)?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::json::{Style, object};
    use super::*;
    use crate::call::Caller;
    use beegate_config::Config;
    use beegate_model::{ClusterView, Frontend, ValueType};

    const FIELDS: &[Field] = &[
        required("name", Type::String),
        required("types", Type::LowerCaseConstants),
        optional("retries", Type::Number),
        optional("tag", Type::NullIfEmpty),
    ];
    const PLAIN: Plain = Plain {
        fixed: &[("scope", "TENANT")],
        fields: FIELDS,
        ..Plain::new(CommandKind::CreateGlobalListener, Target::Any)
    };

    fn translate(body: &str) -> Result<Command, Problem> {
        PLAIN.translate(&Input {
            kind: PLAIN.kind,
            key: Key(5),
            path: &[("tenantId", "a".to_owned()), ("someKey", "5".to_owned())],
            body: body.as_bytes(),
            parts: &[],
            caller: &Caller::anonymous(Frontend::Rest, false),
            cluster: &ClusterView::default(),
            id_pattern: &Config::defaults().rest.id_pattern,
            is_exact: false,
            is_own_tool: false,
            unknown: Default::default(),
        })
    }

    #[test]
    fn fields_and_path_become_properties_and_the_response_shows_them() {
        let command = translate(r#"{"types":["T"],"name":"n","tag":"","x":1}"#).unwrap();
        let expected = b"\x86\xa8tenantId\xa1a\xa7someKey\x05\xa5scope\xa6TENANT\xa4name\xa1n\
                         \xa5types\x91\xa1t\xa3tag\xa0";
        assert_eq!(command.value, expected[..]);
        let reply = Reply {
            partition: PartitionId(1),
            key: Key(1),
            value_type: ValueType::GlobalListener,
            intent: 1,
            value: command.value,
        };
        let out = object(0, Style::PLAIN, |out| Plain::write(FIELDS, &reply, out)).unwrap();
        assert_eq!(out, br#"{"name":"n","types":["t"],"retries":null,"tag":null}"#);
    }

    #[test]
    fn missing_fields_are_named() {
        let missing = Problem::invalid("No name provided. No types provided.");
        for body in ["{}", r#"{"name":null,"types":null}"#, r#"{"name":" ","types":[]}"#] {
            assert_eq!(translate(body).unwrap_err(), missing);
        }
        let body = r#"{"name":"n","types":["t"],"retries":"many"}"#;
        let explanation = "'retries' must be an integer of at most 32 bits";
        assert_eq!(translate(body).unwrap_err(), Problem::from(Unreadable).explained(explanation));
    }
}
