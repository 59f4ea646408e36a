//! A recursive descent parser for expressions and operators. Operands are parsed in
//! [`super::operands`], and unary tests in [`super::unary_tests`].
//!
//! Nesting is limited, so hostile input causes an error and not a stack overflow. Operator chains
//! are flat, so the tree is never deeper than the nesting limit.

use std::collections::HashSet;

use super::lexer::{Spanned, Token, tokens};
use crate::error::FeelError;
use crate::model::ast::{Access, BinaryOp, Binding, BuiltinId, Expr, Quantifier, Range};

/// Maximum length of an expression, in bytes.
const MAX_LEN: usize = 64 * 1024;
/// Maximum nesting of parentheses, lists, calls and similar constructs.
const MAX_NESTING: usize = 64;
/// Words that are never a variable.
pub(crate) const RESERVED: [&str; 11] =
    ["null", "true", "false", "in", "return", "then", "else", "satisfies", "and", "or", "function"];
/// Words that a name of several words may contain only if it names a built-in function.
pub(crate) const KEYWORDS: [&str; 18] = [
    "null",
    "true",
    "false",
    "if",
    "then",
    "else",
    "for",
    "in",
    "return",
    "some",
    "every",
    "satisfies",
    "and",
    "or",
    "between",
    "instance",
    "function",
    "external",
];

/// Resolves calls of built-in functions, whose names may contain spaces and keywords.
pub(crate) trait Signatures {
    /// Whether a function with this name exists.
    fn exists(&self, name: &str) -> bool;
    /// The function with this name that accepts `count` arguments.
    fn find(&self, name: &str, count: usize) -> Option<BuiltinId>;
    /// The function with this name that has these parameters, and its full parameter list.
    fn find_named(
        &self,
        name: &str,
        parameters: &[String],
    ) -> Option<(BuiltinId, &'static [&'static str])>;
}

/// Parses an expression (without the leading `=`).
pub(crate) fn parse(text: &str, builtins: &dyn Signatures) -> Result<Expr, FeelError> {
    let mut parser = Parser::new(text, builtins)?;
    let expr = parser.expression()?;
    match parser.peek() {
        Token::End => Ok(expr),
        _ => parser.unexpected("an operator or the end of the expression"),
    }
}

/// The tokens and the current position.
pub(crate) struct Parser<'a> {
    text: &'a str,
    pub builtins: &'a dyn Signatures,
    tokens: Vec<Spanned>,
    pub pos: usize,
    nesting: usize,
    /// Positions of the `if` tokens that have a `then`. Any other `if` is a name.
    conditions: HashSet<usize>,
    /// The position of the first unary test whose syntax Camunda rejects.
    pub extended_test: Option<usize>,
}

