//! Executes the instructions that change something, and holds a case's clock and mocked workers.

use std::collections::BTreeMap;

use http::{Method, StatusCode};
use jiff::{Span, SpanRelativeTo, Timestamp};
use serde_json::{Value, json};

use super::broker::Broker;
use super::failure::Failure;
use super::instruction::{
    Action, AdHocCompletion, Creation, IncidentSelector, ListenerCompletion, Message, Variables,
};
use super::listeners::Delayed;
use super::project::ModelFile;
use super::{mocks, select};
use crate::commands::deploy;
use crate::error::CallError;
use crate::project::models::Model;
use beegate_model::{Millis, UtcTime};
use beegate_operations::{Rest as _, incidents};
use beegate_rest_model::items::{Incident, Job, State};
use beegate_rest_model::{Json, Object, object};

/// The time to live of a message in the Java client, in milliseconds.
const TIME_TO_LIVE: i64 = 60 * 60 * 1000;

type Done = Result<(), Failure>;

/// What a worker does with a job.
#[derive(Clone, Copy)]
enum Work<'a> {
    Complete { variables: &'a Variables, use_example_data: bool },
    Throw { code: &'a str, message: Option<&'a str>, variables: &'a Variables },
}

/// The client side of one case.
pub(super) struct Driver<'a> {
    broker: &'a Broker,
    /// The deployed models, those that count first.
    pub(super) models: &'a [&'a ModelFile],
    /// Where the broker's clock stands, in milliseconds since the epoch.
    now: i64,
    /// The mocked workers by job type.
    workers: BTreeMap<&'a str, Work<'a>>,
    pub(super) delayed: Delayed<'a>,
}

