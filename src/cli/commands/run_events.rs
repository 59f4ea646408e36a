//! How `beegate run` follows an instance on several embedded brokers, which have no searches.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;
use serde::Serialize;

use super::event_stream::Events;
use super::events::{describe, invalid, parse, string, subject};
use crate::error::CallError;
use crate::output::{print, printable};
use beegate_rest_model::items::State;
use beegate_rest_model::{Json, Key, Object};

/// What its events say about an instance. The names are those of `instances describe --json`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Followed {
    process_instance_key: Key,
    pub(super) state: State,
    has_incident: bool,
    pub(super) variables: Object,
}

impl Followed {
    pub(super) fn new(process_instance_key: Key) -> Self {
        let variables = Object::default();
        Self { process_instance_key, state: State::Active, has_incident: false, variables }
    }

    /// Reads until the instance ends, or until it or one that it has called has an incident.
    pub(super) async fn read(
        &mut self,
        mut events: Events<'_>,
        prints: bool,
    ) -> Result<(), CallError> {
        let root = self.process_instance_key.0;
        let mut instances = BTreeSet::from([root]);
        while self.state == State::Active
            && !self.has_incident
            && let Some(line) = events.try_next().await?
        {
            let record = parse(&line).map_err(invalid)?;
            if let Some(count) = record.get("lost") {
                return Err(CallError::Failed(format!("{count} events came too fast to be read")));
            }
            let (kind, key, value) = subject(&record);
            let is_known = |field| value[field].as_i64().is_some_and(|it| instances.contains(&it));
            if !is_known("processInstanceKey") && !is_known("parentProcessInstanceKey") {
                continue;
            }
            instances.extend(value["processInstanceKey"].as_i64());
            match (kind, string(&record, "intent")) {
                ("VARIABLE", _) if value["scopeKey"] == root => {
                    let json = Json::from_text(string(value, "value"));
                    self.variables.0.insert_sorted(string(value, "name").to_owned(), json);
                }
                ("INCIDENT", "CREATED") => self.has_incident = true,
                (_, "ELEMENT_COMPLETED") if *key == root => self.state = State::Completed,
                (_, "ELEMENT_TERMINATED") if *key == root => self.state = State::Terminated,
                _ => {}
            }
            if let Some(words) = describe(&record, false).filter(|_| prints) {
                print(printable(&words));
            }
        }
        Ok(())
    }
}
