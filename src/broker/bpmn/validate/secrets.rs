//! References to secrets that would never be replaced by their values.

use beegate_feel::{CamundaPath, Expression, SECRET_PREFIX};
use roxmltree::Node;

/// What is wrong with the references in an extension element.
pub(super) fn problem(node: Node<'_, '_>) -> Option<String> {
    let (attribute, place) = match node.tag_name().name() {
        "input" => ("source", "input mapping source"),
        "property" => ("value", "property value"),
        _ => return None,
    };
    let text = node.attribute(attribute).filter(|text| text.contains("secrets"))?;
    let expression = Expression::parse(text).ok()?;
    let paths = expression.camunda_paths();
    let nested = paths.iter().filter(|path| path.is_nested && attribute == "source");
    let (names, rule) = match expression.quoted_secrets() {
        quoted if quoted.is_empty() => (
            nested.filter_map(CamundaPath::secret).collect(),
            "cannot be part of a list, or of a context that a condition selects",
        ),
        quoted => (quoted, "must be used as an expression, not as a string literal"),
    };
    let names: Vec<_> = names.iter().map(|name| format!("'{SECRET_PREFIX}{name}'")).collect();
    let names = Some(names.join(", ")).filter(|names| !names.is_empty())?;
    Some(format!("Secret reference(s) {names} {rule}, in {place} '{text}'."))
}
