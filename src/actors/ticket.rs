//! A command on its way through the actors, together with the right to its answer.
//!
//! Frontend → dispatcher → leader connection; forwarding moves the ticket. Invariant: every
//! ticket answers exactly once. Whoever knows the answer gives it with [`Ticket::answer`]; a ticket
//! that is dropped, by a restart or by the end of the gateway, answers that itself. Permits are freed
//! before the answer is given, so a client that waited for it finds room.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use crate::admission::budget::{Budget, Purpose};
use crate::admission::permits::Permits;
use beegate_error::GatewayError;
use beegate_model::{BrokerId, ClusterView, Command, DispatchInfo, Millis, PartitionId, Reply};
use beegate_routing::{Candidates, Next, Throttle, after_failure, versions};
use beegate_runtime::clock::instant;

/// What a command ends with.
pub type CommandResult = Result<Reply, GatewayError>;

/// An answer, and how the command came to it.
pub type Answered = (CommandResult, DispatchInfo);

/// Where an answer goes.
pub enum ReplyTo {
    /// To a frontend that waits, or gave up waiting.
    Caller(oneshot::Sender<Answered>),
    /// To an actor; always called. It must not block or panic: it runs within a connection.
    Callback(Box<dyn FnOnce(CommandResult) + Send>),
}

impl fmt::Debug for ReplyTo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Caller(_) => "Caller",
            Self::Callback(_) => "Callback",
        })
    }
}

/// Who holds a ticket, for the error of one that is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    /// Nobody yet.
    Gateway,
    /// The dispatcher.
    Dispatcher,
    /// The connection to a leader, which may have sent it.
    LeaderConnection,
}

impl Holder {
    /// The kind of the actor.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Gateway => "gateway",
            Self::Dispatcher => "dispatcher",
            Self::LeaderConnection => "leader-connection",
        }
    }
}

/// See the module. One pointer, because it is moved often.
#[derive(Debug)]
pub struct Ticket(Box<Contents>);

#[derive(Debug)]
struct Contents {
    command: Command,
    reply: Option<ReplyTo>,
    permits: Option<Permits>,
    /// Time for an attempt of a creation, or for all attempts together of any other command.
    timeout: Duration,
    deadline: Millis,
    partition: PartitionId,
    candidates: Option<Candidates>,
    failures: Vec<GatewayError>,
    attempt: u32,
    holder: Holder,
    admitted: Instant,
    /// Since when it waits for the actor that has to handle it next.
    queued: Instant,
    /// The broker it was last written to, and when.
    written: Option<(BrokerId, Instant)>,
    /// When the reply to that was read, or it was given up.
    settled: Option<Instant>,
}

impl Ticket {
    /// A ticket for a command that was admitted just now. `timeout` applies unless the command has
    /// its own.
    #[must_use]
    pub fn new(
        command: Command,
        permits: Permits,
        timeout: Duration,
        reply: ReplyTo,
        admitted: Instant,
    ) -> Self {
        Self(Box::new(Contents {
            timeout: command.timeout.unwrap_or(timeout),
            command,
            reply: Some(reply),
            permits: Some(permits),
            deadline: Millis(i64::MAX),
            partition: PartitionId(0),
            candidates: None,
            failures: Vec::new(),
            attempt: 0,
            holder: Holder::Gateway,
            admitted,
            queued: admitted,
            written: None,
            settled: None,
        }))
    }

    /// What memory a command counts for.
    #[must_use]
    pub fn bytes_of(command: &Command) -> usize {
        command.value.len() + command.authorization.size()
    }

    /// The command.
    #[must_use]
    pub fn command(&self) -> &Command {
        &self.0.command
    }

    /// The partition it is sent to now.
    #[must_use]
    pub fn partition(&self) -> PartitionId {
        self.0.partition
    }

    /// When it must be answered.
    #[must_use]
    pub fn deadline(&self) -> Millis {
        self.0.deadline
    }

