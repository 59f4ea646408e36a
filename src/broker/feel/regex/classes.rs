//! The translation of characters and classes. Case is folded here, because the library folds all
//! of Unicode, and Java only ASCII unless it has the flag `u`.

use super::source::{Flags, Problem, Result, Source, unsupported};
use crate::model::budget::Budget;

/// Characters whose other cases are looked up in the time of one step.
const FOLDED_PER_STEP: usize = 16;

/// Java's POSIX classes `\p{…}`, which match only ASCII.
const POSIX: [(&str, &str); 13] = [
    ("Lower", "a-z"),
    ("Upper", "A-Z"),
    ("ASCII", r"\x00-\x7f"),
    ("Alpha", "A-Za-z"),
    ("Digit", "0-9"),
    ("Alnum", "0-9A-Za-z"),
    ("Punct", "[:punct:]"),
    ("Graph", "[:graph:]"),
    ("Print", "[:print:]"),
    ("Blank", r" \t"),
    ("Cntrl", "[:cntrl:]"),
    ("XDigit", "0-9A-Fa-f"),
    ("Space", r" \t-\r"),
];

const CATEGORIES: &str = "C Cc Cf Cn Co L LC Ll Lm Lo Lt Lu M Mc Me Mn N Nd Nl No P Pc Pd Pe Pf Pi \
                          Po Ps S Sc Sk Sm So Z Zl Zp Zs";

/// The properties `\p{Is…}` that are neither a category nor a script, in lower case.
const PROPERTIES: [(&str, &str); 12] = [
    ("alphabetic", "Alphabetic"),
    ("control", "Cc"),
    ("digit", "Nd"),
    ("emoji", "Emoji"),
    ("emoji_presentation", "Emoji_Presentation"),
    ("ideographic", "Ideographic"),
    ("letter", "L"),
    ("lowercase", "Lowercase"),
    ("punctuation", "P"),
    ("uppercase", "Uppercase"),
    ("white_space", "White_Space"),
    ("whitespace", "White_Space"),
];

/// A character that means itself, inside and outside of a class.
fn plain(c: char) -> String {
    if c.is_ascii_punctuation() && !matches!(c, '<' | '>') { format!(r"\{c}") } else { c.into() }
}

/// Translates a character outside of a class.
pub(super) fn literal(c: char, flags: Flags, budget: &mut Budget) -> Result<String> {
    if !flags.ignores_case {
        return Ok(plain(c));
    }
    Ok(format!("[{}]", range(c, c, flags, budget)?))
}

/// The content of a class with these characters, and with their other cases if it ignores case.
fn range(first: char, last: char, flags: Flags, budget: &mut Budget) -> Result<String> {
    /// Java counts the Turkish letters as cases of `i`.
    const CASES_OF_I: &str = "iIıİ";
    let mut out = plain(first);
    // The library would read `[:digit:]` as a named class.
    if first < last || first == ':' {
        out = format!("{out}-{}", plain(last));
    }
    if flags.ignores_case && flags.unicode_case {
        budget.steps(1 + (last as usize - first as usize) / FOLDED_PER_STEP)?;
        let folded = regex_syntax::parse(&format!("(?i)[{out}]")).map_err(|_| Problem::Invalid)?;
        // A single character without other cases is not printed as a class.
        out = Some(folded.to_string()).filter(|it| it.starts_with('[')).unwrap_or(out);
        if CASES_OF_I.contains(|c| (first..=last).contains(&c)) {
            out.push_str(CASES_OF_I);
        }
    } else if flags.ignores_case {
        for letter in (first..=last.min('z')).filter(char::is_ascii_alphabetic) {
            out.push(char::from(letter as u8 ^ 0x20));
        }
    }
    Ok(out)
}

/// Translates a class such as `\d` or `\p{L}` after its letter. Returns `None` for other escapes.
pub(super) fn predefined(source: &mut Source<'_>, letter: char) -> Result<Option<String>> {
    let is_unicode = source.flags.unicode_classes;
    let content = match letter.to_ascii_lowercase() {
        'd' if is_unicode => r"\p{Nd}",
        'w' if is_unicode => r"\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\p{Join_Control}",
        's' if is_unicode => r"\p{White_Space}",
        'd' => "0-9",
        'w' => "0-9A-Za-z_",
        's' => r" \t-\r",
        'h' => " \t\u{a0}\u{1680}\u{180e}\u{2000}-\u{200a}\u{202f}\u{205f}\u{3000}",
        'v' => "\n-\r\u{85}\u{2028}\u{2029}",
        'p' if source.skip('{') => &property(source.until('}')?, source.flags)?,
        'p' => &property(&source.take()?.to_string(), source.flags)?,
        _ => return Ok(None),
    };
    let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
    Ok(Some(format!("[{negation}{content}]")))
}

