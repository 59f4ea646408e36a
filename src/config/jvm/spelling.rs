//! How the JVM gateway's names may be spelled: case, `_`, `-` and dots do not matter (config §1).

/// The one spelling that all spellings of a name have in common.
pub(crate) fn canonical(name: &str) -> String {
    name.chars()
        .filter(|c| !matches!(c, '_' | '-' | '.' | '[' | ']'))
        .collect::<String>()
        .to_ascii_lowercase()
}

/// Whether a name, in its common spelling, is this one. A pattern that ends in `*` stands for all names
/// that begin so.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => name.starts_with(&canonical(start)),
        None => canonical(pattern) == name,
    }
}

/// Whether two spellings are of one name.
pub(crate) fn same(left: &str, right: &str) -> bool {
    canonical(left) == canonical(right)
}
