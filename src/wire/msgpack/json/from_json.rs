//! JSON text → MsgPack.
//!
//! Memory: the output is at most 9/4 of the text (a float such as `1.0` becomes nine bytes), seldom
//! grows more than once, and an open container costs 16 bytes up to [`JsonDialect::max_depth`].

use bytes::Bytes;

use super::duplicates::remove_duplicates;
use super::literal::{self, NUMBER_MAX, Number, Stop};
use super::output::{Output, ROOM, Room};
use super::patch::{EMPTY_MAP, Patches};
use super::scan::{BLOCK, plain_in, plain_prefix};
use super::series;
use super::text::{Fault, unescape};
use super::{JsonDialect, JsonError};
use crate::msgpack::writer::{MAX_STR_HEADER, put_str_header};
use crate::record::Document;

/// Longest text that is converted, in bytes; offsets are kept in 32 bits. Far above the limits of
/// the frontends.
const MAX_TEXT: usize = 1 << 30;

/// Header of an array before its size is known.
const EMPTY_ARRAY: u8 = 0x90;
const NIL: u8 = 0xc0;

/// Converts the first JSON value of `text`; what follows it is ignored.
///
/// # Errors
/// [`JsonError`], but never [`JsonError::NotAnObject`].
pub fn json_to_msgpack(text: &str, dialect: JsonDialect) -> Result<Bytes, JsonError> {
    convert(text, dialect).map(|(msgpack, _)| msgpack)
}

