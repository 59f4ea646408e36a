//! Conversion between values and process variables.
//!
//! Variables are JSON values encoded as MsgPack. Numbers without a fraction are written as
//! integers, and others as doubles. Temporal values become strings in the JVM's format.

use std::sync::Arc;

use beegate_wire::msgpack::{Kind, Reader, Writer};

use super::measured::{Measured, Origin};
use super::number::Number;
use super::value::{Context, Value};
use crate::error::FeelError;

/// Maximum nesting of lists and contexts in a variable.
const MAX_DEPTH: usize = 200;

impl Value {
    /// Reads one value.
    ///
    /// # Errors
    /// If the bytes are not MsgPack, or are nested more than 200 levels deep.
    pub fn from_msgpack(reader: &mut Reader<'_>) -> Result<Value, FeelError> {
        read(reader, Origin::Variable, 0)
    }

    /// Writes the value.
    pub fn to_msgpack(&self, writer: &mut Writer) {
        self.write(writer, Value::variable_text);
    }

    /// Writes the value, with `temporal` as the format of dates, times and durations.
    pub(crate) fn write(&self, writer: &mut Writer, temporal: fn(&Value) -> Option<String>) {
        match self {
            Value::Null | Value::Range(_) | Value::Function(_) => writer.nil(),
            Value::Bool(value) => writer.bool(*value),
            Value::Number(number) => match (number.as_i64(), number.as_u64()) {
                (Some(int), _) => writer.int(int),
                (None, Some(int)) => writer.uint(int),
                (None, None) => writer.f64(number.as_f64()),
            },
            Value::String(text) => writer.str(text),
            Value::List(items) => {
                writer.array(items.len());
                items.iter().for_each(|item| item.write(writer, temporal));
            }
            Value::Context(entries) => {
                // Entries that are functions are omitted.
                let data = |value: &&Value| !matches!(value, Value::Function(_));
                writer.map(entries.values().filter(data).count());
                for (key, value) in entries.iter().filter(|(_, value)| data(value)) {
                    writer.str(key);
                    value.write(writer, temporal);
                }
            }
            other => writer.str(&temporal(other).unwrap_or_default()),
        }
    }
}

pub(crate) fn read(
    reader: &mut Reader<'_>,
    origin: Origin,
    depth: usize,
) -> Result<Value, FeelError> {
    if depth > MAX_DEPTH {
        return Err(FeelError::Variable(format!("nested more than {MAX_DEPTH} levels deep")));
    }
    let bad = |error: beegate_wire::DecodeError| FeelError::Variable(error.to_string());
    Ok(match reader.kind().map_err(bad)? {
        Kind::Nil => {
            reader.nil().map_err(bad)?;
            Value::Null
        }
        Kind::Bool => Value::Bool(reader.bool().map_err(bad)?),
        Kind::Int => {
            let int = reader.int128().map_err(bad)?;
            let number =
                i64::try_from(int).map(Number::from).or(u64::try_from(int).map(Number::from));
            Value::from(number.ok())
        }
        Kind::Float => Value::from(Number::from_f64(reader.f64().map_err(bad)?)),
        Kind::Str => Value::string(reader.str().map_err(bad)?),
        Kind::Array => {
            let len = reader.array().map_err(bad)?;
            let mut items = Vec::new();
            for _ in 0..len {
                items.push(read(reader, origin, depth + 1)?);
            }
            Value::list(items)
        }
        Kind::Map => {
            let len = reader.map().map_err(bad)?;
            let mut entries = Context::new();
            for _ in 0..len {
                let key = reader.str().map_err(bad)?.to_owned();
                entries.insert(key, read(reader, origin, depth + 1)?);
            }
            Value::Context(Arc::new(Measured::new(entries, origin)))
        }
        // JSON has neither type, so expressions see them as null.
        Kind::Bin | Kind::Ext => {
            reader.skip().map_err(bad)?;
            Value::Null
        }
    })
}
