//! Numbers that follow each other in an array, in loops that look for nothing else.
//!
//! Only elements with a successor are converted here, and only into room that is made already. All else, errors
//! included, is left to the converter.

use super::literal::{self, NUMBER_MAX};
use super::output::ROOM;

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

/// The same, as long as each is a [`literal::short_number`].
#[inline(never)]
fn short_numbers(text: &[u8], mut out: &mut [u8]) -> Progress {
    let (size, mut rest, mut numbers) = (out.len(), text, 0);
    while out.len() >= NUMBER_MAX + ROOM
        && let (Some(next), Some(room)) = (rest.first_chunk(), out.first_chunk_mut())
        && let Some((read, written)) = literal::short_number(next, room)
    {
        (rest, out) = (&rest[read + 1..], &mut out[written..]);
        if let [b' ', behind @ ..] = rest {
            rest = behind;
        }
        numbers += 1;
    }
    Progress { numbers, read: text.len() - rest.len(), written: size - out.len() }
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
        let (text, mut out) = (format!("7,-1.5, 300,4e1,{:40}", ""), [0; 100]);
        let done = to_msgpack(text.as_bytes(), &mut out);
        assert_eq!((done.numbers, done.read), (3, 12));
        assert_eq!(out[..done.written], *b"\x07\xcb\xbf\xf8\0\0\0\0\0\0\xcd\x01\x2c");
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
        fn a_series_takes_nothing_that_is_refused_alone(text in "[-0-9][-.0-9eä:/]{0,6}") {
            let elements = ["1".to_owned(), "2".to_owned(), text, format!("{:40}3", "")];
            prop_assert_eq!(read(&elements, ",").ok(), read(&elements, " ,").ok());
        }
    }
}
