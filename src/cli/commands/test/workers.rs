//! `beegate test --worker COMMAND`: real workers beside the cases.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use http::{HeaderValue, Method};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::json;

use super::broker::{Broker, Idle};
use super::instruction::{Action, Instruction};
use super::project::ModelFile;
use super::{environment, select};
use crate::client::bearer;
use crate::error::CallError;
use crate::output::warn;
use beegate_operations::{Rest as _, waits};
use beegate_rest_model::Key;
use beegate_rest_model::items::{Instance, Job, Subscription};
use beegate_rest_model::tree::{Tree, WaitKind};
use beegate_rest_model::workers::Report;
use beegate_runtime::clock::whole_millis;
use beegate_runtime::os::Shell;

pub(super) const POLL: Duration = Duration::from_millis(20);
/// How long open jobs delay the next step. A worker may keep a job for later.
const JOB_WAIT: Duration = Duration::from_secs(10);

/// The running commands. Dropping this stops them.
pub(super) struct Workers {
    commands: Vec<(String, Shell)>,
    timeout: Duration,
    /// The header with `admin.token`, if the broker has one.
    authorization: Option<HeaderValue>,
    /// The job types that the current case handles itself.
    paused: BTreeSet<String>,
    /// The job types that workers have polled or streamed.
    asked: BTreeSet<String>,
    /// The jobs of the current case that have outlasted [`JOB_WAIT`].
    kept: BTreeSet<Key>,
    /// Why the current case did not wait for an open job. What it denies may then be untrue.
    pub(super) abandoned: Option<String>,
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
        let loaded = broker.loader.load_for_client().map_err(CallError::Configuration)?;
        let token = &loaded.config.admin.token;
        let authorization = if token.is_empty() { None } else { Some(bearer(token)?) };
        let (commands, paused, asked, kept) = Default::default();
        let mut workers =
            Self { commands, timeout, authorization, paused, asked, kept, abandoned: None };
        for line in lines {
            let shell = Shell::start(line, |shell| {
                environment::connect(shell, &broker.addresses, &broker.addresses.monitoring);
            })?;
            workers.commands.push((line.clone(), shell));
            let known = workers.asked.len();
            let started = Instant::now();
            while workers.asked.len() == known {
                tokio::time::sleep(POLL).await;
                let obstacle = workers.obstacle(started)?;
                workers.note_asked(broker).await?;
                if let Some(reason) = obstacle.filter(|_| workers.asked.len() == known) {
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
                self.admin(broker, Method::POST, &format!("job-types/{job_type}/{action}")).await?;
        }
        self.paused = named;
        self.kept.clear();
        self.abandoned = None;
        Ok(())
    }

    /// Waits until the engine is idle, and the workers have ended, put off or kept their jobs.
    /// Otherwise an assertion that denies something would pass before they have acted.
    pub(super) async fn idle(&mut self, broker: &Broker) -> Result<Idle, CallError> {
        let started = Instant::now();
        let mut finished = None;
        loop {
            // Read first, so that the jobs show all that a worker did before it ended.
            let ending = self.ending()?;
            let is_over = ending.is_some() || started.elapsed() > JOB_WAIT.min(self.timeout);
            self.note_asked(broker).await?;
            let types = &self.asked - &self.paused;
            let engine = broker.idle().await?;
            let mut jobs: Vec<Job> = broker.client.all(json!({})).await?;
            let count = jobs.len();
            jobs.retain(|job| {
                let has_attempts = job.state != "FAILED" || job.retries > 0;
                let is_open = select::OPEN.contains(&&*job.state) && has_attempts;
                is_open && types.contains(&job.r#type) && !self.kept.contains(&job.job_key)
            });
            let backing_off = backing_off(broker, &jobs).await?;
            jobs.retain(|job| !backing_off.contains(&job.job_key));
            if let Some((ending, job)) = ending.zip(jobs.first()) {
                let job_type = &job.r#type;
                self.abandoned = Some(format!("a job of type '{job_type}' is open, but {ending}"));
            }
            // The engine stays idle only if no worker had a job both before and after it was asked.
            if is_over
                || !engine.idle
                || (jobs.is_empty() && finished.replace(count) == Some(count))
            {
                self.kept.extend(jobs.iter().map(|job| job.job_key));
                return Ok(engine);
            } else if !jobs.is_empty() {
                tokio::time::sleep(POLL).await;
            }
        }
    }

    /// Why no worker gets the jobs of a type.
    pub(super) fn why_not_given(&self, job_type: &str) -> Option<String> {
        let reason = match (self.paused.contains(job_type), self.asked.contains(job_type)) {
            (true, _) => "the whole type is paused, because the case mocks or selects such a job",
            (_, false) => "none has asked for them",
            _ => return None,
        };
        Some(format!("no worker gets jobs of type '{job_type}': {reason}"))
    }

    /// Why a wait for the workers must end.
    pub(super) fn obstacle(&mut self, since: Instant) -> Result<Option<String>, CallError> {
        let timeout = self.timeout;
        let is_late = since.elapsed() > timeout;
        let late = is_late.then(|| format!("--worker-timeout {timeout:?} has passed"));
        Ok(self.ending()?.or(late))
    }

    /// Whether incidents block all active instances, and no job, message or timer can move one
    /// before the timeout. `due_in` is the time from the start of the wait to the next timer.
    pub(super) async fn are_blocked(
        &self,
        broker: &Broker,
        due_in: Option<i64>,
    ) -> Result<bool, CallError> {
        if due_in.is_some_and(|millis| millis <= whole_millis(self.timeout)) {
            return Ok(false);
        }
        let active: Vec<Instance> = broker.client.all(json!({"state": "ACTIVE"})).await?;
        if active.is_empty() || active.iter().any(|it| it.has_incident != Some(true)) {
            return Ok(false);
        }
        for instance in &active {
            let id = &instance.process_definition_id;
            let model = broker.client.process(instance.process_definition_key, id).await?;
            let filter = json!({"processInstanceKey": instance.process_instance_key});
            let subscriptions: Vec<Subscription> = broker.client.all(filter).await?;
            if subscriptions.iter().any(|one| waits::is_open(one, model.as_ref())) {
                return Ok(false);
            }
        }
        Ok(broker.client.first::<Job>(select::open_jobs()).await?.is_none())
    }

    /// Names a worker that has ended.
    fn ending(&mut self) -> Result<Option<String>, CallError> {
        for (line, Shell { child, .. }) in &mut self.commands {
            if let Some(status) = child.try_wait()? {
                return Ok(Some(format!("the worker `{line}` has ended with {status}")));
            }
        }
        Ok(None)
    }

    async fn note_asked(&mut self, broker: &Broker) -> Result<(), CallError> {
        let report: Report = self.admin(broker, Method::GET, "workers?scope=local").await?;
        let asked = report.job_types.into_iter().filter(|job_type| job_type.asked_ms_ago.is_some());
        self.asked.extend(asked.map(|job_type| job_type.name.job_type));
        Ok(())
    }

    async fn admin<T: DeserializeOwned>(
        &self,
        broker: &Broker,
        method: Method,
        path: &str,
    ) -> Result<T, CallError> {
        let Some(admin) = &broker.addresses.admin else {
            return Err(CallError::Failed("--worker needs the broker's admin port".to_owned()));
        };
        let url = format!("{admin}/{path}");
        broker.client.http().await?.json(method, &url, self.authorization.clone(), None).await
    }
}

/// Which of these jobs have failed, and return only when the clock moves. A search does not show that.
async fn backing_off(broker: &Broker, jobs: &[Job]) -> Result<BTreeSet<Key>, CallError> {
    let failed = jobs.iter().filter(|job| job.state == "FAILED");
    let mut keys = BTreeSet::new();
    for instance in BTreeSet::from_iter(failed.map(|job| job.process_instance_key)) {
        let tree: Tree = broker.client.get(&format!("process-instances/{instance}/tree")).await?;
        for wait in tree.items.into_iter().flat_map(|node| node.waits) {
            if let WaitKind::Job { job_key, retry_at: Some(_), .. } = wait.kind {
                keys.insert(job_key);
            }
        }
    }
    Ok(keys)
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
