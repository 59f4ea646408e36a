//! Client commands: one processor per command, selected by value type and intent.
//!
//! A command first passes `authorization`. Its processor then reads the record and validates it
//! against the state. It either emits all its events or returns a [`Refusal`], never part of both.

mod ad_hoc;
mod agent;
mod agent_report;
mod authorization;
mod business_id;
mod by_element;
mod cancel;
mod clock;
mod conditional;
mod creation;
mod decision;
mod deployment;
mod dry_run;
mod expression;
mod incident;
mod job;
mod job_batch;
mod message;
mod migration;
mod migration_rules;
mod modification;
mod modification_rules;
mod outcome;
mod resource;
mod resource_files;
mod signal;
mod suspension;
mod timer;
mod user_task;
mod variable;
mod variables_scope;

use authorization::Denial;
use dry_run::on_empty_partition;
use outcome::{Outcome, Processed, Refusal, reject};

use crate::api::{CommandInput, EngineConfig, Response};
use crate::execution::transaction::Transaction;
use crate::execution::{notes, overload};
use crate::records::explanation::Cause;
use beegate_model::{Behaviour, CommandKind, ErrorCode, PartitionId, RejectionType, ValueType};

/// Executes a command and responds to it.
pub fn execute(tx: &mut Transaction<'_>, command: CommandInput) {
    let request = command.request;
    let processed = dispatch(tx, &command);
    tx.cause = None;
    let response = match processed {
        Ok(Outcome::Held) => return,
        Ok(Outcome::Done(response)) => response,
        Err(refusal) => refused(command, refusal),
    };
    notes::response(tx, &response);
    tx.reply(request, response);
}

/// Checks a command that is executed outside the engines and addresses nothing in them. Returns
/// the response if it is not allowed.
pub fn authorize(kind: CommandKind, command: &CommandInput) -> Option<Response> {
    let config = EngineConfig::new(PartitionId::DEPLOYMENT, 1);
    let checked = on_empty_partition(&config, |tx| authorization::check(tx, kind, command));
    let refusal = match checked.err()? {
        Denial::Unreadable(error) => Refusal::Unreadable(error),
        Denial::Rejected(rejection, reason) => Refusal::Rejected(rejection, reason),
        Denial::NotFound => not_found(),
    };
    Some(refused(command.clone(), refusal))
}

fn not_found() -> Refusal {
    let reason = "Expected to process a command, but what it addresses was not found";
    Refusal::Rejected(RejectionType::NotFound, reason.to_owned())
}

fn refused(command: CommandInput, refusal: Refusal) -> Response {
    match refusal {
        Refusal::Unreadable(error) => Response::Error {
            code: ErrorCode::MalformedRequest,
            message: format!("Expected to handle client message, but could not read it: {error}"),
        },
        Refusal::Rejected(rejection, reason) => Response::Rejection {
            rejection,
            reason,
            value: command.value,
            key: command.key,
            value_type: command.value_type,
            intent: command.intent,
        },
    }
}

/// The value types that a broker accepts from clients (recorded: raw/null-valuetype).
const HANDLED: [ValueType; 22] = [
    ValueType::Job,
    ValueType::Deployment,
    ValueType::ProcessInstance,
    ValueType::Incident,
    ValueType::Message,
    ValueType::JobBatch,
    ValueType::VariableDocument,
    ValueType::ProcessInstanceCreation,
    ValueType::DecisionEvaluation,
    ValueType::ProcessInstanceModification,
    ValueType::Signal,
    ValueType::ResourceDeletion,
    ValueType::CommandDistribution,
    ValueType::ProcessInstanceBatch,
    ValueType::MessageBatch,
    ValueType::UserTask,
    ValueType::ProcessInstanceMigration,
    ValueType::CompensationSubscription,
    ValueType::MessageCorrelation,
    ValueType::User,
    ValueType::Clock,
    ValueType::Authorization,
];

