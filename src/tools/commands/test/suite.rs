//! Runs a project's cases one after another, each on a purged broker with the models deployed.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Instant;

use tonic::Code;

use super::actions::Driver;
use super::broker::Broker;
use super::cases::{self, Case, CaseFile};
use super::coverage::Hits;
use super::diagnosis::{self, Extent};
use super::failure::Failure;
use super::instruction::Instruction;
use super::project::{self, ModelFile, Project};
use super::report::{Explained, Outcome, Step};
use super::runner::Runner;
use crate::commands::deploy;
use crate::error::CallError;
use crate::output::warn;
use crate::project::models::{self, Model};

/// A run of a project's cases.
pub(super) struct Suite<'a> {
    broker: &'a Broker,
    project: &'a Project,
    /// The models that the broker has rejected.
    rejected: BTreeSet<PathBuf>,
    pub(super) hits: Hits,
}

impl<'a> Suite<'a> {
    pub(super) fn new(broker: &'a Broker, project: &'a Project) -> Self {
        Self { broker, project, rejected: BTreeSet::new(), hits: Hits::default() }
    }

    /// Runs one case of a file.
    pub(super) async fn run(&mut self, file: &CaseFile, case: &Case) -> Result<Outcome, CallError> {
        let started = Instant::now();
        let failure = match read(file, case) {
            Ok(steps) => self.execute(file, case, &steps).await?,
            Err(failure) => Some(failure),
        };
        let (file, name) = (file.path.display().to_string(), case.name.clone());
        Ok(Outcome { file, name, seconds: started.elapsed().as_secs_f64(), failure })
    }

    async fn execute(
        &mut self,
        file: &CaseFile,
        case: &Case,
        steps: &[Instruction],
    ) -> Result<Option<Explained>, CallError> {
        let (broker, models) = (self.broker, self.project.models_near(&file.path));
        broker.purge().await?;
        let driver = Driver::new(broker, &models).await?;
        for deployment in project::deployments(&models) {
            self.deploy(deployment).await?;
        }
        let Err((index, failure)) = Runner::new(broker, driver).run(steps).await else {
            self.hits.collect(broker).await?;
            return Ok(None);
        };
        let (expected, actual) = match failure {
            Failure::Mismatch { expected, actual } => (Some(expected), actual),
            Failure::Error(error) => (None, error),
            Failure::Endless(error) => {
                // Its history is huge, and may still grow while it is read.
                let step = step(case, index);
                return Ok(Some(Explained { step, actual: error, ..Explained::default() }));
            }
            Failure::Broken(error) => return Err(error),
        };
        self.hits.collect(broker).await?;
        let executed = case.steps.get(..=index).unwrap_or_default();
        let mut cause = diagnosis::misspellings(executed, &models);
        cause.extend(self.rejections(&models));
        cause.extend(diagnosis::describe(broker, Extent::All).await?);
        Ok(Some(Explained { step: step(case, index), expected, actual, cause }))
    }

    /// Deploys models. A broken one is reported once, and fails only the cases that need it.
    async fn deploy(&mut self, mut models: Vec<Model>) -> Result<(), CallError> {
        loop {
            models.retain(|model| !self.rejected.contains(&model.path));
            if models.is_empty() {
                return Ok(());
            }
            let reason = match deploy::send(&self.broker.client, &models, "").await {
                Err(CallError::Rejected { code: Code::InvalidArgument, message }) => message,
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

    fn rejections(&self, models: &[&ModelFile]) -> Vec<String> {
        let rejected = models.iter().filter(|file| self.rejected.contains(&file.model.path));
        rejected
            .map(|file| format!("{} was rejected, and is not deployed", file.model.file()))
            .collect()
    }
}

/// Reads all steps before the first one runs, and warns of the fields that have no effect.
fn read(file: &CaseFile, case: &Case) -> Result<Vec<Instruction>, Explained> {
    let read = |(index, json)| {
        let mut ignored = Vec::new();
        let instruction = cases::instruction(json, &mut ignored);
        for field in ignored {
            let (file, name, number) = (file.path.display(), &case.name, index + 1);
            warn(format!("warning: {file}: {name}: step {number}: the field `{field}` is ignored"));
        }
        instruction.map_err(|actual| Explained {
            step: step(case, index),
            actual,
            ..Explained::default()
        })
    };
    case.steps.iter().enumerate().map(read).collect()
}

fn step(case: &Case, index: usize) -> Option<Step> {
    Some(Step { number: index + 1, r#type: cases::kind(case.steps.get(index)?) })
}
