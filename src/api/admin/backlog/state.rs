//! How a job type is doing, judged from its open jobs and from what its workers do.

use serde::Serialize;

use super::cache::Count;
use beegate_actors::gateway::JobTypeReport;

/// A type makes progress if a job was finished within this time.
const PROGRESS_MS: i64 = 60_000;

/// The state of a job type. `docs/concepts/backlog.md` explains them to operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    Paused,
    NoWorker,
    /// Jobs wait without progress, and the oldest is not new.
    Stalled,
    /// Jobs wait without progress, but they are new or wait for people.
    Waiting,
    /// Jobs wait, and there is progress.
    Busy,
    /// Workers have all open jobs, and have not finished one recently.
    Running,
    Ok,
    /// There is neither a current count nor progress.
    Unknown,
}

impl State {
    pub(crate) fn of(report: &JobTypeReport, count: &Count, is_paused: bool) -> Self {
        let progresses = report.finished_ms_ago.is_some_and(|age| age < PROGRESS_MS);
        let is_new = count.oldest_age_ms.is_some_and(|age| age < PROGRESS_MS);
        let waiting = count.current().map(|open| open.saturating_sub(report.jobs.in_progress));
        match waiting {
            _ if is_paused => Self::Paused,
            Some(0) if progresses || count.open == Some(0) => {
                // Jobs may have been announced since the count.
                let is_newer = report.announced_ms_ago < count.counted_ms_ago;
                if report.without_worker && is_newer { Self::NoWorker } else { Self::Ok }
            }
            Some(0) => Self::Running,
            Some(_) if report.is_unserved() => Self::NoWorker,
            Some(_) if progresses => Self::Busy,
            Some(_) if is_new || report.name.is_user_task() => Self::Waiting,
            Some(_) => Self::Stalled,
            None if report.without_worker => Self::NoWorker,
            None if progresses => Self::Ok,
            None => Self::Unknown,
        }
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
        let (recent, old) = (Some(59_999), Some(60_000));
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
            (recent, Count::default(), State::Ok),
        ] {
            assert_eq!(
                State::of(&served(finished), &count, false),
                expected,
                "{finished:?} {count:?}"
            );
            assert_eq!(State::of(&served(finished), &count, true), State::Paused);
        }
    }

    #[test]
    fn waiting_jobs_need_a_worker_unless_people_complete_them() {
        let mut report = JobTypeReport::default();
        assert_eq!(State::of(&report, &count(1, None), false), State::NoWorker);
        report.name.job_type = "io.camunda.zeebe:userTask".to_owned();
        assert_eq!(State::of(&report, &count(1, None), false), State::Waiting);
    }

    #[test]
    fn a_later_count_of_zero_outweighs_an_announcement() {
        for (announced, expected) in [(999, State::NoWorker), (1_001, State::Ok)] {
            let announced_ms_ago = Some(announced);
            let report =
                JobTypeReport { without_worker: true, announced_ms_ago, ..Default::default() };
            assert_eq!(State::of(&report, &count(0, None), false), expected);
        }
    }
}
