//! Direct activation of an element, for start instructions and modifications.
//!
//! Enclosing sub-processes are activated too if they have no instance yet, without their start
//! events and input mappings.

use super::context::{Context, Failure};
use super::{ad_hoc, lifecycle, subscriptions};
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Entries, Event, Part, Phase, State};
use crate::variables::scope;
use beegate_bpmn::{ElementIndex, ElementKind, Process};
use beegate_model::Key;

/// The reason why an element cannot be activated directly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotActivatable {
    /// The process has nothing with this id.
    Unknown,
    /// It has this type.
    Type(&'static str),
    /// It is an event of an event-based gateway.
    AfterEventGateway,
}

/// The element with this id, if it can be activated directly.
///
/// # Errors
/// The reason why it cannot.
pub fn activatable(process: &Process, id: &str) -> Result<ElementIndex, NotActivatable> {
    let Some(index) = process.find(id) else {
        return Err(if process.find_flow(id).is_some() {
            NotActivatable::Type("SEQUENCE_FLOW")
        } else {
            NotActivatable::Unknown
        });
    };
    let element = process.element(index);
    let after_event_gateway = element.incoming.iter().any(|flow| {
        matches!(process.element(process.flow(*flow).source).kind, ElementKind::EventBasedGateway)
    });
    match &element.kind {
        ElementKind::Process | ElementKind::StartEvent(_) | ElementKind::BoundaryEvent(_) => {
            Err(NotActivatable::Type(element.bpmn_element_type()))
        }
        _ if after_event_gateway => Err(NotActivatable::AfterEventGateway),
        _ => Ok(index),
    }
}

/// The enclosing scopes of an element, innermost first, ending with the process.
pub fn scopes(process: &Process, index: ElementIndex) -> impl Iterator<Item = ElementIndex> + '_ {
    std::iter::successors(process.element(index).flow_scope, |scope| {
        process.element(*scope).flow_scope
    })
}

/// A level of the scope hierarchy above an element.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Level {
    /// The process, a sub-process, or the body of a multi-instance sub-process.
    Whole(ElementIndex),
    /// An inner instance of a multi-instance sub-process.
    Iteration(ElementIndex),
    /// An inner instance of an ad-hoc sub-process.
    Flow(ElementIndex),
}

impl Level {
    const fn element(self) -> ElementIndex {
        let (Self::Whole(element) | Self::Iteration(element) | Self::Flow(element)) = self;
        element
    }

    fn of(instance: &ElementInstance) -> Self {
        match instance.part {
            Part::Whole | Part::Body => Self::Whole(instance.element),
            Part::Iteration(_) => Self::Iteration(instance.element),
            Part::Flow(_) => Self::Flow(instance.element),
        }
    }
}

/// The levels above an element, innermost first.
fn levels(process: &Process, element: ElementIndex) -> Vec<Level> {
    let mut levels = Vec::new();
    let mut child = element;
    for scope in scopes(process, element) {
        if matches!(process.element(scope).kind, ElementKind::AdHocSubProcess(_))
            && !matches!(process.element(child).kind, ElementKind::EventSubProcess)
        {
            levels.push(Level::Flow(scope));
        }
        if process.element(scope).multi_instance.is_some() {
            levels.push(Level::Iteration(scope));
        }
        levels.push(Level::Whole(scope));
        child = scope;
    }
    levels
}

/// The scope in which an element will be activated.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// The innermost existing scope.
    pub scope: Key,
    /// The scopes that must be activated inside it, innermost first.
    missing: Vec<Level>,
}

impl Target {
    /// The sub-processes that get new instances.
    pub fn entered(&self) -> impl Iterator<Item = ElementIndex> {
        let sub_processes = self.missing.iter().filter(|level| matches!(level, Level::Whole(_)));
        sub_processes.map(|level| level.element())
    }
}

/// The reason why an element has no scope to be activated in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreachable {
    /// This scope has more than one active instance.
    Ambiguous(ElementIndex),
    /// It would need a new inner instance of this multi-instance sub-process.
    MultiInstance(ElementIndex),
    /// The ancestor does not enclose it.
    NoAncestor,
}

