//! SIGINT, SIGTERM and a terminal's SIGHUP, which end a command early, but not before its cleanup or
//! its report.

use std::future::ready;
use std::io::{self, IsTerminal as _};

use beegate_runtime::os::{Signal, Signals};

/// Once it exists, none of these signals ends the process.
pub(super) struct Interruption {
    signals: Signals,
    occurred: bool,
}

impl Interruption {
    pub(super) fn watch() -> io::Result<Self> {
        let mut signals = Signal::ENDING.to_vec();
        // Under `nohup`, which redirects both streams, a command must outlive its terminal.
        let is_on_terminal = io::stdout().is_terminal() || io::stderr().is_terminal();
        signals.extend(is_on_terminal.then_some(Signal::Hangup));
        Ok(Self { signals: Signals::watch(&signals)?, occurred: false })
    }

    /// The result of `work`, or `None` once a signal has arrived.
    pub(super) async fn or<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        if !self.occurred {
            tokio::select! {
                biased;
                _ = self.signals.next() => self.occurred = true,
                result = work => return Some(result),
            }
        }
        None
    }

    pub(super) async fn has_occurred(&mut self) -> bool {
        self.or(ready(())).await.is_none()
    }
}
