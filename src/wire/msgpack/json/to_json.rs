//! MsgPack to JSON conversion, formatted like the JVM gateway's (command-api §2.3).

use bytes::Bytes;

use super::any_value::AnyValue;
use super::dialect::JsonDialect;
use super::output::{Output, WINDOW};
use super::printer::{self, ENTRY, ENTRY_SPACE, Nesting, Open, Pause};
use super::text::{self, STRING_SPACE};
use crate::DecodeError;
use crate::msgpack::reader::{NEVER_USED, Reader};

const EMPTY_MAP: u8 = 0x80;

/// Converts the first MsgPack value of `bytes` to compact JSON.
///
/// # Errors
/// A [`DecodeError`]; extension values, and maps or arrays as keys, have no JSON form.
pub fn msgpack_to_json(bytes: &Bytes) -> Result<String, DecodeError> {
    let (out, result) = print(bytes);
    result.map(|()| out)
}

/// Like [`msgpack_to_json`], but appends to `out`. On error, `out` contains the partial output.
///
/// # Errors
/// A [`DecodeError`].
pub fn append_json(bytes: &Bytes, out: &mut String) -> Result<(), DecodeError> {
    let (printed, result) = print(bytes);
    out.push_str(&printed);
    result
}

/// Returns the output, which is partial on error.
fn print(bytes: &Bytes) -> (String, Result<(), DecodeError>) {
    let mut out = Vec::with_capacity(bytes.len() + bytes.len() / 2 + WINDOW);
    let result = write_json(bytes, &mut out);
    // Everything written is ASCII or has been validated. Validating once more here is cheaper than
    // working on a `String` throughout.
    (String::from_utf8(out).expect("the printer writes only UTF-8"), result)
}

/// Like [`append_json`], for a byte buffer. The appended bytes are UTF-8.
///
/// # Errors
/// A [`DecodeError`].
pub fn write_json(bytes: &Bytes, out: &mut Vec<u8>) -> Result<(), DecodeError> {
    // Most jobs have no headers, and a creation returns no variables.
    if bytes[..] == [EMPTY_MAP] {
        out.extend_from_slice(b"{}");
        return Ok(());
    }
    let mut out = Output::new(out, bytes.len() + bytes.len() / 3);
    let result = Document { bytes, read: 0, nesting: Nesting::new(), out: &mut out }.print();
    out.finish();
    result
}

/// A document being printed. [`printer`] handles the common cases, and this type the rest.
struct Document<'a, 'o> {
    bytes: &'a Bytes,
    read: usize,
    nesting: Nesting,
    out: &'a mut Output<'o>,
}

impl Document<'_, '_> {
    fn print(mut self) -> Result<(), DecodeError> {
        self.value()?;
        loop {
            match self.fast_path() {
                Pause::Short => {}
                Pause::Key => {
                    if !self.string(b':') {
                        self.any(|any| any.key())?;
                        self.out.push(b':');
                    }
                    self.nesting.inner.left -= 1;
                    self.value()?;
                }
                Pause::Value => self.value()?,
                Pause::End => {
                    self.out.pop_if(b',');
                    let Some(closed) = self.nesting.close() else { return Ok(()) };
                    self.out.push(closed.closing());
                    self.out.push(b',');
                }
            }
        }
    }

    fn fast_path(&mut self) -> Pause {
        let mut rest = &self.bytes[self.read..];
        let mut padding = 0;
        let mut padded;
        if rest.len() < ENTRY {
            padded = [NEVER_USED; 2 * ENTRY];
            padded[..rest.len()].copy_from_slice(rest);
            (rest, padding) = (&padded[..rest.len() + ENTRY], ENTRY);
        }
        self.out.ensure(ENTRY_SPACE);
        self.out.fill(|out, at| {
            let (read, written, pause) =
                printer::print(rest, padding, &mut self.nesting, &mut out[at - 1..]);
            self.read += read;
            (at + written, pause)
        })
    }

    /// Prints a scalar with its comma, or opens a container.
    fn value(&mut self) -> Result<(), DecodeError> {
        let opened = match self.bytes.get(self.read) {
            Some(first @ 0x80..=0x8f) => {
                self.read += 1;
                Some(Open { is_map: true, left: u32::from(first & 0x0f) })
            }
            _ if self.string(b',') => return Ok(()),
            _ => self.any(|any| any.value())?,
        };
        let limit = JsonDialect::Lenient.max_depth();
        match opened {
            None => self.out.push(b','),
            Some(_) if self.nesting.depth() == limit => {
                return Err(DecodeError::TooDeep { offset: self.read, limit });
            }
            Some(opened) => {
                self.out.push(opened.opening());
                self.nesting.open(opened);
            }
        }
        Ok(())
    }

    /// Prints a string that [`text::quote`] supports, followed by `suffix`. Returns `false` for
    /// anything else.
    #[inline(always)]
    fn string(&mut self, suffix: u8) -> bool {
        self.out.ensure(STRING_SPACE.min(self.out.spare()));
        self.out.fill(|out, at| {
            let rest = &self.bytes[self.read..];
            let (read, written) = text::quote(rest, suffix, &mut out[at..]).unwrap_or_default();
            self.read += read;
            (at + written, read > 0)
        })
    }

    fn any<T>(&mut self, print: impl FnOnce(&mut AnyValue<'_>) -> T) -> T {
        let mut input = Reader::new(self.bytes);
        input.advance(self.read);
        self.out.append(|out| {
            let mut any = AnyValue { input, out };
            let printed = print(&mut any);
            self.read = any.input.position();
            printed
        })
    }
}
