//! Values that stay MsgPack bytes inside a record.

use bytes::Bytes;

use super::property::Property;
use crate::error::DecodeError;
use crate::msgpack::{Kind, Reader, Writer, bin_len};

/// A MsgPack map that is embedded as binary data, such as process variables (command-api §2.1).
#[derive(Clone, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct Document(Bytes);

impl Document {
    /// The empty document.
    pub fn empty() -> Self {
        Self(Bytes::from_static(&[0x80]))
    }

    /// The document in `bytes`, which hold one MsgPack map. Empty input and a single nil are the
    /// empty document.
    ///
    /// # Errors
    /// [`DecodeError::UnexpectedType`] when they begin with anything else.
    pub fn from_msgpack(bytes: Bytes) -> Result<Self, DecodeError> {
        match bytes.first() {
            None => Ok(Self::empty()),
            Some(0xc0) if bytes.len() == 1 => Ok(Self::empty()),
            Some(0x80..=0x8f | 0xde | 0xdf) => Ok(Self(bytes)),
            Some(found) => {
                Err(DecodeError::UnexpectedType { offset: 0, expected: "a map", found: *found })
            }
        }
    }

    /// The MsgPack map.
    pub fn as_msgpack(&self) -> &Bytes {
        &self.0
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        matches!(self.0.first(), Some(0x80))
    }
}

impl Default for Document {
    fn default() -> Self {
        Self::empty()
    }
}

impl std::fmt::Debug for Document {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Variables may be confidential: their size is enough for a log line.
        write!(f, "Document({} bytes)", self.0.len())
    }
}

impl Property for Document {
    fn write(&self, out: &mut Writer) {
        out.bin(&self.0);
    }

    fn encoded_len(&self) -> usize {
        bin_len(self.0.len())
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::from_msgpack(input.bin()?)
    }
}

/// One MsgPack value written inline (`customHeaders`). The default is the empty map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawValue(pub Bytes);

impl Default for RawValue {
    fn default() -> Self {
        Self(Bytes::from_static(&[0x80]))
    }
}

impl Property for RawValue {
    fn write(&self, out: &mut Writer) {
        out.raw(&self.0);
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        // Most jobs have no headers, and a view of the buffer takes two atomic operations.
        if input.empty_map_if() {
            return Ok(Self::default());
        }
        input.raw().map(Self)
    }
}

/// Binary data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Binary(pub Bytes);

impl Binary {
    /// Binary data that holds one MsgPack nil, which stands for an absent value.
    pub fn nil() -> Self {
        Self(Bytes::from_static(&[0xc0]))
    }
}

impl Property for Binary {
    fn write(&self, out: &mut Writer) {
        out.bin(&self.0);
    }

    fn encoded_len(&self) -> usize {
        bin_len(self.0.len())
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        // Some replies have a string where binary data is declared; both are bytes.
        match input.kind()? {
            Kind::Str => input.str().map(|s| Self(Bytes::copy_from_slice(s.as_bytes()))),
            _ => input.bin().map(Self),
        }
    }
}
