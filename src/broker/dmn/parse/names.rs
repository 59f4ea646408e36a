//! Names that contain spaces or dashes. DMN allows them unquoted in expressions, but our FEEL
//! parser needs backticks.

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

/// The names in a model.
pub(super) struct Names<'a> {
    all: BTreeSet<&'a str>,
    /// Those that need backticks, sorted.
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
        Names { quoted: names.iter().copied().filter(needs_backticks).collect(), all: names }
    }

    /// Whether the model defines `name`, or the part of it before the first dot.
    pub fn contains(&self, name: &str) -> bool {
        let first = name.split('.').next().unwrap_or(name);
        self.all.contains(name) || self.all.contains(first)
    }

    /// Puts backticks around the names in `text`. Also returns whether one has a dash, in which
    /// case the unquoted text is invalid or means something else. Returns `None` if no name needs
    /// quoting.
    pub fn quote(&self, text: &str) -> Option<(String, bool)> {
        let mut out = String::with_capacity(text.len() + 16);
        let (mut found, mut dashes) = (false, false);
        let (mut rest, mut before) = (text, ' ');
        while let Some(c) = rest.chars().next() {
            let name = if continues(before) { None } else { self.at(rest) };
            let length = match (c, name) {
                // String literals are left unchanged.
                ('"', _) => string_length(rest),
                (_, Some(name)) => name.len(),
                (c, None) => c.len_utf8(),
            };
            let (part, tail) = rest.split_at(length);
            match name {
                Some(name) => out.extend(["`", name, "`"]),
                None => out.push_str(part),
            }
            found |= name.is_some();
            dashes |= name.is_some_and(|name| name.contains('-'));
            before = part.chars().next_back().unwrap_or(' ');
            rest = tail;
        }
        found.then_some((out, dashes))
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
