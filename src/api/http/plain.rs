//! Endpoints whose request is the command's record, member by member. Most of what only newer brokers
//! can do is of this kind; the table in [`v2`](super::v2) has a row for each.

use actix_web::http::StatusCode;
use bytes::Bytes;

use super::input::Input;
use super::json::{FromJson, Object, Variables, document, for_each_field};
use super::problem::{Problem, Violations};
use crate::call::is_blank;
use beegate_model::{Command, CommandKind, Key, PartitionId, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::{Binary, property_bytes, with_properties};

/// What such an endpoint does.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plain {
    /// The command it sends.
    pub(super) kind: CommandKind,
    /// Where to.
    pub(super) to: To,
    /// Properties that the endpoint stands for.
    pub(super) fixed: &'static [(&'static str, &'static str)],
    /// Members of its body. What the path names is a property, too.
    pub(super) members: &'static [Member],
    /// Its answer; 204 if it has none.
    pub(super) response: Option<(StatusCode, &'static [Member])>,
}

/// The partition that takes a command.
#[derive(Clone, Copy, Debug)]
pub(super) enum To {
    /// That of deployments, which tells the others.
    First,
    /// Any.
    Any,
    /// That of the key in the path.
    Key,
}

/// A member of a request or an answer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Member {
    name: &'static str,
    /// What it is called in the record.
    property: &'static str,
    of: Type,
    needed: bool,
}

/// What a member holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum Type {
    Text,
    Number,
    Flag,
    Texts,
    /// An object that becomes a document.
    Variables,
    /// Anything, sent as the bytes of its MsgPack.
    Value,
}

impl Member {
    /// A member that must be there.
    pub(super) const fn needed(name: &'static str, of: Type) -> Self {
        Self { name, property: name, of, needed: true }
    }

    /// A member that may be there.
    pub(super) const fn optional(name: &'static str, of: Type) -> Self {
        Self { name, property: name, of, needed: false }
    }

    /// The same, called otherwise in the record.
    pub(super) const fn stored_as(self, property: &'static str) -> Self {
        Self { property, ..self }
    }

    /// Names and ids have to say something.
    fn is_blank(&self, json: &str) -> bool {
        matches!(self.of, Type::Text) && is_blank(json.trim_matches('"'))
    }

    fn value(&self, text: &str) -> Result<Bytes, Problem> {
        Ok(match self.of {
            Type::Text => property_bytes(&String::from_json(text)?),
            Type::Number => property_bytes(&i32::from_json(text)?),
            Type::Flag => property_bytes(&bool::from_json(text)?),
            Type::Texts => property_bytes(&Vec::<String>::from_json(text)?),
            Type::Variables => property_bytes(&document(Some(Variables::from_json(text)?))?),
            Type::Value => property_bytes(&Binary(json_to_msgpack(text, JsonDialect::Strict)?)),
        })
    }
}

impl Plain {
    /// The command of a request.
    pub(super) fn translate(&self, input: &Input<'_>) -> Result<Command, Problem> {
        let mut properties = Vec::new();
        for (name, text) in input.path {
            let value = match name.ends_with("Key") {
                true => property_bytes(&input.key.0),
                false => property_bytes(text),
            };
            properties.push((*name, value));
        }
        for (name, text) in self.fixed {
            properties.push((*name, property_bytes(&(*text).to_owned())));
        }
        let mut given = vec![None; self.members.len()];
        if !self.members.is_empty() {
            for_each_field(input.object()?, |name, text| {
                let place = self.members.iter().position(|member| member.name == name);
                if let Some(given) = place.and_then(|place| given.get_mut(place)) {
                    *given = (text != "null").then_some(text);
                }
                Ok(())
            })?;
        }
        let mut violations = Violations::default();
        for (member, text) in self.members.iter().zip(given) {
            match text {
                Some(text) if !(member.needed && member.is_blank(text)) => {
                    properties.push((member.property, member.value(text)?));
                }
                _ if member.needed => violations.missing(member.name),
                _ => {}
            }
        }
        violations.check()?;
        let record = with_properties(&Bytes::new(), &properties)?;
        let (route, key) = match self.to {
            To::First => (Route::Partition(PartitionId::DEPLOYMENT), Key::NONE),
            To::Any => (Route::RoundRobin, Key::NONE),
            To::Key => (Route::Key(input.key), input.key),
        };
        Ok(input.raw(route, key, record))
    }

