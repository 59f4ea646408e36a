//! Java's `.properties` format, with Spring's `#---` between documents.

use std::str::Chars;

const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// The names and values of each document.
///
/// # Errors
/// A description of the unsupported syntax.
pub(super) fn documents(text: &str) -> Result<Vec<Vec<(String, String)>>, String> {
    // Spring reads these files as ISO 8859-1.
    let text: String = text.replace("\r\n", "\n").bytes().map(char::from).collect();
    let mut documents = Vec::new();
    let mut document = Vec::<(String, String)>::new();
    let mut lines = text.split(['\n', '\r']);
    let mut previous = "";
    while let Some(line) = lines.next() {
        let content = line.trim_start_matches(BLANKS);
        if let Some(sign) = content.chars().next().filter(|sign| ['#', '!'].contains(sign)) {
            if line[1..].trim_end_matches(BLANKS) == "---" {
                // Spring takes some of these for comments, which would mix two profiles.
                let next = lines.clone().find(|line| !line.trim().is_empty()).unwrap_or_default();
                if previous.starts_with(sign) || next.trim_start().starts_with(['#', '!']) {
                    return Err(format!("`{sign}---` is next to a comment; move the comment"));
                }
                documents.push(std::mem::take(&mut document));
            }
        } else if !content.is_empty() {
            let mut entry = content.to_owned();
            while (entry.len() - entry.trim_end_matches('\\').len()) % 2 == 1 {
                entry.pop();
                entry += lines.next().unwrap_or_default().trim_start_matches(BLANKS);
            }
            let (name, value) = split(&entry)?;
            document.retain(|(other, _)| *other != name);
            document.push((name, value));
        }
        previous = if content.is_empty() { previous } else { content };
    }
    documents.push(document);
    Ok(documents)
}

fn split(entry: &str) -> Result<(String, String), String> {
    let mut is_escaped = false;
    let end = entry.find(|c| {
        let ends = !is_escaped && (c == '=' || c == ':' || BLANKS.contains(&c));
        is_escaped = !is_escaped && c == '\\';
        ends
    });
    let (name, rest) = entry.split_at(end.unwrap_or(entry.len()));
    let rest = rest.trim_start_matches(BLANKS);
    let value = rest.trim_prefix(['=', ':']).trim_start_matches(BLANKS);
    // `name[]=a,b` is a list, as is `name=a,b`.
    let pair = unescape(name.trim_end_matches("[]")).zip(unescape(value));
    pair.ok_or_else(|| format!("`{name}` has an invalid or unsupported \\u escape"))
}

fn unescape(text: &str) -> Option<String> {
    let escaped = |rest: &mut Chars<'_>| match rest.next()? {
        't' => Some('\t'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        'f' => Some('\x0c'),
        'u' => (0..4)
            .try_fold(0, |code, _| Some(code * 16 + rest.next()?.to_digit(16)?))
            .and_then(char::from_u32),
        other => Some(other),
    };
    let mut rest = text.chars();
    let mut plain = String::new();
    while let Some(c) = rest.next() {
        plain.push(if c == '\\' { escaped(&mut rest)? } else { c });
    }
    Some(plain)
}
