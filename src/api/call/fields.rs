//! The request fields that are newer than their command, each with the type of its record property
//! and its first version. gRPC and REST send them by these rows, and OpenAPI and MCP describe them so.

use std::marker::PhantomData;

use beegate_model::{Release, Version};
use beegate_wire::record::{
    Document, JobResult, MoveInstruction, RuntimeInstruction, Symbol, TerminateByElement,
};

/// A field whose record property is a `T`.
#[derive(Debug)]
pub(crate) struct Field<T> {
    pub(crate) name: &'static str,
    pub(crate) since: Version,
    pub(super) property: &'static str,
    of: PhantomData<T>,
}

const fn field<T>(name: &'static str, since: Release) -> Field<T> {
    Field { name, since: since.patch(0), property: name, of: PhantomData }
}

// Process instances.
pub(crate) const RUNTIME_INSTRUCTIONS: Field<Vec<RuntimeInstruction>> =
    field("runtimeInstructions", Release::V8_8);
pub(crate) const TAGS: Field<Vec<String>> = field("tags", Release::V8_8);
pub(crate) const INSTANCE_BUSINESS_ID: Field<String> = field("businessId", Release::V8_9);
pub(crate) const VERSION_TAG: Field<String> =
    Field { since: Release::V8_10.patch(6), ..field("versionTag", Release::V8_10) };
pub(crate) const REST_VERSION_TAG: Field<String> =
    Field { name: "processDefinitionVersionTag", ..VERSION_TAG };
pub(crate) const MOVES: Field<Vec<MoveInstruction>> = field("moveInstructions", Release::V8_9);
pub(crate) const TERMINATED_ELEMENT: Field<Vec<TerminateByElement>> =
    Field { property: "terminateInstructions", ..field("elementId", Release::V8_9) };

// Jobs and messages.
pub(crate) const RESULT: Field<JobResult> = field("result", Release::V8_8);
pub(crate) const TENANT_FILTER: Field<Symbol> = field("tenantFilter", Release::V8_9);
pub(crate) const WITH_LEASE: Field<bool> = field("withLease", Release::V8_10);
pub(crate) const LEASE_TOKEN: Field<String> = field("jobLeaseToken", Release::V8_10);
pub(crate) const LEASE_TOKEN_ALIAS: Field<String> = Field { name: "leaseToken", ..LEASE_TOKEN };
pub(crate) const PRIORITY: Field<i32> = field("priority", Release::V8_10);
pub(crate) const BUSINESS_ID: Field<String> = field("businessId", Release::V8_10);

// Resources, authorizations, expressions and cluster variables.
pub(crate) const DELETE_HISTORY: Field<bool> = field("deleteHistory", Release::V8_9);
pub(crate) const RESOURCE_PROPERTY: Field<String> = field("resourcePropertyName", Release::V8_9);
pub(crate) const SCOPE_KEY: Field<i64> = field("scopeKey", Release::V8_10);
pub(crate) const VARIABLE_KIND: Field<String> = field("kind", Release::V8_10);
pub(crate) const METADATA: Field<Document> = field("metadata", Release::V8_10);