/// Returns the positions of the `if` tokens that have a matching `then`.
fn conditions(tokens: &[Spanned]) -> HashSet<usize> {
    let mut found = HashSet::new();
    // The unmatched `if` tokens, for each enclosing pair of brackets.
    let mut open: Vec<Vec<usize>> = vec![Vec::new()];
    for (at, spanned) in tokens.iter().enumerate() {
        match &spanned.token {
            Token::Sign("(" | "[" | "{") => open.push(Vec::new()),
            Token::Sign(")" | "]" | "}") if open.len() > 1 => drop(open.pop()),
            Token::Word(word) => match (word.as_str(), open.last_mut()) {
                ("if", Some(open)) => open.push(at),
                ("then", Some(open)) => found.extend(open.pop()),
                _ => {}
            },
            _ => {}
        }
    }
    found
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a str, builtins: &'a dyn Signatures) -> Result<Parser<'a>, FeelError> {
        if text.len() > MAX_LEN {
            return Err(FeelError::TooLarge { limit: MAX_LEN, unit: "bytes" });
        }
        let tokens = tokens(text)?;
        let conditions = conditions(&tokens);
        Ok(Parser { text, builtins, tokens, pos: 0, nesting: 0, conditions, extended_test: None })
    }

    /// The source text of the tokens `from..to`.
    pub fn written(&self, from: usize, to: usize) -> &'a str {
        let start = self.tokens.get(from).map_or(0, |spanned| spanned.start);
        let end = to.checked_sub(1).and_then(|last| self.tokens.get(last));
        self.text.get(start..end.map_or(start, |spanned| spanned.end)).unwrap_or("")
    }

    pub fn at(&self, ahead: usize) -> &Token {
        const END: &Token = &Token::End;
        self.tokens.get(self.pos + ahead).map_or(END, |spanned| &spanned.token)
    }

    pub fn peek(&self) -> &Token {
        self.at(0)
    }

    pub fn next(&mut self) -> Token {
        let token = self.peek().clone();
        self.pos += 1;
        token
    }

    pub fn syntax<T>(&self, message: String) -> Result<T, FeelError> {
        let spanned = self.tokens.get(self.pos).or(self.tokens.last());
        Err(FeelError::Syntax { message, column: spanned.map_or(1, |spanned| spanned.column) })
    }

    pub fn unexpected<T>(&self, expected: &str) -> Result<T, FeelError> {
        self.syntax(format!("expected {expected}, found {}", self.peek().describe()))
    }

    pub fn is_sign(&self, sign: &str) -> bool {
        matches!(self.peek(), Token::Sign(found) if *found == sign)
    }

    pub fn is_word(&self, word: &str) -> bool {
        matches!(self.peek(), Token::Word(found) if found == word)
    }

    pub fn take_sign(&mut self, sign: &str) -> bool {
        let found = self.is_sign(sign);
        self.pos += usize::from(found);
        found
    }

    pub fn take_word(&mut self, word: &str) -> bool {
        let found = self.is_word(word);
        self.pos += usize::from(found);
        found
    }

    pub fn expect_sign(&mut self, sign: &str) -> Result<(), FeelError> {
        if self.take_sign(sign) { Ok(()) } else { self.unexpected(&format!("'{sign}'")) }
    }

    pub fn expect_word(&mut self, word: &str) -> Result<(), FeelError> {
        if self.take_word(word) { Ok(()) } else { self.unexpected(&format!("'{word}'")) }
    }

    pub fn nested<T>(
        &mut self,
        parse: impl FnOnce(&mut Self) -> Result<T, FeelError>,
    ) -> Result<T, FeelError> {
        // The whole expression passes here too, and is not nested in anything.
        if self.nesting > MAX_NESTING {
            return Err(FeelError::TooLarge { limit: MAX_NESTING, unit: "levels of nesting" });
        }
        self.nesting += 1;
        let result = parse(self);
        self.nesting -= 1;
        result
    }

    pub fn expression(&mut self) -> Result<Expr, FeelError> {
        self.nested(|parser| match parser.clause() {
            Some("if") => parser.conditional(),
            Some("for") => parser.iteration(),
            Some("some") => parser.quantified(Quantifier::Some),
            Some("every") => parser.quantified(Quantifier::Every),
            _ => parser.disjunction(),
        })
    }

    /// Returns the current keyword if it starts an `if`, `for`, `some` or `every` expression.
    /// Otherwise the word is a name.
    pub fn clause(&self) -> Option<&'static str> {
        let Token::Word(word) = self.peek() else { return None };
        let clause = ["if", "for", "some", "every"].into_iter().find(|known| known == word)?;
        let begins = match clause {
            "if" => self.conditions.contains(&self.pos),
            _ => {
                matches!(self.at(1), Token::Word(_) | Token::Quoted(_))
                    && matches!(self.at(2), Token::Word(word) if word == "in")
            }
        };
        begins.then_some(clause)
    }

    fn conditional(&mut self) -> Result<Expr, FeelError> {
        self.expect_word("if")?;
        let condition = Box::new(self.expression()?);
        self.expect_word("then")?;
        let then = Box::new(self.expression()?);
        self.expect_word("else")?;
        Ok(Expr::If(condition, then, Box::new(self.expression()?)))
    }

    fn iteration(&mut self) -> Result<Expr, FeelError> {
        self.expect_word("for")?;
        let bindings = self.bindings()?;
        self.expect_word("return")?;
        Ok(Expr::For(bindings, Box::new(self.expression()?)))
    }

    fn quantified(&mut self, quantifier: Quantifier) -> Result<Expr, FeelError> {
        self.pos += 1;
        let bindings = self.bindings()?;
        self.expect_word("satisfies")?;
        Ok(Expr::Quantified(quantifier, bindings, Box::new(self.expression()?)))
    }

    /// `x in list, y in 1..3`; the commas are optional after `some` and `every`.
    fn bindings(&mut self) -> Result<Vec<Binding>, FeelError> {
        let mut out = Vec::new();
        loop {
            let name = self.name("a name")?;
            self.expect_word("in")?;
            let mut over = self.expression()?;
            if self.take_sign("..") {
                let high = self.expression()?;
                let range = Range { low: over, low_closed: true, high, high_closed: true };
                over = Expr::Range(Box::new(range));
            }
            out.push(Binding { name: name.into(), over });
            if !self.take_sign(",") {
                return Ok(out);
            }
        }
    }

    pub fn name(&mut self, expected: &str) -> Result<String, FeelError> {
        match self.peek().clone() {
            Token::Quoted(name) => {
                self.pos += 1;
                Ok(name)
            }
            Token::Word(name) if !RESERVED.contains(&name.as_str()) => {
                self.pos += 1;
                Ok(name)
            }
            _ => self.unexpected(expected),
        }
    }

    fn disjunction(&mut self) -> Result<Expr, FeelError> {
        let first = self.conjunction()?;
        if !self.is_word("or") {
            return Ok(first);
        }
        let mut terms = vec![first];
        while self.take_word("or") {
            terms.push(self.conjunction()?);
        }
        Ok(Expr::Or(terms))
    }

    fn conjunction(&mut self) -> Result<Expr, FeelError> {
        let first = self.comparison()?;
        if !self.is_word("and") {
            return Ok(first);
        }
        let mut terms = vec![first];
        while self.take_word("and") {
            terms.push(self.comparison()?);
        }
        Ok(Expr::And(terms))
    }

    pub fn comparison_op(&mut self) -> Option<BinaryOp> {
        let Token::Sign(sign) = self.peek() else { return None };
        let op = match *sign {
            "=" => BinaryOp::Equal,
            "!=" => BinaryOp::NotEqual,
            "<" => BinaryOp::Less,
            "<=" => BinaryOp::LessOrEqual,
            ">" => BinaryOp::Greater,
            ">=" => BinaryOp::GreaterOrEqual,
            _ => return None,
        };
        self.pos += 1;
        Some(op)
    }

    fn comparison(&mut self) -> Result<Expr, FeelError> {
        if let Some(op) = self.comparison_op() {
            // `< 5 or > 10`: the left operand is the value under test.
            return Ok(Expr::Compare(op, Box::new(self.sum()?)));
        }
        let left = self.sum()?;
        if let Some(op) = self.comparison_op() {
            let right = self.sum()?;
            return Ok(Expr::Chain(Box::new(left), vec![(op, right)]));
        }
        if self.take_word("between") {
            let low = self.sum()?;
            self.expect_word("and")?;
            let high = self.sum()?;
            return Ok(Expr::Between(Box::new(left), Box::new(low), Box::new(high)));
        }
        if self.take_word("in") {
            return Ok(Expr::In(Box::new(left), self.tests()?));
        }
        if self.take_word("instance") {
            self.expect_word("of")?;
            return Ok(Expr::InstanceOf(Box::new(left), self.type_of()?));
        }
        Ok(left)
    }

    fn chain(
        &mut self,
        operand: fn(&mut Self) -> Result<Expr, FeelError>,
        signs: &[(&str, BinaryOp)],
    ) -> Result<Expr, FeelError> {
        let first = operand(self)?;
        let mut rest = Vec::new();
        while let Some((sign, op)) = signs.iter().find(|(sign, _)| self.is_sign(sign)) {
            self.take_sign(sign);
            rest.push((*op, operand(self)?));
        }
        Ok(if rest.is_empty() { first } else { Expr::Chain(Box::new(first), rest) })
    }

    pub fn sum(&mut self) -> Result<Expr, FeelError> {
        self.chain(Self::product, &[("+", BinaryOp::Add), ("-", BinaryOp::Subtract)])
    }

    fn product(&mut self) -> Result<Expr, FeelError> {
        self.chain(Self::power, &[("*", BinaryOp::Multiply), ("/", BinaryOp::Divide)])
    }

    fn power(&mut self) -> Result<Expr, FeelError> {
        self.chain(Self::negation, &[("**", BinaryOp::Power)])
    }

    fn negation(&mut self) -> Result<Expr, FeelError> {
        if self.take_sign("-") {
            return self.nested(|parser| Ok(Expr::Negate(Box::new(parser.negation()?))));
        }
        let base = self.primary()?;
        let mut steps = Vec::new();
        loop {
            if self.take_sign(".") {
                let name = self.property()?;
                steps.push(if self.take_sign("(") {
                    Access::Call(Box::new(self.call(name)?))
                } else {
                    Access::Property(name)
                });
            } else if matches!(base, Expr::Call(_) | Expr::Function(_)) && self.take_sign("(") {
                // `f(1)(2)` calls the result of a call.
                steps.push(Access::Call(Box::new(self.call(String::new())?)));
            } else if self.is_sign("[") && !self.closes_range() {
                self.pos += 1;
                steps.push(Access::Filter(self.expression()?));
                self.expect_sign("]")?;
            } else if steps.is_empty() {
                return Ok(base);
            } else {
                return Ok(Expr::Postfix(Box::new(base), steps));
            }
        }
    }

    /// `[` after a value closes a range like `[1..5[` when nothing that starts a filter follows.
    fn closes_range(&self) -> bool {
        match self.at(1) {
            Token::End => true,
            Token::Sign(sign) => matches!(*sign, ")" | "]" | "," | "}" | "."),
            Token::Word(word) => matches!(word.as_str(), "and" | "or" | "then" | "else"),
            _ => false,
        }
    }

    /// Parses the name after a dot. Keywords and two-word property names are allowed.
    fn property(&mut self) -> Result<String, FeelError> {
        match self.next() {
            Token::Quoted(name) => Ok(name),
            Token::Word(word) => {
                if word == "time" && self.take_word("offset") {
                    return Ok("time offset".to_owned());
                }
                if matches!(word.as_str(), "start" | "end") && self.take_word("included") {
                    return Ok(format!("{word} included"));
                }
                Ok(word)
            }
            _ => {
                self.pos -= 1;
                self.unexpected("the name of a property")
            }
        }
    }
}
