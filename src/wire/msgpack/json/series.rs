//! Numbers that follow each other in an array, in loops that look for nothing else.
//!
//! Only elements with a successor are converted here, and only into room that is made already. All else, errors
//! included, is left to the converter or printer.

use super::literal::{self, NUMBER_MAX};
use super::number::write_number;
use super::output::{Progress, ROOM};

/// Converts the numbers at the start of `text`, each with its comma. Leaves [`ROOM`] in `out`.
#[inline(never)]
pub(super) fn to_msgpack(text: &[u8], out: &mut [u8]) -> Progress {
    let mut done = Progress::default();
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

/// Prints up to `most` numbers at the start of `msgpack`, each with a comma.
#[inline(never)]
pub(super) fn to_json(msgpack: &[u8], most: usize, out: &mut [u8]) -> Progress {
    let mut done = Progress::default();
    while done.numbers < most
        && let Some(next) = msgpack.get(done.read..).and_then(<[u8]>::first_chunk)
        && let Some(room) = out.get_mut(done.written..).and_then(<[u8]>::first_chunk_mut)
        && let Some((read, len)) = write_number(room, next)
    {
        room[len] = b',';
        done.written += len + 1;
        done.read += read;
        done.numbers += 1;
    }
    done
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
        let mut printed = [0; 100];
        let done = to_json(&out, 2, &mut printed);
        assert_eq!((&printed[..done.written], done.read), (&b"7,-1.5,"[..], 10));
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
