//! Document metadata.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::super::json::{FromJson, Object, Unreadable, for_each_field, request};
use super::super::problem::{Problem, Violations};
use beegate_model::{JavaTime, Millis};

request! {
    struct LinkRequest<'a> {
        /// Date and time with offset, in the future.
        expires_at: String = "expiresAt", Format("date-time");
        /// Milliseconds; replaces expiresAt in 8.7.
        time_to_live: i64 = "timeToLive", Min(1);
    }
}

/// The metadata of a document (rest-v2 §5.7).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Metadata {
    pub(super) content_type: Option<String>,
    pub(super) file_name: Option<String>,
    pub(super) expires_at: Option<Expiry>,
    /// Other fields as raw JSON, in the client's order.
    more: Vec<(String, String)>,
}

/// When a document expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Expiry {
    at_ms: i64,
    /// In the JVM's format.
    text: String,
}

/// Metadata as the client sent it.
#[derive(Debug, Default)]
pub(super) struct ClientMetadata {
    metadata: Metadata,
    expires_at: Option<String>,
}

impl<'a> FromJson<'a> for ClientMetadata {
    fn schema() -> serde_json::Value {
        let text = String::schema();
        let known = serde_json::json!({"contentType": text, "fileName": text, "expiresAt": text});
        serde_json::json!({"type": "object", "properties": known})
    }

    fn from_json(text: &'a str) -> Result<Self, Unreadable> {
        let mut given = Self::default();
        let mut more = Vec::new();
        for_each_field(text.as_bytes(), |name, value| {
            match name {
                "contentType" => given.metadata.content_type = FromJson::from_json(value)?,
                "fileName" => given.metadata.file_name = FromJson::from_json(value)?,
                "expiresAt" => given.expires_at = FromJson::from_json(value)?,
                // The size is measured; the client's value is ignored.
                "size" => {}
                other => more.push((other.to_owned(), value)),
            }
            Ok(())
        })?;
        // Of several fields with one name, the last counts.
        let mut seen = HashSet::new();
        for (name, value) in more.into_iter().rev() {
            if seen.insert(name.clone()) && value != "null" {
                given.metadata.more.push((name, value.to_owned()));
            }
        }
        given.metadata.more.reverse();
        Ok(given)
    }
}

impl ClientMetadata {
    /// Validates the metadata. Missing values default to those of the file's part.
    pub(super) fn check(
        self,
        file_name: Option<String>,
        content_type: Option<String>,
    ) -> Result<Metadata, Problem> {
        let Self { mut metadata, expires_at } = self;
        metadata.expires_at = expires_at.as_deref().map(Expiry::parse).transpose()?;
        let blank = |text: &Option<String>| text.as_deref().is_some_and(|t| t.trim().is_empty());
        let mut violations = Violations::default();
        if blank(&metadata.file_name) {
            violations.add("The file name must not be empty, if present");
        }
        if blank(&metadata.content_type) {
            violations.add("The content type must not be empty, if present");
        }
        violations.check()?;
        metadata.file_name = metadata.file_name.or(file_name);
        metadata.content_type = metadata.content_type.or(content_type);
        Ok(metadata)
    }
}

impl Metadata {
    pub(super) fn expired(&self, now: Millis) -> bool {
        self.expires_at.as_ref().is_some_and(|expiry| expiry.passed(now))
    }

    /// When the document expires, if it does.
    pub(super) fn expires(&self) -> Option<Millis> {
        self.expires_at.as_ref().map(|expiry| Millis(expiry.at_ms))
    }

    /// The total length of its strings, in bytes.
    pub(super) fn length(&self) -> usize {
        let text = |text: &Option<String>| text.as_ref().map_or(0, String::len);
        let more = self.more.iter().map(|(name, value)| name.len() + value.len());
        text(&self.content_type) + text(&self.file_name) + more.sum::<usize>()
    }

    /// Writes the fields, including `size`. As in Camunda, a document without a name has its id.
    pub(super) fn write(&self, o: &mut Object<'_>, id: &str, size: u64) {
        if let Some(text) = &self.content_type {
            o.string("contentType", text);
        } else if o.complete() {
            o.string("contentType", "application/octet-stream");
        }
        o.string("fileName", self.file_name.as_deref().unwrap_or(id));
        if let Some(expiry) = &self.expires_at {
            o.string("expiresAt", &expiry.text);
        }
        o.int("size", i64::try_from(size).unwrap_or(i64::MAX));
        for (name, value) in &self.more {
            o.custom(name, value);
        }
        if !o.complete() {
            return;
        }
        if self.expires_at.is_none() {
            o.raw("expiresAt", "null");
        }
        let rest = [
            ("processDefinitionId", "null"),
            ("processInstanceKey", "null"),
            ("customProperties", "{}"),
        ];
        for (name, nothing) in rest {
            if self.more.iter().all(|(given, _)| given != name) {
                o.raw(name, nothing);
            }
        }
    }
}

