//! Runs a project's cases one after another, each on a purged broker with its models deployed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde_json::json;
use tonic::Code;

use super::actions::Driver;
use super::broker::Broker;
use super::cases::{self, Case, CaseFile};
use super::coverage::Hits;
use super::diagnosis::{self, Extent};
use super::failure::Failure;
use super::instruction::Instruction;
use super::plan::{self, Planner};
use super::project::{ModelFile, Project};
use super::report::{Explained, Outcome, Step};
use super::runner::Runner;
use super::warnings;
use super::workers::Workers;
use crate::commands::{check, deploy};
use crate::error::CallError;
use crate::output::warn;
use crate::project::models::{self, Model};
use beegate_operations::Rest as _;
use beegate_rest_model::items::Incident;

const PURGED: &str =
    "what a worker set up before this case, such as a cluster variable, was purged";
const PROJECT_BOUNDS: &str = "each folder with a config.toml is a separate project, even if that \
                              file is another program's; outside Git, put one at the project's root";

/// A run of a project's cases.
pub(super) struct Suite<'a> {
    broker: &'a Broker,
    project: &'a Project,
    planner: Planner<'a>,
    workers: Option<&'a mut Workers>,
    /// The models that have been sent to the broker.
    sent: BTreeSet<&'a Path>,
    /// The models that the broker has rejected.
    rejected: BTreeSet<PathBuf>,
    pub(super) hits: Hits<'a>,
}

impl<'a> Suite<'a> {
    pub(super) fn new(
        broker: &'a Broker,
        project: &'a Project,
        workers: Option<&'a mut Workers>,
    ) -> Self {
        let planner = Planner::new(project);
        let hits = Hits::new(project);
        let (sent, rejected) = Default::default();
        Self { broker, project, planner, workers, sent, rejected, hits }
    }

    /// Runs one case of a file.
    pub(super) async fn run(&mut self, file: &CaseFile, case: &Case) -> Result<Outcome, CallError> {
        let started = Instant::now();
        let mut warnings = Vec::new();
        let failure = match read(case, &mut warnings) {
            Ok(steps) => self.execute(file, case, &steps, &mut warnings).await?,
            Err(failure) => Some(failure),
        };
        let file = file.path.display().to_string();
        let name = case.name.clone();
        Ok(Outcome { file, name, seconds: started.elapsed().as_secs_f64(), failure, warnings })
    }

    /// Warns of the models that `beegate check --strict` refuses, and of those that conflict.
    pub(super) async fn check_models(&mut self) -> Result<BTreeSet<String>, CallError> {
        let mut warnings = BTreeSet::new();
        let release = self.broker.release().await?;
        for file in self.project.models.iter().filter(|file| !file.is_excluded) {
            let path = file.model.path.as_path();
            if !self.sent.contains(path) {
                if file.is_outside {
                    continue;
                }
                self.deploy_all(&self.planner.of_model(file).map_err(CallError::Failed)?.models)
                    .await?;
            }
            warnings.extend(self.rejected.contains(path).then(|| rejection(file)));
            warnings.extend(check::connector_errors(&file.model.file(), &file.outline));
            warnings.extend(check::unknown_calls(&file.model.file(), &file.outline, release));
            warnings.extend(self.project.conflicts(file));
        }
        Ok(warnings)
    }

    /// Warns of the files that no case uses because of another file, whatever the filter.
    pub(super) fn unused_files(&self) -> Vec<String> {
        let mut used = BTreeSet::new();
        let mut shadowed = BTreeMap::new();
        for file in &self.project.files {
            let location = models::resolved(&file.path);
            let has_workers = self.workers.is_some();
            let cases = file.cases.iter().flatten();
            for plan in cases.flat_map(|case| self.planner.of_case(case, &location, has_workers)) {
                used.extend(plan.models.into_iter().map(|file| &file.location));
                shadowed.extend(plan.shadowed.into_iter().map(|pair| (&pair[0].location, pair)));
            }
        }
        shadowed.retain(|location, [file, _]| {
            !(file.is_excluded || file.is_outside || used.contains(location))
        });
        let notices = shadowed.into_values().map(|pair| {
            let [file, best] = pair.map(|file| file.model.file());
            format!("{file} never ran: {best} has its id, and is nearer to the cases")
        });
        notices.collect()
    }

