//! Our own errors that another process acts on, so that it need not know their wording.

use std::fmt;

use super::release::Release;

/// Why the gateway has refused a call, where the status does not say it. The commands choose their
/// advice by it. It is a header, because some SDKs reject unknown members of an error's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCause {
    /// The command needs brokers of this release.
    BrokersTooOld(Release),
    /// A search is impossible, because `rest.reads_from` is empty.
    NoReadsFrom,
    /// A search is impossible, because several embedded brokers have none.
    SeveralEmbeddedBrokers,
    /// Credentials cannot be checked without the identity provider's keys.
    NoProviderKeys,
    /// The API at `rest.reads_from` cannot check credentials.
    NoClusterCheck,
}

impl ErrorCause {
    /// The name of its HTTP header and its gRPC metadata.
    pub const HEADER: &str = "beegate-cause";

    /// Reads the header's value. An unknown cause is none.
    pub fn parse(value: &str) -> Option<Self> {
        if let Some(("brokers_too_old", release)) = value.split_once('=') {
            let release = Release::of(release);
            return (release != Release::NEWEST).then_some(Self::BrokersTooOld(release));
        }
        match value {
            "no_reads_from" => Some(Self::NoReadsFrom),
            "several_embedded_brokers" => Some(Self::SeveralEmbeddedBrokers),
            "no_provider_keys" => Some(Self::NoProviderKeys),
            "no_cluster_check" => Some(Self::NoClusterCheck),
            _ => None,
        }
    }
}

impl fmt::Display for ErrorCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BrokersTooOld(release) => write!(f, "brokers_too_old={release}"),
            Self::NoReadsFrom => f.write_str("no_reads_from"),
            Self::SeveralEmbeddedBrokers => f.write_str("several_embedded_brokers"),
            Self::NoProviderKeys => f.write_str("no_provider_keys"),
            Self::NoClusterCheck => f.write_str("no_cluster_check"),
        }
    }
}

/// An error that only the embedded broker has. The brokers' protocol has no code for it and no other
/// field than the text, so the broker writes this type into its message, and the gateway reads it there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EmbeddedError {
    /// The partition's variables are at their limit.
    VariablesFull,
    /// A command was executed, but returns no result: its instance was cancelled, or it is too large.
    ResultCancelled,
}

impl EmbeddedError {
    /// The error in a broker's message, if any.
    pub fn of(message: &str) -> Option<Self> {
        // A client's names may occur in a rejection, but not at its start.
        if message.starts_with(Self::ResultCancelled.marker()) {
            return Some(Self::ResultCancelled);
        }
        message.contains(Self::VariablesFull.marker()).then_some(Self::VariablesFull)
    }

    /// The words that stand for it in a message.
    pub const fn marker(self) -> &'static str {
        match self {
            Self::VariablesFull => "`broker.variables_size`",
            Self::ResultCancelled => "Expected to return the result",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_read_as_it_is_written() {
        for cause in [
            ErrorCause::BrokersTooOld(Release::V8_10),
            ErrorCause::NoReadsFrom,
            ErrorCause::SeveralEmbeddedBrokers,
            ErrorCause::NoProviderKeys,
            ErrorCause::NoClusterCheck,
        ] {
            assert_eq!(ErrorCause::parse(&cause.to_string()), Some(cause));
        }
        for unknown in ["", "of_a_later_version", "brokers_too_old", "brokers_too_old=soon"] {
            assert_eq!(ErrorCause::parse(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn a_rejection_that_quotes_a_marker_is_no_cancellation() {
        let quoting = "Expected to find process 'Expected to return the result', but none found";
        assert_eq!(EmbeddedError::of(quoting), None);
    }
}
