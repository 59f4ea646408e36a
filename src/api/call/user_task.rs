//! The dates of a user task, and the task of a listener's job, which brokers describe in the job's
//! headers.

use std::collections::BTreeMap;

use bytes::Bytes;

use beegate_model::{JavaTime, UtcTime};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::JobRecord;

/// The prefix of these headers' names.
const PREFIX: &str = "io.camunda.zeebe:";

/// The properties of the user task. Clients distinguish absent values from empty ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UserTask {
    pub(crate) action: Option<String>,
    pub(crate) assignee: Option<String>,
    pub(crate) candidate_groups: Vec<String>,
    pub(crate) candidate_users: Vec<String>,
    pub(crate) changed_attributes: Vec<String>,
    pub(crate) due_date: Option<String>,
    pub(crate) follow_up_date: Option<String>,
    pub(crate) form_key: Option<i64>,
    pub(crate) priority: Option<i32>,
    pub(crate) user_task_key: Option<i64>,
}

impl UserTask {
    /// Reads the task from a job; `None` unless it is a task listener's job.
    ///
    /// # Errors
    /// The headers are not a map.
    pub(crate) fn of(job: &JobRecord) -> Result<Option<Self>, DecodeError> {
        if job.job_kind != "TASK_LISTENER" {
            return Ok(None);
        }
        let mut headers = headers(&job.custom_headers.0)?;
        let mut string = |name: &str| headers.remove(name).map(str::to_owned);
        let list = |string: Option<String>| {
            string.and_then(|string| serde_json::from_str(&string).ok()).unwrap_or_default()
        };
        Ok(Some(Self {
            action: string("action"),
            assignee: string("assignee"),
            candidate_groups: list(string("candidateGroups")),
            candidate_users: list(string("candidateUsers")),
            changed_attributes: list(string("changedAttributes")),
            due_date: string("dueDate").map(readable),
            follow_up_date: string("followUpDate").map(readable),
            form_key: string("formKey").and_then(|key| key.parse().ok()),
            priority: string("priority").and_then(|priority| priority.parse().ok()),
            user_task_key: string("userTaskKey").and_then(|key| key.parse().ok()),
        }))
    }
}

/// Removes the `[zone]` from a task's new dates, and returns a message for each that Java cannot
/// read. A cluster would accept both, and then erase the date. An empty one clears it.
pub(crate) fn check_dates(due: &mut Option<String>, follow_up: &mut Option<String>) -> Vec<String> {
    let mut violations = Vec::new();
    for (name, date) in [("due date", due), ("follow-up date", follow_up)] {
        let Some(date) = date.as_mut().filter(|date| !date.is_empty()) else { continue };
        match JavaTime::parse(date) {
            Some(time) => date.truncate(time.without_zone.len()),
            None => violations.push(format!(
                "The provided {name} '{date}' cannot be parsed as a date according to RFC 3339, \
                 section 5.6"
            )),
        }
    }
    violations
}

/// A stored date in a form that the Java client reads. With any other, it loses its whole poll.
fn readable(date: String) -> String {
    match JavaTime::parse(&date) {
        Some(time) => time.without_zone.to_owned(),
        None => UtcTime::parse(&date).map_or(date, |time| time.to_string()),
    }
}

/// The headers that describe the task, by their names without the prefix.
fn headers(map: &Bytes) -> Result<BTreeMap<&str, &str>, DecodeError> {
    let mut read = Reader::new(map);
    let mut found = BTreeMap::new();
    for _ in 0..read.map()? {
        let name = read.str()?;
        match (name.strip_prefix(PREFIX), read.kind()?) {
            (Some(name), Kind::Str) => drop(found.insert(name, read.str()?)),
            _ => read.skip()?,
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
    use beegate_wire::record::RawValue;

    #[test]
    fn the_task_is_read_from_the_headers() {
        let headers = r#"{"io.camunda.zeebe:action": "complete", "io.camunda.zeebe:priority": "50",
            "io.camunda.zeebe:candidateUsers": "[\"a\", \"b\"]", "io.camunda.zeebe:userTaskKey": "7",
            "io.camunda.zeebe:dueDate": "2030-01-31T10:00+01:00[Europe/Berlin]",
            "io.camunda.zeebe:followUpDate": "2030-01-31 10:00:00+01:00", "mine": "x"}"#;
        let headers = json_to_msgpack(headers, JsonDialect::Strict).expect("JSON");
        let job = JobRecord {
            job_kind: "TASK_LISTENER".into(),
            custom_headers: RawValue(headers),
            ..JobRecord::default()
        };
        let expected = UserTask {
            action: Some("complete".to_owned()),
            candidate_users: vec!["a".to_owned(), "b".to_owned()],
            due_date: Some("2030-01-31T10:00+01:00".to_owned()),
            follow_up_date: Some("2030-01-31T09:00:00Z".to_owned()),
            priority: Some(50),
            user_task_key: Some(7),
            ..UserTask::default()
        };
        assert_eq!(UserTask::of(&job), Ok(Some(expected)));
        let other = JobRecord { job_kind: "BPMN_ELEMENT".into(), ..job };
        assert_eq!(UserTask::of(&other), Ok(None));
    }
}
