//! Limits on attributes, names and namespaces.
//!
//! The parser compares each attribute of an element with all others, and each namespace in scope
//! with all others. It has no limits of its own, so the text is scanned before it is parsed.

use crate::error::XmlError;

/// Maximum number of attributes of an element, including namespace declarations.
const MAX_ATTRIBUTES: usize = 128;
/// Maximum number of namespace declarations on an element and its ancestors.
const MAX_IN_SCOPE: usize = 64;
/// Maximum number of namespace declarations in a document.
const MAX_DECLARATIONS: usize = 10_000;
/// Maximum length of a declaration's name and value, in bytes.
const MAX_DECLARATION: usize = 1_000;
/// Camunda's default for the length of an id, a name or a job type, in UTF-16 code units.
const MAX_NAME_LENGTH: usize = 32 * 1024;

/// Markup that may contain `<` and has no attributes: its start and its end.
const SKIPPED: [(&str, &str); 3] = [("!--", "-->"), ("![CDATA[", "]]>"), ("?", "?>")];

/// Checks the limits for a new deployment. Stored files load without them. Syntax errors are left
/// to [`parse`](crate::parse).
///
/// # Errors
/// If the text has too many attributes or namespaces.
pub fn check_limits(text: &str) -> Result<(), XmlError> {
    let mut scanner = Scanner { rest: text, in_scope: Vec::new(), declarations: 0 };
    scanner.document().map_err(|message| {
        let line = text[..text.len() - scanner.rest.len()].matches('\n').count() as u32 + 1;
        XmlError { line, message }
    })
}

/// The finding for a text that is too long for Camunda. `kind` is `id`, `name` or
/// `worker-type`, as in Camunda's settings.
pub fn excess_length(subject: &str, kind: &str, text: &str) -> Option<String> {
    (text.encode_utf16().count() > MAX_NAME_LENGTH).then(|| {
        format!(
            "{subject} must not be longer than the configured max-{kind}-length of \
             {MAX_NAME_LENGTH} characters"
        )
    })
}

struct Scanner<'a> {
    rest: &'a str,
    /// For each open element, the declarations on it and its ancestors.
    in_scope: Vec<usize>,
    declarations: usize,
}

impl<'a> Scanner<'a> {
    /// Moves past the next `end`, or to the end of the text. Returns what was before it.
    fn take_until(&mut self, end: &str) -> &'a str {
        let before;
        (before, self.rest) = self.rest.split_once(end).unwrap_or((self.rest, ""));
        before
    }

    fn document(&mut self) -> Result<(), String> {
        while !self.rest.is_empty() {
            self.take_until("<");
            let skipped =
                |(start, end): &(&str, &'static str)| Some((self.rest.strip_prefix(start)?, *end));
            if let Some((content, end)) = SKIPPED.iter().find_map(skipped) {
                self.rest = content;
                self.take_until(end);
            } else if self.rest.starts_with('/') {
                self.in_scope.pop();
            } else {
                self.start_tag()?;
            }
        }
        Ok(())
    }

    fn start_tag(&mut self) -> Result<(), String> {
        let mut in_scope = self.in_scope.last().copied().unwrap_or(0);
        let mut attributes = 0;
        while let Some(at) = self.rest.find(['"', '\'', '>']) {
            let before = &self.rest[..at];
            let delimiter = &self.rest[at..=at];
            self.rest = &self.rest[at + 1..];
            if delimiter == ">" {
                self.in_scope.extend((!before.ends_with('/')).then_some(in_scope));
                return Ok(());
            }
            let value = self.take_until(delimiter);
            attributes += 1;
            allow(attributes, MAX_ATTRIBUTES, "An element has", "attributes")?;
            let name = before.split('=').next().and_then(|name| name.split_whitespace().last());
            let Some(name) = name.filter(|name| name.split(':').any(|part| part == "xmlns")) else {
                continue;
            };
            in_scope += 1;
            self.declarations += 1;
            allow(in_scope, MAX_IN_SCOPE, "An element has", "namespace declarations in scope")?;
            allow(
                self.declarations,
                MAX_DECLARATIONS,
                "The document has",
                "namespace declarations",
            )?;
            allow(
                name.len() + value.len(),
                MAX_DECLARATION,
                "A namespace declaration has",
                "bytes",
            )?;
        }
        self.rest = "";
        Ok(())
    }
}

fn allow(count: usize, limit: usize, subject: &str, unit: &str) -> Result<(), String> {
    if count > limit { Err(format!("{subject} more than {limit} {unit}.")) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attributes(prefix: &str, count: usize) -> String {
        (0..count).map(|number| format!(" {prefix}{number} = '>'")).collect()
    }

    fn message(text: &str) -> String {
        crate::parse(text).expect("well-formed");
        check_limits(text).map_or_else(|error| error.to_string(), |()| "ok".to_owned())
    }

    #[test]
    fn an_element_has_limited_attributes() {
        assert_eq!(message(&format!("<a{}/>", attributes("a", 128))), "ok");
        let text = format!("<a>\n<b{}/></a>", attributes("a", 129));
        assert_eq!(message(&text), "line 2: An element has more than 128 attributes.");
    }

    #[test]
    fn only_the_namespaces_of_ancestors_are_in_scope() {
        let half = attributes("xmlns:n", 32);
        assert_eq!(message(&format!("<a{half}><b{half}/><b{half}></b><b{half}/></a>")), "ok");
        assert_eq!(
            message(&format!("<a{half}><b{half}><!--></b>--><c xmlns=\"u\"/></b></a>")),
            "line 1: An element has more than 64 namespace declarations in scope."
        );
    }

    #[test]
    fn declarations_are_limited_in_number_and_length() {
        assert_eq!(
            message(&format!("<a>{}</a>", "<b xmlns='u'/>".repeat(10_001))),
            "line 1: The document has more than 10000 namespace declarations."
        );
        assert_eq!(
            message(&format!("<a xmlns='{}'/>", "u".repeat(1_000))),
            "line 1: A namespace declaration has more than 1000 bytes."
        );
    }

    #[test]
    fn text_comments_and_instructions_have_no_attributes() {
        let tag = format!("<b{}>", attributes("xmlns:n", 200));
        let quotes = "''".repeat(200);
        let text = format!("<?pi {tag}?><a><!--{tag}--><![CDATA[{tag}]]>{quotes}</a>");
        assert_eq!(message(&text), "ok");
    }
}
