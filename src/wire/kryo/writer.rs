//! The Kryo writer. It splits chunks at the same positions as the JVM's.

use bytes::BufMut;

use super::class;
use crate::varint;

/// Size of the buffer of each object level. When one is full, or a field ends, all enclosing levels
/// are flushed as chunks (cluster-protocol §2.3).
const CHUNK_BYTES: usize = 1024;

/// Writes one object. Fields of nested objects go through [`Writer::field`].
#[derive(Debug, Default)]
pub struct Writer {
    out: Vec<u8>,
    levels: Vec<Vec<u8>>,
    described: Vec<u32>,
}

impl Writer {
    /// A writer with nothing written.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the written bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        debug_assert!(self.levels.is_empty(), "an object was not ended");
        self.out
    }

    /// Appends bytes to a level; level 0 is the output. A full buffer is flushed when the next byte
    /// comes, not before.
    fn fill(&mut self, level: usize, mut bytes: &[u8]) {
        let Some(above) = level.checked_sub(1) else {
            self.out.extend_from_slice(bytes);
            return;
        };
        loop {
            let buffer = &mut self.levels[above];
            let (head, tail) = bytes.split_at(bytes.len().min(CHUNK_BYTES - buffer.len()));
            buffer.extend_from_slice(head);
            if tail.is_empty() {
                return;
            }
            self.flush(level);
            bytes = tail;
        }
    }

    /// Reserves capacity for a value that must not be split across chunks.
    fn require(&mut self, len: usize) {
        let level = self.levels.len();
        if self.levels.last().is_some_and(|buffer| CHUNK_BYTES - buffer.len() < len) {
            self.flush(level);
        }
    }

    /// Flushes a level's buffer as a chunk into the enclosing level, and then flushes that level.
    fn flush(&mut self, level: usize) {
        let Some(above) = level.checked_sub(1) else { return };
        let mut chunk = std::mem::take(&mut self.levels[above]);
        if !chunk.is_empty() {
            let length = chunk.len() as u32;
            self.fill(above, short(&mut [0; 5], |out| varint::write_u32(out, length)));
            self.fill(above, &chunk);
        }
        self.flush(above);
        chunk.clear();
        self.levels[above] = chunk;
    }

    fn whole(&mut self, bytes: &[u8]) {
        self.require(bytes.len());
        self.fill(self.levels.len(), bytes);
    }

    /// Bytes that may be split anywhere.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.fill(self.levels.len(), bytes);
    }

    /// One byte.
    pub fn u8(&mut self, byte: u8) {
        self.raw(&[byte]);
    }

    /// A boolean of one byte.
    pub fn bool(&mut self, value: bool) {
        self.u8(value.into());
    }

    /// A 32-bit variable-length integer.
    pub fn varint(&mut self, value: u32) {
        self.whole(short(&mut [0; 5], |out| varint::write_u32(out, value)));
    }

    /// A 64-bit signed integer in zig-zag form.
    pub fn zigzag64(&mut self, value: i64) {
        self.whole(short(&mut [0; 9], |out| varint::write_u64(out, varint::zigzag(value))));
    }

    /// A 32-bit signed integer in zig-zag form.
    pub fn zigzag32(&mut self, value: i32) {
        self.varint(varint::zigzag(value.into()) as u32);
    }

    /// A 32-bit little-endian integer.
    pub fn i32_le(&mut self, value: i32) {
        self.whole(&value.to_le_bytes());
    }

    /// Class of the object whose body follows.
    pub fn class(&mut self, class: u32) {
        self.varint(class + 2);
    }

    fn flagged(&mut self, flag: bool, value: u32) {
        self.whole(short(&mut [0; 6], |out| {
            let more = value > 0x3f;
            out.put_u8((value & 0x3f) as u8 | u8::from(more) << 6 | u8::from(flag) << 7);
            if more {
                varint::write_u32(out, value >> 6);
            }
        }));
    }

    /// A null string.
    pub fn null_string(&mut self) {
        self.u8(0x80);
    }

    /// A string body (cluster-protocol §2.1). Short ASCII has no length, its last byte is marked.
    pub fn string(&mut self, text: &str) {
        if text.is_empty() {
            self.u8(0x81);
        } else if let [first @ .., last] = text.as_bytes()
            && text.is_ascii()
            && (2..=32).contains(&text.len())
        {
            self.raw(first);
            self.u8(last | 0x80);
        } else {
            // Payloads stay far below 2 GiB, so the count fits.
            self.flagged(true, text.encode_utf16().count() as u32 + 1);
            if text.is_ascii() {
                self.raw(text.as_bytes());
            } else {
                text.encode_utf16().for_each(|unit| self.utf16_unit(unit));
            }
        }
    }

    fn utf16_unit(&mut self, unit: u16) {
        match unit {
            0..=0x7f => self.u8(unit as u8),
            0x80..=0x7ff => {
                self.u8(0xc0 | (unit >> 6) as u8);
                self.u8(0x80 | (unit & 0x3f) as u8);
            }
            _ => {
                self.u8(0xe0 | (unit >> 12) as u8);
                self.whole(&[0x80 | (unit >> 6 & 0x3f) as u8, 0x80 | (unit & 0x3f) as u8]);
            }
        }
    }

    /// A string or null, without class.
    pub fn optional_string(&mut self, text: Option<&str>) {
        match text {
            Some(text) => self.string(text),
            None => self.null_string(),
        }
    }

    /// A string object: class and body.
    pub fn string_object(&mut self, text: &str) {
        self.class(class::STRING);
        self.string(text);
    }

    /// A byte array body.
    pub fn byte_array(&mut self, bytes: &[u8]) {
        self.varint(bytes.len() as u32 + 1);
        self.raw(bytes);
    }

    /// Header of a list or set whose elements are all of one class and not null.
    pub fn collection(&mut self, len: usize, element_class: u32) {
        if len == 0 {
            self.u8(1);
            return;
        }
        self.flagged(true, len as u32 + 1);
        self.class(element_class);
        self.bool(false);
    }

    /// Begins an object with fields: its field names come with the first object of the class only.
    /// Then one [`Writer::field`] per name, in the same order, then [`Writer::end_object`].
    pub fn begin_object(&mut self, class: u32, names: &[&str]) {
        if !self.described.contains(&class) {
            self.described.push(class);
            self.varint(names.len() as u32);
            names.iter().for_each(|name| self.string(name));
        }
        self.levels.push(Vec::with_capacity(CHUNK_BYTES));
    }

    /// Writes one field of the object begun last.
    pub fn field(&mut self, write: impl FnOnce(&mut Self)) {
        let level = self.levels.len();
        debug_assert!(level > 0, "a field outside an object");
        write(self);
        debug_assert_eq!(level, self.levels.len(), "a nested object was not ended");
        self.flush(level);
        self.fill(level - 1, &[0]);
    }

    /// Ends the object begun last.
    pub fn end_object(&mut self) {
        let ended = self.levels.pop();
        debug_assert!(ended.is_some_and(|buffer| buffer.is_empty()), "bytes outside a field");
    }
}

/// Returns the bytes that `write` puts into `scratch`.
fn short(scratch: &mut [u8], write: impl FnOnce(&mut &mut [u8])) -> &[u8] {
    let mut rest = &mut *scratch;
    write(&mut rest);
    let unused = rest.len();
    &scratch[..scratch.len() - unused]
}
