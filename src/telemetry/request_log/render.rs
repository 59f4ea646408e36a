//! Renders entries as text and as JSON. Both formats have the same fields.

use std::fmt::Write as _;
use std::panic::Location;

use super::entry::Entry;
use beegate_model::text::controls_terminal;
use beegate_model::{Frontend, Millis, Significance, UtcTime};

/// The value of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value<'a> {
    /// A string.
    String(&'a str),
    /// A number.
    Number(u64),
    /// A key. JSON has it as a string, because JavaScript numbers have only 53 bits.
    Key(i64),
}

/// Formats a time as ISO 8601 in UTC, with milliseconds.
pub fn iso_time(time: Millis) -> String {
    UtcTime::from_millis(time).map_or_else(|| time.0.to_string(), |time| format!("{time:.3}"))
}

/// Appends a JSON string.
pub fn json_string(out: &mut String, text: &str) {
    out.push('"');
    for char in text.chars() {
        match char {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            // Also escape JavaScript's line terminators and terminal control characters.
            c if controls_terminal(c) => {
                // Writing to a String cannot fail; all of these are below U+10000.
                let _ = write!(out, "\\u{:04x}", u32::from(c));
            }
            c => out.push(c),
        }
    }
    out.push('"');
}

/// Appends the value of a `key=value` pair, quoted unless it is a plain word.
pub fn plain_text(out: &mut String, text: &str) {
    let plain =
        |c: char| !c.is_whitespace() && !controls_terminal(c) && !matches!(c, '"' | '=' | '\\');
    if !text.is_empty() && text.chars().all(plain) {
        out.push_str(text);
    } else {
        json_string(out, text);
    }
}

/// Like [`beegate_model::event`], for fields that are only known at run time. It is for events
/// that the diagnosis of problems knows by other means, so they are [`Significance::Ignored`].
#[track_caller]
pub fn log_event(level: log::Level, target: &str, event: &str, fields: &[(&str, String)]) {
    if !log::log_enabled!(target: target, level) {
        return;
    }
    let mut message = format!("event={event}");
    for (name, value) in fields {
        message.extend([" ", name, "="]);
        plain_text(&mut message, value);
    }
    let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let significance = (Significance::KEY, Significance::Ignored.code());
    let fields: [&dyn log::kv::Source; 2] = [&fields.as_slice(), &significance];
    // The rate limit applies per call site.
    let site = Location::caller();
    log::logger().log(
        &log::Record::builder()
            .level(level)
            .target(target)
            .file_static(Some(site.file()))
            .line(Some(site.line()))
            .args(format_args!("{message}"))
            .key_values(&fields)
            .build(),
    );
}

/// Renders fields that belong to no call as a line of the named log.
pub(super) fn event_line(log: &str, fields: &[(&str, String)], json: bool) -> String {
    let mut line = if json { format!("{{\"log\":\"{log}\"") } else { format!("log={log}") };
    for (name, value) in fields {
        if json {
            line.extend([",\"", name, "\":"]);
            json_string(&mut line, value);
        } else {
            line.extend([" ", name, "="]);
            plain_text(&mut line, value);
        }
    }
    line + if json { "}\n" } else { "\n" }
}

