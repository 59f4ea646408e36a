//! Time zones: a fixed offset from UTC, or a region with its rules.
//!
//! The rules are compiled in, so a name means the same on every machine.

use std::borrow::Cow;
use std::cmp::Ordering;

use jiff::civil;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

use super::moment::Moment;

/// What can precede the offset in the name of a fixed zone, as in `GMT+02:00`.
const PREFIXES: [&str; 3] = ["GMT", "UTC", "UT"];

/// An offset from UTC, and the region that it was derived from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    offset: Offset,
    region: Option<TimeZone>,
    /// An index of [`PREFIXES`], which keeps values small.
    prefix: Option<u8>,
}

/// Looks up a region such as `Europe/Berlin`.
fn region(name: &str) -> Option<TimeZone> {
    // The JVM's lookup is case-sensitive.
    TimeZone::get(name).ok().filter(|region| region.iana_name() == Some(name))
}

impl Zone {
    /// UTC itself.
    pub const UTC: Zone = Zone { offset: Offset::UTC, region: None, prefix: None };

    /// UTC with the id `GMT`.
    pub(crate) const GMT: Zone = Zone { offset: Offset::UTC, region: None, prefix: Some(0) };

    /// A fixed offset.
    pub fn fixed(offset: Offset) -> Zone {
        Zone { offset, region: None, prefix: None }
    }

    /// `+02:00`, `GMT+02:00` or `GMT`.
    fn of_offset(name: &str) -> Option<Zone> {
        let mut prefixes = (0..).zip(PREFIXES);
        let prefixed = prefixes.find_map(|(at, text)| Some((Some(at), name.strip_prefix(text)?)));
        let (prefix, offset) = prefixed.unwrap_or((None, name));
        let offset = if PREFIXES.contains(&name) { Offset::UTC } else { parse_offset(offset)? };
        Some(Zone { offset, region: None, prefix })
    }

    /// Resolves `name` for a local date and time. A time in a daylight saving gap moves forward.
    pub(crate) fn named(name: &str, at: Moment) -> Option<(Moment, Zone)> {
        if let Some(zone) = Zone::of_offset(name) {
            return Some((at, zone));
        }
        Zone::in_region(region(name)?, at)
    }

    fn in_region(region: TimeZone, at: Moment) -> Option<(Moment, Zone)> {
        let (resolved, offset) = match region.to_ambiguous_timestamp(at.near()).offset() {
            AmbiguousOffset::Unambiguous { offset } => (at, offset),
            AmbiguousOffset::Fold { before, .. } => (at, before),
            AmbiguousOffset::Gap { before, after } => {
                (at.checked_add(after.duration_since(before))?, after)
            }
        };
        Some((resolved, Zone { offset, region: Some(region), prefix: None }))
    }

    /// Resolves `name` for a time of day, using the region's standard offset.
    pub(crate) fn of_day(name: &str) -> Option<Zone> {
        if let Some(zone) = Zone::of_offset(name) {
            return Some(zone);
        }
        let region = region(name)?;
        let offset = |month| {
            let day = civil::date(2024, month, 1).at(12, 0, 0, 0);
            let at = Offset::UTC.to_timestamp(day).ok()?;
            let info = region.to_offset_info(at);
            Some((info.dst().is_dst(), info.offset()))
        };
        let winter = offset(1)?;
        let summer = offset(7)?;
        let offset = if winter.0 { summer.1 } else { winter.1 };
        Some(Zone { offset, region: Some(region), prefix: None })
    }

    /// The offset from UTC.
    pub fn offset(&self) -> Offset {
        self.offset
    }

