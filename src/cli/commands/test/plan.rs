//! Decides which files a case deploys: only those that it can reach, so that its cost does not grow
//! with the project.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::cases::{self, Case};
use super::project::{self, Id, ModelFile, Project};
use crate::project::models::Model;

/// The size at which a deployment is split. A message may have 4 MB.
const DEPLOYMENT_BYTES: usize = 3 << 20;
/// The start of an expression, which can result in any name.
const ANY: &str = "=";

/// What can start a process: a field of a step, and its value.
type Trigger = (&'static str, String);

/// Stands for the passing of time, which no step has to name.
const TIMER: Trigger = ("timer", String::new());

pub(super) struct Planner<'a> {
    project: &'a Project,
    starts: BTreeMap<Trigger, Vec<Id>>,
}

/// The files to deploy.
#[derive(Default)]
pub(super) struct Plan<'a> {
    /// The strongest claim first.
    pub(super) models: Vec<&'a ModelFile>,
    /// Each file that lost its id to a different one, and that one.
    pub(super) shadowed: Vec<[&'a ModelFile; 2]>,
    /// A sentence for each id that the case might reach, but that has no best file.
    pub(super) ties: Vec<String>,
}

/// A definition that a case can reach.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Need {
    id: Id,
    version_tag: Option<String>,
    /// Whether a tie fails the case at once. Otherwise neither file is deployed.
    is_certain: bool,
}

impl Need {
    fn possibly(id: &Id) -> Self {
        Self { id: id.clone(), version_tag: None, is_certain: false }
    }
}

impl<'a> Planner<'a> {
    pub(super) fn new(project: &'a Project) -> Self {
        let mut starts = BTreeMap::<Trigger, Vec<Id>>::new();
        for file in project.models.iter().filter(|file| !file.is_outside) {
            for process in &file.outline.processes {
                let events = process
                    .elements
                    .iter()
                    .filter(|event| event.kind == "startEvent" && event.scope == process.id);
                for trigger in events.flat_map(|event| triggers(file, event.event.as_deref())) {
                    starts.entry(trigger).or_default().push(("process", process.id.clone()));
                }
            }
        }
        Self { project, starts }
    }

