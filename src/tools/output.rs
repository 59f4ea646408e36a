//! Terminal output: tables and JSON.

use serde::Serialize;

/// Replaces control and bidirectional characters, so that a server cannot manipulate the terminal.
pub(super) fn printable(string: &str) -> String {
    let is_unsafe = |c: char| {
        let bidi = matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        c.is_control() || bidi || matches!(c, '\u{2028}' | '\u{2029}')
    };
    string.chars().map(|c| if is_unsafe(c) { '?' } else { c }).collect()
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
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        let line = cells.collect::<Vec<_>>().join("  ");
        out.push_str(line.trim_end());
        out.push('\n');
    }
}

/// Pretty-printed JSON.
pub(super) fn json(value: &impl Serialize) -> String {
    let json = serde_json::to_string_pretty(value).expect("plain data is JSON");
    json.lines().flat_map(|line| [printable(line), "\n".to_owned()]).collect()
}
