//! A local date and time in any year that Java has.
//!
//! The years of `jiff` end with 9999, but 9999-12-31 often means "never", and models add days to
//! it. The calendar repeats every 400 years, with its weekdays and the rules of time zones. So a
//! year out of range is held as a number of such cycles and a year in range.

use jiff::SignedDuration;
use jiff::civil;

const YEAR_MAX: i64 = 999_999_999;
const CYCLE_YEARS: i16 = 400;
const CYCLE_SECONDS: i64 = 146_097 * 86_400;
/// The first year of the last cycle in range.
const LAST_CYCLE: i64 = 9_600;

/// A local date and time. A date is its midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Moment {
    /// As close to 0 as possible, so that each moment has one form.
    cycles: i32,
    near: civil::DateTime,
}

impl From<civil::DateTime> for Moment {
    fn from(near: civil::DateTime) -> Moment {
        Moment { cycles: 0, near }
    }
}

impl Moment {
    /// The midnight of a date, if that exists.
    pub(crate) fn of_date(year: i64, month: i8, day: i8) -> Option<Moment> {
        if !(-YEAR_MAX..=YEAR_MAX).contains(&year) {
            return None;
        }
        let cycles = (year - year.clamp(-LAST_CYCLE, LAST_CYCLE)) / i64::from(CYCLE_YEARS);
        let year = i16::try_from(year - cycles * i64::from(CYCLE_YEARS)).ok()?;
        let date = civil::Date::new(year, month, day).ok()?;
        Some(Moment { cycles: cycles.try_into().ok()?, near: date.into() })
    }

    pub(crate) fn year(self) -> i64 {
        i64::from(self.near.year()) + i64::from(self.cycles) * i64::from(CYCLE_YEARS)
    }

    /// The months since the start of the year 0.
    pub(crate) fn months(self) -> i64 {
        self.year() * 12 + i64::from(self.near.month()) - 1
    }

    /// The same in all but the year, which may differ by whole cycles.
    pub(crate) fn near(self) -> civil::DateTime {
        self.near
    }

    /// The moment itself, unless its year is out of range.
    pub(crate) fn to_civil(self) -> Option<civil::DateTime> {
        (self.cycles == 0).then_some(self.near)
    }

    /// The closest moment in range.
    pub(crate) fn clamped(self) -> civil::DateTime {
        self.clamp(civil::DateTime::MIN.into(), civil::DateTime::MAX.into()).near
    }

    pub(crate) fn with_time(self, time: civil::Time) -> Moment {
        Moment { near: self.near.date().to_datetime(time), ..self }
    }

    pub(crate) fn midnight(self) -> Moment {
        self.with_time(civil::Time::midnight())
    }

    pub(crate) fn last_of_month(self) -> Moment {
        Moment { near: self.near.last_of_month(), ..self }
    }

    pub(crate) fn duration_since(self, other: Moment) -> SignedDuration {
        let cycles = i64::from(self.cycles - other.cycles);
        self.near.duration_since(other.near) + SignedDuration::from_secs(cycles * CYCLE_SECONDS)
    }

    pub(crate) fn checked_add(self, duration: SignedDuration) -> Option<Moment> {
        if let Some(sum) = self.to_civil().and_then(|at| at.checked_add(duration).ok()) {
            return Some(sum.into());
        }
        // Around the year 0, adding less than a cycle stays in range.
        let start = self.near.with().year(self.near.year() % CYCLE_YEARS).build().ok()?;
        let cycles = duration.as_secs() / CYCLE_SECONDS;
        let rest = duration - SignedDuration::from_secs(cycles * CYCLE_SECONDS);
        let sum = start.checked_add(rest).ok()?;
        let years = cycles * i64::from(CYCLE_YEARS) + i64::from(sum.year() - start.year());
        Some(Moment::of_date(self.year() + years, sum.month(), sum.day())?.with_time(sum.time()))
    }

    /// A day that the resulting month lacks becomes its last one.
    pub(crate) fn checked_add_months(self, months: i64) -> Option<Moment> {
        let months = self.months().checked_add(months)?;
        let year = months.div_euclid(12);
        let month = i8::try_from(months.rem_euclid(12) + 1).ok()?;
        let day = self.near.day().min(Moment::of_date(year, month, 1)?.near.days_in_month());
        Some(Moment::of_date(year, month, day)?.with_time(self.near.time()))
    }
}
