//! How a job type is doing, judged from its open jobs and from what its workers do.

use beegate_actors::gateway::JobTypeReport;
use beegate_rest_model::admin::{Count, State};

/// A type makes progress if a job was finished within this time.
const PROGRESS_MS: i64 = 60_000;

pub(crate) fn state_of(report: &JobTypeReport, count: &Count, is_paused: bool) -> State {
    let progresses = report.finished_ms_ago.is_some_and(|age| age < PROGRESS_MS);
    let is_new = count.oldest_age_ms.is_some_and(|age| age < PROGRESS_MS);
    let waiting = count.current().map(|open| open.saturating_sub(report.jobs.in_progress));
    match waiting {
        _ if is_paused => State::Paused,
        Some(0) if progresses || count.open == Some(0) => {
            // Jobs may have been announced since the count.
            let is_newer = report.announced_ms_ago < count.counted_ms_ago;
            if report.without_worker && is_newer { State::NoWorker } else { State::Ok }
        }
        Some(0) => State::Running,
        Some(_) if report.is_unserved() => State::NoWorker,
        Some(_) if progresses => State::Busy,
        Some(_) if is_new || report.name.is_user_task() => State::Waiting,
        Some(_) => State::Stalled,
        None if report.without_worker => State::NoWorker,
        None => State::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A type whose worker is connected and has two jobs.
    fn served(finished_ms_ago: Option<i64>) -> JobTypeReport {
        let mut report =
            JobTypeReport { asked_ms_ago: Some(0), finished_ms_ago, ..Default::default() };
        report.jobs.in_progress = 2;
        report
    }

    fn count(open: u64, oldest_age_ms: Option<i64>) -> Count {
        Count { open: Some(open), oldest_age_ms, counted_ms_ago: Some(1_000), ..Count::default() }
    }

    #[test]
    fn a_type_with_waiting_jobs_is_never_ok() {
        let recent = Some(59_999);
        let old = Some(60_000);
        let stale = Count { stale: true, ..count(0, None) };
        for (finished, count, expected) in [
            (None, count(3, old), State::Stalled),
            (old, count(3, None), State::Stalled),
            (None, count(3, recent), State::Waiting),
            (recent, count(3, old), State::Busy),
            (old, count(2, old), State::Running),
            (recent, count(2, old), State::Ok),
            (None, count(0, None), State::Ok),
            (None, stale, State::Unknown),
            (old, Count::default(), State::Unknown),
            (recent, Count::default(), State::Unknown),
        ] {
            assert_eq!(
                state_of(&served(finished), &count, false),
                expected,
                "{finished:?} {count:?}"
            );
            assert_eq!(state_of(&served(finished), &count, true), State::Paused);
        }
    }

    #[test]
    fn waiting_jobs_need_a_worker_unless_people_complete_them() {
        let mut report = JobTypeReport::default();
        assert_eq!(state_of(&report, &count(1, None), false), State::NoWorker);
        report.name.job_type = "io.camunda.zeebe:userTask".to_owned();
        assert_eq!(state_of(&report, &count(1, None), false), State::Waiting);
    }

    #[test]
    fn a_later_count_of_zero_outweighs_an_announcement() {
        for (announced, expected) in [(999, State::NoWorker), (1_001, State::Ok)] {
            let announced_ms_ago = Some(announced);
            let report =
                JobTypeReport { without_worker: true, announced_ms_ago, ..Default::default() };
            assert_eq!(state_of(&report, &count(0, None), false), expected);
        }
    }
}
