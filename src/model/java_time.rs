//! Reads times with the grammar of Java's `ZonedDateTime.parse`, by which Camunda reads them.
//!
//! jiff's own parser accepts more, such as a space for the `T`. A cluster would erase such a date.

use jiff::civil;
use jiff::tz::{Offset, TimeZone};

use crate::time::UtcTime;

/// The names in the time zone database that Java does not have.
const UNKNOWN_TO_JAVA: [&str; 7] = ["EST", "HST", "MST", "ROC", "GMT+0", "GMT-0", "Factory"];

/// A date and time that Java reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JavaTime<'a> {
    /// The local time. Years beyond 9999 become its last moment, and those before -9999 its first.
    pub local: civil::DateTime,
    /// It decides the instant, even if the zone has another offset at that time.
    pub offset: Offset,
    /// The name in brackets.
    pub zone: Option<&'a str>,
    /// The text before the brackets, which `OffsetDateTime.parse` reads too.
    pub without_zone: &'a str,
}

impl<'a> JavaTime<'a> {
    /// Reads `2030-01-31T10:00:00+01:00[Europe/Berlin]`. The seconds, the offset's minutes and the
    /// zone are optional.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (without_zone, zone) = match text.split_once('[') {
            Some((time, zone)) => (time, Some(zone.strip_suffix(']').filter(|it| is_zone(it))?)),
            None => (text, None),
        };
        let (date, rest) = without_zone.split_once(['T', 't'])?;
        let (time, offset) = rest.split_at(rest.find(['+', '-', 'Z', 'z'])?);
        let local = date_time(date, parse_time(time)?)?;
        Some(Self { local, offset: parse_offset(offset)?, zone, without_zone })
    }

    /// Reads a time without a zone, as `OffsetDateTime.parse` does.
    pub fn parse_without_zone(text: &'a str) -> Option<Self> {
        Self::parse(text).filter(|time| time.zone.is_none())
    }

    /// The instant.
    pub fn utc(self) -> UtcTime {
        UtcTime::new(self.local, self.offset)
    }
}

fn number(digits: &str) -> Option<i32> {
    if digits.bytes().all(|byte| byte.is_ascii_digit()) { digits.parse().ok() } else { None }
}

/// Two digits, which are below 60 in every field.
fn field(digits: &str) -> Option<i8> {
    number(digits).filter(|value| digits.len() == 2 && *value < 60)?.try_into().ok()
}

fn date_time(date: &str, time: civil::Time) -> Option<civil::DateTime> {
    let (rest, day) = date.rsplit_once('-')?;
    let (year, month) = rest.rsplit_once('-')?;
    let year = parse_year(year)?;
    let in_year = |year: i32| civil::Date::new(year as i16, field(month)?, field(day)?).ok();
    if year.abs() <= 9999 {
        return Some(in_year(year)?.to_datetime(time));
    }
    // The calendar repeats after 400 years.
    in_year(year % 400)?;
    Some(if year > 0 { civil::DateTime::MAX } else { civil::DateTime::MIN })
}

/// Four digits, or up to ten after a sign.
fn parse_year(text: &str) -> Option<i32> {
    let digits = text.trim_prefix(['+', '-']);
    let year = number(digits).filter(|year| *year <= 999_999_999)?;
    match (text.chars().next()?, digits.len()) {
        ('+', 5..=10) | ('0'..='9', 4) => Some(year),
        ('-', 4..=10) if year != 0 => Some(-year),
        _ => None,
    }
}

fn parse_time(text: &str) -> Option<civil::Time> {
    let (hour, rest) = text.split_once(':')?;
    let (minute, rest) = rest.split_once(':').unwrap_or((rest, "00"));
    let (second, fraction) = rest.split_once('.').unwrap_or((rest, ""));
    if fraction.len() > 9 {
        return None;
    }
    let nanoseconds = number(&format!("{fraction:0<9}"))?;
    civil::Time::new(field(hour)?, field(minute)?, field(second)?, nanoseconds).ok()
}

/// `Z`, `+02`, `+02:00` or `+02:00:30`, up to 18 hours.
fn parse_offset(text: &str) -> Option<Offset> {
    let (sign, rest) = match text.split_at_checked(1)? {
        ("Z" | "z", "") => return Some(Offset::UTC),
        ("+", rest) => (1, rest),
        ("-", rest) => (-1, rest),
        _ => return None,
    };
    let mut seconds = 0;
    for (digits, unit) in rest.splitn(3, ':').zip([3600, 60, 1]) {
        seconds += i32::from(field(digits)?) * unit;
    }
    if seconds > 18 * 3600 { None } else { Offset::from_seconds(sign * seconds).ok() }
}

/// Whether it is a region, or an offset with minutes, which may follow `UTC`, `GMT` or `UT`.
fn is_zone(name: &str) -> bool {
    let offset = ["UTC", "GMT", "UT"].iter().find_map(|prefix| name.strip_prefix(prefix));
    let offset = offset.unwrap_or(name);
    if offset.contains(':') {
        return parse_offset(offset).is_some();
    }
    // jiff's lookup ignores the case.
    let is_region = TimeZone::get(name).is_ok_and(|zone| zone.iana_name() == Some(name));
    matches!(name, "Z" | "UT") || (is_region && !UNKNOWN_TO_JAVA.contains(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_by_the_jdk() {
        let rows = include_str!("tests/java_times.txt").lines().filter(|row| !row.starts_with('#'));
        for row in rows {
            let [text, zoned, with_offset] = *Vec::from_iter(row.split('|')) else {
                panic!("{row} does not have three columns");
            };
            let instant = |expected: &str| match expected {
                "refused" => None,
                later if later.starts_with('+') => Some(UtcTime(civil::DateTime::MAX)),
                earlier if earlier.starts_with("-1") => Some(UtcTime(civil::DateTime::MIN)),
                other => Some(UtcTime::parse(&other.replace("-0001", "-000001")).expect(other)),
            };
            assert_eq!(JavaTime::parse(text).map(JavaTime::utc), instant(zoned), "{text}");
            let read = JavaTime::parse_without_zone(text).map(JavaTime::utc);
            assert_eq!(read, instant(with_offset), "{text}");
        }
    }
}
