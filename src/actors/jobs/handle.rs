//! Starts the job actors, and routes client calls and broker messages to them.

use std::sync::Arc;

use crate::jobs::job_return::JobReturner;
use crate::jobs::polling::{self, JobsAvailable};
use crate::jobs::queue::{DeliveryQueue, JobCaller};
use crate::jobs::streams::{self, Open, Recreate};
use crate::shared::{Retire, Shared};
use crate::submitter::Submitter;
use beegate_error::GatewayError;
use beegate_limits::budget::Permit;
use beegate_model::{ActivateJobs, DEFAULT_PHYSICAL_TENANT, StreamJobs};
use beegate_net::{Handlers, Message, Messenger, Responder};
use beegate_wire::events::{JOBS_AVAILABLE, decode_jobs_available};

/// The job actors. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Jobs {
    activation: polling::Shards,
    streams: streams::Shards,
    /// Their physical tenant.
    physical_tenant: Arc<str>,
}

impl Jobs {
    /// Starts the job actors. They follow the cluster view on their own.
    pub fn start(shared: &Shared, submitter: Submitter, messenger: Messenger) -> Self {
        let returner = JobReturner::new(submitter.clone());
        let activation = polling::Shards::start(shared, &submitter, &returner);
        let streams = streams::Shards::start(shared, &messenger, &returner, &activation);
        Self { activation, streams, physical_tenant: Arc::clone(shared.physical_tenant()) }
    }

    /// The actors that serve polls.
    #[cfg(test)]
    pub(crate) fn activation(&self) -> &polling::Shards {
        &self.activation
    }

    /// The actors that serve streams.
    #[cfg(test)]
    pub(crate) fn streams(&self) -> &streams::Shards {
        &self.streams
    }

    /// Registers the handlers for this physical tenant's job messages. The default physical tenant
    /// accepts them with and without its prefix.
    pub fn register(&self, handlers: &mut Handlers) {
        let subjects = |name: &str| {
            let unprefixed =
                (&*self.physical_tenant == DEFAULT_PHYSICAL_TENANT).then(|| name.to_owned());
            unprefixed.into_iter().chain([format!("{}-{name}", self.physical_tenant)])
        };
        for subject in subjects(JOBS_AVAILABLE) {
            let Self { activation, streams, .. } = self.clone();
            handlers.on(&subject, move |message: Message, responder: Responder| {
                match decode_jobs_available(&message.payload) {
                    Ok(job_type) => {
                        let available = JobsAvailable { job_type, sender: message.sender };
                        if streams.open() > 0 {
                            streams.of(&available.job_type).send(available.clone());
                        }
                        activation.of(&available.job_type).send(available);
                        responder.reply(bytes::Bytes::new());
                    }
                    Err(error) => responder.error(format!("unreadable event: {error}")),
                }
            });
        }
        let this = self.clone();
        handlers.on(streams::PUSH, move |message: Message, responder: Responder| {
            this.push(message, responder);
        });
        for subject in subjects("stream-recreate") {
            let Self { activation, streams, .. } = self.clone();
            handlers.on(&subject, move |message: Message, responder: Responder| {
                activation
                    .all()
                    .for_each(|one| one.send(polling::Admitted(message.sender.clone())));
                streams.all().for_each(|one| one.send(Recreate { sender: message.sender.clone() }));
                responder.reply(bytes::Bytes::new());
            });
        }
    }

    /// Handles a job that a broker pushes.
    pub fn push(&self, message: Message, responder: Responder) {
        self.streams.push(&message.payload, responder);
    }

    /// The number of open job streams. It lags slightly while streams are being opened.
    pub fn open_streams(&self) -> usize {
        self.streams.open()
    }

    /// Whether a stream is open or an activation under way, so that jobs may still be returned.
    pub(crate) fn is_busy(&self) -> bool {
        self.activation.is_activating() || self.open_streams() > 0
    }

    /// Counts a stream that was admitted, but that no actor serves now.
    pub(crate) fn count_paused_stream(&self) -> Permit {
        self.streams.open.take_always(1)
    }

    /// Counts a stream that gets no jobs. Only a new one can be over the limit.
    pub(crate) fn count_withheld_stream(&self, is_admitted: bool) -> Result<Permit, GatewayError> {
        let withheld = &self.streams.withheld;
        if is_admitted { Ok(withheld.take_always(1)) } else { withheld.admit(1) }
    }

    /// Ends all polls at once and all streams in batches, and unregisters the streams at the
    /// brokers.
    pub fn retire(&self) {
        self.broadcast(Retire { permanently: true });
    }

    /// Ends all current polls and streams at once.
    pub fn end(&self) {
        self.broadcast(Retire { permanently: false });
    }

    /// Ends all current polls at once.
    pub(crate) fn end_polls(&self) {
        self.activation.all().for_each(|one| one.send(Retire { permanently: false }));
    }

    /// Makes the streams follow [`Shared::cut_off`].
    pub(crate) fn reconfigure_streams(&self) {
        self.streams.all().for_each(|one| one.send(polling::Reconfigured));
    }

    fn broadcast(&self, retire: Retire) {
        self.activation.all().for_each(|one| one.send(retire));
        self.streams.all().for_each(|one| one.send(retire));
    }

    /// Starts a poll for a client.
    pub(crate) fn activate(
        &self,
        poll: ActivateJobs,
        poller: polling::Poller,
        queue: DeliveryQueue,
    ) {
        self.activation.activate(poll, poller, queue);
    }

    /// Opens a job stream for which up to `window` jobs may be queued.
    pub(crate) fn stream(
        &self,
        stream: StreamJobs,
        library_polls: bool,
        is_admitted: bool,
        window: usize,
        queue: DeliveryQueue,
    ) {
        let actor = self.streams.of(&stream.job_type);
        let caller = JobCaller::new(queue, window, streams::KIND);
        actor.send(Open { stream, library_polls, is_admitted, caller });
    }
}
