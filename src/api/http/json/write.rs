//! Writes response bodies member by member; MsgPack documents are transcoded into them directly.

use std::fmt::Write;

use bytes::Bytes;

use beegate_config::KeyForm;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::append_json;

/// What an answer depends on besides its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::http) struct Style {
    /// How keys stand in it (rest-v2 §2).
    pub(in crate::http) keys: KeyForm,
    /// Which members the client can read.
    pub(in crate::http) members: Members,
}

/// Some clients fail on members that they do not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::http) enum Members {
    /// All there are.
    All,
    /// Those of 8.6.0.
    Of8_6_0,
    /// The same, but a job's `key` is called `jobKey`.
    Of8_6_1,
    /// Those of 8.8, where it is called so, too.
    Of8_8,
}

impl Style {
    /// For documents that have neither keys nor newer members.
    pub(in crate::http) const PLAIN: Self = Self { keys: KeyForm::Number, members: Members::All };
}

/// An object being written.
pub(in crate::http) struct Object<'a> {
    out: &'a mut String,
    style: Style,
    empty: bool,
}

/// An array being written.
pub(in crate::http) struct Array<'a> {
    out: &'a mut String,
    style: Style,
    empty: bool,
}

/// Appends one object to `out`, all of it in this style.
pub(in crate::http) fn object(
    out: &mut String,
    style: Style,
    members: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    out.push('{');
    members(&mut Object { out, style, empty: true })?;
    out.push('}');
    Ok(())
}

fn text(out: &mut String, value: &str) {
    out.push('"');
    let mut rest = value;
    while let Some(at) = rest.bytes().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\')) {
        let (plain, special) = rest.split_at(at);
        out.push_str(plain);
        let (byte, after) = special.split_at(1);
        match byte {
            "\"" => out.push_str("\\\""),
            "\\" => out.push_str("\\\\"),
            "\n" => out.push_str("\\n"),
            "\r" => out.push_str("\\r"),
            "\t" => out.push_str("\\t"),
            control => {
                let code = control.bytes().next().unwrap_or_default();
                write!(out, "\\u{code:04X}").expect("a string takes everything");
            }
        }
        rest = after;
    }
    out.push_str(rest);
    out.push('"');
}

fn separate(out: &mut String, empty: &mut bool) {
    if !std::mem::replace(empty, false) {
        out.push(',');
    }
}

impl Object<'_> {
    fn name(&mut self, name: &'static str) {
        separate(self.out, &mut self.empty);
        // Names are our own, and need no escapes.
        self.out.push('"');
        self.out.push_str(name);
        self.out.push_str("\":");
    }

    /// Text.
    pub(in crate::http) fn string(&mut self, name: &'static str, value: &str) {
        self.name(name);
        text(self.out, value);
    }

    /// An integer.
    pub(in crate::http) fn int(&mut self, name: &'static str, value: impl Into<i64>) {
        self.name(name);
        self.out.push_str(itoa::Buffer::new().format(value.into()));
    }

    /// Whether members that 8.6 does not have are left out.
    pub(in crate::http) fn exact(&self) -> bool {
        matches!(self.style.members, Members::Of8_6_0 | Members::Of8_6_1)
    }

    /// Whether the client reads whatever members there are.
    pub(in crate::http) fn all(&self) -> bool {
        self.style.members == Members::All
    }

    /// Whether the answer has all members that clients of 8.9 and later demand, also those without a value.
    /// Whoever wants keys as strings is newer than 8.6.
    pub(in crate::http) fn complete(&self) -> bool {
        self.all() && self.style.keys == KeyForm::String
    }

    /// Text, or `null` where it is empty.
    pub(in crate::http) fn string_or_null(&mut self, name: &'static str, value: &str) {
        match value {
            "" => self.raw(name, "null"),
            value => self.string(name, value),
        }
    }

    /// Text that 8.6 leaves empty where later versions have `null`; those write keys as strings.
    pub(in crate::http) fn string_or_empty(&mut self, name: &'static str, value: &str) {
        match self.style.keys {
            KeyForm::Number => self.string(name, value),
            KeyForm::String => self.string_or_null(name, value),
        }
    }

    /// A key, or `null` where there is none.
    pub(in crate::http) fn key_or_null(&mut self, name: &'static str, value: Option<i64>) {
        match value.filter(|key| *key >= 0) {
            Some(key) => self.key(name, key),
            None => self.raw(name, "null"),
        }
    }

    /// The key of an entity, in the form the client wants (rest-v2 §2).
    pub(in crate::http) fn key(&mut self, name: &'static str, value: i64) {
        match self.style.keys {
            KeyForm::Number => self.int(name, value),
            KeyForm::String => self.string(name, itoa::Buffer::new().format(value)),
        }
    }

    /// A key under the name that newer versions have for it, unless they break the client.
    pub(in crate::http) fn newer_key(&mut self, name: &'static str, value: i64) {
        if !self.exact() {
            self.key(name, value);
        }
    }

    /// A job's key, under each name that the client can read.
    pub(in crate::http) fn job_key(&mut self, value: i64) {
        if matches!(self.style.members, Members::All | Members::Of8_6_0) {
            self.key("key", value);
        }
        if self.style.members != Members::Of8_6_0 {
            self.key("jobKey", value);
        }
    }

    /// Text that newer versions have and clients of 8.6 ignore.
    pub(in crate::http) fn newer_text(&mut self, name: &'static str, value: &str) {
        if !self.exact() {
            self.string(name, value);
        }
    }

    /// Texts.
    pub(in crate::http) fn strings(&mut self, name: &'static str, values: &[String]) {
        self.name(name);
        self.out.push('[');
        let mut empty = true;
        for value in values {
            separate(self.out, &mut empty);
            text(self.out, value);
        }
        self.out.push(']');
    }

    /// JSON that is known to be one value.
    pub(in crate::http) fn raw(&mut self, name: &'static str, json: &str) {
        self.name(name);
        self.out.push_str(json);
    }

    /// The same under a name that a client chose.
    pub(in crate::http) fn custom(&mut self, name: &str, json: &str) {
        separate(self.out, &mut self.empty);
        text(self.out, name);
        self.out.push(':');
        self.out.push_str(json);
    }

    /// A boolean.
    pub(in crate::http) fn bool(&mut self, name: &'static str, value: bool) {
        self.name(name);
        self.out.push_str(if value { "true" } else { "false" });
    }

    /// A MsgPack value as JSON.
    pub(in crate::http) fn msgpack(
        &mut self,
        name: &'static str,
        value: &Bytes,
    ) -> Result<(), DecodeError> {
        self.name(name);
        append_json(value, self.out)
    }

    /// A MsgPack value as text that holds its JSON.
    pub(in crate::http) fn msgpack_string(
        &mut self,
        name: &'static str,
        value: &Bytes,
    ) -> Result<(), DecodeError> {
        let mut json = String::new();
        append_json(value, &mut json)?;
        self.string(name, &json);
        Ok(())
    }

    /// An object.
    pub(in crate::http) fn object(
        &mut self,
        name: &'static str,
        members: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        self.name(name);
        object(self.out, self.style, members)
    }

    /// An array.
    pub(in crate::http) fn array(
        &mut self,
        name: &'static str,
        elements: impl FnOnce(&mut Array<'_>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        self.name(name);
        self.out.push('[');
        elements(&mut Array { out: self.out, style: self.style, empty: true })?;
        self.out.push(']');
        Ok(())
    }
}

