//! The ids in the files of a deployment. Brokers choose a file's parser by the end of its name.
//!
//! Invariant: a file that a broker might read differently is unreadable here.

use serde::Deserialize;

use crate::answers::UnknownFact;

const UNREADABLE: UnknownFact = UnknownFact(
    "The rules need the ids in this deployment, but the gateway cannot read one of its files. Send \
     well-formed XML or JSON in UTF-8.",
);

/// In other encodings, the decoders of Java may find markup where ours find none.
const ENCODINGS: [&str; 5] = ["utf-8", "utf-16", "us-ascii", "iso-8859-1", "windows-1252"];

const BPMN_NAMESPACE: &str = "http://www.omg.org/spec/BPMN/20100524/MODEL";

/// The ids of the processes, decisions or forms in a file. Any other file has its name as its id.
///
/// # Errors
/// The file cannot be read with certainty.
pub fn deployed_ids(file_name: &str, content: &[u8]) -> Result<Vec<String>, UnknownFact> {
    let mut ids = match file_name.rsplit_once('.') {
        Some((_, "bpmn" | "dmn" | "xml")) => model_ids(content).ok_or(UNREADABLE)?,
        Some((_, "form" | "rpa")) => vec![json_id(content).ok_or(UNREADABLE)?],
        _ => Vec::new(),
    };
    // A parser that validates drops the white space around an id.
    if ids.iter().any(|id| id.trim() != id) {
        return Err(UNREADABLE);
    }
    if ids.is_empty() || may_be_plain_xml(file_name, content) {
        ids.push(file_name.to_owned());
    }
    Ok(ids)
}

/// From 8.10 on, brokers deploy such a file under its name, whatever elements it has.
fn may_be_plain_xml(file_name: &str, content: &[u8]) -> bool {
    file_name.ends_with(".xml")
        && !file_name.ends_with(".bpmn20.xml")
        && !String::from_utf8_lossy(content).contains(BPMN_NAMESPACE)
}

/// Takes every namespace, because parsers differ in those that they accept.
fn model_ids(content: &[u8]) -> Option<Vec<String>> {
    let text = beegate_xml::decode(content).ok()?;
    if let Some(declared) = beegate_xml::encoding_name(&text)
        && !ENCODINGS.iter().any(|known| known.eq_ignore_ascii_case(declared))
    {
        return None;
    }
    beegate_xml::check_limits(&text).ok()?;
    let document = beegate_xml::parse(&text).ok()?;
    let mut ids = Vec::new();
    for node in document.descendants() {
        if matches!(node.tag_name().name(), "process" | "decision") {
            let before = ids.len();
            let attributes = node.attributes().filter(|attribute| attribute.name() == "id");
            ids.extend(attributes.map(|id| id.value().to_owned()));
            if ids.len() == before && node.parent() == Some(document.root_element()) {
                return None;
            }
        }
    }
    Some(ids)
}

/// Unlike a broker's parser, this one refuses a second `id`.
fn json_id(content: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct File {
        id: String,
    }
    let file: File = serde_json::from_str(&beegate_xml::decode(content).ok()?).ok()?;
    Some(file.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(file_name: &str, content: impl AsRef<[u8]>) -> Option<String> {
        deployed_ids(file_name, content.as_ref()).ok().map(|ids| ids.join(" "))
    }

    fn model(content: &str) -> String {
        format!("<definitions id='root' xmlns='urn:a' xmlns:b='urn:a'>{content}</definitions>")
    }

    #[test]
    fn a_file_has_the_ids_in_its_content_whatever_its_name() {
        let two = model("<process id='one'><task id='t'/></process><b:process id='t&#119;o'/>");
        assert_eq!(ids("a.bpmn", &two).unwrap(), "one two");
        assert_eq!(ids("a.bpmn20.xml", &two).unwrap(), "one two");
        assert_eq!(ids("a.dmn", model("<decision id='rate'/>")).unwrap(), "rate");
        assert_eq!(ids("a.bpmn", model("<process id='a' b:id='b'/>")).unwrap(), "a b");
        assert_eq!(
            ids("a.bpmn", model("<!-- <process id='b'/> --><process id='a'/>")).unwrap(),
            "a"
        );
        let form = "\u{feff}{\"components\": [{\"id\": \"field\"}], \"i\\u0064\": \"form\"}";
        assert_eq!(ids("a.form", form).unwrap(), "form");
        assert_eq!(ids("a.rpa", r#"{"id": "robot"}"#).unwrap(), "robot");
        assert_eq!(ids("prompt.md", &two).unwrap(), "prompt.md");
        assert_eq!(ids("data.xml", "<data/>").unwrap(), "data.xml");
    }

    #[test]
    fn xml_that_is_no_bpmn_keeps_its_file_name_among_its_ids() {
        assert_eq!(ids("b.xml", "<data><process id='a'/></data>").unwrap(), "a b.xml");
        let bpmn = format!("<definitions xmlns='{BPMN_NAMESPACE}'><process id='a'/></definitions>");
        assert_eq!(ids("b.xml", bpmn).unwrap(), "a");
    }

    #[test]
    fn the_usual_encodings_are_read() {
        let declared = |name| format!("<?xml version='1.0' encoding='{name}'?><a><process id='");
        let latin = [declared("ISO-8859-1").as_bytes(), b"\xe4'/></a>"].concat();
        assert_eq!(ids("a.bpmn", latin).unwrap(), "ä");
        let text = format!("\u{feff}{}ä'/></a>", declared("UTF-16"));
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(ids("a.bpmn", wide).unwrap(), "ä");
    }

    #[test]
    fn a_file_that_a_broker_might_read_differently_is_unreadable() {
        let plain = model("<process id='a'/>");
        for content in [
            "<definitions><process id='a'>".to_owned(),
            model("<process id=' b '/>"),
            model("<process name='b'/>"),
            format!("<!DOCTYPE definitions [<!ENTITY b 'b'>]>{plain}"),
            format!("<?xml version='1.0' encoding='ISO-2022-JP'?>{plain}"),
            format!("\u{feff}<?xml version='1.0' encoding='Shift_JIS'?>{plain}"),
        ] {
            assert_eq!(ids("a.bpmn", &content), None, "{content}");
        }
        for content in [r#"{"id": "a", "id": "b"}"#, r#"{"id": "a"} {}"#, r#"{"id": 1}"#, "{}"] {
            assert_eq!(ids("a.form", content), None, "{content}");
        }
    }
}
