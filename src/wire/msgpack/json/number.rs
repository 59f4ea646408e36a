//! Number formatting that matches Java's (command-api §2.3).

use std::fmt::Write;

pub(super) fn push_integer(out: &mut Vec<u8>, value: i128) {
    out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
}

/// Whether `value` is in the range that both Java and `zmij` print without an exponent.
#[inline]
pub(super) fn is_plain(value: f64) -> bool {
    value == 0.0 || (1e-3..1e7).contains(&value.abs())
}

/// `value` in hundredths, if it [`is_plain`], has no sign and has at most two decimals, as amounts
/// of money do. These are its shortest digits, because no two decimals of up to 15 digits are read
/// as the same double.
#[inline]
pub(super) fn hundredths(value: f64) -> Option<u32> {
    let hundredths = (value * 100.0 + 0.5) as u32;
    // The division rounds as reading the decimal would. Comparing bits excludes -0.0.
    let is_exact = (f64::from(hundredths) / 100.0).to_bits() == value.to_bits();
    (is_exact && hundredths < 1_000_000_000).then_some(hundredths)
}

/// The integers below 1,000, each as its digits and a comma, and the length of that text.
pub(super) static SMALL_INTEGERS: [([u8; 4], u8); 1000] = {
    let mut table = [([0; 4], 0); 1000];
    let mut value = 0;
    while value < table.len() {
        let hundreds = b'0' + (value / 100) as u8;
        let tens = b'0' + (value / 10 % 10) as u8;
        let ones = b'0' + (value % 10) as u8;
        table[value] = match value {
            0..10 => ([ones, b',', 0, 0], 2),
            10..100 => ([tens, ones, b',', 0], 3),
            _ => ([hundreds, tens, ones, b','], 4),
        };
        value += 1;
    }
    table
};

/// Like [`SMALL_INTEGERS`], for each number of hundredths: `.0`, `.01`, and so on.
pub(super) static FRACTIONS: [([u8; 4], u8); 100] = {
    let mut table = [([0; 4], 0); 100];
    let mut value = 0;
    while value < table.len() {
        let first = b'0' + (value / 10) as u8;
        let second = b'0' + (value % 10) as u8;
        table[value] = match second {
            b'0' => ([b'.', first, b',', 0], 3),
            _ => ([b'.', first, second, b','], 4),
        };
        value += 1;
    }
    table
};

/// Appends `value` as `1.0`, `0.001` or `1.0E7`. NaN and the infinities become strings.
pub(super) fn push_double(out: &mut Vec<u8>, value: f64) {
    if value.is_nan() {
        return out.extend_from_slice(b"\"NaN\"");
    }
    if value.is_infinite() {
        let text = if value > 0.0 { "\"Infinity\"" } else { "\"-Infinity\"" };
        return out.extend_from_slice(text.as_bytes());
    }
    if is_plain(value) {
        return out.extend_from_slice(zmij::Buffer::new().format_finite(value).as_bytes());
    }
    if value.is_sign_negative() {
        out.push(b'-');
    }
    let (digits, exponent) = shortest(value.abs());
    let (before, after) = digits.bytes[..digits.len].split_at(1);
    out.extend_from_slice(before);
    out.push(b'.');
    out.extend_from_slice(if after.is_empty() { b"0" } else { after });
    out.push(b'E');
    push_integer(out, exponent.into());
}

/// A stack buffer for a formatted number. The longest is `d.dddddddddddddddde-ddd`.
#[derive(Default)]
struct Buffer {
    bytes: [u8; 32],
    len: usize,
}

impl Buffer {
    fn as_str(&self) -> &str {
        std::str::from_utf8(&self.bytes[..self.len]).unwrap_or_default()
    }
}

impl Write for Buffer {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        let end = self.len + text.len();
        let target = self.bytes.get_mut(self.len..end).ok_or(std::fmt::Error)?;
        target.copy_from_slice(text.as_bytes());
        self.len = end;
        Ok(())
    }
}

/// Returns the shortest digits that identify `magnitude`, without trailing zeros, and the exponent
/// of the first digit.
fn shortest(magnitude: f64) -> (Buffer, i32) {
    let mut text = Buffer::default();
    _ = write!(text, "{magnitude:e}");
    if text.bytes.get(1) == Some(&b'e') {
        // Where one digit would do, Java picks the nearest two-digit number: the smallest double is
        // 4.9E-324, not 5.0E-324.
        text = Buffer::default();
        _ = write!(text, "{magnitude:.1e}");
    }
    let (mantissa, exponent) = text.as_str().split_once('e').unwrap_or(("0", "0"));
    let mut digits = Buffer::default();
    for part in mantissa.split('.') {
        _ = digits.write_str(part);
    }
    while digits.len > 1 && digits.bytes[digits.len - 1] == b'0' {
        digits.len -= 1;
    }
    let exponent = exponent.parse().unwrap_or_default();
    (digits, exponent)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(value: f64) -> String {
        let mut out = Vec::new();
        push_double(&mut out, value);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn doubles_are_formatted_like_java() {
        let cases = [
            (1.0, "1.0"),
            (-0.0, "-0.0"),
            (100.0, "100.0"),
            (123.456, "123.456"),
            (0.1, "0.1"),
            (0.001, "0.001"),
            (0.00123, "0.00123"),
            (9.999999999999998E-4, "9.999999999999998E-4"),
            (9_999_999.0, "9999999.0"),
            (1e7, "1.0E7"),
            (1.2345678912345679E8, "1.2345678912345679E8"),
            (f64::MIN_POSITIVE, "2.2250738585072014E-308"),
            (5e-324, "4.9E-324"),
            (f64::MAX, "1.7976931348623157E308"),
            (2e-323, "2.0E-323"),
            (f64::from(0.1f32), "0.10000000149011612"),
        ];
        for (value, expected) in cases {
            assert_eq!(text(value), expected);
        }
    }

    #[test]
    fn only_plain_unsigned_values_with_two_decimals_have_hundredths() {
        for (value, expected) in [(0.0, 0), (0.01, 1), (0.29, 29), (9_999_999.99, 999_999_999)] {
            assert_eq!(hundredths(value), Some(expected));
        }
        for value in [-0.0, -1.5, 0.001, 0.1 + 0.2, 5e-324, 1e7, f64::INFINITY, f64::NAN] {
            assert_eq!(hundredths(value), None, "{value}");
        }
    }

    proptest::proptest! {
        /// `zmij` formats the plain range and std the rest. Both must choose the same digits.
        #[test]
        fn short_decimals_are_printed_as_they_are_written(integer in 0..20_000_000_u32, after in 0..100_000_u32) {
            let written: f64 = format!("{integer}.{after:05}").parse().unwrap();
            let (digits, exponent) = if written == 0.0 { return Ok(()) } else { shortest(written) };
            let printed = text(written);
            let plain: String = printed.split('E').next().unwrap().chars().filter(|c| *c != '.').collect();
            let plain = plain.trim_start_matches('0').trim_end_matches('0');
            proptest::prop_assert_eq!(plain, digits.as_str());
            proptest::prop_assert_eq!(printed.contains('E'), !(-3..=6).contains(&exponent));
        }

        #[test]
        fn reads_back_as_the_same_double(bits: u64) {
            let value = f64::from_bits(bits);
            if value.is_finite() {
                let back: f64 = text(value).parse().unwrap();
                proptest::prop_assert_eq!(back.to_bits(), bits);
            }
        }
    }
}
