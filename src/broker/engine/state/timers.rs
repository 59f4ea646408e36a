//! Timers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::schedule::{Deadline, Schedule};
use beegate_bpmn::ElementIndex;
use beegate_feel::{Cron, Interval};
use beegate_model::{Key, Millis};

/// The schedule of a repeating timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Every {
    /// The time between two firings.
    Interval(Interval),
    /// A cron expression.
    Cron(Cron),
}

impl Every {
    /// The next due date.
    pub fn after(&self, last: Millis) -> Option<Millis> {
        match self {
            Self::Interval(interval) => interval.after(last),
            Self::Cron(cron) => cron.after(last),
        }
    }
}

/// The repetition of a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repetition {
    /// When it fires again.
    pub every: Every,
    /// The remaining firings; `None` means unlimited.
    pub left: Option<u32>,
}

/// A pending timer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Timer {
    /// Its key.
    pub key: Key,
    /// The owner: the instance of a catch event, the activity of a boundary event, or a definition
    /// with a start event.
    pub owner: Key,
    /// The event that is triggered.
    pub event: ElementIndex,
    /// The due date.
    pub due: Millis,
    /// Whether it fires again.
    pub repetition: Option<Repetition>,
}

impl Timer {
    /// Its entry in the schedule.
    pub fn deadline(&self) -> Deadline {
        Deadline::Timer(self.key)
    }
}

/// All timers of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Timers {
    by_key: BTreeMap<Key, Timer>,
    by_owner: BTreeSet<(Key, Key)>,
}

impl Timers {
    /// The timer with this key.
    pub fn get(&self, key: Key) -> Option<&Timer> {
        self.by_key.get(&key)
    }

    /// Keys of the timers of this owner.
    pub fn of_owner(&self, owner: Key) -> Vec<Key> {
        let range = (owner, Key(i64::MIN))..=(owner, Key(i64::MAX));
        self.by_owner.range(range).map(|(_, timer)| *timer).collect()
    }

    /// All timers, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Timer> {
        self.by_key.values()
    }

    /// The number of timers.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// Adds a timer.
    pub fn insert(&mut self, timer: Timer, schedule: &mut Schedule) {
        schedule.add(timer.due, timer.deadline());
        self.by_owner.insert((timer.owner, timer.key));
        self.by_key.insert(timer.key, timer);
    }

    /// Removes a timer.
    pub fn remove(&mut self, key: Key, schedule: &mut Schedule) {
        if let Some(timer) = self.by_key.remove(&key) {
            schedule.remove(timer.due, timer.deadline());
            self.by_owner.remove(&(timer.owner, key));
        }
    }
}
