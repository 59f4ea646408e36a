//! Which brokers know which streams.

use uuid::Uuid;

use super::state::{Effect, JobStreams, Registration};
use beegate_model::{MemberId, Millis, StreamJobs};

/// Pause before a failed request is repeated (command-api §4.7).
pub(super) const RETRY: Millis = Millis(1_000);
/// How often a broker is told again of a stream it knows.
const VERIFY: Millis = Millis(30_000);

impl JobStreams {
    /// A broker appeared. What an earlier gateway of the same member id left there goes first.
    pub fn broker_joined(&mut self, broker: MemberId, out: &mut Vec<Effect>) {
        if self.brokers.insert(broker.clone(), false).is_none() {
            out.push(Effect::RemoveAll { broker });
        }
    }

    /// A broker appeared at which nothing of an earlier gateway is left.
    pub fn clean_broker_joined(&mut self, broker: &MemberId, out: &mut Vec<Effect>) {
        self.brokers.insert(broker.clone(), true);
        self.add_all(broker, out);
    }

    /// The broker forgot what there was before, or cannot be asked to.
    pub fn cleaned(&mut self, broker: &MemberId, out: &mut Vec<Effect>) {
        let Some(ready) = self.brokers.get_mut(broker) else { return };
        if !std::mem::replace(ready, true) {
            self.add_all(broker, out);
        }
    }

    /// The broker restarted and asks for all streams anew.
    pub fn recreate(&mut self, broker: &MemberId, out: &mut Vec<Effect>) {
        if self.brokers.get(broker) == Some(&true) {
            self.forget(broker);
            self.add_all(broker, out);
        }
    }

    fn add_all(&mut self, broker: &MemberId, out: &mut Vec<Effect>) {
        for (id, stream) in self.streams.iter_mut().filter(|(_, s)| s.clients > 0) {
            stream.brokers.insert(broker.clone(), Registration::Adding);
            out.push(Effect::Add { stream: *id, broker: broker.clone() });
        }
    }

    /// A broker left the cluster.
    pub fn broker_left(&mut self, broker: &MemberId) {
        self.brokers.remove(broker);
        self.forget(broker);
    }

    fn forget(&mut self, broker: &MemberId) {
        for stream in self.streams.values_mut() {
            stream.brokers.remove(broker);
        }
        self.streams.retain(|_, s| s.clients > 0 || !s.brokers.is_empty());
    }

    /// The outcome of an add.
    pub fn added(
        &mut self,
        stream: Uuid,
        broker: &MemberId,
        success: bool,
        now: Millis,
        out: &mut Vec<Effect>,
    ) {
        let Some(known) = self.streams.get_mut(&stream) else { return };
        let Some(registration) = known.brokers.get_mut(broker) else { return };
        if *registration != Registration::Adding {
            return;
        }
        if known.clients == 0 {
            // Even a failed add may have reached the broker.
            *registration = Registration::Removing;
            out.push(Effect::Remove { stream, broker: broker.clone() });
        } else {
            let pause = if success { VERIFY } else { RETRY };
            *registration = Registration::AddAt(now + pause);
            self.tries.insert((now + pause, stream, broker.clone()));
        }
    }

    /// The outcome of a remove; `done` also when the broker refused it for good.
    pub fn removed(&mut self, stream: Uuid, broker: &MemberId, done: bool, now: Millis) {
        let Some(known) = self.streams.get_mut(&stream) else { return };
        if known.brokers.get(broker) != Some(&Registration::Removing) {
            return;
        }
        if done {
            known.brokers.remove(broker);
            self.drop_if_done(stream);
        } else {
            known.brokers.insert(broker.clone(), Registration::RemoveAt(now + RETRY));
            self.tries.insert((now + RETRY, stream, broker.clone()));
        }
    }

    /// Repeats what failed and what brokers may have forgotten.
    pub(super) fn try_again(&mut self, now: Millis, out: &mut Vec<Effect>) {
        while self.tries.first().is_some_and(|(at, ..)| *at <= now) {
            let Some((at, stream, broker)) = self.tries.pop_first() else { return };
            let known = self.streams.get_mut(&stream);
            let Some(registration) = known.and_then(|known| known.brokers.get_mut(&broker)) else {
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

    /// Streams and the number of brokers that were told of them.
    pub fn registrations(&self) -> impl Iterator<Item = (Uuid, &StreamJobs, usize, usize)> {
        self.streams.iter().filter(|(_, s)| s.clients > 0).map(|(id, stream)| {
            let told = stream.brokers.values();
            let told = told.filter(|r| matches!(r, Registration::AddAt(_))).count();
            (*id, &stream.shape, stream.clients, told)
        })
    }

    /// Brokers that confirmed the registration of a stream.
    pub fn confirmed_by(&self, stream: Uuid) -> impl Iterator<Item = &MemberId> {
        let brokers = self.streams.get(&stream).into_iter().flat_map(|stream| &stream.brokers);
        let confirmed = brokers.filter(|(_, state)| matches!(state, Registration::AddAt(_)));
        confirmed.map(|(broker, _)| broker)
    }
}