    /// The time it was given, of which the deadline is the end.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.0.timeout
    }

    /// Attempts to send it so far.
    #[must_use]
    pub fn attempt(&self) -> u32 {
        self.0.attempt
    }

    /// Says who holds it from now on.
    pub fn held_by(&mut self, holder: Holder) {
        self.0.holder = holder;
    }

    /// It begins to wait for the next actor.
    pub fn queue(&mut self, now: Instant) {
        self.0.queued = now;
    }

    /// How long it has waited for the actor that handles it now.
    #[must_use]
    pub fn waited(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.0.queued)
    }

    /// Starts the clock. Creations do this for each attempt anew (command-api §3.4).
    pub fn start_clock(&mut self, now: Millis) {
        let timeout = i64::try_from(self.0.timeout.as_millis()).unwrap_or(i64::MAX);
        self.0.deadline = now + Millis(timeout);
    }

    /// Sets where the next attempt goes.
    pub fn route_to(&mut self, partition: PartitionId) {
        self.0.partition = partition;
        self.0.attempt = self.0.attempt.saturating_add(1);
    }

    /// Makes the command one that the leader of its partition understands.
    ///
    /// # Errors
    /// [`GatewayError::Unsupported`].
    pub fn fit_leader(&mut self, view: &ClusterView) -> Result<(), GatewayError> {
        versions::adapt(&mut self.0.command, self.0.partition, view)
    }

    /// Notes that an attempt at this broker ended `now`; `written` is when the command was.
    pub fn note_attempt(&mut self, broker: BrokerId, written: Option<Instant>, now: Instant) {
        if let Some(at) = written {
            self.0.written = Some((broker, at));
            self.0.settled = Some(now);
        }
    }

    /// Where it went until now.
    fn course(&self) -> DispatchInfo {
        let (until, broker) = match self.0.written {
            Some((broker, at)) => (at, Some(broker)),
            None => (instant(), None),
        };
        DispatchInfo {
            partition: (self.0.attempt > 0).then_some(self.0.partition),
            broker,
            attempts: self.0.attempt,
            queue: Some(until.saturating_duration_since(self.0.admitted)),
            broker_time: self.0.settled.map(|at| at.saturating_duration_since(until)),
        }
    }

    /// For a creation: the partitions left to try.
    pub fn candidates_mut(&mut self) -> &mut Option<Candidates> {
        &mut self.0.candidates
    }

    /// Notes a failed attempt of a creation.
    pub fn note_failure(&mut self, error: GatewayError) {
        self.0.failures.push(error);
    }

    /// The failed attempts of a creation, as its answer.
    pub fn answer_all_failed(mut self) {
        let attempts = std::mem::take(&mut self.0.failures);
        self.answer(Err(GatewayError::AllPartitionsFailed { attempts }));
    }

    /// What follows when this attempt failed with `error`.
    #[must_use]
    pub fn after_failure(&self, error: &GatewayError) -> Next {
        after_failure(&self.0.command, error)
    }

    /// Holds a unit of a partition's budget and of what its leader takes, instead of those held
    /// before.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`]; nothing is held then.
    pub fn hold_partition(
        &mut self,
        budget: &Budget,
        throttle: &Arc<Throttle>,
    ) -> Result<(), GatewayError> {
        let Some(permits) = &mut self.0.permits else { return Ok(()) };
        permits.hold_partition(None);
        let kind = self.0.command.kind;
        let entered = throttle.enter(kind).map_err(|share| GatewayError::Overloaded {
            limit: "limits.adaptive_concurrency",
            detail: format!(
                "{} commands in flight, the leader takes {} at a time, {share} of this kind",
                throttle.in_flight(),
                throttle.limit()
            ),
        })?;
        permits.hold_partition(Some((budget.take(1, Purpose::of(kind))?, entered)));
        Ok(())
    }

    /// Whether nobody waits for the answer any more.
    #[must_use]
    pub fn is_abandoned(&self) -> bool {
        matches!(&self.0.reply, Some(ReplyTo::Caller(caller)) if caller.is_closed())
    }

    /// Gives the answer. When the caller is gone, it comes back.
    pub fn answer(mut self, answer: CommandResult) -> Option<CommandResult> {
        self.give(answer)
    }

    fn give(&mut self, answer: CommandResult) -> Option<CommandResult> {
        let reply = self.0.reply.take()?;
        drop(self.0.permits.take());
        match reply {
            ReplyTo::Caller(caller) => {
                caller.send((answer, self.course())).err().map(|(answer, _)| answer)
            }
            ReplyTo::Callback(callback) => {
                callback(answer);
                None
            }
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if self.0.reply.is_none() {
            return;
        }
        let stopping = self.0.permits.as_ref().is_some_and(Permits::is_stopping);
        // Its connection may have written it.
        let partition = (self.0.holder == Holder::LeaderConnection).then_some(self.0.partition);
        self.give(Err(match (stopping, partition) {
            (true, None) => GatewayError::ShuttingDown,
            (true, Some(partition)) => GatewayError::ConnectionClosed {
                detail: format!("The gateway stopped while partition {partition} had the command"),
            },
            (false, partition) => {
                GatewayError::ActorRestarted { actor: self.0.holder.name(), partition }
            }
        }));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use bytes::Bytes;

    use super::*;
    use crate::admission::permits::Admission;
    use beegate_config::{Compatibility, Config};
    use beegate_model::{CommandKind, Key, Route, ValueType};

    fn admission() -> Arc<Admission> {
        Arc::new(Admission::new(&Config::defaults().limits, Compatibility { exact: false }))
    }

    fn ticket(admission: &Arc<Admission>, reply: ReplyTo) -> Ticket {
        let command = Command {
            kind: CommandKind::CompleteJob,
            key: Key(1),
            route: Route::Key(Key(1)),
            operation_reference: None,
            value: Bytes::from_static(b"value"),
            authorization: Bytes::new().into(),
            transport_retry: true,
            timeout: None,
        };
        let permits = admission.admit_own(Ticket::bytes_of(&command));
        Ticket::new(command, permits, Duration::from_secs(15), reply, instant())
    }

    fn reply() -> Reply {
        Reply {
            partition: PartitionId(1),
            key: Key(1),
            value_type: ValueType::Job,
            intent: 2,
            value: Bytes::new(),
        }
    }

    #[test]
    fn answers_once_with_its_permits_already_free() {
        let admission = admission();
        let (answers, given) = mpsc::channel();
        let seen = Arc::clone(&admission);
        let callback = move |answer| answers.send((answer, seen.in_flight())).unwrap();
        let ticket = ticket(&admission, ReplyTo::Callback(Box::new(callback)));
        assert_eq!((admission.in_flight(), admission.bytes()), (1, 5));
        assert_eq!(ticket.answer(Ok(reply())), None);
        assert_eq!(given.recv(), Ok((Ok(reply()), 0)));
        assert!(given.recv().is_err(), "the callback is gone");
    }

    #[test]
    fn a_dropped_ticket_names_who_held_it() {
        let admission = admission();
        let (caller, mut answer) = oneshot::channel();
        let mut held = ticket(&admission, ReplyTo::Caller(caller));
        held.held_by(Holder::Dispatcher);
        drop(held);
        let restarted = GatewayError::ActorRestarted { actor: "dispatcher", partition: None };
        let (given, course) = answer.try_recv().unwrap();
        assert_eq!(given, Err(restarted));
        assert_eq!((course.partition, course.broker, course.attempts), (None, None, 0));
        assert!(course.queue.is_some() && course.broker_time.is_none());
        assert_eq!(admission.in_flight(), 0);
    }

    #[test]
    fn a_ticket_dropped_while_stopping_says_so() {
        let admission = admission();
        let (caller, mut answer) = oneshot::channel();
        let held = ticket(&admission, ReplyTo::Caller(caller));
        admission.stop();
        drop(held);
        assert_eq!(answer.try_recv().unwrap().0, Err(GatewayError::ShuttingDown));
    }

    #[test]
    fn what_a_leader_may_have_had_invites_nobody_to_repeat_it() {
        for stops in [false, true] {
            let admission = admission();
            let (caller, mut answer) = oneshot::channel();
            let mut held = ticket(&admission, ReplyTo::Caller(caller));
            held.route_to(PartitionId(3));
            held.held_by(Holder::LeaderConnection);
            if stops {
                admission.stop();
            }
            drop(held);
            let error = answer.try_recv().unwrap().0.unwrap_err();
            assert_eq!((error.grpc_code(), error.http_status()), (tonic::Code::Aborted, 502));
            assert!(error.to_string().contains("partition 3"), "{error}");
        }
    }

    #[test]
    fn the_course_tells_of_the_attempt_that_was_written_last() {
        let (caller, mut answer) = oneshot::channel();
        let mut sent = ticket(&admission(), ReplyTo::Caller(caller));
        let admitted = sent.0.admitted;
        let at = |millis| admitted + Duration::from_millis(millis);
        let (first, second, read) = (at(10), at(40), at(100));
        sent.route_to(PartitionId(1));
        sent.note_attempt(BrokerId(0), Some(first), at(30));
        sent.route_to(PartitionId(2));
        sent.note_attempt(BrokerId(1), Some(second), read);
        sent.note_attempt(BrokerId(7), None, at(200));
        sent.answer(Ok(reply()));
        let course = DispatchInfo {
            partition: Some(PartitionId(2)),
            broker: Some(BrokerId(1)),
            attempts: 2,
            queue: Some(Duration::from_millis(40)),
            broker_time: Some(Duration::from_millis(60)),
        };
        assert_eq!(answer.try_recv().unwrap().1, course);
    }

    #[test]
    fn an_answer_that_nobody_waits_for_comes_back() {
        let admission = admission();
        let (caller, answer) = oneshot::channel();
        let held = ticket(&admission, ReplyTo::Caller(caller));
        assert!(!held.is_abandoned());
        drop(answer);
        assert!(held.is_abandoned());
        assert_eq!(held.answer(Ok(reply())), Some(Ok(reply())));
    }
}
