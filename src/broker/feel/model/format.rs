//! Formatting of values: for the function `string`, for messages, and for temporal values in
//! variables.

use std::fmt;

use jiff::SignedDuration;
use jiff::civil;

use super::moment::Moment;
use super::value::Value;
use super::zone::Zone;

const SECONDS_PER_DAY: u64 = 86_400;

/// Maximum length of a value in a message, in bytes.
const MAX_QUOTED: usize = 4_096;

/// Formats a value for a message, with strings in quotes. A long value is cut off with `…`.
pub struct Quoted<'a>(&'a Value);

/// Formats a whole value, with strings in quotes.
struct Literal<'a>(&'a Value);

/// A text that refuses to grow beyond [`MAX_QUOTED`].
struct Excerpt(String);

impl fmt::Write for Excerpt {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = text.floor_char_boundary(MAX_QUOTED - self.0.len());
        self.0.push_str(&text[..end]);
        if end == text.len() { Ok(()) } else { Err(fmt::Error) }
    }
}

impl Value {
    /// Formats the value for a message, with strings in quotes.
    pub fn quoted(&self) -> Quoted<'_> {
        Quoted(self)
    }

    /// Formats a temporal value for a variable.
    pub(crate) fn variable_text(&self) -> Option<String> {
        match self {
            Value::Time(time, None) => {
                let mut out = String::new();
                write_short_time(&mut out, *time).ok().map(|()| out)
            }
            Value::Time(..) | Value::Duration(_) | Value::Months(_) => Some(self.to_string()),
            _ => self.iso_text(),
        }
    }

    /// Formats a temporal value in the JVM's form of ISO 8601, which differs from that of `string`.
    pub(crate) fn iso_text(&self) -> Option<String> {
        let mut out = String::new();
        match self {
            Value::Date(date) => write_date(&mut out, *date, "+"),
            Value::Time(time, zone) => write_iso(&mut out, None, *time, zone.as_ref()),
            Value::DateTime(at, zone) => {
                write_iso(&mut out, Some(*at), at.near().time(), zone.as_ref())
            }
            Value::Duration(duration) => write_hours(&mut out, *duration),
            Value::Months(months) => write_period(&mut out, *months),
            _ => return None,
        }
        .ok()?;
        Some(out)
    }
}

/// `plus` precedes a year after 9999.
fn write_date(out: &mut impl fmt::Write, date: Moment, plus: &str) -> fmt::Result {
    let sign = match date.year() {
        ..0 => "-",
        10_000.. => plus,
        _ => "",
    };
    write!(
        out,
        "{sign}{:04}-{:02}-{:02}",
        date.year().abs(),
        date.near().month(),
        date.near().day()
    )
}

fn write_time(out: &mut impl fmt::Write, time: civil::Time) -> fmt::Result {
    write!(out, "{:02}:{:02}:{:02}", time.hour(), time.minute(), time.second())?;
    write_fraction(out, time.subsec_nanosecond().unsigned_abs())
}

fn write_fraction(out: &mut impl fmt::Write, nanos: u32) -> fmt::Result {
    if nanos == 0 {
        return Ok(());
    }
    let digits = format!("{nanos:09}");
    write!(out, ".{}", digits.trim_end_matches('0'))
}

/// `2024-01-01T10:00:00+01:00[Europe/Berlin]`.
fn write_iso(
    out: &mut impl fmt::Write,
    date: Option<Moment>,
    time: civil::Time,
    zone: Option<&Zone>,
) -> fmt::Result {
    if let Some(date) = date {
        write_date(out, date, "+")?;
        out.write_char('T')?;
    }
    write_time(out, time)?;
    let Some(zone) = zone else { return Ok(()) };
    write_offset(out, zone)?;
    match zone.name().filter(|_| date.is_some()) {
        Some(name) => write!(out, "[{name}]"),
        None => Ok(()),
    }
}

/// Omits zero seconds, and writes fractions in groups of three digits.
fn write_short_time(out: &mut impl fmt::Write, time: civil::Time) -> fmt::Result {
    write!(out, "{:02}:{:02}", time.hour(), time.minute())?;
    let nanos = time.subsec_nanosecond();
    if time.second() > 0 || nanos > 0 {
        write!(out, ":{:02}", time.second())?;
    }
    match nanos {
        0 => Ok(()),
        nanos if nanos % 1_000_000 == 0 => write!(out, ".{:03}", nanos / 1_000_000),
        nanos if nanos % 1_000 == 0 => write!(out, ".{:06}", nanos / 1_000),
        nanos => write!(out, ".{nanos:09}"),
    }
}

fn write_offset(out: &mut impl fmt::Write, zone: &Zone) -> fmt::Result {
    let seconds = zone.offset().seconds();
    if seconds == 0 {
        return out.write_char('Z');
    }
    let sign = if seconds < 0 { '-' } else { '+' };
    let total = seconds.abs();
    write!(out, "{sign}{:02}:{:02}", total / 3_600, total / 60 % 60)?;
    if total % 60 == 0 { Ok(()) } else { write!(out, ":{:02}", total % 60) }
}