    /// Writes the members of its answer; the record of the reply has them all.
    pub(super) fn write(
        answer: &'static [Member],
        reply: &Reply,
        out: &mut Object<'_>,
    ) -> Result<(), DecodeError> {
        let mut record = Reader::new(&reply.value);
        let mut properties = Vec::new();
        for _ in 0..record.map()? {
            properties.push((record.str()?, record.raw()?));
        }
        for Member { name, property, .. } in answer {
            let Some((_, value)) = properties.iter().find(|(name, _)| name == property) else {
                out.raw(name, "null");
                continue;
            };
            let mut read = Reader::new(value);
            match read.kind()? {
                Kind::Int if name.ends_with("Key") => out.key(name, read.int()?),
                Kind::Bin => out.msgpack(name, &read.bin()?)?,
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
    use beegate_model::{ClusterView, Frontend, ValueType};

    const MEMBERS: &[Member] = &[
        Member::needed("name", Type::Text),
        Member::needed("value", Type::Value),
        Member::optional("retries", Type::Number),
        Member::optional("result", Type::Flag).stored_as("done"),
    ];
    const PLAIN: Plain = Plain {
        kind: CommandKind::CreateClusterVariable,
        to: To::Any,
        fixed: &[("scope", "TENANT")],
        members: MEMBERS,
        response: Some((StatusCode::OK, MEMBERS)),
    };

    fn translated(body: &str) -> Result<Command, Problem> {
        let (caller, cluster) = (Caller::anonymous(Frontend::Rest, false), ClusterView::default());
        PLAIN.translate(&Input {
            kind: PLAIN.kind,
            key: Key(5),
            path: &[("tenantId", "a".to_owned()), ("someKey", "5".to_owned())],
            body: body.as_bytes(),
            parts: &[],
            caller: &caller,
            cluster: &cluster,
            exact: false,
        })
    }

    #[test]
    fn members_and_path_become_properties_and_an_answer_shows_them() {
        let command = translated(r#"{"value":{"a":[1]},"name":"n","result":true,"x":1}"#).unwrap();
        let expected = b"\x86\xa8tenantId\xa1a\xa7someKey\x05\xa5scope\xa6TENANT\xa4name\xa1n\
                         \xa5value\xc4\x05\x81\xa1a\x91\x01\xa4done\xc3";
        assert_eq!(command.value, expected[..]);
        let reply = Reply {
            partition: PartitionId(1),
            key: Key(1),
            value_type: ValueType::ClusterVariable,
            intent: 1,
            value: command.value,
        };
        let mut out = String::new();
        object(&mut out, Style::PLAIN, |out| Plain::write(MEMBERS, &reply, out)).unwrap();
        assert_eq!(out, r#"{"name":"n","value":{"a":[1]},"retries":null,"result":true}"#);
    }

    #[test]
    fn what_is_missing_is_named() {
        let missing = Problem::invalid("No name provided. No value provided.");
        assert_eq!(translated("{}").unwrap_err(), missing);
        assert_eq!(translated(r#"{"name":null,"value":null}"#).unwrap_err(), missing);
        let blank = Problem::invalid("No name provided.");
        assert_eq!(translated(r#"{"name":" ","value":""}"#).unwrap_err(), blank);
        let text = r#"{"name":"n","value":1,"retries":"many"}"#;
        assert_eq!(translated(text).unwrap_err(), super::super::json::Unreadable.into());
    }
}
