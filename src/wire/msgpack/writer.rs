//! The MsgPack writer. It uses the shortest encoding for every value.

use bytes::{BufMut, Bytes};

/// Appends MsgPack values to a buffer.
#[derive(Debug, Default)]
pub struct Writer {
    out: Vec<u8>,
}

impl Writer {
    /// Creates a writer with the given capacity in bytes.
    pub fn with_capacity(capacity: usize) -> Self {
        Self { out: Vec::with_capacity(capacity) }
    }

    /// Returns the written bytes.
    pub fn finish(self) -> Bytes {
        self.out.into()
    }

    /// Number of bytes written so far.
    pub fn len(&self) -> usize {
        self.out.len()
    }

    /// Whether nothing has been written yet.
    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    /// `nil`.
    pub fn nil(&mut self) {
        self.out.put_u8(0xc0);
    }

    /// A boolean.
    pub fn bool(&mut self, value: bool) {
        self.out.put_u8(if value { 0xc3 } else { 0xc2 });
    }

    /// A signed integer; positive values never use the signed forms.
    pub fn int(&mut self, value: i64) {
        put_int(&mut self.out, value);
    }

    /// An unsigned integer.
    pub fn uint(&mut self, value: u64) {
        put_uint(&mut self.out, value);
    }

    /// A double.
    pub fn f64(&mut self, value: f64) {
        self.out.put_u8(0xcb);
        self.out.put_f64(value);
    }

    /// A string.
    pub fn str(&mut self, value: &str) {
        put_str_header(&mut self.out, value.len());
        self.out.put_slice(value.as_bytes());
    }

    /// Binary data.
    pub fn bin(&mut self, value: &[u8]) {
        let len = value.len();
        if len < 0x100 {
            self.out.put_u8(0xc4);
            self.out.put_u8(len as u8);
        } else if len < 0x1_0000 {
            self.out.put_u8(0xc5);
            self.out.put_u16(len as u16);
        } else {
            self.out.put_u8(0xc6);
            self.out.put_u32(len as u32);
        }
        self.out.put_slice(value);
    }

    /// Header of an array; its elements follow.
    pub fn array(&mut self, len: usize) {
        if len < 16 {
            self.out.put_u8(0x90 | len as u8);
        } else if len < 0x1_0000 {
            self.out.put_u8(0xdc);
            self.out.put_u16(len as u16);
        } else {
            self.out.put_u8(0xdd);
            self.out.put_u32(len as u32);
        }
    }

    /// Header of a map; its keys and values follow, alternating.
    pub fn map(&mut self, len: usize) {
        if len < 16 {
            self.out.put_u8(0x80 | len as u8);
        } else if len < 0x1_0000 {
            self.out.put_u8(0xde);
            self.out.put_u16(len as u16);
        } else {
            self.out.put_u8(0xdf);
            self.out.put_u32(len as u32);
        }
    }

    /// A value that is already encoded.
    pub fn raw(&mut self, value: &[u8]) {
        self.out.put_slice(value);
    }
}

/// Encoded size of an array or map header.
pub const fn list_header_len(len: usize) -> usize {
    match len {
        0..16 => 1,
        16..0x1_0000 => 3,
        _ => 5,
    }
}

/// Encoded size of a string of `len` bytes, including its header.
pub const fn str_len(len: usize) -> usize {
    len + match len {
        0..32 => 1,
        32..0x100 => 2,
        0x100..0x1_0000 => 3,
        _ => 5,
    }
}

/// Encoded size of `len` bytes of binary data, including the header.
pub const fn bin_len(len: usize) -> usize {
    len + match len {
        0..0x100 => 2,
        0x100..0x1_0000 => 3,
        _ => 5,
    }
}

/// Encoded size of an integer.
pub const fn int_len(value: i64) -> usize {
    match value {
        -0x20..=0x7f => 1,
        -0x80..=0xff => 2,
        -0x8000..=0xffff => 3,
        -0x8000_0000..=0xffff_ffff => 5,
        _ => 9,
    }
}

/// Longest header that [`put_str_header`] writes, in bytes.
pub(super) const MAX_STR_HEADER: usize = 5;

/// Appends the header of a string of `len` bytes.
#[inline]
pub(super) fn put_str_header(out: &mut impl BufMut, len: usize) {
    if len < 32 {
        out.put_u8(0xa0 | len as u8);
    } else if len < 0x100 {
        out.put_u8(0xd9);
        out.put_u8(len as u8);
    } else if len < 0x1_0000 {
        out.put_u8(0xda);
        out.put_u16(len as u16);
    } else {
        out.put_u8(0xdb);
        out.put_u32(len as u32);
    }
}

/// Appends a signed integer.
#[inline]
pub(super) fn put_int(out: &mut impl BufMut, value: i64) {
    if value >= 0 {
        return put_uint(out, value as u64);
    }
    if value >= -32 {
        out.put_i8(value as i8);
    } else if value >= i64::from(i8::MIN) {
        out.put_u8(0xd0);
        out.put_i8(value as i8);
    } else if value >= i64::from(i16::MIN) {
        out.put_u8(0xd1);
        out.put_i16(value as i16);
    } else if value >= i64::from(i32::MIN) {
        out.put_u8(0xd2);
        out.put_i32(value as i32);
    } else {
        out.put_u8(0xd3);
        out.put_i64(value);
    }
}

/// Appends an unsigned integer.
#[inline]
pub(super) fn put_uint(out: &mut impl BufMut, value: u64) {
    if value <= 0x7f {
        out.put_u8(value as u8);
    } else if value <= 0xff {
        out.put_u8(0xcc);
        out.put_u8(value as u8);
    } else if value <= 0xffff {
        out.put_u8(0xcd);
        out.put_u16(value as u16);
    } else if value <= 0xffff_ffff {
        out.put_u8(0xce);
        out.put_u32(value as u32);
    } else {
        out.put_u8(0xcf);
        out.put_u64(value);
    }
}
