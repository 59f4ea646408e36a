//! Reads the output of a child process, and finds panics in it.

use std::io::{BufRead as _, BufReader, Read};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use crate::panics::{INJECTED, fail};

/// How long the rest of the output is awaited. A child's own children can keep the pipe open.
const LAST_LINES: Duration = Duration::from_secs(2);

/// Whether a line reports a panic that no test has injected. A problem only repeats such a report.
pub(super) fn is_panic(line: &str) -> bool {
    let reports = line.contains("panicked at") || line.contains("_panicked");
    let repeats = line.contains("problem_began") || line.contains("problem_ended");
    reports && !repeats && !line.contains(INJECTED)
}

/// Fails when it is dropped if the output reports a panic. Drop it after the child has ended.
pub(super) struct LogCheck(Mutex<mpsc::Receiver<String>>);

/// Passes on each line, and echoes it so that it appears in the output of a failed test.
pub(super) fn read(
    pipe: impl Read + Send + 'static,
    on_line: impl Fn(String) + Send + 'static,
) -> LogCheck {
    let (sender, panics) = mpsc::channel();
    std::thread::spawn(move || {
        for line in BufReader::new(pipe).lines().map_while(Result::ok) {
            eprintln!("{line}");
            if is_panic(&line) && sender.send(line.clone()).is_err() {
                return;
            }
            on_line(line);
        }
    });
    LogCheck(Mutex::new(panics))
}

impl Drop for LogCheck {
    fn drop(&mut self) {
        let panics = self.0.get_mut().expect("it is never locked");
        if let Ok(line) = panics.recv_timeout(LAST_LINES) {
            fail(&format!("the process logged a panic: {line}"));
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "text=overflow")]
    fn an_injected_panic_hides_no_other() {
        let log = "event=actor_panicked text=injected\n\
                   event=problem_began subject=actor_panicked\n\
                   event=actor_panicked text=overflow backtrace=problem_of";
        super::read(log.as_bytes(), drop);
    }
}
