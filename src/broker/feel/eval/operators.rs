//! Operators on values. Each returns `None` if it is not defined for its operands.

use jiff::SignedDuration;
use jiff::civil;

use crate::model::ast::BinaryOp;
use crate::model::moment::Moment;
use crate::model::number::Number;
use crate::model::value::{RangeValue, Value};
use crate::model::zone::Zone;

impl BinaryOp {
    /// Whether this is a comparison operator.
    pub fn compares(self) -> bool {
        use BinaryOp::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
        matches!(self, Equal | NotEqual | Less | LessOrEqual | Greater | GreaterOrEqual)
    }
}

/// Applies `op`.
pub(crate) fn apply(op: BinaryOp, left: &Value, right: &Value) -> Option<Value> {
    match op {
        BinaryOp::Equal => left.equals(right).map(Value::Bool),
        BinaryOp::NotEqual => left.equals(right).map(|equal| Value::Bool(!equal)),
        BinaryOp::Less => left.order(right).map(|order| Value::Bool(order.is_lt())),
        BinaryOp::LessOrEqual => left.order(right).map(|order| Value::Bool(order.is_le())),
        BinaryOp::Greater => left.order(right).map(|order| Value::Bool(order.is_gt())),
        BinaryOp::GreaterOrEqual => left.order(right).map(|order| Value::Bool(order.is_ge())),
        BinaryOp::Add => add(left, right),
        BinaryOp::Subtract => subtract(left, right),
        BinaryOp::Multiply => multiply(left, right),
        BinaryOp::Divide => divide(left, right),
        BinaryOp::Power => match (left, right) {
            (Value::Number(a), Value::Number(b)) => a.power(*b).map(Value::from),
            _ => None,
        },
    }
}

fn add(left: &Value, right: &Value) -> Option<Value> {
    match (left, right) {
        (Value::Number(a), Value::Number(b)) => a.checked_add(*b).map(Value::from),
        (Value::String(a), Value::String(b)) => Some(format!("{a}{b}").into()),
        (Value::Duration(a), Value::Duration(b)) => a.checked_add(*b).map(Value::Duration),
        (Value::Months(a), Value::Months(b)) => a.checked_add(*b).map(Value::Months),
        (point, Value::Duration(duration)) => shift(point, *duration),
        (Value::Duration(duration), point) => shift(point, *duration),
        (point, Value::Months(months)) => shift_months(point, *months),
        (Value::Months(months), point) => shift_months(point, *months),
        _ => None,
    }
}

fn subtract(left: &Value, right: &Value) -> Option<Value> {
    match (left, right) {
        (Value::Number(a), Value::Number(b)) => a.subtract(*b).map(Value::from),
        (Value::Duration(a), Value::Duration(b)) => a.checked_sub(*b).map(Value::Duration),
        (Value::Months(a), Value::Months(b)) => a.checked_sub(*b).map(Value::Months),
        (point, Value::Duration(duration)) => shift(point, duration.checked_neg()?),
        (point, Value::Months(months)) => shift_months(point, months.checked_neg()?),
        (Value::Date(a), Value::Date(b)) => Some(Value::Duration(a.duration_since(*b))),
        (Value::Time(a, None), Value::Time(b, None)) => Some(Value::Duration(a.duration_since(*b))),
        (Value::Time(a, Some(a_zone)), Value::Time(b, Some(b_zone))) => {
            // For times with zones, the result is the absolute difference.
            let difference = a_zone.since_midnight(*a) - b_zone.since_midnight(*b);
            Some(Value::Duration(difference.abs()))
        }
        (Value::DateTime(a, a_zone), Value::DateTime(b, b_zone)) => {
            let local = a.duration_since(*b);
            match (a_zone, b_zone) {
                (None, None) => Some(Value::Duration(local)),
                (Some(a), Some(b)) => {
                    let offsets = a.offset().seconds() - b.offset().seconds();
                    let offsets = SignedDuration::from_secs(offsets.into());
                    Some(Value::Duration(local.checked_sub(offsets)?))
                }
                _ => None,
            }
        }
        _ => None,
    }
}

/// Whether an operation moves a date. It then has no result only if the year is out of range.
pub(crate) fn moves_date(op: BinaryOp, left: &Value, right: &Value) -> bool {
    let is_date = |value: &Value| matches!(value, Value::Date(_) | Value::DateTime(..));
    let is_duration = |value: &Value| matches!(value, Value::Duration(_) | Value::Months(_));
    match op {
        BinaryOp::Add if is_duration(left) => is_date(right),
        BinaryOp::Add | BinaryOp::Subtract => is_date(left) && is_duration(right),
        _ => false,
    }
}

fn shift(point: &Value, duration: SignedDuration) -> Option<Value> {
    match point {
        // A date counts as midnight, and the time of the sum is dropped.
        Value::Date(date) => Some(Value::Date(date.checked_add(duration)?.midnight())),
        Value::DateTime(at, None) => Some(Value::DateTime(at.checked_add(duration)?, None)),
        Value::DateTime(at, Some(zone)) => {
            let (at, zone) = zone.convert(at.checked_add(duration)?, zone.clone())?;
            Some(Value::DateTime(at, Some(zone)))
        }
        Value::Time(time, zone) => Some(Value::Time(time.wrapping_add(duration), zone.clone())),
        _ => None,
    }
}

fn shift_months(point: &Value, months: i64) -> Option<Value> {
    match point {
        Value::Date(date) => Some(Value::Date(date.checked_add_months(months)?)),
        Value::DateTime(at, zone) => {
            let at = at.checked_add_months(months)?;
            let Some(zone) = zone else { return Some(Value::DateTime(at, None)) };
            let (at, zone) = zone.at(at)?;
            Some(Value::DateTime(at, Some(zone)))
        }
        _ => None,
    }
}

