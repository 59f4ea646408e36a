//! `POST /page/markdown`: converts the Markdown of a form's text views to HTML for the web page.
//!
//! The result is not sanitised. The page copies only harmless elements from it.

use pulldown_cmark::{Event, Options, Parser, html};

use super::super::problem::Problem;
use beegate_rest_model::plans::Markdown;

/// Bounds the time that a conversion takes on a data thread.
const BYTES_MAX: usize = 128 * 1024;
/// A text whose tables could have more cells shows them as plain text.
const CELLS_MAX: usize = 100_000;

/// Converts the Markdown in a request body. The dialect is that of Camunda Forms: GitHub's, where
/// every line break is kept.
pub(in crate::http) fn to_html(body: &[u8]) -> Result<String, Problem> {
    let Markdown { markdown } = serde_json::from_slice(body)
        .map_err(|error| Problem::bad_request(format!("Failed to read request: {error}")))?;
    if markdown.len() > BYTES_MAX {
        return Err(Problem::bad_request(format!("The text has more than {BYTES_MAX} bytes")));
    }
    let mut options = Options::ENABLE_STRIKETHROUGH;
    options.set(Options::ENABLE_TABLES, most_cells(&markdown) <= CELLS_MAX);
    let events = Parser::new_ext(&markdown, options).map(|event| match event {
        Event::SoftBreak => Event::HardBreak,
        other => other,
    });
    let mut converted = String::new();
    html::push_html(&mut converted, events);
    Ok(converted)
}

/// The most cells that the tables of a text can have. Short rows are filled up with empty cells, so
/// a line of two bytes may have thousands.
fn most_cells(markdown: &str) -> usize {
    let lines = markdown.lines().flat_map(|line| line.split('\r'));
    let columns = lines.clone().map(|line| line.split('|').count()).max().unwrap_or(0);
    lines.count().saturating_mul(columns)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{BYTES_MAX, to_html};

    fn convert(markdown: &str) -> Option<String> {
        to_html(json!({"markdown": markdown}).to_string().as_bytes()).ok()
    }

    #[test]
    fn line_breaks_and_tables_are_kept() {
        assert_eq!(convert("**a**\nb").as_deref(), Some("<p><strong>a</strong><br />\nb</p>\n"));
        assert!(convert("|a|\n|-|\n|b|").is_some_and(|html| html.contains("<td>b</td>")));
    }

    #[test]
    fn a_table_that_would_expand_too_far_stays_text() {
        for end in ["\n", "\r\n", "\r"] {
            let head = format!("a{}{end}-{}{end}", "|a".repeat(99), "|-".repeat(99));
            let table = |rows| convert(&(head.clone() + &format!("b{end}").repeat(rows))).unwrap();
            assert!(table(999).starts_with("<p>a|a|"), "{end:?}");
            assert!(end == "\r" || table(998).starts_with("<table>"), "{end:?}");
        }
    }

    #[test]
    fn a_missing_or_oversized_text_is_rejected() {
        assert!(to_html(b"{}").is_err());
        assert!(convert(&"a".repeat(BYTES_MAX)).is_some());
        assert_eq!(convert(&"a".repeat(BYTES_MAX + 1)), None);
    }
}
