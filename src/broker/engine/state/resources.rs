//! Deployed resources other than processes: decisions, forms and RPA scripts.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use beegate_bpmn::Binding;
use beegate_dmn::{Decision, DecisionRequirements};
use beegate_model::Key;

/// A deployed decision requirements graph, form or RPA script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resource {
    /// Its key.
    pub key: Key,
    /// Its kind.
    pub kind: ResourceKind,
    /// Its id: that of the graph, the form or the script.
    pub id: String,
    /// Counted from 1 per id and tenant.
    pub version: i32,
    /// The version tag of a form or a script.
    pub version_tag: Option<String>,
    /// The tenant it belongs to.
    pub tenant: Arc<str>,
    /// The key of its deployment.
    pub deployment_key: Key,
    /// Its file name.
    pub resource_name: String,
    /// The MD5 of the content.
    pub checksum: [u8; 16],
    /// The content.
    pub content: Bytes,
    /// Keys and versions of the decisions of a graph, in its order.
    pub decisions: Vec<(Key, i32)>,
    /// The files that a stored graph imports. A new deployment has none.
    pub library: Vec<Bytes>,
}

impl Resource {
    /// Parses the decision graph; `None` for another kind or an unparsable file.
    pub fn graph(&self) -> Option<DecisionRequirements> {
        let library = Vec::from_iter(self.library.iter().map(|file| &file[..]));
        let graph = (self.kind == ResourceKind::Decisions)
            .then(|| DecisionRequirements::load(&self.content, &library));
        graph?.ok()
    }
}

/// The kind of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ResourceKind {
    /// A decision requirements graph (`.dmn`).
    Decisions,
    /// A form (`.form`).
    Form,
    /// An RPA script (`.rpa`), or a file of any other type. They share their ids.
    #[serde(rename = "Rpa")]
    Generic,
}

impl ResourceKind {
    /// The kind that a `zeebe:linkedResource` of this `resourceType` refers to.
    pub fn linked_as(resource_type: &str) -> Self {
        if resource_type.eq_ignore_ascii_case("form") { Self::Form } else { Self::Generic }
    }
}

/// A deployed decision with the graph that it is part of.
#[derive(Clone, Debug)]
pub struct DeployedDecision {
    /// Its resource.
    pub resource: Arc<Resource>,
    /// The graph.
    pub graph: Arc<DecisionRequirements>,
    index: usize,
}

impl DeployedDecision {
    /// The decision.
    pub fn decision(&self) -> &Decision {
        &self.graph.decisions[self.index]
    }

    /// Its key and its version.
    pub fn key_and_version(&self) -> (Key, i32) {
        self.resource.decisions[self.index]
    }
}

/// Versions by number; the newest is the last one.
type Versions<T> = BTreeMap<(Arc<str>, String), BTreeMap<i32, T>>;

/// The kind, tenant and id that the versions of a resource share.
pub type VersionedId = (ResourceKind, Arc<str>, String);

/// All resources of a partition.
#[derive(Clone, Debug, Default)]
pub struct Resources {
    by_key: BTreeMap<Key, Arc<Resource>>,
    graphs: Versions<Key>,
    forms: Versions<Key>,
    scripts: Versions<Key>,
    decisions: BTreeMap<Key, DeployedDecision>,
    decision_versions: Versions<Key>,
    /// The highest deleted version of each form and script.
    deleted: BTreeMap<VersionedId, i32>,
}

/// The other fields are derived from the resources.
impl PartialEq for Resources {
    fn eq(&self, other: &Self) -> bool {
        self.by_key == other.by_key && self.deleted == other.deleted
    }
}

fn latest(versions: &Versions<Key>, tenant: &str, id: &str) -> Option<(i32, Key)> {
    let versions = versions.get(&(Arc::from(tenant), id.to_owned()))?;
    versions.last_key_value().map(|(version, key)| (*version, *key))
}

fn remove(versions: &mut Versions<Key>, tenant: &Arc<str>, id: &str, version: i32) {
    if let Some(versions) = versions.get_mut(&(tenant.clone(), id.to_owned())) {
        versions.remove(&version);
    }
}

impl Resources {
    fn versions(&self, kind: ResourceKind) -> &Versions<Key> {
        match kind {
            ResourceKind::Decisions => &self.graphs,
            ResourceKind::Form => &self.forms,
            ResourceKind::Generic => &self.scripts,
        }
    }

    /// The resource with this key.
    pub fn get(&self, key: Key) -> Option<&Arc<Resource>> {
        self.by_key.get(&key)
    }

