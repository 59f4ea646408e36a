//! Context functions.

use super::{Builtin, Outcome, builtin, spread, variadic};
use crate::eval::evaluator::Evaluator;
use crate::model::value::{Context, Value};

/// The steps for an entry of `context`, which hashes three keys and copies one.
const STEPS_PER_ENTRY: usize = 20;

pub(super) const TABLE: &[Builtin] = &[
    builtin(
        "get value",
        &[&["context", "key"], &["m", "key"], &["context", "keys"]],
        |this, args| {
            let [Value::Context(entries), key] = args else { return Ok(None) };
            Ok(match key {
                Value::String(key) => {
                    let entry = Value::from(entries.get(&**key).cloned());
                    this.decodings.read_entry(entries, &entry);
                    Some(entry)
                }
                Value::List(path) => {
                    this.budget.hold(key)?;
                    Some(walk(entries, path).unwrap_or(Value::Null))
                }
                _ => None,
            })
        },
    ),
    builtin("get entries", &[&["context"], &["m"]], |_, args| {
        let [Value::Context(entries)] = args else { return Ok(None) };
        let entry = |(key, value): (&String, &Value)| {
            let pair =
                [("key".to_owned(), Value::string(key)), ("value".to_owned(), value.clone())];
            Value::context(pair.into_iter().collect())
        };
        Ok(Some(Value::list(entries.iter().map(entry).collect())))
    }),
    builtin("context put", &[&["context", "key", "value"], &["context", "keys", "value"]], put),
    builtin("put", &[&["context", "key", "value"]], put),
    variadic("context merge", &[&["contexts"]], merge),
    variadic("put all", &[&["contexts"]], merge),
    builtin("context", &[&["entries"]], |this, args| {
        let [Value::List(items)] = args else { return Ok(Some(Value::Null)) };
        let mut out = Context::new();
        for item in items.iter() {
            let Value::Context(entry) = item else { return Ok(Some(Value::Null)) };
            let (Some(Value::String(key)), Some(value)) = (entry.get("key"), entry.get("value"))
            else {
                return Ok(Some(Value::Null));
            };
            this.budget.steps(STEPS_PER_ENTRY)?;
            this.budget.read(key.len())?;
            out.insert(key.to_string(), value.clone());
        }
        Ok(Some(Value::context(out)))
    }),
];

fn walk(entries: &Context, path: &[Value]) -> Option<Value> {
    let (first, rest) = path.split_first()?;
    let value = entries.get(first.as_str()?)?;
    match (value, rest) {
        (value, []) => Some(value.clone()),
        (Value::Context(inner), rest) => walk(inner, rest),
        _ => None,
    }
}

fn put(this: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    let [Value::Context(entries), key, value] = args else { return Ok(None) };
    Ok(match key {
        Value::String(key) => put_at(entries, &[Value::String(key.clone())], value),
        Value::List(path) => {
            // Each key is a level of the result, and of the recursion that builds it.
            this.budget.allow_depth(path.len())?;
            this.budget.hold(key)?;
            Some(put_at(entries, path, value).unwrap_or(Value::Null))
        }
        _ => None,
    })
}

fn put_at(entries: &Context, path: &[Value], value: &Value) -> Option<Value> {
    let (first, rest) = path.split_first()?;
    let key = first.as_str()?;
    let new = match (rest, entries.get(key)) {
        ([], _) => value.clone(),
        (rest, Some(Value::Context(inner))) => put_at(inner, rest, value)?,
        (rest, _) => put_at(&Context::new(), rest, value)?,
    };
    let mut out = entries.clone();
    out.insert(key.to_owned(), new);
    Some(Value::context(out))
}

fn merge(this: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    let mut out = Context::new();
    for item in spread(args) {
        let Value::Context(entries) = item else { return Ok(Some(Value::Null)) };
        this.spend(1 + entries.keys().map(|key| 1 + key.len()).sum::<usize>())?;
        out.extend(entries.iter().map(|(key, value)| (key.clone(), value.clone())));
    }
    Ok(Some(Value::context(out)))
}
