//! The queue in which commands wait for a leader (ADR 0002).
//!
//! A new leader starts cold and would reject a burst, so held commands are released through a
//! window: the next ones follow as it responds to the first. Commands that arrive in the meantime
//! do not pass through here. A leader that has paused its partition refuses them all, so it gets
//! one at a time, at growing intervals, until it accepts one.
//!
//! Invariants: each command leaves exactly once; none is released at or after its deadline, or
//! while there is no leader; higher classes leave first, and within a class the oldest, also after
//! a failed attempt; the outstanding commands of all threads fit into their partition's window.
//!
//! A held command is dropped if its client stops waiting.

mod place;
mod window;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use beegate_model::{Class, Millis};

pub use place::{Awaited, Place};
pub use window::Windows;

/// The time between two releases, unless the leader refuses them.
pub const STEP: Millis = Millis(10);
/// The longest time between two attempts at a leader that keeps refusing.
const STEP_MAX: Millis = Millis(250);
/// A pause is over once nothing was held for this long. A leader that gossip announces may still
/// turn out to be unreachable.
pub const SETTLE: Millis = Millis(1_000);

/// A part of the window, which a released command occupies until this is dropped.
#[derive(Debug)]
pub struct Slot {
    _window: Arc<()>,
    _lane: Arc<()>,
}

/// The output of [`HoldQueue::poll`].
#[derive(Debug)]
pub enum HoldEvent<T> {
    /// Try this command again.
    Released(T, Slot),
    /// This command's deadline has passed.
    Expired(T),
    /// The pause that began with the first held command is over.
    Resumed {
        /// Its partition.
        awaited: Awaited,
        /// When there was a leader and the last command had left.
        at: Millis,
    },
}

/// The held commands of one thread, by partition. One timer serves them all.
#[derive(Debug)]
pub struct HoldQueue<T> {
    lanes: BTreeMap<Awaited, Lane<T>>,
    windows: Arc<Windows>,
}

/// The commands of one partition. It exists for the duration of a pause.
#[derive(Debug)]
struct Lane<T> {
    waiting: BTreeMap<Place, T>,
    deadlines: BTreeSet<(Millis, Place)>,
    /// Each [`Slot`] has a clone.
    slots: Arc<()>,
    /// The earliest time of the next release; `None` if that is as soon as there is a leader.
    next_step: Option<Millis>,
    /// The time of the last release to the current leader, until a command is held again.
    released_at: Option<Millis>,
    /// The current time between two attempts, while the leader refuses commands.
    backoff: Option<Millis>,
    /// Since when it has been empty and had a leader.
    idle_since: Option<Millis>,
}

impl<T> HoldQueue<T> {
    /// An empty queue that releases its commands through these windows.
    pub fn new(windows: Arc<Windows>) -> Self {
        Self { lanes: BTreeMap::new(), windows }
    }

    /// The number of held commands.
    pub fn len(&self) -> usize {
        self.lanes.values().map(|lane| lane.waiting.len()).sum()
    }

    /// Whether no command is held.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The place of a command that is held for the first time.
    pub fn new_place(&self, class: Class, since: Millis, until: Millis) -> Place {
        Place { class: Reverse(class), number: self.windows.next_number(), since, until }
    }

    /// Begins or prolongs a pause, for a command that found no leader but cannot be held.
    pub fn begin_pause(&mut self, awaited: Awaited, now: Millis) {
        self.paused(awaited, now);
    }

    fn paused(&mut self, awaited: Awaited, now: Millis) -> &mut Lane<T> {
        let lane = self.lanes.entry(awaited).or_insert_with(Lane::new);
        if lane.waiting.is_empty() {
            lane.next_step.get_or_insert(now + STEP);
        }
        lane.idle_since = None;
        lane
    }

    /// Holds a command.
    pub fn hold(&mut self, command: T, awaited: Awaited, place: Place, now: Millis) {
        let lane = self.paused(awaited, now);
        if let Some(released_at) = lane.released_at.take() {
            let last = lane.backoff.unwrap_or(STEP);
            let backoff = (last + last).min(STEP_MAX);
            lane.backoff = Some(backoff);
            lane.next_step = lane.next_step.max(Some(released_at + backoff));
        }
        lane.waiting.insert(place, command);
        lane.deadlines.insert((place.until, place));
    }

