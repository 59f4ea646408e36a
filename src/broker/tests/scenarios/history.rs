//! Checks that records follow the lifecycles of their entities, as Camunda documents them.

use std::collections::{BTreeMap, BTreeSet};

use beegate_bpmn::{Element, ElementKind};
use beegate_engine::{Change, ElementRef, JobStep, Record, TriggerStep};
use beegate_model::Key;

#[derive(Default)]
pub struct History {
    /// The last intent and the parent of each element instance that has not ended.
    elements: BTreeMap<Key, (&'static str, Option<Key>)>,
    /// The jobs, user tasks, timers and incidents that have not ended, with their element instances.
    open: BTreeMap<Key, Key>,
    /// Every key that was introduced.
    keys: BTreeSet<Key>,
    /// The number of tokens that Camunda counts on the flows of each scope, except at inclusive joins.
    pub tokens: BTreeMap<Key, usize>,
    /// How often each element completed (true) or was terminated, without multi-instance bodies.
    pub ended: BTreeMap<(String, bool), usize>,
}

impl History {
    pub fn follow(&mut self, record: &Record) {
        match &record.change {
            Change::ElementBegan(element) => self.began(element),
            Change::ElementStepped { element_ref, intent } => self.stepped(element_ref, intent),
            Change::ElementEnded { element_ref, completed } => self.ended(element_ref, *completed),
            Change::FlowTaken { scope, flow, key } => {
                assert!(self.keys.insert(*key), "the key of a flow is used twice");
                assert_eq!(self.elements[&scope.key].0, "ELEMENT_ACTIVATED", "the scope of a flow");
                let process = &scope.definition.process;
                let target = process.element(process.flow(*flow).target);
                if !is_inclusive_join(target) {
                    *self.tokens.entry(scope.key).or_default() += 1;
                }
            }
            Change::Job { job, step, .. } => {
                let ends = matches!(step, JobStep::Completed | JobStep::Canceled | JobStep::Caught);
                self.entity(job.key, job.element_instance, *step == JobStep::Created, ends);
            }
            Change::UserTask(step) => {
                // A migration creates a task without the first step.
                let begins = step.intent == "CREATING"
                    || (step.intent == "CREATED" && !self.keys.contains(&step.task.key));
                let ends = matches!(step.intent, "COMPLETED" | "CANCELED");
                self.entity(step.task.key, step.task.element_instance, begins, ends);
            }
            Change::Incident { incident, resolved, .. } => {
                self.entity(incident.key, incident.element_instance, !resolved, *resolved);
            }
            Change::Trigger(step) => {
                if let TriggerStep::Timer { intent, timer, process_instance: Some(_), .. } = &**step
                {
                    let ends = matches!(*intent, "TRIGGERED" | "CANCELED");
                    self.entity(timer.key, timer.owner, *intent == "CREATED", ends);
                }
            }
            _ => {}
        }
    }

    fn began(&mut self, element: &ElementRef) {
        let id = element.element_id();
        let parent = parent(element);
        assert!(self.keys.insert(element.key), "the key of {id} is used twice");
        if let Some(parent) = parent {
            assert_eq!(self.elements[&parent].0, "ELEMENT_ACTIVATED", "the parent of {id}");
            let taken = Self::tokens_taken_by(element);
            let tokens = self.tokens.entry(parent).or_default();
            *tokens = tokens.saturating_sub(taken);
        }
        self.elements.insert(element.key, ("ELEMENT_ACTIVATING", parent));
    }

    /// How many tokens Camunda subtracts when an element is activated, by a flow or by a modification.
    fn tokens_taken_by(instance: &ElementRef) -> usize {
        let process = &instance.definition.process;
        let element = instance.element();
        let follows_event_gateway = element.incoming.iter().any(|flow| {
            let source = process.element(process.flow(*flow).source);
            matches!(source.kind, ElementKind::EventBasedGateway)
        });
        match element.kind {
            ElementKind::ParallelGateway => element.incoming.len(),
            _ if is_inclusive_join(element) => 0,
            ElementKind::EventSubProcess => {
                let is_own = |it: &&Element| it.flow_scope == Some(instance.element);
                let mut starts = process.elements.iter().filter(is_own);
                let start = starts.find(|it| matches!(it.kind, ElementKind::StartEvent(_)));
                if start.is_some_and(Element::interrupts) { usize::MAX } else { 0 }
            }
            _ if follows_event_gateway => 0,
            _ => element.incoming.len().min(1),
        }
    }

    fn stepped(&mut self, element: &ElementRef, intent: &'static str) {
        let (last, _) = self.elements.get_mut(&element.key).expect("it has begun");
        let is_valid = match intent {
            "ELEMENT_ACTIVATED" => *last == "ELEMENT_ACTIVATING",
            "ELEMENT_COMPLETING" => *last == "ELEMENT_ACTIVATED",
            _ => *last != "ELEMENT_TERMINATING",
        };
        assert!(is_valid, "{}: {intent} after {last}", element.element_id());
        *last = intent;
    }

    fn ended(&mut self, element: &ElementRef, completed: bool) {
        let id = element.element_id();
        let (last, _) = self.elements.remove(&element.key).expect("it has begun");
        let expected = if completed { "ELEMENT_COMPLETING" } else { "ELEMENT_TERMINATING" };
        assert_eq!(last, expected, "before the end of {id}");
        let has_child = self.elements.values().any(|(_, parent)| *parent == Some(element.key));
        assert!(!has_child, "{id} ends before its children");
        assert!(
            self.open.values().all(|owner| *owner != element.key),
            "{id} leaves something open"
        );
        if !element.is_body {
            *self.ended.entry((id, completed)).or_default() += 1;
        }
    }

    fn entity(&mut self, key: Key, owner: Key, begins: bool, ends: bool) {
        if begins {
            assert!(self.keys.insert(key), "{key} is created twice");
            self.open.insert(key, owner);
        }
        assert!(self.open.contains_key(&key), "a record of {key} outside its lifetime");
        if ends {
            self.open.remove(&key);
        }
    }
}

/// The scope of an element instance, or the call activity of a process instance.
pub fn parent(element: &ElementRef) -> Option<Key> {
    element.scope.or(element.caller.map(|(call, _)| call))
}

/// A token that waits there never keeps a scope active by itself.
fn is_inclusive_join(element: &Element) -> bool {
    matches!(element.kind, ElementKind::InclusiveGateway(_)) && element.incoming.len() > 1
}