    /// Its name, unless it is a bare offset.
    pub fn name(&self) -> Option<Cow<'_, str>> {
        Some(match self.prefix.map(|index| PREFIXES[usize::from(index)]) {
            Some(prefix) if self.offset == Offset::UTC => prefix.into(),
            Some(prefix) => with_full_offset(&format!("{prefix}{}", self.offset)).into(),
            None => self.region.as_ref()?.iana_name()?.into(),
        })
    }

    /// Its name or, for a bare offset, that offset.
    fn id(&self) -> Cow<'_, str> {
        match self.name() {
            Some(name) => name,
            None if self.offset == Offset::UTC => "Z".into(),
            None => self.offset.to_string().into(),
        }
    }

    /// The same instant in the zone called `name`.
    pub(crate) fn moved(&self, at: Moment, name: &str) -> Option<(Moment, Zone)> {
        let of_region = || Some(Zone { region: Some(region(name)?), ..Zone::UTC });
        self.convert(at, Zone::of_offset(name).or_else(of_region)?)
    }

    /// The same instant in another zone.
    pub(crate) fn convert(&self, at: Moment, mut to: Zone) -> Option<(Moment, Zone)> {
        if let Some(region) = &to.region {
            // Timestamps end on 9999-12-30, and no region changes its offset on the day after.
            let instant = self.offset.to_timestamp(at.near()).unwrap_or(Timestamp::MAX);
            to.offset = region.to_offset(instant);
        }
        Some((at.checked_add(to.offset.duration_since(self.offset))?, to))
    }

    /// Resolves this zone for another local date and time.
    pub(crate) fn at(&self, at: Moment) -> Option<(Moment, Zone)> {
        match &self.region {
            Some(region) => Zone::in_region(region.clone(), at),
            None => Some((at, self.clone())),
        }
    }

    /// Compares two zoned date-times by instant, then by local time and zone id, as the JVM does.
    pub(crate) fn order(&self, a: Moment, other: &Zone, b: Moment) -> Ordering {
        let instants = a.duration_since(b).cmp(&self.offset.duration_since(other.offset));
        instants.then(a.cmp(&b)).then_with(|| self.id().cmp(&other.id()))
    }

    /// Compares two zoned times of day as if they were on the same day.
    pub(crate) fn order_times(&self, a: civil::Time, other: &Zone, b: civil::Time) -> Ordering {
        self.since_midnight(a).cmp(&other.since_midnight(b))
    }

    /// The time since midnight UTC.
    pub(crate) fn since_midnight(&self, time: civil::Time) -> SignedDuration {
        time.duration_since(civil::Time::midnight())
            - SignedDuration::from_secs(i64::from(self.offset.seconds()))
    }
}

/// Completes the short offsets that Java accepts in the id of a zone, as in `GMT+2` and `+0200`.
pub(crate) fn with_full_offset(name: &str) -> String {
    let start = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_offset =
        start.strip_suffix(['+', '-']).is_some_and(|it| it.is_empty() || PREFIXES.contains(&it));
    let digits = &name[start.len()..];
    match digits.len() {
        1 | 2 if is_offset => format!("{start}{digits:0>2}:00"),
        4 if is_offset => format!("{start}{}:{}", &digits[..2], &digits[2..]),
        _ => name.to_owned(),
    }
}

/// `Z` or `+02:00`.
pub(crate) fn parse_offset(text: &str) -> Option<Offset> {
    const MAX_HOURS: i32 = 18;
    if text == "Z" {
        return Some(Offset::UTC);
    }
    let (sign, rest) = match text.strip_prefix('+') {
        Some(rest) => (1, rest),
        None => (-1, text.strip_prefix('-')?),
    };
    let mut parts = rest.split(':');
    let mut part = || {
        let part = parts.next().filter(|part| part.len() == 2)?;
        part.bytes().all(|b| b.is_ascii_digit()).then(|| part.parse::<i32>().ok())?
    };
    let hours = part()?;
    let minutes = part()?;
    let seconds = if rest.len() > 5 { part()? } else { 0 };
    if parts.next().is_some() || minutes > 59 || seconds > 59 || hours > MAX_HOURS {
        return None;
    }
    Offset::from_seconds(sign * (hours * 3_600 + minutes * 60 + seconds)).ok()
}