impl<'a> Driver<'a> {
    /// Stops the broker's clock at the current time, so that nothing depends on speed.
    pub(super) async fn new(
        broker: &'a Broker,
        models: &'a [&'a ModelFile],
    ) -> Result<Self, CallError> {
        let now = Timestamp::now().as_millisecond();
        broker.pin_clock(now).await?;
        Ok(Self { broker, models, now, workers: BTreeMap::new(), delayed: Delayed::default() })
    }

    pub(super) const fn now(&self) -> i64 {
        self.now
    }

    pub(super) async fn set_time(&mut self, time: i64) -> Done {
        self.now = time;
        Ok(self.broker.pin_clock(time).await?)
    }

    /// Lets a millisecond pass, if a model can notice that.
    pub(super) async fn tick(&mut self) -> Done {
        if self.models.iter().any(|file| file.outline.text.contains("now(")) {
            self.broker.idle().await?;
            self.set_time(self.now + 1).await?;
        }
        Ok(())
    }

    /// Executes an action. If what it selects does not exist, nothing has changed.
    pub(super) async fn execute(&mut self, action: &'a Action) -> Done {
        let broker = self.broker;
        match action {
            Action::BroadcastSignal { signal_name, variables } => {
                let signal = object! {"signalName": signal_name, "variables": variables};
                self.post("signals/broadcast", signal).await
            }
            Action::CompleteJob { job_selector, variables, use_example_data } => {
                let work = Work::Complete { variables, use_example_data: *use_example_data };
                Ok(self.work(&select::job(broker, job_selector, None).await?, work).await??)
            }
            Action::CompleteJobAdHocSubProcess(completion) => {
                self.complete_ad_hoc(completion).await
            }
            Action::CompleteJobUserTaskListener(result) => self.complete_listener(result).await,
            Action::CompleteUserTask { user_task_selector, variables, use_example_data } => {
                let task = select::user_task(broker, user_task_selector, true).await?;
                let variables = if *use_example_data {
                    self.example_data(&task.process_definition_id, &task.element_id)?
                } else {
                    variables.clone()
                };
                let path = format!("user-tasks/{}/completion", task.user_task_key);
                let request = object! {"variables": variables};
                let command = async move { broker.client.send(Method::POST, &path, request).await };
                self.delayed.start(broker, task.element_instance_key, command).await
            }
            Action::CorrelateMessage(message) => {
                self.post("messages/correlation", body(message)).await
            }
            Action::CreateProcessInstance(creation) => self.create(creation).await,
            Action::EvaluateConditionalStartEvent { variables } => {
                self.post("conditionals/evaluation", object! {"variables": variables}).await
            }
            Action::EvaluateDecision { decision_definition_selector: selector, variables } => {
                let id = &selector.decision_definition_id;
                let request = object! {"decisionDefinitionId": id, "variables": variables};
                self.post("decision-definitions/evaluation", request).await
            }
            Action::IncreaseTime { duration } => self.increase_time(*duration).await,
            Action::MockChildProcess { process_definition_id: id, version_tag, variables } => {
                self.deploy(mocks::process(id, version_tag.as_deref(), variables)?).await
            }
            Action::MockDmnDecision { decision_definition_id, decision_output, variables } => {
                let output = decision_output.clone().unwrap_or_else(|| Json::of(variables));
                self.deploy(mocks::decision(decision_definition_id, &output)?).await
            }
            Action::MockJobWorkerCompleteJob { job_type, variables, use_example_data } => {
                let work = Work::Complete { variables, use_example_data: *use_example_data };
                self.mock_worker(job_type, work)
            }
            Action::MockJobWorkerThrowBpmnError {
                job_type,
                error_code,
                error_message,
                variables,
            } => {
                let work =
                    Work::Throw { code: error_code, message: error_message.as_deref(), variables };
                self.mock_worker(job_type, work)
            }
            Action::PublishMessage(message) => {
                let lifetime = message.time_to_live.unwrap_or(TIME_TO_LIVE);
                let request = body(message)
                    .with("timeToLive", &lifetime)
                    .with("messageId", &message.message_id);
                self.post("messages/publication", request).await
            }
            Action::ResolveIncident { incident_selector } => self.resolve(incident_selector).await,
            Action::SetTime { time } => self.set_time(time.millis().0).await,
            Action::ThrowBpmnErrorFromJob {
                job_selector,
                error_code,
                error_message,
                variables,
            } => {
                let work =
                    Work::Throw { code: error_code, message: error_message.as_deref(), variables };
                Ok(self.work(&select::job(broker, job_selector, None).await?, work).await??)
            }
            Action::UpdateVariables {
                process_instance_selector,
                element_selector,
                variables,
                create_local_variables: local,
            } => {
                let element = element_selector.as_ref();
                let state = Some(State::Active);
                let scope =
                    select::scope(broker, process_instance_selector, element, state).await?;
                let path = format!("element-instances/{scope}/variables");
                let request = object! {"variables": variables, "local": local};
                let command = async move { broker.client.send(Method::PUT, &path, request).await };
                self.delayed.start(broker, scope, command).await
            }
        }
    }

    fn mock_worker(&mut self, job_type: &'a str, work: Work<'a>) -> Done {
        if self.workers.insert(job_type, work).is_some() {
            return Err(Failure::Error(format!(
                "`{job_type}` is already mocked, and in Camunda Process Test both mocks would compete \
                 for its jobs; use COMPLETE_JOB or THROW_BPMN_ERROR_FROM_JOB for each job"
            )));
        }
        Ok(())
    }

    /// Lets the mocked workers handle the open jobs. Returns how many there were.
    pub(super) async fn run_workers(&self) -> Result<usize, Failure> {
        if self.workers.is_empty() {
            return Ok(0);
        }
        let mut filter = select::open_jobs();
        filter["type"] = json!({"$in": Vec::from_iter(self.workers.keys())});
        let jobs: Vec<Job> = self.broker.client.all(filter).await?;
        for job in &jobs {
            let Some(work) = self.workers.get(job.r#type.as_str()) else { continue };
            match self.work(job, *work).await? {
                // An earlier job has ended this one.
                Err(CallError::Status { status: StatusCode::NOT_FOUND, .. }) => {}
                response => response?,
            }
        }
        Ok(jobs.len())
    }

    /// Handles a job. The inner result is the broker's response.
    async fn work(&self, job: &Job, work: Work<'_>) -> Result<Result<(), CallError>, Failure> {
        let (operation, request) = match work {
            Work::Complete { use_example_data: true, .. } => {
                let element = job.element_id.as_deref().unwrap_or_default();
                let variables = self.example_data(&job.process_definition_id, element)?;
                ("completion", object! {"variables": variables})
            }
            Work::Complete { variables, .. } => ("completion", object! {"variables": variables}),
            Work::Throw { code, message, variables } => (
                "error",
                object! {"errorCode": code, "errorMessage": message, "variables": variables},
            ),
        };
        let path = format!("jobs/{}/{operation}", job.job_key);
        Ok(self.broker.client.send(Method::POST, &path, request).await)
    }

    /// The example data of an element. Without any, it is completed without variables.
    fn example_data(&self, process: &str, element: &str) -> Result<Variables, Failure> {
        let mut processes = self.models.iter().flat_map(|model| &model.outline.processes);
        let process = processes.find(|candidate| candidate.id == process);
        let data = process.and_then(|process| process.element(element)?.example_data.as_deref());
        serde_json::from_str(data.unwrap_or("{}")).map_err(|error| {
            Failure::Error(format!("the example data of `{element}` is not a JSON object: {error}"))
        })
    }

    async fn create(&self, creation: &Creation) -> Done {
        let starts = creation.start_instructions.iter();
        let starts: Vec<Value> =
            starts.map(|start| json!({"elementId": start.element_id})).collect();
        let mut request = object! {
            "processDefinitionId": creation.process_definition_selector.process_definition_id,
            "variables": creation.variables,
            "startInstructions": starts,
        };
        if !creation.runtime_instructions.is_empty() {
            request = request.with("runtimeInstructions", &creation.runtime_instructions);
        }
        self.post("process-instances", request).await
    }

    async fn complete_ad_hoc(&self, completion: &AdHocCompletion) -> Done {
        let kind = Some("AD_HOC_SUB_PROCESS");
        let job = select::job(self.broker, &completion.job_selector, kind).await?;
        let result = object! {
            "type": "adHocSubProcess",
            "activateElements": completion.activate_elements,
            "isCancelRemainingInstances": completion.cancel_remaining_instances,
            "isCompletionConditionFulfilled": completion.completion_condition_fulfilled,
        };
        let request = object! {"variables": completion.variables, "result": result};
        self.post(&format!("jobs/{}/completion", job.job_key), request).await
    }

    async fn complete_listener(&self, completion: &ListenerCompletion) -> Done {
        let job = select::job(self.broker, &completion.job_selector, Some("TASK_LISTENER")).await?;
        let result = if completion.denied {
            object! {"type": "userTask", "denied": true, "deniedReason": completion.denied_reason}
        } else {
            object! {"type": "userTask", "corrections": completion.corrections}
        };
        self.post(&format!("jobs/{}/completion", job.job_key), object! {"result": result}).await
    }

    async fn resolve(&self, selector: &IncidentSelector) -> Done {
        let fields = [
            ("elementId", &selector.element_id),
            ("processDefinitionId", &selector.process_definition_id),
        ];
        let incident: Incident =
            select::first(self.broker, "an incident", &fields, json!({"state": "ACTIVE"})).await?;
        // The Java library always leaves the job one retry.
        Ok(incidents::resolve(&self.broker.client, &incident, Some(1)).await?)
    }

    async fn increase_time(&mut self, span: Span) -> Done {
        let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).map_err(|_| {
            Failure::Error(format!(
                "the time cannot be increased by {span}; use days or smaller units"
            ))
        })?;
        let later =
            UtcTime::from_millis(Millis(self.now)).and_then(|now| now.0.checked_add(duration).ok());
        let too_late = || Failure::Error("the clock cannot go beyond 9999-12-31".to_owned());
        self.set_time(UtcTime(later.ok_or_else(too_late)?).millis().0).await
    }

    async fn deploy(&self, mock: Model) -> Done {
        Ok(deploy::deploy(&self.broker.client, &[mock], "").await.map(drop)?)
    }

    async fn post(&self, path: &str, request: Object) -> Done {
        Ok(self.broker.client.send(Method::POST, path, request).await?)
    }
}

fn body(message: &Message) -> Object {
    let Message { name, correlation_key, variables, .. } = message;
    object! {"name": name, "correlationKey": correlation_key, "variables": variables}
}
