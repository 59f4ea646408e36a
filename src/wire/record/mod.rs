//! The records that commands and replies carry (command-api §2).
//!
//! A record is one MsgPack map with all declared properties in declaration order. Reading accepts
//! any order, ignores unknown properties and fills absent ones with their default.

mod define;
pub(crate) mod document;
mod dynamic;
mod property;

mod ad_hoc;
mod admin;
mod auth;
mod conditional;
mod decision;
mod deployment;
mod expression;
mod identity;
mod incident;
mod job;
mod message;
mod process_instance;
mod signal;
mod user_task;
mod variable;

pub use ad_hoc::{ActivateElement, AdHocInstructionRecord};
pub use admin::{CheckpointRecord, ClockRecord};
pub use auth::AuthInfo;
pub use conditional::{ConditionalEvaluationRecord, StartedProcessInstance};
pub use decision::{
    DecisionEvaluationRecord, EvaluatedDecision, EvaluatedInput, EvaluatedOutput, MatchedRule,
};
pub use deployment::{
    DecisionMetadata, DecisionRequirementsMetadata, DeploymentRecord, DeploymentResource,
    FetchedResource, FormMetadata, ProcessMetadata, ResourceDeletionRecord, ResourceMetadata,
};
pub use document::{Binary, Document, RawValue};
pub use dynamic::{INSTRUCTION_LISTS, from_properties, property_bytes, with_properties};
pub use expression::{ExpressionRecord, SecretReference};
pub use identity::{AuthorizationRecord, Permission, UserRecord};
pub use incident::IncidentRecord;
pub use job::{
    CheckedJobStreamMetadata, JobBatchRecord, JobCompletion, JobPush, JobRecord, JobResult,
    JobResultCorrections, JobStreamMetadata, JobTenants, Leasing,
};
pub use message::{MessageCorrelationRecord, MessageRecord};
pub use process_instance::{
    ActivateInstruction, BusinessIdRecord, CreationInstructions, CreationLabels, CreationReply,
    CreationVersionTag, MappingInstruction, ModificationByElement, MoveInstruction,
    ProcessInstanceCreationRecord, ProcessInstanceMigrationRecord,
    ProcessInstanceModificationRecord, ProcessInstanceRecord, ProcessInstanceResultRecord,
    RuntimeInstruction, StartInstruction, TerminateByElement, TerminateInstruction,
    VariableInstruction,
};
pub use property::{Name, Property, Record, Symbol};
pub use signal::SignalRecord;
pub use user_task::UserTaskRecord;
pub use variable::{ClusterVariableRecord, VariableDocumentRecord};
