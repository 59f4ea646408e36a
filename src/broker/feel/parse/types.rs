//! Parsing of types.

use super::lexer::Token;
use super::parser::Parser;
use crate::error::FeelError;
use crate::model::types::Type;

/// Type names of several words: the canonical name and one spelling of it.
const MULTI_WORD_TYPES: [(&str, &[&str]); 5] = [
    ("date and time", &["date", "and", "time"]),
    ("days and time duration", &["days", "and", "time", "duration"]),
    ("days and time duration", &["day", "time", "duration"]),
    ("years and months duration", &["years", "and", "months", "duration"]),
    ("years and months duration", &["year", "month", "duration"]),
];

impl Parser<'_> {
    /// Parses a type.
    pub fn type_of(&mut self) -> Result<Type, FeelError> {
        self.nested(|parser| {
            for (name, words) in MULTI_WORD_TYPES {
                let matches = |(at, word): (usize, &&str)| {
                    matches!(parser.at(at), Token::Word(found) if found == word)
                };
                if words.iter().enumerate().all(matches) {
                    parser.pos += words.len();
                    return Ok(Type::Named(name.to_owned()));
                }
            }
            let mut name = match parser.take_word("function") {
                true => "function".to_owned(),
                false => parser.name("the name of a type")?,
            };
            while parser.take_sign(".") {
                name.extend([".", &parser.name("the name of a type")?]);
            }
            if !parser.take_sign("<") {
                return Ok(Type::Named(name));
            }
            parser.type_with(&name)
        })
    }

    /// Parses the type parameters after `<`.
    fn type_with(&mut self, name: &str) -> Result<Type, FeelError> {
        let mut entries = Vec::new();
        while !self.take_sign(">") {
            if !entries.is_empty() {
                self.expect_sign(",")?;
            }
            let mut key = String::new();
            if name == "context" {
                key = self.name("the name of an entry")?;
                self.expect_sign(":")?;
            }
            entries.push((key, self.type_of()?));
        }
        match (name, entries.len()) {
            ("context", _) => Ok(Type::Context(entries)),
            ("function", count) => {
                if self.take_sign("->") {
                    self.type_of()?;
                }
                Ok(Type::Function(count))
            }
            ("list", 1) => Ok(Type::List(Box::new(entries.remove(0).1))),
            ("range", 1) => Ok(Type::Range(Box::new(entries.remove(0).1))),
            _ => self.syntax(format!("invalid type parameters for '{name}'")),
        }
    }
}
