//! Element instances and their scopes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use super::running::Running;
use super::variables::Entries;
use beegate_bpmn::{Element, ElementIndex, ElementKind, FlowIndex};
use beegate_model::Key;

/// The lifecycle phase of an element instance. See `LIFECYCLE.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Its inputs are being prepared. An incident may block it here.
    Activating,
    /// It does its work or waits.
    Active,
    /// Its work is done and its outputs are being applied. An incident may block it here.
    Completing,
    /// It is being terminated and waits for its children.
    Terminating,
}

/// Which part of an activity an element instance is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// An ordinary instance of the element.
    Whole,
    /// The body of a multi-instance activity, which contains the inner instances.
    Body,
    /// An inner instance, with its zero-based index.
    Iteration(usize),
    /// The scope of one activated element of an ad-hoc sub-process, with its zero-based index.
    Flow(usize),
}

impl Part {
    /// The boundary events attached to this part. Those of a multi-instance activity belong to its
    /// body.
    pub fn boundary_events(self, activity: &Element) -> &[ElementIndex] {
        match self {
            Self::Whole | Self::Body => &activity.boundary_events,
            Self::Iteration(_) | Self::Flow(_) => &[],
        }
    }

    /// The event sub-processes that are subscribed inside this part of a scope.
    pub fn event_sub_processes(self, scope: &Element) -> &[ElementIndex] {
        match self {
            Self::Whole | Self::Iteration(_) => &scope.event_sub_processes,
            Self::Body | Self::Flow(_) => &[],
        }
    }
}

/// A triggered event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Occurrence {
    /// The event: a boundary event, a start event, or one that follows an event-based gateway.
    pub event: ElementIndex,
    /// Its variables.
    #[serde(with = "super::stored_values")]
    pub variables: Entries,
}

/// The entry point of a scope.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Entry {
    /// At its none start event.
    #[default]
    Start,
    /// At these elements.
    Elements(Vec<ElementIndex>),
    /// At a triggered start event.
    Event(Box<Occurrence>),
}

/// One execution of an element.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ElementInstance {
    /// Its key; the key of a process instance is the key of the process element's instance.
    pub key: Key,
    /// The element's index in the process.
    pub element: ElementIndex,
    /// The process.
    #[serde(with = "super::stored_definition::by_key")]
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// The containing sub-process or process; none for the process itself.
    pub scope: Option<Key>,
    /// Its lifecycle phase.
    pub phase: Phase,
    /// Which part of its activity it is.
    pub part: Part,
    /// For a called process: the call activity that started it.
    pub caller: Option<Key>,
    /// For a process: its call depth.
    pub depth: usize,
    /// The number of completed listeners in the current phase.
    pub listeners_done: usize,
    /// The number of children. The called process is a child of its call activity.
    pub children: usize,
    /// The number of children per element.
    pub running: Running,
    /// The tokens on each flow inside it whose target is not activated yet. At a joining gateway
    /// they may wait for a long time.
    pub tokens: BTreeMap<FlowIndex, usize>,
    /// Its job.
    pub job: Option<Key>,
    /// The event to activate once it has terminated or, in an active scope, once all children have.
    pub interruption: Option<Box<Occurrence>>,
    /// Whether an event sub-process or a terminate end event interrupted this scope. No other
    /// element is activated then.
    pub interrupted: bool,
    /// For a scope: its entry point, until it is activated.
    pub entry: Entry,
    /// For a process instance: the number of its element instances, including itself.
    pub size: usize,
    /// For a process instance: the elements that are held because it is too large.
    pub held: Vec<Key>,
    /// Whether it is an event that was activated by its trigger. The trigger's variables are local
    /// to it.
    pub triggered: bool,
    /// For a process instance: the elements after which it is terminated.
    pub ends_after: Box<[ElementIndex]>,
    /// For a process instance: its tags and business id, if any.
    pub names: Option<Box<Labels>>,
    /// How many of the tokens at its parallel joins do not keep it from ending. Camunda counts one
    /// token less for each element that a modification activates, but the join can still use it.
    /// It is a byte, so that it adds nothing to the size of this type.
    #[serde(default)]
    pub excused_tokens: u8,
}

/// The tags and business id of a process instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Labels {
    /// Its tags.
    pub tags: Vec<String>,
    /// Its business id.
    pub business_id: String,
    /// For a business id that was assigned later: the first key after that.
    #[serde(default)]
    pub business_id_since: Option<Key>,
}

impl Labels {
    /// Those of a new process instance; `None` if both are empty.
    pub fn new(tags: Vec<String>, business_id: String) -> Option<Box<Self>> {
        let is_empty = tags.is_empty() && business_id.is_empty();
        (!is_empty).then(|| Box::new(Self { tags, business_id, business_id_since: None }))
    }

