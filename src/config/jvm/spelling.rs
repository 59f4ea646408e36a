//! Spring's relaxed binding: case, `_`, `-` and dots in names are ignored (config §1).

/// The canonical spelling of a name.
pub(crate) fn canonical(name: &str) -> String {
    let letters = letters(name).collect();
    String::from_utf8(letters).expect("only ASCII was changed")
}

fn letters(name: &str) -> impl Iterator<Item = u8> {
    let letters = name.bytes().filter(|byte| !matches!(byte, b'_' | b'-' | b'.' | b'[' | b']'));
    letters.map(|byte| byte.to_ascii_lowercase())
}

/// Whether a canonical name matches a pattern. A trailing `*` matches any suffix.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => {
            let mut name = name.bytes();
            letters(start).all(|letter| name.next() == Some(letter))
        }
        None => letters(pattern).eq(name.bytes()),
    }
}

/// Whether two spellings denote the same name.
pub(crate) fn same(left: &str, right: &str) -> bool {
    letters(left).eq(letters(right))
}

/// Whether two canonical names differ by at most two typing errors.
pub(crate) fn is_near(left: &str, right: &str) -> bool {
    left.len().abs_diff(right.len()) <= 2 && beegate_model::text::distance(left, right) <= 2
}
