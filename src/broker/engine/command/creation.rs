//! Starting process instances.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::outcome::{Outcome, Processed, Refusal, check_size, reject};
use super::{business_id, dry_run};
use crate::api::{CommandInput, Response};
use crate::element::{self, Launch, NotActivatable};
use crate::execution::notes;
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Entries, Event, Labels, entries};
use beegate_bpmn::ElementIndex;
use beegate_model::intent::process_instance_creation;
use beegate_model::{Behaviour, Key, RejectionType, ValueType};
use beegate_wire::record::{
    CreationInstructions, CreationLabels, CreationVersionTag, Document,
    ProcessInstanceCreationRecord, Record, RuntimeInstruction, StartInstruction,
};

/// Maximum number of different tags of a process instance.
const TAGS_MAX: usize = 10;
/// Maximum length of a tag.
const TAG_CHARS_MAX: usize = 100;
/// The exported record of a creation.
const CREATED: (ValueType, &str) = (ValueType::ProcessInstanceCreation, "CREATED");

/// A validated creation command.
struct Creation {
    record: ProcessInstanceCreationRecord,
    definition: Arc<Definition>,
    launch: Launch,
    variables: Entries,
}

/// PROCESS_INSTANCE_CREATION CREATE.
pub fn create(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let Creation { mut record, definition, launch, variables } = validate(tx, command)?;
    let names = launch.names.clone();
    let process_instance = element::start_process(tx, &definition, variables, launch);
    note_creation(tx, process_instance, &record);
    record.process_instance_key = process_instance.0;
    definition.process_id().clone_into(&mut record.bpmn_process_id);
    record.process_definition_key = definition.key.0;
    record.version = definition.version;
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    Ok(Outcome::Done(Response::Event {
        key,
        value_type: ValueType::ProcessInstanceCreation,
        intent: process_instance_creation::CREATED,
        value: element::labelled_process(&record, names.as_deref()),
    }))
}

/// PROCESS_INSTANCE_CREATION CREATE_WITH_AWAITING_RESULT: responds when the instance ends.
pub fn create_with_result(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let Creation { record, definition, launch, variables } = validate(tx, command)?;
    let process_instance = element::start_process(tx, &definition, variables, launch);
    note_creation(tx, process_instance, &record);
    tx.emit(Event::ResultAwaited {
        process_instance,
        request: command.request,
        fetch_variables: record.fetch_variables,
    });
    Ok(Outcome::Held)
}

fn note_creation(tx: &mut Transaction<'_>, key: Key, record: &ProcessInstanceCreationRecord) {
    let omits_variables = tx.config.has(Behaviour::CreationOmitsVariables);
    notes::command(tx, CREATED, key, || {
        let mut record = record.clone();
        if omits_variables {
            record.variables = Document::empty();
        }
        record.to_bytes()
    });
}

fn validate(tx: &Transaction<'_>, command: &CommandInput) -> Result<Creation, Refusal> {
    let record = ProcessInstanceCreationRecord::from_bytes(&command.value)?;
    let variables = entries(&record.variables)?;
    let CreationVersionTag { version_tag } = CreationVersionTag::from_bytes(&command.value)?;
    check_version_tag(&record, &version_tag)?;
    let definition = find(tx, &record, &version_tag)?.clone();
    let starts = starts(&definition, &record)?;
    let ends_after = ends_after(&definition, command)?;
    check_size(tx, &record.variables)?;
    let CreationLabels { mut tags, business_id } = CreationLabels::from_bytes(&command.value)?;
    // A repeated tag counts once, as in a JVM broker.
    let mut seen = BTreeSet::new();
    tags.retain(|tag| seen.insert(tag.clone()));
    check_tags(&tags)?;
    business_id::check_new(tx, &definition, &business_id)?;
    let names = Labels::new(tags, business_id);
    if !record.start_instructions.is_empty() {
        let entered = starts.iter().flat_map(|start| element::scopes(&definition.process, *start));
        let entered = entered.collect();
        dry_run::check_subscriptions(tx, &definition, names.clone(), variables.clone(), &entered)?;
    }
    let launch = Launch { starts, ends_after, names };
    Ok(Creation { record, definition, launch, variables })
}

/// A version tag excludes the other ways to choose a version.
fn check_version_tag(record: &ProcessInstanceCreationRecord, tag: &str) -> Result<(), Refusal> {
    let (other, value) = if tag.is_empty() {
        return Ok(());
    } else if record.process_definition_key > 0 {
        ("process definition key", format!("key '{}'", record.process_definition_key))
    } else if record.version >= 0 {
        ("version", format!("version '{}'", record.version))
    } else {
        return Ok(());
    };
    let reason = format!(
        "Expected to create process instance by either {other} or version tag, but both were \
         provided: {value}, version tag '{tag}'"
    );
    reject(RejectionType::InvalidArgument, reason)
}

