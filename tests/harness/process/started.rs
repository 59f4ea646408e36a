//! Names a child process in the message of a wait that fails.

use std::fmt;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use crate::Retry;

/// A process closes its output shortly before its exit can be seen.
const EXIT_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct Started {
    command: String,
    pid: u32,
}

impl Started {
    pub(super) fn new(command: &Command, child: &Child) -> Self {
        Self { command: format!("{command:?}"), pid: child.id() }
    }

    /// Describes a wait for a line of output that has failed.
    pub(super) fn lacks_line(&self, text: &str, since: Instant) -> String {
        let waited = since.elapsed();
        let line = if text.is_empty() { "any line" } else { &format!("a line with `{text}`") };
        std::thread::sleep(EXIT_DELAY);
        format!("waited {waited:.1?} for {line} from {self}")
    }

    /// Waits for the exit code.
    pub(super) async fn ended(&self, child: &mut Child) -> Option<i32> {
        let mut retry = Retry::default();
        loop {
            if let Some(status) = child.try_wait().expect("a child") {
                return status.code();
            }
            retry.pause(&format!("waited for the exit of {self}")).await;
        }
    }
}

impl fmt::Display for Started {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, which {}", self.command, state(self.pid))
    }
}

/// Whether a child has exited. Its status stays available to the owner of the [`Child`].
#[cfg(unix)]
fn state(pid: u32) -> String {
    use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
    let pid = Pid::from_raw(pid.cast_signed()).expect("a process id");
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    match waitid(WaitId::Pid(pid), options) {
        Ok(None) => "was still running".to_owned(),
        Ok(Some(status)) => match status.exit_status() {
            Some(code) => format!("had exited with code {code}"),
            None => "had been killed by a signal".to_owned(),
        },
        // The test has already taken its status.
        Err(_) => "had exited".to_owned(),
    }
}

#[cfg(not(unix))]
fn state(pid: u32) -> String {
    format!("had the process id {pid}")
}
