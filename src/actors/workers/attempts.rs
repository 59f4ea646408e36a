//! Collects the attempts of a process instance from the fleet.

use super::peers::{OwnPart, attempts_of};
use crate::fleet::peers::{PeerError, Peers};
use crate::shared::Shared;
use beegate_jobs::job_rules::JobRules;
use beegate_jobs::workers::{Marks, Recorded, TenantId};
use beegate_model::{Key, Millis};
use beegate_request_log::iso_time;
use beegate_rest_model as rest;
use beegate_rest_model::attempts::{Attempt, AttemptOutcome, Attempts, MissingGateway};

const OUTSIDE: &str =
    "Attempts and results that passed another gateway, such as Camunda's, are not recorded.";
const NO_RESULT: &str = "beegate saw no result, but one may have passed Camunda's gateway";
const GONE: &str = "the job no longer existed when its worker responded";
const UNCERTAIN: &str = "uncertain: the result may be from a worker that had timed out";

/// `shared` is that of the instance's physical tenant.
pub(super) async fn collect(
    shared: &Shared,
    peers: &Peers,
    own: &OwnPart,
    instance: Key,
) -> Attempts {
    let query = (TenantId::of(shared.physical_tenant()), instance);
    let ask = |member| async move { attempts_of(peers, &member, query).await };
    let responses = peers.ask_all(ask).await;
    let (mut record, now) = own.attempts(query);
    let mut missing_gateways = Vec::new();
    for (member_id, response) in responses {
        match response {
            Ok((other, ahead)) => record.add(other, ahead),
            Err(error) => {
                missing_gateways.push(MissingGateway { member_id, reason: reason(&error) })
            }
        }
    }

    let fleet = peers.view();
    let knows_fleet = shared.job_rules().read(JobRules::is_loaded);
    let fleet_since = if knows_fleet { fleet.last_departure.unwrap_or_default() } else { now };
    record.drop_before(shared.view().replaced_at);
    record.end_overdue(now);
    record.mark_uncertain();

    let slept = shared.clock().slept();
    let has_other_gateways = !shared.config().brokers().are_own();
    let item = |attempt| item(attempt, now, slept, has_other_gateways);
    Attempts {
        complete_since: iso_time(record.complete_since.max(fleet_since) + slept),
        items: record.attempts.into_iter().map(item).collect(),
        missing_gateways,
        notice: has_other_gateways.then(|| OUTSIDE.to_owned()),
    }
}

/// It has no addresses, because clients get it too.
fn reason(error: &PeerError) -> String {
    match error {
        PeerError::OlderRelease => "its release records no attempts".to_owned(),
        PeerError::NoResponse(_) => "it did not respond".to_owned(),
        PeerError::Unauthenticated(_) => "it is not authenticated".to_owned(),
        PeerError::Vanished => error.to_string(),
        _ => "its response is invalid".to_owned(),
    }
}

fn note(outcome: AttemptOutcome, marks: Marks, has_other_gateways: bool) -> Option<String> {
    if let Some(refusal) = marks.refusal {
        return Some(format!("the broker refused its result as {}", refusal.reason()));
    }
    let may_have_passed = outcome == AttemptOutcome::TimedOut && has_other_gateways;
    let notes = [(may_have_passed, NO_RESULT), (marks.is_gone, GONE), (marks.uncertain, UNCERTAIN)];
    let notes = Vec::from_iter(notes.into_iter().filter_map(|(holds, note)| holds.then_some(note)));
    (!notes.is_empty()).then(|| notes.join("; "))
}

fn item(attempt: Recorded, now: Millis, slept: Millis, has_other_gateways: bool) -> Attempt {
    let Recorded { start, end, outcome, marks, .. } = attempt;
    let is_running = outcome == AttemptOutcome::Running;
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
        outcome: if marks.by_operator { AttemptOutcome::EndedByOperator } else { outcome },
        uncertain: marks.uncertain,
        note: note(outcome, marks, has_other_gateways),
    }
}