/// Rejects tags with the rules and the messages of a JVM broker.
fn check_tags(tags: &[String]) -> Result<(), Refusal> {
    let is_valid = |tag: &str| {
        tag.len() <= TAG_CHARS_MAX
            && tag.starts_with(|c: char| c.is_ascii_alphabetic())
            && tag.chars().all(|c| c.is_ascii_alphanumeric() || "_-:.".contains(c))
    };
    let invalid = Vec::from_iter(tags.iter().map(String::as_str).filter(|tag| !is_valid(tag)));
    let problem = if tags.len() > TAGS_MAX {
        format!("the number of tags exceeds the limit of {TAGS_MAX}.")
    } else if !invalid.is_empty() {
        format!(
            "the tags '{}' are invalid. Tag must start with a letter (a-z, A-Z), followed by \
             alphanumerics, underscores, minuses, colons, or periods. It must not be blank and \
             must be {TAG_CHARS_MAX} characters or less.",
            invalid.join("', '")
        )
    } else {
        return Ok(());
    };
    let reason = format!("Expected to create instance of process with tags, but {problem}");
    reject(RejectionType::InvalidArgument, reason)
}

/// The elements after which the instance is terminated.
fn ends_after(
    definition: &Definition,
    command: &CommandInput,
) -> Result<Vec<ElementIndex>, Refusal> {
    let CreationInstructions { runtime_instructions } =
        CreationInstructions::from_bytes(&command.value)?;
    let element = |instruction: RuntimeInstruction| {
        let id = instruction.after_element_id;
        definition.process.find(&id).map_or_else(
            || {
                let reason = format!(
                    "Expected to create instance of process with runtime instructions but no \
                     element found with id '{id}' in process definition '{}'.",
                    definition.process_id()
                );
                reject(RejectionType::InvalidArgument, reason)
            },
            Ok,
        )
    };
    runtime_instructions.into_iter().map(element).collect()
}

/// The definition that a creation names.
pub fn find<'a>(
    tx: &'a Transaction<'_>,
    record: &ProcessInstanceCreationRecord,
    tag: &str,
) -> Result<&'a Arc<Definition>, Refusal> {
    let definitions = &tx.state.definitions;
    let tenant = &record.tenant_id;
    let id = &record.bpmn_process_id;
    let version = record.version;
    let found = if !tag.is_empty() {
        definitions.tagged(tenant, id, tag)
    } else if !id.is_empty() && version < 0 {
        definitions.latest(tenant, id)
    } else if !id.is_empty() {
        definitions.version(tenant, id, version)
    } else if record.process_definition_key >= 0 {
        definitions.get(Key(record.process_definition_key), tenant)
    } else {
        let reason = "Expected at least a bpmnProcessId or a key greater than -1, but none given";
        return reject(RejectionType::InvalidArgument, reason);
    };
    let is_requested = |definition: &&Arc<Definition>| {
        let has_tag = definition.process.version_tag.as_deref() == Some(tag);
        let is_named = match id.as_str() {
            "" => definition.key.0 == record.process_definition_key,
            id => definition.process_id() == id && (has_tag || definition.version == version),
        };
        is_named && *definition.tenant == **tenant
    };
    let missing = || {
        if let Some(draining) = tx.state.draining().find(is_requested) {
            let reason = format!(
                "Expected to create instance of process with ID '{}' and version {} (key {}), but \
                 it is being deleted",
                draining.process_id(),
                draining.version,
                draining.key
            );
            return reject(RejectionType::InvalidState, reason);
        }
        let requested = if id.is_empty() {
            format!("key '{}'", record.process_definition_key)
        } else if !tag.is_empty() {
            format!("process ID '{id}' and version tag '{tag}'")
        } else if version < 0 {
            format!("process ID '{id}'")
        } else {
            format!("process ID '{id}' and version '{version}'")
        };
        let reason =
            format!("Expected to find process definition with {requested}, but none found");
        reject(RejectionType::NotFound, reason)
    };
    found.map_or_else(missing, Ok)
}

/// The elements to start at: those of the start instructions, or else the none start event.
fn starts(
    definition: &Definition,
    record: &ProcessInstanceCreationRecord,
) -> Result<Vec<ElementIndex>, Refusal> {
    let process = &definition.process;
    if record.start_instructions.is_empty() {
        return match process.none_start(ElementIndex::PROCESS) {
            Some(start) => Ok(vec![start]),
            None => reject(
                RejectionType::InvalidState,
                "Expected to create instance of process with none start event, but there is no \
                 such event",
            ),
        };
    }
    let start = |instruction: &StartInstruction| {
        let id = &instruction.element_id;
        let problem = match element::activatable(process, id) {
            Ok(element) => {
                let is_repeated = |scope| process.element(scope).multi_instance.is_some();
                if !element::scopes(process, element).any(is_repeated) {
                    return Ok(element);
                }
                format!(
                    "the element with id '{id}' is inside a multi-instance subprocess. The creation \
                     of elements inside a multi-instance subprocess is not supported"
                )
            }
            Err(NotActivatable::Unknown) => format!("no element found with id '{id}'"),
            Err(NotActivatable::Type(name)) => {
                format!("the element with id '{id}' targets unsupported element type '{name}'")
            }
            Err(NotActivatable::AfterEventGateway) => {
                format!(
                    "the element with id '{id}' belongs to an event-based gateway. The creation of \
                     elements belonging to an event-based gateway is not supported"
                )
            }
        };
        let reason = format!(
            "Expected to create instance of process with start instructions but {problem}."
        );
        reject(RejectionType::InvalidArgument, reason)
    };
    record.start_instructions.iter().map(start).collect()
}
