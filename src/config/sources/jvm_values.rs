//! What the JVM gateway's options state, kept until all sources are merged.

use crate::error::Source;
use crate::jvm::restrictions::Rule;
use crate::jvm::spelling::canonical;

pub(super) const MODE: &str = "authentication.mode";
pub(super) const POINTS: &str = "cluster.initial_contact_points";

/// The kinds of names, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// A broker's name, which a standalone gateway does not read.
    Broker,
    /// A name from before 8.8.
    Gateway,
    /// A name of 8.8 and later.
    Unified,
    /// beegate's key, in its file, its variable or `--set`.
    Own,
}

impl Rank {
    pub(super) fn of(name: &str) -> Self {
        let name = canonical(name);
        let unified = ["camundasecurity", "camundaapi", "camundacluster"];
        if unified.iter().any(|start| name.starts_with(start)) {
            Self::Unified
        } else if name.starts_with("zeebebroker") && !name.contains("identity") {
            // A broker's `identity.*` does not yield to `camunda.identity.*`, which it reads too.
            Self::Broker
        } else {
            Self::Gateway
        }
    }
}

/// A value that one of the JVM gateway's names gives to a key.
pub(crate) struct JvmValue {
    pub(super) key: &'static str,
    pub(super) at: Source,
    pub(super) name: String,
    pub(super) text: String,
}

/// An option of the JVM gateway whose value restricts something.
pub(crate) struct Restriction {
    pub(super) at: Source,
    pub(super) name: String,
    pub(super) rule: Rule,
}
