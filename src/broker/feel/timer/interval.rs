//! Timers: ISO 8601 durations, repetitions and dates.

use serde::{Deserialize, Serialize};

use jiff::tz::Offset;
use jiff::{SignedDuration, Span};

use beegate_model::{JavaTime, Millis, UtcTime};

use crate::model::moment::Moment;
use crate::model::temporal;
use crate::model::value::Value;
use crate::model::zone::Zone;

/// An invalid timer definition.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IntervalError {
    /// The string is not a duration.
    #[error("'{0}' is not a duration of the form 'PnYnMnDTnHnMnS'")]
    NotADuration(String),
    /// The string is not a repeating interval. Callers have tried it as a cron expression.
    #[error(
        "'{0}' is not a repeating interval of the form 'Rn/PnYnMnDTnHnMnS', or a cron expression \
         of the form 'second minute hour day month weekday', such as '0 0 9 * * MON-FRI'"
    )]
    NotACycle(String),
    /// The string is not a date and time.
    #[error("'{0}' is not a date and time of the form 'YYYY-MM-DDThh:mm:ss+hh:mm'")]
    NotADate(String),
    /// The value has the wrong type.
    #[error("expected {expected}, found {found}")]
    WrongType {
        /// The type that this kind of timer requires.
        expected: &'static str,
        /// The type of the value.
        found: &'static str,
    },
}

/// A span of time: calendar months, and an exact part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interval {
    months: i64,
    exact: SignedDuration,
}

impl Interval {
    /// Parses `PT10S`, `P1DT2H`, `P1M`, or a mix such as `P1Y2DT1H`.
    ///
    /// # Errors
    /// If the string is not such a duration.
    pub fn parse(text: &str) -> Result<Interval, IntervalError> {
        // Like the JVM, this accepts a plus sign and lower-case units, but no lower-case `T`.
        let normal = text.trim_prefix('+').to_ascii_uppercase();
        temporal::parse_parts(&normal)
            .filter(|_| !text.contains('t'))
            .map(|parts| Interval { months: parts.months, exact: parts.exact })
            .ok_or_else(|| IntervalError::NotADuration(text.to_owned()))
    }

    /// Converts a string or a duration to a timer interval.
    ///
    /// # Errors
    /// If the value has another type, or the string is not a duration.
    pub fn from_value(value: &Value) -> Result<Interval, IntervalError> {
        match value {
            Value::String(text) => Interval::parse(text),
            Value::Duration(exact) => Ok(Interval { months: 0, exact: *exact }),
            Value::Months(months) => Ok(Interval { months: *months, exact: SignedDuration::ZERO }),
            other => {
                let found = other.type_name();
                Err(IntervalError::WrongType { expected: "a duration", found })
            }
        }
    }

    /// Adds the interval to `start`, using the UTC calendar. Returns `None` if the result is out of
    /// range.
    pub fn after(&self, start: Millis) -> Option<Millis> {
        let UtcTime(start) = UtcTime::from_millis(start)?;
        let months = Span::new().try_months(self.months).ok()?;
        let end = start.checked_add(months).ok()?.checked_add(self.exact).ok()?;
        Some(UtcTime(end).millis())
    }
}

/// A repeating interval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cycle {
    /// The number of repetitions. `None` means unlimited.
    pub repetitions: Option<u32>,
    /// The start of the first interval, if specified.
    pub start: Option<Millis>,
    /// The time between two repetitions.
    pub interval: Interval,
    /// The part of the interval that is written as weeks and days.
    days: i64,
    /// The zone of the start.
    zone: Option<Zone>,
    /// Whether Java reads the start, or there is none. Only stored models may have another.
    pub has_valid_start: bool,
}