    /// The business id of the job or user task with this key. An assignment is not retroactive.
    pub fn business_id_of(&self, key: Key) -> &str {
        if self.business_id_since.is_none_or(|since| since <= key) { &self.business_id } else { "" }
    }
}

impl ElementInstance {
    /// The element that an activating inner instance of an ad-hoc sub-process begins with.
    pub fn first_element(&self) -> Option<ElementIndex> {
        match (self.part, &self.entry) {
            (Part::Flow(_), Entry::Elements(elements)) => elements.first().copied(),
            _ => None,
        }
    }

    /// A new process instance.
    pub fn process(key: Key, definition: Arc<Definition>) -> Self {
        Self {
            key,
            element: ElementIndex::PROCESS,
            definition,
            process_instance: key,
            scope: None,
            phase: Phase::Activating,
            part: Part::Whole,
            caller: None,
            depth: 1,
            listeners_done: 0,
            children: 0,
            running: Running::default(),
            size: 1,
            held: Vec::new(),
            tokens: BTreeMap::new(),
            job: None,
            interruption: None,
            interrupted: false,
            entry: Entry::Start,
            triggered: false,
            ends_after: Box::default(),
            names: None,
            excused_tokens: 0,
        }
    }

    /// Its parent: its scope, or the call activity that started it.
    pub fn container(&self) -> Option<Key> {
        self.scope.or(self.caller)
    }

    /// Whether nothing runs inside.
    pub fn is_empty(&self) -> bool {
        self.children == 0 && !self.awaits_tokens()
    }

    /// Whether tokens on its flows keep it from ending.
    pub fn awaits_tokens(&self) -> bool {
        self.tokens.values().sum::<usize>() > usize::from(self.excused_tokens)
    }

    /// Whether tokens at its parallel joins keep it from ending.
    pub fn awaits_parallel_joins(&self) -> bool {
        self.tokens_at_parallel_joins() > usize::from(self.excused_tokens)
    }

    /// The number of tokens that wait at its joining parallel gateways.
    pub fn tokens_at_parallel_joins(&self) -> usize {
        let process = &self.definition.process;
        let at_join = self.tokens.iter().filter(|(flow, _)| {
            let target = process.element(process.flow(**flow).target);
            matches!(target.kind, ElementKind::ParallelGateway) && target.incoming.len() > 1
        });
        at_join.map(|(_, count)| count).sum()
    }

    /// Discards the tokens on its flows.
    pub fn drop_tokens(&mut self) {
        self.tokens.clear();
        self.excused_tokens = 0;
    }

    /// A new instance of `element` in `scope`, without a key.
    pub fn inside(scope: &ElementInstance, element: ElementIndex) -> Self {
        let repeated = scope.definition.process.element(element).multi_instance.is_some();
        Self {
            element,
            part: if repeated { Part::Body } else { Part::Whole },
            process_instance: scope.process_instance,
            scope: Some(scope.key),
            ..Self::process(Key::NONE, scope.definition.clone())
        }
    }
}

/// All element instances of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Elements {
    /// Boxed, because ascending keys leave the nodes of the map half empty.
    by_key: BTreeMap<Key, Box<ElementInstance>>,
    children: BTreeSet<(Key, Key)>,
    processes: usize,
    by_definition: BTreeMap<Key, BTreeSet<Key>>,
    /// The root instances that have a business id.
    by_business_id: BTreeSet<(String, Key)>,
}

fn business_id_entry(instance: &ElementInstance) -> Option<(String, Key)> {
    let id = &instance.names.as_ref()?.business_id;
    (instance.caller.is_none() && !id.is_empty()).then(|| (id.clone(), instance.key))
}

impl Elements {
    /// The element instance with this key.
    pub fn get(&self, key: Key) -> Option<&ElementInstance> {
        self.by_key.get(&key).map(Box::as_ref)
    }

    /// A scope and its enclosing scopes, innermost first.
    pub fn enclosing(&self, scope: Key) -> impl Iterator<Item = Key> {
        std::iter::successors(Some(scope), |key| self.get(*key)?.scope)
    }

    /// The keys of a scope's children, oldest first.
    pub fn children(&self, scope: Key) -> Vec<Key> {
        let range = (scope, Key(i64::MIN))..=(scope, Key(i64::MAX));
        self.children.range(range).map(|(_, child)| *child).collect()
    }

