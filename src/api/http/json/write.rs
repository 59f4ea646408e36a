//! Writes response bodies field by field. MsgPack documents are transcoded directly into them.

use bytes::Bytes;

use beegate_config::KeyForm;
use beegate_model::Release;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::{msgpack_to_json, write_json};

/// The client-dependent format of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::http) struct Style {
    /// The JSON type of keys (rest-v2 §2).
    pub(in crate::http) keys: KeyForm,
    /// The fields that the client can parse.
    pub(in crate::http) fields: Fields,
}

/// A set of response fields. Some clients fail on unknown fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::http) enum Fields {
    /// All fields, also under their older names.
    All,
    /// The fields for an official SDK of this release, which is 8.8 or later: no older names.
    Sdk(Release),
    /// The fields for a generated Go client, which does not name its release. Camunda's Go SDK for
    /// 8.10 is one, and refuses unknown fields.
    GeneratedGo,
    /// The fields of 8.6.0.
    Of8_6_0,
    /// The fields of 8.6.0, with a job's `key` renamed to `jobKey`.
    Of8_6_1,
    /// The fields of 8.8, which also uses `jobKey`.
    Of8_8,
}

impl Style {
    /// For documents that have neither keys nor fields newer than 8.6.
    pub(in crate::http) const PLAIN: Self = Self { keys: KeyForm::Number, fields: Fields::All };

    /// The release of the client's API, if it is an official SDK of 8.8 or later.
    pub(in crate::http) fn sdk_release(self) -> Option<Release> {
        match self.fields {
            Fields::Sdk(release) => Some(release),
            // One that reads keys as numbers was generated from the API of 8.6.
            Fields::GeneratedGo if self.keys == KeyForm::String => Some(Release::V8_10),
            _ => None,
        }
    }
}

/// An object being written.
pub(in crate::http) struct Object<'a> {
    out: &'a mut Vec<u8>,
    style: Style,
    empty: bool,
}

/// An array being written.
pub(in crate::http) struct Array<'a> {
    out: &'a mut Vec<u8>,
    style: Style,
    empty: bool,
}

/// Writes one object in this style. `msgpack_bytes` estimates how much MsgPack it converts, so that
/// a large result is not copied as it grows.
pub(in crate::http) fn object(
    msgpack_bytes: usize,
    style: Style,
    fields: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
) -> Result<Vec<u8>, DecodeError> {
    let mut out = Vec::with_capacity(384 + msgpack_bytes + msgpack_bytes / 2);
    write_object(&mut out, style, fields)?;
    Ok(out)
}

/// Writes an object without keys and MsgPack values, which cannot fail.
pub(in crate::http) fn plain_object(fields: impl FnOnce(&mut Object<'_>)) -> String {
    let mut out = vec![b'{'];
    fields(&mut Object { out: &mut out, style: Style::PLAIN, empty: true });
    out.push(b'}');
    String::from_utf8(out).expect("only UTF-8 is written")
}

fn write_object(
    out: &mut Vec<u8>,
    style: Style,
    fields: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    out.push(b'{');
    fields(&mut Object { out, style, empty: true })?;
    out.push(b'}');
    Ok(())
}

/// For each byte, whether a string must escape it. A lookup is cheaper than three comparisons.
static NEEDS_ESCAPE: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0;
    while byte < table.len() {
        table[byte] = matches!(byte as u8, ..b' ' | b'"' | b'\\');
        byte += 1;
    }
    table
};

fn write_string(out: &mut Vec<u8>, value: &str) {
    let mut needs_escapes = false;
    for byte in value.bytes() {
        needs_escapes |= NEEDS_ESCAPE[usize::from(byte)];
    }
    out.push(b'"');
    if needs_escapes {
        write_escaped(out, value);
    } else {
        out.extend_from_slice(value.as_bytes());
    }
    out.push(b'"');
}

#[cold]
fn write_escaped(out: &mut Vec<u8>, value: &str) {
    let mut rest = value.as_bytes();
    while let Some(at) = rest.iter().position(|byte| NEEDS_ESCAPE[usize::from(*byte)]) {
        out.extend_from_slice(&rest[..at]);
        match rest[at] {
            quoted @ (b'"' | b'\\') => out.extend([b'\\', quoted]),
            b'\n' => out.extend(b"\\n"),
            b'\r' => out.extend(b"\\r"),
            b'\t' => out.extend(b"\\t"),
            control => out.extend(format!("\\u{control:04X}").bytes()),
        }
        rest = &rest[at + 1..];
    }
    out.extend_from_slice(rest);
}

