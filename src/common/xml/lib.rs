//! XML parsing for BPMN and DMN files: any encoding, size limits, no DTD, and the JVM parser's
//! error messages. Sans-IO.
//!
//! The tree builder does not recurse, so nesting needs no limit here. The model parsers limit
//! scopes.

mod error;
mod limits;
mod schema;

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use roxmltree::{Document, ParsingOptions};

pub use error::XmlError;
pub use limits::{check_limits, excess_length};
pub use schema::Schema;

/// Maximum size of a resource, which is the maximum message size.
const MAX_BYTES: usize = 4 * 1024 * 1024;
/// Maximum number of XML nodes. A node needs far more memory than its source text.
const MAX_NODES: u32 = 200_000;

fn fatal(line: u32, message: impl Into<String>) -> XmlError {
    XmlError { line, message: message.into() }
}

/// Decodes a resource, using the encoding of its byte order mark or XML declaration.
///
/// # Errors
/// If it is too large, or not valid in that encoding.
pub fn decode(xml: &[u8]) -> Result<Cow<'_, str>, XmlError> {
    if xml.len() > MAX_BYTES {
        return Err(fatal(1, format!("The resource exceeds {MAX_BYTES} bytes.")));
    }
    let (encoding, mark) = match Encoding::for_bom(xml) {
        Some(found) => found,
        None => (declared(xml)?, 0),
    };
    let xml = xml.get(mark..).unwrap_or_default();
    if encoding == UTF_8 {
        let text = std::str::from_utf8(xml).map_err(|error| {
            let before = xml.get(..error.valid_up_to()).unwrap_or_default();
            let line = before.iter().filter(|byte| **byte == b'\n').count() as u32 + 1;
            fatal(line, "Invalid byte in the UTF-8 text.")
        })?;
        return Ok(Cow::Borrowed(text));
    }
    let text = encoding.decode_without_bom_handling_and_without_replacement(xml);
    text.ok_or_else(|| fatal(1, format!("Invalid byte in the {} text.", encoding.name())))
}

/// A resource as text that may be saved or served as UTF-8: another encoding is converted, and
/// replaced in the XML declaration. Invalid bytes become U+FFFD.
pub fn to_utf8(xml: &[u8]) -> Cow<'_, str> {
    let Ok(Cow::Owned(mut text)) = decode(xml) else { return String::from_utf8_lossy(xml) };
    if let Some(name) = encoding_name(&text).filter(|name| !name.is_empty()) {
        text = text.replacen(name, "UTF-8", 1);
    }
    Cow::Owned(text)
}

/// The encoding that the XML declaration names.
pub fn encoding_name(text: &str) -> Option<&str> {
    let (_, value) = text.strip_prefix("<?xml")?.split('>').next()?.split_once("encoding")?;
    Some(value.split(['"', '\'']).nth(1).unwrap_or_default())
}

/// Detects the encoding of a resource without a byte order mark.
fn declared(xml: &[u8]) -> Result<&'static Encoding, XmlError> {
    match xml {
        [b'<', 0, ..] => return Ok(UTF_16LE),
        [0, b'<', ..] => return Ok(UTF_16BE),
        _ => {}
    }
    let first_tag = xml.split(|byte| *byte == b'>').next().unwrap_or_default();
    let first_tag = String::from_utf8_lossy(first_tag);
    let Some(name) = encoding_name(&first_tag) else { return Ok(UTF_8) };
    match Encoding::for_label(name.as_bytes()) {
        Some(encoding) if encoding.is_ascii_compatible() => Ok(encoding),
        // The declaration was readable as ASCII, so the encoding it names is wrong.
        Some(_) => Ok(UTF_8),
        None => Err(fatal(1, format!("Invalid encoding name \"{name}\"."))),
    }
}

/// Parses a document.
///
/// # Errors
/// If it is not well-formed, has a DTD, or has too many nodes.
pub fn parse(text: &str) -> Result<Document<'_>, XmlError> {
    let options =
        ParsingOptions { allow_dtd: false, nodes_limit: MAX_NODES, ..ParsingOptions::default() };
    Document::parse_with_options(text, options).map_err(|error| describe(text, &error))
}

