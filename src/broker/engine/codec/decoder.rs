//! A decoder for the output of [`rmp_serde::to_vec`].
//!
//! The decoder of `rmp_serde` accepts any value for any type, which costs each of our types
//! thousands of instructions and a third of this crate's compile time. This one accepts only the
//! form in which a type is written: structs as arrays, variants by name, no self-describing values.

use std::fmt::Display;

use serde::de::{
    Deserialize, DeserializeSeed, EnumAccess, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};
use serde::forward_to_deserialize_any;

/// The bytes do not match the expected type.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ReadError(String);

impl serde::de::Error for ReadError {
    fn custom<T: Display>(what: T) -> Self {
        Self(what.to_string())
    }
}

/// Maximum nesting depth of containers.
const DEPTH: u16 = 1024;

/// Decodes the first value and returns the remaining bytes.
pub(super) fn first<'de, T: Deserialize<'de>>(
    bytes: &'de [u8],
) -> Result<(T, &'de [u8]), ReadError> {
    let mut input = Input { rest: bytes, depth: DEPTH };
    let value = T::deserialize(&mut input)?;
    Ok((value, input.rest))
}

/// Decodes a value that spans all of `bytes`.
pub(super) fn all<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, ReadError> {
    match first(bytes)? {
        (value, []) => Ok(value),
        (_, rest) => Err(ReadError(format!("{} bytes too many", rest.len()))),
    }
}

/// A scalar value or the header of a container.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Token<'de> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    Text(&'de str),
    Bytes(&'de [u8]),
    List(usize),
    Map(usize),
}

struct Input<'de> {
    rest: &'de [u8],
    depth: u16,
}

impl<'de> Input<'de> {
    fn take(&mut self, len: usize) -> Result<&'de [u8], ReadError> {
        let (taken, rest) = self.rest.split_at_checked(len).ok_or_else(cut_off)?;
        self.rest = rest;
        Ok(taken)
    }

    fn number<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let (number, rest) = self.rest.split_first_chunk().ok_or_else(cut_off)?;
        self.rest = rest;
        Ok(*number)
    }

    /// A size of one, two or four bytes.
    fn size(&mut self, width: u8) -> Result<usize, ReadError> {
        Ok(match width {
            0 => usize::from(u8::from_be_bytes(self.number()?)),
            1 => usize::from(u16::from_be_bytes(self.number()?)),
            _ => u32::from_be_bytes(self.number()?) as usize,
        })
    }

    fn text(&mut self, len: usize) -> Result<Token<'de>, ReadError> {
        let text = std::str::from_utf8(self.take(len)?);
        text.map(Token::Text).map_err(|error| ReadError(error.to_string()))
    }

    fn token(&mut self) -> Result<Token<'de>, ReadError> {
        let [first] = self.number()?;
        Ok(match first {
            0x00..=0x7f => Token::Unsigned(first.into()),
            0x80..=0x8f => Token::Map(usize::from(first & 0x0f)),
            0x90..=0x9f => Token::List(usize::from(first & 0x0f)),
            0xa0..=0xbf => self.text(usize::from(first & 0x1f))?,
            0xc0 => Token::Nil,
            0xc2 | 0xc3 => Token::Bool(first == 0xc3),
            0xc4..=0xc6 => {
                let len = self.size(first - 0xc4)?;
                Token::Bytes(self.take(len)?)
            }
            0xca => Token::Float(f32::from_be_bytes(self.number()?).into()),
            0xcb => Token::Float(f64::from_be_bytes(self.number()?)),
            0xcc => Token::Unsigned(u8::from_be_bytes(self.number()?).into()),
            0xcd => Token::Unsigned(u16::from_be_bytes(self.number()?).into()),
            0xce => Token::Unsigned(u32::from_be_bytes(self.number()?).into()),
            0xcf => Token::Unsigned(u64::from_be_bytes(self.number()?)),
            0xd0 => Token::Signed(i8::from_be_bytes(self.number()?).into()),
            0xd1 => Token::Signed(i16::from_be_bytes(self.number()?).into()),
            0xd2 => Token::Signed(i32::from_be_bytes(self.number()?).into()),
            0xd3 => Token::Signed(i64::from_be_bytes(self.number()?)),
            0xd9..=0xdb => {
                let len = self.size(first - 0xd9)?;
                self.text(len)?
            }
            0xdc | 0xdd => Token::List(self.size(first - 0xdb)?),
            0xde | 0xdf => Token::Map(self.size(first - 0xdd)?),
            0xe0..=0xff => Token::Signed(i8::from_be_bytes([first]).into()),
            0xc1 | 0xc7..=0xc9 | 0xd4..=0xd8 => return Err(ReadError(format!("type {first:#x}"))),
        })
    }

    /// Reads the items of a container and checks that none is left over.
    fn within<T>(
        &mut self,
        left: usize,
        read: impl FnOnce(&mut Items<'_, 'de>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        self.depth = self.depth.checked_sub(1).ok_or_else(|| ReadError("too deep".to_owned()))?;
        let mut items = Items { input: self, left };
        let value = read(&mut items)?;
        let left = items.left;
        self.depth += 1;
        if left == 0 { Ok(value) } else { Err(ReadError(format!("{left} fields too many"))) }
    }
}

