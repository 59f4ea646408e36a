//! JSON to MsgPack conversion.
//!
//! Memory: the output is at most 9/4 the size of the input (a float such as `1.0` becomes nine
//! bytes) and is rarely reallocated more than once. Each open container costs 16 bytes, up to
//! [`JsonDialect::max_depth`].

use bytes::Bytes;

use super::dialect::JsonDialect;
use super::duplicates::remove_duplicates;
use super::error::JsonError;
use super::literal::{self, NUMBER_MAX, Number, Stop};
use super::output::{Output, WINDOW, Window};
use super::patch::{EMPTY_MAP, Patches};
use super::scan::{BLOCK, plain_in, plain_prefix};
use super::text::{Fault, unescape};
use crate::msgpack::writer::{MAX_STR_HEADER, put_str_header};
use crate::record::document::Document;

/// Maximum input size in bytes, because offsets are 32 bits. Far above the frontends' limits.
const MAX_TEXT: usize = 1 << 30;

/// Header of an array before its size is known.
const EMPTY_ARRAY: u8 = 0x90;
const NIL: u8 = 0xc0;

/// Converts the first JSON value of `text` and ignores the rest.
///
/// # Errors
/// [`JsonError`], but never [`JsonError::NotAnObject`].
pub fn json_to_msgpack(text: &str, dialect: JsonDialect) -> Result<Bytes, JsonError> {
    convert(text, dialect).map(|(msgpack, _)| msgpack)
}

/// Converts the first value, and also returns the number of input bytes consumed.
fn convert(text: &str, dialect: JsonDialect) -> Result<(Bytes, usize), JsonError> {
    match dialect {
        JsonDialect::Lenient => convert_in::<true>(text, dialect),
        JsonDialect::Strict => convert_in::<false>(text, dialect),
    }
}

/// Compiled for each dialect, because the lenient one skips the search for duplicates.
fn convert_in<const LENIENT: bool>(
    text: &str,
    dialect: JsonDialect,
) -> Result<(Bytes, usize), JsonError> {
    if text.len() > MAX_TEXT {
        return Err(JsonError::TooLong { limit: MAX_TEXT });
    }
    if LENIENT && text.trim_start().is_empty() {
        return Ok((Bytes::from_static(&[EMPTY_MAP]), text.len()));
    }
    let mut out = Vec::with_capacity(text.len() + MAX_STR_HEADER + WINDOW);
    let mut patches = Patches::default();
    let pos = if LENIENT && text.starts_with('\u{feff}') { 3 } else { 0 };
    let mut converter = Converter::<LENIENT> {
        json: text,
        text: text.as_bytes(),
        pos,
        out: Output::new(&mut out, text.len()),
    };
    match converter.run(dialect.max_depth(), &mut patches) {
        Ok(()) => {
            let length = converter.pos;
            converter.out.finish();
            patches.apply(&mut out);
            Ok((out.into(), length))
        }
        Err(Stop::Fault(fault)) => Err(JsonError::syntax(text, fault.at, fault.what)),
        Err(Stop::Error(error)) => Err(error),
    }
}

/// Converts `text` to a document. It must be an object, or `null` for an empty document.
pub fn document_from_json(text: &str, dialect: JsonDialect) -> Result<Document, JsonError> {
    leading_document(text, dialect).map(|(document, _)| document)
}

/// Converts the document at the start of `text`, and returns it with the number of bytes consumed.
pub fn leading_document(text: &str, dialect: JsonDialect) -> Result<(Document, usize), JsonError> {
    let (msgpack, length) = convert(text, dialect)?;
    let found = match msgpack.first() {
        Some(0x90..=0x9f | 0xdc | 0xdd) => "ARRAY",
        Some(0xa0..=0xbf | 0xd9..=0xdb) => "STRING",
        Some(0xc2 | 0xc3) => "BOOLEAN",
        Some(0xca | 0xcb) => "FLOAT",
        _ => "INTEGER",
    };
    Ok((Document::from_msgpack(msgpack).map_err(|_| JsonError::NotAnObject { found })?, length))
}

/// A container that has not been closed yet. The default value stands for the top level.
#[derive(Clone, Copy, Default)]
struct Open {
    is_map: bool,
    /// Offset of its header in the output.
    at: u32,
    size: u32,
    /// Index of its first entry in the list of all open maps' entries.
    first_entry: u32,
}

