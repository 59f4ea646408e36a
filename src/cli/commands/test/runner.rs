//! Runs the steps of one case. Each is decided when nothing more happens by itself.
//!
//! The Java library polls for ten seconds, so short timers fire while it waits. Here the clock
//! stands still, and jumps to the next timer if a step is not satisfied yet. Nobody knows when real
//! workers are done, so beside them such a step is repeated while the clock runs.

use std::time::{Duration, Instant};

use super::actions::Driver;
use super::broker::Broker;
use super::failure::Failure;
use super::instruction::{Action, Behavior, Instruction};
use super::workers::{POLL, Workers};
use super::{assertions, warnings};
use beegate_runtime::clock::whole_millis;

/// How far the clock may jump for one step, in milliseconds: the library's default timeout.
const PATIENCE: i64 = 10_000;
/// How long workers get to resolve an incident that blocks a step.
const INCIDENT_WAIT: Duration = Duration::from_secs(1);
/// How often mocks and behaviors may act in turn after one step.
const ROUNDS_MAX: usize = 1000;

/// A case in progress.
pub(super) struct Runner<'a, 'w> {
    broker: &'a Broker,
    driver: Driver<'a>,
    workers: Option<&'w mut Workers>,
    behaviors: Vec<Registered<'a>>,
    /// When the engine's next timer is due, in milliseconds since the epoch.
    next_due: Option<i64>,
}

struct Registered<'a> {
    behavior: &'a Behavior,
    /// The index of its step.
    step: usize,
    /// How often it has acted.
    turns: usize,
    /// False from an action until the conditions stop holding.
    is_armed: bool,
}

impl<'a, 'w> Runner<'a, 'w> {
    pub(super) const fn new(
        broker: &'a Broker,
        driver: Driver<'a>,
        workers: Option<&'w mut Workers>,
    ) -> Self {
        Self { broker, driver, workers, behaviors: Vec::new(), next_due: None }
    }

    /// Runs the instructions. The error has the index of the one that failed.
    pub(super) async fn run(&mut self, steps: &'a [Instruction]) -> Result<(), (usize, Failure)> {
        // A deployment can start timers.
        self.settle().await.map_err(|failure| (0, failure))?;
        for (index, step) in steps.iter().enumerate() {
            self.step(index, step).await.map_err(|failure| (index, failure))?;
        }
        let ending = match self.workers.as_mut().and_then(|workers| workers.abandoned.take()) {
            Some(reason) => Err(Failure::Error(reason)),
            None => self.driver.delayed.finish(self.broker).await,
        };
        ending.map_err(|failure| (steps.len().saturating_sub(1), failure))
    }

    /// The warning about a step, once all have run.
    pub(super) fn warning(&self, step: usize) -> Option<String> {
        let is_unused = self.behaviors.iter().any(|it| it.step == step && it.turns == 0);
        is_unused.then(|| "the behavior never acts".to_owned())
    }

    async fn step(&mut self, index: usize, step: &'a Instruction) -> Result<(), Failure> {
        let started = Instant::now();
        let start_time = self.driver.now();
        let mut blocked_since = None;
        loop {
            // Read first, so that the step sees all that a worker did before it ended.
            let obstacle = self.workers.as_mut().map(|it| it.obstacle(started)).transpose()?;
            let outcome = match step {
                Instruction::Assert(assertion) => assertions::check(self.broker, assertion).await,
                Instruction::Act(action) => self.driver.execute(action).await,
                Instruction::Behavior(behavior) => {
                    self.behaviors.push(Registered {
                        behavior,
                        step: index,
                        turns: 0,
                        is_armed: true,
                    });
                    Ok(())
                }
            };
            let Err(Failure::Mismatch { expected, actual }) = outcome else {
                outcome?;
                return self.finish(step).await;
            };
            let mut obstacle = obstacle.flatten();
            if let Some(workers) = &self.workers {
                let due_in = self.next_due.map(|due| due.saturating_sub(start_time));
                if !workers.are_blocked(self.broker, due_in).await? {
                    blocked_since = None;
                } else if blocked_since.get_or_insert_with(Instant::now).elapsed() > INCIDENT_WAIT {
                    let reason = "every active instance has an incident, and no job is open";
                    obstacle.get_or_insert_with(|| reason.to_owned());
                }
            }
            let time = match (obstacle, self.next_due) {
                (Some(reason), _) => {
                    return Err(Failure::mismatch(expected, format!("{actual}; {reason}")));
                }
                _ if self.workers.is_some() => {
                    tokio::time::sleep(POLL).await;
                    self.driver.now().max(start_time + whole_millis(started.elapsed()))
                }
                (_, Some(due)) if due <= start_time.saturating_add(PATIENCE) => due,
                _ => return Err(Failure::mismatch(expected, actual)),
            };
            self.driver.set_time(time).await?;
            self.settle().await?;
        }
    }