impl Expiry {
    /// Parses a date and time with an offset.
    pub(super) fn parse(text: &str) -> Result<Self, Problem> {
        let unreadable = || {
            let at = mismatch(text);
            Problem::bad_request(format!("Text '{text}' could not be parsed at index {at}"))
        };
        let time = JavaTime::parse(text).ok_or_else(unreadable)?;
        let JavaTime { local, offset, .. } = time;
        let formatted = match (local.second(), local.subsec_nanosecond()) {
            (0, 0) => local.strftime("%Y-%m-%dT%H:%M").to_string(),
            (_, 0) => local.strftime("%Y-%m-%dT%H:%M:%S").to_string(),
            (_, nanos) if nanos % 1_000_000 == 0 => {
                local.strftime("%Y-%m-%dT%H:%M:%S%.3f").to_string()
            }
            (_, nanos) if nanos % 1_000 == 0 => local.strftime("%Y-%m-%dT%H:%M:%S%.6f").to_string(),
            _ => local.strftime("%Y-%m-%dT%H:%M:%S%.9f").to_string(),
        };
        let zone = match offset.seconds() {
            0 => "Z".to_owned(),
            seconds => {
                let sign = if seconds < 0 { '-' } else { '+' };
                let minutes = seconds.abs() / 60;
                format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60)
            }
        };
        Ok(Self { at_ms: time.utc().millis().0, text: formatted + &zone })
    }

    pub(super) fn passed(&self, now: Millis) -> bool {
        self.at_ms <= now.0
    }
}

/// The index at which `text` stops being a date and time. Like the JVM, it reports the start of a
/// field.
fn mismatch(text: &str) -> usize {
    const SHAPE: &[u8] = b"0000-00-00T00:00";
    let mut field = 0;
    for (at, expected) in SHAPE.iter().enumerate() {
        let fits = match (expected, text.as_bytes().get(at)) {
            (b'0', Some(given)) => given.is_ascii_digit(),
            (b'T', Some(given)) => given.eq_ignore_ascii_case(&b'T'),
            (_, given) => given == Some(expected),
        };
        if !fits {
            return if *expected == b'0' { field } else { at };
        }
        if *expected != b'0' {
            field = at + 1;
        }
    }
    SHAPE.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_printed_as_the_jvm_does() {
        for (given, formatted) in [
            ("2030-01-01T00:00:00Z", "2030-01-01T00:00Z"),
            ("2030-01-01T00:00Z", "2030-01-01T00:00Z"),
            ("2030-01-01T01:02:03.5+02:00", "2030-01-01T01:02:03.500+02:00"),
            ("2030-01-01T01:02:03.123456-03:30", "2030-01-01T01:02:03.123456-03:30"),
            ("2030-01-01T01:02:03+00:00", "2030-01-01T01:02:03Z"),
        ] {
            let expiry = Expiry::parse(given).expect(given);
            assert_eq!(expiry.text, formatted, "{given}");
        }
        let utc = Expiry::parse("2030-01-01T00:00:00Z").expect("a date");
        assert!(!utc.passed(Millis(utc.at_ms - 1)) && utc.passed(Millis(utc.at_ms)));
        assert_eq!(utc.at_ms, 1_893_456_000_000);
        let east = Expiry::parse("2030-01-01T02:00:00+02:00").expect("a date");
        assert_eq!(east.at_ms, utc.at_ms);
    }

    #[test]
    fn an_invalid_date_is_reported_with_its_index() {
        for (given, at) in [("tomorrow", 0), ("", 0), ("2030", 4), ("2030-1", 5), ("ü", 0)] {
            let problem = Expiry::parse(given).expect_err(given);
            let detail = format!("Text '{given}' could not be parsed at index {at}");
            assert_eq!(problem, Problem::bad_request(detail));
        }
        for given in ["2030-01-01", "2030-01-01T00:00", "2030-01-01 00:00Z", "20300101T000000Z"] {
            assert!(Expiry::parse(given).is_err(), "{given}");
        }
    }
}
