//! Spring's YAML parser ignores the indentation inside brackets and quotes, and ours insists on it.

use saphyr_parser::Parser;

/// How often a file is parsed and indented.
const ROUNDS_MAX: usize = 100;
/// How many spaces one round adds to a line.
const STEP: usize = 16;

/// The same document, with more spaces in those lines inside brackets and quotes that need them.
pub(super) fn completed(text: &str) -> String {
    let spaces = " ".repeat(STEP);
    let mut text = text.to_owned();
    for _ in 0..ROUNDS_MAX {
        let Some(error) = Parser::new_from_iter(text.chars()).find_map(Result::err) else { break };
        let Some((at, _)) = text.char_indices().nth(error.marker().index()) else { break };
        match error.info() {
            "invalid indentation" | "invalid indentation in flow construct" => {
                text.insert_str(at, &spaces);
            }
            "invalid indentation in quoted scalar" => {
                let Some(length) = quoted_length(&text[at..]) else { break };
                let quoted = text[at..at + length].replace('\n', &format!("\n{spaces}"));
                text.replace_range(at..at + length, &quoted);
            }
            _ => break,
        }
    }
    text
}

/// The position of the quote that closes the one with which `text` begins.
fn quoted_length(text: &str) -> Option<usize> {
    let mut characters = text.char_indices();
    let (_, quote) = characters.next()?;
    while let Some((at, character)) = characters.next() {
        let is_escape = if quote == '"' { character == '\\' } else { text[at..].starts_with("''") };
        if is_escape {
            characters.next();
        } else if character == quote {
            return Some(at);
        }
    }
    None
}
