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
        (places @ 1.., ..=20) if !has_exponent && value > 0 => {
            let value = quotient(value, places - 1);
            Number::Float(if negative { -value } else { value })
        }
        (places, _) => {
            long(&text[start..end], places > 0).ok_or(Stop::Error(JsonError::IntegerOutOfRange))?
        }
    };
    Ok((number, end))
}

/// The nearest double to `digits` / 10<sup>`places`</sup>, for digits that are not zero and up to 19 places.
#[inline(never)]
fn quotient(digits: u64, places: usize) -> f64 {
    let power = 10_u64.pow(places as u32);
    // So that the quotient has 62 or 63 bits, which is more than a double has.
    let shift = 62 + digits.leading_zeros() - power.leading_zeros();
    let (dividend, divisor) = (u128::from(digits) << shift, u128::from(power));
    // A remainder sets the last bit: what is just above a tie is rounded up.
    let quotient = (dividend / divisor) as i64 | i64::from(dividend % divisor != 0);
    quotient as f64 * f64::from_bits(u64::from(1023 - shift) << 52)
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn assert_reads_as_std(text: &str) {
        let Ok((Number::Float(read), end)) = number(text.as_bytes(), 0, false) else {
            panic!("{text} is no float");
        };
        assert_eq!(
            (read.to_bits(), end),
            (text.parse::<f64>().unwrap().to_bits(), text.len()),
            "{text}"
        );
    }

    #[test]
    fn a_tie_goes_to_the_even_double_and_a_little_more_up() {
        for text in [
            "9007199254740993.0",
            "9007199254740993.001",
            "9007199254740995.0",
            "4503599627370496.5",
            "4503599627370496.501",
            "999999999999999999.9",
            "0.000000000000000001",
            "-0.000000000000000000",
        ] {
            assert_reads_as_std(text);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]
        #[test]
        fn a_decimal_is_the_nearest_double(whole: u64, cut in 0..64, after: u64, places in 1..20_usize) {
            let after = format!("{after:020}");
            assert_reads_as_std(&format!("{}.{}", whole >> cut, &after[20 - places..]));
        }
    }
}