    async fn execute(
        &mut self,
        file: &CaseFile,
        case: &Case,
        steps: &[Instruction],
        warnings: &mut Vec<String>,
    ) -> Result<Option<Explained>, CallError> {
        let broker = self.broker;
        let location = models::resolved(&file.path);
        let plan = match self.planner.of_case(case, &location, self.workers.is_some()) {
            Ok(plan) => plan,
            Err(tie) => return Ok(Some(Explained::error(tie))),
        };
        broker.purge().await?;
        if let Some(workers) = &mut self.workers {
            workers.yield_to(broker, steps, &plan.models).await?;
        }
        let driver = Driver::new(broker, &plan.models).await?;
        self.deploy_all(&plan.models).await?;
        let is_rejected = |file: &&ModelFile| self.rejected.contains(&file.model.path);
        // The other file may be deployed for a second id that it defines.
        if let Some(file) = plan.shadowed.iter().map(|[_, best]| *best).find(is_rejected) {
            return Ok(Some(Explained::error(rejection(file))));
        }
        let mut runner = Runner::new(broker, driver, self.workers.as_deref_mut());
        let Err((index, failure)) = runner.run(steps).await else {
            for (index, step) in steps.iter().enumerate() {
                let warning =
                    warnings::of_step(broker, step, &plan.models).await?.or(runner.warning(index));
                warnings.extend(warning.map(|warning| located(case, index, &warning)));
            }
            warnings.extend(warnings::of_case(broker, steps).await?);
            warnings.extend(warnings::of_repetitions(broker, &case.steps).await?);
            warnings.extend(warnings::of_gateways(broker).await?);
            self.hits.collect(broker).await?;
            return Ok(self.rejected_but_used().await?.map(rejection).map(Explained::error));
        };
        let (expected, actual) = match failure {
            Failure::Mismatch { expected, actual } => (Some(expected), actual),
            Failure::Error(error) => (None, error),
            Failure::Endless(error) => {
                // Its history is huge, and may still grow while it is read.
                return Ok(Some(Explained { step: step(case, index), ..Explained::error(error) }));
            }
            Failure::Broken(error) => return Err(error),
        };
        self.hits.collect(broker).await?;
        warnings.extend(warnings::of_gateways(broker).await?);
        let executed = case.steps.get(..=index).unwrap_or_default();
        let mut cause = diagnosis::misspellings(executed, &Vec::from_iter(&self.project.models));
        if plan.models.is_empty() {
            let places = self.project.places();
            cause.push(format!(
                "no model for it is in {places}; name its file or folder if it is ignored or \
                 in another project"
            ));
            cause.push(PROJECT_BOUNDS.to_owned());
        }
        cause.extend(plan.models.iter().copied().filter(is_rejected).map(rejection));
        cause.extend(plan.ties);
        cause.extend(diagnosis::bypassed_mocks(executed, &plan.models));
        cause.extend(diagnosis::describe(broker, Extent::All, self.workers.as_deref()).await?);
        cause.extend(self.workers.is_some().then(|| PURGED.to_owned()));
        Ok(Some(Explained { step: step(case, index), expected, actual, cause }))
    }

    /// A rejected model that an instance of the current case has tried to use. Only its incident
    /// shows that, because the case may mock the model, take another path or compute the id.
    async fn rejected_but_used(&self) -> Result<Option<&'a ModelFile>, CallError> {
        if self.rejected.is_empty() {
            return Ok(None);
        }
        for incident in self.broker.client.all::<Incident>(json!({})).await? {
            let kind = match incident.error_type.as_str() {
                "CALLED_ELEMENT_ERROR" => "process",
                "CALLED_DECISION_ERROR" => "decision",
                "FORM_NOT_FOUND" => "form",
                "RESOURCE_NOT_FOUND" => "resource",
                _ => continue,
            };
            // Camunda's messages quote the missing id first, and no field has it.
            let Some(id) = incident.error_message.split('\'').nth(1) else { continue };
            for file in self.project.claimants(&(kind, id.to_owned())) {
                if self.rejected.contains(&file.model.path) {
                    return Ok(Some(file));
                }
            }
        }
        Ok(None)
    }

    async fn deploy_all(&mut self, files: &[&'a ModelFile]) -> Result<(), CallError> {
        self.sent.extend(files.iter().map(|file| file.model.path.as_path()));
        for deployment in plan::deployments(files) {
            self.deploy(deployment).await?;
        }
        Ok(())
    }

    /// Deploys models. A broken one is reported once, and fails only the cases that need it.
    async fn deploy(&mut self, mut models: Vec<Model>) -> Result<(), CallError> {
        loop {
            models.retain(|model| !self.rejected.contains(&model.path));
            if models.is_empty() {
                return Ok(());
            }
            let reason = match deploy::send(&self.broker.client, &models, "").await {
                Err(CallError::Rejected { code: Code::InvalidArgument, message, .. }) => message,
                other => return other.map(drop),
            };
            let located = models::locate(&reason, &models);
            let broken: Vec<&Model> =
                models.iter().filter(|model| model.is_named_in(&reason)).collect();
            if broken.is_empty() {
                return Err(CallError::Failed(located));
            }
            warn(&located);
            self.rejected.extend(broken.iter().map(|model| model.path.clone()));
        }
    }
}

fn rejection(file: &ModelFile) -> String {
    format!("{} was rejected, and is not deployed", file.model.file())
}

/// Reads all steps before the first one runs, and warns of the case's fields that have no effect.
fn read(case: &Case, warnings: &mut Vec<String>) -> Result<Vec<Instruction>, Explained> {
    for (field, value) in &case.ignored {
        if cases::has_assertion(value) {
            let error =
                format!("the assertions in `{field}` never run; move them to `instructions`");
            return Err(Explained::error(error));
        }
        warnings.push(format!("the case's field `{field}` is ignored"));
    }
    let read = |(index, json)| {
        cases::instruction(json)
            .map_err(|error| Explained { step: step(case, index), ..Explained::error(error) })
    };
    case.steps.iter().enumerate().map(read).collect()
}

fn located(case: &Case, index: usize, warning: &str) -> String {
    format!("step {}, line {}: {warning}", index + 1, case.lines[index])
}

fn step(case: &Case, index: usize) -> Option<Step> {
    let r#type = cases::kind(case.steps.get(index)?);
    Some(Step { number: index + 1, line: case.lines[index], r#type })
}
