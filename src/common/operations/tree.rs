//! The tree of an instance on a cluster, from the searches of the public API. It lacks the due dates
//! of timers, the tokens at joining gateways and the jobs of ended elements.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use http::StatusCode;
use serde_json::json;

use crate::outline::Process;
use crate::waits::{self, Facts};
use crate::{Failure as _, ITEMS_MAX, Rest, if_served};
use beegate_model::Millis;
use beegate_rest_model::items::{
    Element, Incident, Instance, Job, Subscription, UserTask, Variable,
};
use beegate_rest_model::tree::{Iteration, Node, Tree};
use beegate_rest_model::{Key, WithRaw};

/// Maximum number of nodes whose children are searched. The API lists those of one at a time.
const SCOPES_MAX: usize = 40;
/// Maximum number of children in one search.
const CHILDREN_MAX: usize = 200;
/// Maximum number of keys in a filter.
const KEYS_MAX: usize = 500;

/// Orders nodes depth first, and sets their depths. Siblings get their keys from one partition, so
/// the keys order them in time.
pub fn arrange(mut nodes: Vec<Node>) -> Tree {
    nodes.sort_unstable_by_key(|node| node.key);
    let mut children = HashMap::<Option<Key>, Vec<Node>>::new();
    for node in nodes.into_iter().rev() {
        children.entry(node.parent_key).or_default().push(node);
    }
    let mut pending = children.remove(&None).unwrap_or_default();
    let mut items = Vec::new();
    while let Some(node) = pending.pop() {
        let inner = children.remove(&Some(node.key)).into_iter().flatten();
        pending.extend(inner.map(|child| Node { depth: node.depth + 1, ..child }));
        items.push(node);
    }
    let is_truncated = items.iter().any(|node| node.omitted_children > 0);
    Tree { items, is_truncated, stopped_clock: None, attempt_notices: Vec::new() }
}

/// The items of the searches that belong to nodes.
#[allow(missing_docs, reason = "the types say it")]
pub struct Work {
    pub jobs: Vec<WithRaw<Job>>,
    pub tasks: Vec<WithRaw<UserTask>>,
    pub incidents: Vec<WithRaw<Incident>>,
    pub subscriptions: Vec<Subscription>,
}

impl Work {
    /// Moves a node's items into it, and returns its subscriptions.
    pub fn assign(&mut self, node: &mut Node) -> Vec<Subscription> {
        let Self { jobs, tasks, incidents, subscriptions } = self;
        let key = node.key;
        node.jobs.extend(jobs.extract_if(.., |job| job.element_instance_key == key));
        node.user_task = tasks.extract_if(.., |task| task.element_instance_key == key).last();
        node.incidents.extend(incidents.extract_if(.., |item| item.element_instance_key == key));
        subscriptions.extract_if(.., |item| item.element_instance_key == Some(key)).collect()
    }
}

/// Builds trees, and reads each model once.
pub struct Searcher<'a, R> {
    rest: &'a R,
    processes: HashMap<Key, Option<Process>>,
}

impl<'a, R: Rest> Searcher<'a, R> {
    /// No model has been read yet.
    pub fn new(rest: &'a R) -> Self {
        Self { rest, processes: HashMap::new() }
    }

    /// Searches the selected scopes, then those with incidents, then the running ones, then the rest.
    pub async fn tree(
        &mut self,
        key: Key,
        selected: &[Key],
        now: Millis,
    ) -> Result<Tree, R::Error> {
        let selected: BTreeSet<_> = selected.iter().copied().map(Some).collect();
        let mut scopes = vec![Node::from(self.rest.instance(key).await?)];
        let mut nodes = Vec::new();
        for _ in 0..SCOPES_MAX {
            scopes.sort_by_key(|node| {
                let call = node.parent_key.filter(|_| node.r#type == "PROCESS");
                let is_selected = selected.contains(&Some(node.key)) || selected.contains(&call);
                (is_selected, node.has_incident, node.end_date.is_none())
            });
            let Some(mut scope) = scopes.pop() else { break };
            for child in self.children(&mut scope).await? {
                let is_scope = child.r#type.contains("PROCESS")
                    || matches!(&*child.r#type, "MULTI_INSTANCE_BODY" | "CALL_ACTIVITY");
                let list = if is_scope { &mut scopes } else { &mut nodes };
                list.push(Node { parent_key: Some(scope.key), ..child });
            }
            nodes.push(scope);
        }
        let is_cut = !scopes.is_empty();
        nodes.append(&mut scopes);
        let suspended = waits::suspended(nodes.iter());
        let mut running: Vec<_> = nodes.iter_mut().filter(|node| node.end_date.is_none()).collect();
        for chunk in running.chunks_mut(KEYS_MAX) {
            let mut work = self.work(key, chunk).await?;
            for node in chunk {
                let subscriptions = &work.assign(node);
                let process = self.process(node).await?;
                let is_suspended = suspended.contains(&node.process_instance_key);
                let facts = Facts { process, subscriptions, recorded: None, is_suspended, now };
                node.waits = waits::of(node, &facts);
            }
        }
        let mut tree = arrange(nodes);
        tree.is_truncated |= is_cut;
        Ok(tree)
    }

    /// The newest children of a scope, and of the older ones those that run or have an incident.
    async fn children(&mut self, scope: &mut Node) -> Result<Vec<Node>, R::Error> {
        if scope.r#type == "CALL_ACTIVITY" {
            let called = self.rest.all::<Instance>(json!({"parentElementInstanceKey": scope.key}));
            return Ok(called.await?.into_iter().map(Node::from).collect());
        }
        let mut elements = BTreeMap::new();
        let mut total = 0;
        for (has_incident, state) in [(None, None), (Some(true), None), (None, Some("ACTIVE"))] {
            let filter = json!({
                "processInstanceKey": scope.process_instance_key,
                "elementInstanceScopeKey": scope.key,
                "hasIncident": has_incident,
                "state": state,
            });
            let found = self.rest.search::<Element>(filter, "-startDate", CHILDREN_MAX).await?;
            total = found.total_items.max(total);
            elements.extend(found.items.into_iter().map(|item| (item.element_instance_key, item)));
            if elements.len() >= total {
                break;
            }
        }
        scope.omitted_children = total.saturating_sub(elements.len());
        elements.remove(&scope.key);
        let mut children: Vec<Node> = elements.into_values().map(Node::from).collect();
        if scope.r#type == "MULTI_INSTANCE_BODY" && !children.is_empty() {
            self.add_iterations(scope, &mut children).await?;
        }
        Ok(children)
    }

