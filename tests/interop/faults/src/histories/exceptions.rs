//! When the manual promises less. Each exception rests on a recorded fault or on a member's log, so
//! a busy machine causes more exceptions, but no violations.

use super::history::{Call, GATEWAYS, History, Job, NEVER, Span, Time};
use super::schedule::Member::{Broker, Gateway};
use super::schedule::Step;

/// For how long after a fault clients may still notice it, and how late a log line may arrive.
const MARGIN: Time = 2_000;

fn touches(spans: &[Span], span: Span) -> bool {
    let widened = Span { start: span.start - MARGIN, end: span.end + MARGIN };
    spans.iter().any(|other| other.overlaps(widened))
}

/// The spans from each of `starts` to the next of `ends`.
fn spans(starts: impl IntoIterator<Item = Time>, ends: &[Time]) -> Vec<Span> {
    let end = |start| ends.iter().copied().filter(|end| *end >= start).min().unwrap_or(NEVER);
    starts.into_iter().map(|start| Span { start, end: end(start) }).collect()
}

/// What happened to one gateway.
struct Troubles {
    /// It was down or frozen.
    away: Vec<Span>,
    /// Its sessions panicked.
    disconnected: Vec<Span>,
    /// It had restarted, and was yet to get the job rules that are not in its configuration.
    without_rules: Vec<Span>,
}

impl Troubles {
    fn of(history: &History, gateway: u16) -> Self {
        let member = Gateway(gateway);
        let prefix = format!("gateway {gateway}: ");
        let faults = |steps: &[Step]| -> Vec<Span> {
            history.faults.iter().filter(|it| steps.contains(&it.step)).map(|it| it.span).collect()
        };
        let logged = |texts: &[&str]| -> Vec<Time> {
            let own = history.log.iter().filter(|(_, line)| line.starts_with(&prefix));
            let lines = own.filter(|(_, line)| texts.iter().any(|text| line.contains(text)));
            lines.map(|(at, _)| *at).collect()
        };
        let ended = faults(&[Step::Kill(member), Step::Stop(member)]);
        let ended_at = || ended.iter().map(|span| span.end);
        let left = [ended.clone(), faults(&[Step::Freeze(member)])].concat();
        let returns: Vec<_> = faults(&[Step::Start(member)]).iter().map(|it| it.end).collect();

        Self {
            away: spans(left.iter().map(|span| span.start), &returns),
            disconnected: faults(&[Step::Panic { gateway, actor: "session" }]),
            without_rules: spans(ended_at(), &logged(&["event=job_rule_started rule=pause"])),
        }
    }
}

pub struct Exceptions(Vec<Troubles>);

impl Exceptions {
    pub fn of(history: &History) -> Self {
        Self((0..GATEWAYS).map(|gateway| Troubles::of(history, gateway)).collect())
    }

    pub fn was_away(&self, gateway: u16, span: Span) -> bool {
        touches(&self.0[usize::from(gateway)].away, span)
    }

    pub fn may_lack_response(&self, call: &Call) -> bool {
        self.was_away(call.gateway, call.span)
            || touches(&self.0[usize::from(call.gateway)].disconnected, call.span)
    }

    /// Whether a broker unlocked a delivered job within this span, because a fault kept the
    /// confirmation of its push from arriving in time. A refused push is no excuse.
    pub fn was_unconfirmed(&self, history: &History, job: &Job, span: Span) -> bool {
        let event = format!("event=job_push_failed key={} ", job.key);
        let timed_out = history.log.iter().any(|(at, line)| {
            line.contains(&event)
                && line.contains("timed out")
                && touches(&[span], Span { start: *at, end: *at })
        });
        let broker_froze = history.faults.iter().any(|fault| {
            matches!(fault.step, Step::Freeze(Broker(_))) && touches(&[span], fault.span)
        });
        timed_out && (broker_froze || self.was_away(job.gateway, span))
    }

    /// Whether a job's gateway had restarted while the other one could not give it the rules.
    pub fn may_ignore_rules(&self, job: &Job) -> bool {
        let own = &self.0[usize::from(job.gateway)];
        let other = &self.0[usize::from(1 - job.gateway)];
        let at = job.activated;
        let mut waits =
            own.without_rules.iter().filter(|it| it.start <= at && at <= it.end + MARGIN);
        waits.any(|wait| {
            let wait = Span { end: at, ..*wait };
            touches(&other.away, wait) || touches(&other.without_rules, wait)
        })
    }
}