impl Open {
    fn header(self) -> u8 {
        if self.is_map { EMPTY_MAP } else { EMPTY_ARRAY }
    }

    fn end(self) -> u8 {
        if self.is_map { b'}' } else { b']' }
    }
}

struct Converter<'a, const LENIENT: bool> {
    json: &'a str,
    /// The bytes of `json`.
    text: &'a [u8],
    pos: usize,
    out: Output<'a>,
}

// Everything is inlined so that the positions stay in registers.
impl<const LENIENT: bool> Converter<'_, LENIENT> {
    #[inline(always)]
    fn run(&mut self, limit: usize, patches: &mut Patches) -> Result<(), Stop> {
        let mut inner = Open::default();
        let mut outer = Vec::new();
        // Output offsets of the entries of the open maps, recorded only to find duplicates.
        let mut entries = Vec::with_capacity(if LENIENT { 0 } else { 32 });
        loop {
            inner.size += 1;
            if inner.is_map {
                if !LENIENT {
                    entries.push(self.out.len() as u32);
                }
                self.name()?;
            }
            if let Some(is_map) = self.value(outer.is_empty())? {
                if outer.len() == limit {
                    return Err(Stop::Error(JsonError::TooDeep { limit }));
                }
                outer.push(inner);
                let at = self.out.len() as u32;
                let first_entry = entries.len() as u32;
                inner = Open { is_map, at, size: 0, first_entry };
                self.out.push(inner.header());
                if self.token() != Some(inner.end()) {
                    continue;
                }
            }
            while outer.is_empty() || !self.consume(b',') {
                let Some(parent) = outer.pop() else { return Ok(()) };
                self.close(inner, &entries[inner.first_entry as usize..], patches)?;
                entries.truncate(inner.first_entry as usize);
                inner = parent;
            }
        }
    }

    #[inline(always)]
    fn fault<T>(&self, what: &'static str) -> Result<T, Stop> {
        Err(Stop::Fault(Fault { at: self.pos, what }))
    }

    /// Skips whitespace and returns the next byte.
    #[inline(always)]
    fn token(&mut self) -> Option<u8> {
        loop {
            match *self.text.get(self.pos)? {
                byte @ b'!'.. => return Some(byte),
                b' ' | b'\t' | b'\n' | b'\r' => self.pos += 1,
                other => return Some(other),
            }
        }
    }

    /// Consumes `token` if it comes next.
    #[inline(always)]
    fn consume(&mut self, token: u8) -> bool {
        let is_next = self.text.get(self.pos) == Some(&token) || self.token() == Some(token);
        self.pos += usize::from(is_next);
        is_next
    }

    /// Converts a map key.
    #[inline(always)]
    fn name(&mut self) -> Result<(), Stop> {
        if self.consume(b'"') {
            self.string(b'"')?;
        } else if LENIENT && self.consume(b'\'') {
            self.any_string(b'\'')?;
        } else {
            return self.fault("a quoted name was expected");
        }
        if self.consume(b':') { Ok(()) } else { self.fault("`:` was expected") }
    }

    /// Converts a scalar, or consumes an opening bracket and returns whether it starts a map.
    #[inline(always)]
    fn value(&mut self, top_level: bool) -> Result<Option<bool>, Stop> {
        match self.token() {
            Some(b'"') => {
                self.pos += 1;
                self.string(b'"')?;
            }
            Some(b'-' | b'0'..=b'9') => self.number(top_level)?,
            Some(opening @ (b'{' | b'[')) => {
                self.pos += 1;
                return Ok(Some(opening == b'{'));
            }
            Some(b't') => self.word(b"true", 0xc3)?,
            Some(b'f') => self.word(b"false", 0xc2)?,
            Some(b'n') => self.word(b"null", NIL)?,
            Some(b'\'') if LENIENT => {
                self.pos += 1;
                self.any_string(b'\'')?;
            }
            Some(_) => return self.fault("a value was expected"),
            None => return self.fault("text ends where a value was expected"),
        }
        Ok(None)
    }

    /// Consumes a closing bracket and fills in the container's size.
    #[inline(always)]
    fn close(
        &mut self,
        mut open: Open,
        entries: &[u32],
        patches: &mut Patches,
    ) -> Result<(), Stop> {
        if !self.consume(open.end()) {
            return self.fault(match open.is_map {
                _ if self.pos == self.text.len() => "text ends inside a container",
                true => "`,` or `}` was expected",
                false => "`,` or `]` was expected",
            });
        }
        if entries.len() > 1 {
            open.size -= remove_duplicates(self.out.written(), entries, patches);
        }
        match open.size {
            0..16 => self.out.written()[open.at as usize] |= open.size as u8,
            size => patches.enlarge(open.at, size),
        }
        Ok(())
    }

    #[inline(always)]
    fn word(&mut self, word: &[u8], value: u8) -> Result<(), Stop> {
        let rest = self.text.get(self.pos..).unwrap_or_default();
        let continues_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte >= 0x80;
        if !rest.starts_with(word) || rest.get(word.len()).is_some_and(continues_word) {
            return self.fault("unknown word");
        }
        self.pos += word.len();
        self.out.push(value);
        Ok(())
    }

    /// Converts a string, starting after its opening quote.
    #[inline(always)]
    fn string(&mut self, quote: u8) -> Result<(), Stop> {
        let Some(text) = self.text.get(self.pos..).and_then(<[u8]>::first_chunk::<{ 2 * BLOCK }>)
        else {
            return self.any_string(quote);
        };
        let (blocks, _) = text.as_chunks();
        let len = match plain_in(&blocks[0], quote) {
            BLOCK => BLOCK + plain_in(&blocks[1], quote),
            len => len,
        };
        if text.get(len) != Some(&quote) {
            return self.any_string(quote);
        }
        self.out.piece(|window| {
            window[0] = 0xa0 | len as u8;
            window[1..=2 * BLOCK].copy_from_slice(text);
            1 + len
        });
        self.pos += len + 1;
        Ok(())
    }

    /// Slow path for strings that are long or contain escapes.
    #[inline(always)]
    fn any_string(&mut self, quote: u8) -> Result<(), Stop> {
        let text = self.text;
        let pos = self.pos;
        self.pos = self.out.append(|out| put_string(text, pos, quote, out))?;
        Ok(())
    }

    #[inline(always)]
    fn number(&mut self, top_level: bool) -> Result<(), Stop> {
        let number;
        (number, self.pos) = literal::number(self.json, self.pos, top_level)?;
        if matches!(number, Number::Float(_)) && self.out.spare() < NUMBER_MAX + WINDOW {
            // Only floats grow when converted. Reserve enough for the rest to be all floats.
            let worst_case = 2 * WINDOW + (self.text.len() - self.pos) * NUMBER_MAX / 4;
            self.out.append(|out| out.reserve_exact(worst_case));
        }
        self.out.piece(
            #[inline(always)]
            |window| fill(window, |out| number.put(out)),
        );
        Ok(())
    }
}

