//! The length limit of variable names and correlation keys.
//!
//! From 8.9 on brokers leave it to the gateway, and a name that their secondary storage refuses
//! can stop the exporter.

use bytes::Bytes;
use memchr::memchr2_iter;

use super::versioned::is_at_least;
use beegate_actors::gateway::Gateway;
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Release};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::INSTRUCTION_LISTS;

/// MessagePack's markers of a string whose length takes two bytes, or four.
const STR_16: u8 = 0xda;
const STR_32: u8 = 0xdb;

/// `limits.name_length`, in UTF-16 code units, which is how the JVM counts.
#[derive(Clone, Copy, Debug)]
pub struct NameLimit(usize);

impl NameLimit {
    pub(crate) fn new(config: &Config) -> Self {
        Self(if config.compatibility.exact { usize::MAX } else { config.limits.name_length })
    }

    /// Checks the names that a command for this gateway's brokers would store.
    ///
    /// # Errors
    /// [`GatewayError::InvalidArgument`] for the first name that is too long.
    pub(crate) fn check(self, command: &Command, gateway: &Gateway) -> Result<(), GatewayError> {
        let stores_nothing =
            matches!(command.kind, CommandKind::EvaluateDecision | CommandKind::EvaluateExpression);
        if !self.may_be_exceeded_in(&command.value)
            || stores_nothing
            || !is_at_least(&gateway.view(), Release::V8_9.patch(0))
        {
            return Ok(());
        }
        match self.violation(&mut Reader::new(&command.value)) {
            Ok(None) => Ok(()),
            Ok(Some(message)) => Err(GatewayError::InvalidArgument(format!(
                "{message} The gateway's key limits.name_length sets that limit."
            ))),
            Err(error) => Err(GatewayError::Internal(format!("unreadable command: {error}"))),
        }
    }

    /// Whether some bytes look like the header of a string above the limit. It spares most records
    /// the walk, which would add a tenth to a call.
    fn may_be_exceeded_in(self, record: &[u8]) -> bool {
        let Self(max) = self;
        let is_long = |at: usize| {
            let length = match record[at..] {
                [STR_16, a, b, ..] => u32::from_be_bytes([0, 0, a, b]),
                [STR_32, a, b, c, d, ..] => u32::from_be_bytes([a, b, c, d]),
                _ => 0,
            } as usize;
            length > max && length < record.len() - at
        };
        // Strings of up to 255 bytes have other headers.
        record.len() > max && (max < 255 || memchr2_iter(STR_16, STR_32, record).any(is_long))
    }

    fn violation(self, properties: &mut Reader<'_>) -> Result<Option<String>, DecodeError> {
        let Self(max) = self;
        for _ in 0..properties.map()? {
            let message = match properties.str()? {
                "correlationKey" => self.excess(properties.str()?).map(|_| {
                    format!("The provided correlationKey exceeds the limit of {max} characters.")
                }),
                "variables" => self.excess_in(&properties.bin()?)?.map(|length| {
                    format!(
                        "Expected variable names to be no longer than {max} characters, but found \
                         one with length {length}."
                    )
                }),
                "result" => self.violation(properties)?,
                list if INSTRUCTION_LISTS.contains(&list) => (0..properties.array()?)
                    .find_map(|_| self.violation(properties).transpose())
                    .transpose()?,
                _ => properties.skip().map(|()| None)?,
            };
            if message.is_some() {
                return Ok(message);
            }
        }
        Ok(None)
    }

    /// The length of the first variable name that is too long. Nested names are part of a value.
    fn excess_in(self, document: &Bytes) -> Result<Option<usize>, DecodeError> {
        let mut variables = Reader::new(document);
        for _ in 0..variables.map()? {
            if let Some(length) = self.excess(variables.str()?) {
                return Ok(Some(length));
            }
            variables.skip()?;
        }
        Ok(None)
    }

    /// The length of a name, if it is too long.
    fn excess(self, name: &str) -> Option<usize> {
        Some(name.encode_utf16().count()).filter(|length| *length > self.0)
    }
}

#[cfg(test)]
mod tests {
    use beegate_wire::record::{MessageRecord, Record as _};

    use super::*;

    #[test]
    fn the_search_for_a_long_string_misses_none_and_spares_short_ones() {
        let record = |length: usize| {
            let correlation_key = "k".repeat(length);
            MessageRecord { correlation_key, ..MessageRecord::default() }.to_bytes()
        };
        for max in [10, 254, 255, 256, 32_768, 65_535] {
            assert!(NameLimit(max).may_be_exceeded_in(&record(max + 1)), "{max}");
            assert!(max < 255 || !NameLimit(max).may_be_exceeded_in(&record(max)), "{max}");
        }
    }
}
