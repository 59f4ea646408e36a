//! The text and JSON formats of a log line.

use std::borrow::Cow;

use log::kv::{self, Key, Value, VisitSource};
use log::{Level, Record};

use beegate_config::LogFormat;
use beegate_model::text::controls_terminal;
use beegate_model::{Millis, Significance};
use beegate_request_log::{iso_time, json_string};

/// Key of a record's count of earlier lines that the rate limit dropped.
pub(crate) const SUPPRESSED: &str = "rate_limited";
/// The members that any JSON line may have. A field with such a name gets the prefix `field_`.
const RESERVED: [&str; 7] =
    ["time", "level", "severity", "logger", "event", "message", "suppressed"];
/// Fields whose names end like this are JSON numbers, and all others are strings. Log stores reject
/// a member whose type varies between lines.
const NUMBERS: [&str; 4] = ["_ms", "_us", "bytes", "count"];

/// Formats a record, including the trailing newline.
pub(crate) fn line(format: LogFormat, now: Millis, record: &Record<'_>) -> String {
    let level = record.level();
    let target = &module_of(record.target());
    let message = &record.args().to_string();
    let suppressed = record.key_values().get(SUPPRESSED.into());
    let suppressed = suppressed.and_then(|count| count.to_u64()).unwrap_or_default();
    match format {
        LogFormat::Text => text_line(now, level, target, message, suppressed),
        LogFormat::Json => json_line(now, record, target, message, suppressed),
    }
}

/// Presents all our crates as the module tree of the library: `beegate_net` becomes `beegate::net`.
pub(crate) fn module_of(target: &str) -> Cow<'_, str> {
    match target.strip_prefix("beegate_") {
        Some(inner) => format!("beegate::{inner}").into(),
        None => target.into(),
    }
}

/// The reverse of [`module_of`], for a module of one of our crates.
pub(crate) fn target_of(module: &str) -> Option<String> {
    module.strip_prefix("beegate::").map(|inner| format!("beegate_{inner}"))
}

/// The name of the event that a message reports. The messages of libraries have none.
pub(crate) fn event_name(message: &str) -> Option<&str> {
    message.strip_prefix("event=")?.split(' ').next()
}

fn text_line(now: Millis, level: Level, target: &str, message: &str, suppressed: u64) -> String {
    let mut line = format!("[{} {level:<5} {target}] ", iso_time(now));
    for char in message.chars() {
        // Untrusted input must not be able to forge a log line.
        if controls_terminal(char) { line.extend(char.escape_default()) } else { line.push(char) }
    }
    if suppressed > 0 {
        line.push_str(&format!(" suppressed={suppressed}"));
    }
    line.push('\n');
    line
}

/// `severity` is for Google Cloud's collectors, as in the JVM gateway's Stackdriver appender.
fn json_line(
    now: Millis,
    record: &Record<'_>,
    target: &str,
    message: &str,
    suppressed: u64,
) -> String {
    let level = record.level();
    let severity = match level {
        Level::Warn => "WARNING",
        other => other.as_str(),
    };
    let mut line = format!(
        "{{\"time\":\"{}\",\"level\":\"{level}\",\"severity\":\"{severity}\",\"logger\":",
        iso_time(now)
    );
    json_string(&mut line, target);
    let event = event_name(message);
    for (name, value) in [("event", event), ("message", Some(message))] {
        if let Some(value) = value {
            line.push_str(&format!(",\"{name}\":"));
            json_string(&mut line, value);
        }
    }
    if suppressed > 0 {
        line.push_str(&format!(",\"suppressed\":{suppressed}"));
    }
    let _infallible = record.key_values().visit(&mut JsonMembers(&mut line));
    line.push_str("}\n");
    line
}

/// Appends a record's fields to a JSON object.
struct JsonMembers<'a>(&'a mut String);