impl Cycle {
    /// Parses `R3/PT10S`, `R/PT1M` or `R2/2024-01-01T00:00:00Z/P1D`.
    ///
    /// # Errors
    /// If the string is not such a repeating interval.
    pub fn parse(text: &str) -> Result<Cycle, IntervalError> {
        let error = || IntervalError::NotACycle(text.to_owned());
        let (count, rest) = text.split_once('/').ok_or_else(error)?;
        let count = count.strip_prefix('R').ok_or_else(error)?;
        let repetitions = match count {
            "" | "-1" => None,
            count => Some(count.parse().map_err(|_| error())?),
        };
        // A time zone name may contain a slash too.
        let (start, interval) = rest.rsplit_once('/').unwrap_or(("", rest));
        let has_valid_start = start.is_empty() || JavaTime::parse(start).is_some();
        let (start, zone) = match start {
            "" => (None, None),
            // Only the ISO 8601 form is allowed here, not FEEL's `@zone`.
            start if start.contains('@') => return Err(error()),
            start => {
                let zone = read(start).and_then(|(_, zone)| zone);
                (Some(parse_date(start)?), zone)
            }
        };
        let calendar = interval.split_once('T').map_or(interval, |(calendar, _)| calendar);
        let days = Interval::parse(calendar).map_or(0, |part| part.exact.as_hours() / 24);
        let interval = Interval::parse(interval)?;
        Ok(Cycle { repetitions, start, interval, days, zone, has_valid_start })
    }

    /// The repetition after `last`, or `None` if it is out of range. Months and days count in the
    /// zone of the start, so `P1D` keeps the local time when summer time begins and `PT24H` does not.
    pub fn after(&self, last: Millis) -> Option<Millis> {
        let start_zone = self.zone.clone().unwrap_or(Zone::UTC);
        let last = UtcTime::from_millis(last)?.0.into();
        let (mut at, mut zone) = Zone::UTC.convert(last, start_zone)?;
        let days = SignedDuration::from_hours(self.days * 24);
        // Resolving a local time again would move it, in the hour that occurs twice.
        if self.interval.months != 0 {
            (at, zone) = zone.at(at.checked_add_months(self.interval.months)?)?;
        }
        if !days.is_zero() {
            (at, zone) = zone.at(at.checked_add(days)?)?;
        }
        let time = self.interval.exact.checked_sub(days)?;
        let next = UtcTime::new(at.to_civil()?, zone.offset()).0.checked_add(time).ok()?;
        Some(UtcTime(next).millis())
    }
}

/// Reads a time as Java does, or else in one of FEEL's forms, which stored models may have.
fn read(text: &str) -> Option<(Moment, Option<Zone>)> {
    let Some(time) = JavaTime::parse(text) else { return temporal::parse_date_time(text) };
    let fixed = Zone::fixed(time.offset);
    let (at, zone) = match time.zone {
        Some(name) => fixed.moved(time.local.into(), name)?,
        None => (time.local.into(), fixed),
    };
    Some((at, Some(zone)))
}

fn parse_date(text: &str) -> Result<Millis, IntervalError> {
    let (at, zone) = read(text).ok_or_else(|| IntervalError::NotADate(text.to_owned()))?;
    Ok(instant(at, zone.as_ref()))
}

/// A local time is interpreted as UTC, the broker's time zone. Its clock ends with 9999.
fn instant(at: Moment, zone: Option<&Zone>) -> Millis {
    UtcTime::new(at.clamped(), zone.map_or(Offset::UTC, Zone::offset)).millis()
}

/// Formats a date and time, or a string that contains one, in ISO 8601 with an offset. Searches
/// cannot hold a year after 9999, so it gives `None`.
pub fn iso_date_time(value: &Value) -> Option<String> {
    let (at, zone) = match value {
        Value::String(text) => read(text)?,
        Value::DateTime(at, zone) => (*at, zone.clone()),
        _ => return None,
    };
    at.to_civil()?;
    Value::DateTime(at, Some(zone.unwrap_or_else(|| Zone::fixed(Offset::UTC)))).iso_text()
}

/// Converts a string or a date and time to the due date of a timer. It accepts the forms of stored
/// models too, so check new text with [`JavaTime`].
///
/// # Errors
/// If the value has another type, or the string is not a date and time.
pub fn parse_due_date(value: &Value) -> Result<Millis, IntervalError> {
    match value {
        Value::String(text) => parse_date(text),
        Value::DateTime(at, zone) => Ok(instant(*at, zone.as_ref())),
        other => {
            let found = other.type_name();
            Err(IntervalError::WrongType { expected: "a date and time", found })
        }
    }
}
