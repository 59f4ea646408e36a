//! Link events. A throw event continues at the catch event with the same name in its scope, which
//! the model represents as a sequence flow.

use std::collections::HashMap;

use super::reader::{Found, Reader};
use crate::model::{ElementIndex, SequenceFlow};
use crate::xml::NodeExt;

/// Adds the flows between link events.
pub(super) fn connect<'a>(
    reader: &mut Reader<'_, 'a, '_>,
    found: &[Found<'a, '_>],
    flows: &mut Vec<SequenceFlow>,
) {
    let mut catching = HashMap::new();
    for (index, name, scope) in events(found, "intermediateCatchEvent") {
        if catching.insert((scope, name), index).is_some() {
            let text = format!(
                "Multiple intermediate catch link event definitions with the same name '{name}' are not allowed."
            );
            reader.findings.add(scope_label(found, scope), text);
        }
    }
    for (source, name, scope) in events(found, "intermediateThrowEvent") {
        match catching.get(&(scope, name)) {
            Some(target) => {
                let id = format!("link {name}");
                flows.push(SequenceFlow { id, source, target: *target, condition: None });
            }
            None => {
                let text = format!(
                    "Can't find an catch link event for the throw link event with the name '{name}'."
                );
                reader.findings.add(scope_label(found, scope), text);
            }
        }
    }
}

/// Returns the index, link name and scope of each link event with this tag.
fn events<'f, 'a>(
    found: &'f [Found<'a, '_>],
    tag: &'static str,
) -> impl Iterator<Item = (ElementIndex, &'a str, ElementIndex)> + use<'f, 'a> {
    found.iter().enumerate().filter_map(move |(at, found)| {
        let event = (found.node.bpmn() == Some(tag)).then_some(found.node)?;
        let name = event.bpmn_children("linkEventDefinition").next()?.filled("name")?;
        Some((ElementIndex(at as u32), name, found.scope))
    })
}

fn scope_label<'a>(found: &[Found<'a, '_>], scope: ElementIndex) -> &'a str {
    found.get(scope.0 as usize).map_or("", |found| found.node.label())
}
