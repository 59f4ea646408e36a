//! Cluster variables, which expressions read from the `camunda` context.

use std::collections::BTreeMap;

use bytes::Bytes;

/// The `camunda` context as a MsgPack map, per tenant. It is not logged, because events already
/// hold the results of evaluations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterVariables {
    /// The context for tenants without variables of their own; `None` if there are no global
    /// variables.
    pub common: Option<Bytes>,
    /// The contexts of tenants with variables of their own.
    pub of_tenants: BTreeMap<String, Bytes>,
}

impl ClusterVariables {
    /// The name of the context.
    pub const NAME: &str = "camunda";

    /// The context for a tenant's processes.
    #[must_use]
    pub fn of(&self, tenant: &str) -> Option<&Bytes> {
        self.of_tenants.get(tenant).or(self.common.as_ref())
    }
}