    /// The next time to call [`HoldQueue::poll`], unless leaders change before.
    pub fn next_due(&self) -> Option<Millis> {
        self.lanes.values().filter_map(Lane::next_due).min()
    }

    /// Takes the commands that have expired or can be released.
    pub fn poll(&mut self, now: Millis, has_leader: impl Fn(Awaited) -> bool) -> Vec<HoldEvent<T>> {
        let mut events = Vec::new();
        self.lanes.retain(|&awaited, lane| {
            lane.expire(now, &mut events);
            if !has_leader(awaited) {
                (lane.next_step, lane.released_at, lane.backoff) = (None, None, None);
                lane.idle_since = None;
                return true;
            }
            lane.release(&self.windows, awaited, now, &mut events);
            let ended = lane.idle_since.filter(|&since| since + SETTLE <= now);
            events.extend(ended.map(|at| HoldEvent::Resumed { awaited, at }));
            ended.is_none()
        });
        events
    }

    /// Takes the commands for which no leader is to be expected.
    pub fn take(&mut self, is_hopeless: impl Fn(Awaited) -> bool) -> Vec<T> {
        let mut commands = Vec::new();
        for (_, lane) in self.lanes.iter_mut().filter(|(awaited, _)| is_hopeless(**awaited)) {
            lane.deadlines.clear();
            commands.extend(std::mem::take(&mut lane.waiting).into_values());
        }
        commands
    }

    /// Drops the commands whose callers have stopped waiting.
    pub fn discard(&mut self, is_abandoned: impl Fn(&T) -> bool) {
        for Lane { waiting, deadlines, .. } in self.lanes.values_mut() {
            waiting.retain(|_, command| !is_abandoned(command));
            deadlines.retain(|(_, place)| waiting.contains_key(place));
        }
    }
}

impl<T> Lane<T> {
    fn new() -> Self {
        Self {
            waiting: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            slots: Arc::new(()),
            next_step: None,
            released_at: None,
            backoff: None,
            idle_since: None,
        }
    }

    fn next_due(&self) -> Option<Millis> {
        let deadline = self.deadlines.first().map(|(until, _)| *until);
        let settled = self.idle_since.map(|since| since + SETTLE);
        [deadline, self.next_step, settled].into_iter().flatten().min()
    }

    fn expire(&mut self, now: Millis, events: &mut Vec<HoldEvent<T>>) {
        while let Some(&(until, place)) = self.deadlines.first()
            && until <= now
        {
            self.deadlines.pop_first();
            events.extend(self.waiting.remove(&place).map(HoldEvent::Expired));
        }
    }

    /// The number of released commands without a response. The lane's own reference is not a slot.
    fn outstanding(&self) -> usize {
        Arc::strong_count(&self.slots) - 1
    }

    /// How many commands the backoff lets go. It ends when the leader has accepted the last one.
    fn allowance(&mut self, now: Millis) -> usize {
        match (self.backoff, self.released_at) {
            (Some(_), None) => 1,
            // A refusal comes at once, so a command that takes longer was accepted.
            (Some(_), Some(at)) if self.outstanding() > 0 && now < at + STEP_MAX => 0,
            _ => {
                self.backoff = None;
                usize::MAX
            }
        }
    }

    fn release(
        &mut self,
        windows: &Windows,
        awaited: Awaited,
        now: Millis,
        events: &mut Vec<HoldEvent<T>>,
    ) {
        if self.next_step.is_none_or(|step| step <= now) {
            let allowance = self.allowance(now);
            let next = self.waiting.keys().copied().take(allowance);
            for _window in windows.take(awaited, next, now) {
                let Some((place, command)) = self.waiting.pop_first() else { break };
                self.deadlines.remove(&(place.until, place));
                let slot = Slot { _window, _lane: Arc::clone(&self.slots) };
                events.push(HoldEvent::Released(command, slot));
                self.released_at = Some(now);
            }
            self.next_step = Some(now + STEP);
        }
        if self.waiting.is_empty() {
            self.next_step = None;
            self.idle_since.get_or_insert(now);
        }
    }
}

#[cfg(test)]
mod tests;
