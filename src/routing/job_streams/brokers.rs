//! Registration of streams with brokers.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::state::{Effect, JobStreams, Registration, Stream};
use beegate_model::{MemberId, Millis};

/// Delay before a failed request is retried (command-api §4.7).
pub(super) const RETRY: Millis = Millis(1_000);
/// Interval at which a registration is refreshed.
const VERIFY: Millis = Millis(30_000);

impl<J> Stream<J> {
    /// Adds the stream at the brokers that are ready, or removes it, as it now requires. A request
    /// in flight must finish first, so that the next one cannot overtake it.
    pub(super) fn update_registrations(
        &mut self,
        stream: Uuid,
        brokers: &BTreeMap<MemberId, bool>,
        out: &mut Vec<Effect<J>>,
    ) {
        let wants_pushes = self.wants_pushes();
        for (broker, _) in brokers.iter().filter(|(_, ready)| **ready) {
            match self.brokers.get(broker) {
                None | Some(Registration::RemoveAt(_)) if wants_pushes => {
                    self.brokers.insert(broker.clone(), Registration::Adding);
                    out.push(Effect::Add { stream, broker: broker.clone() });
                }
                Some(Registration::Confirmed(_) | Registration::AddAt(_)) if !wants_pushes => {
                    self.brokers.insert(broker.clone(), Registration::Removing);
                    out.push(Effect::Remove { stream, broker: broker.clone() });
                }
                _ => {}
            }
        }
    }
}

impl<J> JobStreams<J> {
    /// A broker joined. Streams left there by an earlier gateway with this member id are removed
    /// first.
    pub fn broker_joined(&mut self, broker: MemberId, out: &mut Vec<Effect<J>>) {
        if self.brokers.insert(broker.clone(), false).is_none() {
            out.push(Effect::RemoveAll { broker });
        }
    }

    /// A broker joined that has no streams of an earlier gateway.
    pub fn clean_broker_joined(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        self.brokers.insert(broker.clone(), true);
        self.add_all(broker, out);
    }

    /// The broker removed the old streams, or does not support that request.
    pub fn cleaned(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        let Some(ready) = self.brokers.get_mut(broker) else { return };
        if !std::mem::replace(ready, true) {
            self.add_all(broker, out);
        }
    }

    /// The broker restarted and requests all streams again.
    pub fn recreate(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        if self.brokers.get(broker) == Some(&true) {
            self.drop_registrations(broker);
            self.add_all(broker, out);
        }
    }

    fn add_all(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        for (id, stream) in self.streams.iter_mut().filter(|(_, stream)| stream.wants_pushes()) {
            stream.brokers.insert(broker.clone(), Registration::Adding);
            out.push(Effect::Add { stream: *id, broker: broker.clone() });
        }
    }

    /// A broker left the cluster.
    pub fn broker_left(&mut self, broker: &MemberId) {
        self.brokers.remove(broker);
        self.drop_registrations(broker);
    }

    fn drop_registrations(&mut self, broker: &MemberId) {
        for stream in self.streams.values_mut() {
            stream.brokers.remove(broker);
        }
        self.streams.retain(|_, stream| stream.has_clients() || !stream.brokers.is_empty());
    }

    /// The outcome of an add.
    pub fn added(
        &mut self,
        stream: Uuid,
        broker: &MemberId,
        success: bool,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let Some(entry) = self.streams.get_mut(&stream) else { return };
        let wants_pushes = entry.wants_pushes();
        let Some(registration) = entry.brokers.get_mut(broker) else { return };
        if *registration != Registration::Adding {
            return;
        }
        if !wants_pushes {
            // Even a failed add may have reached the broker.
            *registration = Registration::Removing;
            out.push(Effect::Remove { stream, broker: broker.clone() });
        } else {
            let due = now + if success { VERIFY } else { RETRY };
            *registration =
                if success { Registration::Confirmed(due) } else { Registration::AddAt(due) };
            self.retries.insert((due, stream, broker.clone()));
        }
    }

    /// The outcome of a remove. `done` is also true if the broker rejected it permanently.
    pub fn removed(
        &mut self,
        stream: Uuid,
        broker: &MemberId,
        done: bool,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let Some(entry) = self.streams.get_mut(&stream) else { return };
        if entry.brokers.get(broker) != Some(&Registration::Removing) {
            return;
        }
        if entry.wants_pushes() {
            entry.brokers.insert(broker.clone(), Registration::Adding);
            out.push(Effect::Add { stream, broker: broker.clone() });
        } else if done {
            entry.brokers.remove(broker);
            self.drop_if_done(stream);
        } else {
            entry.brokers.insert(broker.clone(), Registration::RemoveAt(now + RETRY));
            self.retries.insert((now + RETRY, stream, broker.clone()));
        }
    }

    /// Retries failed requests, and refreshes registrations that brokers may have lost.
    pub(super) fn retry_due(&mut self, now: Millis, out: &mut Vec<Effect<J>>) {
        while self.retries.first().is_some_and(|(at, ..)| *at <= now) {
            let Some((at, stream, broker)) = self.retries.pop_first() else { return };
            let entry = self.streams.get_mut(&stream);
            let Some(registration) = entry.and_then(|entry| entry.brokers.get_mut(&broker)) else {
                continue;
            };
            if [Registration::Confirmed(at), Registration::AddAt(at)].contains(registration) {
                *registration = Registration::Adding;
                out.push(Effect::Add { stream, broker });
            } else if *registration == Registration::RemoveAt(at) {
                *registration = Registration::Removing;
                out.push(Effect::Remove { stream, broker });
            }
        }
    }
}
