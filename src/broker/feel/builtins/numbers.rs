//! Numeric, boolean and conversion functions.

use beegate_model::Behaviour;

use super::{Builtin, Outcome, builtin, strings};
use crate::error::FeelError;
use crate::eval::evaluator::Evaluator;
use crate::model::number::{Number, Rounding};
use crate::model::value::Value;

pub(super) const TABLE: &[Builtin] = &[
    builtin("not", &[&["negand"]], |_, args| {
        Ok(Some(match args {
            [Value::Bool(value)] => Value::Bool(!value),
            _ => Value::Null,
        }))
    }),
    builtin("is defined", &[&["value"]], |_, args| {
        Ok(args.first().map(|value| Value::Bool(!value.is_null())))
    }),
    builtin("get or else", &[&["value", "default"]], |_, args| {
        Ok(match args {
            [Value::Null, default] => Some(default.clone()),
            [value, _] => Some(value.clone()),
            _ => None,
        })
    }),
    // A Zeebe extension that marks a value as provided by an AI agent.
    builtin(
        "fromAi",
        &[
            &["value"],
            &["value", "description"],
            &["value", "description", "type"],
            &["value", "description", "type", "schema"],
            &["value", "description", "type", "schema", "options"],
        ],
        |_, args| Ok(args.first().cloned()),
    )
    .part_of(Behaviour::FromAi),
    builtin("assert", &[&["value", "condition"], &["value", "condition", "cause"]], assert),
    builtin("string", &[&["from"]], |this, args| {
        let Some(value) = args.first().filter(|value| !value.is_null()) else {
            return Ok(Some(Value::Null));
        };
        let text = value.to_string();
        this.spend(text.len())?;
        Ok(Some(text.into()))
    }),
    builtin(
        "number",
        &[
            &["from"],
            &["from", "grouping separator"],
            &["from", "grouping separator", "decimal separator"],
        ],
        strings::number_from,
    ),
    builtin("decimal", &[&["n", "scale"], &["n", "scale", "mode"]], decimal),
    builtin("floor", &[&["n"], &["n", "scale"]], |this, args| round(this, args, Rounding::Floor)),
    builtin("ceiling", &[&["n"], &["n", "scale"]], |this, args| {
        round(this, args, Rounding::Ceiling)
    }),
    builtin("round up", &[&["n", "scale"]], |this, args| round(this, args, Rounding::Up)),
    builtin("round down", &[&["n", "scale"]], |this, args| round(this, args, Rounding::Down)),
    builtin("round half up", &[&["n", "scale"]], |this, args| round(this, args, Rounding::HalfUp)),
    builtin("round half down", &[&["n", "scale"]], |this, args| {
        round(this, args, Rounding::HalfDown)
    }),
    builtin("abs", &[&["number"], &["n"]], |_, args| {
        Ok(match args {
            [Value::Number(number)] => Some(number.abs().into()),
            [Value::Duration(duration)] => Some(Value::Duration(duration.abs())),
            [Value::Months(months)] => months.checked_abs().map(Value::Months),
            _ => None,
        })
    }),
    builtin("modulo", &[&["dividend", "divisor"]], modulo),
    builtin("sqrt", &[&["number"]], |_, args| {
        Ok(one(args).map(|number| match number.is_negative() {
            true => Value::Null,
            false => Value::from(number.map_f64(f64::sqrt)),
        }))
    }),
    builtin("log", &[&["number"]], |_, args| finite(args, f64::ln)),
    builtin("exp", &[&["number"]], |_, args| finite(args, f64::exp)),
    builtin("odd", &[&["number"]], |_, args| Ok(parity(args).map(|rest| (rest == 1).into()))),
    builtin("even", &[&["number"]], |_, args| Ok(parity(args).map(|rest| (rest == 0).into()))),
    builtin("random number", &[&[]], |this, _| {
        // A double has 53 significant bits.
        let bits = this.scope.random() >> 11;
        Ok(Number::from_f64(bits as f64 / (1_u64 << 53) as f64).map(Value::from))
    }),
];

fn one(args: &[Value]) -> Option<Number> {
    args.first()?.as_number()
}

/// Applies a function to a number. As on the JVM, an infinite result fails the evaluation.
fn finite(args: &[Value], function: fn(f64) -> f64) -> Outcome {
    let Some(number) = one(args) else { return Ok(None) };
    let result = number.map_f64(function).map(Value::from);
    result.map(Some).ok_or_else(|| FeelError::Failed("The result is not a finite number".into()))
}

/// The absolute value modulo 2. Returns 2 for a number with a fraction.
fn parity(args: &[Value]) -> Option<i64> {
    let rest = one(args)?.abs().remainder(Number::from(2_i64))?;
    Some(rest.as_i64().unwrap_or(2))
}

fn assert(_: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    let [value, condition, rest @ ..] = args else { return Ok(None) };
    if *condition == Value::Bool(true) {
        return Ok(Some(value.clone()));
    }
    let cause = rest.first().and_then(Value::as_str);
    Err(FeelError::Assertion(cause.unwrap_or("The condition is not fulfilled").to_owned()))
}

fn decimal(this: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    const MODES: [(&str, Rounding); 7] = [
        ("UP", Rounding::Up),
        ("DOWN", Rounding::Down),
        ("CEILING", Rounding::Ceiling),
        ("FLOOR", Rounding::Floor),
        ("HALF_UP", Rounding::HalfUp),
        ("HALF_DOWN", Rounding::HalfDown),
        ("HALF_EVEN", Rounding::HalfEven),
    ];
    let mode = match args.get(2) {
        None => Rounding::HalfEven,
        Some(mode) => {
            let Some(name) = mode.as_str() else { return Ok(None) };
            if name.eq_ignore_ascii_case("UNNECESSARY") {
                let rounded = round(this, args, Rounding::Down)?;
                return Ok(rounded.filter(|rounded| rounded.same(&args[0])));
            }
            let known = MODES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
            let Some((_, mode)) = known else {
                return this.reject(format!("Illegal argument '{name}' for rounding mode."));
            };
            *mode
        }
    };
    round(this, args, mode)
}

fn round(this: &mut Evaluator<'_>, args: &[Value], rounding: Rounding) -> Outcome {
    let Some(number) = one(args) else { return Ok(None) };
    let scale = match args.get(1) {
        None => 0,
        Some(Value::Number(scale)) => scale.to_int().unwrap_or(i64::MAX),
        Some(_) => return Ok(None),
    };
    match number.set_scale(scale, rounding) {
        Some(rounded) => Ok(Some(rounded.into())),
        None => this.reject(format!("A number does not have {scale} digits after the point")),
    }
}

/// The result has the sign of the divisor.
fn modulo(_: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    let [Value::Number(dividend), Value::Number(divisor)] = args else { return Ok(None) };
    if divisor.is_zero() {
        return Err(FeelError::Failed("Division by zero".to_owned()));
    }
    let rest = dividend
        .remainder(*divisor)
        .and_then(|rest| rest.checked_add(*divisor))
        .and_then(|rest| rest.remainder(*divisor));
    Ok(rest.map(Value::from))
}
