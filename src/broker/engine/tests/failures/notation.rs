//! The notation that the tables share.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::tests::models::flows;

/// A heading with the indented lines below it.
pub struct Block {
    pub heading: &'static str,
    pub lines: Vec<&'static str>,
}

/// Splits a table into blocks. Lines that start with `#` are comments.
pub fn blocks(table: &'static str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("  ") {
            Some(indented) => blocks.last_mut().expect("a heading").lines.push(indented.trim()),
            None => blocks.push(Block { heading: line, lines: Vec::new() }),
        }
    }
    blocks
}

/// Expands the short form of a process: `[[…]]` are extension elements, `{{a>b}}` are flows, and
/// what follows `||` stands beside the process.
pub fn process(id: &str, short: &str) -> String {
    let mut text = short.replace("[[", "<extensionElements>").replace("]]", "</extensionElements>");
    while let Some((before, rest)) = text.split_once("{{") {
        let (paths, after) = rest.split_once("}}").expect("the end of the flows");
        text = [before, &flows(paths), after].concat();
    }
    let (inside, beside) = text.split_once("||").unwrap_or((&text, ""));
    format!(
        "<definitions xmlns='{BPMN}' xmlns:bpmn='{BPMN}' xmlns:z='{ZEEBE}' id='definitions' \
         targetNamespace='test'>{beside}<process id='{id}' isExecutable='true'>{inside}</process>\
         </definitions>"
    )
}

const BPMN: &str = "http://www.omg.org/spec/BPMN/20100524/MODEL";
const ZEEBE: &str = "http://camunda.org/schema/zeebe/1.0";

/// The file name and content of an entry of `models.txt`. `task@q` gives the process the id `q`
/// instead of `p`, and `task=other.bpmn` renames the file.
pub fn file(reference: &str) -> (String, String) {
    if let Some((reference, name)) = reference.split_once('=') {
        return (name.to_owned(), file(reference).1);
    }
    let (name, id) = reference.split_once('@').unwrap_or((reference, "p"));
    let model = blocks(include_str!("models.txt")).into_iter().find(|block| block.heading == name);
    let content = model.unwrap_or_else(|| panic!("no model {name}")).lines.join(" ");
    if name.contains('.') {
        return (name.to_owned(), content);
    }
    (format!("{name}.bpmn"), process(id, &content))
}

/// Whether a text is the pattern, in which `…` stands for any text.
pub fn matches(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('…') else { return pattern == text };
    let Some(text) = text.strip_prefix(first) else { return false };
    let mut starts = (0..=text.len()).filter(|start| text.is_char_boundary(*start));
    starts.any(|start| matches(rest, &text[start..]))
}

/// Checks every row, and then names all that failed.
pub fn check_all<R>(rows: impl IntoIterator<Item = (String, R)>, check: impl Fn(&R)) {
    let rows: Vec<(String, R)> = rows.into_iter().collect();
    assert!(!rows.is_empty());
    let problem = |(name, row): &(String, R)| {
        let panic = catch_unwind(AssertUnwindSafe(|| check(row))).err()?;
        Some(format!("* {name}: {}", panic.downcast_ref::<String>().map_or("", String::as_str)))
    };
    let problems: Vec<String> = rows.iter().filter_map(problem).collect();
    assert!(problems.is_empty(), "{} of {}:\n{}", problems.len(), rows.len(), problems.join("\n"));
}

#[test]
fn a_pattern_covers_the_whole_text() {
    assert!(matches("a…c…", "abbcd"));
    assert!(!matches("a…c", "abbcd"));
    assert!(!matches("b…", "ab"));
}