// Inlined, it would repeat `itoa` for every field.
#[inline(never)]
fn write_int(out: &mut Vec<u8>, value: i64) {
    out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
}

fn separate(out: &mut Vec<u8>, empty: &mut bool) {
    if !std::mem::replace(empty, false) {
        out.push(b',');
    }
}

// The common fields are inlined, so that their constant names are written without calling `memcpy`.
impl Object<'_> {
    #[inline(always)]
    fn name(&mut self, name: &'static str) {
        if self.empty {
            self.empty = false;
            self.out.push(b'"');
        } else {
            self.out.extend_from_slice(b",\"");
        }
        // Names are constants and need no escaping.
        self.out.extend_from_slice(name.as_bytes());
        self.out.extend_from_slice(b"\":");
    }

    /// A string.
    #[inline(always)]
    pub(in crate::http) fn string(&mut self, name: &'static str, value: &str) {
        self.name(name);
        write_string(self.out, value);
    }

    /// An integer.
    #[inline(always)]
    pub(in crate::http) fn int(&mut self, name: &'static str, value: impl Into<i64>) {
        self.name(name);
        write_int(self.out, value.into());
    }

    /// Whether fields that 8.6 does not have are omitted.
    pub(in crate::http) fn is_exact(&self) -> bool {
        matches!(self.style.fields, Fields::Of8_6_0 | Fields::Of8_6_1)
    }

    /// Whether the client gets the fields of 8.9 and later.
    pub(in crate::http) fn all(&self) -> bool {
        matches!(self.style.fields, Fields::All | Fields::Sdk(_) | Fields::GeneratedGo)
    }

    /// Whether a field that has been renamed is also written under its older name.
    pub(in crate::http) fn older_names(&self) -> bool {
        self.style.sdk_release().is_none()
    }

    /// Whether the response includes the empty fields that clients of 8.9 and later require. A
    /// client that wants string keys is newer than 8.6.
    pub(in crate::http) fn complete(&self) -> bool {
        self.all() && self.style.keys == KeyForm::String
    }

    /// A string, or `null` if it is empty.
    #[inline(always)]
    pub(in crate::http) fn string_or_null(&mut self, name: &'static str, value: &str) {
        self.name(name);
        match value {
            "" => self.out.extend_from_slice(b"null"),
            value => write_string(self.out, value),
        }
    }

    /// A string that is empty in 8.6 and `null` in later versions, which use string keys.
    pub(in crate::http) fn string_or_empty(&mut self, name: &'static str, value: &str) {
        match self.style.keys {
            KeyForm::Number => self.string(name, value),
            KeyForm::String => self.string_or_null(name, value),
        }
    }

    /// A key, or `null` if there is none.
    #[inline(always)]
    pub(in crate::http) fn key_or_null(&mut self, name: &'static str, value: Option<i64>) {
        self.name(name);
        match value.filter(|key| *key >= 0) {
            Some(key) => self.key_value(key),
            None => self.out.extend_from_slice(b"null"),
        }
    }

    /// An entity key, in the type that the client wants (rest-v2 §2).
    #[inline(always)]
    pub(in crate::http) fn key(&mut self, name: &'static str, value: i64) {
        self.name(name);
        self.key_value(value);
    }

    #[inline(always)]
    fn key_value(&mut self, value: i64) {
        match self.style.keys {
            KeyForm::Number => write_int(self.out, value),
            KeyForm::String => {
                self.out.push(b'"');
                write_int(self.out, value);
                self.out.push(b'"');
            }
        }
    }

    /// A key field that 8.6 does not have; omitted for strict clients.
    pub(in crate::http) fn newer_key(&mut self, name: &'static str, value: i64) {
        if !self.is_exact() {
            self.key(name, value);
        }
    }

    /// A job's key, under each name that the client can parse.
    pub(in crate::http) fn job_key(&mut self, value: i64) {
        if self.style.fields == Fields::Of8_6_0 || (self.all() && self.older_names()) {
            self.key("key", value);
        }
        if self.style.fields != Fields::Of8_6_0 {
            self.key("jobKey", value);
        }
    }

    /// A job's lease token, which is empty without a lease. The pre-releases of 8.10 call it
    /// `leaseToken`. The API makes it a required field, which is `null` without a lease. Go
    /// clients do not require it, and refuse the name that they were not generated with.
    pub(in crate::http) fn lease_token(&mut self, token: &str) {
        let required = self.complete() && self.style.fields != Fields::GeneratedGo;
        if required || !token.is_empty() {
            self.string_or_null("jobLeaseToken", token);
        }
        if required && self.older_names() {
            self.string_or_null("leaseToken", token);
        }
    }

    /// A string field that 8.6 does not have; omitted for strict clients.
    #[inline(always)]
    pub(in crate::http) fn newer_string(&mut self, name: &'static str, value: &str) {
        if !self.is_exact() {
            self.string(name, value);
        }
    }

    /// An array of strings.
    #[inline(always)]
    pub(in crate::http) fn strings(&mut self, name: &'static str, values: &[String]) {
        self.name(name);
        self.out.push(b'[');
        let mut empty = true;
        for value in values {
            separate(self.out, &mut empty);
            write_string(self.out, value);
        }
        self.out.push(b']');
    }

    /// Raw JSON, which must be a single value.
    #[inline(always)]
    pub(in crate::http) fn raw(&mut self, name: &'static str, json: &str) {
        self.name(name);
        self.out.extend_from_slice(json.as_bytes());
    }

    /// Raw JSON under a name that the client chose.
    pub(in crate::http) fn custom(&mut self, name: &str, json: &str) {
        separate(self.out, &mut self.empty);
        write_string(self.out, name);
        self.out.push(b':');
        self.out.extend_from_slice(json.as_bytes());
    }

    /// A boolean.
    pub(in crate::http) fn bool(&mut self, name: &'static str, value: bool) {
        self.raw(name, if value { "true" } else { "false" });
    }

    /// A MsgPack value as JSON.
    #[inline(always)]
    pub(in crate::http) fn msgpack(
        &mut self,
        name: &'static str,
        value: &Bytes,
    ) -> Result<(), DecodeError> {
        self.name(name);
        write_json(value, self.out)
    }

    /// A MsgPack value as a string that contains its JSON.
    pub(in crate::http) fn msgpack_string(
        &mut self,
        name: &'static str,
        value: &Bytes,
    ) -> Result<(), DecodeError> {
        self.string(name, &msgpack_to_json(value)?);
        Ok(())
    }

    /// An object.
    pub(in crate::http) fn object(
        &mut self,
        name: &'static str,
        fields: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        self.name(name);
        write_object(self.out, self.style, fields)
    }

    /// An array.
    pub(in crate::http) fn array(
        &mut self,
        name: &'static str,
        elements: impl FnOnce(&mut Array<'_>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        self.name(name);
        self.out.push(b'[');
        elements(&mut Array { out: self.out, style: self.style, empty: true })?;
        self.out.push(b']');
        Ok(())
    }
}

