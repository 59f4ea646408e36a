//! Translation of Java's regular expression syntax to that of the Rust libraries.

/// Maximum length of a pattern, in bytes. Compiling costs far more than the length suggests.
const MAX_PATTERN: usize = 1_000;
/// Maximum size of a compiled pattern, in bytes.
pub(super) const MAX_COMPILED: usize = 256 * 1024;

/// Java's POSIX classes `\p{…}`, which match only ASCII.
const CLASSES: [(&str, &str); 13] = [
    ("Lower", "[a-z]"),
    ("Upper", "[A-Z]"),
    ("ASCII", "[[:ascii:]]"),
    ("Alpha", "[[:alpha:]]"),
    ("Digit", "[0-9]"),
    ("Alnum", "[[:alnum:]]"),
    ("Punct", "[[:punct:]]"),
    ("Graph", "[[:graph:]]"),
    ("Print", "[[:print:]]"),
    ("Blank", "[ \\t]"),
    ("Cntrl", "[[:cntrl:]]"),
    ("XDigit", "[0-9a-fA-F]"),
    ("Space", "[ \\t\\n\\x0B\\f\\r]"),
];

/// Translates a pattern. Returns `None` if it is too long or has an incomplete escape.
pub(super) fn translate(pattern: &str) -> Option<String> {
    if pattern.len() > MAX_PATTERN {
        return None;
    }
    let mut out = String::with_capacity(pattern.len() + 16);
    let mut rest = pattern;
    while let Some(at) = rest.find('\\') {
        let (plain, escape) = rest.split_at(at);
        out.push_str(plain);
        rest = translate_escape(escape.get(1..)?, &mut out)?;
    }
    out.push_str(rest);
    Some(out)
}

/// Translates the escape after a backslash, and returns the rest of the pattern.
fn translate_escape<'a>(escape: &'a str, out: &mut String) -> Option<&'a str> {
    let mut chars = escape.chars();
    let letter = chars.next()?;
    let rest = chars.as_str();
    // In Java, `\d`, `\w` and `\s` match only ASCII.
    let class = match letter {
        'd' => "[0-9]",
        'D' => "[^0-9]",
        'w' => "[0-9A-Za-z_]",
        'W' => "[^0-9A-Za-z_]",
        's' => "[ \\t\\n\\x0B\\f\\r]",
        'S' => "[^ \\t\\n\\x0B\\f\\r]",
        'h' => "[ \\t\\xA0\\u{1680}\\u{180e}\\u{2000}-\\u{200a}\\u{202f}\\u{205f}\\u{3000}]",
        'Z' => "\\n?\\z",
        '<' => "<",
        '>' => ">",
        'Q' => {
            let (literal, rest) = rest.split_once("\\E").unwrap_or((rest, ""));
            for c in literal.chars() {
                if c.is_ascii_punctuation() && !matches!(c, '<' | '>') {
                    out.push('\\');
                }
                out.push(c);
            }
            return Some(rest);
        }
        'p' | 'P' if rest.starts_with('{') => {
            let (name, rest) = rest.get(1..)?.split_once('}')?;
            let class = CLASSES.iter().find(|(known, _)| *known == name);
            match class {
                Some((_, class)) if letter == 'p' => out.push_str(class),
                Some((_, class)) => out.push_str(&format!("[^{class}]")),
                None => {
                    let name = name.strip_prefix("Is").unwrap_or(name);
                    out.push_str(&format!("\\{letter}{{{name}}}"));
                }
            }
            return Some(rest);
        }
        other => {
            out.extend(['\\', other]);
            return Some(rest);
        }
    };
    out.push_str(class);
    Some(rest)
}
