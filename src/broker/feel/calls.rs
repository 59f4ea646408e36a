//! Finds calls that Camunda deploys, but that always yield null there.

use beegate_model::Release;

use crate::builtins::{self, Builtins};
use crate::eval::invocation::not_found;
use crate::model::ast::{Expr, Test, Tests};
use crate::parse::{parser, unary_tests};

/// A warning for each call, in an expression or in unary tests, that matches no function of the
/// release. Names that the text binds, or that are `defined` around it, may be functions.
pub fn unknown_calls(text: &str, release: Release, defined: &[&str]) -> Vec<String> {
    let roots = roots(text);
    let mut pending = Vec::from_iter(&roots);
    let mut defined = defined.to_vec();
    let mut calls = Vec::new();
    while let Some(expr) = pending.pop() {
        match expr {
            Expr::Call(call) => calls.push(call),
            Expr::Context(entries) => {
                // `{total: total(x)}` defines no function.
                let calls_itself =
                    |name: &str, value: &Expr| matches!(value, Expr::Call(it) if it.name == name);
                let names =
                    entries.iter().filter(|(name, value)| !calls_itself(name.as_str(), value));
                defined.extend(names.map(|(name, _)| name.as_str()));
            }
            Expr::Function(lambda) => defined.extend(lambda.parameters.iter().map(String::as_str)),
            Expr::For(bindings, _) | Expr::Quantified(_, bindings, _) => {
                defined.extend(bindings.iter().map(|binding| &*binding.name));
            }
            _ => {}
        }
        pending.extend(expr.children().into_iter().rev());
    }
    calls.retain(|call| {
        let is_builtin = call.builtin.is_some_and(|id| builtins::get(id).exists_in(release));
        !is_builtin && !defined.contains(&call.name.as_str())
    });
    calls.into_iter().map(|call| not_found(call)).collect()
}

/// Invalid text has none; its deployment says why.
fn roots(text: &str) -> Vec<Expr> {
    let expr = |(Test::Compare(_, expr) | Test::Equal(expr) | Test::Value(expr))| expr;
    // Tests come first, because their `not(a, b)` is no call.
    match unary_tests::parse(text, &Builtins, false) {
        Ok(Tests::OneOf(tests) | Tests::Not(tests)) => tests.into_iter().map(expr).collect(),
        _ => Vec::from_iter(parser::parse(text, &Builtins)),
    }
}

/// The function that hides the input of a test from Camunda, which then never finds a match.
///
/// Camunda first evaluates a test without `?`, and again with it only if that fails. A function
/// with any number of arguments turns the failure into null.
pub(crate) fn hiding_input(tests: &Tests) -> Option<&str> {
    let (Tests::OneOf(tests) | Tests::Not(tests)) = tests else { return None };
    tests.iter().find_map(|test| {
        let Test::Value(root) = test else { return None };
        let mut hiding = None;
        let mut pending = vec![(root, None)];
        while let Some((expr, around)) = pending.pop() {
            if matches!(expr, Expr::Name(name) if name == "?") {
                hiding = Some(around?);
            }
            for (position, child) in expr.children().into_iter().enumerate() {
                pending.push((child, around.or_else(|| repeating(expr, position))));
            }
        }
        hiding
    })
}

/// The name of the called function, if this argument belongs to its repeated parameter.
fn repeating(expr: &Expr, position: usize) -> Option<&str> {
    let Expr::Call(call) = expr else { return None };
    let builtin = builtins::get(call.builtin?);
    let is_repeated = builtin.variadic && position + 1 >= builtin.forms.first()?.len();
    (is_repeated && call.names.is_empty()).then_some(&call.name)
}
