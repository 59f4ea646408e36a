//! `beegate test --worker COMMAND`: real workers beside the cases.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::json;

use super::actions::Driver;
use super::broker::{Broker, Idle};
use super::failure::{Failure, listed};
use super::instruction::{Action, Instruction};
use super::project::ModelFile;
use super::{command, select};
use crate::error::CallError;
use crate::output::warn;
use beegate_operations::Rest as _;
use beegate_rest_model::items::Job;
use beegate_rest_model::workers::Report;
use beegate_runtime::os::Shell;

const POLL: Duration = Duration::from_millis(20);
/// A command has started once it has asked for no further job type for this long.
const QUIET: Duration = Duration::from_secs(1);

/// The running commands. Dropping this stops them.
pub(super) struct Workers {
    commands: Vec<(String, Shell)>,
    timeout: Duration,
    /// The job types that the current case handles itself.
    paused: BTreeSet<String>,
}

impl Drop for Workers {
    fn drop(&mut self) {
        for (line, shell) in self.commands.drain(..) {
            if let Err(error) = shell.stop() {
                warn(format!("cannot wait for the worker `{line}`: {error}"));
            }
        }
    }
}

impl Workers {
    /// Starts the commands in turn, and waits until each asks for jobs.
    pub(super) async fn start(
        broker: &Broker,
        lines: &[String],
        timeout: Duration,
    ) -> Result<Self, CallError> {
        let mut workers = Self { commands: Vec::new(), timeout, paused: BTreeSet::new() };
        let mut known = 0;
        for line in lines {
            let shell = Shell::start(line, |shell| {
                command::connect(shell, &broker.addresses, &broker.addresses.monitoring);
            })?;
            workers.commands.push((line.clone(), shell));
            let (before, mut changed) = (known, Instant::now());
            while known == before || changed.elapsed() < QUIET {
                tokio::time::sleep(POLL).await;
                let (exit, count) = (workers.exit()?, asked(broker).await?.len());
                if count > known {
                    (known, changed) = (count, Instant::now());
                } else if let Some(reason) = exit.or(workers.overdue(changed))
                    && known == before
                {
                    return Err(CallError::Failed(format!(
                        "`{line}` has asked for no job: {reason}"
                    )));
                }
            }
        }
        Ok(workers)
    }

    /// Pauses the job types that a case handles, so that no worker races with its steps.
    pub(super) async fn yield_to(
        &mut self,
        broker: &Broker,
        steps: &[Instruction],
        models: &[&ModelFile],
    ) -> Result<(), CallError> {
        let actions = steps.iter().flat_map(|step| match step {
            Instruction::Act(action) => std::slice::from_ref(action),
            Instruction::Behavior(behavior) => &behavior.actions,
            Instruction::Assert(_) => &[],
        });
        let named = BTreeSet::from_iter(actions.flat_map(|action| job_types(action, models)));
        for job_type in named.symmetric_difference(&self.paused) {
            let action = if named.contains(job_type) { "pause" } else { "resume" };
            let job_type = utf8_percent_encode(job_type, NON_ALPHANUMERIC);
            let IgnoredAny =
                admin(broker, Method::POST, &format!("job-types/{job_type}/{action}")).await?;
        }
        self.paused = named;
        Ok(())
    }

    /// Waits until the engine is idle, and no job is open that a worker has asked for.
    pub(super) async fn idle(
        &mut self,
        broker: &Broker,
        driver: &mut Driver<'_>,
    ) -> Result<Idle, Failure> {
        let (started, mut finished) = (Instant::now(), None);
        loop {
            let obstacle = self.exit()?.or(self.overdue(started));
            let (types, engine) = (&asked(broker).await? - &self.paused, broker.idle().await?);
            let mut jobs: Vec<Job> = broker.client.all(json!({})).await?;
            let count = jobs.len();
            jobs.retain(|job| {
                types.contains(&job.r#type)
                    && job.retries > 0
                    && select::OPEN.contains(&&*job.state)
            });
            // The engine stays idle only if no worker had a job both before and after it was asked.
            if !engine.idle || (jobs.is_empty() && finished.replace(count) == Some(count)) {
                return Ok(engine);
            } else if jobs.is_empty() {
                continue;
            } else if let Some(reason) = obstacle {
                let types = listed(BTreeSet::from_iter(jobs.iter().map(|job| &job.r#type)), "");
                return Err(Failure::Error(format!("jobs of {types} are still open: {reason}")));
            }
            tokio::time::sleep(POLL).await;
            // A back-off ends only if the clock runs.
            if jobs.iter().any(|job| job.state == "FAILED") {
                driver.set_time(driver.now() + POLL.as_millis() as i64).await?;
            }
        }
    }

    fn exit(&mut self) -> Result<Option<String>, CallError> {
        for (line, Shell { child, .. }) in &mut self.commands {
            if let Some(status) = child.try_wait()? {
                return Ok(Some(format!("the worker `{line}` has ended with {status}")));
            }
        }
        Ok(None)
    }

    fn overdue(&self, since: Instant) -> Option<String> {
        let timeout = self.timeout;
        (since.elapsed() > timeout).then(|| format!("--worker-timeout {timeout:?} has passed"))
    }
}

/// The types of the jobs that an action may handle.
fn job_types(action: &Action, models: &[&ModelFile]) -> Vec<String> {
    let selector = match action {
        Action::MockJobWorkerCompleteJob { job_type, .. }
        | Action::MockJobWorkerThrowBpmnError { job_type, .. } => return vec![job_type.clone()],
        Action::CompleteJob { job_selector, .. }
        | Action::ThrowBpmnErrorFromJob { job_selector, .. } => job_selector,
        Action::CompleteJobAdHocSubProcess(completion) => &completion.job_selector,
        Action::CompleteJobUserTaskListener(completion) => &completion.job_selector,
        _ => return Vec::new(),
    };
    if let Some(job_type) = &selector.job_type {
        return vec![job_type.clone()];
    }
    models
        .iter()
        .flat_map(|file| &file.outline.processes)
        .filter(|process| selector.process_definition_id.iter().all(|id| *id == process.id))
        .flat_map(|process| &process.elements)
        .filter(|element| selector.element_id.iter().all(|id| *id == element.id))
        .filter_map(|element| element.job_type.clone())
        .collect()
}

/// The job types that workers have polled or streamed.
async fn asked(broker: &Broker) -> Result<BTreeSet<String>, CallError> {
    let report: Report = admin(broker, Method::GET, "workers?scope=local").await?;
    let asked = report.job_types.into_iter().filter(|job_type| job_type.asked_ms_ago.is_some());
    Ok(asked.map(|job_type| job_type.name.job_type).collect())
}

async fn admin<T: DeserializeOwned>(
    broker: &Broker,
    method: Method,
    path: &str,
) -> Result<T, CallError> {
    let Some(admin) = &broker.addresses.admin else {
        return Err(CallError::Failed("--worker needs the broker's admin port".to_owned()));
    };
    broker.client.http().await?.json(method, &format!("{admin}/{path}"), None, None).await
}
