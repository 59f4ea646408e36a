//! The syntax tree.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::types::Type;
use super::value::Value;

/// A node. Depth is bounded by the parser, so recursion over it is safe.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Expr {
    /// A constant.
    Literal(Value),
    /// A variable, or the value under test (`?`).
    Name(String),
    /// `a.b[c].d`, flat, so that long paths do not nest.
    Postfix(Box<Expr>, Vec<Access>),
    /// `[a, b]`.
    List(Vec<Expr>),
    /// `{a: 1}`.
    Context(Vec<(String, Expr)>),
    /// A range.
    Range(Box<Range>),
    /// `-a`.
    Negate(Box<Expr>),
    /// Operators of one precedence, applied from the left; flat for the same reason.
    Chain(Box<Expr>, Vec<(BinaryOp, Expr)>),
    /// `< 5` as an expression: the left operand is the value under test.
    Compare(BinaryOp, Box<Expr>),
    /// `a and b and c`.
    And(Vec<Expr>),
    /// `a or b or c`.
    Or(Vec<Expr>),
    /// `a between b and c`.
    Between(Box<Expr>, Box<Expr>, Box<Expr>),
    /// `a in (tests)`.
    In(Box<Expr>, Vec<Test>),
    /// `a instance of type`.
    InstanceOf(Box<Expr>, Type),
    /// `if a then b else c`.
    If(Box<Expr>, Box<Expr>, Box<Expr>),
    /// `for x in xs return r`.
    For(Vec<Binding>, Box<Expr>),
    /// `some`/`every` x in xs satisfies c.
    Quantified(Quantifier, Vec<Binding>, Box<Expr>),
    /// `f(a)`: a call of a user-defined or built-in function.
    Call(Box<Call>),
    /// `function(a) a + 1`.
    Function(Arc<Lambda>),
}

/// A call of a function.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Call {
    /// The function's name.
    pub name: String,
    /// The built-in function that matches the name and arguments, if any.
    pub builtin: Option<BuiltinId>,
    /// The arguments: in parameter order for a built-in function, otherwise in source order.
    pub arguments: Vec<Expr>,
    /// The names of the arguments, if they are passed by name. An omitted one is empty.
    pub names: Vec<String>,
}

/// The position of a built-in function in the function tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BuiltinId {
    pub table: usize,
    pub row: usize,
}

/// A function literal.
#[derive(Debug, PartialEq)]
pub(crate) struct Lambda {
    pub parameters: Vec<String>,
    /// The types of the parameters that declare one.
    pub types: Vec<Option<Type>>,
    pub body: Expr,
    /// The names that the body may look up outside the function.
    pub outer_names: BTreeSet<Arc<str>>,
}

impl Lambda {
    pub fn new(parameters: Vec<String>, types: Vec<Option<Type>>, body: Expr) -> Lambda {
        let own = BTreeSet::from_iter(&parameters);
        let mut outer_names = BTreeSet::new();
        let mut pending = vec![&body];
        while let Some(expr) = pending.pop() {
            pending.extend(expr.children());
            let name = match expr {
                Expr::Name(name) if !own.contains(name) => name,
                // A call passes over a parameter that is no matching function.
                Expr::Call(call) => &call.name,
                // These can read the value under test without naming it.
                Expr::Compare(..) | Expr::Range(_) | Expr::And(_) | Expr::Or(_) => "?",
                _ => continue,
            };
            outer_names.insert(Arc::from(name));
        }
        Lambda { parameters, types, body, outer_names }
    }
}

/// A name bound to each item of a list in turn.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Binding {
    pub name: Arc<str>,
    pub over: Expr,
}

/// `some` or `every`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantifier {
    Some,
    Every,
}

/// A range literal.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Range {
    pub low: Expr,
    pub low_closed: bool,
    pub high: Expr,
    pub high_closed: bool,
}

/// Unary tests: the content of a decision table's input entry, or the right side of `in`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Tests {
    /// `-`, or nothing: any value.
    Any,
    /// One of these holds.
    OneOf(Vec<Test>),
    /// `not(…)`: none of these holds.
    Not(Vec<Test>),
}

/// A positive unary test.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Test {
    /// `< 5`.
    Compare(BinaryOp, Expr),
    /// A lone boolean literal, which the value must equal.
    Equal(Expr),
    /// A value to equal, a list or a range to be in, or a condition.
    Value(Expr),
}

/// Operators between two values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BinaryOp {
    Add,
    Subtract,
    Multiply,
    Divide,
    Power,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// One step of a path.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Access {
    /// `.name`.
    Property(String),
    /// `[index or condition]`.
    Filter(Expr),
    /// `.f(a)`: calls a function in a context. If the name is empty, the value itself is called.
    Call(Box<Call>),
}

impl Expr {
    /// The expressions directly inside this one, in the order of the text.
    pub fn children(&self) -> Vec<&Expr> {
        match self {
            Expr::Literal(_) | Expr::Name(_) => Vec::new(),
            Expr::Postfix(base, steps) => {
                let mut children = vec![&**base];
                for step in steps {
                    match step {
                        Access::Property(_) => {}
                        Access::Filter(filter) => children.push(filter),
                        Access::Call(call) => children.extend(&call.arguments),
                    }
                }
                children
            }
            Expr::List(items) | Expr::And(items) | Expr::Or(items) => items.iter().collect(),
            Expr::Context(entries) => entries.iter().map(|(_, value)| value).collect(),
            Expr::Range(range) => vec![&range.low, &range.high],
            Expr::Negate(inner) | Expr::Compare(_, inner) | Expr::InstanceOf(inner, _) => {
                vec![inner]
            }
            Expr::Chain(first, rest) => {
                std::iter::once(&**first).chain(rest.iter().map(|(_, right)| right)).collect()
            }
            Expr::Between(a, b, c) | Expr::If(a, b, c) => vec![a, b, c],
            Expr::In(value, tests) => {
                let tests = tests.iter().map(|test| match test {
                    Test::Compare(_, expr) | Test::Equal(expr) | Test::Value(expr) => expr,
                });
                std::iter::once(&**value).chain(tests).collect()
            }
            Expr::For(bindings, body) | Expr::Quantified(_, bindings, body) => {
                bindings.iter().map(|binding| &binding.over).chain([&**body]).collect()
            }
            Expr::Call(call) => call.arguments.iter().collect(),
            Expr::Function(lambda) => vec![&lambda.body],
        }
    }
}
