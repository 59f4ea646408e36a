//! Delivery of jobs to gateways: stream registrations, pushes and the notification that jobs are
//! available (cluster-protocol §7, §8).

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bytes::Bytes;
use parking_lot::Mutex;
use rand::seq::SliceRandom;
use tokio::sync::{Semaphore, watch};

use super::streams::{Change, Consumer, Streams};
use crate::access::Authority;
use crate::limits::Limits;
use crate::metadata::Directory;
use crate::partition::Partitions;
use crate::reply::{self, unknown_sender};
use beegate_engine::{JobStream, StreamId};
use beegate_model::{Key, MemberId, MemberState, Millis, PartitionId, event};
use beegate_net::{Membership, Message, Messenger, Responder};
use beegate_runtime::task;
use beegate_wire::DecodeError;
use beegate_wire::address::Address;
use beegate_wire::events::{
    JOBS_AVAILABLE, TOPICS_PROPERTY, encode_jobs_available, topics_from_property,
};
use beegate_wire::record::{JobPush, JobRecord, Record};
use beegate_wire::sbe::stream::{
    AddStreamRequest, AddStreamResponse, PushStreamRequest, PushStreamResponse,
    RemoveStreamRequest, RemoveStreamResponse, StreamError,
};
use beegate_wire::sbe::{Header, Message as _};

/// Subject of pushed jobs.
const PUSH_SUBJECT: &str = "stream-push";
/// How long a gateway may take to accept a job.
const PUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// The size of variables that counts as one more push, because each push has its own copy.
const PUSH_BYTES: usize = 4 << 10;

/// Delivers the engines' jobs to gateways.
#[derive(Debug)]
pub struct Jobs {
    streams: Mutex<Streams>,
    partitions: Partitions,
    membership: Membership,
    messenger: Messenger,
    authority: Arc<Authority>,
    pushes: Arc<Semaphore>,
    subscribers: ArcSwap<Vec<Address>>,
}

