//! A command that runs while the test reads its output.

use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use super::log::{self, LogCheck};
use super::started::Started;
use crate::TEST_TIMEOUT;

/// The lines of a child's output.
pub struct Lines {
    lines: Receiver<String>,
    started: Started,
    _panics: LogCheck,
}

impl Lines {
    fn of(pipe: impl Read + Send + 'static, started: Started) -> Self {
        let (sender, lines) = mpsc::channel();
        Self { lines, started, _panics: log::read(pipe, move |line| drop(sender.send(line))) }
    }

    /// The lines up to and including the first that contains `text`.
    #[track_caller]
    pub fn until(&self, text: &str) -> String {
        let mut read = String::new();
        let begin = Instant::now();
        loop {
            let left = TEST_TIMEOUT.saturating_sub(begin.elapsed());
            let Ok(line) = self.lines.recv_timeout(left) else {
                panic!("{}, after printing:\n{read}", self.started.lacks_line(text, begin))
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
        let started = Started::new(command, &child);
        let out = Lines::of(child.stdout.take().expect("a pipe"), started.clone());
        let err = Lines::of(child.stderr.take().expect("a pipe"), started);
        Self { child, out, err }
    }

    /// Waits for the exit code.
    pub async fn ended(&mut self) -> Option<i32> {
        self.out.started.ended(&mut self.child).await
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Sends a signal such as TERM, INT or HUP to a process.
pub fn signal(pid: u32, name: &str) {
    let sent = Command::new("kill").args([format!("-{name}"), pid.to_string()]).status();
    assert!(sent.expect("kill is installed").success());
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = r#"from "sh" "-c" "exit 3", which had exited with code 3"#)]
    fn a_failed_wait_names_the_command_and_its_exit_code() {
        Running::start(Command::new("sh").args(["-c", "exit 3"])).out.until("ready");
    }
}
