//! The cluster's calls that exist only on Unix.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};

pub(super) use rustix::process::Signal;
use rustix::process::{Pid, kill_process};
use tokio::signal::unix::{SignalKind, signal};

/// Keeps the terminal's Ctrl-C from a child, so that the supervisor can stop its members in order.
pub(super) fn detach(command: &mut Command) {
    command.process_group(0);
}

/// Signals a child. Its pid cannot have been reused, unless its exit status was collected.
pub(super) fn send(child: &Child, signal: Signal) -> io::Result<()> {
    Ok(kill_process(Pid::from_child(child), signal)?)
}

/// Completes at the next SIGINT or SIGTERM.
pub(super) fn interruption() -> io::Result<impl Future<Output = ()>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

/// Resumes this process if its parent dies while it is frozen. Every Unix does so for an orphaned
/// process group, but a group is not orphaned if the init process of a container adopts it.
///
/// # Errors
/// The system refuses it.
pub fn resume_when_orphaned() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(Signal::CONT))?;
    Ok(())
}
