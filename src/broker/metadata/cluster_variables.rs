//! Cluster variables: global ones, and those of a tenant, which take precedence.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Map, Value as Json, json};

use super::directory::{Directory, text};
use crate::partition::entry::{Fields, fields};
use beegate_engine::ClusterVariables;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};

/// A cluster variable. Without a tenant it is global.
#[derive(Clone, Debug)]
pub struct ClusterVariable {
    /// Its name.
    pub name: String,
    /// Its tenant.
    pub tenant: Option<String>,
    /// Its value as JSON.
    pub value: String,
    /// Its metadata as a JSON object.
    pub metadata: String,
}

impl ClusterVariable {
    /// The id of a variable's entry.
    #[must_use]
    pub fn id(tenant: Option<&str>, name: &str) -> String {
        json!([tenant, name]).to_string()
    }

    /// The fields of its entry.
    #[must_use]
    pub fn into_fields(self) -> Fields {
        fields([
            ("place", Self::id(self.tenant.as_deref(), &self.name).into()),
            ("name", self.name.into()),
            ("scope", if self.tenant.is_some() { "TENANT" } else { "GLOBAL" }.into()),
            ("tenantId", self.tenant.into()),
            ("value", self.value.into()),
            ("metadataJson", self.metadata.into()),
        ])
    }
}

/// All variables, as expressions see them.
pub fn all(directory: &Directory) -> ClusterVariables {
    let mut common = Map::new();
    let mut tenants: BTreeMap<String, Map<String, Json>> = BTreeMap::new();
    for (_, fields) in directory.entries("CLUSTER_VARIABLE") {
        let tenant = fields.get("tenantId").and_then(Json::as_str).map(str::to_owned);
        let name = text(fields, "name").to_owned();
        let value = serde_json::from_str(text(fields, "value")).unwrap_or_default();
        match tenant {
            Some(tenant) => tenants.entry(tenant).or_default(),
            None => &mut common,
        }
        .insert(name, value);
    }
    let of_tenants = tenants.into_iter().filter_map(|(tenant, own)| {
        let seen = context(&common, own)?;
        Some((tenant, seen))
    });
    let of_tenants = of_tenants.collect();
    let any = (!common.is_empty()).then(|| context(&common, Map::new()));
    ClusterVariables { common: any.flatten(), of_tenants }
}

/// Builds `{vars: {cluster, tenant, env}}`. In `env`, tenant variables override global ones.
fn context(common: &Map<String, Json>, own: Map<String, Json>) -> Option<Bytes> {
    let mut both = common.clone();
    both.extend(own.clone());
    let context = json!({"vars": {"cluster": common, "tenant": own, "env": both}});
    // Stored JSON is always valid.
    json_to_msgpack(&context.to_string(), JsonDialect::Strict).ok()
}
