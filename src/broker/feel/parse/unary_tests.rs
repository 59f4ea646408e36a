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
        let is_comparison = self.is_comparison();
        let expr = self.expression()?;
        let is_standard = matches!(
            expr,
            Expr::Compare(op, _) if !matches!(op, BinaryOp::Equal | BinaryOp::NotEqual)
        );
        if is_comparison && !is_standard {
            self.extended_test.get_or_insert(start);
        }
        Ok(match expr {
            Expr::Compare(op, right) if is_comparison => Test::Compare(op, *right),
            expr => self.value_test(expr),
        })
    }

    fn is_comparison(&self) -> bool {
        matches!(self.peek(), Token::Sign("=" | "!=" | "<" | "<=" | ">" | ">="))
    }

    /// Parses the right side of `in`.
    pub fn tests(&mut self) -> Result<Vec<Test>, FeelError> {
        if self.opens_range() || !self.take_sign("(") {
            return Ok(vec![self.test()?]);
        }
        let tests = self.positive()?;
        self.expect_sign(")")?;
        Ok(tests)
    }

    /// As in Camunda, a test that is no comparison or range extends as far as possible:
    /// `a in b and c` means `a in (b and c)`.
    fn test(&mut self) -> Result<Test, FeelError> {
        if let Some(op) = self.comparison_op() {
            return self.nested(|parser| Ok(Test::Compare(op, parser.sum()?)));
        }
        if self.opens_range() {
            return Ok(Test::Value(self.primary()?));
        }
        let low = self.expression()?;
        if !self.take_sign("..") {
            return Ok(self.value_test(low));
        }
        let range = Range { low, low_closed: true, high: self.sum()?, high_closed: true };
        Ok(Test::Value(Expr::Range(Box::new(range))))
    }

    /// Whether the current token is the opening bracket of a range.
    fn opens_range(&self) -> bool {
        if !self.is_sign("(") && !self.is_sign("[") {
            return self.is_sign("]");
        }
        let mut depth = 0;
        for token in (1..).map(|ahead| self.at(ahead)) {
            match token {
                Token::Sign("..") if depth == 0 => return true,
                Token::Sign(")" | "]" | "}" | ",") if depth == 0 => break,
                // The dots of `for i in 1..3` do not belong to the bracket.
                Token::Word(word) if depth == 0 && word == "in" => break,
                Token::Sign("(" | "[" | "{") => depth += 1,
                Token::Sign(")" | "]" | "}") => depth -= 1,
                Token::End => break,
                _ => {}
            }
        }
        false
    }

    /// A boolean literal at the very end is compared with the input. Any other is a condition.
    fn value_test(&self, expr: Expr) -> Test {
        let is_last = *self.peek() == Token::End && self.written(self.pos - 1, self.pos) != ")";
        match expr {
            Expr::Literal(Value::Bool(_)) if is_last => Test::Equal(expr),
            _ => Test::Value(expr),
        }
    }
}
