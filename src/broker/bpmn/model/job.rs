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
