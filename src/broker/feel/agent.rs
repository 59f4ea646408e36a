//! Extraction of the parameters that an AI agent provides: `fromAi(toolCall.city, "Where to
//! look")`.

use beegate_model::Millis;

use crate::eval::evaluator::Evaluator;
use crate::expression::Expression;
use crate::model::ast::{Access, Call, Expr};
use crate::model::budget::Budget;
use crate::model::value::{Context, Value};

/// Names of the arguments of `fromAi` after the first.
const DETAILS: [&str; 4] = ["description", "type", "schema", "options"];

impl Expression {
    /// Returns a context for each `fromAi` call, with the parameter's name and details.
    pub fn agent_parameters(&self) -> Vec<Value> {
        self.agent_calls().into_iter().filter_map(parameter).collect()
    }

    /// The first `fromAi` argument that cannot be read from the model, as an error message.
    pub fn agent_parameter_problem(&self) -> Option<String> {
        let (name, expected) = self.agent_calls().into_iter().find_map(invalid_argument)?;
        Some(format!("Expected fromAi() parameter '{name}' to be {expected}."))
    }

    fn agent_calls(&self) -> Vec<&Call> {
        let mut calls = Vec::new();
        if let Some(expr) = &self.0.expr {
            find(expr, &mut calls);
        }
        calls
    }
}

/// The name of the first invalid argument, and what it must be.
fn invalid_argument(call: &Call) -> Option<(&'static str, &'static str)> {
    if argument(call, 0, "value").and_then(path).is_none() {
        return Some(("value", "a reference, such as toolCall.city"));
    }
    details(call).find_map(|(name, detail)| match (name, detail) {
        ("description" | "type", Expr::Literal(Value::String(_))) => None,
        ("description" | "type", _) => Some((name, "a string literal")),
        (_, Expr::Context(_)) if is_constant(detail) => None,
        _ => Some((name, "a context of literals")),
    })
}

fn is_constant(expr: &Expr) -> bool {
    matches!(expr, Expr::Literal(_) | Expr::Negate(_) | Expr::List(_) | Expr::Context(_))
        && expr.children().into_iter().all(is_constant)
}

/// An argument.
fn argument<'a>(call: &'a Call, position: usize, name: &str) -> Option<&'a Expr> {
    if call.names.is_empty() {
        return call.arguments.get(position);
    }
    call.arguments.get(call.names.iter().position(|given| given == name)?)
}

fn details(call: &Call) -> impl Iterator<Item = (&'static str, &Expr)> {
    (1..).zip(DETAILS).filter_map(|(position, name)| Some((name, argument(call, position, name)?)))
}

fn parameter(call: &Call) -> Option<Value> {
    let value = argument(call, 0, "value")?;
    let mut entries = Context::from_iter([("name".to_owned(), Value::from(path(value)?))]);
    for (name, detail) in details(call) {
        // `fromAi` requires these arguments to be constants.
        let value =
            Evaluator::new(&Context::new(), Millis(0), &mut Budget::default()).eval(detail).ok()?;
        if !value.is_null() {
            entries.insert(name.to_owned(), value);
        }
    }
    Some(Value::context(entries))
}

/// Formats a path such as `toolCall.city`.
fn path(value: &Expr) -> Option<String> {
    match value {
        Expr::Name(name) => Some(name.clone()),
        Expr::Postfix(base, steps) => {
            let mut path = path(base)?;
            for step in steps {
                let Access::Property(name) = step else { return None };
                path.push('.');
                path.push_str(name);
            }
            Some(path)
        }
        _ => None,
    }
}

/// Collects the `fromAi` calls in an expression. The parser limits the recursion depth.
fn find<'a>(expr: &'a Expr, calls: &mut Vec<&'a Call>) {
    if let Expr::Call(call) = expr
        && call.name == "fromAi"
    {
        calls.push(call);
    }
    expr.children().into_iter().for_each(|child| find(child, calls));
}
