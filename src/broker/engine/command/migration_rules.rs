//! The limitations of process instance migration.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::element;
use crate::state::{Definition, ElementInstance, MigrationPlan, Part, Phase, State, Step};
use beegate_bpmn::{Element, ElementIndex, ElementKind, FlowIndex};
use beegate_model::RejectionType::{self, InvalidArgument, InvalidState};
use beegate_model::{Behaviour, Release};

/// A violated limitation: the type of the rejection, and the end of its sentence.
type Checked = Result<(), (RejectionType, String)>;

/// A migration plan to check.
pub struct Rules<'a> {
    /// The state before the migration.
    pub state: &'a State,
    /// The target definition.
    pub target: &'a Arc<Definition>,
    /// The mapping from source to target elements.
    pub plan: &'a MigrationPlan,
    /// The chosen release.
    pub release: Release,
}

impl Rules<'_> {
    /// Checks that an element instance can be migrated, with its catch events and waiting tokens.
    pub fn check(&self, instance: &ElementInstance) -> Checked {
        let source = instance.definition.process.element(instance.element);
        is_supported(instance, source).map_err(|problem| (InvalidState, problem))?;
        let Some(index) = self.plan.elements.get(&instance.element).copied() else {
            let problem = format!(
                "no mapping instruction defined for active element with id '{}'. Elements cannot \
                 be migrated without a mapping.",
                source.id
            );
            return Err((InvalidState, problem));
        };
        let mapped = self.target.process.element(index);
        same_type(source, mapped).map_err(|problem| (InvalidState, problem))?;
        same_settings(source, mapped).map_err(|problem| (InvalidState, problem))?;
        self.release_allows(source, mapped)?;
        let scope = instance.scope.and_then(|scope| self.state.elements.get(scope));
        // An inner instance has the element of its parent.
        if let Some(scope) = scope.filter(|scope| scope.element != instance.element) {
            self.same_scope(scope.element, source, mapped)?;
        }
        self.catch_events(instance, index)?;
        self.is_waiting(instance)?;
        instance.tokens.keys().try_for_each(|flow| self.token(instance, *flow))
    }

    fn release_allows(&self, source: &Element, mapped: &Element) -> Checked {
        match (&source.kind, &mapped.kind) {
            (ElementKind::AdHocSubProcess(_), _) => {
                self.requires(Behaviour::AdHocMigration, source, "8.9")
            }
            (ElementKind::UserTask(old), ElementKind::UserTask(new))
                if old.native != new.native =>
            {
                self.requires(Behaviour::UserTaskConversion, source, "8.9")
            }
            _ => Ok(()),
        }
    }

    fn requires(&self, behaviour: Behaviour, element: &Element, since: &str) -> Checked {
        if behaviour.applies(self.release) {
            return Ok(());
        }
        Err((InvalidState, format!("this migration of '{}' needs Camunda {since}.", element.id)))
    }

    fn same_scope(&self, scope: ElementIndex, source: &Element, mapped: &Element) -> Checked {
        let expected = self.plan.elements.get(&scope).copied();
        if expected == mapped.flow_scope {
            return Ok(());
        }
        let [expected, actual] = [expected, mapped.flow_scope]
            .map(|scope| scope.map_or("", |scope| &self.target.process.element(scope).id));
        let problem = format!(
            "the flow scope of active element with id '{}' is changed. The flow scope of the active \
             element is expected to be '{expected}' but was '{actual}'. The flow scope of an element \
             cannot be changed during migration yet.",
            source.id
        );
        Err((InvalidState, problem))
    }

    /// Mapped catch events must stay with their element, stay separate and keep their type.
    fn catch_events(&self, instance: &ElementInstance, index: ElementIndex) -> Checked {
        let from = &instance.definition.process;
        let to = &self.target.process;
        let id = &from.element(instance.element).id;
        let attached = element::catch_events(instance, self.target, index);
        let mut sources = BTreeMap::new();
        for event in element::catch_events(instance, &instance.definition, instance.element) {
            let Some(mapped) = self.plan.elements.get(&event) else { continue };
            let old = from.element(event);
            let new = to.element(*mapped);
            let problem = if !attached.contains(mapped) {
                "These mappings detach the catch event from the element in the target process. \
                 Catch events must stay attached to the same element instance."
                    .to_owned()
            } else if let Some(other) = sources.insert(mapped, &old.id) {
                format!(
                    "There are multiple mapping instructions that target this catch event: \
                     '{other}', '{}'. Catch events cannot be merged by process instance migration.",
                    old.id
                )
            } else if old.bpmn_event_type() != new.bpmn_event_type() {
                format!(
                    "These catch events have different event types: '{}' and '{}'. The event type \
                     of a catch event cannot be changed by process instance migration.",
                    old.bpmn_event_type(),
                    new.bpmn_event_type()
                )
            } else {
                continue;
            };
            let problem = format!(
                "active element with id '{id}' has a catch event with id '{}' that is mapped to a \
                 catch event with id '{}'. {problem}",
                old.id, new.id
            );
            return Err((InvalidState, problem));
        }
        Ok(())
    }

    /// An instance must not be triggering an event or activating an element: both refer to elements
    /// of the source.
    fn is_waiting(&self, instance: &ElementInstance) -> Checked {
        let is_moving = |step: &Step| match step {
            Step::Activate { scope, .. } | Step::Join { scope, .. } => *scope == instance.key,
            Step::CheckCondition { wait } => wait.owner == instance.key,
            _ => false,
        };
        if instance.phase == Phase::Terminating
            || instance.interruption.is_some()
            || self.state.postponed.iter().chain(&self.state.throttled).any(is_moving)
        {
            let problem = "a concurrent command was executed on the process instance. Please retry \
                           the migration.";
            return Err((InvalidState, problem.to_owned()));
        }
        Ok(())
    }

    /// A token at a joining gateway needs a mapping for the gateway and for its flow.
    fn token(&self, scope: &ElementInstance, index: FlowIndex) -> Checked {
        let from = &scope.definition.process;
        let to = &self.target.process;
        let flow = from.flow(index);
        let flows = &self.plan.flows;
        let gateway = from.element(flow.target);
        let Some(mapped) = self.plan.elements.get(&flow.target).map(|it| to.element(*it)) else {
            let problem = format!(
                "gateway '{}' has at least one incoming sequence flow taken. Joining gateways with \
                 at least one incoming sequence flow taken must be mapped to a gateway of the same \
                 type in the target process definition.",
                gateway.id
            );
            return Err((InvalidArgument, problem));
        };
        same_type(gateway, mapped).map_err(|problem| (InvalidArgument, problem))?;
        self.requires(Behaviour::JoinMigration, gateway, "8.8")?;
        self.same_scope(scope.element, gateway, mapped)?;
        let is_merged = |target| {
            scope.tokens.keys().any(|other| *other != index && flows.get(other) == Some(target))
        };
        let problem = match flows.get(&index) {
            _ if mapped.incoming.len() < gateway.incoming.len() => format!(
                "target gateway with id '{}' has less incoming sequence flows than the source \
                 gateway with id '{}'. Target gateway must have at least the same number of \
                 incoming sequence flows as the source gateway.",
                mapped.id, gateway.id
            ),
            None => format!(
                "no mapping instruction defined for taken sequence flow with id '{}'. Taken \
                 sequence flows cannot be migrated without a mapping.",
                flow.id
            ),
            Some(target) if !mapped.incoming.contains(target) => format!(
                "gateway with id '{}' has a taken incoming sequence flow mismatch. Taken sequence \
                 flow with id '{}' must connect to the mapped target gateway with id '{}' in the \
                 target process definition.",
                gateway.id, flow.id, mapped.id
            ),
            Some(target) if is_merged(target) => format!(
                "several taken sequence flows are mapped to the same target sequence flow '{}'.",
                to.flow(*target).id
            ),
            Some(_) => return Ok(()),
        };
        Err((InvalidArgument, problem))
    }
}