impl Array<'_> {
    /// Appends an object.
    pub(in crate::http) fn object(
        &mut self,
        members: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        separate(self.out, &mut self.empty);
        object(self.out, self.style, members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nests_and_separates() {
        let mut out = String::new();
        object(&mut out, Style::PLAIN, |o| {
            o.string("a", "x\"\u{1}");
            o.int("b", -5);
            o.bool("c", true);
            o.array("d", |items| {
                items.object(|_| Ok(()))?;
                items.object(|o| o.object("e", |_| Ok(())))
            })?;
            o.msgpack("f", &Bytes::from_static(&[0x81, 0xa1, b'k', 0x92, 0x01, 0xc0]))?;
            o.msgpack_string("g", &Bytes::from_static(&[0xa1, b'v']))
        })
        .expect("well-formed");
        let expected = r#"{"a":"x\"\u0001","b":-5,"c":true,"d":[{},{"e":{}}],"#;
        assert_eq!(out, format!("{expected}{}", r#""f":{"k":[1,null]},"g":"\"v\""}"#));
    }

    #[test]
    fn a_name_of_a_client_is_escaped() {
        let mut out = String::new();
        let members = |o: &mut Object<'_>| {
            o.custom("a\":1,\"b", "2");
            Ok(())
        };
        object(&mut out, Style::PLAIN, members).expect("well-formed");
        assert_eq!(out, r#"{"a\":1,\"b":2}"#);
    }

    #[test]
    fn keys_have_the_wanted_form_at_every_depth() {
        let written = |keys| {
            let mut out = String::new();
            object(&mut out, Style { keys, members: Members::All }, |o| {
                o.key("k", 1 << 53);
                o.int("i", 5);
                o.array("a", |items| {
                    items.object(|o| {
                        o.key("k", -1);
                        Ok(())
                    })
                })
            })
            .expect("well-formed");
            out
        };
        let number = r#"{"k":9007199254740992,"i":5,"a":[{"k":-1}]}"#;
        assert_eq!(written(KeyForm::Number), number);
        let string = r#"{"k":"9007199254740992","i":5,"a":[{"k":"-1"}]}"#;
        assert_eq!(written(KeyForm::String), string);
    }

    #[test]
    fn a_broken_document_is_an_error() {
        let mut out = String::new();
        let written =
            object(&mut out, Style::PLAIN, |o| o.msgpack("f", &Bytes::from_static(&[0x81])));
        assert!(written.is_err());
    }
}
