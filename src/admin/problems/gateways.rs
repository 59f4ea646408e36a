//! The rules about this gateway, the services that it depends on, and its fleet.

use std::collections::BTreeMap;
use std::ops::Range;

use super::calls::{PROVIDER_DOWN, REST_API_DOWN};
use super::facts::{Facts, Finding, list, qualified};
use super::kinds::Kind;
use beegate_actors::gateway::MemberOutcome;
use beegate_fleet::{AuthenticationFailure, FleetView, UnauthenticatedPeer, VanishedGateway};
use beegate_model::{ActorSnapshot, ActorState, Millis};
use beegate_request_log::iso_time;

const CERTIFICATE_WARNING: Millis = Millis(7 * 24 * 3_600_000);
/// How long a panic is reported.
const PANIC_MS: u64 = 600_000;
const SKEW_MAX_SECONDS: i64 = 5;

pub(super) fn find(facts: &Facts, found: &mut Vec<Finding>) {
    let waiting = Some(list(&facts.waiting_keys)).filter(|keys| !keys.is_empty());
    let waiting = waiting.map(|keys| format!("The old value is still in effect for {keys}."));
    let unprobed = facts.unprobed_address.as_ref().map(|address| {
        format!(
            "Their probes do not arrive at its advertised address {address}, so jobs arrive late."
        )
    });
    let without_rules = facts.awaits_job_rules.then(|| {
        "It has just joined the cluster, and another gateway may have pauses or limits.".to_owned()
    });
    if facts.is_api_unprotected {
        let summary = "The cluster's REST API is unprotected".into();
        let evidence = "It accepts requests without credentials, so it cannot verify any.".into();
        let next_step = "Protect the cluster's API, or choose another authentication.mode.";
        found.push(Finding { next_step, ..Finding::new(Kind::RestApiDown, "", summary, evidence) });
    }
    for (kind, summary, error) in [
        (Kind::JobRulesAwaited, "Jobs wait until the gateway has the job rules", &without_rules),
        (Kind::JobRulesNotSaved, "Job rules cannot be saved", &facts.save_error),
        (Kind::RestartNeeded, "Changed settings need a restart", &waiting),
        (Kind::AddressUnreachable, "Brokers do not reach the gateway", &unprobed),
        (Kind::RestApiDown, REST_API_DOWN, &facts.rest_api_error),
        (Kind::IdentityProviderDown, PROVIDER_DOWN, &facts.provider_error),
        (Kind::BacklogNotCounted, "Open jobs cannot be counted", &facts.backlog_error),
        (Kind::ConfigurationRefused, "The changed configuration is invalid", &facts.reload_error),
        (Kind::EmbeddedBroker, "The embedded broker is failing", &facts.broker_error),
        (Kind::ClockStopped, "The embedded broker's clock is stopped", &facts.stopped_clock),
    ] {
        found.extend(error.clone().map(|error| Finding::new(kind, "", summary.into(), error)));
    }
    for (listener, validity) in &facts.certificates {
        let name = format!("The certificate of {listener}.tls");
        found.extend(expiring(listener, &name, validity, facts.wall));
    }
    if let Some(validity) = &facts.members_certificate
        && let Some(finding) =
            expiring("members", "An older certificate that members use", validity, facts.wall)
    {
        let next_step = "Restart the brokers. They read new certificates only at startup.";
        found.push(Finding { next_step, ..finding });
    }
    found.extend(facts.actors.iter().filter_map(stuck));
    found.extend(restarted(&facts.actors));
    let asked = facts.gateways.iter().filter(|member| !member.is_absent);
    found.extend(asked.filter_map(|member| unreachable(member, facts)));
    found.extend(facts.fleet.vanished.iter().map(vanished));
    found.extend(skew(&facts.gateways));
    found.extend(facts.fleet.unauthenticated.iter().map(unauthenticated));
    let announcements = facts.fleet.members.iter().map(|member| &member.announcement);
    let versions: BTreeMap<_, _> =
        announcements.map(|gateway| (&gateway.version, &gateway.member_id)).collect();
    if versions.len() > 1 {
        let evidence =
            list(versions.iter().map(|(version, name)| format!("{name} runs {version}")));
        let summary = "The gateways run different versions".into();
        found.push(Finding::new(Kind::VersionsDiffer, "", summary, evidence));
    }
    found.extend(different_rules(&facts.fleet));
}

/// The subject says how many gateways have each list of rules. So each step of a rolling change ends
/// the finding, and only one that stalls lasts long enough to be a problem.
fn different_rules(fleet: &FleetView) -> Option<Finding> {
    let mut by_digest = BTreeMap::<_, Vec<_>>::new();
    for member in fleet.members.iter().filter(|member| member.is_usable()) {
        let gateway = &member.announcement;
        by_digest.entry(gateway.access_rules).or_default().push(&gateway.member_id);
    }
    if by_digest.len() < 2 {
        return None;
    }
    let sizes: Vec<_> = by_digest.values().map(|names| names.len().to_string()).collect();
    let groups = by_digest.iter().map(|(digest, names)| match digest {
        0 => format!("No rules: {}.", list(names)),
        _ => format!("Rules {digest:016x}: {}.", list(names)),
    });
    let evidence = groups.collect::<Vec<_>>().join(" ");
    let summary = "The gateways have different access rules".into();
    Some(Finding::new(Kind::AccessRulesDiffer, &sizes.join("+"), summary, evidence))
}

