//! A command that runs while the test reads its output.

use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};

use super::log::{self, LogCheck};
use crate::{Retry, TEST_TIMEOUT};

/// The lines of a child's output.
pub struct Lines {
    lines: Receiver<String>,
    _panics: LogCheck,
}

impl Lines {
    fn of(pipe: impl Read + Send + 'static) -> Self {
        let (sender, lines) = mpsc::channel();
        Self { lines, _panics: log::read(pipe, move |line| drop(sender.send(line))) }
    }

    /// The lines up to and including the first that contains `text`.
    #[track_caller]
    pub fn until(&self, text: &str) -> String {
        let mut read = String::new();
        loop {
            let Ok(line) = self.lines.recv_timeout(TEST_TIMEOUT) else {
                panic!("no {text}: {read}")
            };
            read += &format!("{line}\n");
            if line.contains(text) {
                return read;
            }
        }
    }

    /// The first line that contains `text`. Earlier ones are dropped.
    #[track_caller]
    pub fn find(&self, text: &str) -> String {
        self.until(text).lines().last().expect("a line").to_owned()
    }

    /// The next line, if it has arrived.
    pub fn try_next(&self) -> Option<String> {
        self.lines.try_recv().ok()
    }

    /// The remaining lines of a child that has exited.
    pub fn rest(&self) -> String {
        self.lines.iter().map(|line| line + "\n").collect()
    }
}

/// A child process, killed when it is dropped. A panic in its output then fails the test.
pub struct Running {
    /// The process, whose standard input is a pipe.
    pub child: Child,
    /// Its standard output.
    pub out: Lines,
    /// Its standard error.
    pub err: Lines,
}

impl Running {
    /// Starts a command.
    pub fn start(command: &mut Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("starts");
        let out = Lines::of(child.stdout.take().expect("a pipe"));
        let err = Lines::of(child.stderr.take().expect("a pipe"));
        Self { child, out, err }
    }

    /// Waits for the exit code.
    pub async fn ended(&mut self) -> Option<i32> {
        ended(&mut self.child).await
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

pub(super) async fn ended(child: &mut Child) -> Option<i32> {
    let mut retry = Retry::default();
    loop {
        if let Some(status) = child.try_wait().expect("a child") {
            return status.code();
        }
        retry.pause("the process has not exited").await;
    }
}

/// Sends a signal such as TERM, INT or HUP to a process.
pub fn signal(pid: u32, name: &str) {
    let sent = Command::new("kill").args([format!("-{name}"), pid.to_string()]).status();
    assert!(sent.expect("kill is installed").success());
}
