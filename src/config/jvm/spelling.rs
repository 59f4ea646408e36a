//! Spring's relaxed binding: case, `_`, `-` and dots in names are ignored (config §1).

/// The canonical spelling of a name.
pub(crate) fn canonical(name: &str) -> String {
    name.chars()
        .filter(|c| !matches!(c, '_' | '-' | '.' | '[' | ']'))
        .collect::<String>()
        .to_ascii_lowercase()
}

/// Whether a canonical name matches a pattern. A trailing `*` matches any suffix.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => name.starts_with(&canonical(start)),
        None => canonical(pattern) == name,
    }
}

/// Whether two spellings denote the same name.
pub(crate) fn same(left: &str, right: &str) -> bool {
    canonical(left) == canonical(right)
}

/// Whether two canonical names differ by at most two typing errors.
pub(crate) fn is_near(left: &str, right: &str) -> bool {
    left.len().abs_diff(right.len()) <= 2 && beegate_model::text::distance(left, right) <= 2
}
