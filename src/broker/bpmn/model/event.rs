//! Events of the executable model: their triggers and results.

use beegate_feel::Expression;

use super::index::ElementIndex;
use super::job::JobTask;

/// A start event.
#[derive(Clone, Debug)]
pub struct Start {
    /// The trigger, or `None` for a none start event.
    pub trigger: Option<Trigger>,
    /// Whether an event sub-process terminates the other elements of its scope.
    pub interrupting: bool,
}

/// An event attached to an activity.
#[derive(Clone, Debug)]
pub struct Boundary {
    /// The activity.
    pub attached_to: ElementIndex,
    /// Whether the activity is terminated when the event happens.
    pub interrupting: bool,
    /// The trigger.
    pub trigger: Trigger,
}

/// The trigger of a catch event.
#[derive(Clone, Debug)]
pub enum Trigger {
    /// A message.
    Message(Message),
    /// A timer.
    Timer(Timer),
    /// A signal of this name.
    Signal(Expression),
    /// An error with this code, thrown within the scope. `None` catches all errors.
    Error(Option<String>),
    /// An escalation with this code, thrown within the scope. `None` catches all escalations.
    Escalation(Option<String>),
    /// Compensation of the activity, by this handler.
    Compensation(ElementIndex),
    /// The link throw event with the same name. The model connects the two with a sequence flow.
    Link,
    /// A condition that becomes true when variables change.
    Condition(Condition),
}

/// A condition to wait for.
#[derive(Clone, Debug)]
pub struct Condition {
    /// A boolean expression.
    pub expression: Expression,
    /// Whether it is evaluated when a variable is created.
    pub on_create: bool,
    /// Whether it is evaluated when a variable is updated.
    pub on_update: bool,
}

/// The result of a throw event.
#[derive(Clone, Debug)]
pub enum Throw {
    /// Nothing.
    None,
    /// A job that publishes a message.
    Message(JobTask),
    /// Broadcasts the signal of this name.
    Signal(Expression),
    /// Throws an error of this code to the enclosing scopes.
    Error(Expression),
    /// Throws an escalation of this code to the enclosing scopes.
    Escalation(Expression),
    /// Compensates this activity, or all completed activities of the scope.
    Compensation(Option<ElementIndex>),
    /// Continues at the link catch event with the same name.
    Link,
    /// Terminates everything in its flow scope.
    Terminate,
}

/// A message to wait for.
#[derive(Clone, Debug)]
pub struct Message {
    /// The BPMN id of the message.
    pub id: String,
    /// Its name.
    pub name: Expression,
    /// The correlation key: a string or a number. Only the start events of a process may omit it.
    pub correlation_key: Option<Expression>,
}

/// A timer definition. Each expression yields an ISO 8601 string or a FEEL temporal value.
#[derive(Clone, Debug)]
pub enum Timer {
    /// After a duration.
    Duration(Expression),
    /// At a date and time.
    Date(Expression),
    /// Repeatedly (`R3/PT10S`).
    Cycle(Expression),
}

impl Timer {
    /// The reason for rejecting a deployment because the timer's expression has this problem.
    pub fn rejection(&self, problem: impl std::fmt::Display) -> String {
        let kind = match self {
            Self::Duration(_) => "duration",
            Self::Date(_) => "date",
            Self::Cycle(_) => "cycle",
        };
        format!("Invalid timer {kind} expression ({problem})")
    }
}

impl Trigger {
    /// The event type's name in records.
    pub fn event_type(&self) -> &'static str {
        match self {
            Self::Message(_) => "MESSAGE",
            Self::Timer(_) => "TIMER",
            Self::Signal(_) => "SIGNAL",
            Self::Error(_) => "ERROR",
            Self::Escalation(_) => "ESCALATION",
            Self::Compensation(_) => "COMPENSATION",
            Self::Link => "LINK",
            Self::Condition(_) => "CONDITIONAL",
        }
    }
}

impl Throw {
    /// The event type's name in records.
    pub fn event_type(&self) -> &'static str {
        match self {
            Self::None => "NONE",
            Self::Message(_) => "MESSAGE",
            Self::Signal(_) => "SIGNAL",
            Self::Error(_) => "ERROR",
            Self::Escalation(_) => "ESCALATION",
            Self::Compensation(_) => "COMPENSATION",
            Self::Link => "LINK",
            Self::Terminate => "TERMINATE",
        }
    }
}
