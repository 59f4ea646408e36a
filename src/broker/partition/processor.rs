//! The interface between a partition and its engine.

use std::sync::Arc;

use super::store::StoredState;
use crate::time::since_2024;
use beegate_engine::{
    CodecError, Engine, EngineStats, Input, Output, Record, Restoration, write_history,
};
use beegate_model::{Millis, PartitionId};

/// Makes the engine of a partition, without any history.
pub type Engines<P> = Arc<dyn Fn(PartitionId) -> P + Send + Sync>;

/// What a partition runs: an [`Engine`], or a script in tests.
pub trait Processor: Sized + Send + 'static {
    /// Processes one input.
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>);
    /// When a tick is due.
    fn next_due(&self) -> Option<Millis>;
    /// Counts for the admin endpoint.
    fn observe(&self) -> EngineStats;
    /// The same with this past.
    ///
    /// # Errors
    /// It is no past of such an engine.
    fn restore(self, kept: &StoredState) -> Result<Self, CodecError>;
    /// Begins to work at this time.
    fn begin(&mut self, now: Millis);
    /// What happened since the last call; no bytes if nothing did.
    ///
    /// # Errors
    /// It cannot be written down.
    fn history(&mut self) -> Result<Vec<u8>, CodecError>;
    /// Forgets all but which keys it gave.
    fn purge(&mut self);
    /// What happened since the last call, for searches.
    fn records(&mut self) -> Vec<Record>;
    /// Has [`Processor::records`] tell all that is there.
    fn record_all(&mut self, now: Millis);
    /// All that it knows.
    ///
    /// # Errors
    /// It cannot be written down.
    fn snapshot(&self) -> Result<Vec<u8>, CodecError>;
}

impl Processor for Engine {
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>) {
        Engine::handle(self, now, input, out);
    }

    fn next_due(&self) -> Option<Millis> {
        Engine::next_due(self)
    }

    fn observe(&self) -> EngineStats {
        Engine::observe(self)
    }

    fn restore(self, kept: &StoredState) -> Result<Self, CodecError> {
        let mut restoration = Restoration::new(self);
        restoration.snapshot(&kept.snapshot)?;
        kept.history.iter().try_for_each(|bytes| restoration.history(bytes))?;
        Ok(restoration.finish())
    }

    /// A million keys a second can be given before the next start would repeat one; the 51 bits of a
    /// key's counter last until 2092.
    fn begin(&mut self, now: Millis) {
        let seconds = since_2024(now) / 1000;
        self.begin_keys((seconds << 20) + 1);
    }

    fn history(&mut self) -> Result<Vec<u8>, CodecError> {
        match self.take_history() {
            nothing if nothing.is_empty() => Ok(Vec::new()),
            history => write_history(&history),
        }
    }

    fn purge(&mut self) {
        Engine::purge(self);
    }

    fn records(&mut self) -> Vec<Record> {
        self.take_records()
    }

    fn record_all(&mut self, now: Millis) {
        Engine::record_all(self, now);
    }

    fn snapshot(&self) -> Result<Vec<u8>, CodecError> {
        Engine::snapshot(self)
    }
}
