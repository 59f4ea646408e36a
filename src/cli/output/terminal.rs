//! Terminal output: text, tables and JSON.
//!
//! Commands print only through this module. Models, variables and servers supply much of the text,
//! and none of it may control the terminal.

use std::fmt::{Display, Write as _};
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicUsize, Ordering};

use serde::Serialize;
use unicode_width::UnicodeWidthStr as _;

use beegate_model::text::controls_terminal;
use beegate_rest_model::{Json, Object};

/// The widest cell to which the others of its column are padded.
const COLUMN_WIDTH_MAX: usize = 200;

/// The width of the status that the terminal shows; 0 if it shows none.
static STATUS_WIDTH: AtomicUsize = AtomicUsize::new(0);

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
    clear_status();
    // There is nowhere to report a closed terminal.
    let _closed = writeln!(io::stderr(), "beegate: {}", lines.join("\n  "));
}

/// Shows a line on standard error, which must be a terminal, until the next status or warning.
pub(crate) fn show_status(line: &str) {
    clear_status();
    STATUS_WIDTH.store(line.width(), Ordering::Relaxed);
    let _closed = write!(io::stderr(), "{}", printable(line));
}

/// Overwrites the status with spaces, because not every terminal knows escape sequences.
pub(crate) fn clear_status() {
    let width = STATUS_WIDTH.swap(0, Ordering::Relaxed);
    if width > 0 {
        // The terminal may have echoed Ctrl-C.
        let _closed = write!(io::stderr(), "\r{}\r", " ".repeat(width + "^C".len()));
    }
}

/// Asks for confirmation. Without a terminal, the answer is no.
pub(crate) fn confirm(prompt: &str) -> io::Result<bool> {
    if !io::stdin().is_terminal() {
        return Ok(false);
    }
    write!(io::stderr(), "beegate: {prompt} [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Prints the result of a command: as JSON if that is wanted, or else as a sentence.
pub(crate) fn print_result(is_json: bool, value: &impl Serialize, sentence: impl Display) {
    print(if is_json { json(value) } else { sentence.to_string() });
}

/// Prints a JSON document.
pub(crate) fn print_json(value: &impl Serialize) {
    print(json(value));
}

/// Replaces the characters that would control the terminal, including line breaks.
pub(crate) fn printable(string: &str) -> String {
    let replace = |c| match c {
        '\t' => ' ',
        c if controls_terminal(c) => '?',
        c => c,
    };
    string.chars().map(replace).collect()
}

/// Makes JSON or TOML printable without changing its values: both have `\uXXXX` in strings.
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
pub(crate) fn json(value: &impl Serialize) -> String {
    escaped(&format!("{:#}\n", Json::of(value)))
}

/// JSON on one line.
pub(crate) fn json_line(value: &impl Serialize) -> String {
    escaped(&Json::of(value).to_string())
}

/// A value as printable text on one line; `-` if it is null or empty.
pub(crate) fn cell(value: &impl Serialize) -> String {
    match Json::of(value).read::<Option<String>>().map(Option::unwrap_or_default) {
        Ok(text) if text.is_empty() => "-".to_owned(),
        Ok(text) => printable(&text.replace('\n', " ")),
        Err(_) => json_line(value),
    }
}

/// Cuts a text off after this many characters.
pub(crate) fn shortened(mut text: String, characters: usize) -> String {
    if let Some((end, _)) = text.char_indices().nth(characters) {
        text.replace_range(end.., "…");
    }
    text
}

/// A number with its noun, such as `1 job` or `2 jobs`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Joins numbers with commas.
pub(crate) fn listed(ids: &[i32]) -> String {
    if ids.is_empty() {
        return "-".to_owned();
    }
    let ids: Vec<String> = ids.iter().map(i32::to_string).collect();
    ids.join(", ")
}

/// An empty line and columns as wide as their widest cell, unless there are no rows. The names in
/// a row are the headers. A very wide cell shifts only its own row.
pub(crate) fn table(rows: impl IntoIterator<Item = Object>) -> String {
    let mut rows = rows.into_iter().peekable();
    let Some(first) = rows.peek() else { return String::new() };
    let mut lines = vec![Vec::from_iter(first.0.keys().cloned())];
    lines.extend(rows.map(|row| row.0.values().map(cell).collect()));
    // The last column needs no padding.
    let mut widths = vec![0; lines[0].len().saturating_sub(1)];
    for line in &lines {
        for (cell, width) in line.iter().zip(&mut widths) {
            let own = cell.width();
            if own <= COLUMN_WIDTH_MAX {
                *width = own.max(*width);
            }
        }
    }
    let mut out = "\n".to_owned();
    for line in &lines {
        // `format!` would count characters.
        for (cell, width) in line.iter().zip(&widths) {
            out.push_str(cell);
            out.push_str(&" ".repeat(width.saturating_sub(cell.width()) + 2));
        }
        out.push_str(line.last().map_or("", |cell| cell.trim_end()));
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned_by_their_width_on_the_screen() {
        let rows =
            ["注文", "e\u{301}", ""].map(|name| beegate_rest_model::object! {"a": name, "b": 1});
        assert_eq!(table(rows), "\na     b\n注文  1\ne\u{301}     1\n-     1\n");
    }

    #[test]
    fn a_large_cell_does_not_widen_the_other_rows() {
        let large = "x".repeat(COLUMN_WIDTH_MAX + 1);
        let rows = [[&*large, "1"], ["yy", &large], ["z", "3"]]
            .map(|[a, b]| beegate_rest_model::object! {"a": a, "b": b});
        assert_eq!(table(rows), format!("\na   b\n{large}  1\nyy  {large}\nz   3\n"));
    }

    #[test]
    fn json_is_escaped_without_losing_characters() {
        let value = serde_json::json!({"a\u{9b}": "ü\u{1b}[2J\u{202e}\u{7f}\n"});
        for text in [json(&value), json_line(&value)] {
            assert!(!text.contains(['\u{9b}', '\u{1b}', '\u{202e}', '\u{7f}']), "{text:?}");
            assert_eq!(serde_json::from_str::<serde_json::Value>(&text).expect("JSON"), value);
        }
    }
}
