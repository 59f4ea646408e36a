//! The process's own log, on standard error: one line per event, as text or as JSON.
//!
//! Levels can be changed while it runs. Warnings and errors of one place in the code are limited in
//! number per second; what is left out is counted in the next line. Invariant: nothing is lost
//! without a line that says how much.

mod levels;
mod limit;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use arc_swap::ArcSwap;
use log::{Level, LevelFilter, Log, Metadata, Record};

pub use levels::{LevelError, Levels, ROOT, level};
pub use limit::RateLimit;

use beegate_config::{self as config, LogFormat};
use beegate_model::Millis;
use beegate_request_log::{iso_time, json_text};
use beegate_runtime::clock::Clock;

/// In which warnings and errors of one place are counted.
const PERIOD: Millis = Millis(1_000);

static LOGGER: LazyLock<Logger> = LazyLock::new(|| Logger {
    clock: Clock::system(),
    levels: ArcSwap::from_pointee(Levels::new(LevelFilter::Info)),
    json: AtomicBool::new(false),
    most: AtomicU32::new(0),
    limits: Mutex::default(),
    lines: [const { AtomicU64::new(0) }; LEVELS.len()],
});

/// Why the log cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// A level is wrong.
    #[error("`{0}`: {1}")]
    Level(&'static str, LevelError),
    /// There is a logger already.
    #[error("the process has a logger already")]
    Taken,
}

/// A place in the code.
type Place = (&'static str, u32);

/// See the module.
#[derive(Debug)]
pub struct Logger {
    clock: Clock,
    levels: ArcSwap<Levels>,
    json: AtomicBool,
    /// Warnings and errors per place and period; 0: all.
    most: AtomicU32,
    limits: Mutex<BTreeMap<Place, RateLimit>>,
    /// Lines so far, by level from the worst on, those that were left out included.
    lines: [AtomicU64; LEVELS.len()],
}

/// From the worst on.
const LEVELS: [Level; 5] = [Level::Error, Level::Warn, Level::Info, Level::Debug, Level::Trace];

/// Makes this the log of the process. `RUST_LOG`, where it is given, goes before the configured
/// levels.
///
/// # Errors
/// [`LogError`].
pub fn init(settings: &config::Log, rust_log: Option<&str>) -> Result<(), LogError> {
    let given = rust_log.filter(|text| !text.trim().is_empty()).map(Levels::parse);
    let (levels, ignored) = match given {
        Some(Ok(levels)) => (levels, None),
        // It may be meant for other programs.
        Some(Err(error)) => (configured(settings)?, Some(error)),
        None => (configured(settings)?, None),
    };
    LOGGER.json.store(settings.format == LogFormat::Json, Relaxed);
    LOGGER.most.store(settings.errors_per_second, Relaxed);
    LOGGER.set_levels(levels);
    log::set_logger(&*LOGGER).map_err(|_| LogError::Taken)?;
    if let Some(error) = ignored {
        log::warn!("event=rust_log_ignored cause=\"{error}\"");
    }
    Ok(())
}

/// The levels of a configuration.
///
/// # Errors
/// [`LogError::Level`].
pub fn configured(settings: &config::Log) -> Result<Levels, LogError> {
    let root = level(&settings.level).map_err(|e| LogError::Level("log.level", e))?;
    let mut levels = Levels::new(root);
    for directive in &settings.modules {
        let wrong = |e| LogError::Level("log.modules", e);
        let no_level = || wrong(LevelError::Level(directive.clone()));
        let (name, text) = directive.split_once('=').ok_or_else(no_level)?;
        levels.set(name.trim(), Some(level(text.trim()).map_err(wrong)?)).map_err(wrong)?;
    }
    Ok(levels)
}

/// The log of the process.
#[must_use]
pub fn logger() -> &'static Logger {
    &LOGGER
}

