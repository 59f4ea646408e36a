//! Standard error behind a queue, so that a reader that stalls blocks no thread that logs.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::time::Duration;

use beegate_request_log::Lines;

/// How long a panicking thread waits for the log. It may serve other calls afterwards.
const PANIC_WAIT: Duration = Duration::from_millis(100);

/// The target of `env_logger`, which writes each line with one call.
pub(crate) struct Queue;

impl Write for Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let Some(lines) = Lines::standard_error() else { return io::stderr().write(line) };
        lines.push(String::from_utf8_lossy(line).into_owned());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Waits up to two seconds for the queued lines when it is dropped. Hold one until the exit.
#[derive(Debug)]
pub struct FlushOnDrop;

impl Drop for FlushOnDrop {
    fn drop(&mut self) {
        if let Some(lines) = Lines::standard_error() {
            lines.flush();
        }
    }
}

/// Reports panics through the queue, after the lines that led to them.
pub fn queue_panics() {
    let Some(lines) = Lines::standard_error() else { return };
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let backtrace = Backtrace::capture();
        // Nothing else could report the death of the thread that writes this log.
        if lines.is_on_writer() {
            return eprintln!("event=subsystem_died name=\"the process log\": {panic}");
        }
        lines.push(format!("thread '{}' {panic}\n", thread.name().unwrap_or("<unnamed>")));
        if backtrace.status() == BacktraceStatus::Captured {
            lines.push(format!("{backtrace}\n"));
        }
        // The process may abort next.
        lines.flush_within(PANIC_WAIT);
    }));
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_lines_before_a_panic_arrive_before_its_message() {
        const NAME: &str = "the_lines_before_a_panic";
        if std::env::var_os(NAME).is_some() {
            crate::init(&beegate_config::Config::defaults().log, None).unwrap();
            queue_panics();
            let _flush = FlushOnDrop;
            (0..100).for_each(|number| log::info!("line {number}"));
            panic!("the end");
        }
        let mut child = Command::new(std::env::current_exe().unwrap());
        let log = child.arg(NAME).env(NAME, "child").output().unwrap().stderr;
        let log = String::from_utf8(log).unwrap();
        let (before, after) = log.split_once(" panicked at ").expect(&log);
        assert_eq!((before.matches("] line ").count(), after.contains("the end")), (100, true));
    }
}
