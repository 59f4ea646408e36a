//! The interface between a partition and its engine.

use std::sync::Arc;

use super::store::StoredState;
use crate::time::since_2024;
use beegate_engine::{
    CodecError, Engine, EngineStats, Input, Output, Record, Restoration, Supervisor,
};
use beegate_model::{Millis, PartitionId};

/// Creates the engine of a partition, with an empty state.
pub type Engines<P> = Arc<dyn Fn(PartitionId) -> P + Send + Sync>;

/// What a partition runs: an [`Engine`], or a script in tests.
pub trait Processor: Sized + Send + 'static {
    /// Processes one input.
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>);
    /// When the next tick is due.
    fn next_due(&self) -> Option<Millis>;
    /// The time at which a command has stopped its clock.
    fn pinned_clock(&self) -> Option<Millis>;
    /// The position of the last event.
    fn position(&self) -> u64;
    /// Counts for the admin endpoint.
    fn observe(&self) -> EngineStats;
    /// Restores the stored state.
    ///
    /// # Errors
    /// The data cannot be decoded.
    fn restore(self, stored: &StoredState) -> Result<Self, CodecError>;
    /// Prepares for processing that starts at this time.
    fn begin(&mut self, now: Millis);
    /// Makes it ask a supervisor before each piece of work.
    fn supervise(&mut self, supervisor: Arc<dyn Supervisor>);
    /// Encodes the events since the last call; empty if there were none.
    ///
    /// # Errors
    /// They cannot be encoded.
    fn history(&mut self) -> Result<Vec<u8>, CodecError>;
    /// Deletes all state except the key counter.
    fn purge(&mut self);
    /// Sets whether records include what only exporters use.
    fn keep_details(&mut self, keep: bool);
    /// Takes the records since the last call.
    fn records(&mut self) -> Vec<Record>;
    /// Queues records of the whole state for [`Processor::records`].
    fn record_all(&mut self, now: Millis);
    /// Encodes the whole state.
    ///
    /// # Errors
    /// It cannot be encoded.
    fn snapshot(&mut self) -> Result<Vec<u8>, CodecError>;
}

impl Processor for Engine {
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>) {
        Engine::handle(self, now, input, out);
    }

    fn next_due(&self) -> Option<Millis> {
        Engine::next_due(self)
    }

    fn pinned_clock(&self) -> Option<Millis> {
        Engine::pinned_clock(self)
    }

    fn position(&self) -> u64 {
        Engine::position(self)
    }

    fn observe(&self) -> EngineStats {
        Engine::observe(self)
    }

    fn restore(self, stored: &StoredState) -> Result<Self, CodecError> {
        let mut restoration = Restoration::new(self);
        restoration.snapshot(&stored.snapshot)?;
        stored.history.iter().try_for_each(|bytes| restoration.history(bytes))?;
        Ok(restoration.finish())
    }

    /// Derives the first key from the time. A million keys per second can be assigned before a
    /// restart would repeat one, and the 51 bits of the counter last until 2092.
    fn begin(&mut self, now: Millis) {
        let seconds = since_2024(now) / 1000;
        self.begin_keys((seconds << 20) + 1);
    }

    fn supervise(&mut self, supervisor: Arc<dyn Supervisor>) {
        Engine::supervise(self, supervisor);
    }

    fn history(&mut self) -> Result<Vec<u8>, CodecError> {
        self.encode_history()
    }

    fn purge(&mut self) {
        Engine::purge(self);
    }

    fn keep_details(&mut self, keep: bool) {
        Engine::keep_details(self, keep);
    }

    fn records(&mut self) -> Vec<Record> {
        self.take_records()
    }

    fn record_all(&mut self, now: Millis) {
        Engine::record_all(self, now);
    }

    fn snapshot(&mut self) -> Result<Vec<u8>, CodecError> {
        Engine::snapshot(self)
    }
}
