//! Date, time and duration functions.

use jiff::civil;
use jiff::tz::Offset;

use super::{Builtin, Outcome, builtin, text};
use crate::error::FeelError;
use crate::eval::evaluator::Evaluator;
use crate::model::moment::Moment;
use crate::model::number::Number;
use crate::model::temporal::{parse_date, parse_date_time, parse_duration, parse_time};
use crate::model::value::Value;
use crate::model::zone::{Zone, with_full_offset};
use beegate_model::{Behaviour, UtcTime};

pub(super) const TABLE: &[Builtin] = &[
    builtin("now", &[&[]], |this, _| Ok(now(this).map(|at| Value::DateTime(at, Some(Zone::GMT))))),
    builtin("today", &[&[]], |this, _| Ok(now(this).map(|at| Value::Date(at.midnight())))),
    builtin("date", &[&["from"], &["year", "month", "day"]], date),
    builtin(
        "time",
        &[&["from"], &["hour", "minute", "second"], &["hour", "minute", "second", "offset"]],
        time,
    ),
    builtin("date and time", &[&["from"], &["date", "time"], &["date", "timezone"]], date_and_time),
    builtin("duration", &[&["from"]], |_, args| Ok(text(args).and_then(parse_duration))),
    // A Zeebe extension for timers.
    builtin("cycle", &[&["interval"], &["repetitions", "interval"]], |_, args| {
        let (repetitions, interval) = match args {
            [interval] | [Value::Null, interval] => (String::new(), interval),
            [Value::Number(repetitions), interval] => {
                let Some(repetitions) = repetitions.to_int() else { return Ok(None) };
                (repetitions.to_string(), interval)
            }
            _ => return Ok(None),
        };
        Ok(match interval {
            Value::Duration(_) | Value::Months(_) => {
                interval.iso_text().map(|interval| format!("R{repetitions}/{interval}").into())
            }
            _ => None,
        })
    }),
    builtin("years and months duration", &[&["from", "to"]], |_, args| {
        let (Some(from), Some(to)) = (args.first().and_then(day), args.get(1).and_then(day)) else {
            return Ok(None);
        };
        Ok(Some(Value::Months(months_between(from, to))))
    }),
    builtin("day of week", &[&["date"]], |_, args| {
        use civil::Weekday::{Friday, Monday, Saturday, Sunday, Thursday, Tuesday, Wednesday};
        Ok(args.first().and_then(day).map(|date| {
            Value::string(match date.near().weekday() {
                Monday => "Monday",
                Tuesday => "Tuesday",
                Wednesday => "Wednesday",
                Thursday => "Thursday",
                Friday => "Friday",
                Saturday => "Saturday",
                Sunday => "Sunday",
            })
        }))
    }),
    builtin("day of year", &[&["date"]], |_, args| {
        Ok(args.first().and_then(day).map(|date| i64::from(date.near().day_of_year()).into()))
    }),
    builtin("week of year", &[&["date"]], |_, args| {
        Ok(args
            .first()
            .and_then(day)
            .map(|date| i64::from(date.near().iso_week_date().week()).into()))
    }),
    builtin("month of year", &[&["date"]], |_, args| {
        const NAMES: [&str; 12] = [
            "January",
            "February",
            "March",
            "April",
            "May",
            "June",
            "July",
            "August",
            "September",
            "October",
            "November",
            "December",
        ];
        let month = args.first().and_then(day).map(|date| date.near().month().unsigned_abs());
        Ok(month
            .and_then(|month| NAMES.get(usize::from(month) - 1))
            .map(|name| Value::string(name)))
    }),
    builtin("last day of month", &[&["date"]], |_, args| {
        Ok(args.first().and_then(day).map(|date| Value::Date(date.last_of_month())))
    }),
];

fn now(this: &Evaluator<'_>) -> Option<Moment> {
    Some(UtcTime::from_millis(this.now)?.0.into())
}

fn day(value: &Value) -> Option<Moment> {
    match value {
        Value::Date(date) => Some(*date),
        Value::DateTime(at, _) => Some(at.midnight()),
        _ => None,
    }
}

fn months_between(from: Moment, to: Moment) -> i64 {
    let months = to.months() - from.months();
    match months {
        1.. if to.near().day() < from.near().day() => months - 1,
        ..=-1 if to.near().day() > from.near().day() => months + 1,
        months => months,
    }
}

fn small<T: TryFrom<i64>>(value: &Value) -> Option<T> {
    T::try_from(value.as_number()?.to_int()?).ok()
}

fn date(_: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    Ok(match args {
        [Value::String(text)] => Some(Value::from(parse_date(text).map(Value::Date))),
        [value] => day(value).map(Value::Date),
        [year, month, day] => match (small(year), small(month), small(day)) {
            (Some(year), Some(month), Some(day)) => {
                Moment::of_date(year, month, day).map(Value::Date)
            }
            _ => None,
        },
        _ => None,
    })
}

fn time(_: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    Ok(match args {
        [Value::String(text)] => {
            Some(Value::from(parse_time(text).map(|(time, zone)| Value::Time(time, zone))))
        }
        [Value::DateTime(at, zone)] => Some(Value::Time(at.near().time(), zone.clone())),
        [Value::Date(_)] => Some(Value::Time(civil::Time::midnight(), Some(Zone::UTC))),
        [hour, minute, second] => clock(hour, minute, second).map(|time| Value::Time(time, None)),
        [hour, minute, second, Value::Null] => {
            clock(hour, minute, second).map(|time| Value::Time(time, None))
        }
        [hour, minute, second, Value::Duration(offset)] => {
            let offset = i32::try_from(offset.as_secs()).ok();
            let offset = offset.and_then(|seconds| Offset::from_seconds(seconds).ok());
            clock(hour, minute, second)
                .zip(offset)
                .map(|(time, offset)| Value::Time(time, Some(Zone::fixed(offset))))
        }
        _ => None,
    })
}

/// The seconds may have a fraction.
fn clock(hour: &Value, minute: &Value, second: &Value) -> Option<civil::Time> {
    let billion = Number::from(1_000_000_000_i64);
    let nanos = second.as_number()?.multiply(billion)?.remainder(billion)?.to_int()?;
    let nanos = i32::try_from(nanos).ok()?;
    civil::Time::new(small(hour)?, small(minute)?, small(second)?, nanos).ok()
}

fn date_and_time(this: &mut Evaluator<'_>, args: &[Value]) -> Outcome {
    Ok(match args {
        [Value::String(text)] => {
            if text.ends_with(']') && !Behaviour::BracketedZones.applies(this.scope.release()) {
                return this.reject("A zone id in brackets needs Camunda 8.9");
            }
            Some(Value::from(parse_date_time(text).map(|(at, zone)| Value::DateTime(at, zone))))
        }
        [date, Value::Time(time, zone)] => day(date).and_then(|date| {
            let at = date.with_time(*time);
            let Some(zone) = zone else { return Some(Value::DateTime(at, None)) };
            let (at, zone) = zone.at(at)?;
            Some(Value::DateTime(at, Some(zone)))
        }),
        [Value::DateTime(at, zone), Value::String(name)] => {
            let there = match zone {
                Some(zone) => zone.moved(*at, &with_full_offset(name)),
                None => Zone::named(&with_full_offset(name), *at),
            };
            let unknown = || FeelError::Failed(format!("Unknown time-zone ID: {name}"));
            let (at, zone) = there.ok_or_else(unknown)?;
            Some(Value::DateTime(at, Some(zone)))
        }
        _ => None,
    })
}
