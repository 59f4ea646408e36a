//! The models that stand in for a called process or a decision, as new versions of them.

use super::instruction::Variables;
use super::markup::escaped;
use crate::project::models::Model;
use beegate_rest_model::Json;

/// A process that sets the variables and ends. The id of its end event is that of the Java library.
pub(super) fn process(id: &str, tag: Option<&str>, variables: &Variables) -> Model {
    let tag = tag.map(|tag| format!(r#"<zeebe:versionTag value="{}"/>"#, escaped(tag)));
    let output = |(name, value): (&String, &Json)| {
        let source = escaped(&value.to_string());
        format!(r#"<zeebe:output source="={source}" target="{}"/>"#, escaped(name))
    };
    let outputs: String = variables.0.iter().map(output).collect();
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
    model(format!("{id}.bpmn"), xml)
}

/// A decision that always returns `output`.
pub(super) fn decision(id: &str, output: &Json) -> Model {
    let xml = format!(
        r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="{id}-mock"
            name="{id}-name" namespace="http://camunda.org/schema/1.0/dmn">
          <decision id="{id}" name="{id}-decision-name">
            <literalExpression><text>{}</text></literalExpression>
          </decision>
        </definitions>"#,
        escaped(&output.to_string()),
        id = escaped(id),
    );
    model(format!("{id}.dmn"), xml)
}

fn model(name: String, xml: String) -> Model {
    Model { path: name.clone().into(), name, content: xml.into() }
}
