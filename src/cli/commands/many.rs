//! What the commands that change many things share: the confirmation, and the progress.

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt as _};

use crate::error::CallError;
use crate::output::{clear_status, confirm, show_status, warn};

const BAR_WIDTH: usize = 30;
const BAR_INTERVAL: Duration = Duration::from_millis(100);
/// Without a terminal, each step of the progress is a line.
const LINE_INTERVAL: Duration = Duration::from_secs(1);

/// What a command does, such as `cancel`, `canceling` and `canceled`.
pub(super) struct Verb {
    pub(super) name: &'static str,
    pub(super) doing: &'static str,
    pub(super) done: &'static str,
}

impl Verb {
    /// Asks about the things that the command has just counted. Only a yes in a terminal is no error.
    pub(super) fn ask(&self) -> Result<(), CallError> {
        let Self { name, done, .. } = self;
        if confirm(&format!("{name} them?"))? {
            return Ok(());
        }
        Err(CallError::Failed(format!("nothing was {done}; --yes {name}s them without asking")))
    }
}

/// Shows on standard error how many of the items have arrived, in a terminal as a bar.
pub(super) fn with_progress<S: Stream>(
    step: &str,
    total: usize,
    items: S,
) -> impl Stream<Item = S::Item> {
    let is_terminal = io::stderr().is_terminal();
    let interval = if is_terminal { BAR_INTERVAL } else { LINE_INTERVAL };
    let mut done = 0;
    let mut shown = Instant::now();
    items.inspect(move |_| {
        done += 1;
        if done >= total {
            clear_status();
        } else if shown.elapsed() >= interval {
            shown = Instant::now();
            if is_terminal {
                let bar = "#".repeat(BAR_WIDTH * done / total);
                show_status(&format!("{step} [{bar:BAR_WIDTH$}] {done} of {total}"));
            } else {
                warn(format!("{step}: {done} of {total}"));
            }
        }
    })
}
