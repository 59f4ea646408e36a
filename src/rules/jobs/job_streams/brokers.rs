//! Registration of streams with brokers.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::state::{Effect, JobStreams, Registration, Stream};
use beegate_model::{MemberId, Millis};

/// Delay before a failed request is retried (command-api §4.7).
pub(super) const RETRY: Millis = Millis(1_000);
/// Interval at which registrations that may be lost are repeated.
pub(super) const REVIEW: Millis = Millis(30_000);
/// The age at which a registration is repeated without a reason.
pub(super) const REFRESH: Millis = Millis(600_000);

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
                None | Some(Registration::RemoveAt(_) | Registration::Unknown) if wants_pushes => {
                    self.brokers.insert(broker.clone(), Registration::Adding);
                    out.push(Effect::Add { stream, broker: broker.clone() });
                }
                Some(
                    Registration::Confirmed(_) | Registration::AddAt(_) | Registration::Unknown,
                ) if !wants_pushes => {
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
        self.synchronize(broker, out);
    }

    /// The broker removed the old streams, or does not support that request.
    pub fn cleaned(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        let Some(ready) = self.brokers.get_mut(broker) else { return };
        if !std::mem::replace(ready, true) {
            self.synchronize(broker, out);
        }
    }

    /// The broker restarted and requests all streams again.
    pub fn recreate(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        if self.brokers.get(broker) == Some(&true) {
            self.synchronize(broker, out);
        }
    }

    /// Adds the streams that the broker should have, and removes those that it may still have.
    fn synchronize(&mut self, broker: &MemberId, out: &mut Vec<Effect<J>>) {
        self.invalidate_registrations(broker);
        let ready = BTreeMap::from([(broker.clone(), true)]);
        for (id, stream) in &mut self.streams {
            stream.update_registrations(*id, &ready, out);
        }
    }

    /// A broker left the cluster. It may return with its streams: it was only unreachable, or it
    /// had restarted and requested them before gossip reported the restart.
    pub fn broker_left(&mut self, broker: &MemberId) {
        self.brokers.remove(broker);
        self.invalidate_registrations(broker);
    }

    fn invalidate_registrations(&mut self, broker: &MemberId) {
        for stream in self.streams.values_mut() {
            if let Some(registration) = stream.brokers.get_mut(broker) {
                *registration = Registration::Unknown;
            }
        }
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
        } else if success {
            *registration = Registration::Confirmed(now + REFRESH);
            self.review_at.get_or_insert(now + REVIEW);
        } else {
            *registration = Registration::AddAt(now + RETRY);
            self.retries.insert((now + RETRY, stream, broker.clone()));
        }
    }

    /// A broker has announced jobs. It does that for returned and timed-out ones, but also if it has
    /// lost the streams of their type.
    pub fn announced(&mut self, broker: &MemberId, job_type: String) {
        if self.review_at.is_some() {
            self.announced.entry(broker.clone()).or_default().insert(job_type);
        }
    }

    /// Repeats the registrations that are old, or that a broker may have lost.
    pub(super) fn review_registrations(&mut self, now: Millis, out: &mut Vec<Effect<J>>) {
        let announced = std::mem::take(&mut self.announced);
        self.review_at = (!self.streams.is_empty()).then_some(now + REVIEW);
        for (id, Stream { params, brokers, .. }) in &mut self.streams {
            for (broker, registration) in brokers {
                let Registration::Confirmed(due) = *registration else { continue };
                let types = announced.get(broker);
                if due <= now || types.is_some_and(|types| types.contains(&params.job_type)) {
                    *registration = Registration::Adding;
                    out.push(Effect::Add { stream: *id, broker: broker.clone() });
                }
            }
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

    /// Retries failed requests.
    pub(super) fn retry_due(&mut self, now: Millis, out: &mut Vec<Effect<J>>) {
        while self.retries.first().is_some_and(|(at, ..)| *at <= now) {
            let Some((at, stream, broker)) = self.retries.pop_first() else { return };
            let entry = self.streams.get_mut(&stream);
            let Some(registration) = entry.and_then(|entry| entry.brokers.get_mut(&broker)) else {
                continue;
            };
            if *registration == Registration::AddAt(at) {
                *registration = Registration::Adding;
                out.push(Effect::Add { stream, broker });
            } else if *registration == Registration::RemoveAt(at) {
                *registration = Registration::Removing;
                out.push(Effect::Remove { stream, broker });
            }
        }
    }
}
