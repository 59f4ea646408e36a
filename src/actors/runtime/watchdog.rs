//! Notices actors that have work and do not run.
//!
//! A thread of its own looks at the actors' cells: whatever blocks an arbiter cannot block it. A
//! stuck actor cannot be killed, only reported: here once in the log, and in every snapshot.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use crate::runtime::cell::{Registry, STALL_TIME};

/// Pause between two looks while an actor has work, and while none has.
const INTERVAL: Duration = Duration::from_secs(1);
const INTERVAL_AT_REST: Duration = Duration::from_millis(STALL_TIME.0.unsigned_abs());

/// More than the allocator keeps for the next request of that size.
const LARGE_BLOCK: usize = 2 << 20;

/// Watches these actors until the gateway is gone.
///
/// # Errors
/// The system refuses a thread.
pub fn start(registry: &Registry) -> io::Result<()> {
    let registry = registry.downgrade();
    let watch = move || {
        let mut stalled = BTreeSet::new();
        while let Some(registry) = registry.upgrade() {
            let busy = look(&registry, &mut stalled);
            drop(registry);
            let_free_memory_go();
            log::logger().flush();
            std::thread::sleep(if busy { INTERVAL } else { INTERVAL_AT_REST });
        }
    };
    std::thread::Builder::new().name("watchdog".to_owned()).spawn(watch).map(drop)
}

/// The allocator gives free memory back to the system only while a thread frees a large block. After
/// a flood nobody may do that for hours. These bytes are never touched, so they cost no memory.
fn let_free_memory_go() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(LARGE_BLOCK)));
}

/// Logs what stalled or recovered since the last look. True if any actor has work.
fn look(registry: &Registry, stalled: &mut BTreeSet<String>) -> bool {
    let cells = registry.cells();
    let now: BTreeSet<String> =
        cells.iter().filter(|cell| cell.stalled()).map(|cell| cell.name().to_owned()).collect();
    for name in now.difference(stalled) {
        log::error!("event=actor_stalled actor={name}");
    }
    for name in stalled.difference(&now) {
        log::warn!("event=actor_runs_again actor={name}");
    }
    *stalled = now;
    cells.iter().any(|cell| cell.has_work())
}
