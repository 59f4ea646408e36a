//! Weighs rejections by their share of all calls. Some are normal, and clients recover from them.

use super::facts::{Facts, Finding};
use super::kinds::Kind;
use beegate_actors::gateway::Cause;

/// Below this percentage, clients get past backpressure by repeating their calls.
const BACKPRESSURE_MIN: u64 = 5;

pub(super) fn weigh(mut finding: Finding, facts: &Facts) -> Finding {
    let is_renewal =
        finding.kind == Kind::CallerRefused && facts.renewed.contains(&finding.subject);
    let (causes, harmful_from): (&[_], _) = match finding.kind {
        Kind::Backpressure => (&[Cause::Backpressure], BACKPRESSURE_MIN),
        // A client that succeeds after each refusal reaches one half at most.
        kind if kind == Kind::CallsRejected || is_renewal => {
            (&[Cause::Rejected, Cause::Refused], 51)
        }
        _ => return finding,
    };
    let alike = facts.failures.iter().filter(|failure| causes.contains(&failure.cause));
    // Some load balancers check a gateway's health with an unknown method.
    let alike = alike.filter(|failure| !failure.subject.ends_with("UNIMPLEMENTED"));
    let count: u64 = alike.map(|failure| failure.count).sum();
    let percent = count * 100 / facts.calls_in_minute.max(count).max(1);
    if !finding.evidence.ends_with('.') {
        finding.evidence.push('.');
    }
    let place = match &facts.gateways[..] {
        [own, _, ..] => format!(" at {}", own.member_id),
        _ => String::new(),
    };
    finding.evidence += &format!(" At least {percent} % of all calls{place} were rejected.");
    finding.harmful_if(percent >= harmful_from)
}
