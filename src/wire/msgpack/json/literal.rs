//! Parsing of JSON numbers.

use bytes::BufMut;

use super::error::JsonError;
use super::text::Fault;
use crate::msgpack::writer::{put_int, put_uint};

/// Maximum encoded size of a number in MsgPack.
pub(super) const NUMBER_MAX: usize = 9;

#[derive(Clone, Copy)]
pub(super) enum Number {
    Unsigned(u64),
    Negative(i64),
    Float(f64),
}

impl Number {
    /// Appends the number in its shortest MsgPack encoding.
    #[inline]
    pub fn put(self, out: &mut impl BufMut) {
        match self {
            Self::Unsigned(value) => put_uint(out, value),
            Self::Negative(value) => put_int(out, value),
            Self::Float(value) => {
                out.put_u8(0xcb);
                out.put_f64(value);
            }
        }
    }
}

/// The reason why a conversion stopped.
pub(super) enum Stop {
    Fault(Fault),
    Error(JsonError),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

/// Parses the number at `start`, and returns it with its end. A `top_level` number must be followed
/// by whitespace or the end of the input.
#[inline(always)]
pub(super) fn number(json: &str, start: usize, top_level: bool) -> Result<(Number, usize), Stop> {
    let bytes = json.as_bytes();
    let negative = bytes.get(start) == Some(&b'-');
    let first = start + usize::from(negative);
    let point = skip_digits(bytes, first)?;
    if point - first > 1 && bytes[first] == b'0' {
        return Err(Fault { at: first + 1, what: "number begins with a zero" }.into());
    }
    let mut end = point;
    if bytes.get(end) == Some(&b'.') {
        end = skip_digits(bytes, end + 1)?;
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        end = skip_digits(bytes, end + 1 + sign)?;
    }
    if top_level && !matches!(bytes.get(end), None | Some(b' ' | b'\t' | b'\n' | b'\r')) {
        return Err(Fault { at: end, what: "number does not end" }.into());
    }
    let literal = &json[start..end];
    let number = if end > point {
        literal.parse().ok().map(Number::Float)
    } else if negative {
        literal.parse().ok().map(Number::Negative)
    } else {
        literal.parse().ok().map(Number::Unsigned)
    };
    // The syntax is valid, so only an integer overflow can fail.
    Ok((number.ok_or(Stop::Error(JsonError::IntegerOutOfRange))?, end))
}

/// Skips one or more digits, and returns the position after them.
#[inline]
fn skip_digits(bytes: &[u8], start: usize) -> Result<usize, Fault> {
    match bytes[start..].iter().take_while(|byte| byte.is_ascii_digit()).count() {
        0 => Err(Fault { at: start, what: "a digit was expected" }),
        count => Ok(start + count),
    }
}