/// The content of a class for `\p{name}`.
fn property(name: &str, flags: Flags) -> Result<String> {
    let translated = match (name.split_once('='), name.strip_prefix("Is")) {
        (Some(("gc" | "general_category", name)), _) => category(name, flags),
        (Some(("sc" | "script", name)), _) => script(name),
        (Some(_), _) => None,
        (None, Some(name)) => {
            binary(name, flags).or_else(|| category(name, flags)).or_else(|| script(name))
        }
        (None, None) => match POSIX.iter().find(|(known, _)| *known == name) {
            Some(_) if flags.unicode_classes => None,
            Some(("Lower" | "Upper", _)) if flags.ignores_case => Some("A-Za-z".to_owned()),
            Some((_, content)) => Some((*content).to_owned()),
            None if name.starts_with("In") || name.starts_with("java") => None,
            None if matches!(name, "LD" | "L1" | "all") => None,
            None if flags.unicode_classes => category(name, flags),
            None => Some(category(name, flags).ok_or(Problem::Invalid)?),
        },
    };
    translated.map_or_else(|| unsupported(&format!(r"\p{{{name}}}")), Ok)
}

fn category(name: &str, flags: Flags) -> Option<String> {
    // Java reads a pair of surrogates as one character, and a variable has no single ones.
    if name == "Cs" {
        return Some(r"[^\s\S]".to_owned());
    }
    let name = if flags.ignores_case && matches!(name, "Ll" | "Lt" | "Lu") { "LC" } else { name };
    CATEGORIES.split(' ').any(|known| known == name).then(|| format!(r"\p{{gc={name}}}"))
}

fn binary(name: &str, flags: Flags) -> Option<String> {
    let (_, name) = PROPERTIES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
    let has_case = matches!(*name, "Lowercase" | "Uppercase");
    Some(format!(r"\p{{{}}}", if flags.ignores_case && has_case { "Cased" } else { name }))
}

fn script(name: &str) -> Option<String> {
    let is_name = name.chars().all(|c| c.is_ascii_alphabetic() || c == '_');
    Some(format!(r"\p{{sc={name}}}")).filter(|class| is_name && regex_syntax::parse(class).is_ok())
}

/// Translates a class after its `[`.
pub(super) fn class(source: &mut Source<'_>, budget: &mut Budget) -> Result<String> {
    let mut out = String::new();
    let mut depth = 0;
    let mut next = '[';
    let mut is_empty = true;
    loop {
        let was_empty = std::mem::replace(&mut is_empty, false);
        match next {
            '[' => {
                depth += 1;
                is_empty = true;
                out.push('[');
                if source.rest.starts_with('^') {
                    out.push(source.take_exact()?);
                }
            }
            ']' if !was_empty => {
                depth -= 1;
                out.push(']');
                if depth == 0 {
                    return Ok(out);
                }
            }
            '&' if source.skip('&') => {
                if was_empty || matches!(source.peek(), Some('&' | ']')) {
                    return unsupported("&& without two operands");
                }
                out.push_str("&&");
            }
            first => out.push_str(&member(source, first, budget)?),
        }
        next = source.take()?;
    }
}

/// Translates the character, range or predefined class that starts with `first`.
fn member(source: &mut Source<'_>, mut first: char, budget: &mut Budget) -> Result<String> {
    if first == '\\' {
        let letter = source.take_exact()?;
        if let Some(class) = predefined(source, letter)? {
            return Ok(class);
        }
        first = source.escaped(letter)?;
    }
    let mut last = first;
    if source.peek() == Some('-') && !source.rest[1..].starts_with(['[', ']']) {
        source.take()?;
        last = source.take()?;
        if last == '\\' {
            let letter = source.take_exact()?;
            last = source.escaped(letter)?;
        }
    }
    if last < first {
        return Err(Problem::Invalid);
    }
    range(first, last, source.flags, budget)
}
