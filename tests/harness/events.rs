//! The log events of a gateway or broker that runs in the test's own process.

use std::sync::{Mutex, MutexGuard, Once};

use log::{Level, LevelFilter, Log, Metadata, Record};

use crate::Retry;

/// The logger panics on a line with this word, which makes the code that logs it panic.
pub const FATAL_WORD: &str = "wordThatPanicsTheLogger";

fn lines() -> MutexGuard<'static, Vec<String>> {
    static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());
    LINES.lock().expect("nothing panics with the lock")
}

struct Capture;

impl Log for Capture {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= Level::Info
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            let line = format!("{} {}", record.level(), record.args());
            assert!(!line.contains(FATAL_WORD), "an injected panic");
            lines().push(line);
        }
    }

    fn flush(&self) {}
}

/// Lines such as `WARN event=name field=value`. They include those of concurrent tests, so look
/// for a value that only your test has.
pub struct Events {
    earlier: usize,
}

impl Events {
    /// Captures what is logged from now on, from level INFO upwards.
    pub fn capture() -> Self {
        static LOGGER: Once = Once::new();
        LOGGER.call_once(|| {
            log::set_logger(&Capture).expect("the only logger");
            log::set_max_level(LevelFilter::Info);
        });
        Self { earlier: lines().len() }
    }

    /// The lines so far that contain `text`.
    pub fn with(&self, text: &str) -> Vec<String> {
        lines()[self.earlier..].iter().filter(|line| line.contains(text)).cloned().collect()
    }

    /// Waits for a line that contains `text`.
    pub async fn logged(&self, text: &str) -> String {
        self.logged_with(text, "").await
    }

    /// Waits for a line that contains both texts.
    pub async fn logged_with(&self, text: &str, other: &str) -> String {
        let mut retry = Retry::default();
        loop {
            let similar = self.with(text);
            if let Some(line) = similar.iter().find(|line| line.contains(other)) {
                return line.clone();
            }
            retry.pause(&format!("the log lacks `{text}` with `{other}`: {similar:?}")).await;
        }
    }
}
