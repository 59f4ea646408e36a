//! The identity in a client certificate.

use std::fmt;
use std::sync::Arc;

/// The name in the certificate that a client presented when it connected.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Principal {
    /// The name: a string of bounded length without control characters.
    pub name: Arc<str>,
    /// The part of the certificate that it comes from.
    pub source: PrincipalSource,
}

/// The part of a certificate that a name comes from. Equal names from different parts are different
/// principals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PrincipalSource {
    /// A URI among the alternative names, for example a SPIFFE id.
    Uri,
    /// A DNS name among the alternative names.
    Dns,
    /// The common name of the subject.
    CommonName,
    /// The hash of a certificate that has no name.
    Fingerprint,
}

impl PrincipalSource {
    /// The name in logs and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Uri => "uri",
            Self::Dns => "dns",
            Self::CommonName => "common-name",
            Self::Fingerprint => "fingerprint",
        }
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}