/// Runs `put` on `window` and returns the number of bytes written.
#[inline(always)]
fn fill(window: &mut Window, put: impl FnOnce(&mut &mut [u8])) -> usize {
    let mut rest = &mut window[..];
    put(&mut rest);
    WINDOW - rest.len()
}

/// Appends the string that starts at `pos`, after its opening quote. Returns the position after its
/// closing quote.
#[inline(never)]
fn put_string(text: &[u8], pos: usize, quote: u8, out: &mut Vec<u8>) -> Result<usize, Fault> {
    let rest = text.get(pos..).unwrap_or_default();
    let plain = plain_prefix(rest, quote);
    let start = out.len();
    put_str_header(out, plain);
    let content = out.len();
    out.extend_from_slice(&rest[..plain]);
    if rest.get(plain) == Some(&quote) {
        return Ok(pos + plain + 1);
    }
    // The length is known only after unescaping, and may need a longer header.
    let end = unescape(text, pos + plain, quote, out)?;
    let mut header = [0; WINDOW];
    let len = out.len() - content;
    let header_len = fill(&mut header, |header| put_str_header(header, len));
    if start + header_len > content {
        out.resize(start + header_len + len, 0);
        out.copy_within(content..content + len, start + header_len);
    }
    out[start..start + header_len].copy_from_slice(&header[..header_len]);
    Ok(end)
}
