//! Coverage: which elements, sequence flows and decision rules of a project the tests reached.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use http::Method;
use serde::Serialize;

use super::broker::{Broker, LONG_PAGE, SHORT_PAGE};
use super::mocks;
use super::project::{Id, ModelFile, Project};
use crate::error::CallError;
use crate::output::table;
use beegate_operations::outline::{Decision, Process};
use beegate_operations::{Rest as _, if_served};
use beegate_rest_model::items::{Element, Evaluation, Instance, Items, State, TakenFlow};
use beegate_rest_model::{Key, object};

/// What was reached, by file and by process id or decision id. It outlives purges.
#[derive(Debug)]
pub(super) struct Hits<'a> {
    project: &'a Project,
    /// Elements and flows by id, and rules by number.
    parts: BTreeMap<(&'a Path, String), BTreeMap<String, Counts>>,
    /// About definitions that ran in place of a file, and about files that conflict with one that ran.
    pub(super) warnings: BTreeSet<String>,
}

/// The instances of an element, with the names of the page's diagram.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Counts {
    active: u64,
    completed: u64,
    canceled: u64,
}

/// The coverage of a project.
#[derive(Debug, Serialize)]
pub(super) struct Coverage<'a> {
    /// Of all elements, flows and rules together; `None` if there are none.
    pub(super) percent: Option<f64>,
    pub(super) models: Vec<Covered<'a>>,
}

/// The coverage of a process, or of a decision table.
#[derive(Debug, Serialize)]
pub(super) struct Covered<'a> {
    id: &'a str,
    file: String,
    percent: f64,
    #[serde(skip_serializing_if = "Share::is_empty")]
    elements: Share<&'a str>,
    #[serde(skip_serializing_if = "Share::is_empty")]
    flows: Share<&'a str>,
    #[serde(skip_serializing_if = "Share::is_empty")]
    rules: Share<usize>,
    #[serde(skip)]
    pub(super) xml: &'a str,
    #[serde(skip)]
    pub(super) counts: Option<&'a BTreeMap<String, Counts>>,
}

#[derive(Debug, Default, Serialize)]
struct Share<T> {
    covered: Vec<T>,
    missed: Vec<T>,
}

impl<'a> Hits<'a> {
    pub(super) const fn new(project: &'a Project) -> Self {
        Self { project, parts: BTreeMap::new(), warnings: BTreeSet::new() }
    }

    /// Adds what the broker has executed since its last purge.
    pub(super) async fn collect(&mut self, broker: &Broker) -> Result<(), CallError> {
        let mut reached = BTreeMap::<(Id, Key), Vec<(String, State)>>::new();
        let add_element = async |element: Element| {
            let process =
                (("process", element.process_definition_id), element.process_definition_key);
            reached.entry(process).or_default().push((element.element_id, element.state));
            Ok(())
        };
        broker.for_each(LONG_PAGE, add_element).await?;
        let add_flows = async |instance: Instance| {
            let path =
                format!("process-instances/{}/sequence-flows", instance.process_instance_key);
            let flows = broker.client.get::<Items<TakenFlow>>(&path).await?.items;
            let flows = flows.into_iter().map(|flow| (flow.element_id, State::Completed));
            let process =
                (("process", instance.process_definition_id), instance.process_definition_key);
            reached.entry(process).or_default().extend(flows);
            Ok(())
        };
        broker.for_each(LONG_PAGE, add_flows).await?;
        let add_rules = async |summary: Evaluation| {
            let evaluation = broker.evaluation(&summary).await?;
            let Some(key) = evaluation.decision_definition_key else { return Ok(()) };
            let rules =
                reached.entry((("decision", evaluation.decision_definition_id), key)).or_default();
            for rule in evaluation.matched_rules {
                rules.push((rule.rule_index.to_string(), State::Completed));
            }
            Ok(())
        };
        broker.for_each(SHORT_PAGE, add_rules).await?;
        for ((id, key), parts) in reached {
            for file in self.sources(broker, &id, key).await? {
                let known = self.parts.entry((&file.location, id.1.clone())).or_default();
                for (part, state) in &parts {
                    let counts = known.entry(part.clone()).or_default();
                    match state {
                        State::Completed => counts.completed += 1,
                        State::Terminated => counts.canceled += 1,
                        _ => counts.active += 1,
                    }
                }
            }
        }
        Ok(())
    }

