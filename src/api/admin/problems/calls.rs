//! The rules about failed and refused calls.

use super::facts::{Facts, Finding};
use super::kinds::Kind;
use crate::admin::history::Calls;
use beegate_actors::gateway::{Cause, Failure, LimitUsage};

pub(super) const REST_API_DOWN: &str = "The cluster's REST API is unavailable";
pub(super) const PROVIDER_DOWN: &str = "The identity provider is unavailable";

/// Fewer failures than this are taken for an accident.
const REPEATED: u64 = 3;

pub(super) fn find(facts: &Facts, found: &mut Vec<Finding>) {
    found.extend(facts.failures.iter().filter_map(|failure| judge(failure, facts.calls)));
    for LimitUsage { key, limit, used, .. } in &facts.limits {
        if used >= limit {
            let evidence = format!("{used} of {limit} are in use.");
            found.push(Finding::new(
                Kind::GatewayLimit,
                key,
                format!("{key} is reached"),
                evidence,
            ));
        }
    }
    let Calls { total, failed } = facts.calls;
    if failed >= REPEATED && failed * 20 >= total {
        let example = facts.failures.iter().find(|failure| failure.cause == Cause::Other);
        let example = example.map_or(".".to_owned(), |failure| format!(": {}", failure.detail));
        let evidence = format!("{failed} of {total} calls failed in the last 15 s{example}");
        found.push(Finding::new(Kind::CallsFailing, "", "Calls fail".into(), evidence));
    }
}

fn judge(failure: &Failure, calls: Calls) -> Option<Finding> {
    let Failure { cause, subject, detail, count, is_persistent } = failure;
    // A busy cluster sheds a few calls, which clients retry. This is about 1 % of a minute's calls.
    let is_frequent = *count >= 10 && count * 25 >= calls.total;
    let (kind, summary) = match cause {
        _ if *count < REPEATED => return None,
        Cause::Backpressure if is_frequent => (Kind::Backpressure, "Brokers are overloaded".into()),
        Cause::Limit if is_frequent => (Kind::GatewayLimit, format!("{subject} is reached")),
        Cause::Quota if is_frequent => (Kind::Quota, format!("{subject} is exceeded")),
        Cause::DiskFull => (Kind::DiskFull, "A broker's disk is full".into()),
        Cause::RestApi => (Kind::RestApiDown, REST_API_DOWN.into()),
        Cause::IdentityProvider => (Kind::IdentityProviderDown, PROVIDER_DOWN.into()),
        Cause::Revoked => {
            (Kind::CallerRefused, format!("{subject} was accepted, and is now refused"))
        }
        Cause::Refused if *is_persistent => (Kind::CallerRefused, format!("{subject} is refused")),
        Cause::Http1 => (Kind::Http1, "A client or proxy speaks HTTP/1.1 on the gRPC port".into()),
        Cause::Handshake if *is_persistent => (Kind::Handshakes, "TLS handshakes fail".into()),
        _ => return None,
    };
    let evidence = format!("{count} refusals in the last minute: {detail}");
    Some(Finding::new(kind, subject, summary, evidence))
}
