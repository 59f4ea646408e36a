//! The text and JSON formats of a log line.

use std::borrow::Cow;

use log::{Level, Record};

use beegate_config::LogFormat;
use beegate_model::Millis;
use beegate_model::text::controls_terminal;
use beegate_request_log::{iso_time, json_string};

/// Key of a record's count of earlier lines that the rate limit dropped.
pub(crate) const SUPPRESSED: &str = "suppressed";

/// Formats a record, including the trailing newline.
pub(crate) fn line(format: LogFormat, now: Millis, record: &Record<'_>) -> String {
    let (level, target) = (record.level(), &module_of(record.target()));
    let message = &record.args().to_string();
    let suppressed = record.key_values().get(SUPPRESSED.into());
    let suppressed = suppressed.and_then(|count| count.to_u64()).unwrap_or_default();
    match format {
        LogFormat::Text => text_line(now, level, target, message, suppressed),
        LogFormat::Json => json_line(now, level, target, message, suppressed),
    }
}

/// Presents all our crates as one module tree: `beegate_net` becomes `beegate::net`.
pub(crate) fn module_of(target: &str) -> Cow<'_, str> {
    match target.strip_prefix("beegate_") {
        Some(inner) => format!("beegate::{inner}").into(),
        None => target.into(),
    }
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
fn json_line(now: Millis, level: Level, target: &str, message: &str, suppressed: u64) -> String {
    let severity = match level {
        Level::Warn => "WARNING",
        other => other.as_str(),
    };
    let mut line = format!(
        "{{\"time\":\"{}\",\"level\":\"{level}\",\"severity\":\"{severity}\",\"logger\":",
        iso_time(now)
    );
    json_string(&mut line, target);
    let event = message.strip_prefix("event=").and_then(|rest| rest.split(' ').next());
    for (name, value) in [("event", event), ("message", Some(message))] {
        if let Some(value) = value {
            line.push_str(&format!(",\"{name}\":"));
            json_string(&mut line, value);
        }
    }
    if suppressed > 0 {
        line.push_str(&format!(",\"suppressed\":{suppressed}"));
    }
    line.push_str("}\n");
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crates_appear_as_modules_of_beegate() {
        assert_eq!(module_of(module_path!()), "beegate::logging::format::tests");
        assert_eq!(module_of("beegate::slow"), "beegate::slow");
        assert_eq!(module_of("actix_server::worker"), "actix_server::worker");
    }

    #[test]
    fn a_message_cannot_control_the_terminal() {
        for line in [text_line, json_line] {
            let line = line(Millis(0), Level::Warn, "beegate", "a\u{1b}[2J\u{9b}\u{202e}", 0);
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
        let json = json_line(now, Level::Warn, "beegate::net", message, 3);
        assert_eq!(json.matches('\n').count(), 1);
        let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(json["message"], message);
        assert_eq!((&json["event"], &json["suppressed"]), (&"odd".into(), &3.into()));
        assert_eq!((&json["level"], &json["severity"]), (&"WARN".into(), &"WARNING".into()));
    }
}
