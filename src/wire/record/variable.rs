//! Variables.

use super::define::record;
use super::document::{Binary, Document};
use super::property::Symbol;

record! {
    /// Update of the variables of a scope.
    pub struct VariableDocumentRecord {
        scope_key: i64 = "scopeKey";
        /// `PROPAGATE` or `LOCAL`.
        update_semantics: Symbol = "updateSemantics" or Symbol::Borrowed("PROPAGATE");
        variables: Document = "variables" or Document::empty();
    }

    /// A variable of the whole cluster or of a tenant (8.9).
    pub struct ClusterVariableRecord {
        name: String = "name";
        /// One MsgPack value.
        value: Binary = "value" or Binary::nil();
        /// `GLOBAL` or `TENANT`.
        scope: Symbol = "scope" or Symbol::Borrowed("UNSPECIFIED");
        tenant_id: String = "tenantId" or String::new();
        + {
            metadata: Document = "metadata" or Document::empty();
            /// `JSON` or `SECRET_REFERENCE`.
            kind: Symbol = "kind" or Symbol::Borrowed("JSON");
        }
    }
}
