//! Cluster variables, which expressions read from the `camunda` context.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use bytes::Bytes;

use beegate_wire::msgpack::Writer;

/// A new value of a cluster variable, or its deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VariableChange {
    /// Its tenant; `None` if it is global.
    pub tenant: Option<String>,
    /// Its name.
    pub name: String,
    /// Its value as MsgPack; `None` deletes it.
    pub value: Option<Bytes>,
    /// Whether its strings refer to secrets.
    pub has_secrets: bool,
}

/// All cluster variables. They are not logged, because events already hold the results of
/// evaluations.
#[derive(Clone, Debug, Default)]
pub struct ClusterVariables {
    global: Variables,
    /// The tenants with variables of their own.
    tenants: BTreeMap<String, Variables>,
}

/// The global variables, or those of one tenant.
#[derive(Clone, Debug, Default)]
struct Variables {
    values: BTreeMap<String, Bytes>,
    /// The names of those that refer to secrets.
    with_secrets: BTreeSet<String>,
    /// The `camunda` context. The first read after a change builds it, so that a change costs
    /// nothing for the other variables.
    context: OnceLock<Bytes>,
}

impl Variables {
    fn set(&mut self, VariableChange { name, value, has_secrets, .. }: &VariableChange) {
        self.with_secrets.remove(name);
        self.with_secrets.extend(has_secrets.then(|| name.clone()));
        self.context.take();
        match value {
            Some(value) => self.values.insert(name.to_owned(), value.clone()),
            None => self.values.remove(name),
        };
    }
}

impl ClusterVariables {
    /// The name of the context.
    pub const NAME: &str = "camunda";

    /// Sets or deletes a variable.
    pub fn apply(&mut self, change: &VariableChange) {
        let Some(tenant) = &change.tenant else {
            self.global.set(change);
            for own in self.tenants.values_mut() {
                own.context.take();
            }
            return;
        };
        let own = self.tenants.entry(tenant.clone()).or_default();
        own.set(change);
        if own.values.is_empty() {
            self.tenants.remove(tenant);
        }
    }

    /// The value of `camunda.vars.<scope>.<name>` for a tenant, if it refers to secrets.
    pub fn with_secrets(&self, tenant: &str, scope: &str, name: &str) -> Option<&Bytes> {
        let own = self.tenants.get(tenant).filter(|own| own.values.contains_key(name));
        let variables = match scope {
            "cluster" => &self.global,
            "tenant" => own?,
            "env" => own.unwrap_or(&self.global),
            _ => return None,
        };
        variables.values.get(variables.with_secrets.get(name)?)
    }

    /// The context for a tenant's processes, as a MsgPack map; `None` if they see no variable.
    pub fn of(&self, tenant: &str) -> Option<&Bytes> {
        let global = &self.global.values;
        match self.tenants.get(tenant) {
            Some(own) => Some(own.context.get_or_init(|| context(global, &own.values))),
            None if global.is_empty() => None,
            None => Some(self.global.context.get_or_init(|| context(global, &BTreeMap::new()))),
        }
    }
}

/// Builds `{vars: {cluster, env, tenant}}`. In `env`, a tenant's variables override global ones.
fn context(global: &BTreeMap<String, Bytes>, own: &BTreeMap<String, Bytes>) -> Bytes {
    let mut both = global.clone();
    both.extend(own.clone());
    let mut writer = Writer::with_capacity(0);
    writer.map(1);
    writer.str("vars");
    writer.map(3);
    for (scope, values) in [("cluster", global), ("env", &both), ("tenant", own)] {
        writer.str(scope);
        writer.map(values.len());
        for (name, value) in values {
            writer.str(name);
            writer.raw(value);
        }
    }
    writer.finish()
}
