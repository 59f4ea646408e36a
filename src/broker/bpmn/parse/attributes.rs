//! Helpers for reading extension elements and their attributes.

use beegate_feel::Expression;
use roxmltree::Node;

use super::reader::Reader;
use crate::xml::NodeExt;

/// Returns the first extension element with this name.
pub(super) fn extension<'a, 'i>(node: Node<'a, 'i>, name: &str) -> Option<Node<'a, 'i>> {
    node.extensions().find(|extension| extension.tag_name().name() == name)
}

/// Parses an optional attribute as an expression.
pub(super) fn attribute(
    reader: &mut Reader<'_, '_, '_>,
    node: Node<'_, '_>,
    holder: Option<Node<'_, '_>>,
    name: &str,
) -> Option<Expression> {
    reader.expression(node.label(), holder?.filled(name)?)
}

/// Returns an attribute that must be present and not empty.
pub(super) fn required<'a>(
    reader: &mut Reader<'_, '_, '_>,
    holder: Node<'a, '_>,
    name: &str,
) -> Option<&'a str> {
    let value = holder.filled(name);
    if value.is_none() {
        let message = format!("Attribute '{name}' must be present and not empty");
        reader.findings.add(&holder.path(), message);
    }
    value
}

/// Parses an attribute that earlier releases ignored. Its syntax is checked only at deployment, so
/// that stored definitions keep loading.
pub(super) fn unchecked(text: &str) -> Expression {
    Expression::parse(text).unwrap_or_else(|_| Expression::fixed(text))
}
