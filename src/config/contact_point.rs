//! The address of a broker through which a member joins its cluster.

use serde::{Deserialize, Serialize};

use crate::secret::{MASK, split_scheme};
use beegate_model::address::{Address, InvalidAddress};

/// An entry of `cluster.initial_contact_points` or `broker.contact_points`. An invalid one loads
/// too, so that validation can report it with the other errors, and only if it is used.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(from = "String", into = "String")]
pub struct ContactPoint {
    written: String,
    parsed: Result<Address, InvalidAddress>,
}

impl ContactPoint {
    /// Its host and port.
    ///
    /// # Errors
    /// It lacks one of them, which validation reports too.
    pub fn address(&self) -> Result<Address, InvalidAddress> {
        self.parsed.clone()
    }

    pub(crate) fn written(&self) -> &str {
        &self.written
    }
}

/// One with a user and password can never be reached, so they are masked here, before a log or a
/// name server gets them.
impl From<String> for ContactPoint {
    fn from(mut written: String) -> Self {
        if let Some((_, address)) = written.rsplit_once('@') {
            written = format!("{}{MASK}@{address}", split_scheme(&written).0);
        }
        Self { parsed: written.parse(), written }
    }
}

impl From<&str> for ContactPoint {
    fn from(written: &str) -> Self {
        written.to_owned().into()
    }
}

impl From<ContactPoint> for String {
    fn from(point: ContactPoint) -> Self {
        point.written
    }
}

#[cfg(test)]
impl PartialEq<&str> for ContactPoint {
    fn eq(&self, written: &&str) -> bool {
        self.written == *written
    }
}
