//! MsgPack → JSON text, as the JVM gateway prints it (command-api §2.3).

use std::io::Write as _;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;

use super::JsonDialect;
use super::number::{push_double, push_integer, write_number};
use super::output::{Output, ROOM};
use super::scan::{BLOCK, ascii_in, ascii_prefix, unescaped_prefix};
use super::series;
use crate::DecodeError;
use crate::msgpack::{Kind, Reader};

/// Converts the first MsgPack value of `bytes` to compact JSON.
///
/// # Errors
/// A [`DecodeError`]; extension values, and maps or arrays as keys, have no JSON form.
pub fn msgpack_to_json(bytes: &Bytes) -> Result<String, DecodeError> {
    let (out, result) = print(bytes);
    result.map(|()| out)
}

/// Like [`msgpack_to_json`], at the end of `out`, which keeps what was printed before an error.
///
/// # Errors
/// A [`DecodeError`].
pub fn append_json(bytes: &Bytes, out: &mut String) -> Result<(), DecodeError> {
    let (printed, result) = print(bytes);
    out.push_str(&printed);
    result
}

/// What was printed, up to an error if there is one.
fn print(bytes: &Bytes) -> (String, Result<(), DecodeError>) {
    let mut out = Vec::with_capacity(bytes.len() + bytes.len() / 2 + ROOM);
    let result = write_json(bytes, &mut out);
    // All that is written is ASCII or was checked. Looking at it once more, as a whole, costs less than
    // keeping it a string all the time.
    (String::from_utf8(out).expect("only text is printed"), result)
}

/// Like [`append_json`], for a buffer of bytes. What it appends is UTF-8.
///
/// # Errors
/// A [`DecodeError`].
pub fn write_json(bytes: &Bytes, out: &mut Vec<u8>) -> Result<(), DecodeError> {
    let mut printer = Printer { bytes, rest: bytes, out: Output::new(out) };
    let result = printer.run();
    printer.out.finish();
    result
}

/// A container that is being printed.
#[derive(Clone, Copy)]
struct Open {
    is_map: bool,
    /// Entries that are not printed to their end.
    left: usize,
}

/// Prints containers and the frequent kinds of values. All others, and whatever is wrong, are for [`AnyValue`].
struct Printer<'a> {
    bytes: &'a Bytes,
    rest: &'a [u8],
    out: Output<'a>,
}

// All is inlined, so that the positions stay in registers.
impl Printer<'_> {
    #[inline(always)]
    fn run(&mut self) -> Result<(), DecodeError> {
        let (mut inner, mut outer) = (Open { is_map: false, left: 1 }, Vec::new());
        loop {
            if inner.is_map {
                if !self.short_text() {
                    self.any(|any| any.key())?;
                }
                self.out.push(b':');
            } else if inner.left > 1 {
                inner.left -= self.series(inner.left - 1);
            }
            if let Some(opened) = self.value()? {
                let limit = JsonDialect::Lenient.max_depth();
                if outer.len() == limit {
                    let offset = self.bytes.len() - self.rest.len();
                    return Err(DecodeError::TooDeep { offset, limit });
                }
                self.out.push(if opened.is_map { b'{' } else { b'[' });
                outer.push(std::mem::replace(&mut inner, opened));
                if inner.left > 0 {
                    continue;
                }
            }
            while inner.left <= 1 {
                let Some(around) = outer.pop() else { return Ok(()) };
                self.out.push(if inner.is_map { b'}' } else { b']' });
                inner = around;
            }
            inner.left -= 1;
            self.out.push(b',');
        }
    }

    /// Prints a scalar, or reads the header of a container.
    #[inline(always)]
    fn value(&mut self) -> Result<Option<Open>, DecodeError> {
        if self.short_text() {
            return Ok(None);
        }
        let Some(next @ &[first, ..]) = self.rest.first_chunk::<9>() else {
            return self.any(|any| any.value());
        };
        let size = match first {
            0x80..=0x9f => {
                self.rest = &self.rest[1..];
                return Ok(Some(Open { is_map: first < 0x90, left: usize::from(first & 0x0f) }));
            }
            0xc0 => self.word(b"null"),
            0xc2 => self.word(b"false"),
            0xc3 => self.word(b"true"),
            _ => match self.number(next) {
                0 => return self.any(|any| any.value()),
                size => size,
            },
        };
        self.rest = &self.rest[size..];
        Ok(None)
    }

    /// Prints a number of a frequent kind, and gives the bytes that it took; 0 for any other value.
    #[inline(always)]
    fn number(&mut self, next: &[u8; 9]) -> usize {
        let mut size = 0;
        self.out.piece(
            #[inline(always)]
            |room| {
                let len;
                (size, len) = write_number(room, next).unwrap_or_default();
                len
            },
        );
        size
    }

    /// Prints up to `most` numbers that come next in an array, if any do, and counts them.
    #[inline(always)]
    fn series(&mut self, most: usize) -> usize {
        let rest @ [0x00..=0x7f | 0xcb..=0xcf, ..] = self.rest else { return 0 };
        let done = self.out.series(|room| series::to_json(rest, most, room));
        self.rest = &rest[done.read..];
        done.numbers
    }

    /// Prints a value of one byte, and gives that size.
    #[inline(always)]
    fn word<const N: usize>(&mut self, word: &[u8; N]) -> usize {
        self.out.piece(|room| {
            room[..N].copy_from_slice(word);
            N
        });
        1
    }

    /// Prints a short text that needs no escapes, and says whether it was one.
    #[inline(always)]
    fn short_text(&mut self) -> bool {
        let Some([first @ 0xa0..=0xbf, text @ ..]) = self.rest.first_chunk::<{ 1 + 2 * BLOCK }>()
        else {
            return false;
        };
        let (len, (blocks, _)) = (usize::from(first & 0x1f), text.as_chunks());
        let plain = ascii_in(&blocks[0]);
        if plain < len && (plain < BLOCK || BLOCK + ascii_in(&blocks[1]) < len) {
            return false;
        }
        self.out.piece(|room| {
            room[0] = b'"';
            room[1..=2 * BLOCK].copy_from_slice(text);
            room[1 + len] = b'"';
            len + 2
        });
        self.rest = &self.rest[1 + len..];
        true
    }

    #[inline(always)]
    fn any<T>(&mut self, print: impl FnOnce(&mut AnyValue<'_>) -> T) -> T {
        let mut input = Reader::new(self.bytes);
        input.advance(self.bytes.len() - self.rest.len());
        let (printed, position) = self.out.append(|out| {
            let mut any = AnyValue { input, out };
            (print(&mut any), any.input.position())
        });
        self.rest = &self.bytes[position..];
        printed
    }
}

