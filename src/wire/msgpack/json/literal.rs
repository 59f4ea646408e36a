//! Numbers of JSON text.

use super::JsonError;
use super::text::Fault;
use crate::msgpack::writer::put_int;

/// Powers of ten that are exact.
pub(super) const POWERS: [f64; 16] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

const TENS: [u64; 9] = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000];

/// Most bytes of a number in MsgPack.
pub(super) const NUMBER_MAX: usize = 9;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Number {
    Whole(u64),
    Negative(i64),
    Float(f64),
}

impl Number {
    /// Writes its shortest MsgPack into `room`, and gives the length.
    #[inline(always)]
    pub fn write<const N: usize>(self, room: &mut [u8; N]) -> usize {
        let (first, after, len) = match self {
            Self::Whole(small @ ..0x80) => (small as u8, 0, 1),
            // Without a branch on its size.
            Self::Whole(value) => {
                let form = u8::from(value > 0xff)
                    + u8::from(value > 0xffff)
                    + u8::from(value > 0xffff_ffff);
                (0xcc + form, value << (64 - (8 << form)), 1 + (1 << form))
            }
            Self::Negative(value) => {
                let mut rest = &mut room[..];
                put_int(&mut rest, value);
                return N - rest.len();
            }
            Self::Float(value) => (0xcb, value.to_bits(), NUMBER_MAX),
        };
        room[0] = first;
        room[1..NUMBER_MAX].copy_from_slice(&after.to_be_bytes());
        len
    }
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

/// The number at the start of `text` and its length, if it has up to 19 digits, and up to 7 of them before a point.
/// Of an exponent it takes no notice. Eight digits are read at once, so the processor need not guess where they end.
#[inline(always)]
pub(super) fn plain_number(text: &[u8; 32]) -> Option<(Number, usize)> {
    let [b'-', magnitude @ ..] = text else { return unsigned_number(text.first_chunk()?) };
    match unsigned_number(magnitude.first_chunk()?)? {
        (Number::Whole(value), len) => Some((Number::Negative(-value.cast_signed()), 1 + len)),
        (Number::Float(value), len) => Some((Number::Float(-value), 1 + len)),
        (Number::Negative(_), _) => None,
    }
}

#[inline(always)]
fn unsigned_number(text: &[u8; 24]) -> Option<(Number, usize)> {
    let (words, _) = text.as_chunks();
    let (first, others) = split(&words[0]);
    let point = (others.trailing_zeros() / 8) as usize;
    if !(1..8).contains(&point) || (text[0] == b'0' && point > 1) {
        return None;
    }
    if text[point] != b'.' {
        return Some((Number::Whole(value_of(first << (64 - 8 * point))), point));
    }
    // The digits before the point move over it.
    let before = (1 << (8 * point)) - 1;
    let (first, others) = ((first & before) << 8 | first & !before << 8, others & (others - 1));
    let with = |(value, end): (u64, usize), (digits, others): (u64, u64)| {
        let more = (others.trailing_zeros() / 8) as usize;
        let digits = digits.unbounded_shl(64 - 8 * more as u32);
        (value.wrapping_mul(TENS[more]).wrapping_add(value_of(digits)), end + more)
    };
    let float = |(value, end): (u64, usize)| {
        Some((Number::Float(decimal(value, end - 1, end - point - 1)?), end))
    };
    if others != 0 {
        return float(with((0, 0), (first, others)));
    }
    match with((value_of(first), 8), split(&words[1])) {
        sixteen @ (_, 16) => float(with(sixteen, split(&words[2]))),
        fewer => float(fewer),
    }
}

/// The values of eight digits, the first in the lowest byte, and the top bit of each byte that is no digit. Both are
/// right up to the first byte that is not ASCII.
#[inline(always)]
fn split(text: &[u8; 8]) -> (u64, u64) {
    let digits = digit_values(text);
    (digits, no_digits(digits))
}

const EACH: u64 = 0x0101_0101_0101_0101;

/// The first half of [`split`].
#[inline(always)]
pub(super) fn digit_values(text: &[u8; 8]) -> u64 {
    u64::from_le_bytes(*text) ^ (EACH * b'0' as u64)
}

/// The second half.
#[inline(always)]
pub(super) fn no_digits(values: u64) -> u64 {
    (values.wrapping_add(EACH * (0x80 - 10)) | values) & (EACH * 0x80)
}

/// The number with these eight digits. Each multiplication joins all neighbours: to twos, to fours, to one.
#[inline(always)]
pub(super) fn value_of(digits: u64) -> u64 {
    let twos = (digits.wrapping_mul(10 << 8 | 1) >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = (twos.wrapping_mul(100 << 16 | 1) >> 16) & 0x0000_ffff_0000_ffff;
    fours.wrapping_mul(10_000 << 32 | 1) >> 32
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
    let (count, places) = (end - begin - usize::from(end > point), end.saturating_sub(point + 1));
    let number = match end - point {
        0 if count <= 18 && negative => Number::Negative(-value.cast_signed()),
        0 if count <= 18 => Number::Whole(value),
        after => match decimal(value, count, places).filter(|_| !has_exponent) {
            Some(value) => Number::Float(if negative { -value } else { value }),
            None => long(&text[start..end], after > 0)
                .ok_or(Stop::Error(JsonError::IntegerOutOfRange))?,
        },
    };
    Ok((number, end))
}

/// The nearest double to a decimal with `count` digits, of which `places` are behind its point; none without any
/// of these, and for more digits than 64 bits hold.
#[inline(always)]
fn decimal(digits: u64, count: usize, places: usize) -> Option<f64> {
    match (count, places) {
        // Both the digits and the power of ten are exact doubles, so their quotient is the nearest one.
        (..=15, 1..16) => Some(digits.cast_signed() as f64 / POWERS[places]),
        (..=19, 1..20) if digits > 0 => Some(quotient(digits, places)),
        _ => None,
    }
}

/// For each power of ten above 1 the first 64 bits of its reciprocal, and how many zeros are before them.
const RECIPROCALS: [(u64, u32); 20] = {
    let (mut all, mut places) = ([(0, 0); 20], 1);
    while places < all.len() {
        let power = 10_u128.pow(places as u32);
        all[places] = (((1 << (64 + power.ilog2())) / power) as u64, power.ilog2());
        places += 1;
    }
    all
};

/// The nearest double to `digits` / 10<sup>`places`</sup>, for digits that are not zero and 1 to 19 places.
#[inline(always)]
fn quotient(digits: u64, places: usize) -> f64 {
    let ((reciprocal, zeros), shift) = (RECIPROCALS[places], digits.leading_zeros());
    // It has 63 or 64 bits and is too small by less than 2. That matters only just below a tie, or at one.
    let product = ((u128::from(digits << shift) * u128::from(reciprocal)) >> 64) as u64;
    if product.wrapping_add(1) & 0x1ff <= 1 {
        return exact_quotient(digits, places);
    }
    (product >> 1 | 1).cast_signed() as f64 * f64::from_bits(u64::from(1024 - shift - zeros) << 52)
}

/// The same by a division, which is slow.
#[inline(never)]
fn exact_quotient(digits: u64, places: usize) -> f64 {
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
