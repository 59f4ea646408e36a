//! Counts the list items and members of a body before any is built. See [`ITEMS_MAX`].

use bytes::Bytes;
use memchr::memchr_iter;

use super::super::problem::Problem;
use crate::call::{ITEMS_MAX, offload_if_large};

/// Where a body has variables. They are passed on without being built, so they do not count.
#[derive(Clone, Copy, Debug)]
pub(in crate::http) enum VariablesOf {
    None,
    Command,
    /// MCP's tool that creates an instance.
    Tool,
    /// An answer in place of a worker. It builds their names, but not their values.
    Answer,
}

impl VariablesOf {
    /// Whether they are at this path of names. The name of a list's item is empty.
    fn are_at(self, path: &[&[u8]]) -> bool {
        match self {
            Self::None => false,
            Self::Command => matches!(path, [.., b"variables"] | [b"value"]),
            Self::Tool => matches!(path, [b"params", b"arguments", b"variables"]),
            Self::Answer => matches!(
                path,
                [b"response" | b"error" | b"variables", _] | [b"tools", _, b"inputs", _]
            ),
        }
    }
}

/// Whether a body needs [`check`]. Each item follows a comma or an opening bracket.
pub(in crate::http) fn may_be_too_many(body: &[u8]) -> bool {
    let count = |byte| memchr_iter(byte, body).count();
    body.len() > ITEMS_MAX && count(b',') + count(b'[') + count(b'{') > ITEMS_MAX
}

/// Refuses a body that has too many items. Whoever parses it reports syntax errors.
pub(in crate::http) async fn check(body: Bytes, variables: VariablesOf) -> Result<(), Problem> {
    offload_if_large(body.len(), move || {
        if has_too_many(&body, variables) {
            return Err(Problem::invalid(format!(
                "The request has more than {ITEMS_MAX} list items and members outside of variables."
            )));
        }
        Ok(())
    })
    .await
}

fn has_too_many(mut rest: &[u8], variables: VariablesOf) -> bool {
    // For each open list or object outside of variables, the name of its current item.
    let mut path: Vec<&[u8]> = Vec::new();
    let mut items = 0;
    let mut depth_in_variables = 0_usize;
    let mut previous = b' ';
    let mut last_string = &b""[..];
    while let Some(&byte) = rest.split_off_first() {
        if byte.is_ascii_whitespace() {
            continue;
        }
        if byte == b'"' {
            last_string = take_string(&mut rest);
        }
        let opens = matches!(byte, b'[' | b'{');
        let closes = matches!(byte, b']' | b'}');
        if depth_in_variables > 0 {
            depth_in_variables = depth_in_variables + usize::from(opens) - usize::from(closes);
            continue;
        }
        if matches!(previous, b'[' | b'{' | b',') && !closes {
            items += 1;
            if items > ITEMS_MAX {
                return true;
            }
        }
        previous = byte;
        if opens && variables.are_at(&path) {
            (depth_in_variables, previous) = (1, b' ');
        } else if opens {
            path.push(b"");
        } else if closes {
            path.pop();
        } else if let (b':', Some(name)) = (byte, path.last_mut()) {
            *name = last_string;
        }
    }
    false
}

/// Consumes a string after its opening quote. Returns its content, with the escapes as they are.
fn take_string<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let mut length = 0;
    while length < rest.len() && rest[length] != b'"' {
        length += if rest[length] == b'\\' { 2 } else { 1 };
    }
    let content = rest.get(..length).unwrap_or_default();
    *rest = rest.get(length + 1..).unwrap_or_default();
    content
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts how many items of `json` count, by adding as many as the limit leaves.
    #[track_caller]
    fn assert_items(json: &str, variables: VariablesOf, expected: usize) {
        for (total, is_refused) in [(ITEMS_MAX, false), (ITEMS_MAX + 1, true)] {
            let padding = "0,".repeat(total - expected - 2);
            let body = format!(r#"{{{json}, "padding": [{padding}0]}}"#);
            assert_eq!(has_too_many(body.as_bytes(), variables), is_refused, "{total}");
            assert!(may_be_too_many(body.as_bytes()) || !is_refused);
        }
    }

    #[test]
    fn items_and_members_count_at_any_depth() {
        assert_items(r#""a": [ ], "b": { }"#, VariablesOf::None, 2);
        assert_items(r#""a": [[1, {"b": null}], []], "variables": [1]"#, VariablesOf::None, 8);
    }

    #[test]
    fn strings_neither_add_nor_hide_items() {
        assert_items(r#""a,[": "\",{", "b": ["\\", 1]"#, VariablesOf::None, 4);
        assert_items(
            r#""variables": {"a": "{["}, "b": ["variables", [1]]"#,
            VariablesOf::Command,
            5,
        );
    }

    #[test]
    fn variables_do_not_count() {
        let command = r#""a": [{"variables": {"b": [1, {}]}, "value": [1]}], "value": [1, 2]"#;
        assert_items(command, VariablesOf::Command, 6);
        let tool = r#""params": {"arguments": {"variables": [1, 2]}, "_meta": {"variables": [1]}}"#;
        assert_items(tool, VariablesOf::Tool, 6);
        let answer = r#""response": {"a": [1, 2]}, "tools": [{"inputs": {"a": [1, 2]}}]"#;
        assert_items(answer, VariablesOf::Answer, 6);
    }

    #[test]
    fn broken_json_is_left_to_the_parser() {
        for body in ["]]}:", "{\"a", "[\"\\", "{\"variables\":{\"a\":["] {
            assert!(!has_too_many(body.as_bytes(), VariablesOf::Command), "{body}");
        }
    }
}
