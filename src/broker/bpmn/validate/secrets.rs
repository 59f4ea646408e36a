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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_must_be_a_path_that_ends_up_in_a_string() {
        for (element, rule) in [
            ("input source='=$A'", ""),
            ("input source='={a: if b then $A else $B}'", ""),
            ("output source='=\"$A\"'", ""),
            ("property value='=[$A]'", ""),
            ("input source='$A'", "string literal"),
            ("input source='={a: \"Key $A\"}'", "string literal"),
            ("property value='$A'", "string literal"),
            ("input source='={a: [$A]}'", "part of a list"),
            ("input source='=if b then {a: $A} else null'", "a condition selects"),
        ] {
            let xml = format!("<{}/>", element.replace('$', SECRET_PREFIX));
            let found = problem(beegate_xml::parse(&xml).unwrap().root_element());
            assert_eq!(
                found.map(|text| text.contains(rule)),
                (!rule.is_empty()).then_some(true),
                "{element}"
            );
        }
    }
}