    /// The files of a case at this location. The error names two that compete for an id.
    pub(super) fn of_case(
        &self,
        case: &Case,
        location: &Path,
        has_workers: bool,
    ) -> Result<Plan<'a>, String> {
        let names = cases::names(&case.steps);
        let mut needs = Vec::from_iter(names.iter().flat_map(|name| self.started_by(name)));
        let named = names.into_iter().filter_map(project::definition);
        // A model that calls one of several tagged versions says which.
        let is_tagged =
            |id: &Id| self.project.defining(id).any(|file| !file.outline.version_tags.is_empty());
        needs.extend(named.map(|id| Need { is_certain: !is_tagged(&id), ..Need::possibly(&id) }));
        // A worker can start anything, and a case that names nothing can mean anything.
        if has_workers || needs.is_empty() {
            let own = self.project.models.iter().filter(|file| !file.is_outside);
            needs.extend(own.flat_map(|file| &file.outline.ids).map(Need::possibly));
        }
        // Even a step that only waits moves the clock.
        needs.extend(self.started_by(&TIMER));
        let mocked = cases::names_in("MOCK_", &case.steps);
        let mocked = Vec::from_iter(mocked.into_iter().filter_map(project::definition));
        self.complete(Vec::new(), needs, &mocked, location)
    }

    /// A model with the files that it refers to.
    pub(super) fn of_model(&self, file: &'a ModelFile) -> Result<Plan<'a>, String> {
        self.complete(vec![file], self.needs_of(file, false), &[], &file.location)
    }

    fn complete(
        &self,
        models: Vec<&'a ModelFile>,
        mut needs: Vec<Need>,
        mocked: &[Id],
        from: &Path,
    ) -> Result<Plan<'a>, String> {
        let mut plan = Plan { models, ..Plan::default() };
        let mut seen = BTreeSet::new();
        while let Some(need) = needs.pop() {
            let mut files =
                if seen.insert(need.clone()) { self.claimants(&need) } else { continue };
            files.sort_by_cached_key(|file| Reverse(claim(file, from)));
            let Some(&best) = files.first() else { continue };
            files.retain(|file| file.differs_from(best));
            let rival = files
                .iter()
                .find(|file| claim(file, from) == claim(best, from) || best.conflicts_with(file));
            if let Some(rival) = rival {
                let tie = project::conflict_notice(&need.id, [best, rival]);
                if need.is_certain && !mocked.contains(&need.id) {
                    return Err(tie);
                }
                plan.ties.push(tie);
            } else {
                plan.shadowed.extend(files.iter().map(|file| [*file, best]));
                plan.models.push(best);
                needs.extend(self.needs_of(best, need.is_certain));
            }
        }
        plan.models.sort_by_cached_key(|&file| (Reverse(claim(file, from)), &file.location));
        plan.models.dedup_by(|next, previous| next.location == previous.location);
        Ok(plan)
    }

    fn claimants(&self, Need { id, version_tag, .. }: &Need) -> Vec<&'a ModelFile> {
        let mut files = self.project.claimants(id);
        files.retain(|ModelFile { outline, .. }| {
            outline.ids.is_empty()
                || version_tag.iter().all(|tag| outline.version_tags.contains(tag))
        });
        files
    }

    fn needs_of(&self, file: &ModelFile, is_certain: bool) -> Vec<Need> {
        let signals = triggers(file, Some("signal"));
        let mut needs = Vec::from_iter(signals.iter().flat_map(|signal| self.started_by(signal)));
        for to in &file.outline.references {
            let version_tag = to.version_tag.clone().filter(|tag| !tag.starts_with(ANY));
            let need = |id, is_certain| Need { id, version_tag: version_tag.clone(), is_certain };
            if to.id.starts_with(ANY) {
                let ids = self.project.definitions.keys().filter(|(kind, _)| *kind == to.kind);
                needs.extend(ids.map(|id| need(id.clone(), false)));
            } else if version_tag == to.version_tag {
                needs.push(need((to.kind, to.id.clone()), is_certain));
            } else {
                // The tag is computed.
                let id = (to.kind, to.id.clone());
                let tags = self.project.defining(&id).flat_map(|file| &file.outline.version_tags);
                needs.extend(
                    tags.map(|tag| Need { version_tag: Some(tag.clone()), ..Need::possibly(&id) }),
                );
            }
        }
        needs
    }

    fn started_by(&self, (field, name): &Trigger) -> impl Iterator<Item = Need> {
        let starts = self.starts.iter().filter(move |((other_field, other), _)| {
            other_field == field
                && (other == name || other.starts_with(ANY) || name.starts_with(ANY))
        });
        starts.flat_map(|(_, ids)| ids).map(Need::possibly)
    }
}

/// What may cause the events of this type in a file.
fn triggers(file: &ModelFile, event: Option<&str>) -> Vec<Trigger> {
    let named = |field| file.outline.names.iter().filter(|name| name.0 == field).cloned().collect();
    match event {
        Some("message") => named("messageName"),
        Some("signal") => named("signalName"),
        Some("timer") => vec![TIMER],
        Some("conditional") => vec![("type", "EVALUATE_CONDITIONAL_START_EVENT".into())],
        _ => Vec::new(),
    }
}

/// The strength of a file's claim to its ids, seen from a location.
/// In this order, it counts that the file is not excluded, is in the named paths, and shares more
/// folders with the location.
fn claim(file: &ModelFile, from: &Path) -> (bool, bool, usize) {
    let shared = file.location.components().zip(from.components()).take_while(|(a, b)| a == b);
    (!file.is_excluded, !file.is_outside, shared.count())
}

/// Groups models into as few deployments as their ids allow. Of two models with the same id, the
/// first is deployed later, and so becomes the latest version.
pub(super) fn deployments(models: &[&ModelFile]) -> Vec<Vec<Model>> {
    #[derive(Default)]
    struct Deployment<'a> {
        models: Vec<Model>,
        ids: BTreeSet<&'a Id>,
        bytes: usize,
    }
    let mut deployments: Vec<Deployment<'_>> = Vec::new();
    for ModelFile { model, outline, .. } in models {
        let excludes = |deployment: &Deployment<'_>| {
            deployment.bytes + model.content.len() > DEPLOYMENT_BYTES
                || outline.ids.iter().any(|id| deployment.ids.contains(id))
        };
        let index = deployments.iter().rposition(excludes).map_or(0, |last| last + 1);
        if index == deployments.len() {
            deployments.push(Deployment::default());
        }
        let deployment = &mut deployments[index];
        deployment.models.push(model.clone());
        deployment.ids.extend(&outline.ids);
        deployment.bytes += model.content.len();
    }
    deployments.into_iter().rev().map(|deployment| deployment.models).collect()
}