impl Entry {
    /// Visits every field that has a value, in order.
    pub fn for_each_field<'e>(&'e self, mut visit: impl FnMut(&'e str, Value<'_>)) {
        let Self { note, client, .. } = self;
        let micros = |duration: std::time::Duration| {
            Value::Number(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))
        };
        visit("time", Value::String(&iso_time(self.time)));
        visit(
            "frontend",
            Value::String(match self.frontend {
                Frontend::Grpc => "grpc",
                Frontend::Rest => "rest",
            }),
        );
        match note.operation.verb {
            "" => visit("method", Value::String(note.operation.name)),
            verb => visit("method", Value::String(&format!("{verb} {}", note.operation.name))),
        }
        visit("status", Value::String(&self.status.label()));
        if let Some(cause) = self.cause() {
            visit("cause", Value::String(cause));
        }
        visit("total_us", micros(self.total));
        let dispatch = &note.dispatch;
        if let Some(time) = dispatch.queue {
            visit("queue_us", micros(time));
        }
        if let Some(time) = dispatch.broker_time {
            visit("broker_us", micros(time));
        }
        if let Some(partition) = self.partition() {
            visit("partition", Value::Number(partition.0.into()));
        }
        if let Some(broker) = dispatch.broker {
            visit("broker", Value::Number(u64::try_from(broker.0).unwrap_or_default()));
        }
        visit("attempts", Value::Number(dispatch.attempts.into()));
        if let Some(key) = note.key {
            visit("key", Value::Key(key.0));
        }
        if let Some(key) = note.process_instance {
            visit("process_instance_key", Value::Key(key.0));
        }
        if let Some(about) = &note.about {
            let (name, text) = about.parts();
            visit(name, Value::String(&text.marked()));
        }
        for (field, name) in &note.names {
            visit(field, Value::String(name));
        }
        if let Some(name) = &note.physical_tenant {
            visit("physical_tenant", Value::String(name));
        }
        if let Some(tenant) = &note.tenant {
            visit("tenant", Value::String(&tenant.marked()));
        }
        if note.more_tenants > 0 {
            visit("more_tenants", Value::Number(note.more_tenants.into()));
        }
        if let Some(rule) = note.refused_by {
            visit("refused_by_rule", Value::Number(rule as u64));
        }
        if !note.reported_by.is_empty() {
            let rules: Vec<_> = note.reported_by.iter().map(usize::to_string).collect();
            visit("reported_by_rules", Value::String(&rules.join(",")));
        }
        visit("session", Value::Number(client.session));
        if let Some(peer) = client.peer {
            visit("peer", Value::String(&peer.to_string()));
        }
        if let Some(client) = self.forwarded_for {
            visit("forwarded_for", Value::String(&client.to_string()));
        }
        if let Some(agent) = self.user_agent() {
            visit("user_agent", Value::String(agent));
        }
        if let Some(subject) = &note.subject {
            visit("subject", Value::String(subject));
        }
        if let Some(principal) = &note.principal {
            visit("principal", Value::String(principal));
        }
        if let Some(certificate) = &client.certificate {
            visit("certificate", Value::String(&certificate.name));
            visit("certificate_source", Value::String(certificate.source.as_str()));
        }
        visit("request_bytes", Value::Number(note.request_bytes));
        visit("response_bytes", Value::Number(self.response_bytes));
        if let Some(trace) = self.trace {
            visit("trace_id", Value::String(&trace.id.to_string()));
        }
    }

    /// Renders the entry as a line of the named log.
    pub fn line(&self, log: &str, json: bool) -> String {
        let mut line = String::with_capacity(384);
        if json {
            self.json(&mut line);
            line.replace_range(..1, &format!("{{\"log\":\"{log}\","));
        } else {
            line.push_str(&format!("log={log} "));
            self.text(&mut line);
        }
        line.push('\n');
        line
    }

    /// Appends the entry as a single-line JSON object.
    pub fn json(&self, out: &mut String) {
        let mut separator = '{';
        self.for_each_field(|name, value| {
            out.push(separator);
            separator = ',';
            // Writing to a String cannot fail.
            let _ = match value {
                Value::String(text) => {
                    let _ = write!(out, "\"{name}\":");
                    json_string(out, text);
                    Ok(())
                }
                Value::Number(number) => write!(out, "\"{name}\":{number}"),
                Value::Key(key) => write!(out, "\"{name}\":\"{key}\""),
            };
        });
        out.push('}');
    }

    /// Like [`Self::json`], with the error message if that was kept. It is not for logs.
    pub fn admin_json(&self, out: &mut String) {
        self.json(out);
        if let Some(message) = self.note.message.as_ref().filter(|_| !self.status.is_success()) {
            out.pop();
            out.push_str(",\"error\":");
            json_string(out, message);
            out.push('}');
        }
    }

    /// Appends the entry as `name=value` pairs.
    pub fn text(&self, out: &mut String) {
        let mut first = true;
        self.for_each_field(|name, value| {
            if !std::mem::take(&mut first) {
                out.push(' ');
            }
            out.push_str(name);
            out.push('=');
            // Writing to a String cannot fail.
            let _ = match value {
                Value::String(text) => {
                    plain_text(out, text);
                    Ok(())
                }
                Value::Number(number) => write!(out, "{number}"),
                Value::Key(key) => write!(out, "{key}"),
            };
        });
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::entry::tests::full;
    use super::*;

    #[test]
    fn both_formats_have_every_field() {
        let mut json = String::new();
        let mut text = String::new();
        full().json(&mut json);
        full().text(&mut text);
        let expected = concat!(
            r#"{"time":"2023-11-14T22:13:20.123Z","frontend":"grpc","#,
            r#""method":"CreateProcessInstance","status":"OK","total_us":1200400,"queue_us":150,"#,
            r#""broker_us":1200000,"partition":2,"broker":1,"attempts":1,"#,
            r#""key":"4503599627370501","process_id":"order \"1\"\n","#,
            r#""physical_tenant":"billing","tenant":"blue","#,
            r#""more_tenants":2,"session":7,"peer":"10.0.0.9:40001","forwarded_for":"198.51.100.7","#,
            r#""user_agent":"zbctl/8.6","#,
            r#""subject":"f81d4fae","principal":"demo","certificate":"spiffe://a/b","certificate_source":"uri","#,
            r#""request_bytes":100,"response_bytes":30,"#,
            r#""trace_id":"4bf92f3577b34da6a3ce929d0e0e4736"}"#,
        );
        assert_eq!(json, expected);
        let expected = concat!(
            r#"time=2023-11-14T22:13:20.123Z frontend=grpc method=CreateProcessInstance "#,
            r#"status=OK total_us=1200400 queue_us=150 broker_us=1200000 partition=2 broker=1 "#,
            r#"attempts=1 key=4503599627370501 process_id="order \"1\"\n" physical_tenant=billing tenant=blue "#,
            r#"more_tenants=2 session=7 peer=10.0.0.9:40001 forwarded_for=198.51.100.7 "#,
            r#"user_agent=zbctl/8.6 "#,
            r#"subject=f81d4fae principal=demo certificate=spiffe://a/b certificate_source=uri "#,
            r#"request_bytes=100 response_bytes=30 "#,
            "trace_id=4bf92f3577b34da6a3ce929d0e0e4736",
        );
        assert_eq!(text, expected);
        assert!(full().line("audit", true).starts_with(r#"{"log":"audit","time":"2023"#));
        serde_json::from_str::<serde_json::Value>(&json).expect("JSON");
    }

    #[test]
    fn only_a_failed_call_has_a_cause_and_no_log_has_its_message() {
        let mut entry = full();
        entry.note.cause = Some("why".into());
        entry.note.keeps_message = true;
        entry.note.fail(&"s3cret");
        let for_admin = |entry: &Entry| {
            let mut json = String::new();
            entry.admin_json(&mut json);
            serde_json::from_str::<serde_json::Value>(&json).expect("JSON")
        };
        assert!(for_admin(&entry)["cause"].is_null() && for_admin(&entry)["error"].is_null());
        entry.status = crate::Status::Grpc(5);
        assert_eq!(for_admin(&entry)["error"], "s3cret");
        for json in [false, true] {
            let line = entry.line("access", json);
            assert!(line.contains("why") && !line.contains("s3cret"), "{line}");
        }
    }

    #[test]
    fn a_tenant_that_is_cut_has_a_mark() {
        let mut entry = full();
        for (length, mark) in [(31, ""), (32, "…")] {
            entry.note.tenant = Some(crate::Short::new(&"t".repeat(length)));
            let line = entry.line("audit", false);
            assert!(line.contains(&format!(" tenant={}{mark} ", "t".repeat(31))), "{line}");
        }
    }

    proptest! {
        #[test]
        fn any_string_becomes_one_line_and_round_trips(text in any::<String>()) {
            let mut out = String::new();
            json_string(&mut out, &text);
            prop_assert!(!out.chars().any(|c| c.is_control()));
            prop_assert_eq!(serde_json::from_str::<String>(&out).expect("a string"), text.clone());
            let mut out = String::new();
            plain_text(&mut out, &text);
            prop_assert!(!out.chars().any(char::is_control));
            if out.starts_with('"') {
                prop_assert_eq!(serde_json::from_str::<String>(&out).expect("a string"), text);
            } else {
                prop_assert_eq!(out, text);
            }
        }
    }
}
