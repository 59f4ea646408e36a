//! The rows of jobs. Beside the API's fields, they have what explains a job's wait.

use rusqlite::{Connection, params};

use super::explain::text::json;
use super::row::{PendingRows, Row};
use super::tables::JOBS;
use beegate_engine::{Job, JobState, JobStep, Record};
use beegate_model::{Behaviour, Millis, Release};
use beegate_operations::job_wait::Attempts;
use beegate_rest_model::Key;
use beegate_wire::record::{Document, JobRecord};

type Written = rusqlite::Result<()>;

/// Indexes a step of a job.
pub fn write(
    database: &Connection,
    rows: &mut PendingRows,
    record: &Record,
    job: &Job,
    step: JobStep,
    release: Release,
) -> Written {
    let at = record.at;
    let shows_updates = Behaviour::UpdatedJobStates.applies(release);
    let it = job.to_record(Document::empty());
    let state = match step {
        JobStep::Created => Some("CREATED"),
        JobStep::TimedOut => Some("TIMED_OUT"),
        JobStep::Activated | JobStep::Recurred | JobStep::Caught => None,
        JobStep::RetriesUpdated => Some("RETRIES_UPDATED"),
        JobStep::TimeoutUpdated | JobStep::PriorityUpdated if !shows_updates => None,
        JobStep::TimeoutUpdated => Some("TIMEOUT_UPDATED"),
        JobStep::PriorityUpdated => Some("PRIORITY_UPDATED"),
        JobStep::Migrated => Some("MIGRATED"),
        JobStep::Failed => Some("FAILED"),
        JobStep::ErrorThrown => Some("ERROR_THROWN"),
        JobStep::Completed => Some("COMPLETED"),
        JobStep::Canceled => Some("CANCELED"),
    };
    let ended = matches!(step, JobStep::Completed | JobStep::Canceled | JobStep::Caught);
    // The job has its state from before the step, and keeps its deadline when its lock ends.
    let (locked_until, retry_at) = match step {
        JobStep::Activated => (job.deadline, None),
        JobStep::Failed => (None, job.recurs_at),
        JobStep::TimedOut | JobStep::Recurred | JobStep::ErrorThrown => (None, None),
        _ if job.state == JobState::Activated => (job.deadline, None),
        _ => (None, job.backoff_end()),
    };
    let mut row = Row::new(&JOBS, job.key)
        .of(&job.definition)
        .set("processInstanceKey", job.process_instance)
        .set("elementId", &*job.element_id)
        .set("elementInstanceKey", job.element_instance)
        .set("type", &*it.job_type)
        .set("worker", &*it.worker)
        .set("kind", &*it.job_kind)
        .set("listenerEventType", &*it.job_listener_event_type)
        .set("retries", it.retries)
        .set("priorityGiven", it.priority)
        .set("errorCode", &*it.error_code)
        .set("errorMessage", &*it.error_message)
        .set("deadline", job.deadline)
        .set("lockedUntil", locked_until)
        .set("retryAt", retry_at)
        .set("lastUpdateTime", at)
        .set("endTime", ended.then_some(at));
    if let Some(state) = state {
        row = row.set("state", state);
    }
    if matches!(step, JobStep::Failed | JobStep::ErrorThrown) {
        row = row.set("hasFailedWithRetriesLeft", job.retries > 0);
        job_failed(database, record, job, &it)?;
    }
    if step == JobStep::Created {
        row = row
            .set("creationTime", at)
            .set("customHeaders", json(&it.custom_headers.0))
            .set("hasFailedWithRetriesLeft", false);
    }
    rows.put(row);
    // Before the deadline, this step means that a push has failed.
    if step == JobStep::TimedOut && job.deadline <= Some(at) {
        std::mem::take(rows).write(database)?;
        count_timeout(database, job, record.position)?;
    }
    Ok(())
}

fn job_failed(database: &Connection, record: &Record, job: &Job, it: &JobRecord) -> Written {
    let sql = "INSERT INTO \"job-failures\" VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING";
    let values = params![
        job.key.0,
        record.at.0,
        &*it.job_type,
        &*it.worker,
        &*it.error_code,
        &*it.error_message,
        job.process_instance.0,
        record.position.cast_signed(),
    ];
    database.prepare_cached(sql)?.execute(values).map(drop)
}

/// The position keeps a repeated record from counting twice.
fn count_timeout(database: &Connection, job: &Job, position: u64) -> Written {
    let sql = "UPDATE jobs SET timeouts = coalesce(timeouts, 0) + 1, timeoutPosition = ?2 \
        WHERE jobKey = ?1 AND coalesce(timeoutPosition, 0) < ?2";
    database.prepare_cached(sql)?.execute([job.key.0, position.cast_signed()]).map(drop)
}

/// What is recorded about the attempts at a job.
pub fn attempts(database: &Connection, job: Key) -> rusqlite::Result<Attempts> {
    let sql = "SELECT lockedUntil, retryAt, coalesce(timeouts, 0) FROM jobs WHERE jobKey = ?";
    database.prepare_cached(sql)?.query_row([job.0], |row| {
        Ok(Attempts {
            locked_until: row.get::<_, Option<i64>>(0)?.map(Millis),
            retry_at: row.get::<_, Option<i64>>(1)?.map(Millis),
            timeouts: row.get(2)?,
        })
    })
}
