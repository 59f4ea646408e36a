//! The variables of a command, as a FEEL scope.

use crate::api::cluster_variables::ClusterVariables;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::state::Entries;
use beegate_feel::{FeelError, Scope, Value};
use beegate_model::Key;
use beegate_wire::msgpack::Reader;

/// The variables of a command. They shadow those of an element instance.
pub struct CommandScope<'a> {
    pub tx: &'a Transaction<'a>,
    pub variables: &'a Entries,
    /// The element instance, or none.
    pub scope: Key,
    /// The tenant whose cluster variables are visible without an element instance.
    pub tenant: &'a str,
}

impl Scope for CommandScope<'_> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        let found = self.variables.iter().rev().find(|(known, _)| *known.0 == *name);
        if let Some((_, bytes)) = found {
            return Value::from_msgpack(&mut Reader::new(bytes)).map(Some);
        }
        if name == ClusterVariables::NAME && self.scope.0 < 0 {
            let cluster = self.tx.config.cluster_wide.variables.of(self.tenant);
            return cluster.map(|bytes| self.tx.decode(bytes)).transpose();
        }
        element::visible(self.tx, self.scope).variable(name)
    }

    fn random(&self) -> u64 {
        self.tx.random()
    }

    fn release(&self) -> beegate_model::Release {
        self.tx.config.release
    }
}
