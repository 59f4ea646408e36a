//! The `$like` operator, as an SQL function.
//!
//! A match can take the product of both lengths in steps, which is minutes for a large variable.
//! SQLite's own `GLOB` cannot be interrupted meanwhile.

use rusqlite::functions::Context;

use super::readers::is_abandoned;

/// The number of retries between two checks for an interruption.
const CHECK_AFTER: usize = 256;

/// `is_like(text, pattern)`, which is null for a null text.
pub fn is_like(arguments: &Context<'_>) -> rusqlite::Result<Option<bool>> {
    let text = |index| arguments.get_raw(index).as_str().ok();
    text(0).zip(text(1)).map(|(text, pattern)| matches(text, pattern)).transpose()
}

/// In the pattern, `*` is any text, `?` is one character, and `\` escapes the next one.
fn matches(text: &str, pattern: &str) -> rusqlite::Result<bool> {
    let mut text = text.chars();
    let mut pattern = pattern.chars();
    // The rest of both after the last `*`. After a mismatch, it takes one more character.
    let mut after_star = None;
    let mut retries = 0_usize;
    loop {
        let is_match = match pattern.next() {
            Some('*') if pattern.as_str().is_empty() => return Ok(true),
            Some('*') => {
                after_star = Some((text.clone(), pattern.clone()));
                true
            }
            Some('?') => text.next().is_some(),
            Some('\\') => text.next() == pattern.next().or(Some('\\')),
            Some(literal) => text.next() == Some(literal),
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
        };
        if is_match {
            continue;
        }
        let Some(rest) = &mut after_star else { return Ok(false) };
        if rest.0.next().is_none() {
            return Ok(false);
        }
        (text, pattern) = rest.clone();
        retries += 1;
        if retries.is_multiple_of(CHECK_AFTER) && is_abandoned() {
            let code = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_INTERRUPT);
            return Err(rusqlite::Error::SqliteFailure(code, None));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All texts of up to four of these characters.
    fn texts(characters: &str) -> Vec<String> {
        (0..4).fold(vec![String::new()], |shorter, _| {
            let longer =
                shorter.iter().flat_map(|it| characters.chars().map(move |c| format!("{it}{c}")));
            longer.chain([String::new()]).collect()
        })
    }

    #[test]
    fn wildcards_match_like_those_of_sqlite() {
        let database = rusqlite::Connection::open_in_memory().unwrap();
        let mut glob = database.prepare("SELECT ? GLOB ?").unwrap();
        for pattern in texts("aé*?") {
            for text in texts("aé") {
                let expected = glob.query_row([&text, &pattern], |row| row.get::<_, bool>(0));
                assert_eq!(matches(&text, &pattern), expected, "{text} against {pattern}");
            }
        }
    }

    #[test]
    fn a_backslash_escapes_and_brackets_are_literal() {
        let cases = [
            ("a*", r"a\*", true),
            ("ab", r"a\*", false),
            ("ab", r"a\?", false),
            (r"a\", r"a\\", true),
            (r"a\", r"a\", true),
            ("a", r"a\", false),
            ("^", r"\^", true),
            ("[a]", "[a]", true),
            ("a", "[a]", false),
            ("A", "a", false),
        ];
        for (text, pattern, expected) in cases {
            assert_eq!(matches(text, pattern), Ok(expected), "{text} against {pattern}");
        }
    }
}
