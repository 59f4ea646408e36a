//! Each check can fail: a correct history is spoiled in one way at a time.

use std::collections::BTreeSet;

use super::checks::{Guarantee, Guarantee::*, ORDERED_PANIC, check};
use super::history::*;
use super::models::*;
use super::schedule::{Member::Broker, Member::Gateway, Step};

/// The instance of the correct history, and its first job.
const INSTANCE: i64 = 100;
const JOB: i64 = 101;
const COMPLETION: Command = Command::Complete { job: JOB, job_type: POLLED };

fn at(second: Time) -> Span {
    Span { start: second * 1_000, end: second * 1_000 + 500 }
}

impl History {
    /// An order from its creation to its last job, and the instances of the timer.
    fn correct() -> Self {
        let mut history = Self { rules_lifted: NEVER, ..Self::default() };
        history.call(0, "a", Command::create(ORDER)).instance = Some(INSTANCE);
        history.job(1, "a", POLLED, INSTANCE).key = JOB;
        history.call(2, "a", COMPLETION);
        history.call(3, "a", Command::Publish { name: PAID });
        history.job(4, "a", LAST, INSTANCE).variables.marks =
            [(POLLED.to_owned(), 1), (PAID.to_owned(), 2)].into();
        for instance in (1_000..).take(TICKS) {
            history.job(5, "", LAST, instance);
        }
        history
    }

    fn call(&mut self, second: Time, id: &str, command: Command) -> &mut Response {
        let number = self.calls.len() as u64;
        let id = id.to_owned();
        let span = at(second);
        let response = Response::of(Outcome::Accepted);
        self.calls.push(Call { number, id, command, gateway: 0, span, response });
        &mut self.calls.last_mut().unwrap().response
    }

    fn job(&mut self, second: Time, id: &str, job_type: &'static str, instance: i64) -> &mut Job {
        let key = self.jobs.len() as i64;
        let work = at(second);
        let variables = Variables { id: id.to_owned(), ..Variables::default() };
        self.jobs.push(Job {
            key,
            job_type,
            instance,
            retries: RETRIES,
            variables,
            gateway: 0,
            activated: work.start,
            work,
        });
        self.jobs.last_mut().unwrap()
    }

    fn fault(&mut self, second: Time, step: Step) -> &mut Fault {
        self.faults.push(Fault { step, span: at(second), error: None });
        self.faults.last_mut().unwrap()
    }

    fn logs(&mut self, second: Time, text: &str) {
        self.log.push((at(second).start, format!("gateway 0: {text}")));
    }

    fn freeze(&mut self, gateway: u16, from: Time, until: Time) {
        self.fault(from, Step::Freeze(Gateway(gateway)));
        self.fault(until, Step::Start(Gateway(gateway)));
    }

    /// A key creates an instance at second 10, and another at this one.
    fn duplicate_key(&mut self, retry: Time) {
        for second in [10, retry] {
            let command = Command::Create { process: QUICK.to_owned(), keyed: true, awaits: false };
            self.call(second, "b", command).instance = Some(second);
            self.job(second, "b", LAST, second);
        }
    }
}

fn violations(change: impl FnOnce(&mut History)) -> Vec<Guarantee> {
    let mut history = History::correct();
    change(&mut history);
    let findings = check(&history).into_iter().filter(|finding| !finding.is_exception);
    findings.map(|finding| finding.guarantee).collect::<BTreeSet<_>>().into_iter().collect()
}

type Defect = fn(&mut History);