/// Not every type of element can be migrated while it is active.
fn is_supported(instance: &ElementInstance, element: &Element) -> Result<(), String> {
    let is_unsupported = matches!(
        element.kind,
        ElementKind::StartEvent(_)
            | ElementKind::EndEvent(_)
            | ElementKind::IntermediateThrowEvent(_)
            | ElementKind::BoundaryEvent(_)
            | ElementKind::PassTask(_)
    );
    if !is_unsupported || instance.part == Part::Body {
        return Ok(());
    }
    Err(format!(
        "active element with id '{}' has an unsupported type. The migration of a {} is not \
         supported.",
        element.id,
        element.bpmn_element_type()
    ))
}

fn same_type(source: &Element, target: &Element) -> Result<(), String> {
    let outer = |element: &Element| match element.multi_instance {
        Some(_) => "MULTI_INSTANCE_BODY",
        None => element.bpmn_element_type(),
    };
    let types = [
        (outer(source), outer(target)),
        (source.bpmn_element_type(), target.bpmn_element_type()),
        (source.bpmn_event_type(), target.bpmn_event_type()),
    ];
    let Some((old, new)) = types.into_iter().find(|(old, new)| old != new) else { return Ok(()) };
    Err(format!(
        "active element with id '{}' and type '{old}' is mapped to an element with id '{}' and \
         different type '{new}'. Elements must be mapped to elements of the same type.",
        source.id, target.id
    ))
}

fn same_settings(source: &Element, target: &Element) -> Result<(), String> {
    if let (ElementKind::UserTask(old), ElementKind::UserTask(new)) = (&source.kind, &target.kind)
        && old.native
        && !new.native
    {
        return Err(format!(
            "active user task with id '{}' and implementation 'zeebe user task' is mapped to an \
             user task with id '{}' and different implementation 'job worker'. Elements must be \
             mapped to elements of the same implementation.",
            source.id, target.id
        ));
    }
    let is_sequential = |element: &Element| element.multi_instance.as_ref().map(|it| it.sequential);
    if is_sequential(source) != is_sequential(target) {
        return Err(format!(
            "active element with id '{}' has a different loop characteristics than the target \
             element with id '{}'. Both elements must have either sequential or parallel loop \
             characteristics.",
            source.id, target.id
        ));
    }
    Ok(())
}