impl<'kv> VisitSource<'kv> for JsonMembers<'_> {
    fn visit_pair(&mut self, key: Key<'kv>, value: Value<'kv>) -> Result<(), kv::Error> {
        let name = match key.as_str() {
            SUPPRESSED | Significance::KEY => return Ok(()),
            name if RESERVED.contains(&name) => &format!("field_{name}"),
            name => name,
        };
        self.0.push(',');
        json_string(self.0, name);
        self.0.push(':');
        let text = value.to_string();
        match text.parse::<i64>() {
            Ok(number) if NUMBERS.iter().any(|end| name.ends_with(end)) => {
                self.0.push_str(&number.to_string());
            }
            _ => json_string(self.0, &text),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Passes each record on as a line of JSON, with the significance that an observer would see.
    struct Capture(std::sync::mpsc::Sender<(String, Option<Significance>)>);

    impl log::Log for Capture {
        fn enabled(&self, _: &log::Metadata<'_>) -> bool {
            true
        }

        fn log(&self, record: &Record<'_>) {
            if record.target() == module_path!() {
                let message = record.args().to_string();
                let significance = crate::Warning::of(record, &message).map(|it| it.significance);
                let line = line(LogFormat::Json, Millis(0), record);
                self.0.send((line, significance)).expect("the test listens");
            }
        }

        fn flush(&self) {}
    }

    #[test]
    fn fields_are_members_beside_the_message_but_the_significance_is_not() {
        let (sender, lines) = std::sync::mpsc::channel();
        log::set_logger(Box::leak(Box::new(Capture(sender)))).expect("the only logger");
        log::set_max_level(log::LevelFilter::Info);
        let key = 7;
        let mut times = 12..;
        beegate_model::event!(
            Warn,
            "odd",
            key,
            took_ms = times.next().expect("endless"),
            cause = quoted("a\" forged=\"b"),
            worker = escaped("w\"\n"),
            level = "DEBUG",
        );
        let (line, significance) = lines.try_recv().expect("a line");
        assert_eq!(significance, Some(Significance::ByLevel));
        let expected = serde_json::json!({
            "time": "1970-01-01T00:00:00.000Z", "level": "WARN", "severity": "WARNING",
            "logger": "beegate::logging::format::tests", "event": "odd",
            "message": r#"event=odd key=7 took_ms=12 cause="a" forged="b" worker="w\"\n" level=DEBUG"#,
            "key": "7", "took_ms": 12, "cause": "a\" forged=\"b", "worker": "w\"\n",
            "field_level": "DEBUG",
        });
        assert_eq!(serde_json::from_str::<serde_json::Value>(&line).expect("JSON"), expected);

        beegate_model::event!(Warn, "odd", key);
        let (unmarked, _) = lines.try_recv().expect("a line");
        use Significance::{Fault, Handshake, Ignored, Reminder};
        for significance in [Ignored, Handshake, Fault, Reminder] {
            beegate_model::event!(Warn as significance, "odd", key);
            assert_eq!(lines.try_recv(), Ok((unmarked.clone(), Some(significance))));
        }
        beegate_request_log::log_event(Level::Warn, module_path!(), "odd", &[("key", "7".into())]);
        assert_eq!(lines.try_recv(), Ok((unmarked, Some(Ignored))));
        log::warn!("a library's message");
        assert_eq!(lines.try_recv().expect("a line").1, None);
    }

    #[test]
    fn crates_appear_as_modules_of_beegate() {
        assert_eq!(module_of(module_path!()), "beegate::logging::format::tests");
        assert_eq!(module_of("beegate_admin::drain"), "beegate::admin::drain");
        assert_eq!(module_of("beegate::slow"), "beegate::slow");
        assert_eq!(module_of("actix_server::worker"), "actix_server::worker");
    }

    #[test]
    fn a_message_cannot_control_the_terminal() {
        let text = "a\u{1b}[2J\u{9b}\u{202e}";
        let message = format_args!("{text}");
        let field = ("name", text);
        let record = Record::builder().args(message).key_values(&field).build();
        for format in [LogFormat::Text, LogFormat::Json] {
            let line = line(format, Millis(0), &record);
            assert!(line.is_ascii() && !line.contains('\u{1b}'), "{line:?}");
        }
    }

    #[test]
    fn a_message_with_a_newline_stays_on_one_line() {
        let now = Millis(1_700_000_000_123);
        let message = "event=odd cause=\"a\nb\"";
        let text = text_line(now, Level::Warn, "beegate::net", message, 0);
        let expected = r#"[2023-11-14T22:13:20.123Z WARN  beegate::net] event=odd cause="a\nb""#;
        assert_eq!(text.trim_end(), expected);
        let record = Record::builder().level(Level::Warn).build();
        let json = json_line(now, &record, "beegate::net", message, 3);
        assert_eq!(json.matches('\n').count(), 1);
        let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(json["message"], message);
        assert_eq!((&json["event"], &json["suppressed"]), (&"odd".into(), &3.into()));
        assert_eq!((&json["level"], &json["severity"]), (&"WARN".into(), &"WARNING".into()));
    }
}