/// Converts an error, using the JVM parser's wording where clients may depend on it.
fn describe(text: &str, error: &roxmltree::Error) -> XmlError {
    use roxmltree::Error;
    if text.trim_matches(|c: char| c.is_whitespace() || c == '\0').is_empty() {
        return fatal(1, "Premature end of file.");
    }
    if let Some(error) = unbound_root(text) {
        return error;
    }
    let line = error.pos().row;
    let message = match error {
        Error::NoRootNode if root(text).is_none() => "Premature end of file.".to_owned(),
        // A root element was opened, even if its first tag never ends.
        Error::NoRootNode | Error::UnclosedRootNode | Error::UnexpectedEndOfStream => {
            let last = text.trim_end().lines().count() as u32;
            return fatal(
                last,
                "XML document structures must start and end within the same entity.",
            );
        }
        Error::DtdDetected => "DOCTYPE is disallowed.".to_owned(),
        Error::NodesLimitReached => format!("The document exceeds {MAX_NODES} nodes."),
        Error::UnexpectedCloseTag(expected, found, _) => format!(
            "The element type \"{expected}\" must be terminated by the matching end-tag \
             \"</{expected}>\", found \"</{found}>\"."
        ),
        Error::UnknownNamespace(prefix, _) => format!("The prefix \"{prefix}\" is not bound."),
        other => format!("{other}."),
    };
    fatal(line, message)
}

/// Returns the offset of the root element's start tag, skipping comments and processing
/// instructions.
fn root(text: &str) -> Option<usize> {
    let mut at = 0;
    loop {
        let open = at + text.get(at..)?.find('<')?;
        let rest = text.get(open + 1..)?;
        if !rest.starts_with(['?', '!']) {
            return Some(open);
        }
        at = open + 1 + if rest.starts_with("!--") { rest.find("-->")? } else { rest.find('>')? };
    }
}

/// Detects an undeclared prefix on the root element, which takes precedence over later errors.
fn unbound_root(text: &str) -> Option<XmlError> {
    let start = root(text)?;
    let (tag, _) = text.get(start + 1..)?.split_once('>')?;
    let name = tag.split(|c: char| c.is_whitespace() || c == '/').next()?;
    let (prefix, _) = name.split_once(':')?;
    if tag.contains(&format!("xmlns:{prefix}")) {
        return None;
    }
    let line = text.get(..start)?.matches('\n').count() as u32 + 1;
    let message = format!("The prefix \"{prefix}\" for element \"{name}\" is not bound.");
    Some(fatal(line, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn model(encoding: &str) -> String {
        format!("<?xml version='1.0' encoding='{encoding}'?><a name='Prüfung'/>")
    }

    #[test]
    fn other_encodings_become_utf8_and_say_so() {
        let latin = Vec::from_iter(model("ISO-8859-1").chars().map(|c| c as u8));
        let utf16 = |text: &str, unit: fn(u16) -> [u8; 2]| {
            Vec::from_iter(text.encode_utf16().flat_map(unit))
        };
        for xml in [
            latin,
            utf16(&model("utf-16"), u16::to_be_bytes),
            utf16(&format!("\u{feff}{}", model("UTF-16")), u16::to_le_bytes),
            // As a redirection in Windows PowerShell writes it.
            utf16(&format!("\u{feff}{}", model("UTF-8")), u16::to_le_bytes),
        ] {
            assert_eq!(to_utf8(&xml), model("UTF-8"));
        }
        assert_eq!(to_utf8(&utf16("<a encoding='b'/>", u16::to_le_bytes)), "<a encoding='b'/>");
    }

    /// Such models were deployed, and a broker parses its stored models at each start.
    #[test]
    fn faults_that_stored_models_may_have_are_tolerated() {
        for xml in ["<a name='&#55357;&#56832;'/>", "<a xmlns='b' xmlns='b'/>", "<?XML b?><a/>"] {
            assert!(parse(xml).is_ok(), "{xml}");
        }
    }

    #[test]
    fn utf8_stays_as_it_is() {
        for text in [model("utf-8"), format!("\u{feff}{}", model("UTF-8"))] {
            assert_eq!(to_utf8(text.as_bytes()), text);
        }
        assert_eq!(to_utf8(b"<a>\xfc</a>"), "<a>\u{fffd}</a>");
    }
}
