//! The length limit of variable names and correlation keys.
//!
//! From 8.9 on brokers leave it to the gateway, and a name that their secondary storage refuses
//! can stop the exporter.

use bytes::Bytes;

use super::versioned::is_at_least;
use beegate_actors::gateway::Gateway;
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Release};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;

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
        // Most records are shorter than the limit.
        if command.value.len() <= self.0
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
                "activateElements"
                | "activateInstructions"
                | "moveInstructions"
                | "variableInstructions" => (0..properties.array()?)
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
