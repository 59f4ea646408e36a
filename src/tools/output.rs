//! Terminal output: text, tables and JSON.
//!
//! Commands print only through this module. Models, variables and servers supply much of the text,
//! and none of it may control the terminal.

use std::fmt::{Display, Write as _};
use std::io::{self, Write as _};

use serde::Serialize;
use serde_json::Value;

use beegate_model::text::controls_terminal;

/// Prints lines to standard output. Pass values through `printable` if they must stay on one line.
pub fn print(text: impl Display) {
    let text = text.to_string();
    let lines: String = text.lines().flat_map(|line| [printable(line), "\n".to_owned()]).collect();
    match io::stdout().write_all(lines.as_bytes()) {
        // A reader such as `head` may leave early, and the command must still finish its work.
        #[expect(
            clippy::disallowed_methods,
            reason = "a script must not take lost output for success"
        )]
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            warn(format!("standard output: {error}"));
            std::process::exit(1);
        }
        _ => {}
    }
}

/// Prints an error or a note to standard error. Further lines are indented, so that they cannot pass
/// for other messages.
pub fn warn(message: impl Display) {
    let message = message.to_string();
    let lines: Vec<String> = message.trim_end().lines().map(printable).collect();
    // There is nowhere to report a closed terminal.
    let _closed = writeln!(io::stderr(), "beegate: {}", lines.join("\n  "));
}

/// Prints the result of a command: as JSON if that is wanted, or else as a sentence.
pub(super) fn print_result(is_json: bool, value: &Value, sentence: impl Display) {
    print(if is_json { json(value) } else { sentence.to_string() });
}

/// Prints a JSON document.
pub(super) fn print_json(value: &impl Serialize) {
    print(json(value));
}

/// Replaces the characters that would control the terminal, including line breaks.
pub(super) fn printable(string: &str) -> String {
    let replace = |c| match c {
        '\t' => ' ',
        c if controls_terminal(c) => '?',
        c => c,
    };
    string.chars().map(replace).collect()
}

/// Makes JSON or TOML printable without changing its values: both have `\uXXXX` in strings.
#[must_use]
pub fn escaped(document: &str) -> String {
    let mut out = String::with_capacity(document.len());
    for c in document.chars() {
        if controls_terminal(c) && !matches!(c, '\n' | '\t') {
            // Writing to a string cannot fail. All of these are below U+10000.
            let _ = write!(out, "\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}

/// Pretty-printed JSON.
pub(super) fn json(value: &impl Serialize) -> String {
    escaped(&serde_json::to_string_pretty(value).expect("plain data is JSON")) + "\n"
}

/// JSON on one line.
pub(super) fn json_line(value: &Value) -> String {
    escaped(&value.to_string())
}

/// A field of a JSON object as printable text; `-` if it is missing or empty.
pub(super) fn field(object: &Value, name: &str) -> String {
    match &object[name] {
        Value::Null => "-".to_owned(),
        Value::String(text) if text.is_empty() => "-".to_owned(),
        Value::String(text) => printable(&text.replace('\n', " ")),
        other => json_line(other),
    }
}

/// The items of a JSON array; none if it is something else.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A number with its noun, such as `1 job` or `2 jobs`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Joins numbers with commas.
pub(super) fn listed(ids: &[i32]) -> String {
    if ids.is_empty() {
        return "-".to_owned();
    }
    let ids: Vec<String> = ids.iter().map(i32::to_string).collect();
    ids.join(", ")
}

/// Appends an empty line and columns as wide as their widest cell.
pub(super) fn table<const N: usize>(
    out: &mut String,
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) {
    let rows = std::iter::once(header.map(str::to_owned)).chain(rows);
    let rows: Vec<_> = rows.map(|row| row.map(|cell| printable(&cell))).collect();
    let mut widths = [0; N];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }
    out.push('\n');
    for row in &rows {
        // `format!` cannot pad to the width of a large variable.
        let pad = |(cell, width): (&String, usize)| {
            cell.clone() + &" ".repeat(width - cell.chars().count())
        };
        let line = row.iter().zip(widths).map(pad).collect::<Vec<_>>().join("  ");
        out.push_str(line.trim_end());
        out.push('\n');
    }
}

/// Appends a table of JSON objects, unless there are none. A column is a header and a field.
pub(super) fn field_table<const N: usize>(
    out: &mut String,
    columns: [(&str, &str); N],
    items: &[Value],
) {
    if !items.is_empty() {
        let rows = items.iter().map(|item| columns.map(|(_, name)| field(item, name)));
        table(out, columns.map(|(header, _)| header), rows);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_escaped_without_losing_characters() {
        let value = serde_json::json!({"a\u{9b}": "ü\u{1b}[2J\u{202e}\u{7f}\n"});
        for text in [json(&value), json_line(&value)] {
            assert!(!text.contains(['\u{9b}', '\u{1b}', '\u{202e}', '\u{7f}']), "{text:?}");
            assert_eq!(serde_json::from_str::<Value>(&text).expect("JSON"), value);
        }
    }
}
