//! Evaluation of FEEL expressions (8.9).

use super::define::record;
use super::document::{Binary, Document};

record! {
    /// A secret that an expression refers to.
    pub struct SecretReference {
        store_id: String = "storeId" or "default".to_owned();
        name: String = "secretReference" or String::new();
    }

    /// A FEEL expression and its result.
    pub struct ExpressionRecord {
        expression: String = "expression";
        /// One MsgPack value.
        result: Binary = "resultValue" or Binary::nil();
        warnings: Vec<String> = "warnings" or Vec::new();
        tenant_id: String = "tenantId" or String::new();
        variables: Document = "variables" or Document::empty();
        + {
            scope_key: i64 = "scopeKey" or -1;
            referenced_secrets: Vec<SecretReference> = "referencedSecrets" or Vec::new();
        }
    }
}