/// The reason why a consumer did not accept a job.
#[derive(Debug, thiserror::Error)]
enum PushError {
    #[error("{0} is not a member")]
    NotAMember(MemberId),
    #[error(transparent)]
    Request(#[from] beegate_net::RequestError),
    #[error("refused: {0}")]
    Refused(String),
    #[error("unreadable response: {0}")]
    Unreadable(#[from] DecodeError),
}

impl Jobs {
    /// Creates it without registrations.
    pub fn new(
        partitions: Partitions,
        membership: Membership,
        messenger: Messenger,
        authority: Arc<Authority>,
        limits: &Limits,
    ) -> Self {
        Self {
            streams: Mutex::new(Streams::new(limits.job_streams)),
            partitions,
            membership,
            messenger,
            authority,
            pushes: Arc::new(Semaphore::new(limits.pushes)),
            subscribers: ArcSwap::default(),
        }
    }

    /// Number of registrations.
    pub fn registrations(&self) -> usize {
        self.streams.lock().registrations()
    }

    /// All job streams, in the JSON of a JVM broker.
    pub fn describe_streams(&self) -> Vec<serde_json::Value> {
        self.streams.lock().describe()
    }

    /// All job streams, as the engines see them.
    pub fn list_streams(&self) -> Vec<JobStream> {
        self.streams.lock().list(|caller| self.authority.access(caller))
    }

    /// Applies each change of the directory to the streams, whose permissions may depend on it.
    pub async fn follow(self: Arc<Self>, mut directory: watch::Receiver<Arc<Directory>>) {
        while self.authority.enforces() && directory.changed().await.is_ok() {
            self.update_partitions(Change::Set);
        }
    }

    /// Handles `stream-add`.
    pub fn add(&self, message: &Message, responder: Responder) {
        let Some(member) = self.sender(message) else {
            return responder.error(unknown_sender(message));
        };
        let result = match AddStreamRequest::decode(&message.payload) {
            Ok(request) => self.streams.lock().add(&member, &request),
            Err(error) => return responder.error(error.to_string()),
        };
        self.respond(result, responder, reply::encode(&AddStreamResponse));
    }

    /// Handles `stream-remove`.
    pub fn remove(&self, message: &Message, responder: Responder) {
        let Some(member) = self.sender(message) else {
            return responder.error(unknown_sender(message));
        };
        let result = match RemoveStreamRequest::decode(&message.payload) {
            Ok(request) => self.streams.lock().remove(&member, request.id),
            Err(error) => return responder.error(error.to_string()),
        };
        self.respond(result, responder, reply::encode(&RemoveStreamResponse));
    }

    /// Handles `stream-remove-all`.
    pub fn remove_all(&self, message: &Message, responder: Responder) {
        let Some(member) = self.sender(message) else {
            return responder.error(unknown_sender(message));
        };
        self.remove_member(&member);
        responder.reply(Bytes::new());
    }

    /// Removes all streams of a member.
    pub fn remove_member(&self, member: &MemberId) {
        let change = self.streams.lock().remove_all(member);
        self.update_partitions(change);
    }

    fn respond(&self, result: Result<Change, StreamError>, responder: Responder, accepted: Bytes) {
        match result {
            Ok(change) => {
                responder.reply(accepted);
                self.update_partitions(change);
            }
            Err(error) => responder.reply(reply::encode(&error)),
        }
    }

    fn update_partitions(&self, change: Change) {
        if change == Change::Set {
            let streams = self.list_streams();
            for partition in self.partitions.iter() {
                partition.streams_changed(streams.clone());
            }
        }
    }

    fn sender(&self, message: &Message) -> Option<MemberId> {
        let members = self.membership.members();
        members.by_address(&message.sender).map(|known| known.member.id.clone())
    }

    /// Recomputes which members subscribe to job notifications.
    pub fn refresh_subscribers(&self) {
        let members = self.membership.members();
        let subscribed = members
            .others
            .iter()
            .map(|known| &known.member)
            .filter(|member| member.state == Some(MemberState::Alive))
            .filter(|member| {
                member
                    .properties
                    .get(TOPICS_PROPERTY)
                    .and_then(|topics| topics_from_property(topics).ok())
                    .is_some_and(|topics| topics.contains(JOBS_AVAILABLE))
            });
        let addresses = subscribed.map(|member| member.address.clone()).collect();
        self.subscribers.store(Arc::new(addresses));
    }

    /// Notifies the subscribers that jobs of this type are available.
    pub fn available(&self, job_type: &str) {
        let subscribers = self.subscribers.load();
        if subscribers.is_empty() {
            return;
        }
        let payload = Bytes::from(encode_jobs_available(job_type));
        for address in subscribers.iter() {
            if let Err(error) = self.messenger.send(address, JOBS_AVAILABLE, payload.clone()) {
                event!(Debug, "jobs_available_not_sent", to = address, error = quoted(error));
            }
        }
    }

    /// Pushes a job to the stream's consumers in random order until one accepts it. If none does,
    /// the partition is notified.
    pub fn push(
        self: &Arc<Self>,
        from: PartitionId,
        stream: StreamId,
        key: Key,
        job: Box<JobRecord>,
    ) {
        let Some(partition) = self.partitions.get(from).cloned() else { return };
        let deadline = Millis(job.deadline);
        let weight = 1 + job.variables.as_msgpack().len() / PUSH_BYTES;
        let weight = u32::try_from(weight).unwrap_or(u32::MAX);
        let Ok(permit) = Arc::clone(&self.pushes).try_acquire_many_owned(weight) else {
            event!(Debug, "job_push_refused", key, reason = quoted("too many pushes in flight"));
            return partition.push_failed(key, deadline);
        };
        let mut consumers = self.streams.lock().consumers(stream);
        consumers.shuffle(&mut beegate_runtime::random::rng());
        let jobs = Arc::clone(self);
        task::spawn(async move {
            let payload = JobPush { key: key.0, record: *job }.to_bytes();
            for consumer in consumers {
                match jobs.push_to(&consumer, &payload).await {
                    Ok(()) => return,
                    Err(error) => event!(
                        Debug,
                        "job_push_failed",
                        key,
                        member = consumer.member,
                        stream = consumer.id,
                        error = quoted(error)
                    ),
                }
            }
            drop(permit);
            partition.push_failed(key, deadline);
        });
    }

    async fn push_to(&self, consumer: &Consumer, payload: &Bytes) -> Result<(), PushError> {
        let members = self.membership.members();
        let known = members
            .by_id(&consumer.member)
            .ok_or_else(|| PushError::NotAMember(consumer.member.clone()))?;
        let address = known.member.address.clone();
        drop(members);
        let request =
            reply::encode(&PushStreamRequest { id: consumer.id, payload: payload.clone() });
        let response =
            self.messenger.request(&address, PUSH_SUBJECT, request, PUSH_TIMEOUT).await?;
        // An empty response is a success too (cluster-protocol §8.1).
        if response.is_empty() {
            return Ok(());
        }
        if Header::decode(&response)?.is::<StreamError>() {
            let StreamError { code, message, .. } = StreamError::decode(&response)?;
            return Err(PushError::Refused(format!("{code}: {message}")));
        }
        PushStreamResponse::decode(&response)?;
        Ok(())
    }
}