    /// The files that have the content of a deployed definition.
    async fn sources(
        &mut self,
        broker: &Broker,
        id: &Id,
        key: Key,
    ) -> Result<Vec<&'a ModelFile>, CallError> {
        let project = self.project;
        let (kind, name) = id;
        let path = format!("{kind}-definitions/{key}/xml");
        let xml = if_served(broker.client.fetch(Method::GET, &path, String::new()).await)?;
        let Some(xml) = xml else { return Ok(Vec::new()) };
        let text = String::from_utf8_lossy(&xml);
        let is_source =
            |file: &&ModelFile| xml == file.model.content || file.outline.is_same_as(&text);
        let (sources, others): (Vec<_>, Vec<_>) =
            project.claimants(id).into_iter().partition(is_source);
        // If a named file has run, its copies elsewhere have not.
        let is_outside = sources.iter().all(|file| file.is_outside);
        let ran = sources.iter().filter(|file| file.is_outside == is_outside);
        self.warnings.extend(ran.flat_map(|file| project.conflicts(file)));
        if sources.is_empty() && !mocks::is_mock(name, &text) {
            let others =
                others.iter().filter(|file| !file.is_excluded).map(|file| file.model.file());
            self.warnings.extend(
                others.map(|file| format!("the {kind} `{name}` that ran differs from {file}")),
            );
        }
        Ok(sources)
    }

    /// Relates the hits to the models, including those that no test has used.
    pub(super) fn coverage(&self) -> Coverage<'_> {
        let mut models = Vec::new();
        for file in &self.project.models {
            if file.is_excluded || self.project.is_repetition(file) {
                continue;
            }
            let processes =
                file.outline.processes.iter().map(|process| self.of_process(file, process));
            let decisions =
                file.outline.decisions.iter().map(|table| self.of_decision(file, table));
            models.extend(
                processes.chain(decisions).filter(|model| !file.is_outside || model.size().0 > 0),
            );
        }
        models.retain(|model| model.size().1 > 0);
        for model in &mut models {
            model.percent = percent(model.size());
        }
        let size = models.iter().map(Covered::size).reduce(|a, b| (a.0 + b.0, a.1 + b.1));
        Coverage { percent: size.map(percent), models }
    }

    fn of_process(&self, file: &'a ModelFile, process: &'a Process) -> Covered<'_> {
        let counts = self.parts.get(&(&file.location, process.id.clone()));
        let is_hit = |id: &String| counts.is_some_and(|counts| counts.contains_key(id));
        let elements = process.elements.iter().filter(|element| element.ends.is_none());
        let elements = elements.map(|element| (element.id.as_str(), is_hit(&element.id)));
        let flows = process.flows().map(|[flow, source, target]| {
            // The engine reaches the event after such a gateway without taking the flow.
            let witness = if source.kind == "eventBasedGateway" { target } else { flow };
            (flow.id.as_str(), is_hit(&witness.id))
        });
        Covered {
            elements: Share::of(elements),
            flows: Share::of(flows),
            counts,
            ..Covered::new(file, &process.id)
        }
    }

    fn of_decision(&self, file: &'a ModelFile, decision: &'a Decision) -> Covered<'a> {
        let matches = self.parts.get(&(&file.location, decision.id.clone()));
        let is_hit =
            |rule: usize| matches.is_some_and(|rules| rules.contains_key(&rule.to_string()));
        let rules = Share::of((1..=decision.rules.len()).map(|rule| (rule, is_hit(rule))));
        Covered { rules, ..Covered::new(file, &decision.id) }
    }
}

impl Coverage<'_> {
    /// A table with a row for each model, and the total.
    pub(super) fn text(&self) -> String {
        let Some(percent) = self.percent else { return String::new() };
        let rows = self.models.iter().map(|model| {
            object! {
                "covered": format!("{:>5.1}%", model.percent),
                "model": model.id,
                "elements": model.elements.text(),
                "flows": model.flows.text(),
                "rules": model.rules.text(),
                "file": model.file,
            }
        });
        table(rows) + &format!("{percent:>5.1}%   in total\n")
    }
}

impl<'a> Covered<'a> {
    fn new(file: &'a ModelFile, id: &'a str) -> Self {
        Self {
            id,
            file: file.model.file(),
            percent: 0.0,
            elements: Share::default(),
            flows: Share::default(),
            rules: Share::default(),
            xml: &file.outline.text,
            counts: None,
        }
    }

    /// The number of covered parts, and of all parts.
    fn size(&self) -> (usize, usize) {
        let Self { elements, flows, rules, .. } = self;
        let covered = elements.covered.len() + flows.covered.len() + rules.covered.len();
        (covered, elements.len() + flows.len() + rules.len())
    }
}

impl<T> Share<T> {
    fn of(parts: impl Iterator<Item = (T, bool)>) -> Self {
        let mut share = Self { covered: Vec::new(), missed: Vec::new() };
        for (part, is_covered) in parts {
            if is_covered { share.covered.push(part) } else { share.missed.push(part) }
        }
        share
    }

    const fn len(&self) -> usize {
        self.covered.len() + self.missed.len()
    }

    const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn text(&self) -> String {
        if self.is_empty() {
            "-".to_owned()
        } else {
            format!("{}/{}", self.covered.len(), self.len())
        }
    }
}

/// Rounded down to a tenth, so that 100 means everything.
fn percent((covered, all): (usize, usize)) -> f64 {
    (covered * 1000 / all) as f64 / 10.0
}