const DEFECTS: &[(Guarantee, Defect)] = &[
    (OneResponse, |it| it.calls[0].response.outcome = Outcome::NoResponse),
    (OneResponse, |it| it.calls[0].response.result = Some(Variables::default())),
    (AtMostOnce, |it| _ = it.job(6, "a", LAST, 200)),
    (AtMostOnce, |it| _ = it.call(6, "a", COMPLETION)),
    (IdempotencyKey, |it| it.duplicate_key(20)),
    (MessageId, |it| _ = it.call(6, "a", Command::Publish { name: PAID })),
    (MessageId, |it| {
        it.call(6, "b", Command::Publish { name: MESSAGE }).outcome = Outcome::Unknown;
        it.job(7, "b", LAST, 200);
        it.job(7, "b", LAST, 300);
    }),
    (RefusalHasNoEffect, |it| it.calls[0].response = Response::of(Outcome::Refused)),
    (RefusalHasNoEffect, |it| it.calls[1].response.outcome = Outcome::NotFound),
    (RefusalHasNoEffect, |it| it.calls[2].response.outcome = Outcome::Exists),
    (NothingLost, |it| _ = it.call(6, "b", Command::Signal)),
    (NothingLost, |it| _ = it.call(3, "a", Command::Cancel { instance: INSTANCE })),
    (NothingLost, |it| it.jobs[1].variables.marks.clear()),
    (NothingLost, |it| it.job(30, "a", POLLED, INSTANCE).key = JOB),
    (InstancesEnd, |it| _ = it.jobs.remove(1)),
    (InstancesEnd, |it| it.ending.running = 1),
    (OneWorker, |it| it.job(2, "a", POLLED, INSTANCE).key = JOB),
    (JobInTime, |it| it.jobs[1].work = at(30)),
    (Pause, |it| _ = it.job(6, "b", PAUSED, 200)),
    (Limit, |it| (200..).take(SLOTS + 1).for_each(|key| _ = it.job(6, "b", LIMITED, key))),
    (Deployment, |it| {
        it.call(6, "b", Command::Deploy);
        it.ending.deployed.insert("b".to_owned(), [1, 2].into());
    }),
    (Deployment, |it| {
        it.call(6, "b", Command::Deploy).outcome = Outcome::Refused;
        it.ending.deployed.insert("b".to_owned(), [1, 2, 3].into());
    }),
    (RetriesKept, |it| it.job(6, "b", PROTECTED, 200).retries = RETRIES - 1),
    (LastRetryWaits, |it| {
        let key = it.job(6, "b", PROTECTED, 200).key;
        it.call(7, "b", Command::Fail { job: key, retries: 1 });
        let last = it.job(8, "b", PROTECTED, 200);
        (last.key, last.retries) = (key, 1);
    }),
    (Timer, |it| _ = it.jobs.pop()),
    (Timer, |it| _ = it.job(6, "", LAST, 200)),
    (OneWriter, |it| _ = it.job(6, "a", LAST, INSTANCE)),
    (OneWriter, |it| _ = it.job(6, "b", PUSHED, INSTANCE)),
    (Recovery, |it| it.ending.unrecovered.push(1)),
    (FaultsApply, |it| it.fault(6, Step::Start(Gateway(0))).error = Some("timeout".to_owned())),
    (NoPanic, |it| it.logs(6, "thread 'main' panicked")),
];

#[test]
fn each_defect_violates_its_guarantee_and_no_other() {
    assert_eq!(violations(|it| it.logs(6, &format!("panicked: {ORDERED_PANIC}"))), []);
    assert_eq!(violations(|it| it.logs(6, "event=problem_ended subject=actor_panicked")), []);
    for (row, (guarantee, defect)) in DEFECTS.iter().enumerate() {
        assert_eq!(violations(defect), [*guarantee], "row {row}");
    }
    let tested: BTreeSet<_> = DEFECTS.iter().map(|(guarantee, _)| *guarantee).collect();
    assert_eq!(tested, Guarantee::CLAIMS.map(|(guarantee, _)| guarantee).into());
}

#[test]
fn a_duplicate_is_admitted_only_if_the_key_has_expired() {
    let is_admitted = |trouble: Defect| {
        let found = violations(|it| {
            it.duplicate_key(20);
            trouble(it);
        });
        found.is_empty()
    };
    assert!(!is_admitted(|it| it.freeze(1, 14, 24)));
    assert!(!is_admitted(|it| _ = it.fault(15, Step::Panic { gateway: 1, actor: "idempotency" })));
    assert_eq!(violations(|it| it.duplicate_key(40)), [], "the key has expired");
}

#[test]
fn a_second_worker_is_admitted_only_if_a_fault_made_the_push_time_out() {
    let is_admitted = |frozen, second, failure: &str| {
        let found = violations(|it| {
            it.job(10, "b", LAST, 200).key = 201;
            it.job(18, "b", LAST, 200).key = 201;
            it.fault(10, Step::Freeze(frozen));
            it.log.push((at(second).start, format!("broker 2: event=job_push_failed {failure}")));
        });
        found.is_empty()
    };
    let timeout = r#"key=201 error="request stream-push to a:1 timed out in 5s""#;
    assert!(is_admitted(Broker(2), 18, timeout));
    assert!(is_admitted(Gateway(0), 15, timeout));
    assert!(!is_admitted(Gateway(1), 15, timeout), "its own gateway could confirm it");
    assert!(!is_admitted(Broker(2), 5, timeout), "that was an earlier push");
    assert!(!is_admitted(Broker(2), 18, &timeout.replace("201", "2010")));
    assert!(!is_admitted(Broker(2), 18, r#"key=201 error="refused: EXHAUSTED""#));
}

#[test]
fn a_paused_job_is_admitted_only_while_no_gateway_could_pass_on_the_rule() {
    let is_admitted = |trouble: Defect| {
        let found = violations(|it| {
            it.fault(10, Step::Kill(Gateway(0)));
            it.fault(12, Step::Start(Gateway(0)));
            it.job(30, "b", PAUSED, 200);
            trouble(it);
        });
        found.is_empty()
    };
    assert!(!is_admitted(|_| ()));
    assert!(is_admitted(|it| it.freeze(1, 8, 40)));
    assert!(!is_admitted(|it| {
        it.freeze(1, 8, 20);
        it.logs(21, "event=job_rule_started rule=pause");
    }));
}