    async fn finish(&mut self, step: &Instruction) -> Result<(), Failure> {
        match step {
            Instruction::Assert(assertion) => {
                let mut reason =
                    warnings::why_vain(self.broker, assertion, self.driver.models).await?;
                if reason.is_none() {
                    reason = warnings::unknown_member(self.broker, assertion).await?;
                }
                return reason.map_or(Ok(()), |reason| Err(Failure::Error(reason)));
            }
            Instruction::Act(action) if takes_time(action) => self.driver.tick().await?,
            _ => {}
        }
        self.settle().await
    }

    /// Lets the engine, the workers and the behaviors work until none has anything to do.
    async fn settle(&mut self) -> Result<(), Failure> {
        for _ in 0..ROUNDS_MAX {
            let engine = match &mut self.workers {
                Some(workers) => workers.idle(self.broker).await?,
                None => self.broker.idle().await?,
            };
            if !engine.idle {
                let reason = "the engine does not come to rest; a process may loop without waiting";
                return Err(Failure::Endless(reason.to_owned()));
            }
            self.next_due = engine.next_due_milli;
            self.driver.delayed.receive(self.broker).await?;
            if self.driver.run_workers().await? == 0 && !self.run_behavior().await? {
                return Ok(());
            }
            self.driver.tick().await?;
        }
        Err(Failure::Endless(format!(
            "the mocks still have work after {ROUNDS_MAX} rounds; a process may loop endlessly"
        )))
    }

    /// Runs the action of the first behavior that is due. Returns whether there was one.
    async fn run_behavior(&mut self) -> Result<bool, Failure> {
        for registered in &mut self.behaviors {
            let Behavior { conditions, actions } = registered.behavior;
            let mut holds = true;
            for condition in conditions {
                holds = holds && is_satisfied(assertions::check(self.broker, condition).await)?;
            }
            registered.is_armed |= !holds;
            let action = &actions[registered.turns.min(actions.len() - 1)];
            if holds && registered.is_armed && is_satisfied(self.driver.execute(action).await)? {
                registered.turns += 1;
                // In a loop, the next task appears before the conditions can be seen to fail.
                registered.is_armed = ends_a_task(action);
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn is_satisfied(outcome: Result<(), Failure>) -> Result<bool, Failure> {
    match outcome {
        Ok(()) => Ok(true),
        Err(Failure::Mismatch { .. }) => Ok(false),
        Err(failure) => Err(failure),
    }
}

/// Preparations take none, so that an instance starts exactly at the time that a case has set.
const fn takes_time(action: &Action) -> bool {
    !matches!(
        action,
        Action::SetTime { .. }
            | Action::IncreaseTime { .. }
            | Action::MockChildProcess { .. }
            | Action::MockDmnDecision { .. }
            | Action::MockJobWorkerCompleteJob { .. }
            | Action::MockJobWorkerThrowBpmnError { .. }
    )
}

const fn ends_a_task(action: &Action) -> bool {
    matches!(
        action,
        Action::CompleteJob { .. }
            | Action::CompleteJobAdHocSubProcess(_)
            | Action::CompleteJobUserTaskListener(_)
            | Action::CompleteUserTask { .. }
            | Action::ThrowBpmnErrorFromJob { .. }
    )
}
