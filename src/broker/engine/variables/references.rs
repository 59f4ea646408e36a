//! The variables that the text of an expression refers to.

/// The names and paths in an expression, such as `order.total`, outside of string literals.
/// Keywords and function names are included; a field of a computed value is not.
pub fn paths(expression: &str) -> impl Iterator<Item = String> {
    let mut found = Vec::new();
    let mut path = String::new();
    let mut characters = expression.chars().chain([' ']);
    while let Some(character) = characters.next() {
        match character {
            '`' => path.extend(characters.by_ref().take_while(|next| *next != '`')),
            '"' => {
                let mut is_escaped = false;
                characters.by_ref().find(|next| {
                    let ends = *next == '"' && !is_escaped;
                    is_escaped = *next == '\\' && !is_escaped;
                    ends
                });
            }
            _ if character.is_alphanumeric() || "_$.".contains(character) => path.push(character),
            // Two dots separate the ends of a range.
            _ => found.extend(std::mem::take(&mut path).split("..").map(str::to_owned)),
        }
    }
    found.into_iter().filter(|path| !path.is_empty() && !path.starts_with('.'))
}

#[cfg(test)]
mod tests {
    use super::paths;

    #[test]
    fn strings_and_fields_are_not_references() {
        let text = r#"order.total in [low..high] and f(a).b = "x \" y" or `my name`.z"#;
        let expected = ["order.total", "in", "low", "high", "and", "f", "a", "or", "my name.z"];
        assert_eq!(paths(text).collect::<Vec<_>>(), expected);
    }
}
