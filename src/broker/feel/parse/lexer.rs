//! The lexer.

use crate::error::FeelError;
use crate::model::number::Number;

/// A token and its position. The column counts characters from 1.
#[derive(Clone, Debug)]
pub(crate) struct Spanned {
    pub token: Token,
    pub column: usize,
    /// The start and end offsets, in bytes.
    pub start: usize,
    pub end: usize,
}

/// A token.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Token {
    Number(Number),
    String(String),
    /// A name or a keyword.
    Word(String),
    /// A name in backticks: never a keyword.
    Quoted(String),
    /// `@"…"`.
    At(String),
    /// Punctuation.
    Sign(&'static str),
    End,
}

impl Token {
    /// Describes the token for an error message.
    pub fn describe(&self) -> String {
        match self {
            Token::Number(number) => format!("'{number}'"),
            Token::String(_) => "a string".to_owned(),
            Token::Word(word) | Token::Quoted(word) => format!("'{word}'"),
            Token::At(_) => "a temporal literal".to_owned(),
            Token::Sign(sign) => format!("'{sign}'"),
            Token::End => "the end of the expression".to_owned(),
        }
    }
}

/// Longer signs first: the first match wins.
const SIGNS: [&str; 26] = [
    "**", "..", "!=", "<=", ">=", "->", "(", ")", "[", "]", "{", "}", ",", ":", ".", "+", "-", "*",
    "/", "<", ">", "=", "?", "|", ";", "@",
];

struct Lexer<'a> {
    text: &'a str,
    pos: usize,
    column: usize,
}

/// Splits `text` into tokens; the last is [`Token::End`].
pub(crate) fn tokens(text: &str) -> Result<Vec<Spanned>, FeelError> {
    let mut lexer = Lexer { text, pos: 0, column: 1 };
    let mut out = Vec::new();
    loop {
        lexer.skip_blank()?;
        let column = lexer.column;
        let start = lexer.pos;
        let token = lexer.next()?;
        let last = token == Token::End;
        out.push(Spanned { token, column, start, end: lexer.pos });
        if last {
            return Ok(out);
        }
    }
}

/// Whitespace as DMN defines it, which includes a few characters that Unicode does not.
pub(super) fn is_blank(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{180e}' | '\u{200b}' | '\u{feff}')
}

/// As in Java, currency symbols count as letters.
pub(super) fn starts_name(c: char) -> bool {
    c.is_alphabetic() || matches!(c, '_' | '$' | '¢'..='¥' | '₠'..='₿' | '\u{10000}'..='\u{effff}')
}

/// The ranges add the combining marks of Latin, Indic and Thai scripts.
pub(super) fn continues_name(c: char) -> bool {
    c.is_numeric() || starts_name(c) || matches!(c, '\u{300}'..='\u{36f}' | '\u{900}'..='\u{e4e}')
}

impl<'a> Lexer<'a> {
    fn rest(&self) -> &'a str {
        self.text.get(self.pos..).unwrap_or("")
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn bump(&mut self) -> Option<char> {
        let c = self.peek()?;
        self.pos += c.len_utf8();
        self.column += 1;
        Some(c)
    }

    fn error<T>(&self, message: impl Into<String>) -> Result<T, FeelError> {
        Err(FeelError::Syntax { message: message.into(), column: self.column })
    }

    fn take_while(&mut self, accept: impl Fn(char) -> bool) -> &'a str {
        let start = self.pos;
        while self.peek().is_some_and(&accept) {
            self.bump();
        }
        self.text.get(start..self.pos).unwrap_or("")
    }

    fn skip_blank(&mut self) -> Result<(), FeelError> {
        loop {
            self.take_while(is_blank);
            if self.rest().starts_with("//") {
                self.take_while(|c| c != '\n');
            } else if self.rest().starts_with("/*") {
                let Some(len) = self.rest()[2..].find("*/") else {
                    return self.error("a comment is not closed");
                };
                let end = self.pos + len + 4;
                while self.pos < end {
                    self.bump();
                }
            } else {
                return Ok(());
            }
        }
    }

    fn next(&mut self) -> Result<Token, FeelError> {
        let Some(c) = self.peek() else { return Ok(Token::End) };
        let second = self.rest().chars().nth(1);
        if c.is_ascii_digit() || c == '.' && second.is_some_and(|c| c.is_ascii_digit()) {
            return self.number();
        }
        if c == '"' {
            return Ok(Token::String(self.string()?));
        }
        if c == '@' && self.rest()[1..].trim_start_matches(is_blank).starts_with('"') {
            self.bump();
            self.take_while(is_blank);
            return Ok(Token::At(self.string()?));
        }
        if c == '`' {
            self.bump();
            let name = self.take_while(|c| c != '`').to_owned();
            if self.bump().is_none() {
                return self.error("a name in backticks is not closed");
            }
            return Ok(Token::Quoted(name));
        }
        if starts_name(c) {
            return Ok(Token::Word(self.take_while(continues_name).to_owned()));
        }
        let Some(sign) = SIGNS.into_iter().find(|sign| self.rest().starts_with(sign)) else {
            return self.error(format!("unexpected character '{c}'"));
        };
        for _ in sign.chars() {
            self.bump();
        }
        Ok(Token::Sign(sign))
    }

    fn number(&mut self) -> Result<Token, FeelError> {
        let start = self.pos;
        self.take_while(|c| c.is_ascii_digit());
        let mut ahead = self.rest().chars();
        if ahead.next() == Some('.') && ahead.next().is_some_and(|c| c.is_ascii_digit()) {
            self.bump();
            self.take_while(|c| c.is_ascii_digit());
        }
        let mut ahead = self.rest().chars();
        if matches!(ahead.next(), Some('e' | 'E')) {
            let sign = ahead.next();
            let digit = if matches!(sign, Some('+' | '-')) { ahead.next() } else { sign };
            if digit.is_some_and(|c| c.is_ascii_digit()) {
                self.bump();
                self.bump();
                self.take_while(|c| c.is_ascii_digit());
            }
        }
        let text = self.text.get(start..self.pos).unwrap_or("");
        match text.parse() {
            Ok(number) => Ok(Token::Number(number)),
            Err(()) => self.error(format!("'{text}' is not a number")),
        }
    }

    fn string(&mut self) -> Result<String, FeelError> {
        self.bump();
        let mut out = String::new();
        // As on the JVM, an escape directly after an escaped backslash is left unchanged.
        let mut after_backslash = false;
        loop {
            match self.bump() {
                None => return self.error("a string is not closed"),
                Some('"') => return Ok(out),
                Some('\\') => {
                    let Some(escaped) = self.bump() else {
                        return self.error("a string is not closed");
                    };
                    match escape(escaped).filter(|_| !after_backslash || escaped == '\\') {
                        Some(c) => out.push(c),
                        // Other backslashes are preserved, for regular expressions such as `"\d+"`.
                        None => out.extend(['\\', escaped]),
                    }
                    after_backslash = escaped == '\\';
                    continue;
                }
                Some(c) => out.push(c),
            }
            after_backslash = false;
        }
    }
}

/// Resolves the character after a backslash.
fn escape(c: char) -> Option<char> {
    Some(match c {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'b' => '\u{8}',
        'f' => '\u{c}',
        '"' | '\'' | '\\' => c,
        _ => return None,
    })
}
