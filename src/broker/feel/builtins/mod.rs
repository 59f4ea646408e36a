//! The built-in functions.

mod contexts;
mod lists;
mod numbers;
mod order;
mod ranges;
mod strings;
mod temporal;

use beegate_model::{Behaviour, Release};

use crate::error::FeelError;
use crate::eval::evaluator::Evaluator;
use crate::model::ast::BuiltinId;
use crate::model::value::Value;
use crate::parse::parser::Signatures;

/// The body of a function. It returns `None` if the arguments are invalid.
type Run = fn(&mut Evaluator<'_>, &[Value]) -> Outcome;

/// The result of a function body.
type Outcome = Result<Option<Value>, FeelError>;

/// A built-in function.
pub(crate) struct Builtin {
    /// Its name, with spaces.
    pub name: &'static str,
    /// The names of the parameters, one list for each form.
    pub forms: &'static [&'static [&'static str]],
    /// Whether the last parameter may be repeated.
    pub variadic: bool,
    /// Its body.
    pub run: Run,
    /// `None` if every Camunda release has it.
    part_of: Option<Behaviour>,
}

impl Builtin {
    const fn part_of(self, behaviour: Behaviour) -> Builtin {
        Builtin { part_of: Some(behaviour), ..self }
    }

    /// Whether a release has this function.
    pub fn exists_in(&self, release: Release) -> bool {
        self.part_of.is_none_or(|behaviour| behaviour.applies(release))
    }
}

const fn builtin(
    name: &'static str,
    forms: &'static [&'static [&'static str]],
    run: Run,
) -> Builtin {
    Builtin { name, forms, variadic: false, run, part_of: None }
}

const fn variadic(
    name: &'static str,
    forms: &'static [&'static [&'static str]],
    run: Run,
) -> Builtin {
    Builtin { name, forms, variadic: true, run, part_of: None }
}

/// The first argument, if it is a string.
fn text(args: &[Value]) -> Option<&str> {
    args.first()?.as_str()
}

/// Treats `f([1, 2])` and `f(1, 2)` alike.
fn spread(args: &[Value]) -> &[Value] {
    match args {
        [Value::List(items)] => items,
        args => args,
    }
}

const TABLES: [&[Builtin]; 7] = [
    strings::TABLE,
    numbers::TABLE,
    lists::TABLE,
    order::TABLE,
    contexts::TABLE,
    temporal::TABLE,
    ranges::TABLE,
];

/// All functions.
#[cfg(test)]
pub(crate) fn all() -> impl Iterator<Item = &'static Builtin> {
    TABLES.into_iter().flatten()
}

/// Returns the function that the parser resolved a call to.
pub(crate) fn get(id: BuiltinId) -> &'static Builtin {
    &TABLES[id.table][id.row]
}

fn named(name: &str) -> impl Iterator<Item = BuiltinId> {
    let rows = |table: usize| (0..TABLES[table].len()).map(move |row| BuiltinId { table, row });
    (0..TABLES.len()).flat_map(rows).filter(move |id| get(*id).name == name)
}

/// The signatures of all built-in functions, for the parser.
pub(crate) struct Builtins;

impl Signatures for Builtins {
    fn exists(&self, name: &str) -> bool {
        named(name).next().is_some()
    }

    fn find(&self, name: &str, count: usize) -> Option<BuiltinId> {
        named(name).find(|id| {
            let Builtin { forms, variadic, .. } = get(*id);
            forms.iter().any(|form| form.len() == count || *variadic && count > form.len())
        })
    }

    fn find_named(
        &self,
        name: &str,
        parameters: &[String],
    ) -> Option<(BuiltinId, &'static [&'static str])> {
        named(name).find_map(|id| {
            let has_all =
                |form: &&&[&str]| parameters.iter().all(|name| form.contains(&name.as_str()));
            get(id).forms.iter().find(has_all).map(|form| (id, *form))
        })
    }
}

impl Evaluator<'_> {
    /// Rejects a function's arguments with a specific reason.
    fn reject(&mut self, reason: impl Into<String>) -> Outcome {
        self.reason = Some(reason.into());
        Ok(None)
    }
}
