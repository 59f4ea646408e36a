//! Conditional start events (8.9).

use super::define::record;
use super::document::Document;
use beegate_model::DEFAULT_TENANT;

record! {
    /// A process instance that a condition started.
    pub struct StartedProcessInstance {
        process_definition_key: i64 = "processDefinitionKey" or -1;
        process_instance_key: i64 = "processInstanceKey" or -1;
    }

    /// Evaluation of root-level conditional start events.
    pub struct ConditionalEvaluationRecord {
        process_definition_key: i64 = "processDefinitionKey" or -1;
        variables: Document = "variables" or Document::empty();
        tenant_id: String = "tenantId" or DEFAULT_TENANT.to_owned();
        started_process_instances: Vec<StartedProcessInstance> =
            "startedProcessInstances" or Vec::new();
    }
}
