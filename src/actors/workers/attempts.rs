//! Collects the attempts of a process instance from the fleet.

use futures::future::join_all;

use super::peers::{PeerError, Peers};
use crate::shared::Shared;
use beegate_jobs::job_rules::JobRules;
use beegate_jobs::workers::{Recorded, TenantId};
use beegate_model::{Key, Millis};
use beegate_request_log::iso_time;
use beegate_rest_model as rest;
use beegate_rest_model::attempts::{Attempt, AttemptOutcome, Attempts, MissingGateway};

const OUTSIDE: &str =
    "Attempts and results that passed another gateway, such as Camunda's, are not recorded.";
const NO_RESULT: &str = "beegate saw no result, but one may have passed Camunda's gateway";
const GONE: &str = "the job no longer existed when its worker responded";

/// `shared` is that of the instance's physical tenant.
pub(super) async fn collect(shared: &Shared, peers: &Peers, instance: Key) -> Attempts {
    let query = (TenantId::of(shared.physical_tenant()), instance);
    let members = peers.others();
    let responses = join_all(members.iter().map(|member| peers.attempts_of(member, query))).await;
    let (mut record, now) = peers.own_attempts(query);

    // The reasons have no addresses, because clients get them too.
    let mut missing = Vec::new();
    for (member, response) in members.iter().zip(responses) {
        let name = &member.announcement.member_id;
        match response {
            Ok((other, ahead)) => record.add(other, ahead),
            Err(PeerError::OlderRelease) => missing.push((name, "its release records no attempts")),
            Err(PeerError::NoResponse(_)) => missing.push((name, "it did not respond")),
            Err(_) => missing.push((name, "its response is invalid")),
        }
    }
    let fleet = peers.fleet.view();
    missing.extend(fleet.vanished.iter().map(|it| (&it.member_id, "it has stopped responding")));
    missing
        .extend(fleet.unauthenticated.iter().map(|it| (&it.member_id, "it is not authenticated")));

    let knows_fleet = shared.job_rules().read(JobRules::is_loaded);
    let fleet_since = if knows_fleet { fleet.last_departure.unwrap_or_default() } else { now };
    record.drop_before(shared.view().replaced_at);
    record.end_overdue(now);

    let slept = shared.clock().slept();
    let has_other_gateways = !shared.config().has_own_brokers();
    let item = |attempt| item(attempt, now, slept, has_other_gateways);
    let gateway = |(name, reason): (&String, &str)| MissingGateway {
        member_id: name.clone(),
        reason: reason.to_owned(),
    };
    Attempts {
        complete_since: iso_time(record.complete_since.max(fleet_since) + slept),
        items: record.attempts.into_iter().map(item).collect(),
        missing_gateways: missing.into_iter().map(gateway).collect(),
        notice: has_other_gateways.then(|| OUTSIDE.to_owned()),
    }
}

fn item(attempt: Recorded, now: Millis, slept: Millis, has_other_gateways: bool) -> Attempt {
    let Recorded { start, end, outcome, .. } = attempt;
    let is_running = outcome == AttemptOutcome::Running;
    let note = match outcome {
        AttemptOutcome::TimedOut if has_other_gateways => Some(NO_RESULT),
        _ => attempt.is_gone.then_some(GONE),
    };
    Attempt {
        job_key: rest::Key(attempt.job.0),
        element_id: attempt.element,
        element_instance_key: rest::Key(attempt.element_instance.0),
        r#type: attempt.job_type,
        worker: attempt.worker,
        start_time: iso_time(start + slept),
        end_time: (!is_running).then(|| iso_time(end + slept)),
        deadline: is_running.then(|| iso_time(end + slept)),
        broker_deadline: attempt.broker_deadline.filter(|_| is_running).map(iso_time),
        duration_ms: (if is_running { now } else { end } - start).0.max(0),
        outcome,
        note: note.map(str::to_owned),
    }
}
