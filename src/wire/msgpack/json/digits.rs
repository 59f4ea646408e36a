//! Digits of whole numbers and of doubles without an exponent, written into room of a fixed size.

/// Bytes that a number may touch, with one to spare.
pub(super) const NUMBER_ROOM: usize = 32;

const EIGHT_DIGITS: u64 = 100_000_000;
const ZEROS: u64 = u64::from_le_bytes([b'0'; 8]);

/// The three digits of each number below 1,000.
static THREE_DIGITS: [[u8; 4]; 1000] = {
    let (mut all, mut n) = ([[0; 4]; 1000], 0);
    while n < all.len() {
        all[n] = [b'0' + (n / 100) as u8, b'0' + (n / 10 % 10) as u8, b'0' + (n % 10) as u8, 0];
        n += 1;
    }
    all
};

/// The same without leading zeros, and with the length in the last byte.
static FIRST_DIGITS: [[u8; 4]; 1000] = {
    let (mut all, mut n) = ([[0; 4]; 1000], 0);
    while n < all.len() {
        all[n] = match THREE_DIGITS[n] {
            [b'0', b'0', one, _] => [one, 0, 0, 1],
            [b'0', ten, one, _] => [ten, one, 0, 2],
            [hundred, ten, one, _] => [hundred, ten, one, 3],
        };
        n += 1;
    }
    all
};

/// Writes a number that has no sign, and gives its length.
#[inline(always)]
pub(super) fn write_whole(value: u64, room: &mut [u8]) -> usize {
    match value {
        0..1_000_000 => write_small(value as u32, room),
        // The limit spares the caller its checks.
        _ => write_large(value, room).min(20),
    }
}

/// One below a million.
#[inline(always)]
fn write_small(value: u32, room: &mut [u8]) -> usize {
    let mut first = |value: u32| {
        let digits = FIRST_DIGITS[value as usize];
        room[..4].copy_from_slice(&digits);
        usize::from(digits[3] & 3)
    };
    if value < 1000 {
        return first(value);
    }
    let len = first(value / 1000);
    room[len..][..4].copy_from_slice(&THREE_DIGITS[value as usize % 1000]);
    len + 3
}

#[inline(never)]
fn write_large(value: u64, room: &mut [u8]) -> usize {
    let digits = digit_bytes(value % EIGHT_DIGITS);
    let (len, leading) = match value / EIGHT_DIGITS {
        0 => (0, digits.trailing_zeros() as usize / 8),
        before => (write_whole(before, room), 0),
    };
    room[len..][..8].copy_from_slice(&((digits | ZEROS) >> (8 * leading)).to_le_bytes());
    len + 8 - leading
}

/// The digits of a number below [`EIGHT_DIGITS`], one in each byte, the first in the lowest. It is halved three
/// times; each multiplication and shift divides all parts at once, by 100 and then by 10.
#[inline(always)]
fn digit_bytes(value: u64) -> u64 {
    let fours = (value / 10_000) | (value % 10_000) << 32;
    let hundreds = ((fours * 10_486) >> 20) & 0x0000_007f_0000_007f;
    let twos = hundreds | (fours - hundreds * 100) << 16;
    let tens = ((twos * 103) >> 10) & 0x000f_000f_000f_000f;
    tens | (twos - tens * 10) << 8
}

/// Whether Java prints it without an exponent, and it is not zero.
#[inline(always)]
pub(super) fn is_decimal(magnitude: f64) -> bool {
    (1e-3_f64.to_bits()..1e7_f64.to_bits()).contains(&magnitude.to_bits())
}

/// Writes a number that [`is_decimal`], and gives its length.
#[inline(always)]
pub(super) fn write_decimal(magnitude: f64, room: &mut [u8]) -> usize {
    let Some(cents) = cents(magnitude) else { return write_shortest(magnitude, room).min(24) };
    let point = write_small(cents / 100, room);
    let [_, tenths, hundredths, _] = THREE_DIGITS[cents as usize % 100];
    room[point..][..3].copy_from_slice(&[b'.', tenths, hundredths]);
    point + 2 + usize::from(hundredths != b'0')
}

/// Hundredths of a price, which most decimals are. One of up to 15 digits that reads as this double is the shortest
/// that does.
#[inline(always)]
pub(super) fn cents(magnitude: f64) -> Option<u32> {
    // From 2^52 on a double has no fraction, so the sum is rounded and its low bits are the number.
    const WHOLE: f64 = (1_u64 << 52) as f64;
    let rounded = magnitude * 100.0 + WHOLE;
    let cents = rounded.to_bits() as u32;
    (cents < 100_000_000 && (rounded - WHOLE) / 100.0 == magnitude).then_some(cents)
}

#[inline(never)]
fn write_shortest(magnitude: f64, room: &mut [u8]) -> usize {
    copy_digits(zmij::Buffer::new().format_finite(magnitude).as_bytes(), room)
}

/// Writes the text of a double, and gives its length.
#[inline(always)]
pub(super) fn copy_digits(text: &[u8], room: &mut [u8]) -> usize {
    // Most have all digits, and two blocks that overlap need no call.
    match (text.first_chunk::<16>(), text.last_chunk::<16>()) {
        (Some(first), Some(last)) => {
            room[..16].copy_from_slice(first);
            room[text.len() - 16..text.len()].copy_from_slice(last);
        }
        _ => room[..text.len()].copy_from_slice(text),
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(write: impl FnOnce(&mut [u8]) -> usize) -> String {
        let mut room = [0; NUMBER_ROOM - 1];
        let len = write(&mut room);
        String::from_utf8(room[..len].to_vec()).unwrap()
    }

    #[test]
    fn write_whole_is_right_for_all_halves() {
        for value in (0..10_000).flat_map(|half| [half, half * 10_001, half * 10_000 + 9_999]) {
            assert_eq!(written(|room| write_whole(value, room)), value.to_string());
        }
    }

    #[test]
    fn write_decimal_is_right_for_prices_and_for_their_neighbours() {
        for cents in (1..2_000).chain((2_000..999_999_999).step_by(99_991)) {
            let price = f64::from(cents) / 100.0;
            for value in [price, price.next_up()] {
                assert_eq!(written(|room| write_decimal(value, room)), format!("{value:?}"));
            }
        }
    }
}
