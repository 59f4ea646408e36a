//! Validation of a deployment or an expression without a broker.

use roxmltree::Node;

use beegate_config::CamundaVersion;
use beegate_engine::{
    Access, CommandInput, Engine, EngineConfig, Input, Output, RequestId, Response,
};
use beegate_model::{CommandKind, Key, Millis, PartitionId, Release};
use beegate_wire::record::{Binary, DeploymentRecord, DeploymentResource, Record};

/// Deploys resources, each a name and its content, to a temporary engine.
///
/// # Errors
/// The reason why a broker would reject them.
pub fn deploy(
    now: Millis,
    version: CamundaVersion,
    resources: Vec<(String, Vec<u8>)>,
) -> Result<(), String> {
    let resource = |(resource_name, content): (String, Vec<u8>)| DeploymentResource {
        resource_name,
        resource: Binary(content.into()),
    };
    let record = DeploymentRecord {
        resources: resources.into_iter().map(resource).collect(),
        ..DeploymentRecord::default()
    };
    let command = CommandInput {
        request: RequestId(0),
        value_type: CommandKind::Deploy.value_type(),
        intent: CommandKind::Deploy.intent(),
        key: Key::NONE,
        operation_reference: None,
        access: Access::UNRESTRICTED,
        value: record.to_bytes(),
    };
    let config = EngineConfig::new(PartitionId::DEPLOYMENT, 1);
    let mut engine = Engine::new(EngineConfig { release: version.release(), ..config });
    let mut outputs = Vec::new();
    engine.handle(now, Input::Command(command), &mut outputs);
    let response = outputs.into_iter().find_map(|output| match output {
        Output::Reply { response, .. } => Some(response),
        _ => None,
    });
    match response {
        Some(Response::Event { .. }) => Ok(()),
        Some(Response::Rejection { reason, .. }) => Err(reason),
        Some(Response::Error { message, .. }) => Err(message),
        None => Err("the engine did not respond".to_owned()),
    }
}

/// Why a text is not valid in Camunda's FEEL.
pub fn feel_error(text: &str) -> Option<String> {
    beegate_feel::Expression::parse_camunda(text).err().map(|error| error.to_string())
}

/// The line and the warning of each call in a model to a function that the release lacks.
pub fn unknown_functions(xml: &str, release: Release) -> Vec<(u32, String)> {
    let Ok(document) = beegate_xml::parse(xml) else { return Vec::new() };
    let defined = Vec::from_iter(document.descendants().filter_map(function_name));
    let parts = document.root_element().children();
    let parts = parts.filter(|part| part.attribute("isExecutable") != Some("false"));
    let mut found = Vec::new();
    for node in parts.flat_map(|part| part.descendants()).filter(Node::is_element) {
        for text in expressions(node) {
            let calls = beegate_feel::unknown_calls(&text, release, &defined).into_iter();
            found.extend(calls.map(|call| (document.text_pos_at(node.range().start).row, call)));
        }
    }
    found.dedup();
    found
}

/// The name under which an element may offer a function to other expressions.
fn function_name<'a>(node: Node<'a, '_>) -> Option<&'a str> {
    match node.tag_name().name() {
        "businessKnowledgeModel" | "formalParameter" | "variable" => node.attribute("name"),
        _ => node
            .attribute("target")
            .filter(|_| node.attribute("source").is_some_and(|it| it.contains("function"))),
    }
}

/// The FEEL in an element that a broker evaluates.
fn expressions(node: Node<'_, '_>) -> Vec<String> {
    // Comments may split the text.
    let text: String = node.children().filter(Node::is_text).filter_map(|it| it.text()).collect();
    let parent = node.parent_element().map_or("", |parent| parent.tag_name().name());
    match (parent, node.tag_name().name()) {
        // Headers and properties are for connectors, which have functions of their own.
        (_, "header" | "property" | "documentation" | "description") => Vec::new(),
        ("textAnnotation" | "annotationEntry", _) => Vec::new(),
        (_, "text") => vec![text],
        _ => {
            let values =
                node.attributes().map(|attribute| attribute.value()).chain([text.as_str()]);
            let sources = values.filter_map(|value| value.trim_start().strip_prefix('='));
            sources.map(str::to_owned).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_after_a_comment_is_found() {
        let found = unknown_functions(
            "<a><b><condition><!--c-->=nope(1)</condition></b></a>",
            Release::SUPPORTED,
        );
        assert_eq!(found.len(), 1);
        assert!(found[0].1.contains("nope"), "{found:?}");
    }
}
