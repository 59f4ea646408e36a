//! The references of an expression to secrets, and to cluster variables that may hold such references.

use crate::expression::Expression;
use crate::model::ast::{Access, Expr};
use crate::model::value::Value;

/// The start of a reference to a secret, and of the text that stands for its value.
pub const SECRET_PREFIX: &str = "camunda.secrets.";

/// The names of the secrets whose placeholders are in a text.
pub fn secret_placeholders(text: &str) -> impl Iterator<Item = &str> {
    let ends_name =
        |character: char| !character.is_ascii_alphanumeric() && !"_-".contains(character);
    let names =
        text.split(SECRET_PREFIX).skip(1).filter_map(move |rest| rest.split(ends_name).next());
    names.filter(|name| !name.is_empty())
}

/// A path into the `camunda` context.
#[derive(Clone, Debug, Default)]
pub struct CamundaPath<'a> {
    /// The names after `camunda`.
    pub names: Vec<&'a str>,
    /// The keys that lead to it in the expression's result.
    pub place: Vec<&'a str>,
    /// Whether it ends up in a list or a context below that place.
    pub is_nested: bool,
}

impl<'a> CamundaPath<'a> {
    /// The name of the secret that it refers to, if it does.
    pub fn secret(&self) -> Option<&'a str> {
        if let ["secrets", name] = self.names[..] { Some(name) } else { None }
    }
}

/// What becomes of the value of a part of an expression.
#[derive(Clone, Copy, PartialEq)]
enum Role {
    /// It is the result, or a field of it.
    Result,
    /// It may be, depending on a condition.
    Branch,
    /// The result is computed from it.
    Operand,
}

impl Expression {
    /// Its paths into the `camunda` context.
    pub fn camunda_paths(&self) -> Vec<CamundaPath<'_>> {
        let mut found = Vec::new();
        if let Some(expr) = self.0.expr.as_ref().filter(|_| self.text().contains("camunda")) {
            find(expr, Role::Result, &CamundaPath::default(), &mut found);
        }
        found
    }

    /// The secrets that it names in a string, where they are not references.
    pub fn quoted_secrets(&self) -> Vec<&str> {
        let mut texts = Vec::from_iter(self.static_text());
        let mut open = Vec::from_iter(&self.0.expr);
        while let Some(expr) = open.pop() {
            if let Expr::Literal(Value::String(text)) = expr {
                texts.push(text);
            }
            open.extend(expr.children().into_iter().rev());
        }
        texts.into_iter().flat_map(secret_placeholders).collect()
    }
}

/// The parser limits the recursion depth.
fn find<'a>(expr: &'a Expr, role: Role, outer: &CamundaPath<'a>, found: &mut Vec<CamundaPath<'a>>) {
    let mut path = outer.clone();
    match expr {
        Expr::Postfix(base, steps) if matches!(&**base, Expr::Name(name) if name == "camunda") => {
            let names = steps.iter().map_while(|step| match step {
                Access::Property(name) => Some(name.as_str()),
                _ => None,
            });
            found.push(CamundaPath { names: names.collect(), ..outer.clone() });
        }
        Expr::Context(entries) if role == Role::Result => {
            for (key, value) in entries {
                path.place.push(key);
                find(value, role, &path, found);
                path.place.pop();
            }
            return;
        }
        Expr::If(condition, then, otherwise) if role != Role::Operand => {
            find(condition, Role::Operand, outer, found);
            find(then, Role::Branch, outer, found);
            return find(otherwise, Role::Branch, outer, found);
        }
        Expr::Context(_) | Expr::List(_) if role != Role::Operand => path.is_nested = true,
        _ => {}
    }
    expr.children().into_iter().for_each(|child| find(child, Role::Operand, &path, found));
}
