//! Warnings and errors as the diagnosis of problems sees them.

use log::{Level, Record};

use crate::format::event_name;
use beegate_model::Significance;

/// An event that was logged as a warning or an error.
#[derive(Clone, Copy, Debug)]
pub struct Warning<'a> {
    /// Whether it is an error.
    pub is_error: bool,
    /// What the log statement says about it.
    pub significance: Significance,
    /// The name of the event.
    pub event: &'a str,
    /// The whole message.
    pub message: &'a str,
}

impl<'a> Warning<'a> {
    /// Reads a record with this message; `None` if it is no event of ours.
    pub fn of(record: &Record<'_>, message: &'a str) -> Option<Self> {
        Some(Self {
            is_error: record.level() == Level::Error,
            significance: significance(record),
            event: event_name(message)?,
            message,
        })
    }
}

/// What the log statement says about a record.
pub(crate) fn significance(record: &Record<'_>) -> Significance {
    let code = record.key_values().get(Significance::KEY.into()).and_then(|code| code.to_u64());
    code.and_then(Significance::from_code).unwrap_or_default()
}