/// The same, with the length of the value's text.
fn convert(text: &str, dialect: JsonDialect) -> Result<(Bytes, usize), JsonError> {
    if text.len() > MAX_TEXT {
        return Err(JsonError::TooLong { limit: MAX_TEXT });
    }
    if dialect == JsonDialect::Lenient && text.trim_start().is_empty() {
        return Ok((Bytes::from_static(&[EMPTY_MAP]), text.len()));
    }
    let (mut out, mut patches) =
        (Vec::with_capacity(text.len() + MAX_STR_HEADER + ROOM), Patches::default());
    let lenient = dialect == JsonDialect::Lenient;
    let pos = if lenient && text.starts_with('\u{feff}') { 3 } else { 0 };
    let mut converter =
        Converter { text: text.as_bytes(), pos, lenient, out: Output::new(&mut out, text.len()) };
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

/// Converts `text` to a document: an object, or `null` for the empty one.
///
/// # Errors
/// [`JsonError`].
pub fn document_from_json(text: &str, dialect: JsonDialect) -> Result<Document, JsonError> {
    leading_document(text, dialect).map(|(document, _)| document)
}

/// The document that `text` begins with, and how many of its bytes that takes.
///
/// # Errors
/// [`JsonError`].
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

/// A container whose end was not read yet. Around the outermost one there is the default.
#[derive(Clone, Copy, Default)]
struct Open {
    is_map: bool,
    /// Offset of its header in the output.
    at: u32,
    size: u32,
    /// Where its entries begin among those of all open maps.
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

struct Converter<'a> {
    text: &'a [u8],
    pos: usize,
    lenient: bool,
    out: Output<'a>,
}

// All is inlined, so that the positions stay in registers.
impl Converter<'_> {
    #[inline(always)]
    fn run(&mut self, limit: usize, patches: &mut Patches) -> Result<(), Stop> {
        let (mut inner, mut outer) = (Open::default(), Vec::new());
        // Output offsets of the entries of the open maps; only kept to find duplicates.
        let mut entries = Vec::with_capacity(if self.lenient { 0 } else { 32 });
        loop {
            inner.size += 1;
            if inner.is_map {
                if !self.lenient {
                    entries.push(self.out.len() as u32);
                }
                self.name()?;
            } else if inner.size > 1 {
                inner.size += self.series();
            }
            if let Some(is_map) = self.value(outer.is_empty())? {
                if outer.len() == limit {
                    return Err(Stop::Error(JsonError::TooDeep { limit }));
                }
                outer.push(inner);
                let (at, first_entry) = (self.out.len() as u32, entries.len() as u32);
                inner = Open { is_map, at, size: 0, first_entry };
                self.out.push(inner.header());
                if self.token() != Some(inner.end()) {
                    continue;
                }
            }
            while outer.is_empty() || !self.takes(b',') {
                let Some(around) = outer.pop() else { return Ok(()) };
                self.close(inner, &entries[inner.first_entry as usize..], patches)?;
                entries.truncate(inner.first_entry as usize);
                inner = around;
            }
        }
    }

    #[inline(always)]
    fn fault<T>(&self, what: &'static str) -> Result<T, Stop> {
        Err(Stop::Fault(Fault { at: self.pos, what }))
    }

    /// The next byte that is not white space.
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

    /// Passes over this token if it is the next.
    #[inline(always)]
    fn takes(&mut self, token: u8) -> bool {
        let is_next = self.text.get(self.pos) == Some(&token) || self.token() == Some(token);
        self.pos += usize::from(is_next);
        is_next
    }

    /// Converts the name of an entry.
    #[inline(always)]
    fn name(&mut self) -> Result<(), Stop> {
        if self.takes(b'"') {
            self.string(b'"')?;
        } else if self.lenient && self.takes(b'\'') {
            self.any_string(b'\'')?;
        } else {
            return self.fault("a quoted name was expected");
        }
        if self.takes(b':') { Ok(()) } else { self.fault("`:` was expected") }
    }

    /// Converts a scalar, or passes over the opening of a container and says whether that is a map.
    #[inline(always)]
    fn value(&mut self, alone: bool) -> Result<Option<bool>, Stop> {
        match self.token() {
            Some(b'"') => {
                self.pos += 1;
                self.string(b'"')?;
            }
            Some(b'-' | b'0'..=b'9') => self.number(alone)?,
            Some(opening @ (b'{' | b'[')) => {
                self.pos += 1;
                return Ok(Some(opening == b'{'));
            }
            Some(b't') => self.word(b"true", 0xc3)?,
            Some(b'f') => self.word(b"false", 0xc2)?,
            Some(b'n') => self.word(b"null", NIL)?,
            Some(b'\'') if self.lenient => {
                self.pos += 1;
                self.any_string(b'\'')?;
            }
            Some(_) => return self.fault("a value was expected"),
            None => return self.fault("text ends where a value was expected"),
        }
        Ok(None)
    }

    /// Passes over the end of a container, and fills in its size.
    #[inline(always)]
    fn close(
        &mut self,
        mut open: Open,
        entries: &[u32],
        patches: &mut Patches,
    ) -> Result<(), Stop> {
        if !self.takes(open.end()) {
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
        let goes_on = |byte: &u8| byte.is_ascii_alphanumeric() || *byte >= 0x80;
        if !rest.starts_with(word) || rest.get(word.len()).is_some_and(goes_on) {
            return self.fault("unknown word");
        }
        self.pos += word.len();
        self.out.push(value);
        Ok(())
    }

    /// Converts a string, from behind its opening quote.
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
        self.out.piece(|room| {
            room[0] = 0xa0 | len as u8;
            room[1..=2 * BLOCK].copy_from_slice(text);
            1 + len
        });
        self.pos += len + 1;
        Ok(())
    }

    /// The same for one that is long or has escapes.
    #[inline(always)]
    fn any_string(&mut self, quote: u8) -> Result<(), Stop> {
        let (text, pos) = (self.text, self.pos);
        self.pos = self.out.append(|out| put_string(text, pos, quote, out))?;
        Ok(())
    }

    #[inline(always)]
    fn number(&mut self, alone: bool) -> Result<(), Stop> {
        let number;
        (number, self.pos) = literal::number(self.text, self.pos, alone)?;
        if matches!(number, Number::Float(_)) && self.out.spare() < NUMBER_MAX + ROOM {
            // Only floats outgrow their text: make room for nothing but floats to come.
            let most = 2 * ROOM + (self.text.len() - self.pos) * NUMBER_MAX / 4;
            self.out.append(|out| out.reserve_exact(most));
        }
        self.out.piece(
            #[inline(always)]
            |room| number.write(room),
        );
        Ok(())
    }

    /// Converts the numbers that come next in an array, if any do, and counts them.
    #[inline(always)]
    fn series(&mut self) -> u32 {
        let Some(b'-' | b'0'..=b'9') = self.token() else { return 0 };
        self.out.wish(series::WINDOW_ROOM);
        let rest = &self.text[self.pos..];
        let done = self.out.fill(|out, at| {
            let done = series::to_msgpack(rest, &mut out[at..]);
            (at + done.written, done)
        });
        self.pos += done.read;
        done.numbers as u32
    }
}

/// How many bytes `put` wrote into `room`.
#[inline(always)]
fn fill(room: &mut Room, put: impl FnOnce(&mut &mut [u8])) -> usize {
    let mut rest = &mut room[..];
    put(&mut rest);
    ROOM - rest.len()
}

/// Appends the string that begins at `pos`, behind its opening quote. Gives the position behind it.
#[inline(never)]
fn put_string(text: &[u8], pos: usize, quote: u8, out: &mut Vec<u8>) -> Result<usize, Fault> {
    let rest = text.get(pos..).unwrap_or_default();
    let (plain, start) = (plain_prefix(rest, quote), out.len());
    put_str_header(out, plain);
    let content = out.len();
    out.extend_from_slice(&rest[..plain]);
    if rest.get(plain) == Some(&quote) {
        return Ok(pos + plain + 1);
    }
    // Its length is known only after its escapes, and may need a longer header.
    let end = unescape(text, pos + plain, quote, out)?;
    let (mut header, len) = ([0; ROOM], out.len() - content);
    let header_len = fill(&mut header, |header| put_str_header(header, len));
    if start + header_len > content {
        out.resize(start + header_len + len, 0);
        out.copy_within(content..content + len, start + header_len);
    }
    out[start..start + header_len].copy_from_slice(&header[..header_len]);
    Ok(end)
}
