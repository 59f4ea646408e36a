//! The kinds of events, and their bounded list.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;
use serde::{Serialize, Serializer};

use beegate_model::Millis;
use beegate_request_log::iso_time;
use beegate_runtime::clock::wall;

/// How many events of each topic are kept.
const TOPIC_MAX: usize = 250;

/// What has happened. The names are part of the admin API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    GatewayStarted,
    LeaderChanged,
    LeaderLost,
    MemberJoined,
    MemberLeft,
    ActorRestarted,
    ActorFailed,
    JobRuleBegan,
    JobRuleEnded,
    AccessRuleBegan,
    AccessRuleEnded,
}

/// Each has its own bound, so that a storm of elections does not push out the broker that left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Topic {
    Leaders,
    Members,
    Actors,
    Rules,
}

impl Kind {
    fn topic(self) -> Topic {
        match self {
            Self::LeaderChanged | Self::LeaderLost => Topic::Leaders,
            Self::GatewayStarted | Self::MemberJoined | Self::MemberLeft => Topic::Members,
            Self::ActorRestarted | Self::ActorFailed => Topic::Actors,
            Self::JobRuleBegan
            | Self::JobRuleEnded
            | Self::AccessRuleBegan
            | Self::AccessRuleEnded => Topic::Rules,
        }
    }
}

#[derive(Clone, Debug, Serialize)]
struct Event {
    /// Unique in this process.
    id: u64,
    #[serde(serialize_with = "as_date")]
    time: Millis,
    kind: Kind,
    /// The partition, member, actor or job type, or the number of the access rule.
    subject: String,
    summary: String,
}

fn as_date<S: Serializer>(time: &Millis, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&iso_time(*time))
}

/// The response of `/events`.
#[derive(Debug, Serialize)]
pub struct RecentEvents {
    /// Newest first.
    events: Vec<Event>,
    /// How many older ones are no longer kept.
    dropped: u64,
}

/// The bounded list of events.
#[derive(Debug, Default)]
pub(crate) struct Events(Mutex<Lists>);

#[derive(Debug, Default)]
struct Lists {
    by_topic: BTreeMap<Topic, VecDeque<Event>>,
    recorded: u64,
}

impl Events {
    /// Records what has just happened.
    pub(crate) fn record(&self, kind: Kind, subject: &str, summary: String) {
        self.record_at(wall(), kind, subject, summary);
    }

    pub(super) fn record_at(&self, time: Millis, kind: Kind, subject: &str, summary: String) {
        let mut lists = self.0.lock();
        lists.recorded += 1;
        let event = Event { id: lists.recorded, time, kind, subject: subject.to_owned(), summary };
        let list = lists.by_topic.entry(kind.topic()).or_default();
        if list.len() == TOPIC_MAX {
            list.pop_front();
        }
        list.push_back(event);
    }

    pub(crate) fn recent(&self) -> RecentEvents {
        let lists = self.0.lock();
        let mut events = Vec::from_iter(lists.by_topic.values().flatten().cloned());
        let dropped = lists.recorded - events.len() as u64;
        drop(lists);
        events.sort_by_key(|event| std::cmp::Reverse((event.time, event.id)));
        RecentEvents { events, dropped }
    }

    /// Newest first.
    #[cfg(test)]
    pub(super) fn times(&self) -> Vec<i64> {
        self.recent().events.iter().map(|event| event.time.0).collect()
    }

    /// Oldest first.
    #[cfg(test)]
    pub(super) fn summaries(&self) -> Vec<String> {
        self.recent().events.into_iter().rev().map(|event| event.summary).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_events_push_out_only_those_of_their_topic() {
        let events = Events::default();
        events.record_at(Millis(0), Kind::MemberLeft, "1", "left".to_owned());
        for number in 0..TOPIC_MAX + 2 {
            events.record_at(Millis(1), Kind::LeaderChanged, "1", number.to_string());
        }
        let summaries = events.summaries();
        assert_eq!(summaries[..2], ["left", "2"]);
        assert_eq!(summaries.len(), 1 + TOPIC_MAX);
        assert_eq!(events.recent().dropped, 2);
    }
}
