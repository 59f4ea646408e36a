//! Counts failed and slow calls, and logged warnings, so that a fault needs no rule of its own.

use std::fmt;
use std::time::Duration;

use beegate_actors::gateway::{Cause, Failures};
use beegate_logging::Warning;
use beegate_model::{Millis, Significance};
use beegate_request_log::{Blame, Entry, Status};
use beegate_rest_model::workers::VERIFY;

const SLOW: Duration = Duration::from_millis(500);
const DEADLINE_EXCEEDED: Status = Status::Grpc(tonic::Code::DeadlineExceeded as u8);
const ALREADY_EXISTS: Status = Status::Grpc(tonic::Code::AlreadyExists as u8);
/// The searches that only the embedded broker has. The commands and the page try them on any cluster.
const EMBEDDED_SEARCHES: [&str; 5] = [
    "/v2/gateway-evaluations/search",
    "/v2/process-instances/{processInstanceKey}/missed-messages/search",
    "/v2/published-messages/search",
    "/v2/timers/search",
    "/v2/variable-changes/search",
];

/// Counts a call if it was slow or has failed. Every call passes here, so the time is read late.
pub(super) fn call(failures: &Failures, entry: &Entry, now: impl Fn() -> Millis) {
    let Entry { note, total, status, .. } = entry;
    if let Some(caller) = note.principal.as_deref().filter(|_| status.is_success()) {
        failures.record_success(caller, &now);
    }
    if *total >= SLOW && !entry.waits() && status.is_success() {
        let place = match note.dispatch.broker.zip(note.dispatch.broker_time) {
            Some((broker, time)) if time > *total / 2 => format!("broker {broker}"),
            None if !note.operation.verb.is_empty() => "the REST API".to_owned(),
            _ => "the gateway or its client".to_owned(),
        };
        let detail = format_args!("{} {}", note.operation.name, Example(entry));
        failures.record(Cause::Slow, &place, &detail, now());
    }
    let Some(cause) = cause(entry) else { return };
    let subject = format!("{} {}: {}", note.operation.verb, note.operation.name, status.label());
    let subject = subject.trim_start();
    let example = Example(entry);
    match note.error.as_deref() {
        Some(error) if cause == Cause::Other => {
            failures.record(cause, subject, &format_args!("{error}; {example}"), now());
        }
        error => failures.record_with(cause, subject, &example, error, now()),
    }
}

fn cause(entry: &Entry) -> Option<Cause> {
    let Entry { note, status, .. } = entry;
    match (*status, note.blame) {
        _ if status.is_success() => None,
        (_, Blame::Counted) => None,
        (_, Blame::Size) | (Status::Http(413), _) => Some(Cause::TooLarge),
        (Status::Cancelled, _) if entry.waits() => Some(Cause::WaitEnded),
        (Status::Cancelled, _) => Some(Cause::Abandoned),
        // Streams are renewed, by the client's deadline or with a status of ours.
        _ if note.operation.name == "StreamActivatedJobs" && entry.total >= SLOW => None,
        (DEADLINE_EXCEEDED | Status::Http(504), _) | (_, Blame::Timeout) if entry.waits() => {
            Some(Cause::WaitEnded)
        }
        (DEADLINE_EXCEEDED, Blame::Caller) => Some(Cause::Abandoned),
        (_, Blame::Unknown | Blame::Timeout) if status.is_outage() => Some(Cause::Other),
        // Clients rely on these to send a message once, and to wait until something exists.
        (ALREADY_EXISTS | Status::Http(409), _) => None,
        (Status::Http(404), _) if note.operation.verb == "GET" => None,
        (Status::Http(404), _) if EMBEDDED_SEARCHES.contains(&note.operation.name) => None,
        // `beegate verify` provokes rejections.
        _ if entry.user_agent().is_some_and(|agent| agent.starts_with(VERIFY)) => None,
        _ => Some(Cause::Rejected),
    }
}

/// What a call was about, and who made it.
struct Example<'a>(&'a Entry);

impl fmt::Display for Example<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Entry { note, total, client, forwarded_for, .. } = self.0;
        write!(f, "ended after {} ms", total.as_millis())?;
        let tenant = note.tenant.as_ref().map(|tenant| ("tenant", tenant.as_str()));
        let about = note.about.as_ref().map(|about| about.parts());
        let about = about.map(|(name, value)| (name, value.as_str()));
        let caller = note.principal.as_deref().map(|caller| ("caller", caller));
        for (name, value) in [about, tenant, caller].into_iter().flatten() {
            write!(f, ", {name} '{value}'")?;
        }
        if let Some(partition) = note.dispatch.partition {
            write!(f, ", partition {partition}")?;
        }
        let address = forwarded_for.or(client.peer.map(|peer| peer.ip()));
        address.map_or(Ok(()), |address| write!(f, ", from {address}"))
    }
}

/// Counts a warning or error of the log.
pub(super) fn warning(failures: &Failures, warning: &Warning<'_>, now: Millis) {
    let Warning { is_error, significance, event, message } = *warning;
    let (cause, subject) = match significance {
        Significance::Ignored | Significance::Individual => return,
        Significance::Handshake => (Cause::Handshake, ""),
        Significance::ProxyHeader => (Cause::ProxyHeader, ""),
        Significance::Reminder => (Cause::LoggedReminder, event),
        Significance::Fault => (Cause::LoggedError, event),
        Significance::ByLevel if is_error => (Cause::LoggedError, event),
        Significance::ByLevel => (Cause::LoggedWarning, event),
    };
    failures.record(cause, subject, &message, now);
}
