//! Numbers of JSON text.

use super::JsonError;
use super::text::Fault;

/// Powers of ten that are exact.
const POWERS: [f64; 16] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

pub(super) enum Number {
    Whole(u64),
    Negative(i64),
    Float(f64),
}

/// Why a text cannot be converted.
pub(super) enum Stop {
    Fault(Fault),
    Error(JsonError),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

/// The number at `start`, and where it ends. One that is `alone` in its text must be followed by a blank.
#[inline(always)]
pub(super) fn number(text: &[u8], start: usize, alone: bool) -> Result<(Number, usize), Stop> {
    let negative = text.get(start) == Some(&b'-');
    let begin = start + usize::from(negative);
    let (mut value, point) = digits(text, begin, 0)?;
    if point - begin > 1 && text[begin] == b'0' {
        return Err(Fault { at: begin + 1, what: "number begins with a zero" }.into());
    }
    let mut end = point;
    if text.get(end) == Some(&b'.') {
        (value, end) = digits(text, end + 1, value)?;
    }
    let has_exponent = matches!(text.get(end), Some(b'e' | b'E'));
    if has_exponent {
        let sign = usize::from(matches!(text.get(end + 1), Some(b'+' | b'-')));
        end = digits(text, end + 1 + sign, 0)?.1;
    }
    if alone && !matches!(text.get(end), None | Some(b' ' | b'\t' | b'\n' | b'\r')) {
        return Err(Fault { at: end, what: "number does not end" }.into());
    }
    let number = match (end - point, end - begin) {
        (0, ..=18) if negative => Number::Negative(-value.cast_signed()),
        (0, ..=18) => Number::Whole(value),
        // Both the digits and the power of ten are exact doubles, so their quotient is the nearest one.
        (places @ 1.., ..=16) if !has_exponent => {
            let value = value.cast_signed() as f64 / POWERS[places - 1];
            Number::Float(if negative { -value } else { value })
        }
        (places, _) => {
            long(&text[start..end], places > 0).ok_or(Stop::Error(JsonError::IntegerOutOfRange))?
        }
    };
    Ok((number, end))
}

/// A well-formed number of any length; none for an integer of more than 64 bits.
#[inline(never)]
fn long(text: &[u8], float: bool) -> Option<Number> {
    match std::str::from_utf8(text).ok()? {
        text if float => text.parse().ok().map(Number::Float),
        text if text.starts_with('-') => text.parse().ok().map(Number::Negative),
        text => text.parse().ok().map(Number::Whole),
    }
}

/// One digit or more from `begin` on, behind those of `value`, and where they end. The number is right for up
/// to 19.
#[inline(always)]
fn digits(text: &[u8], begin: usize, mut value: u64) -> Result<(u64, usize), Fault> {
    let mut at = begin;
    while let Some(byte @ b'0'..=b'9') = text.get(at) {
        value = value.wrapping_mul(10).wrapping_add(u64::from(byte - b'0'));
        at += 1;
    }
    if at == begin { Err(Fault { at, what: "a digit was expected" }) } else { Ok((value, at)) }
}