fn cut_off() -> ReadError {
    ReadError("the input is truncated".to_owned())
}

fn not(expected: &str, token: Token<'_>) -> ReadError {
    ReadError(format!("expected {expected}, found {token:?}"))
}

/// Reads scalars. The visitor checks the range of numbers.
macro_rules! scalars {
    ($($method:ident $expected:literal $($token:ident $visit:ident)*;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
            match self.token()? {
                $(Token::$token(value) => visitor.$visit(value),)*
                other => Err(not($expected, other)),
            }
        }
    )*};
}

impl<'de> serde::Deserializer<'de> for &mut Input<'de> {
    type Error = ReadError;

    scalars! {
        deserialize_bool "boolean" Bool visit_bool;
        deserialize_i8 "number" Unsigned visit_u64 Signed visit_i64;
        deserialize_i16 "number" Unsigned visit_u64 Signed visit_i64;
        deserialize_i32 "number" Unsigned visit_u64 Signed visit_i64;
        deserialize_i64 "number" Unsigned visit_u64 Signed visit_i64;
        deserialize_u8 "number" Unsigned visit_u64;
        deserialize_u16 "number" Unsigned visit_u64;
        deserialize_u32 "number" Unsigned visit_u64;
        deserialize_u64 "number" Unsigned visit_u64;
        deserialize_f32 "float" Float visit_f64;
        deserialize_f64 "float" Float visit_f64;
        deserialize_char "character" Text visit_borrowed_str;
        deserialize_str "text" Text visit_borrowed_str;
        deserialize_string "text" Text visit_borrowed_str;
        deserialize_identifier "name" Text visit_borrowed_str;
        deserialize_bytes "bytes" Bytes visit_borrowed_bytes;
        deserialize_byte_buf "bytes" Bytes visit_borrowed_bytes;
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, ReadError> {
        Err(ReadError("self-describing types are not supported".to_owned()))
    }

    forward_to_deserialize_any! { ignored_any }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if let Some((0xc0, rest)) = self.rest.split_first() {
            self.rest = rest;
            return visitor.visit_none();
        }
        visitor.visit_some(self)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::Nil => visitor.visit_unit(),
            other => Err(not("unit", other)),
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::List(0) => visitor.visit_unit(),
            other => Err(not("unit", other)),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::List(len) => self.within(len, |items| visitor.visit_seq(items)),
            other => Err(not("list", other)),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::Map(len) => self.within(len, |items| visitor.visit_map(items)),
            other => Err(not("map", other)),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::Text(name) => visitor.visit_enum(name.into_deserializer()),
            Token::Map(1) => self.within(0, |items| visitor.visit_enum(&mut *items.input)),
            other => Err(not("variant", other)),
        }
    }
}

/// The remaining items of a container.
struct Items<'a, 'de> {
    input: &'a mut Input<'de>,
    left: usize,
}