impl Array<'_> {
    /// Appends an object.
    pub(in crate::http) fn object(
        &mut self,
        fields: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        separate(self.out, &mut self.empty);
        write_object(self.out, self.style, fields)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nests_and_separates() {
        let out = object(0, Style::PLAIN, |o| {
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
        assert_eq!(
            String::from_utf8(out).unwrap(),
            format!("{expected}{}", r#""f":{"k":[1,null]},"g":"\"v\""}"#)
        );
    }

    #[test]
    fn custom_names_are_escaped() {
        let fields = |o: &mut Object<'_>| {
            o.custom("a\":1,\"b", "2");
            Ok(())
        };
        let out = object(0, Style::PLAIN, fields).expect("well-formed");
        assert_eq!(String::from_utf8(out).unwrap(), r#"{"a\":1,\"b":2}"#);
    }

    #[test]
    fn keys_have_the_wanted_form_at_every_depth() {
        let written = |keys| {
            let out = object(0, Style { keys, fields: Fields::All }, |o| {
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
            String::from_utf8(out).unwrap()
        };
        let number = r#"{"k":9007199254740992,"i":5,"a":[{"k":-1}]}"#;
        assert_eq!(written(KeyForm::Number), number);
        let string = r#"{"k":"9007199254740992","i":5,"a":[{"k":"-1"}]}"#;
        assert_eq!(written(KeyForm::String), string);
    }

    #[test]
    fn a_broken_document_is_an_error() {
        let written = object(0, Style::PLAIN, |o| o.msgpack("f", &Bytes::from_static(&[0x81])));
        assert!(written.is_err());
    }
}