impl Logger {
    /// How many lines there were so far by level, those that a limit left out included.
    pub fn lines(&self) -> impl Iterator<Item = (Level, u64)> {
        LEVELS.into_iter().zip(self.lines.iter().map(|count| count.load(Relaxed)))
    }

    /// The levels in force.
    #[must_use]
    pub fn levels(&self) -> Arc<Levels> {
        self.levels.load_full()
    }

    /// Changes the level of one module, as [`Levels::set`].
    ///
    /// # Errors
    /// As [`Levels::set`].
    pub fn set_level(&self, name: &str, level: Option<LevelFilter>) -> Result<(), LevelError> {
        let mut levels = Levels::clone(&self.levels.load());
        levels.set(name, level)?;
        self.set_levels(levels);
        Ok(())
    }

    /// Takes over other settings, but for the format. Where `RUST_LOG` is set the levels stay as they are;
    /// settings that are wrong change nothing.
    pub fn reconfigure(&self, settings: &config::Log, rust_log: Option<&str>) {
        if rust_log.is_none_or(|text| text.trim().is_empty()) {
            match configured(settings) {
                Ok(levels) => self.set_levels(levels),
                Err(error) => log::error!("event=log_levels_not_changed cause=\"{error}\""),
            }
        }
        self.most.store(settings.errors_per_second, Relaxed);
    }

    fn set_levels(&self, levels: Levels) {
        log::set_max_level(levels.most());
        self.levels.store(Arc::new(levels));
    }

    /// Whether a line of this place passes, and how many did not since the last one.
    fn pass(&self, record: &Record<'_>) -> Option<u64> {
        let most = self.most.load(Relaxed);
        if most == 0 || record.level() > Level::Warn {
            return Some(0);
        }
        let place = (record.file_static().unwrap_or_default(), record.line().unwrap_or_default());
        let now = self.clock.now();
        let mut limits = self.limits.lock().unwrap_or_else(PoisonError::into_inner);
        limits.entry(place).or_insert_with(|| RateLimit::new(most, PERIOD, now)).pass(now)
    }

    /// Says how many lines were left out where no other followed. The watchdog flushes the log
    /// for that once a second.
    fn tell_overdue(&self) {
        let now = self.clock.now();
        let overdue: Vec<(Place, u64)> = {
            let mut limits = self.limits.lock().unwrap_or_else(PoisonError::into_inner);
            limits.iter_mut().filter_map(|(place, l)| Some((*place, l.overdue(now)?))).collect()
        };
        for ((file, line), suppressed) in overdue {
            let text = format!("event=log_lines_suppressed count={suppressed} at={file}:{line}");
            self.write(Level::Warn, module_path!(), &text, 0);
        }
    }

    fn write(&self, level: Level, target: &str, message: &str, suppressed: u64) {
        let target = &module_of(target);
        let line = match self.json.load(Relaxed) {
            true => json_line(self.clock.now(), level, target, message, suppressed),
            false => text_line(self.clock.now(), level, target, message, suppressed),
        };
        // Without standard error there is nobody to tell.
        let _nobody = std::io::stderr().lock().write_all(line.as_bytes());
    }
}

/// Operators know one tree of modules, however it is cut into crates: `beegate_net` is `beegate::net`.
fn module_of(target: &str) -> Cow<'_, str> {
    match target.strip_prefix("beegate_") {
        Some(inner) => format!("beegate::{inner}").into(),
        None => target.into(),
    }
}

fn text_line(now: Millis, level: Level, target: &str, message: &str, suppressed: u64) -> String {
    let mut line = format!("[{} {level:<5} {target}] ", iso_time(now));
    for char in message.chars() {
        // A text from outside must not look like a line of its own.
        if char.is_control() { line.extend(char.escape_default()) } else { line.push(char) }
    }
    if suppressed > 0 {
        line.push_str(&format!(" suppressed={suppressed}"));
    }
    line.push('\n');
    line
}

