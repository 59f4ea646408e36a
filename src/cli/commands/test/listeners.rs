//! The commands that wait for task listeners.
//!
//! A broker responds to the completion or update of a user task only after its listeners. The case
//! itself handles their jobs, so it must go on without the response.

use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use serde_json::json;
use tokio::time::timeout;

use super::broker::Broker;
use super::failure::Failure;
use super::select;
use super::workers::POLL;
use crate::error::CallError;
use beegate_operations::Rest as _;
use beegate_rest_model::Key;
use beegate_rest_model::items::Job;

type Response = Result<(), CallError>;

/// The outstanding responses, each with the element instance whose listeners delay it.
#[derive(Default)]
pub(super) struct Delayed<'a>(Vec<(Key, LocalBoxFuture<'a, Response>)>);

impl<'a> Delayed<'a> {
    /// Runs a command for an element instance until it has a response or waits for a listener.
    pub(super) async fn start(
        &mut self,
        broker: &Broker,
        element: Key,
        command: impl Future<Output = Response> + 'a,
    ) -> Result<(), Failure> {
        let mut command = command.boxed_local();
        loop {
            if let Ok(response) = timeout(POLL, &mut command).await {
                return Ok(response?);
            }
            if listener_job(broker, element).await?.is_some() {
                self.0.push((element, command));
                return Ok(());
            }
        }
    }

    /// Takes the responses whose listeners have ended. A listener's denial is an error.
    pub(super) async fn receive(&mut self, broker: &Broker) -> Result<(), Failure> {
        for (element, command) in std::mem::take(&mut self.0) {
            match listener_job(broker, element).await? {
                Some(_) => self.0.push((element, command)),
                None => command.await?,
            }
        }
        Ok(())
    }

    /// Fails if a command has never taken effect.
    pub(super) async fn finish(&mut self, broker: &Broker) -> Result<(), Failure> {
        for (element, command) in std::mem::take(&mut self.0) {
            if let Some(job) = listener_job(broker, element).await? {
                return Err(Failure::Error(format!(
                    "the case has ended, but its change of the user task `{}` still waits for the \
                     listener `{}`",
                    job.element_id.unwrap_or_default(),
                    job.r#type
                )));
            }
            command.await?;
        }
        Ok(())
    }
}

async fn listener_job(broker: &Broker, element: Key) -> Result<Option<Job>, CallError> {
    let mut filter = select::open_jobs();
    filter["kind"] = json!("TASK_LISTENER");
    filter["elementInstanceKey"] = json!(element);
    broker.client.first(filter).await
}
