//! The models that stand in for a called process or a decision, as new versions of them.

use super::failure::Failure;
use super::instruction::Variables;
use super::markup::escaped;
use crate::project::models::Model;
use beegate_rest_model::Json;

/// A process that sets the variables and ends. The id of its end event is that of the Java library.
pub(super) fn process(
    id: &str,
    tag: Option<&str>,
    variables: &Variables,
) -> Result<Model, Failure> {
    let tag = tag.map(|tag| format!(r#"<zeebe:versionTag value="{}"/>"#, escaped(tag)));
    let mut outputs = String::new();
    for (name, value) in &variables.0 {
        if name.contains('.') {
            return Err(Failure::Error(format!(
                "a mocked process cannot set `{name}`, because its mappings read a dot as a path"
            )));
        }
        let source = escaped(&literal(value)?);
        outputs += &format!(r#"<zeebe:output source="={source}" target="{}"/>"#, escaped(name));
    }
    let xml = format!(
        r#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
            xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="mock">
          <process id="{}" isExecutable="true">
            <extensionElements>{}</extensionElements>
            <startEvent id="child-start"/>
            <endEvent id="child-end">
              <extensionElements><zeebe:ioMapping>{outputs}</zeebe:ioMapping></extensionElements>
            </endEvent>
            <sequenceFlow id="child-flow" sourceRef="child-start" targetRef="child-end"/>
          </process>
        </definitions>"#,
        escaped(id),
        tag.unwrap_or_default()
    );
    Ok(model(format!("{id}.bpmn"), xml))
}

/// A decision that always returns `output`.
pub(super) fn decision(id: &str, output: &Json) -> Result<Model, Failure> {
    let xml = format!(
        r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="{id}-mock"
            name="{id}-name" namespace="http://camunda.org/schema/1.0/dmn">
          <decision id="{id}" name="{id}-decision-name">
            <literalExpression><text>{}</text></literalExpression>
          </decision>
        </definitions>"#,
        escaped(&literal(output)?),
        id = escaped(id),
    );
    Ok(model(format!("{id}.dmn"), xml))
}

/// Whether this is one of these models, or one of those of the Java library.
pub(super) fn is_mock(id: &str, xml: &str) -> bool {
    xml.contains(r#" id="child-end""#) || xml.contains(&format!(r#" name="{id}-decision-name""#))
}

/// A value in FEEL, whose numbers have no exponents.
fn literal(value: &Json) -> Result<String, Failure> {
    let mut in_string = false;
    let mut is_escaped = false;
    let is_separator = |c: char| {
        in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        !in_string && "[]{},:".contains(c)
    };
    let plain = |part: &str| {
        let token = part.trim_end_matches([']', '}', ',']).trim();
        let number = token.parse::<f64>().ok().filter(|_| token.contains(['e', 'E']));
        number.map_or_else(|| part.to_owned(), |number| part.replace(token, &number.to_string()))
    };
    with_feel_escapes(&String::from_iter(
        value.to_string().split_inclusive(is_separator).map(plain),
    ))
}

/// FEEL has no escape for most control characters, and reads none directly after an escaped backslash.
fn with_feel_escapes(json: &str) -> Result<String, Failure> {
    let mut feel = String::new();
    for (index, part) in json.split(r"\\").enumerate() {
        if part.contains(r"\u") {
            let reason = "a mock's value becomes FEEL, which cannot express its control characters";
            return Err(Failure::Error(reason.to_owned()));
        }
        if index > 0 {
            feel += if part.starts_with('\\') { r#"\\" + ""# } else { r"\\" };
        }
        feel += part;
    }
    Ok(feel)
}

fn model(name: String, xml: String) -> Model {
    Model { path: name.clone().into(), name, content: xml.into() }
}
