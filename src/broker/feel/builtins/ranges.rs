//! Functions that compare points and ranges.

use std::cmp::Ordering;

use super::{Builtin, Outcome, builtin};
use crate::model::value::{RangeValue, Value};

const POINTS: &[&str] = &["point1", "point2"];
const POINT_RANGE: &[&str] = &["point", "range"];
const RANGE_POINT: &[&str] = &["range", "point"];
const RANGES: &[&str] = &["range1", "range2"];

pub(super) const TABLE: &[Builtin] = &[
    builtin("before", &[POINTS, POINT_RANGE, RANGE_POINT, RANGES], |_, args| {
        compare(args, |a, b| a.end < b.start)
    }),
    builtin("after", &[POINTS, POINT_RANGE, RANGE_POINT, RANGES], |_, args| {
        compare(args, |a, b| a.start > b.end)
    }),
    builtin("meets", &[RANGES], |_, args| ranges(args, |a, b| a.end == b.start)),
    builtin("met by", &[RANGES], |_, args| ranges(args, |a, b| a.start == b.end)),
    builtin("overlaps", &[RANGES], |_, args| {
        ranges(args, |a, b| a.end >= b.start && a.start <= b.end)
    }),
    builtin("overlaps before", &[RANGES], |_, args| ranges(args, overlaps_before)),
    builtin("overlaps after", &[RANGES], |_, args| ranges(args, |a, b| overlaps_before(b, a))),
    builtin("finishes", &[POINT_RANGE, RANGES], |_, args| compare(args, finishes)),
    builtin("finished by", &[RANGE_POINT, RANGES], |_, args| compare(args, |a, b| finishes(b, a))),
    builtin("includes", &[RANGE_POINT, RANGES], |_, args| compare(args, includes)),
    builtin("during", &[POINT_RANGE, RANGES], |_, args| compare(args, |a, b| includes(b, a))),
    builtin("starts", &[POINT_RANGE, RANGES], |_, args| compare(args, starts)),
    builtin("started by", &[RANGE_POINT, RANGES], |_, args| compare(args, |a, b| starts(b, a))),
    builtin("coincides", &[POINTS, RANGES], |_, args| {
        compare(args, |a, b| a.start == b.start && a.end == b.end)
    }),
];

/// An endpoint of a range. `side` places an excluded endpoint just before or after its value.
struct Endpoint<'a> {
    at: &'a Value,
    side: i8,
}

/// A range. A point is a range that starts and ends at the same value.
struct Extent<'a> {
    start: Endpoint<'a>,
    end: Endpoint<'a>,
}

/// Callers first check that the values are comparable.
impl PartialOrd for Endpoint<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.at.order(other.at)?.then(self.side.cmp(&other.side)))
    }
}

impl PartialEq for Endpoint<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.partial_cmp(other) == Some(Ordering::Equal)
    }
}

fn extent(value: &Value) -> Extent<'_> {
    match value {
        Value::Range(range) => {
            let RangeValue { low, low_closed, high, high_closed } = &**range;
            Extent {
                start: Endpoint { at: low, side: i8::from(!low_closed) },
                end: Endpoint { at: high, side: -i8::from(!high_closed) },
            }
        }
        point => {
            Extent { start: Endpoint { at: point, side: 0 }, end: Endpoint { at: point, side: 0 } }
        }
    }
}

fn compare(args: &[Value], holds: fn(&Extent<'_>, &Extent<'_>) -> bool) -> Outcome {
    let [a, b] = args else { return Ok(None) };
    let a = extent(a);
    let b = extent(b);
    let comparable = a.start.at.order(b.start.at).and(a.end.at.order(b.end.at)).is_some();
    Ok(comparable.then(|| Value::Bool(holds(&a, &b))))
}

fn ranges(args: &[Value], holds: fn(&Extent<'_>, &Extent<'_>) -> bool) -> Outcome {
    match args {
        [Value::Range(_), Value::Range(_)] => compare(args, holds),
        _ => Ok(None),
    }
}

fn overlaps_before(a: &Extent<'_>, b: &Extent<'_>) -> bool {
    a.start < b.start && a.end >= b.start && a.end <= b.end
}

fn finishes(a: &Extent<'_>, b: &Extent<'_>) -> bool {
    a.end == b.end && a.start >= b.start
}

fn includes(a: &Extent<'_>, b: &Extent<'_>) -> bool {
    a.start <= b.start && a.end >= b.end
}

fn starts(a: &Extent<'_>, b: &Extent<'_>) -> bool {
    a.start == b.start && a.end <= b.end
}
