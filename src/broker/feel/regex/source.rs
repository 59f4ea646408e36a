//! The reading of a Java pattern: its flags, comments, quotations and escaped characters.

use crate::error::FeelError;

/// Why a pattern has no translation.
pub(super) enum Problem {
    /// Java refuses it too.
    Invalid,
    /// It is not supported, or the budget is used up.
    Failed(FeelError),
}

impl From<FeelError> for Problem {
    fn from(error: FeelError) -> Problem {
        Problem::Failed(error)
    }
}

pub(super) type Result<T> = std::result::Result<T, Problem>;

pub(super) fn unsupported<T>(what: &str) -> Result<T> {
    Err(FeelError::Unsupported { what: format!("in a regular expression, {what}") }.into())
}

/// Java's flags, which a group restores when it closes.
#[derive(Clone, Copy, Default)]
pub(super) struct Flags {
    pub ignores_case: bool,
    pub unicode_case: bool,
    pub unicode_classes: bool,
    pub dot_matches_all: bool,
    pub multiline: bool,
    pub unix_lines: bool,
    comments: bool,
}

impl Flags {
    pub fn set(&mut self, letter: char, is_on: bool) -> Result<()> {
        match letter {
            'i' => self.ignores_case = is_on,
            'u' => self.unicode_case = is_on,
            'U' => {
                self.unicode_classes = is_on;
                self.unicode_case = is_on;
            }
            's' => self.dot_matches_all = is_on,
            'm' => self.multiline = is_on,
            'd' => self.unix_lines = is_on,
            'x' => self.comments = is_on,
            'c' => return unsupported("the flag c"),
            _ => return Err(Problem::Invalid),
        }
        Ok(())
    }
}

/// The unread part of a pattern.
pub(super) struct Source<'a> {
    pub rest: &'a str,
    pub flags: Flags,
}

impl<'a> Source<'a> {
    /// The next character outside of comments.
    pub fn peek(&mut self) -> Option<char> {
        while self.flags.comments {
            self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']);
            if !self.rest.starts_with('#') {
                break;
            }
            let is_unix = self.flags.unix_lines;
            let is_end = |c| c == '\n' || !is_unix && "\r\u{85}\u{2028}\u{2029}".contains(c);
            self.rest = self.rest.trim_start_matches(|c| !is_end(c));
        }
        self.rest.chars().next()
    }

    /// Takes the next character outside of comments, which must exist.
    pub fn take(&mut self) -> Result<char> {
        self.peek();
        self.take_exact()
    }

    /// Takes the next character, even a space.
    pub fn take_exact(&mut self) -> Result<char> {
        let c = self.rest.chars().next().ok_or(Problem::Invalid)?;
        self.rest = &self.rest[c.len_utf8()..];
        Ok(c)
    }

    /// Takes `expected` if it is next.
    pub fn skip(&mut self, expected: char) -> bool {
        self.peek() == Some(expected) && self.take_exact().is_ok()
    }

    /// Takes the text before `end`, and `end`.
    pub fn until(&mut self, end: char) -> Result<&'a str> {
        let (text, rest) = self.rest.split_once(end).ok_or(Problem::Invalid)?;
        self.rest = rest;
        Ok(text)
    }

    /// Takes a digit if the number that it continues stays within `max`, and returns that number.
    pub fn digit(&mut self, number: u32, radix: u32, max: u32) -> Option<u32> {
        let digit = self.peek()?.to_digit(radix)?;
        let longer = number.checked_mul(radix)?.checked_add(digit).filter(|it| *it <= max)?;
        self.rest = &self.rest[1..];
        Some(longer)
    }

    /// Takes a number of up to `digits` digits.
    pub fn number(&mut self, radix: u32, digits: usize, max: u32) -> Result<u32> {
        let mut number = self.digit(0, radix, max).ok_or(Problem::Invalid)?;
        for _ in 1..digits {
            let Some(longer) = self.digit(number, radix, max) else { break };
            number = longer;
        }
        Ok(number)
    }

    fn hexadecimal(&mut self, digits: usize) -> Result<u32> {
        (0..digits).try_fold(0, |code, _| self.digit(code, 16, u32::MAX).ok_or(Problem::Invalid))
    }

    /// Reads the character for which a backslash and `letter` stand.
    pub fn escaped(&mut self, letter: char) -> Result<char> {
        let code = match letter {
            'a' => 0x07,
            'e' => 0x1b,
            'f' => 0x0c,
            'n' => 0x0a,
            'r' => 0x0d,
            't' => 0x09,
            'c' => u32::from(self.take()?) ^ 0x40,
            '0' => self.number(8, 3, 0o377)?,
            'x' if self.skip('{') => {
                let code = self.number(16, usize::MAX, char::MAX.into())?;
                self.skip('}').then_some(code).ok_or(Problem::Invalid)?
            }
            'x' => self.hexadecimal(2)?,
            'u' => self.utf16()?,
            'N' if self.skip('{') => return unsupported(r"\N"),
            _ if letter.is_ascii_alphanumeric() => return Err(Problem::Invalid),
            _ => letter.into(),
        };
        char::from_u32(code).map_or_else(|| unsupported("half of a surrogate pair"), Ok)
    }

    /// Reads the digits of `\u00e4`, or of a surrogate pair.
    fn utf16(&mut self) -> Result<u32> {
        let first = self.hexadecimal(4)?;
        let second = self.rest.strip_prefix(r"\u").filter(|_| (0xd800..0xdc00).contains(&first));
        let Some(rest) = second else { return Ok(first) };
        self.rest = rest;
        let units = [first as u16, self.hexadecimal(4)? as u16];
        Ok(char::decode_utf16(units).next().and_then(|c| c.ok()).map_or(first, u32::from))
    }
}

/// Replaces each `\Q…\E` by escapes.
pub(super) fn unquoted(pattern: &str) -> String {
    let mut out = String::new();
    let mut chars = pattern.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
        } else if let Some(quoted) = chars.as_str().strip_prefix('Q') {
            let (literal, rest) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            out.extend(literal.chars().map(|c| format!(r"\x{{{:x}}}", u32::from(c))));
            chars = rest.chars();
        } else {
            out.push(c);
            out.extend(chars.next());
        }
    }
    out
}