    async fn add_iterations(&mut self, body: &Node, children: &mut [Node]) -> Result<(), R::Error> {
        let process = self.process(body).await?;
        let item = process.and_then(|model| model.element(&body.element_id)?.input_element.clone());
        let names = [Some("loopCounter"), item.as_deref()];
        let filter = json!({
            "scopeKey": {"$in": Vec::from_iter(children.iter().map(|node| node.key))},
            "name": {"$in": Vec::from_iter(names.iter().flatten())},
        });
        // At this path, long values are truncated.
        let found = self.rest.search_at("variables/search", filter, "name", ITEMS_MAX).await?;
        for node in children {
            let [counter, value] = names.map(|name| {
                let mut own =
                    found.items.iter().filter(|own: &&Variable| own.scope_key == node.key);
                own.find(|own| Some(&*own.name) == name).map(|own| own.value.as_str())
            });
            node.iteration = Some(Iteration::new(counter, item.as_deref(), value));
        }
        Ok(())
    }

    async fn work(&self, root: Key, nodes: &[&mut Node]) -> Result<Work, R::Error> {
        let rest = self.rest;
        let keys = json!({"$in": Vec::from_iter(nodes.iter().map(|node| node.key))});
        let mut tasks = Vec::new();
        // User tasks cannot be searched by several keys.
        let with_task = nodes.iter().filter(|node| node.r#type == "USER_TASK");
        for key in BTreeSet::from_iter(with_task.map(|node| node.process_instance_key)) {
            tasks.extend(rest.all(json!({"processInstanceKey": key, "state": "CREATED"})).await?);
        }
        let open = json!({"elementInstanceKey": keys, "endTime": {"$exists": false}});
        let mut jobs: Vec<WithRaw<Job>> = rest.all(open).await?;
        jobs.retain(|job| job.state != "ERROR_THROWN");
        let subscriptions = rest.all(json!({"elementInstanceKey": keys})).await?;
        Ok(Work { jobs, tasks, incidents: open_incidents(rest, root).await?, subscriptions })
    }

    /// `None` if the model is deleted, or if the caller may read only its instances.
    async fn process(&mut self, node: &Node) -> Result<Option<&Process>, R::Error> {
        let key = node.process_definition_key;
        if let Entry::Vacant(place) = self.processes.entry(key) {
            place.insert(match self.rest.process(key, &node.process_definition_id).await {
                Err(error) if error.has_status(StatusCode::FORBIDDEN) => None,
                process => if_served(process)?.flatten(),
            });
        }
        Ok(self.processes[&key].as_ref())
    }
}

/// The open incidents of an instance and of those that it has called.
pub async fn open_incidents<R: Rest>(
    rest: &R,
    key: Key,
) -> Result<Vec<WithRaw<Incident>>, R::Error> {
    let path = format!("process-instances/{key}/incidents/search");
    let search =
        |filter| rest.search_at::<WithRaw<Incident>>(&path, filter, "creationTime", ITEMS_MAX);
    let found = match search(json!({"state": {"$neq": "RESOLVED"}})).await {
        // In 8.8, this search has no filter.
        Err(error) if error.has_status(StatusCode::BAD_REQUEST) => search(json!({})).await?,
        found => found?,
    };
    Ok(found.items.into_iter().filter(|incident| incident.is_open()).collect())
}
