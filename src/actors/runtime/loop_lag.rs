//! How late a thread is (its event loop's lag): how long whoever is ready waits for its turn there.
//!
//! Commands wait in their sockets until the thread reads them, where no queue of ours shows it. They wait
//! about as long as one turn of the loop takes, in which everything that was ready is polled once. This
//! measures a turn now and then, while commands come; an idle thread is not woken for it.

use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use beegate_runtime::clock::instant;
use beegate_runtime::task;

/// Between two looks.
const PAUSE: Duration = Duration::from_millis(10);

/// See the module. Of the thread that it is made on.
#[derive(Debug, Default)]
pub(crate) struct LoopLag(Rc<Last>);

#[derive(Debug, Default)]
struct Last {
    measuring: Cell<bool>,
    /// How long the last measured turn took, and when it ended.
    turn: Cell<Option<(Duration, Instant)>>,
}

impl LoopLag {
    /// How late the thread is `now`, when it has something to do.
    pub(crate) fn look(&self, now: Instant) -> Duration {
        let (turn, age) = match self.0.turn.get() {
            Some((turn, ended)) => (turn, now.saturating_duration_since(ended)),
            None => (Duration::ZERO, Duration::MAX),
        };
        if age >= PAUSE && !self.0.measuring.replace(true) {
            let last = Rc::clone(&self.0);
            drop(task::spawn_here(async move {
                tokio::task::yield_now().await;
                let end = instant();
                last.turn.set(Some((end.saturating_duration_since(now), end)));
                last.measuring.set(false);
            }));
        }
        // The next turn may take as long; after more than that the thread had nothing to do.
        if age <= turn + PAUSE { turn } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Polls whoever else is ready.
    async fn turn() {
        for _ in 0..4 {
            tokio::task::yield_now().await;
        }
    }

    #[actix_rt::test]
    async fn tells_how_long_others_take_and_forgets_it_after_a_pause() {
        const BUSY: Duration = Duration::from_millis(30);
        let lag = LoopLag::default();
        assert_eq!(lag.look(instant()), Duration::ZERO, "nothing is known");
        drop(actix_rt::spawn(async { std::thread::sleep(BUSY) }));
        turn().await;
        let late = lag.look(instant());
        assert!(late >= BUSY, "{late:?}");
        assert_eq!(lag.look(instant() + late + 2 * PAUSE), Duration::ZERO, "it was idle");
    }
}
