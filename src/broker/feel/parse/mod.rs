//! Parsing of expressions and unary tests into a syntax tree.

pub(crate) mod camunda;
mod lexer;
mod operands;
pub(crate) mod parser;
mod types;
pub(crate) mod unary_tests;
