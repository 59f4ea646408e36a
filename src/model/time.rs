//! Time for the sans-IO cores: a number that the caller passes in, and its date.

use std::fmt;
use std::ops::{Add, Sub};
use std::time::Duration;

use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use jiff::{SignedDuration, civil};
use serde::{Deserialize, Serialize};

/// A point in time or a duration, in milliseconds. Points count from the Unix epoch.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Millis(pub i64);

impl From<Duration> for Millis {
    /// Whole milliseconds, at most `i64::MAX`.
    #[inline]
    fn from(span: Duration) -> Self {
        Self(i64::try_from(span.as_millis()).unwrap_or(i64::MAX))
    }
}

impl Add for Millis {
    type Output = Millis;
    fn add(self, other: Millis) -> Millis {
        Millis(self.0.saturating_add(other.0))
    }
}

impl Sub for Millis {
    type Output = Millis;
    fn sub(self, other: Millis) -> Millis {
        Millis(self.0.saturating_sub(other.0))
    }
}

/// A date and time in UTC. Use it for users' dates instead of `jiff::Timestamp`, which ends a day
/// before 9999-12-31, the usual date for "never".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(try_from = "String")]
pub struct UtcTime(pub civil::DateTime);

impl UtcTime {
    const EPOCH: civil::DateTime = civil::date(1970, 1, 1).at(0, 0, 0, 0);

    /// Converts a local time. West of Greenwich, the last hours of 9999 become its last moment,
    /// because RFC 3339 has no later year.
    pub fn new(local: civil::DateTime, offset: Offset) -> Self {
        Self(local.saturating_sub(offset.duration_since(Offset::UTC)))
    }

    /// Reads any form of a date and time with an offset, for commands, settings and stored values.
    /// What Camunda would parse needs [`JavaTime`](crate::JavaTime).
    pub fn parse(text: &str) -> Option<Self> {
        let pieces = Pieces::parse(text).ok()?;
        Some(Self::new(pieces.date().to_datetime(pieces.time()?), pieces.to_numeric_offset()?))
    }

    /// `None` if the year has more than four digits.
    pub fn from_millis(time: Millis) -> Option<Self> {
        Self::EPOCH.checked_add(SignedDuration::from_millis(time.0)).ok().map(Self)
    }

    /// The whole milliseconds since the Unix epoch.
    pub fn millis(self) -> Millis {
        Millis(self.0.duration_since(Self::EPOCH).as_millis() as i64)
    }
}

impl TryFrom<String> for UtcTime {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        let invalid = || format!("`{text}` is not a time such as 2030-01-31T06:00:00Z");
        Self::parse(&text).ok_or_else(invalid)
    }
}

impl fmt::Display for UtcTime {
    /// RFC 3339. A precision sets the number of digits after the seconds.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)?;
        f.write_str("Z")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()` in .NET.
    const LAST: i64 = 253_402_300_799_999;

    #[test]
    fn dates_reach_the_end_of_9999() {
        for (text, millis, shown) in [
            ("1970-01-01T01:00+01:00[Europe/Berlin]", 0, "1970-01-01T00:00:00.000Z"),
            ("0001-01-01T00:00:00Z", -62_135_596_800_000, "0001-01-01T00:00:00.000Z"),
            ("9999-12-31T23:59:59.9999999Z", LAST, "9999-12-31T23:59:59.999Z"),
            ("9999-12-31T23:59:59.999+01:00", LAST - 3_600_000, "9999-12-31T22:59:59.999Z"),
            ("9999-12-31T23:59:59-05:00", LAST, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(UtcTime::parse(text).unwrap().millis(), Millis(millis), "{text}");
            assert_eq!(format!("{:.3}", UtcTime::from_millis(Millis(millis)).unwrap()), shown);
        }
        for millis in [LAST + 1, i64::MAX, i64::MIN] {
            assert_eq!(UtcTime::from_millis(Millis(millis)), None);
        }
        for text in ["", "9999-12-31", "9999-12-31T00:00:00", "9999-12-32T00:00:00Z"] {
            assert_eq!(UtcTime::parse(text), None, "{text}");
        }
    }
}
