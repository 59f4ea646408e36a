//! Decides between the several names of a key that protects the gateway.
//!
//! For other keys the later source wins. Here, a variable that is left over from an older release,
//! or that was meant for the cluster, must not replace what the operator chose.

use super::merge::{Merge, find, parse_as};
use super::security::MODE;
use crate::error::{ConfigError, Source};
use crate::jvm::names::protects;
use crate::jvm::spelling::canonical;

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
        if name.starts_with("camundasecurity") || name.starts_with("camundaapi") {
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
pub(crate) struct Claim {
    pub(super) key: &'static str,
    pub(super) at: Source,
    pub(super) name: String,
    pub(super) text: String,
}

impl Merge {
    /// Sets the key, unless it has a value from a name of a higher rank.
    pub(super) fn claim(&mut self, claim: Claim) -> Result<(), ConfigError> {
        let Claim { key, at, name, text } = &claim;
        let rank = self.rank(key);
        // A file that was made with `--print-defaults` has every key, but chooses nothing.
        let is_choice = rank != Some(Rank::Own) || self.value(key) != find(&self.defaults, key);
        if !(protects(key) && is_choice && rank > Some(Rank::of(name))) {
            self.text(key, text, at.clone())?;
        }
        self.claims.push(claim);
        Ok(())
    }

    /// The rank of the name that has set a key.
    pub(super) fn rank(&self, key: &str) -> Option<Rank> {
        let source = self.sources.get(key)?;
        let claim = self.claims.iter().find(|claim| claim.at == *source);
        Some(claim.map_or(Rank::Own, |claim| Rank::of(&claim.name)))
    }

    /// Warns of each name whose value has lost to a different one of a higher rank.
    pub(crate) fn warn_of_outranked(&mut self) -> Result<(), ConfigError> {
        for Claim { key, at, name, text } in &self.claims {
            let (Some(winner), Some(value)) = (self.sources.get(*key), self.value(key)) else {
                continue;
            };
            let agrees = parse_as(value, key, text)
                .is_ok_and(|claimed| claimed.to_string().eq_ignore_ascii_case(&value.to_string()));
            if !protects(key) || agrees || self.rank(key) <= Some(Rank::of(name)) {
                continue;
            }
            // This variable may be how production overrides a file for development.
            let is_override = matches!((winner, at), (Source::File { .. }, Source::Environment(_)));
            let opens = value.as_str().is_some_and(|mode| mode.eq_ignore_ascii_case("none"));
            if *key == MODE && opens && is_override && Rank::of(name) < Rank::Unified {
                let cause = format!("contradicts mode `none` in {winner}; remove one of them");
                return Err(ConfigError::BadValue { at: at.clone(), key: name.clone(), cause });
            }
            self.warnings.push(format!("{name} has no effect: {winner} sets `{key}`"));
        }
        Ok(())
    }
}
