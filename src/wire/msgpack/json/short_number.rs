//! Numbers of up to eight characters behind their sign, whose end is known. All digits are handled in one word.

use super::literal::{NUMBER_MAX, POWERS, digit_values, no_digits, value_of};

/// Characters of a number at most.
const SHORT: usize = 8;
/// Bytes that are looked at: a blank and a sign may come first.
pub(super) const LOOKED_AT: usize = 2 + SHORT;

/// 256 to the power of its index. A multiplication is cheaper than a shift by a variable.
const BYTE: [u64; SHORT] = [1, 1 << 8, 1 << 16, 1 << 24, 1 << 32, 1 << 40, 1 << 48, 1 << 56];

/// Masks and values for a point in one byte of the word.
#[derive(Clone, Copy)]
struct Point {
    byte: u64,
    /// What [`digit_values`] and [`no_digits`] make of it together.
    expected: u64,
    before: u64,
    behind: u64,
    divisor: f64,
}

/// By that byte. Nothing matches the last: a digit must follow.
static POINTS: [Point; SHORT] = {
    let none = Point { byte: 0, expected: 0, before: 0, behind: 0, divisor: 1.0 };
    let (mut all, mut at) = ([none; SHORT], 0);
    while at < SHORT - 1 {
        all[at] = Point {
            byte: 0xff * BYTE[at],
            expected: ((b'.' ^ b'0') | 0x80) as u64 * BYTE[at],
            before: BYTE[at] - 1,
            behind: !(BYTE[at + 1] - 1),
            divisor: POWERS[SHORT - 1 - at],
        };
        at += 1;
    }
    all
};

/// How MsgPack writes a whole number, in a word whose highest byte comes first.
#[derive(Clone, Copy)]
struct Form {
    first: u64,
    /// Moves the number to its place.
    factor: u64,
    len: usize,
}

/// By the highest bit of a number without a sign.
static FORMS: [Form; 32] = {
    let (mut all, mut bit) = ([Form { first: 0, factor: BYTE[7], len: 1 }; 32], 7);
    while bit < all.len() {
        all[bit] = match bit {
            ..8 => Form { first: 0xcc << 56, factor: BYTE[6], len: 2 },
            8..16 => Form { first: 0xcd << 56, factor: BYTE[5], len: 3 },
            _ => Form { first: 0xce << 56, factor: BYTE[3], len: 5 },
        };
        bit += 1;
    }
    all
};

/// Converts the first `len` bytes of `text` if they are such a number without an exponent. Gives the bytes written.
#[inline(always)]
pub(super) fn convert(
    text: &[u8; LOOKED_AT],
    len: usize,
    room: &mut [u8; NUMBER_MAX],
) -> Option<usize> {
    if matches!(text[0], b'1'..=b'9') {
        return magnitude::<false>(text.first_chunk()?, len, room);
    }
    let blank = usize::from(text[0] == b' ');
    let start = blank + usize::from(text[blank] == b'-');
    let (digits, len) = (text[start..].first_chunk::<SHORT>()?, len.wrapping_sub(start));
    match digits {
        [b'0', b'0'..=b'9', ..] | [b'.', ..] => None,
        _ if start > blank => magnitude::<true>(digits, len, room),
        _ => magnitude::<false>(digits, len, room),
    }
}

/// The same behind the sign, where neither a needless zero nor the point comes first.
#[inline(always)]
fn magnitude<const NEGATIVE: bool>(
    text: &[u8; SHORT],
    len: usize,
    room: &mut [u8; NUMBER_MAX],
) -> Option<usize> {
    // The last digit moves to the highest byte, and zeros come before the first.
    let digits = digit_values(text).wrapping_mul(*BYTE.get(SHORT.wrapping_sub(len))?);
    let others = no_digits(digits);
    if others == 0 {
        let value = value_of(digits) as u32;
        let (word, len) = if NEGATIVE && value > 0 { negative(value) } else { whole(value) };
        room[..8].copy_from_slice(&word.to_be_bytes());
        return Some(len);
    }
    let point = &POINTS[others.trailing_zeros() as usize / 8];
    // The byte 0xae would pass for a point, too, but no character begins with it.
    if others | digits & point.byte != point.expected {
        return None;
    }
    // The digits before the point move over it. They and the divisor are exact, so their quotient is the nearest double.
    let value = value_of((digits & point.before) << 8 | digits & point.behind);
    let value = f64::from(value as i32) / point.divisor;
    room[0] = 0xcb;
    room[1..].copy_from_slice(&if NEGATIVE { -value } else { value }.to_be_bytes());
    Some(NUMBER_MAX)
}

#[inline(always)]
fn whole(value: u32) -> (u64, usize) {
    let Form { first, factor, len } = FORMS[(value | 1).ilog2() as usize];
    (first | (u64::from(value) * factor), len)
}

/// For a magnitude above zero.
#[inline(always)]
fn negative(magnitude: u32) -> (u64, usize) {
    let value = magnitude.wrapping_neg();
    match magnitude {
        0x8001.. => (0xd2 << 56 | u64::from(value) << 24, 5),
        0x81.. => (0xd1 << 56 | u64::from(value as u16) << 40, 3),
        0x21.. => (0xd0 << 56 | u64::from(value as u8) << 48, 2),
        _ => (u64::from(value) << 56, 1),
    }
}

#[cfg(test)]
mod tests {
    use super::super::literal;
    use super::*;

    /// What is written for the text before a comma, here and by the reader of all numbers.
    fn both(text: &str) -> [Option<Vec<u8>>; 2] {
        let (padded, mut room) = (format!("{text},9999999999").into_bytes(), [0; NUMBER_MAX]);
        let short = convert(padded.first_chunk().unwrap(), text.len(), &mut room)
            .map(|len| room[..len].to_vec());
        let any = literal::number(&padded, usize::from(text.starts_with(' ')), false).ok();
        let any =
            any.filter(|(_, end)| *end == text.len()).map(|(number, _)| number.write(&mut room));
        [short, any.map(|len| room[..len].to_vec())]
    }

    #[test]
    fn every_short_text_is_what_it_is_to_the_reader_of_all_numbers() {
        let mut texts = vec![String::new()];
        for _ in 0..=5 {
            for text in &texts {
                let [short, any] = both(text);
                assert_eq!(short, any, "{text:?}");
            }
            texts = texts
                .iter()
                .flat_map(|text| " -.019/:®".chars().map(move |c| format!("{text}{c}")))
                .collect();
        }
    }

    #[test]
    fn each_form_has_its_bounds() {
        let around = |bound: i32| [bound - 1, bound, bound + 1, 1 - bound, -bound, -bound - 1];
        for value in [32, 128, 256, 32_768, 65_536, 99_999_998].into_iter().flat_map(around) {
            let [short, any] = both(&value.to_string());
            assert_eq!(short.expect("it is short"), any.unwrap(), "{value}");
        }
        assert_eq!(both("100000000")[0], None);
    }

    #[test]
    fn the_point_may_be_anywhere() {
        for at in 1..7 {
            let (before, behind) = "9876543".split_at(at);
            let text = format!("-{before}.{behind}");
            let expected = [&[0xcb][..], &text.parse::<f64>().unwrap().to_be_bytes()].concat();
            assert_eq!(both(&text)[0], Some(expected), "{text}");
        }
    }
}
