//! The times that decide what becomes of a job, and how they depend on each other.

use beegate_model::Millis;

/// How long a broker waits for the response to a push before it offers the job to another worker
/// (cluster-protocol §8.5).
pub const BROKER_PUSH_TIMEOUT: Millis = Millis(5_000);
/// A push that a stall of this gateway has delayed for longer is rejected on arrival.
pub const PUSH_DELAY_MAX: Millis = Millis(2_500);
/// How long a job waits in the gateway for a client with room.
pub const CLIENT_WAIT_MAX: Millis = Millis(1_500);
/// A push that arrived longer ago is not accepted, because the response might be too late.
pub const PUSH_AGE_MAX: Millis = Millis(4_500);
/// The longest that a broker's attempts at frozen gateways delay a push. By then gossip has removed
/// those gateways.
pub const DETOUR_MAX: Millis = Millis(30_000);
const _: () = assert!(PUSH_DELAY_MAX.0 + CLIENT_WAIT_MAX.0 < PUSH_AGE_MAX.0);
const _: () = assert!(PUSH_AGE_MAX.0 < BROKER_PUSH_TIMEOUT.0);

/// A poll that has jobs waits at least this long for the other partitions. A request is late after
/// half of it.
pub const PARTITION_WAIT: Millis = Millis(5_000);
/// How long a poll waits for a partition whose last request timed out, and how often that is checked.
pub const STUCK_PARTITION_WAIT: Millis = Millis(300);
/// A poll waits at least this long for memory, however short its timeout is.
pub const MEMORY_WAIT_MIN: Millis = Millis(5_000);
/// How long a job type waits for the responses that show the size of its jobs.
pub const JOB_SIZE_WAIT: Millis = Millis(1_000);
/// How long a returned job may take from the gateway's socket to the broker's log.
pub const RETURN_TRANSIT: Millis = Millis(10_000);
/// A job may be delivered for this long, however short its timeout is.
pub const DELIVERY_MIN: Millis = Millis(500);

/// How long polls and results accumulate before the ledger collects them.
pub const COLLECT_AFTER: Millis = Millis(100);
/// The same while a limit or a stream's backlog waits for results.
pub const COLLECT_SOON: Millis = Millis(5);
/// The timeout of a request to another gateway.
pub const PEER_TIMEOUT: Millis = Millis(2_000);
/// In a fleet, a job has timed out only if its result has not arrived this long after its deadline.
pub const RESULT_FORWARDING: Millis = Millis(5_000);
const _: () = assert!(2 * COLLECT_AFTER.0 + PEER_TIMEOUT.0 < RESULT_FORWARDING.0);

/// How long the worker of a new stream has for its first poll, before the gateway polls for it.
pub const FIRST_POLL_WAIT: Millis = Millis(2_000);
/// A poll also counts for a stream that opens up to this much later, or one job timeout later.
pub const POLLER_MEMORY: Millis = Millis(60_000);
/// How often the other gateways are reminded of a worker that polls.
pub const POLLER_REMINDER: Millis = Millis(5_000);
/// A worker that has neither polled nor held a polled job for this long may have stopped polling.
pub const POLLER_SILENCE: Millis = Millis(15_000);
/// How long a poll for a stream waits. Then the gateway decides again whether to poll.
pub const STREAM_POLL_TIMEOUT: Millis = Millis(10_000);
/// The minimum time between two such polls if the first ends without jobs, as after a rejection.
pub const STREAM_POLL_PAUSE: Millis = Millis(5_000);
const _: () = assert!(2 * COLLECT_AFTER.0 < FIRST_POLL_WAIT.0);
const _: () =
    assert!(2 * POLLER_REMINDER.0 < POLLER_SILENCE.0 && POLLER_SILENCE.0 < POLLER_MEMORY.0);
const _: () = assert!(STREAM_POLL_PAUSE.0 <= STREAM_POLL_TIMEOUT.0);

/// How often a gateway asks the others for tokens, and starts a round of claims on slots.
pub const ROUND_INTERVAL: Millis = Millis(250);
/// A round that a peer has not responded to is started again after this time.
pub const ROUND_TIMEOUT: Millis = Millis(2_500);
/// An allowance of slots that is not renewed within this time ends, because other gateways may have
/// taken it over while this one was frozen.
pub const SLOT_LEASE: Millis = Millis(2_000);
/// How long a poll without a timeout waits for its gateway to get a slot: a round to ask, one for
/// the holder to yield, one to take it, and the pause of the poll.
pub const SLOT_WAIT: Millis = Millis(4 * ROUND_INTERVAL.0 + 100);
/// The slots of a gateway that has died stay unused for its job timeout, but no longer than this.
pub const SLOT_RESERVE_MAX: Millis = Millis(60_000);
/// How long a stopping gateway still passes on the results of the jobs that it has handed over.
pub const HANDOVER_OVERLAP: Millis = Millis(250);
const _: () = assert!(2 * ROUND_INTERVAL.0 < SLOT_LEASE.0);
const _: () = assert!(PEER_TIMEOUT.0 < ROUND_TIMEOUT.0);
const _: () = assert!(2 * COLLECT_AFTER.0 < HANDOVER_OVERLAP.0);
