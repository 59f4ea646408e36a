//! Scenarios and limits of the rules about job types.

use super::*;
use beegate_rest_model::admin::JobType;

impl Stage<'_> {
    pub(super) fn rule(&mut self, state: State, kind: &str, concurrent: Option<u32>) {
        let rule = json!({
            "job_type": "pay", "physical_tenant": "default", "source": "admin",
            "kind": kind, "concurrent": concurrent, "reason": "maintenance",
        });
        self.facts.job_types[0].rules.push(serde_json::from_value(rule).unwrap());
        self.backlog(state, 50);
    }

    pub(super) fn open_breaker(&mut self) {
        self.rule(State::Held, "breaker", None);
        self.facts.job_types[0].report.breaker_open_ms.insert("acme".into(), 5_000);
        self.worker().last_minute.failed = 30_000;
    }

    pub(super) fn hold_slots(&mut self, state: State) {
        self.rule(state, "concurrency", Some(2));
        (self.worker().jobs.in_progress, self.worker().longest_held_ms) = (2, 60_000);
        self.facts.job_types[0].report.jobs.in_progress = 2;
    }

    pub(super) fn retry(&mut self, longest_ms: i64) {
        let task = json!({"process_id": "order", "element_id": "charge", "jobs": 2,
            "longest_ms": longest_ms, "job_error": "refused"});
        self.facts.job_types[0].report.retrying.push(serde_json::from_value(task).unwrap());
    }

    pub(super) fn misspell_rule(&mut self) {
        self.rule(State::Busy, "breaker", None);
        let mut misspelt = JobType::default();
        misspelt.report.name.job_type = "pay,".into();
        misspelt.rules = self.facts.job_types.remove(0).rules;
        self.facts.job_types = healthy(self.facts.now).job_types;
        self.facts.job_types.push(misspelt);
    }

    /// One job with a timeout of five minutes has timed out three times.
    pub(super) fn hang(&mut self) {
        self.facts.job_types[0].report.finished_ms_ago = Some(3_600_000);
        self.worker().timeouts_ms_ago = vec![200_000, 500_000, 800_000];
        self.worker().longest_held_ms = 200_000;
    }
}

#[test]
fn brief_retries_past_timeouts_and_a_rare_type_are_no_problem() {
    let scenarios: [Scenario; 4] = [
        |stage| stage.retry(4_000),
        |stage| {
            stage.hang();
            stage.worker().longest_held_ms = 0;
        },
        |stage| {
            stage.hang();
            stage.facts.job_types[0].report.finished_ms_ago = Some(300_000);
        },
        |stage| {
            stage.misspell_rule();
            stage.facts.may_wait = vec!["pay,".into()];
        },
    ];
    for scenario in scenarios {
        let problems = Gateway::new().after(60, scenario);
        assert!(problems.is_empty(), "{problems:?}");
    }
}
