//! Parsing of unary tests: the input entries of decision tables, and the right side of `in`.

use super::lexer::Token;
use super::parser::{Parser, Signatures};
use crate::error::FeelError;
use crate::model::ast::{BinaryOp, Expr, Range, Test, Tests};
use crate::model::value::Value;

/// Parses an input entry. With `strict`, tests that Camunda rejects are errors: `= 1`, `!= 1` and
/// `> 1 and < 5`.
pub(crate) fn parse(
    text: &str,
    builtins: &dyn Signatures,
    strict: bool,
) -> Result<Tests, FeelError> {
    let mut parser = Parser::new(text, builtins)?;
    let tests = entry(&mut parser)?;
    let Some(position) = parser.extended_test.filter(|_| strict) else { return Ok(tests) };
    parser.pos = position;
    parser.unexpected("a test such as `1`, `not(1)`, `< 5`, `(1..5)` or `? > 1 and ? < 5`")
}

fn entry(parser: &mut Parser<'_>) -> Result<Tests, FeelError> {
    let all = parser.is_sign("-") && *parser.at(1) == Token::End;
    if all || *parser.peek() == Token::End {
        return Ok(Tests::Any);
    }
    if let Some(tests) = parser.negated() {
        return Ok(Tests::Not(tests));
    }
    let tests = parser.positive()?;
    match parser.peek() {
        Token::End => Ok(Tests::OneOf(tests)),
        _ => parser.unexpected("an operator, ',' or the end of the tests"),
    }
}

impl Parser<'_> {
    /// Parses `not(tests)` if nothing follows it. Otherwise `not` is the function.
    fn negated(&mut self) -> Option<Vec<Test>> {
        let start = self.pos;
        let mut read = || {
            self.expect_word("not")?;
            self.expect_sign("(")?;
            let tests = self.positive()?;
            self.expect_sign(")")?;
            Ok::<_, FeelError>(tests)
        };
        let tests = read().ok();
        if tests.is_none() || *self.peek() != Token::End {
            self.pos = start;
            return None;
        }
        tests
    }

    fn positive(&mut self) -> Result<Vec<Test>, FeelError> {
        let mut tests = vec![self.full_test()?];
        while self.take_sign(",") {
            tests.push(self.full_test()?);
        }
        Ok(tests)
    }

    /// Parses a test that may be a full condition on `?`.
    fn full_test(&mut self) -> Result<Test, FeelError> {
        let start = self.pos;
        if let Some(op) = self.comparison_op() {
            let test = Test::Compare(op, self.sum()?);
            let is_complete = matches!(self.peek(), Token::End | Token::Sign(_));
            if !is_complete || matches!(op, BinaryOp::Equal | BinaryOp::NotEqual) {
                self.extended_test.get_or_insert(start);
            }
            if is_complete {
                return Ok(test);
            }
            // `< 5 or > 10`.
            self.pos = start;
        }
        let expr = self.expression()?;
        let alone = matches!(expr, Expr::Literal(Value::Bool(_))) && *self.peek() == Token::End;
        Ok(if alone { Test::Equal(expr) } else { Test::Value(expr) })
    }

    /// Parses the right side of `in`.
    pub fn tests(&mut self) -> Result<Vec<Test>, FeelError> {
        if !self.is_sign("(") {
            return Ok(vec![self.test()?]);
        }
        // `(1..5)` is a range, `(1, 5)` and `(< 1, > 5)` are lists of tests.
        let start = self.pos;
        self.pos += 1;
        let mut tests = vec![self.full_test()?];
        if self.is_sign("..") {
            self.pos = start;
            return Ok(vec![self.test()?]);
        }
        while self.take_sign(",") {
            tests.push(self.full_test()?);
        }
        self.expect_sign(")")?;
        Ok(tests)
    }

    fn test(&mut self) -> Result<Test, FeelError> {
        self.nested(|parser| {
            if let Some(op) = parser.comparison_op() {
                return Ok(Test::Compare(op, parser.sum()?));
            }
            let low = parser.sum()?;
            if !parser.take_sign("..") {
                return Ok(Test::Value(low));
            }
            let high = parser.sum()?;
            let range = Range { low, low_closed: true, high, high_closed: true };
            Ok(Test::Value(Expr::Range(Box::new(range))))
        })
    }
}
