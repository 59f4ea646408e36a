//! Numbers that follow each other in an array, in loops that look for nothing else.
//!
//! Only elements with a successor are converted here, and only into room that is made already. All else, errors
//! included, is left to the converter.

use super::literal::{self, NUMBER_MAX};
use super::output::ROOM;
use super::scan::{BLOCK, commas};
use super::short_number::{self, LOOKED_AT};

/// Bytes whose commas are found together.
const WINDOW: usize = 4 * BLOCK;
/// Room for the numbers of a window. They need less, but a place in one byte needs no check.
pub(super) const WINDOW_ROOM: usize = 256 + NUMBER_MAX + ROOM;

/// How far a series was converted.
pub(super) struct Progress {
    pub numbers: usize,
    pub read: usize,
    pub written: usize,
}

/// Converts the numbers at the start of `text`, each with its comma. Leaves [`ROOM`] in `out`.
#[inline(never)]
pub(super) fn to_msgpack(text: &[u8], out: &mut [u8]) -> Progress {
    let mut done = short_numbers(text, out);
    // With more room they go on faster than here.
    if done.numbers > 0 && out.len() - done.written < WINDOW_ROOM {
        return done;
    }
    done.read += usize::from(text.get(done.read) == Some(&b' '));
    while let Some(next) = text.get(done.read..).and_then(<[u8]>::first_chunk)
        && let Some(room) =
            out.get_mut(done.written..).and_then(<[u8]>::first_chunk_mut::<{ NUMBER_MAX + ROOM }>)
        && let Some((number, len)) = literal::plain_number(next)
    {
        done.read += match next.get(len..) {
            Some([b',', b' ', ..]) => len + 2,
            Some([b',', ..]) => len + 1,
            _ => break,
        };
        done.written += number.write(room);
        done.numbers += 1;
    }
    done
}

/// The same, as long as each is a [`short_number`]. Commas are found first, so no number waits for the one before.
#[inline(never)]
fn short_numbers(text: &[u8], out: &mut [u8]) -> Progress {
    let mut done = Progress { numbers: 0, read: 0, written: 0 };
    while let Some(window) = text.get(done.read..).and_then(<[u8]>::first_chunk)
        && let Some(room) = out.get_mut(done.written..).and_then(<[u8]>::first_chunk_mut)
    {
        let (step, goes_on) = one_window(window, room);
        done.numbers += step.numbers;
        done.read += step.read;
        done.written += step.written;
        if !goes_on {
            break;
        }
    }
    done
}

/// Also says whether more may follow.
#[inline(always)]
fn one_window(text: &[u8; WINDOW + LOOKED_AT], out: &mut [u8; WINDOW_ROOM]) -> (Progress, bool) {
    let mut ends = text.first_chunk().map_or(0, commas);
    let (mut numbers, mut read, mut written) = (0, 0, 0_u8);
    while ends != 0 {
        let end = ends.trailing_zeros() as usize;
        let (next, room) = (text[read..].first_chunk(), out[written.into()..].first_chunk_mut());
        let (Some(next), Some(room)) = (next, room) else { break };
        let Some(len) = short_number::convert(next, end - read, room) else { break };
        (numbers, read, written) = (numbers + 1, end + 1, written + len as u8);
        ends &= ends - 1;
    }
    (Progress { numbers, read, written: written.into() }, ends == 0 && numbers > 0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::{JsonDialect, JsonError, json_to_msgpack, msgpack_to_json};
    use super::*;

    fn number() -> impl Strategy<Value = String> {
        prop_oneof![
            "-?(0|[1-9][0-9]{0,8})(\\.[0-9]{1,4})?",
            "-?(0|[1-9][0-9]{0,8})\\.[0-9]{1,24}",
            "-?(0|[1-9][0-9]{0,17})(\\.0{1,20})?([eE]-?[0-9])?",
        ]
    }

    /// With a blank before each comma no element is part of a series.
    fn read(elements: &[String], comma: &str) -> Result<bytes::Bytes, JsonError> {
        json_to_msgpack(&format!("[{}]", elements.join(comma)), JsonDialect::Strict)
    }

    #[test]
    fn a_series_ends_before_what_is_no_number_with_a_comma() {
        let (text, mut out) = (format!("7,-1.5, 300,4e1,{:80}", ""), [0; 400]);
        for convert in [short_numbers, to_msgpack] {
            let done = convert(text.as_bytes(), &mut out);
            assert_eq!((done.numbers, done.read), (3, 12));
            assert_eq!(out[..done.written], *b"\x07\xcb\xbf\xf8\0\0\0\0\0\0\xcd\x01\x2c");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(500))]
        #[test]
        fn numbers_in_a_series_are_what_they_are_alone(numbers in prop::collection::vec(number(), 0..120)) {
            let msgpack = read(&numbers, " ,").unwrap();
            prop_assert_eq!(&read(&numbers, ",").unwrap(), &msgpack);
            prop_assert_eq!(&read(&numbers, ", ").unwrap(), &msgpack);
            let alone = |text: &String| msgpack_to_json(&json_to_msgpack(text, JsonDialect::Strict).unwrap()).unwrap();
            let printed: Vec<_> = numbers.iter().map(alone).collect();
            prop_assert_eq!(msgpack_to_json(&msgpack).unwrap(), format!("[{}]", printed.join(",")));
        }

        #[test]
        fn doubles_in_a_series_are_printed_as_they_are_alone(
            values in prop::collection::vec(prop_oneof![20 => -1e7..1e7, 2 => (1..999).prop_map(f64::from), 1 => 1e7..1e9], 16..200),
        ) {
            let printed = |text: String| msgpack_to_json(&json_to_msgpack(&text, JsonDialect::Strict).unwrap()).unwrap();
            let alone: Vec<_> = values.iter().map(|value| printed(format!("{value:?}"))).collect();
            prop_assert_eq!(printed(format!("{values:?}")), format!("[{}]", alone.join(",")));
        }

        #[test]
        fn a_series_takes_nothing_that_is_refused_alone(text in "[-0-9][-.0-9eä:/]{0,6}") {
            let elements = ["1".to_owned(), "2".to_owned(), text, format!("{:400}3", "")];
            prop_assert_eq!(read(&elements, ",").ok(), read(&elements, " ,").ok());
        }
    }
}
