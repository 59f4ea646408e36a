//! Parsing of dates, times and durations.

use jiff::SignedDuration;
use jiff::civil;

use super::moment::Moment;
use super::value::Value;
use super::zone::{Zone, parse_offset};

/// Parses any temporal value, as in an `@"…"` literal.
pub(crate) fn parse_any(text: &str) -> Option<Value> {
    parse_duration(text)
        .or_else(|| parse_date(text).map(Value::Date))
        .or_else(|| parse_date_time(text).map(|(at, zone)| Value::DateTime(at, zone)))
        .or_else(|| parse_time(text).map(|(at, zone)| Value::Time(at, zone)))
}

/// Splits `text` after its leading digits.
fn digits(text: &str) -> (&str, &str) {
    let end = text.bytes().position(|b| !b.is_ascii_digit()).unwrap_or(text.len());
    text.split_at(end)
}

fn two(text: &str) -> Option<(i8, &str)> {
    let (head, rest) = text.split_at_checked(2)?;
    if !head.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    Some((head.parse().ok()?, rest))
}

/// `2024-02-29`.
pub(crate) fn parse_date(text: &str) -> Option<Moment> {
    let (sign, text) = match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text),
    };
    let (year, rest) = digits(text);
    if year.len() < 4 || (year.len() > 4 && year.starts_with('0')) {
        return None;
    }
    let (month, rest) = two(rest.strip_prefix('-')?)?;
    let (day, rest) = two(rest.strip_prefix('-')?)?;
    if !rest.is_empty() {
        return None;
    }
    Moment::of_date(sign * year.parse::<i64>().ok()?, month, day)
}

/// Parses `10:30:00.5` and returns the rest. Seconds are optional.
fn parse_clock(text: &str) -> Option<(civil::Time, &str)> {
    let (hour, rest) = two(text)?;
    let (minute, rest) = two(rest.strip_prefix(':')?)?;
    let (second, rest) = match rest.strip_prefix(':') {
        Some(rest) => two(rest)?,
        None => (0, rest),
    };
    let (nanos, rest) = fraction(rest)?;
    let time = civil::Time::new(hour, minute, second, nanos as i32).ok()?;
    Some((time, rest))
}

/// `10:30:00`, `10:30:00+02:00` or `10:30:00@Europe/Berlin`.
pub(crate) fn parse_time(text: &str) -> Option<(civil::Time, Option<Zone>)> {
    let text = text.trim_prefix('T');
    let end_of_day = text.strip_prefix("24:00:00").map(|rest| (civil::Time::midnight(), rest));
    let (time, rest) = parse_clock(text).or(end_of_day)?;
    let zone = match (rest, rest.strip_prefix('@')) {
        ("", _) => None,
        // With a zone, Camunda needs the seconds.
        _ if text.len() - rest.len() < "10:30:00".len() => return None,
        (_, Some(name)) => Some(Zone::of_day(name)?),
        (offset, None) => Some(Zone::fixed(parse_offset(offset)?)),
    };
    Some((time, zone))
}

/// Parses a leading fraction such as `.5` to nanoseconds. Digits after the ninth are dropped.
fn fraction(text: &str) -> Option<(u32, &str)> {
    let Some(rest) = text.strip_prefix('.') else { return Some((0, text)) };
    let (digits, rest) = digits(rest);
    if digits.is_empty() {
        return None;
    }
    let nanos = digits.chars().chain(std::iter::repeat('0')).take(9);
    Some((nanos.filter_map(|c| c.to_digit(10)).fold(0, |sum, digit| sum * 10 + digit), rest))
}

/// Parses a date, `T`, a time and an optional zone: `+02:00`, `@Europe/Berlin` or
/// `+02:00[Europe/Berlin]`. A date alone means midnight.
pub(crate) fn parse_date_time(text: &str) -> Option<(Moment, Option<Zone>)> {
    let Some((date, time)) = text.split_once('T') else {
        return Some((parse_date(text)?, None));
    };
    let (time, rest) = parse_clock(time)?;
    let at = parse_date(date)?.with_time(time);
    if rest.is_empty() {
        return Some((at, None));
    }
    let (at, zone) = if let Some(name) = rest.strip_prefix('@') {
        Zone::named(name, at)?
    } else if let Some((offset, region)) = rest.split_once('[') {
        // The offset determines the instant, and the region determines the zone rules.
        Zone::fixed(parse_offset(offset)?).moved(at, region.strip_suffix(']')?)?
    } else {
        (at, Zone::fixed(parse_offset(rest)?))
    };
    Some((at, Some(zone)))
}

/// The parts of an ISO 8601 duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DurationParts {
    /// Years and months.
    pub months: i64,
    /// Weeks, days and the time.
    pub exact: SignedDuration,
    /// Whether years or months were written.
    pub has_months: bool,
    /// Whether weeks, days or a time were written.
    pub has_exact: bool,
}

/// Parses `P1Y2M3W4DT5H6M7.8S`. The duration and each part may have a sign.
pub(crate) fn parse_parts(text: &str) -> Option<DurationParts> {
    let (negative, text) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text),
    };
    let mut rest = text.strip_prefix('P')?;
    let mut months = 0i64;
    let mut seconds = 0i64;
    let mut nanos = 0i32;
    let mut in_time = false;
    let mut has_months = false;
    let mut has_exact = false;
    // Designators come in this order, each at most once.
    let mut order = "YMWDTHMS";
    while !rest.is_empty() {
        if let Some(time) = rest.strip_prefix('T') {
            if in_time || time.is_empty() {
                return None;
            }
            (in_time, rest, order) = (true, time, "HMS");
            continue;
        }
        let (sign, unsigned) = match rest.strip_prefix('-') {
            Some(rest) => (-1, rest),
            None => (1, rest),
        };
        let (amount, tail) = digits(unsigned);
        let amount = sign * amount.parse::<i64>().ok()?;
        // `0.S` has no digits after the point.
        let (part, tail) = match tail.strip_prefix(".S") {
            Some(_) => (0, tail.get(1..)?),
            None => fraction(tail)?,
        };
        let unit = tail.chars().next()?;
        let allowed = if in_time { order } else { order.split('T').next()? };
        let index = allowed.find(unit)?;
        order = order.get(index + 1..)?;
        if part != 0 && unit != 'S' {
            return None;
        }
        let scale = match unit {
            'Y' => 12,
            'W' => 604_800,
            'D' => 86_400,
            'H' => 3_600,
            'M' if in_time => 60,
            _ => 1,
        };
        let amount = amount.checked_mul(scale)?;
        if unit == 'Y' || unit == 'M' && !in_time {
            months = months.checked_add(amount)?;
            has_months = true;
        } else {
            seconds = seconds.checked_add(amount)?;
            nanos += sign as i32 * part as i32;
            has_exact = true;
        }
        rest = tail.get(unit.len_utf8()..)?;
    }
    if !has_months && !has_exact {
        return None;
    }
    let exact = SignedDuration::new(seconds, nanos);
    let (months, exact) = if negative { (-months, exact.checked_neg()?) } else { (months, exact) };
    Some(DurationParts { months, exact, has_months, has_exact })
}

/// Parses a duration of one of FEEL's two types. Only timers may have a mix of both, or weeks.
pub(crate) fn parse_duration(text: &str) -> Option<Value> {
    let parts = parse_parts(text).filter(|_| !text.contains('W'))?;
    match (parts.has_months, parts.has_exact) {
        (true, false) => Some(Value::Months(parts.months)),
        (false, true) => Some(Value::Duration(parts.exact)),
        _ => None,
    }
}