fn expiring(subject: &str, name: &str, validity: &Range<i64>, now: Millis) -> Option<Finding> {
    let [start, end] = [validity.start, validity.end].map(|seconds| Millis(seconds * 1_000));
    if end - now >= CERTIFICATE_WARNING {
        return None;
    }
    let verb = if end > now { "expires soon" } else { "has expired" };
    let summary = format!("{name} {verb}");
    let evidence = format!("Its end is {}.", iso_time(end));
    let finding = Finding::new(Kind::CertificateExpiring, subject, summary, evidence);
    // Short-lived certificates are renewed after two thirds of their life, or earlier.
    Some(finding.harmful_if((end - now).0 < (end - start).0 / 4))
}

fn stuck(actor: &ActorSnapshot) -> Option<Finding> {
    let evidence = || format!("{} does not run.", actor.name);
    let summary = || "A part of the gateway is stuck".into();
    is_stuck(actor).then(|| Finding::new(Kind::ActorStuck, "", summary(), evidence()))
}

fn is_stuck(actor: &ActorSnapshot) -> bool {
    actor.stalled || actor.state == ActorState::Failed
}

/// One finding for each kind of actor, because every thread or partition has its own.
fn restarted(actors: &[ActorSnapshot]) -> impl Iterator<Item = Finding> {
    let mut kinds = BTreeMap::new();
    for actor in actors.iter().filter(|actor| actor.age_ms < PANIC_MS && !is_stuck(actor)) {
        let Some(panic) = &actor.last_panic else { continue };
        let (panics, latest) = kinds.entry(actor.kind).or_insert((0, (actor, panic)));
        *panics += actor.restarts.panic;
        if actor.age_ms < latest.0.age_ms {
            *latest = (actor, panic);
        }
    }
    kinds.into_iter().map(|(kind, (panics, (latest, panic)))| {
        let summary = match latest.state {
            ActorState::Stopped => "A session failed and its connection was closed".to_owned(),
            _ => format!("{kind} failed and was restarted"),
        };
        let rest = format!("in total. Last panic: {panic}");
        Finding::counted(Kind::ActorRestarted, kind, summary, panics, &rest)
    })
}

fn unreachable(member: &MemberOutcome, facts: &Facts) -> Option<Finding> {
    let mut evidence = member.error.clone()?;
    // A gateway gets slots only in a round that every member has answered.
    let mut limited = Vec::new();
    for job_type in &facts.job_types {
        if job_type.rules.iter().any(|rule| rule.concurrent.is_some()) {
            let name = &job_type.report.name;
            limited.push(qualified(&name.job_type, &name.physical_tenant));
        }
    }
    if !limited.is_empty() {
        evidence = format!(
            "{}. Meanwhile, job types with a `concurrent` limit may get no jobs: {}.",
            evidence.trim_end_matches('.'),
            list(limited)
        );
    }
    let summary = format!("No report from gateway {}", member.member_id);
    Some(Finding::new(Kind::GatewayUnreachable, &member.member_id, summary, evidence))
}

fn vanished(VanishedGateway { member_id, grpc, .. }: &VanishedGateway) -> Finding {
    let summary = format!("Gateway {member_id} has vanished");
    let evidence = format!("It served {grpc}, and stopped responding without a shutdown.");
    Finding::new(Kind::GatewayVanished, member_id, summary, evidence)
}

/// One finding for the fleet, because no gateway can tell whose clock is right.
fn skew(gateways: &[MemberOutcome]) -> Option<Finding> {
    let furthest = gateways.iter().max_by_key(|member| member.clock_offset.0.unsigned_abs())?;
    let seconds = furthest.clock_offset.0 / 1_000;
    let own = &gateways.first()?.member_id;
    let evidence = format!("The clock of {} is {seconds:+} s from {own}'s.", furthest.member_id);
    let finding = Finding::new(Kind::ClockSkew, "", "The gateways' clocks differ".into(), evidence);
    (seconds.abs() >= SKEW_MAX_SECONDS).then_some(finding)
}

fn unauthenticated(UnauthenticatedPeer { member_id, reason, .. }: &UnauthenticatedPeer) -> Finding {
    let kind = match reason {
        AuthenticationFailure::Time => Kind::ClockSkew,
        AuthenticationFailure::Secret => Kind::GatewayUnreachable,
    };
    let summary = format!("Gateway {member_id} is not admitted to the fleet");
    Finding::new(kind, member_id, summary, format!("Cause: {reason}."))
}
