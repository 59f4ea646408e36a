//! Parsing of operands: literals, names, calls, lists, contexts and parenthesized expressions.

use std::sync::Arc;

use super::lexer::Token;
use super::parser::{KEYWORDS, Parser, RESERVED};
use crate::error::FeelError;
use crate::model::ast::{Call, Expr, Lambda, Range};
use crate::model::temporal;
use crate::model::value::Value;

/// Maximum number of words in a function name: `years and months duration`.
const MAX_NAME_WORDS: usize = 4;

impl Parser<'_> {
    /// A literal, a name, a call, a collection or an expression in parentheses.
    pub fn primary(&mut self) -> Result<Expr, FeelError> {
        let literal = match self.peek() {
            Token::Number(number) => Value::Number(*number),
            Token::String(text) => Value::string(text),
            // Not every release reads a zone id in brackets, so the function decides.
            Token::At(text) if text.ends_with(']') => {
                let name = "date and time".to_owned();
                let builtin = self.builtins.find(&name, 1);
                let arguments = vec![Expr::Literal(Value::string(text))];
                let call = Call { name, builtin, arguments, names: Vec::new() };
                self.pos += 1;
                return Ok(Expr::Call(Box::new(call)));
            }
            Token::At(text) => Value::from(temporal::parse_any(text)),
            Token::Quoted(name) => {
                let name = name.clone();
                self.pos += 1;
                if self.take_sign("(") {
                    return Ok(Expr::Call(Box::new(self.call(name)?)));
                }
                return Ok(Expr::Name(name));
            }
            Token::Word(_) => return self.word(),
            Token::Sign("(") => return self.parenthesis(),
            Token::Sign("[") => return self.list(),
            Token::Sign("]") => {
                self.pos += 1;
                let low = self.expression()?;
                return self.range(low, false);
            }
            Token::Sign("{") => return self.context(),
            Token::Sign("?") => {
                self.pos += 1;
                return Ok(Expr::Name("?".to_owned()));
            }
            _ => return self.unexpected("an expression"),
        };
        self.pos += 1;
        Ok(Expr::Literal(literal))
    }

    fn word(&mut self) -> Result<Expr, FeelError> {
        if let Some(clause) = self.clause() {
            return self.syntax(format!("'{clause}' needs parentheses beside an operator"));
        }
        if let Some((name, words)) = self.function_name() {
            self.pos += words + 1;
            return Ok(Expr::Call(Box::new(self.call(name)?)));
        }
        let Token::Word(word) = self.peek().clone() else { return self.unexpected("a name") };
        let literal = match word.as_str() {
            "null" => Value::Null,
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            "function" => return self.function(),
            word if RESERVED.contains(&word) => return self.unexpected("an expression"),
            _ => {
                self.pos += 1;
                return Ok(Expr::Name(word));
            }
        };
        self.pos += 1;
        Ok(Expr::Literal(literal))
    }

    /// Returns the function name before a parenthesis, and its number of words. Only built-in
    /// functions may have keywords in a name of several words.
    fn function_name(&self) -> Option<(String, usize)> {
        let mut name = String::new();
        let mut reserved = false;
        for words in 1..=MAX_NAME_WORDS {
            let Token::Word(word) = self.at(words - 1) else { return None };
            if words > 1 {
                name.push(' ');
            }
            name.push_str(word);
            reserved |= KEYWORDS.contains(&word.as_str());
            if matches!(self.at(words), Token::Sign("(")) {
                let alone = words == 1 && !RESERVED.contains(&name.as_str());
                return (alone || !reserved || self.builtins.exists(&name))
                    .then_some((name, words));
            }
        }
        None
    }

    /// The arguments, after the opening parenthesis.
    pub fn call(&mut self, name: String) -> Result<Call, FeelError> {
        let mut arguments = Vec::new();
        let mut names = Vec::new();
        while !self.take_sign(")") {
            if !arguments.is_empty() && !self.take_sign(",") {
                return self.unexpected("',' or ')'");
            }
            names.extend(self.argument_name());
            arguments.push(self.expression()?);
        }
        if names.is_empty() {
            let builtin = self.builtins.find(&name, arguments.len());
            return Ok(Call { name, builtin, arguments, names });
        }
        if names.len() != arguments.len() {
            return self.syntax("arguments are given by name and by position".to_owned());
        }
        let Some((builtin, form)) = self.builtins.find_named(&name, &names) else {
            return Ok(Call { name, builtin: None, arguments, names });
        };
        // Arguments are sorted into parameter order. Missing ones are null.
        let mut given: Vec<(String, Expr)> = names.into_iter().zip(arguments).collect();
        let take = |parameter: &&str| match given.iter().position(|(name, _)| name == parameter) {
            Some(at) => given.swap_remove(at),
            None => (String::new(), Expr::Literal(Value::Null)),
        };
        let (names, arguments) = form.iter().map(take).unzip();
        Ok(Call { name, builtin: Some(builtin), arguments, names })
    }

    /// Parses `name:` or `name with spaces:` before an argument.
    fn argument_name(&mut self) -> Option<String> {
        let words = self.words();
        let named = words > 0 && matches!(self.at(words), Token::Sign(":"));
        if !named {
            return None;
        }
        let name = self.written(self.pos, self.pos + words).to_owned();
        self.pos += words + 1;
        Some(name)
    }

    /// The number of consecutive words at the current position.
    fn words(&self) -> usize {
        (0..).take_while(|at| matches!(self.at(*at), Token::Word(_))).count()
    }

    /// `function(x, y) x < y`.
    fn function(&mut self) -> Result<Expr, FeelError> {
        self.expect_word("function")?;
        self.expect_sign("(")?;
        let mut parameters = Vec::new();
        let mut types = Vec::new();
        while !self.take_sign(")") {
            if !parameters.is_empty() {
                self.expect_sign(",")?;
            }
            let words = self.words();
            if words < 2 {
                parameters.push(self.name("a parameter")?);
            } else {
                parameters.push(self.written(self.pos, self.pos + words).to_owned());
                self.pos += words;
            }
            types.push(if self.take_sign(":") { Some(self.type_of()?) } else { None });
        }
        if self.is_word("external") {
            return Err(FeelError::Unsupported { what: "an external function".to_owned() });
        }
        let body = self.expression()?;
        Ok(Expr::Function(Arc::new(Lambda::new(parameters, types, body))))
    }

    fn parenthesis(&mut self) -> Result<Expr, FeelError> {
        self.expect_sign("(")?;
        let inner = self.expression()?;
        if self.is_sign("..") {
            return self.range(inner, false);
        }
        self.expect_sign(")")?;
        Ok(inner)
    }

    /// Parses a range, starting at `..`.
    fn range(&mut self, low: Expr, low_closed: bool) -> Result<Expr, FeelError> {
        self.expect_sign("..")?;
        let high = self.expression()?;
        let high_closed = self.is_sign("]");
        if !high_closed && !self.is_sign(")") && !self.is_sign("[") {
            return self.unexpected("']', ')' or '[' at the end of the range");
        }
        self.pos += 1;
        Ok(Expr::Range(Box::new(Range { low, low_closed, high, high_closed })))
    }

    fn list(&mut self) -> Result<Expr, FeelError> {
        self.expect_sign("[")?;
        let mut items = Vec::new();
        if self.take_sign("]") {
            return Ok(Expr::List(items));
        }
        loop {
            let item = self.expression()?;
            if items.is_empty() && self.is_sign("..") {
                return self.range(item, true);
            }
            items.push(item);
            if self.take_sign("]") {
                return Ok(Expr::List(items));
            }
            if !self.take_sign(",") {
                return self.unexpected("',' or ']'");
            }
        }
    }

    fn context(&mut self) -> Result<Expr, FeelError> {
        self.expect_sign("{")?;
        let mut entries = Vec::new();
        if self.take_sign("}") {
            return Ok(Expr::Context(entries));
        }
        loop {
            let key = self.key()?;
            self.expect_sign(":")?;
            entries.push((key, self.expression()?));
            if self.take_sign("}") {
                return Ok(Expr::Context(entries));
            }
            if !self.take_sign(",") {
                return self.unexpected("',' or '}'");
            }
        }
    }

    /// Parses a key: a string, or the source text up to the colon.
    fn key(&mut self) -> Result<String, FeelError> {
        if let (Token::String(text) | Token::Quoted(text), Token::Sign(":")) =
            (self.peek().clone(), self.at(1))
        {
            self.pos += 1;
            return Ok(text);
        }
        let start = self.pos;
        let ends = |token: &Token| match token {
            Token::End | Token::String(_) | Token::Quoted(_) | Token::At(_) => true,
            Token::Sign(sign) => matches!(*sign, ":" | "{" | "}" | "[" | "]" | ","),
            _ => false,
        };
        while !ends(self.peek()) {
            self.pos += 1;
        }
        match self.written(start, self.pos) {
            "" => self.unexpected("a key"),
            key => Ok(key.to_owned()),
        }
    }
}
