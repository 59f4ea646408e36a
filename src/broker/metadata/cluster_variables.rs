//! Cluster variables: global ones, and those of a tenant, which take precedence.

use bytes::Bytes;
use serde_json::json;

use crate::partition::entry::{Fields, fields, optional_text, text};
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
    /// Whether its kind is `SECRET_REFERENCE`.
    pub has_secrets: bool,
}

impl ClusterVariable {
    /// The id of a variable's entry.
    pub fn id(tenant: Option<&str>, name: &str) -> String {
        json!([tenant, name]).to_string()
    }

    /// Its value as expressions see it.
    pub(super) fn to_msgpack(&self) -> Option<Bytes> {
        // Stored JSON is always valid.
        json_to_msgpack(&self.value, JsonDialect::Strict).ok()
    }

    pub(super) fn from_fields(fields: &Fields) -> Self {
        Self {
            name: text(fields, "name").to_owned(),
            tenant: optional_text(fields, "tenantId"),
            value: text(fields, "value").to_owned(),
            metadata: optional_text(fields, "metadataJson").unwrap_or_else(|| "{}".to_owned()),
            has_secrets: fields.contains_key("kind"),
        }
    }

    pub(super) fn to_fields(&self) -> Fields {
        let mut all = fields([
            ("place", Self::id(self.tenant.as_deref(), &self.name).into()),
            ("name", self.name.as_str().into()),
            ("scope", if self.tenant.is_some() { "TENANT" } else { "GLOBAL" }.into()),
            ("tenantId", self.tenant.as_deref().into()),
            ("value", self.value.as_str().into()),
            ("metadataJson", self.metadata.as_str().into()),
        ]);
        // An update has no kind, and so keeps the stored one.
        all.extend(self.has_secrets.then(|| ("kind".to_owned(), "SECRET_REFERENCE".into())));
        all
    }
}
