//! Payloads for taps: the records of a command and its reply as JSON, truncated to a readable
//! length.

use bytes::Bytes;

use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::append_json;
use beegate_wire::msgpack::{Kind, Reader};

/// Maximum length of a rendered record, in bytes.
const RENDERED_MAX: usize = 1024;
/// Larger records are not decoded; only their size is reported.
const RECORD_MAX: usize = 64 * 1024;

/// The records of a call. Cheap to create, because the JSON is rendered on demand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload {
    request: Bytes,
    reply: Option<Bytes>,
}

impl Payload {
    /// The payload of a call whose command has this record.
    pub fn new(request: Bytes) -> Self {
        Self { request, reply: None }
    }

    /// Adds the reply's record.
    pub fn with_response(&mut self, reply: Bytes) {
        self.reply = Some(reply);
    }

    /// The command's record.
    pub fn request(&self) -> String {
        render(&self.request)
    }

    /// The reply's record, if there is one.
    pub fn reply(&self) -> Option<String> {
        self.reply.as_ref().map(render)
    }
}

fn render(record: &Bytes) -> String {
    let length = record.len();
    if length > RECORD_MAX {
        return format!("({length} bytes)");
    }
    let mut json = String::new();
    if let Err(error) = append_record(record, &mut json) {
        return format!("({length} bytes, not readable: {error})");
    }
    if json.len() > RENDERED_MAX {
        let end = (0..=RENDERED_MAX).rev().find(|end| json.is_char_boundary(*end)).unwrap_or(0);
        json.truncate(end);
        json.push('…');
    }
    json
}

/// Records embed variables as MsgPack documents in binary values; these are rendered as JSON too.
fn append_record(record: &Bytes, out: &mut String) -> Result<(), DecodeError> {
    let mut reader = Reader::new(record);
    if reader.kind()? != Kind::Map {
        return append_json(record, out);
    }
    out.push('{');
    for index in 0..reader.map()? {
        if index > 0 {
            out.push(',');
        }
        append_json(&reader.raw()?, out)?;
        out.push(':');
        if reader.kind()? == Kind::Bin {
            let document = reader.bin()?;
            let before = out.len();
            if document.is_empty() || append_json(&document, out).is_err() {
                out.truncate(before);
                out.push_str("null");
            }
        } else {
            append_json(&reader.raw()?, out)?;
        }
        if out.len() > 2 * RENDERED_MAX {
            break;
        }
    }
    out.push('}');
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_rendered_as_documents() {
        // {"variables": bin {"x": 1}, "n": 2}
        let record = Bytes::from_static(b"\x82\xa9variables\xc4\x04\x81\xa1x\x01\xa1n\x02");
        assert_eq!(Payload::new(record).request(), r#"{"variables":{"x":1},"n":2}"#);
    }

    #[test]
    fn long_and_malformed_records_are_summarised() {
        let mut long = b"\x81\xa1t\xda\x07\xd0".to_vec();
        long.extend_from_slice("ä".repeat(1000).as_bytes());
        let rendered = Payload::new(long.into()).request();
        assert!(
            rendered.len() <= RENDERED_MAX + 3 && rendered.ends_with('…'),
            "{}",
            rendered.len()
        );
        let huge = Payload::new(vec![0; RECORD_MAX + 1].into()).request();
        assert_eq!(huge, "(65537 bytes)");
        let mut broken = Payload::new(Bytes::from_static(b"\x81"));
        assert!(broken.request().starts_with("(1 bytes, not readable"));
        assert_eq!(broken.reply(), None);
        broken.with_response(Bytes::from_static(b"\x80"));
        assert_eq!(broken.reply().as_deref(), Some("{}"));
    }
}