fn dispatch(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    if command.value.len() > tx.config.max_record_bytes {
        // Recorded: rest/14-size-limits.
        return Ok(Outcome::Done(Response::Error {
            code: ErrorCode::MalformedRequest,
            message: "Request size is above configured maxMessageSize.".to_owned(),
        }));
    }
    let of_kind = |kind: &&CommandKind| {
        kind.value_type() == command.value_type && kind.intent() == command.intent
    };
    let Some(kind) = CommandKind::ALL.iter().find(of_kind) else {
        let is_report =
            command.value_type == ValueType::AgentInstance && tx.config.has(Behaviour::Agents);
        return if is_report { agent::report(tx, command) } else { unknown(command) };
    };
    if let Some(refusal) = overload::refuses(tx, *kind, command) {
        return Ok(Outcome::Done(refusal));
    }
    tx.cause = Some(Cause { command: *kind, caller: command.access.name.clone() });
    match authorization::check(tx, *kind, command) {
        Ok(()) => process(tx, *kind, command),
        Err(Denial::Rejected(rejection, reason)) => reject(rejection, reason),
        // The processor words the error. Without any state it can change and reveal nothing, and a
        // key of another tenant gets the same response as one that never existed.
        Err(Denial::NotFound | Denial::Unreadable(_)) => {
            let processed = on_empty_partition(tx.config, |tx| process(tx, *kind, command));
            Err(processed.err().unwrap_or_else(not_found))
        }
    }
}

fn process(tx: &mut Transaction<'_>, kind: CommandKind, command: &CommandInput) -> Processed {
    match kind {
        CommandKind::Deploy => deployment::create(tx, command),
        CommandKind::FetchResource => resource::fetch(tx, command),
        CommandKind::DeleteResource => resource::delete(tx, command),
        CommandKind::CreateProcessInstance => creation::create(tx, command),
        CommandKind::CreateProcessInstanceWithResult => creation::create_with_result(tx, command),
        CommandKind::CancelProcessInstance => cancel::cancel(tx, command),
        CommandKind::ModifyProcessInstance => modification::modify(tx, command),
        CommandKind::MigrateProcessInstance => migration::migrate(tx, command),
        CommandKind::SetVariables => variable::update(tx, command),
        CommandKind::EvaluateDecision => decision::evaluate(tx, command),
        CommandKind::ActivateJobs => job_batch::activate(tx, command),
        CommandKind::CompleteJob => job::complete(tx, command),
        CommandKind::FailJob => job::fail(tx, command),
        CommandKind::ThrowError => job::throw_error(tx, command),
        CommandKind::UpdateJobRetries => job::update_retries(tx, command),
        CommandKind::UpdateJobTimeout => job::update_timeout(tx, command),
        CommandKind::UpdateJob => job::update(tx, command),
        CommandKind::ResolveIncident => incident::resolve(tx, command),
        CommandKind::PublishMessage => message::publish(tx, command),
        CommandKind::CorrelateMessage => message::correlate(tx, command),
        CommandKind::BroadcastSignal => signal::broadcast(tx, command),
        CommandKind::AssignUserTask => user_task::assign(tx, command),
        CommandKind::ClaimUserTask => user_task::claim(tx, command),
        CommandKind::UpdateUserTask => user_task::update(tx, command),
        CommandKind::CompleteUserTask => user_task::complete(tx, command),
        CommandKind::PinClock => clock::pin(tx, command),
        CommandKind::ResetClock => clock::reset(tx, command),
        CommandKind::ActivateAdHocActivities => ad_hoc::activate(tx, command),
        CommandKind::EvaluateConditional => conditional::evaluate(tx, command),
        CommandKind::EvaluateExpression => expression::evaluate(tx, command),
        CommandKind::SuspendProcessInstance => suspension::suspend(tx, command),
        CommandKind::ResumeProcessInstance => suspension::resume(tx, command),
        CommandKind::AssignBusinessId => business_id::assign(tx, command),
        CommandKind::TriggerTimer => timer::fire(tx, command),
        // The engine has no identities, history or batch operations.
        newer => {
            let reason = format!(
                "Expected to process a command of type {}, but {} is not supported by the embedded \
                 broker",
                command.value_type,
                newer.intent_name()
            );
            reject(RejectionType::InvalidState, reason)
        }
    }
}

/// Rejects an unknown command. A JVM broker never responds to an unknown intent (command-api §5.2);
/// an error is more useful.
fn unknown(command: &CommandInput) -> Processed {
    if HANDLED.contains(&command.value_type) {
        let reason = format!(
            "Expected to process a command of type {}, but intent {} is not supported",
            command.value_type, command.intent
        );
        return reject(RejectionType::InvalidState, reason);
    }
    let handled: Vec<_> = HANDLED.iter().map(|value_type| value_type.name()).collect();
    let found = match command.value_type.to_wire() {
        255 => "NULL_VAL",
        _ => command.value_type.name(),
    };
    Ok(Outcome::Done(Response::Error {
        code: ErrorCode::UnsupportedMessage,
        message: format!(
            "Expected to handle only messages of type [{}], but received one of type '{found}'",
            handled.join(", ")
        ),
    }))
}