    /// The keys of a process instance and its descendants, parents first, excluding called
    /// processes.
    pub fn of_process_instance(&self, process_instance: Key) -> Vec<Key> {
        let mut found = vec![process_instance];
        let mut next = 0;
        while let Some(key) = found.get(next).copied() {
            next += 1;
            let children = self.children(key).into_iter();
            found.extend(children.filter(|child| {
                self.get(*child).is_some_and(|child| child.process_instance == process_instance)
            }));
        }
        found
    }

    /// Updates an element instance whose definition may change.
    pub fn migrate(&mut self, key: Key, change: impl FnOnce(&mut ElementInstance)) {
        let Some(instance) = self.by_key.get_mut(&key) else { return };
        let before = instance.definition.key;
        change(instance);
        let after = instance.definition.key;
        if instance.scope.is_none() {
            self.uncount_instance(before, key);
            self.by_definition.entry(after).or_default().insert(key);
        }
    }

    fn uncount_instance(&mut self, definition: Key, process_instance: Key) {
        if let Some(running) = self.by_definition.get_mut(&definition) {
            running.remove(&process_instance);
            if running.is_empty() {
                self.by_definition.remove(&definition);
            }
        }
    }

    /// All element instances, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &ElementInstance> {
        self.by_key.values().map(Box::as_ref)
    }

    /// The definitions of the running process instances.
    pub fn definitions(&self) -> impl Iterator<Item = &Arc<Definition>> {
        let some = self.by_definition.values().filter_map(|running| running.first());
        some.filter_map(|key| self.get(*key)).map(|instance| &instance.definition)
    }

    /// The number of element instances.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// How many process instances run.
    pub fn process_instances(&self) -> usize {
        self.processes
    }

    /// The running instances of a process definition, oldest first.
    pub fn instances_of(&self, definition: Key) -> Option<&BTreeSet<Key>> {
        self.by_definition.get(&definition)
    }

    /// The root instances with a business id.
    pub fn with_business_id(&self, id: &str) -> impl Iterator<Item = &ElementInstance> {
        let range = (id.to_owned(), Key(i64::MIN))..=(id.to_owned(), Key(i64::MAX));
        self.by_business_id.range(range).filter_map(|(_, key)| self.get(*key))
    }

    /// Gives a business id to a process instance that has none.
    pub fn assign_business_id(&mut self, process_instance: Key, id: String, since: Key) {
        let Some(instance) = self.by_key.get_mut(&process_instance) else { return };
        let labels = instance.names.get_or_insert_default();
        labels.business_id = id;
        labels.business_id_since = Some(since);
        self.by_business_id.extend(business_id_entry(instance));
    }

    /// Keys of the running process instances, oldest first.
    #[cfg(test)]
    pub fn process_instance_keys(&self) -> Vec<Key> {
        let roots = self.by_key.values().filter(|instance| instance.scope.is_none());
        roots.map(|instance| instance.key).collect()
    }

    /// Adds an element instance and counts it in its scope.
    pub fn insert(&mut self, instance: Box<ElementInstance>) {
        if let Some(scope) = instance.scope {
            self.update(scope, |scope| scope.running.add(instance.element, 1));
            self.update(instance.process_instance, |process| process.size += 1);
        }
        if let Some(container) = instance.container() {
            self.update(container, |container| container.children += 1);
        }
        self.restore(instance);
    }

    /// Adds an element instance that its scope has already counted.
    pub fn restore(&mut self, instance: Box<ElementInstance>) {
        if instance.scope.is_none() {
            self.processes += 1;
            self.by_business_id.extend(business_id_entry(&instance));
            let running = self.by_definition.entry(instance.definition.key).or_default();
            running.insert(instance.key);
        }
        if let Some(container) = instance.container() {
            self.children.insert((container, instance.key));
        }
        self.by_key.insert(instance.key, instance);
    }

    /// Changes an element instance. An unknown key is ignored.
    pub fn update(&mut self, key: Key, change: impl FnOnce(&mut ElementInstance)) {
        if let Some(instance) = self.by_key.get_mut(&key) {
            change(instance);
        }
    }

    /// Removes an element instance and decrements the counts of its scope.
    pub fn remove(&mut self, key: Key) {
        let Some(instance) = self.by_key.remove(&key) else { return };
        if let Some(container) = instance.container() {
            self.children.remove(&(container, key));
            self.update(container, |found| found.children = found.children.saturating_sub(1));
        }
        match instance.scope {
            Some(scope) => {
                self.update(scope, |scope| scope.running.remove(instance.element));
                self.update(instance.process_instance, |process| process.size -= 1);
            }
            None => {
                self.processes -= 1;
                if let Some(entry) = business_id_entry(&instance) {
                    self.by_business_id.remove(&entry);
                }
                self.uncount_instance(instance.definition.key, key);
            }
        }
    }
}