/// Multiplies a duration. Like feel-scala, this truncates the factor to an integer.
fn times(duration: SignedDuration, factor: Number) -> Option<Value> {
    let factor = i32::try_from(factor.to_int()?).ok()?;
    duration.checked_mul(factor).map(Value::Duration)
}

fn part_of(duration: SignedDuration, divisor: Number) -> Option<Value> {
    let millis = Number::from(i64::try_from(duration.as_millis()).ok()?);
    Some(Value::Duration(SignedDuration::from_millis(millis.divide(divisor)?.to_int()?)))
}

fn multiply(left: &Value, right: &Value) -> Option<Value> {
    match (left, right) {
        (Value::Number(a), Value::Number(b)) => a.multiply(*b).map(Value::from),
        (Value::Duration(a), Value::Number(b)) | (Value::Number(b), Value::Duration(a)) => {
            times(*a, *b)
        }
        (Value::Months(a), Value::Number(b)) | (Value::Number(b), Value::Months(a)) => {
            a.checked_mul(b.to_int()?).map(Value::Months)
        }
        _ => None,
    }
}

/// Dividing a duration by a duration yields an integer.
fn divide(left: &Value, right: &Value) -> Option<Value> {
    match (left, right) {
        (Value::Number(a), Value::Number(b)) => a.divide(*b).map(Value::from),
        (Value::Duration(a), Value::Number(b)) => part_of(*a, *b),
        (Value::Months(a), Value::Number(b)) => {
            Some(Value::Months(Number::from(*a).divide(*b)?.to_int()?))
        }
        (Value::Duration(a), Value::Duration(b)) => {
            let quotient = a.as_millis().checked_div(b.as_millis())?;
            Some(Value::from(i64::try_from(quotient).ok()?))
        }
        (Value::Months(a), Value::Months(b)) => a.checked_div(*b).map(Value::from),
        _ => None,
    }
}

/// The item at `index`, which counts from 1, or from -1 at the end.
pub(crate) fn at(items: &[Value], index: Number) -> Option<Value> {
    let before = if index > Number::ZERO { Number::from(-1_i64) } else { items.len().into() };
    let offset = index.checked_add(before)?;
    if offset.is_negative() {
        return None;
    }
    items.get(usize::try_from(offset.to_int()?).ok()?).cloned()
}

/// The items that `for` iterates over: those of a list, or the integers or days of a range.
pub(crate) fn items(value: &Value) -> Option<Box<dyn Iterator<Item = Value>>> {
    match value {
        Value::List(items) => {
            let items = items.clone();
            Some(Box::new((0..items.len()).filter_map(move |at| items.get(at).cloned())))
        }
        Value::Range(range) => range_items(range),
        _ => None,
    }
}

fn range_items(range: &RangeValue) -> Option<Box<dyn Iterator<Item = Value>>> {
    let low = range.low.as_number()?;
    let high = range.high.as_number()?;
    let step = if low <= high { 1_i64 } else { -1 };
    let numbers = std::iter::successors(Some(low), move |n| n.checked_add(step.into()));
    let within = move |n: &Number| if step > 0 { *n <= high } else { *n >= high };
    Some(Box::new(numbers.take_while(within).map(Value::from)))
}

/// A property of a temporal value or a range.
pub(crate) fn property(value: &Value, name: &str) -> Option<Value> {
    match value {
        Value::Date(date) => date_property(*date, name),
        Value::Time(time, zone) => time_property(*time, zone.as_ref(), name),
        Value::DateTime(at, zone) => date_property(*at, name)
            .or_else(|| time_property(at.near().time(), zone.as_ref(), name)),
        Value::Duration(duration) => {
            let seconds = duration.as_secs();
            Some(Value::from(match name {
                "days" => seconds / 86_400,
                "hours" => seconds / 3_600 % 24,
                "minutes" => seconds / 60 % 60,
                "seconds" => seconds % 60,
                _ => return None,
            }))
        }
        Value::Months(months) => match name {
            "years" => Some(Value::from(months / 12)),
            "months" => Some(Value::from(months % 12)),
            _ => None,
        },
        Value::Range(range) => match name {
            "start" => Some(range.low.clone()),
            "end" => Some(range.high.clone()),
            "start included" => Some(Value::Bool(range.low_closed)),
            "end included" => Some(Value::Bool(range.high_closed)),
            _ => None,
        },
        _ => None,
    }
}

fn date_property(moment: Moment, name: &str) -> Option<Value> {
    let date = moment.near();
    let number = match name {
        "year" => moment.year(),
        "month" => i64::from(date.month()),
        "day" => i64::from(date.day()),
        "weekday" => i64::from(date.weekday().to_monday_one_offset()),
        _ => return None,
    };
    Some(Value::from(number))
}

fn time_property(time: civil::Time, zone: Option<&Zone>, name: &str) -> Option<Value> {
    let number = match name {
        "hour" => i64::from(time.hour()),
        "minute" => i64::from(time.minute()),
        "second" => i64::from(time.second()),
        "time offset" => {
            let seconds = zone.map(|zone| i64::from(zone.offset().seconds()));
            let offset = seconds.map(SignedDuration::from_secs);
            return Some(offset.map_or(Value::Null, Value::Duration));
        }
        "timezone" => return Some(Value::from(zone.and_then(Zone::name).as_deref())),
        _ => return None,
    };
    Some(Value::from(number))
}
