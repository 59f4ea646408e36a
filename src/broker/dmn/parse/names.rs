//! Names that contain spaces or dashes. DMN allows them unquoted in expressions, but Camunda
//! needs backticks.

use std::collections::BTreeSet;

use roxmltree::Node;

/// Elements whose names can appear in expressions.
const NAMED: [&str; 9] = [
    "variable",
    "formalParameter",
    "itemDefinition",
    "itemComponent",
    "inputData",
    "decision",
    "businessKnowledgeModel",
    "decisionService",
    "import",
];

/// The names in a model that need backticks.
pub(super) struct Names<'a> {
    /// Sorted.
    quoted: Vec<&'a str>,
}

fn continues(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$' | '`')
}

impl<'a> Names<'a> {
    /// Collects the names in the given files.
    pub fn of<'input: 'a>(roots: impl Iterator<Item = Node<'a, 'input>>) -> Names<'a> {
        let named = roots
            .flat_map(|root| root.descendants())
            .filter(|node| NAMED.contains(&node.tag_name().name()));
        let names: BTreeSet<&str> = named.filter_map(|node| node.attribute("name")).collect();
        let needs_backticks =
            |name: &&str| name.starts_with(continues) && name.contains(['-', ' ']);
        Names { quoted: names.iter().copied().filter(needs_backticks).collect() }
    }

    /// The names that `text` has outside of backticks and strings.
    pub fn unquoted(&self, text: &str) -> Vec<&'a str> {
        let mut found = Vec::new();
        let mut rest = text;
        let mut before = ' ';
        while let Some(c) = rest.chars().next() {
            let name = if continues(before) { None } else { self.at(rest) };
            let length = match (c, name) {
                ('"', _) => string_length(rest),
                ('`', _) => rest[1..].find('`').map_or(1, |end| end + 2),
                (_, Some(name)) => {
                    found.push(name);
                    name.len()
                }
                (c, None) => c.len_utf8(),
            };
            let (part, tail) = rest.split_at(length);
            before = part.chars().next_back().unwrap_or(' ');
            rest = tail;
        }
        found
    }

    /// The longest name at the start of `text` that needs backticks.
    fn at(&self, text: &str) -> Option<&'a str> {
        let mut start = text.as_bytes();
        loop {
            // Any name that `start` begins with is also a prefix of this one.
            let count = self.quoted.partition_point(|name| name.as_bytes() <= start);
            let name = *self.quoted.get(count.checked_sub(1)?)?;
            if text.strip_prefix(name).is_some_and(|tail| !tail.starts_with(continues)) {
                return Some(name);
            }
            let shared = name.bytes().zip(start).take_while(|(a, b)| a == *b).count();
            start = &start[..shared.min(name.len() - 1)];
        }
    }
}

/// Returns the length of the string literal at the start of `text`, including its quotes.
fn string_length(text: &str) -> usize {
    let mut escaped = true;
    for (at, c) in text.char_indices() {
        match c {
            '"' if !escaped => return at + 1,
            '\\' if !escaped => escaped = true,
            _ => escaped = false,
        }
    }
    text.len()
}