/// The name of the region, or else the offset.
fn write_zone(out: &mut impl fmt::Write, zone: Option<&Zone>) -> fmt::Result {
    let Some(zone) = zone else { return Ok(()) };
    match zone.name() {
        Some(name) => write!(out, "@{name}"),
        None => write_offset(out, zone),
    }
}

/// `P1DT2H`. Fractions of a second are omitted.
fn write_days(out: &mut impl fmt::Write, duration: SignedDuration) -> fmt::Result {
    let total = duration.as_secs().unsigned_abs();
    if total == 0 {
        return out.write_str("P0D");
    }
    out.write_str(if duration.is_negative() { "-P" } else { "P" })?;
    write_part(out, (total / SECONDS_PER_DAY) as i64, "D")?;
    let rest = (total % SECONDS_PER_DAY) as i64;
    if rest > 0 {
        out.write_char('T')?;
    }
    write_part(out, rest / 3_600, "H")?;
    write_part(out, rest / 60 % 60, "M")?;
    write_part(out, rest % 60, "S")
}

fn write_part(out: &mut impl fmt::Write, amount: i64, unit: &str) -> fmt::Result {
    if amount == 0 { Ok(()) } else { write!(out, "{amount}{unit}") }
}

fn write_years(out: &mut impl fmt::Write, months: i64) -> fmt::Result {
    if months == 0 {
        return out.write_str("P0Y");
    }
    out.write_str(if months < 0 { "-P" } else { "P" })?;
    write_part(out, months.abs() / 12, "Y")?;
    write_part(out, months.abs() % 12, "M")
}

/// `PT48H`. Days are written as hours, and each part carries the sign.
fn write_hours(out: &mut impl fmt::Write, duration: SignedDuration) -> fmt::Result {
    if duration.is_zero() {
        return out.write_str("PT0S");
    }
    let total = duration.as_secs();
    let nanos = duration.subsec_nanos();
    out.write_str("PT")?;
    write_part(out, total / 3_600, "H")?;
    write_part(out, total / 60 % 60, "M")?;
    if total % 60 == 0 && nanos == 0 {
        return Ok(());
    }
    let sign = if total % 60 == 0 && nanos < 0 { "-" } else { "" };
    write!(out, "{sign}{}", total % 60)?;
    write_fraction(out, nanos.unsigned_abs())?;
    out.write_char('S')
}

fn write_period(out: &mut impl fmt::Write, months: i64) -> fmt::Result {
    if months == 0 {
        return out.write_str("P0D");
    }
    out.write_char('P')?;
    write_part(out, months / 12, "Y")?;
    write_part(out, months % 12, "M")
}

impl fmt::Display for Value {
    /// Formats like the function `string`: strings are quoted only inside lists and contexts.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::String(text) => f.write_str(text),
            other => Literal(other).fmt(f),
        }
    }
}

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut excerpt = Excerpt(String::new());
        let is_cut = fmt::write(&mut excerpt, format_args!("{}", Literal(self.0))).is_err();
        write!(f, "{}{}", excerpt.0, if is_cut { "…" } else { "" })
    }
}

impl fmt::Display for Literal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Null => f.write_str("null"),
            Value::Bool(value) => value.fmt(f),
            Value::Number(number) => number.fmt(f),
            Value::String(text) => write!(f, "\"{text}\""),
            Value::List(items) => {
                f.write_str("[")?;
                for (at, item) in items.iter().enumerate() {
                    f.write_str(if at == 0 { "" } else { ", " })?;
                    Literal(item).fmt(f)?;
                }
                f.write_str("]")
            }
            Value::Context(entries) => {
                f.write_str("{")?;
                for (at, (key, value)) in entries.iter().enumerate() {
                    f.write_str(if at == 0 { "" } else { ", " })?;
                    write!(f, "{key}:{}", Literal(value))?;
                }
                f.write_str("}")
            }
            Value::Range(range) => {
                f.write_str(if range.low_closed { "[" } else { "(" })?;
                write!(f, "{}..{}", Literal(&range.low), Literal(&range.high))?;
                f.write_str(if range.high_closed { "]" } else { ")" })
            }
            Value::Date(date) => write_date(f, *date, "+"),
            Value::Time(time, zone) => {
                write_time(f, *time)?;
                write_zone(f, zone.as_ref())
            }
            Value::DateTime(at, zone) => {
                write_date(f, *at, "")?;
                f.write_str("T")?;
                write_time(f, at.near().time())?;
                write_zone(f, zone.as_ref())
            }
            Value::Duration(duration) => write_days(f, *duration),
            Value::Months(months) => write_years(f, *months),
            Value::Function(function) => function.fmt(f),
        }
    }
}