impl<'de> SeqAccess<'de> for &mut Items<'_, 'de> {
    type Error = ReadError;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, ReadError> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        seed.deserialize(&mut *self.input).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left)
    }
}

impl<'de> MapAccess<'de> for &mut Items<'_, 'de> {
    type Error = ReadError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, ReadError> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, ReadError> {
        seed.deserialize(&mut *self.input)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left)
    }
}

/// A variant with content: its name, then the content.
impl<'de> EnumAccess<'de> for &mut Input<'de> {
    type Error = ReadError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), ReadError> {
        Ok((seed.deserialize(&mut *self)?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Input<'de> {
    type Error = ReadError;

    fn unit_variant(self) -> Result<(), ReadError> {
        Err(ReadError("a unit variant has content".to_owned()))
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, ReadError> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, ReadError> {
        serde::Deserializer::deserialize_seq(self, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        serde::Deserializer::deserialize_seq(self, visitor)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
    struct Unit;

    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    struct Newtype(i64);

    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    enum Variant {
        Plain,
        One(u64),
        Two(Newtype, bool),
        Named { letter: char, nothing: () },
    }

    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    struct Everything {
        numbers: (i8, i16, i32, i64, u8, u16, u32, u64),
        floats: (f32, f64),
        text: String,
        bytes: bytes::Bytes,
        list: Vec<Option<Variant>>,
        map: BTreeMap<String, [u8; 2]>,
        unit: Unit,
        #[serde(default)]
        added: Vec<u32>,
    }

    fn variant() -> impl Strategy<Value = Variant> {
        prop_oneof![
            Just(Variant::Plain),
            any::<u64>().prop_map(Variant::One),
            any::<(i64, bool)>().prop_map(|(n, flag)| Variant::Two(Newtype(n), flag)),
            any::<char>().prop_map(|letter| Variant::Named { letter, nothing: () }),
        ]
    }

    prop_compose! {
        fn everything()(
            numbers in any::<(i8, i16, i32, i64, u8, u16, u32, u64)>(),
            floats in (-9e9f32..9e9, -9e99f64..9e99),
            text in prop_oneof![".{0,40}", ".{300}"],
            bytes in prop::collection::vec(any::<u8>(), 0..300),
            list in prop::collection::vec(prop::option::of(variant()), 0..20),
            map in prop::collection::btree_map(".{0,5}", any::<[u8; 2]>(), 0..20),
            added in prop::collection::vec(any::<u32>(), 0..3),
        ) -> Everything {
            Everything { numbers, floats, text, bytes: bytes.into(), list, map, unit: Unit, added }
        }
    }

    proptest! {
        #[test]
        fn decodes_what_rmp_serde_encodes(value in everything()) {
            let bytes = rmp_serde::to_vec(&value).expect("written");
            prop_assert_eq!(all::<Everything>(&bytes), Ok(value.clone()));
            // Truncated input is an error, and trailing bytes are left unread.
            for end in [0, bytes.len() / 2, bytes.len() - 1] {
                prop_assert!(all::<Everything>(&bytes[..end]).is_err());
            }
            let more = [&bytes[..], b"more"].concat();
            prop_assert_eq!(first::<Everything>(&more), Ok((value, &b"more"[..])));
            prop_assert!(all::<Everything>(&more).is_err());
        }

        #[test]
        fn random_bytes_are_an_error(bytes in prop::collection::vec(any::<u8>(), 0..100)) {
            prop_assert!(all::<Everything>(&bytes).is_err());
        }
    }

    #[test]
    fn trailing_fields_may_be_added_and_nesting_is_limited() {
        let older = rmp_serde::to_vec(&(1u8,)).expect("written");
        #[derive(Debug, PartialEq, Deserialize)]
        struct Newer(u8, #[serde(default)] u8);
        assert_eq!(all(&older), Ok(Newer(1, 0)));
        assert!(all::<(u8,)>(&rmp_serde::to_vec(&(1u8, 2u8)).expect("written")).is_err());
        #[derive(Debug, PartialEq, Deserialize)]
        struct Nest(Vec<Nest>);
        assert!(all::<Nest>(&[0x91; 100_000]).is_err());
    }
}