    /// The newest version of a graph or a form.
    pub fn latest(&self, kind: ResourceKind, tenant: &str, id: &str) -> Option<&Arc<Resource>> {
        let (_, key) = latest(self.versions(kind), tenant, id)?;
        self.by_key.get(&key)
    }

    /// The next version number. As in Zeebe, a graph reuses that of a deleted version. Forms and
    /// scripts do not, but begin at 1 again once all their versions are deleted.
    pub fn next_version(&self, kind: ResourceKind, tenant: &str, id: &str) -> i32 {
        let Some((latest, _)) = latest(self.versions(kind), tenant, id) else { return 1 };
        let deleted = self.deleted.get(&(kind, tenant.into(), id.to_owned()));
        deleted.map_or(latest, |deleted| latest.max(*deleted)) + 1
    }

    /// The highest deleted version of each form and script.
    pub fn deleted_versions(&self) -> impl Iterator<Item = (&VersionedId, i32)> {
        self.deleted.iter().map(|(id, version)| (id, *version))
    }

    /// Records a deleted version.
    pub fn reserve_version(&mut self, id: VersionedId, version: i32) {
        let highest = self.deleted.entry(id).or_default();
        *highest = version.max(*highest);
    }

    /// The number the next version of a decision gets.
    pub fn next_decision_version(&self, tenant: &str, id: &str) -> i32 {
        latest(&self.decision_versions, tenant, id).map_or(0, |(version, _)| version) + 1
    }

    /// The version of a form or a script that an element of `process` is bound to.
    pub fn bound(
        &self,
        kind: ResourceKind,
        id: &str,
        binding: &Binding,
        process: &Definition,
    ) -> Option<&Arc<Resource>> {
        let versions = self.versions(kind).get(&(process.tenant.clone(), id.to_owned()))?;
        let mut newest_first = versions.values().rev().filter_map(|key| self.by_key.get(key));
        newest_first.find(|resource| match binding {
            Binding::Latest => true,
            Binding::Deployment => resource.deployment_key == process.deployment_key,
            Binding::VersionTag(tag) => resource.version_tag.as_ref() == Some(tag),
        })
    }

    /// The decision with this key.
    pub fn decision(&self, key: Key) -> Option<&DeployedDecision> {
        self.decisions.get(&key)
    }

    /// All versions of a decision, the newest first.
    pub fn decisions(&self, tenant: &str, id: &str) -> impl Iterator<Item = &DeployedDecision> {
        let versions = self.decision_versions.get(&(Arc::from(tenant), id.to_owned()));
        let keys = versions.into_iter().flat_map(|versions| versions.values().rev());
        keys.filter_map(|key| self.decisions.get(key))
    }

    /// All resources, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.by_key.values()
    }

    /// Adds a resource. One that can no longer be parsed has no decisions.
    pub fn insert(&mut self, resource: Arc<Resource>) {
        let name = (resource.tenant.clone(), resource.id.clone());
        let versions = match resource.kind {
            ResourceKind::Decisions => &mut self.graphs,
            ResourceKind::Form => &mut self.forms,
            ResourceKind::Generic => &mut self.scripts,
        };
        versions.entry(name).or_default().insert(resource.version, resource.key);
        if let Some(graph) = resource.graph() {
            let graph = Arc::new(graph);
            let decisions = graph.decisions.iter().zip(&resource.decisions).enumerate();
            for (index, (decision, (key, version))) in decisions {
                let name = (resource.tenant.clone(), decision.id.clone());
                self.decision_versions.entry(name).or_default().insert(*version, *key);
                let resource = resource.clone();
                let graph = graph.clone();
                self.decisions.insert(*key, DeployedDecision { resource, graph, index });
            }
        }
        self.by_key.insert(resource.key, resource);
    }

    /// Removes a resource with its decisions.
    pub fn remove(&mut self, key: Key) {
        let Some(resource) = self.by_key.remove(&key) else { return };
        let versions = match resource.kind {
            ResourceKind::Decisions => &mut self.graphs,
            ResourceKind::Form => &mut self.forms,
            ResourceKind::Generic => &mut self.scripts,
        };
        remove(versions, &resource.tenant, &resource.id, resource.version);
        if resource.kind != ResourceKind::Decisions {
            let id = (resource.kind, resource.tenant.clone(), resource.id.clone());
            self.reserve_version(id, resource.version);
        }
        for (key, version) in &resource.decisions {
            if let Some(decision) = self.decisions.remove(key) {
                let id = &decision.decision().id;
                remove(&mut self.decision_versions, &resource.tenant, id, *version);
            }
        }
    }
}