/// Prints one value or key of any kind.
struct AnyValue<'a> {
    input: Reader<'a>,
    out: &'a mut Vec<u8>,
}

impl AnyValue<'_> {
    /// As [`Printer::value`].
    #[inline(never)]
    fn value(&mut self) -> Result<Option<Open>, DecodeError> {
        match self.input.kind()? {
            Kind::Map => return Ok(Some(Open { is_map: true, left: self.input.map()? })),
            Kind::Array => return Ok(Some(Open { is_map: false, left: self.input.array()? })),
            Kind::Str => {
                let text = self.input.str_bytes()?;
                self.quoted(text);
            }
            Kind::Bin => {
                let bytes = self.input.bin_bytes()?;
                let text = BASE64_STANDARD.encode(bytes);
                self.quoted(text.as_bytes());
            }
            Kind::Float => push_double(self.out, self.input.f64()?),
            kind => self.plain(kind)?,
        }
        Ok(None)
    }

    /// Prints the key of a map entry; what is not text becomes text.
    #[inline(never)]
    fn key(&mut self) -> Result<(), DecodeError> {
        match self.input.kind()? {
            Kind::Str => {
                let text = self.input.str_bytes()?;
                self.quoted(text);
            }
            Kind::Bin => {
                let text = self.input.bin_bytes()?;
                self.quoted(text);
            }
            Kind::Float => {
                let mut text = Vec::new();
                push_double(&mut text, self.input.f64()?);
                // Those that are no numbers have their quotes.
                self.quoted(text.strip_prefix(b"\"").map_or(&text, |rest| &rest[..rest.len() - 1]));
            }
            kind @ (Kind::Nil | Kind::Bool | Kind::Int) => {
                self.out.push(b'"');
                self.plain(kind)?;
                self.out.push(b'"');
            }
            Kind::Map | Kind::Array | Kind::Ext => {
                let offset = self.input.position();
                return Err(DecodeError::Invalid { offset, what: "map key without JSON form" });
            }
        }
        Ok(())
    }

    /// Prints a value whose text needs no quotes.
    fn plain(&mut self, kind: Kind) -> Result<(), DecodeError> {
        match kind {
            Kind::Nil => {
                self.input.nil()?;
                self.out.extend_from_slice(b"null");
            }
            Kind::Bool => {
                let text: &[u8] = if self.input.bool()? { b"true" } else { b"false" };
                self.out.extend_from_slice(text);
            }
            Kind::Int => push_integer(self.out, self.input.int128()?),
            _ => {
                let offset = self.input.position();
                return Err(DecodeError::Invalid { offset, what: "value without JSON form" });
            }
        }
        Ok(())
    }

    fn quoted(&mut self, bytes: &[u8]) {
        self.out.push(b'"');
        let (plain, rest) = bytes.split_at(ascii_prefix(bytes));
        self.out.extend_from_slice(plain);
        if !rest.is_empty() {
            match std::str::from_utf8(rest) {
                Ok(text) => self.escaped(text),
                // A broken string must not make a job undeliverable.
                Err(_) => self.escaped(&String::from_utf8_lossy(rest)),
            }
        }
        self.out.push(b'"');
    }

    fn escaped(&mut self, mut text: &str) {
        loop {
            let plain = unescaped_prefix(text.as_bytes());
            let (before, rest) = text.split_at(plain);
            self.out.extend_from_slice(before.as_bytes());
            let mut chars = rest.chars();
            let Some(char) = chars.next() else { return };
            text = chars.as_str();
            match char {
                '"' => self.out.extend_from_slice(b"\\\""),
                '\\' => self.out.extend_from_slice(b"\\\\"),
                '\n' => self.out.extend_from_slice(b"\\n"),
                '\r' => self.out.extend_from_slice(b"\\r"),
                '\t' => self.out.extend_from_slice(b"\\t"),
                '\u{8}' => self.out.extend_from_slice(b"\\b"),
                '\u{c}' => self.out.extend_from_slice(b"\\f"),
                _ => {
                    for unit in char.encode_utf16(&mut [0; 2]) {
                        self.unit(*unit);
                    }
                }
            }
        }
    }

    /// `\uXXXX`, upper-case.
    fn unit(&mut self, unit: u16) {
        // Writing to a vector cannot fail.
        _ = write!(self.out, "\\u{unit:04X}");
    }
}
