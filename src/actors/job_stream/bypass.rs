//! Pushed jobs that go past the actor, so that one busy job type can use all threads (ADR 0014).
//!
//! Where a stream has many clients, the actor sets one place of each window aside: a *slot*. The thread that
//! reads a push puts the job into the next free one, and answers the broker itself. A client that does not read
//! keeps its slot, and so gets no more this way. What finds no free slot goes to the actor.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::delivery::{Pushed, delivery};
use super::messages::{encoded, gone};
use crate::activation::{GiveBack, NOT_SENT, Why};
use crate::job_caller::DeliverySender;
use beegate_metrics::PerThread;
use beegate_routing::job_streams::PUSH_RESPONSE_TIMEOUT;
use beegate_runtime::task;
use beegate_wire::sbe::stream::PushStreamResponse;

/// Clients from which a stream has slots. Fewer keep few threads busy, and get their jobs in order.
pub(super) const CROWD: usize = 16;
/// Slots that are tried for one job.
const TRIES: usize = 4;

/// The slots of one actor's streams.
#[derive(Debug, Default)]
pub(super) struct Bypass {
    streams: ArcSwap<BTreeMap<Uuid, Turns>>,
    counts: PerThread<Counts>,
}

#[derive(Debug)]
struct Turns {
    slots: Vec<Arc<Slot>>,
    next: Arc<AtomicUsize>,
}

/// The place of one job on its way to a client.
#[derive(Debug)]
pub(super) struct Slot {
    client: DeliverySender,
    /// Of that job at most.
    bytes: usize,
    busy: AtomicBool,
    give_back: GiveBack,
}

#[derive(Debug, Default)]
struct Counts {
    pushed: AtomicU64,
    accepted: AtomicU64,
}

impl Bypass {
    /// These are all slots from now on, each with its stream. The turns go on where they are.
    pub fn publish(&self, slots: Vec<(Uuid, Arc<Slot>)>) {
        let (before, mut streams) = (self.streams.load(), BTreeMap::new());
        for (stream, slot) in slots {
            let next =
                || before.get(&stream).map(|turns| Arc::clone(&turns.next)).unwrap_or_default();
            let turns =
                streams.entry(stream).or_insert_with(|| Turns { slots: Vec::new(), next: next() });
            turns.slots.push(slot);
        }
        self.streams.store(Arc::new(streams));
    }

    /// Delivers the job, or gives it back to the caller.
    pub fn offer(&self, pushed: Pushed) -> Option<Pushed> {
        let streams = self.streams.load();
        let Some(slot) = streams.get(&pushed.stream).and_then(|turns| turns.take(pushed.bytes))
        else {
            return Some(pushed);
        };
        let Pushed { job, mut responder, .. } = pushed;
        responder.hold();
        let (counts, give_back) = (Arc::clone(self.counts.local()), slot.give_back.clone());
        counts.pushed.fetch_add(1, Relaxed);
        let (held, (settle, mut settled)) = (Arc::clone(slot), oneshot::channel());
        slot.client.send(delivery(job, &give_back, move |taken, owed| {
            held.busy.store(false, Release);
            // Fails only when the gateway ends.
            settle.send((taken, owed)).ok();
        }));
        task::spawn(async move {
            let patience = Duration::from_millis(PUSH_RESPONSE_TIMEOUT.0.unsigned_abs());
            let in_time = tokio::time::timeout(patience, &mut settled).await;
            if let Ok(Ok((false, _)) | Err(_)) = in_time {
                return responder.reply(gone());
            }
            counts.accepted.fetch_add(1, Relaxed);
            responder.reply(encoded(&PushStreamResponse));
            // The broker would have given up waiting: now the job is ours to deliver or to give back.
            if in_time.is_err()
                && let Ok((false, owed)) = settled.await
            {
                give_back.jobs(Why::NotSent, [owed], NOT_SENT);
            }
        });
        None
    }

    /// Jobs that went this way, and those of them that were accepted.
    pub fn counts(&self) -> (u64, u64) {
        (self.counts.sum(|counts| &counts.pushed), self.counts.sum(|counts| &counts.accepted))
    }
}

impl Turns {
    /// The next slot that is free for a job of so many bytes. It is busy then.
    fn take(&self, bytes: usize) -> Option<&Arc<Slot>> {
        let next = |_| &self.slots[self.next.fetch_add(1, Relaxed) % self.slots.len()];
        let takes = |slot: &&Arc<Slot>| {
            bytes <= slot.bytes && slot.client.is_drained() && !slot.busy.swap(true, Acquire)
        };
        (0..TRIES).map(next).find(takes)
    }
}

impl Slot {
    /// A free one for a job of up to so many bytes.
    pub fn new(client: DeliverySender, bytes: usize, give_back: &GiveBack) -> Self {
        Self { client, bytes, busy: false.into(), give_back: give_back.apart() }
    }
}
