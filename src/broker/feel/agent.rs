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
    #[must_use]
    pub fn agent_parameters(&self) -> Vec<Value> {
        let mut calls = Vec::new();
        if let Some(expr) = &self.0.expr {
            find(expr, &mut calls);
        }
        calls.into_iter().filter_map(parameter).collect()
    }
}

fn parameter(call: &Call) -> Option<Value> {
    let (value, details) = call.arguments.split_first()?;
    let mut entries = Context::from_iter([("name".to_owned(), Value::from(path(value)?))]);
    for (name, detail) in DETAILS.into_iter().zip(details) {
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
