//! The job half of the gateway: starts its actors, and brings them what clients and brokers send.

use std::sync::Arc;

use super::activation::{self, Activate, GiveBack, JobsAvailable};
use super::job_caller::{CallerLeft, DeliverySender, JobCaller};
use super::job_stream::{self, Open, Pushed, Recreate};
use super::shared::{Retire, Shared};
use super::submitter::Submitter;
use beegate_model::{ActivateJobs, DEFAULT_GROUP, StreamJobs};
use beegate_net::{Handlers, Message, Messenger, Responder};
use beegate_wire::events::{JOBS_AVAILABLE, decode_jobs_available};

/// The job actors. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Jobs {
    activation: activation::Shards,
    streams: job_stream::Shards,
    /// The partition group whose jobs they are.
    group: Arc<str>,
}

/// Starts the job actors; they follow the cluster view by themselves.
#[must_use]
pub fn start(shared: &Shared, submitter: Submitter, messenger: Messenger) -> Jobs {
    let give_back = GiveBack::new(submitter.clone());
    let activation = activation::Shards::start(shared, &submitter, &give_back);
    let streams = job_stream::Shards::start(shared, &messenger, &give_back);
    Jobs { activation, streams, group: Arc::clone(shared.group()) }
}

impl Jobs {
    /// The actors that answer polls.
    #[cfg(test)]
    pub(super) fn activation(&self) -> &activation::Shards {
        &self.activation
    }

    /// The actors that keep streams.
    #[cfg(test)]
    pub(super) fn streams(&self) -> &job_stream::Shards {
        &self.streams
    }

    /// Takes what brokers send about jobs of the group. Those of the default one have both names for it.
    pub fn register(&self, handlers: &mut Handlers) {
        let of_group = |name: &str| format!("{}-{name}", self.group);
        let (available, recreate) = (of_group(JOBS_AVAILABLE), of_group("stream-recreate"));
        let (available, recreate) = match &*self.group == DEFAULT_GROUP {
            true => (JOBS_AVAILABLE, vec!["stream-recreate", &recreate]),
            false => (available.as_str(), vec![recreate.as_str()]),
        };
        let activation = self.activation.clone();
        handlers.on(available, move |message: Message, responder: Responder| {
            match decode_jobs_available(&message.payload) {
                Ok(job_type) => {
                    activation
                        .of(&job_type)
                        .send(JobsAvailable { job_type, sender: message.sender });
                    responder.reply(bytes::Bytes::new());
                }
                Err(error) => responder.error(format!("unreadable event: {error}")),
            }
        });
        let this = self.clone();
        handlers.on(job_stream::PUSH, move |message: Message, responder: Responder| {
            this.push(message, responder);
        });
        for subject in recreate {
            let streams = self.streams.clone();
            handlers.on(subject, move |message: Message, responder: Responder| {
                streams.all().for_each(|one| one.send(Recreate { sender: message.sender.clone() }));
                responder.reply(bytes::Bytes::new());
            });
        }
    }

    /// Takes a job that a broker pushes.
    pub fn push(&self, message: Message, responder: Responder) {
        self.streams.of_push(&message.payload).send(Pushed { payload: message.payload, responder });
    }

    /// Clients with a job stream. A moment behind while streams are opened.
    #[must_use]
    pub fn open_streams(&self) -> usize {
        self.streams.open()
    }

    /// Ends all polls at once and all streams in batches, and tells the brokers to forget these.
    pub fn retire(&self) {
        self.tell(Retire { for_good: true });
    }

    /// Ends the polls and streams that there are, all at once.
    pub fn end(&self) {
        self.tell(Retire { for_good: false });
    }

    fn tell(&self, retire: Retire) {
        self.activation.all().for_each(|one| one.send(retire));
        self.streams.all().for_each(|one| one.send(retire));
    }

    pub(super) fn poll_given_up(&self) {
        self.activation.all().for_each(|one| one.send(CallerLeft));
    }

    pub(super) fn stream_given_up(&self) {
        self.streams.all().for_each(|one| one.send(CallerLeft));
    }

    /// Begins a poll for jobs. It is over when the sender is dropped, given up when it is closed.
    pub(super) fn activate(&self, poll: ActivateJobs, deliveries: DeliverySender) {
        let caller = JobCaller::new(deliveries, activation::KIND);
        self.activation.of(&poll.job_type).send(Activate { poll, caller });
    }

    /// Opens a stream of pushed jobs. It is over when the sender is closed.
    pub(super) fn stream(&self, stream: StreamJobs, deliveries: DeliverySender) {
        let caller = JobCaller::new(deliveries, job_stream::KIND);
        self.streams.of(&stream.job_type).send(Open { stream, caller });
    }
}
