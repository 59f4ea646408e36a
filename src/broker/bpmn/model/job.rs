//! The job definition of elements that job workers run.

use beegate_feel::Expression;

/// The job of a service, script, send or business rule task, or of an ad-hoc sub-process, from its
/// `zeebe:taskDefinition`.
#[derive(Clone, Debug)]
pub struct JobTask {
    /// The BPMN element type.
    pub task: JobTaskKind,
    /// The job type: a string.
    pub job_type: Expression,
    /// The number of retries: a number or a numeric string.
    pub retries: Expression,
    /// The priority: a number or a numeric string. Jobs with a higher priority are activated first.
    pub priority: Option<Expression>,
    /// `zeebe:taskHeaders`, in document order.
    pub headers: Vec<(String, String)>,
    /// `zeebe:linkedResources`, in document order.
    pub linked_resources: Vec<LinkedResource>,
    /// The `agentType` of its `zeebe:agentDefinition`.
    pub agent_type: Option<String>,
}

/// A deployed resource, such as an RPA script, whose key the job's worker receives.
#[derive(Clone, Debug)]
pub struct LinkedResource {
    /// The resource's id: a string.
    pub id: Expression,
    /// The version to use.
    pub binding: Binding,
    /// The resource's type, for the worker.
    pub resource_type: String,
    /// The name by which the worker finds the link.
    pub link_name: Option<String>,
}

/// Selects the version of a linked resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Binding {
    /// The latest version at the time of use.
    Latest,
    /// The version that was deployed together with the process.
    Deployment,
    /// The latest version with this version tag.
    VersionTag(String),
}

/// The BPMN element type of a job task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobTaskKind {
    /// `serviceTask`.
    Service,
    /// `scriptTask`.
    Script,
    /// `sendTask`.
    Send,
    /// `businessRuleTask`.
    BusinessRule,
    /// `adHocSubProcess`.
    AdHoc,
}
