//! The claim of a key: a message whose id is the key. Its partition refuses a second one until the
//! first has expired, whatever happens to the gateways.

use std::time::Duration;

use super::key::IdempotencyKey;
use crate::failures::root_cause;
use crate::partition::by_correlation;
use beegate_error::{GatewayError, Limit};
use beegate_model::{
    ClusterView, Command, CommandKind, EmbeddedError, IDEMPOTENCY_CLAIM, Key, Millis, PartitionId,
    RejectionType, Route,
};
use beegate_wire::record::{AuthInfo, MessageRecord, Record as _};

/// The most that an attempt's timeouts add to the life of its claim. Clients choose them.
const ATTEMPT_MAX: Millis = Millis(24 * 3_600_000);
/// Camunda removes expired messages only once a minute, and refuses their ids until then.
const REMOVED_WITHIN: Millis = Millis(120_000);

/// The times that bound an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadlines {
    /// The end of the call's timeout. Nothing is sent later.
    pub send_by: Millis,
    /// Until then the gateway waits for a broker's response, which a retry can still get.
    pub give_up: Millis,
}

impl Deadlines {
    /// How long a claim must still live for this attempt.
    pub fn duration(&self, now: Millis) -> Millis {
        (self.give_up - now).clamp(Millis(0), ATTEMPT_MAX)
    }
}

/// The right to execute a key's command once. Only one gateway has it at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The brokers refuse another claim at least until then.
    pub expires: Millis,
}

impl Claim {
    /// The command that asks for a claim now, and the claim if the brokers accept it.
    pub fn request(
        key: &IdempotencyKey,
        ttl: Duration,
        deadlines: &Deadlines,
        now: Millis,
    ) -> (Command, Self) {
        let life = Millis::from(ttl) + deadlines.duration(now);
        let id = key.to_string();
        let record = MessageRecord {
            name: IDEMPOTENCY_CLAIM.to_owned(),
            correlation_key: id.clone(),
            message_id: id.clone(),
            time_to_live: life.0,
            ..MessageRecord::default()
        };
        let command = Command {
            kind: CommandKind::PublishMessage,
            key: Key::NONE,
            route: Route::CorrelationKey(id.into()),
            operation_reference: None,
            value: record.to_bytes(),
            // The caller may lack the permission to publish.
            authorization: AuthInfo::own(),
            requirement: None,
            transport_retry: false,
            timeout: None,
        };
        (command, Self { expires: now + life })
    }

    /// By then the brokers accept a new claim.
    pub(super) fn removed_by(self) -> Millis {
        self.expires + REMOVED_WITHIN
    }
}

/// Whether a claim has failed because the brokers have another one.
pub fn is_already_claimed(error: &GatewayError) -> bool {
    matches!(error, GatewayError::Rejected { rejection: RejectionType::AlreadyExists, .. })
}

/// Where a command goes first, if any partition can execute it: to the one that has just accepted
/// its claim. Another may have stalled unnoticed, so the order would run that risk twice.
pub fn first_partition(
    route: &Route,
    key: &IdempotencyKey,
    view: &ClusterView,
) -> Option<PartitionId> {
    let claimed_at = by_correlation(view, key.to_string().as_bytes()).ok()?;
    let is_free = matches!(route, Route::Creation | Route::RoundRobin);
    // Keys are not hashed to the partitions that a cluster has gained.
    let hashed = view.correlation_partitions.map_or(view.partitions_count.into(), i64::from);
    let is_spread = i64::try_from(view.active_partition_count()) == Ok(hashed);
    let is_active = view.active_partitions.as_ref().is_none_or(|all| all.contains(&claimed_at));
    (is_free && is_spread && is_active).then_some(claimed_at)
}

/// Whether a command was refused for a broker's load, which may soon pass. The adaptive limit only
/// anticipates that refusal.
pub fn met_backpressure(error: &GatewayError) -> bool {
    match root_cause(error) {
        GatewayError::Overloaded { limit, .. } => *limit == Limit::Adaptive,
        cause => cause.exhausted_reason() == Some("BACKPRESSURE") && !met_full_memory(cause),
    }
}

/// Whether a command was refused for a limit of this gateway.
pub fn met_limit(error: &GatewayError) -> bool {
    matches!(root_cause(error), GatewayError::Overloaded { .. })
}

/// Whether the embedded broker has refused a command at `broker.variables_size`.
pub fn met_full_memory(error: &GatewayError) -> bool {
    matches!(root_cause(error), GatewayError::Broker { message, .. }
        if EmbeddedError::of(message) == Some(EmbeddedError::VariablesFull))
}