/// Finds the scope for an element. Existing scopes are reused, except below an `ancestor`.
///
/// # Errors
/// The reason why there is none.
pub fn target_scope(
    state: &State,
    process_instance: Key,
    ancestor: Option<Key>,
    element: ElementIndex,
) -> Result<Target, Unreachable> {
    let mut scope = ancestor.unwrap_or(process_instance);
    let root = state.elements.get(scope).ok_or(Unreachable::NoAncestor)?;
    let mut missing = levels(&root.definition.process, element);
    let depth = missing.iter().position(|level| *level == Level::of(root));
    missing.truncate(depth.ok_or(Unreachable::NoAncestor)?);
    while let (None, Some(next)) = (ancestor, missing.last().copied()) {
        let is_next = |key: &Key| {
            let found = state.elements.get(*key);
            found.is_some_and(|found| Level::of(found) == next && found.phase == Phase::Active)
        };
        let mut found = flow_children(state, scope).filter(is_next);
        match (found.next(), found.next()) {
            (Some(only), None) => {
                scope = only;
                missing.pop();
            }
            (None, _) => break,
            (Some(_), Some(_)) => return Err(Unreachable::Ambiguous(next.element())),
        }
    }
    for level in missing.iter().rev() {
        if let Level::Iteration(repeated) = level {
            return Err(Unreachable::MultiInstance(*repeated));
        }
    }
    Ok(Target { scope, missing })
}

/// The children of a scope, and the compensation handlers that run inside its throw events.
fn flow_children(state: &State, scope: Key) -> impl Iterator<Item = Key> {
    let children = state.elements.children(scope);
    let throw_events = children.iter().filter(|child| state.flow_scope(**child) == scope);
    let handlers = Vec::from_iter(throw_events.flat_map(|event| state.elements.children(*event)));
    children.into_iter().chain(handlers)
}

/// Creates an element instance after setting `variables`, which are keyed by the element of their
/// scope. The caller prepares it.
pub fn begin(
    tx: &mut Transaction<'_>,
    target_scope: Target,
    element: ElementIndex,
    mut variables: Vec<(ElementIndex, Entries)>,
) -> Option<Key> {
    let Target { mut scope, missing } = target_scope;
    let mut take = |target: ElementIndex| -> Entries {
        let of_target = variables.iter_mut().filter(|(scope, _)| *scope == target);
        of_target.flat_map(|(_, entries)| std::mem::take(entries)).collect()
    };
    // Variables come first: the subscriptions of new scopes may need them.
    let existing = tx.state.elements.enclosing(scope).filter_map(|key| tx.state.elements.get(key));
    let named = existing.filter(|found| !matches!(found.part, Part::Flow(_)));
    for (key, target) in named.map(|found| (found.key, found.element)).collect::<Vec<_>>() {
        scope::set_local(tx, key, take(target));
    }
    for level in missing.into_iter().rev() {
        let entered = match level {
            Level::Flow(_) => ad_hoc::begin_inner(tx, scope, Vec::new(), Entries::new()),
            Level::Whole(next) | Level::Iteration(next) => enter(tx, next, scope, take(next)),
        };
        scope = entered?;
    }
    let instance = Box::new(ElementInstance::inside(tx.state.elements.get(scope)?, element));
    Some(lifecycle::create(tx, instance, Vec::new(), take(element)))
}

/// Activates a sub-process without starting anything in it.
fn enter(
    tx: &mut Transaction<'_>,
    element: ElementIndex,
    scope: Key,
    variables: Entries,
) -> Option<Key> {
    let instance = Box::new(ElementInstance::inside(tx.state.elements.get(scope)?, element));
    let key = lifecycle::create(tx, instance, Vec::new(), variables);
    let context = Context::of(tx.state.elements.get(key)?);
    subscribe_entered(tx, key);
    tx.emit(Event::ElementActivated { key });
    if let ElementKind::AdHocSubProcess(model) = &context.element().kind {
        ad_hoc::describe_elements(tx, key, model);
        ad_hoc::open(tx, key, model);
    }
    Some(key)
}

/// Subscribes a sub-process that was entered directly. A failure raises an incident.
pub fn subscribe_entered(tx: &mut Transaction<'_>, key: Key) {
    let Some(context) = tx.state.elements.get(key).map(Context::of) else { return };
    // The other active elements with such an incident are user tasks, which are subscribed.
    if !matches!(context.element().kind, ElementKind::UserTask(_))
        && let Err(Failure { kind, message }) = subscriptions::subscribe(tx, &context)
    {
        incident::raise(tx, key, kind, message, None);
    }
}

/// Evaluates the events of a scope with the variables of a process instance.
///
/// # Errors
/// The reason why it could not subscribe to them.
pub fn check_events(
    tx: &Transaction<'_>,
    process_instance: &ElementInstance,
    scope: ElementIndex,
) -> Result<(), Failure> {
    let context = Context { index: scope, ..Context::of(process_instance) };
    subscriptions::evaluate(tx, &context, |_| true).map(drop)
}
