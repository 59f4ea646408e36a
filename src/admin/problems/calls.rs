//! The rules about failed and refused calls.

use super::facts::{Facts, Finding};
use super::kinds::Kind;
use crate::history::Calls;
use beegate_actors::gateway::{Cause, Failure, LimitUsage, PERSISTENT};
use beegate_model::Millis;
use beegate_rest_model::problems::Severity;

pub(super) const REST_API_DOWN: &str = "The cluster's REST API is unavailable";
pub(super) const PROVIDER_DOWN: &str = "The identity provider is unavailable";

/// Fewer failures than this are taken for an accident.
const REPEATED: u64 = 3;

pub(super) fn find(facts: &Facts, found: &mut Vec<Finding>) {
    found.extend(facts.failures.iter().filter_map(|failure| judge(failure, facts)));
    for LimitUsage { key, limit, used, waiting, is_reached, .. } in &facts.limits {
        if *is_reached {
            let evidence = match waiting {
                0 => format!("{used} of {limit} are in use."),
                _ => format!("The limit is {limit}. Calls that wait for room: {waiting}."),
            };
            let finding =
                Finding::new(Kind::GatewayLimit, key, format!("{key} is reached"), evidence);
            found.push(finding.harmful_if(false));
        }
    }
    found.extend(failing(facts));
}

/// The calls that fail on the server's side. They are a problem if some keep failing.
fn failing(facts: &Facts) -> Option<Finding> {
    let all = facts.failures.iter().filter(|it| it.cause == Cause::Other);
    let count = all.clone().map(|it| it.count).sum();
    let lasting: u64 = all.clone().filter(|it| it.is_persistent).map(|it| it.count).sum();
    let Failure { subject, detail, .. } = all.max_by_key(|it| (it.is_persistent, it.count))?;
    let rest = format!("failed in the last minute, such as {subject}. Example: {detail}");
    let severity =
        if percent(lasting, facts.calls) >= 5 { Severity::Critical } else { Severity::Warning };
    let finding = Finding::counted(Kind::CallsFailing, "", "Calls fail".into(), count, &rest);
    Some(Finding { severity, age: PERSISTENT, is_enough: lasting > 0, ..finding })
}

/// The share of a minute's `count` in all calls, which are counted for 15 s.
fn percent(count: u64, calls: Calls) -> u64 {
    count * 100 / (calls.total * 4).max(1)
}

/// The kind and the summary of the problem that failures with this cause and subject can be.
fn describe(cause: Cause, subject: &str) -> Option<(Kind, String)> {
    Some(match cause {
        Cause::AccessRefused => {
            (Kind::AccessRefused, format!("Access rule {subject} refuses calls"))
        }
        Cause::AccessReported => {
            (Kind::AccessReported, format!("Access rule {subject} would refuse calls"))
        }
        Cause::OutcomeUnknown => {
            (Kind::OutcomeUnknown, "Calls with an idempotency key have an unknown outcome".into())
        }
        Cause::Backpressure => (Kind::Backpressure, "Brokers are overloaded".into()),
        Cause::Limit => (Kind::GatewayLimit, format!("{subject} is reached")),
        Cause::Quota => (Kind::Quota, format!("{subject} is exceeded")),
        Cause::DiskFull => (Kind::DiskFull, "A broker's disk is full".into()),
        Cause::ClaimRefused => (Kind::ClaimsRefused, "Brokers refuse idempotency keys".into()),
        Cause::RestApi => (Kind::RestApiDown, REST_API_DOWN.into()),
        Cause::IdentityProvider => (Kind::IdentityProviderDown, PROVIDER_DOWN.into()),
        Cause::Revoked => {
            (Kind::CallerRefused, format!("{subject} was accepted, and is now refused"))
        }
        Cause::Http1 => (Kind::Http1, "A client or proxy speaks HTTP/1.1 on the gRPC port".into()),
        Cause::ProxyHeader => (Kind::ProxyHeader, "A PROXY protocol header is refused".into()),
        Cause::TooLarge => (Kind::TooLarge, format!("Requests are too large for {subject}")),
        Cause::Refused => (Kind::CallerRefused, format!("{subject} is refused")),
        Cause::Handshake => (Kind::Handshakes, "TLS handshakes fail".into()),
        Cause::Starved => (Kind::CpuStarved, "The gateway is short of CPU".into()),
        Cause::LoggedError | Cause::LoggedWarning | Cause::LoggedReminder => {
            (Kind::ErrorsLogged, format!("The log repeats {subject}"))
        }
        Cause::Rejected => (Kind::CallsRejected, format!("Calls are rejected for {subject}")),
        Cause::Abandoned | Cause::WaitEnded => {
            (Kind::CallsAbandoned, format!("A client or proxy stops waiting for {subject}"))
        }
        Cause::Slow => (Kind::CallsSlow, format!("Calls are slow in {subject}")),
        Cause::Other => return None,
    })
}

fn judge(failure: &Failure, facts: &Facts) -> Option<Finding> {
    let Failure { cause, subject, detail, private, count, is_persistent } = failure;
    let is_persistent = *is_persistent;
    let rule = matches!(cause, Cause::AccessRefused | Cause::AccessReported).then_some(subject);
    let subject = match rule {
        Some(id) => &facts.rule_numbers.get(id)?.to_string(),
        None => subject,
    };
    let (kind, summary) = describe(*cause, subject)?;
    // A busy cluster sheds a few calls, which clients retry.
    let is_frequent = (is_persistent || *count >= 10) && percent(*count, facts.calls) >= 1;
    let is_enough = match kind {
        Kind::AccessRefused | Kind::AccessReported | Kind::OutcomeUnknown => true,
        Kind::Backpressure | Kind::Quota => is_frequent,
        Kind::Handshakes | Kind::CpuStarved | Kind::ErrorsLogged => is_persistent,
        Kind::CallerRefused if *cause == Cause::Refused => is_persistent,
        Kind::CallsRejected | Kind::CallsAbandoned | Kind::CallsSlow => {
            is_persistent && is_frequent
        }
        _ => is_persistent || *count >= REPEATED,
    };
    let period =
        if kind == Kind::OutcomeUnknown { "so far, with retries" } else { "in the last minute" };
    let rest = format!("{period}. Example: {detail}");
    let mut finding = Finding {
        rule: rule.cloned(),
        is_enough,
        job_error: private.clone(),
        age: if is_persistent { PERSISTENT } else { Millis(0) },
        ..Finding::counted(kind, subject, summary, *count, &rest)
    };
    if kind == Kind::TooLarge && subject.contains("/documents") {
        finding.next_step = "Send smaller documents, or raise documents.max_document_size.";
    }
    let is_harmless =
        matches!(cause, Cause::WaitEnded | Cause::LoggedWarning | Cause::LoggedReminder)
            || (*cause == Cause::Limit && !is_frequent && !is_persistent);
    Some(finding.harmful_if(!is_harmless))
}
