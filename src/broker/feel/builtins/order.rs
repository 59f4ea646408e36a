//! Functions that sort or deduplicate lists. Each handles 100,000 items within the budget.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hasher};

use super::lists::{concatenate, equal};
use super::{Builtin, Outcome, builtin, spread, variadic};
use crate::error::FeelError;
use crate::eval::evaluator::Evaluator;
use crate::model::ast::{Access, BinaryOp, Expr, Lambda};
use crate::model::environment::Local;
use crate::model::function::{Function, Kind};
use crate::model::value::Value;

pub(super) const TABLE: &[Builtin] = &[
    variadic("min", &[&["list"]], |this, args| extreme(this, args, Ordering::Less)),
    variadic("max", &[&["list"]], |this, args| extreme(this, args, Ordering::Greater)),
    builtin("sort", &[&["list", "precedes"]], |this, args| match args {
        [Value::List(items), Value::Function(precedes)] => sort(this, items, precedes),
        _ => Ok(None),
    }),
    variadic("union", &[&["lists"]], |this, args| match concatenate(this, args)? {
        Some(Value::List(items)) => Ok(Some(distinct(this, &items, 1)?)),
        _ => Ok(None),
    }),
    builtin("distinct values", &[&["list"]], |this, args| {
        let [Value::List(items)] = args else { return Ok(None) };
        Ok(Some(distinct(this, items, 1)?))
    }),
    builtin("duplicate values", &[&["list"]], |this, args| {
        let [Value::List(items)] = args else { return Ok(None) };
        Ok(Some(distinct(this, items, 2)?))
    }),
];

fn extreme(this: &mut Evaluator<'_>, args: &[Value], wanted: Ordering) -> Outcome {
    let items = spread(args);
    this.spend(items.len())?;
    let Some(mut best) = items.first() else { return Ok(Some(Value::Null)) };
    for item in items {
        this.budget.read(item.as_str().map_or(0, str::len))?;
        match item.order(best) {
            Some(order) if order == wanted => best = item,
            Some(_) => {}
            None => {
                let list = Value::list(items.to_vec());
                return this.reject(format!("{} is not comparable", list.quoted()));
            }
        }
    }
    Ok(Some(best.clone()))
}

/// Returns each value that occurs at least `min_count` times, in order of first occurrence.
fn distinct(
    this: &mut Evaluator<'_>,
    items: &[Value],
    min_count: usize,
) -> Result<Value, FeelError> {
    let mut counted: Vec<(&Value, usize)> = Vec::new();
    // Indices into `counted`, by hash. Values with the same hash are compared.
    let mut by_hash: HashMap<u64, Vec<usize>> = HashMap::new();
    for item in items {
        this.step()?;
        this.budget.weigh(item)?;
        let mut hasher = DefaultHasher::new();
        item.digest(&mut hasher);
        let indices = by_hash.entry(hasher.finish()).or_default();
        let mut same = None;
        for index in indices.iter() {
            if let Some((other, _)) = counted.get(*index)
                && equal(this, other, item)?
            {
                same = Some(*index);
                break;
            }
        }
        match same.and_then(|index| counted.get_mut(index)) {
            Some((_, count)) => *count += 1,
            None => {
                indices.push(counted.len());
                counted.push((item, 1));
            }
        }
    }
    let frequent = counted.into_iter().filter(|(_, count)| *count >= min_count);
    Ok(Value::list(frequent.map(|(item, _)| item.clone()).collect()))
}

/// Recognizes a comparator such as `function(a, b) a.x < b.x`, and returns its key expression and
/// operator.
fn key_of(lambda: &Lambda) -> Option<(&Expr, BinaryOp)> {
    let ([first, second], Expr::Chain(left, rest)) = (lambda.parameters.as_slice(), &lambda.body)
    else {
        return None;
    };
    let [(op @ (BinaryOp::Less | BinaryOp::Greater), right)] = rest.as_slice() else { return None };
    (path(left, first)? == path(right, second)?).then_some((left, *op))
}

/// The properties that an expression reads from `parameter`, if it does nothing else.
fn path<'a>(expr: &'a Expr, parameter: &str) -> Option<&'a [Access]> {
    let (base, steps) = match expr {
        Expr::Postfix(base, steps) => (&**base, steps.as_slice()),
        expr => (expr, &[][..]),
    };
    let is_plain = matches!(base, Expr::Name(name) if name == parameter)
        && steps.iter().all(|step| matches!(step, Access::Property(_)));
    is_plain.then_some(steps)
}

fn sort(this: &mut Evaluator<'_>, items: &[Value], precedes: &Function) -> Outcome {
    if items.len() > 1
        && let Kind::Closure { lambda, .. } = &*precedes.0
        && let Some((key, op)) = key_of(lambda)
    {
        let mut keys = Vec::with_capacity(items.len());
        for item in items {
            let local = Local::Arguments(lambda.clone(), vec![item.clone(); 2]);
            keys.push(this.with(local, |this| this.eval(key))?);
        }
        return sort_by_keys(this, items, &keys, op);
    }
    if precedes.parameters().len() != 2 {
        let count = precedes.parameters().len();
        return this
            .reject(format!("expect boolean function with 2 arguments, but found '{count}'"));
    }
    merge_sort(this, items, precedes)
}

fn not_boolean(this: &mut Evaluator<'_>, found: &Value) -> Outcome {
    let found = found.quoted();
    this.reject(format!(
        "fail to sort list by given precedes function: expected boolean but found '{found}'"
    ))
}

fn sort_by_keys(
    this: &mut Evaluator<'_>,
    items: &[Value],
    keys: &[Value],
    op: BinaryOp,
) -> Outcome {
    this.spend(items.len() * 2)?;
    this.budget.sort(keys)?;
    let mut pairs: Vec<(&Value, &Value)> = keys.iter().zip(items).collect();
    let comparable = keys.windows(2).all(|pair| match pair {
        [a, b] => a.order(b).is_some(),
        _ => true,
    });
    if !comparable {
        return not_boolean(this, &Value::Null);
    }
    pairs.sort_by(|(a, _), (b, _)| {
        let order = a.order(b).unwrap_or(Ordering::Equal);
        if op == BinaryOp::Greater { order.reverse() } else { order }
    });
    Ok(Some(Value::list(pairs.into_iter().map(|(_, item)| item.clone()).collect())))
}

/// A stable merge sort. It yields a permutation even if `precedes` is not a valid order.
fn merge_sort(this: &mut Evaluator<'_>, items: &[Value], precedes: &Function) -> Outcome {
    this.spend(items.len())?;
    let mut from = items.to_vec();
    let mut width = 1;
    while width < from.len() {
        let mut to = Vec::with_capacity(from.len());
        for pair in from.chunks(width * 2) {
            let (left, right) = pair.split_at(width.min(pair.len()));
            let mut left = left.iter().peekable();
            let mut right = right.iter().peekable();
            while let (Some(a), Some(b)) = (left.peek(), right.peek()) {
                let swap = match this.invoke(precedes, vec![(*b).clone(), (*a).clone()])? {
                    Value::Bool(swap) => swap,
                    other => return not_boolean(this, &other),
                };
                to.extend(if swap { right.next() } else { left.next() }.cloned());
            }
            to.extend(left.cloned());
            to.extend(right.cloned());
        }
        from = to;
        width *= 2;
    }
    Ok(Some(Value::list(from)))
}