/// `severity` is what collectors of Google Cloud read, as from the JVM gateway's appender.
fn json_line(now: Millis, level: Level, target: &str, message: &str, suppressed: u64) -> String {
    let severity = match level {
        Level::Warn => "WARNING",
        other => other.as_str(),
    };
    let mut line = format!(
        "{{\"time\":\"{}\",\"level\":\"{level}\",\"severity\":\"{severity}\",\"logger\":",
        iso_time(now)
    );
    json_text(&mut line, target);
    let event = message.strip_prefix("event=").and_then(|rest| rest.split(' ').next());
    for (name, text) in [("event", event), ("message", Some(message))] {
        if let Some(text) = text {
            line.push_str(&format!(",\"{name}\":"));
            json_text(&mut line, text);
        }
    }
    if suppressed > 0 {
        line.push_str(&format!(",\"suppressed\":{suppressed}"));
    }
    line.push_str("}\n");
    line
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= self.levels.load().effective(&module_of(metadata.target()))
    }

    fn log(&self, record: &Record<'_>) {
        if !self.enabled(record.metadata()) {
            return;
        }
        if let Some(count) = self.lines.get(record.level() as usize - 1) {
            count.fetch_add(1, Relaxed);
        }
        if let Some(suppressed) = self.pass(record) {
            let message = record.args().to_string();
            self.write(record.level(), record.target(), &message, suppressed);
        }
    }

    fn flush(&self) {
        self.tell_overdue();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn module_of_a_crate_is_below_beegate() {
        assert_eq!(module_of(module_path!()), "beegate::logging::tests");
        assert_eq!(module_of("beegate::slow"), "beegate::slow");
        assert_eq!(module_of("actix_server::worker"), "actix_server::worker");
    }

    #[test]
    fn lines_are_whole_in_both_forms() {
        let now = Millis(1_700_000_000_123);
        let message = "event=odd cause=\"a\nb\"";
        let text = text_line(now, Level::Warn, "beegate::net", message, 0);
        let expected = r#"[2023-11-14T22:13:20.123Z WARN  beegate::net] event=odd cause="a\nb""#;
        assert_eq!(text.trim_end(), expected);
        let json = json_line(now, Level::Warn, "beegate::net", message, 3);
        assert_eq!(json.matches('\n').count(), 1);
        let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(json["message"], message);
        assert_eq!((&json["event"], &json["suppressed"]), (&"odd".into(), &3.into()));
        assert_eq!((&json["level"], &json["severity"]), (&"WARN".into(), &"WARNING".into()));
    }

    #[test]
    fn errors_of_one_place_do_not_silence_another() {
        let logger = Logger {
            clock: Clock::system(),
            levels: ArcSwap::from_pointee(Levels::new(LevelFilter::Info)),
            json: AtomicBool::new(false),
            most: AtomicU32::new(2),
            limits: Mutex::default(),
            lines: Default::default(),
        };
        let record = |level, line| {
            Record::builder().level(level).file_static(Some("a.rs")).line(Some(line)).build()
        };
        let passed = |level, line| logger.pass(&record(level, line)).is_some();
        let errors: Vec<_> = (0..4).map(|_| passed(Level::Error, 1)).collect();
        assert_eq!(errors, [true, true, false, false]);
        assert!(passed(Level::Warn, 2));
        assert!((0..10).all(|_| passed(Level::Info, 1)), "only warnings and errors are limited");
        logger.most.store(0, Relaxed);
        assert!(passed(Level::Error, 1), "0 lets all pass");
    }

    #[test]
    fn configured_levels_are_checked() {
        let mut settings = config::Config::defaults().log;
        assert!(configured(&settings).is_ok());
        settings.modules.push("beegate::net".to_owned());
        assert!(configured(&settings).is_err());
        settings.modules = vec!["beegate::net=debug".to_owned()];
        let levels = configured(&settings).expect("levels");
        assert_eq!(levels.effective("beegate::net::peer"), LevelFilter::Debug);
    }
}
