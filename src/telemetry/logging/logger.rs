//! The global logger: a replaceable `env_logger::Logger` behind a rate limit.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{LazyLock, OnceLock};

use arc_swap::ArcSwap;
use log::kv::{Source, Value};
use log::{Level, LevelFilter, Log, Metadata, Record};
use parking_lot::Mutex;

use crate::format::{self, SUPPRESSED};
use crate::levels::{LevelError, Levels, level};
use crate::limit::RateLimit;
use crate::output::Queue;
use crate::warning::significance;
use beegate_config::{self as config, LogFormat};
use beegate_model::{Significance, event};
use beegate_runtime::clock::{Clock, wall};

/// The target of `main`. It has no rate limit, because it logs each warning about a setting once.
const MAIN: &str = "beegate";

static LOGGER: LazyLock<Logger> = LazyLock::new(Logger::new);
static OBSERVER: OnceLock<Observer> = OnceLock::new();

type Observer = Box<dyn Fn(&Record<'_>) + Send + Sync>;

/// Why the logger cannot be installed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The named configuration key has an invalid level.
    #[error("`{0}`: {1}")]
    Level(&'static str, LevelError),
    /// Another logger is installed.
    #[error("the process already has a logger")]
    AlreadySet,
}

/// File and line of a logging statement.
type CallSite = (&'static str, u32);

/// Everything that an `env_logger::Logger` is built from.
#[derive(Debug)]
struct Settings {
    levels: Levels,
    format: LogFormat,
}

/// Wraps `env_logger` with runtime levels, a rate limit and line counts.
#[derive(Debug)]
pub struct Logger {
    clock: Clock,
    settings: Mutex<Settings>,
    inner: ArcSwap<env_logger::Logger>,
    /// Warnings and errors per call site and second; 0 disables the limit.
    errors_per_second: AtomicU32,
    limits: Mutex<BTreeMap<CallSite, RateLimit>>,
    /// Lines per level, in the order of [`Level::iter`].
    lines: [AtomicU64; 5],
}

/// Installs the global logger. A valid `RUST_LOG` replaces the configured levels.
pub fn init(settings: &config::Log, rust_log: Option<&str>) -> Result<(), LogError> {
    let (levels, ignored) = match parse_rust_log(rust_log) {
        Ok(Some(levels)) => (levels, None),
        // An invalid `RUST_LOG` may be meant for another program, so it is not fatal.
        other => (configured(settings)?.0, other.err()),
    };
    LOGGER.errors_per_second.store(settings.errors_per_second, Relaxed);
    LOGGER.update(|current| *current = Settings { levels, format: settings.format });
    log::set_logger(&*LOGGER).map_err(|_| LogError::AlreadySet)?;
    if let Some(error) = ignored {
        event!(Warn, "rust_log_ignored", cause = quoted(error));
    }
    Ok(())
}

/// The global logger.
pub fn logger() -> &'static Logger {
    &LOGGER
}

/// Passes every warning and error to `observer`, whatever the levels. It must not log or block.
/// Only the first call has an effect.
pub fn observe(observer: impl Fn(&Record<'_>) + Send + Sync + 'static) {
    OBSERVER.get_or_init(|| Box::new(observer));
}

fn parse_rust_log(rust_log: Option<&str>) -> Result<Option<Levels>, LevelError> {
    rust_log.filter(|spec| !spec.trim().is_empty()).map(Levels::parse).transpose()
}

/// A warning for each entry of `log.modules` that has no effect.
pub fn warnings(settings: &config::Log) -> Vec<String> {
    configured(settings).map(|(_, warnings)| warnings).unwrap_or_default()
}

/// The levels that `log.level` and `log.modules` set, and a warning for each module that is left out.
fn configured(settings: &config::Log) -> Result<(Levels, Vec<String>), LogError> {
    let root = level(&settings.level).map_err(|e| LogError::Level("log.level", e))?;
    let mut levels = Levels::new(root);
    let mut warnings = Vec::new();
    for directive in &settings.modules {
        let invalid = |e| LogError::Level("log.modules", e);
        let no_level = || invalid(LevelError::Level(directive.clone()));
        let (name, value) = directive.split_once('=').ok_or_else(no_level)?;
        if let Err(error) = levels.set(name.trim(), Some(level(value.trim()).map_err(invalid)?)) {
            warnings.push(format!("an entry of log.modules has no effect: {error}"));
        }
    }
    Ok((levels, warnings))
}

fn build(levels: &Levels, format: LogFormat) -> env_logger::Logger {
    let mut builder = levels.builder();
    builder
        .format(move |out, record| out.write_all(format::line(format, wall(), record).as_bytes()));
    builder.target(env_logger::Target::Pipe(Box::new(Queue))).build()
}

impl Logger {
    fn new() -> Self {
        let levels = Levels::new(LevelFilter::Info);
        let format = LogFormat::Text;
        Self {
            clock: Clock::system(),
            inner: ArcSwap::from_pointee(build(&levels, format)),
            settings: Mutex::new(Settings { levels, format }),
            errors_per_second: AtomicU32::new(0),
            limits: Mutex::default(),
            lines: Default::default(),
        }
    }

    /// The number of lines per level so far, including suppressed ones.
    pub fn lines(&self) -> impl Iterator<Item = (Level, u64)> {
        Level::iter().zip(self.lines.iter().map(|count| count.load(Relaxed)))
    }

    /// The current levels.
    pub fn levels(&self) -> Levels {
        self.settings.lock().levels.clone()
    }

    /// Sets one logger's level; with `None` it inherits its level again.
    ///
    /// # Errors
    /// [`LevelError::Name`] or [`LevelError::Full`].
    pub fn set_level(&self, name: &str, level: Option<LevelFilter>) -> Result<(), LevelError> {
        self.update(|settings| settings.levels.set(name, level))
    }

    /// Applies reloaded settings, except for the format. The levels stay as they are if `RUST_LOG`
    /// set them or if the new ones are invalid.
    pub fn reconfigure(&self, settings: &config::Log, rust_log: Option<&str>) {
        if !matches!(parse_rust_log(rust_log), Ok(Some(_))) {
            match configured(settings) {
                Ok((levels, warnings)) => {
                    for warning in warnings {
                        log::warn!(target: MAIN, "event=configuration {warning}");
                    }
                    self.update(|current| current.levels = levels);
                }
                Err(error) => event!(Error, "log_levels_not_changed", cause = quoted(error)),
            }
        }
        self.errors_per_second.store(settings.errors_per_second, Relaxed);
    }

    /// Changes the settings and swaps in an `env_logger` built from them.
    fn update<T>(&self, change: impl FnOnce(&mut Settings) -> T) -> T {
        let mut settings = self.settings.lock();
        let result = change(&mut settings);
        let inner = build(&settings.levels, settings.format);
        log::set_max_level(inner.filter().max(LevelFilter::Warn));
        self.inner.store(inner.into());
        result
    }

    /// Applies the rate limit. For a record that passes, returns how many lines of its call site
    /// were suppressed since the last one.
    fn admit(&self, record: &Record<'_>) -> Option<u64> {
        let max = self.errors_per_second.load(Relaxed);
        if max == 0 || record.level() > Level::Warn || record.target() == MAIN {
            return Some(0);
        }
        if significance(record) == Significance::Individual {
            return Some(0);
        }
        let site = (record.file_static().unwrap_or_default(), record.line().unwrap_or_default());
        let now = self.clock.now();
        self.limits.lock().entry(site).or_insert_with(|| RateLimit::new(now)).admit(max, now)
    }
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.inner.load().enabled(metadata)
    }

    fn log(&self, record: &Record<'_>) {
        if let Some(observer) = OBSERVER.get().filter(|_| record.level() <= Level::Warn) {
            observer(record);
        }
        let inner = self.inner.load();
        if !inner.matches(record) {
            return;
        }
        if let Some(count) = self.lines.get(record.level() as usize - 1) {
            count.fetch_add(1, Relaxed);
        }
        if let Some(suppressed) = self.admit(record) {
            let fields: [&dyn Source; 2] = [record.key_values(), &(SUPPRESSED, suppressed)];
            inner.log(&record.to_builder().key_values(&fields).build());
        }
    }

    /// Reports suppressed lines that no later line accounted for. The watchdog calls this once a
    /// second.
    fn flush(&self) {
        let now = self.clock.now();
        let overdue: Vec<(CallSite, u64)> = self
            .limits
            .lock()
            .iter_mut()
            .filter_map(|(site, limit)| Some((*site, limit.overdue(now)?)))
            .collect();
        for ((file, line), count) in overdue {
            // These lines passed the filter, so their count must not be filtered out.
            let unfiltered = build(&Levels::new(LevelFilter::Warn), self.settings.lock().format);
            let at = format!("{file}:{line}");
            let args = format_args!("event=log_lines_suppressed count={count} at={at}");
            let fields = [("count", Value::from(count)), ("at", Value::from_display(&at))];
            let mut record = Record::builder();
            record.level(Level::Warn).target("beegate_logging").args(args).key_values(&fields);
            unfiltered.log(&record.build());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_one_call_site_do_not_silence_another() {
        let logger = Logger::new();
        logger.errors_per_second.store(2, Relaxed);
        let record = |level, line| {
            Record::builder().level(level).file_static(Some("a.rs")).line(Some(line)).build()
        };
        let admitted = |level, line| logger.admit(&record(level, line)).is_some();
        let errors: Vec<_> = (0..4).map(|_| admitted(Level::Error, 1)).collect();
        assert_eq!(errors, [true, true, false, false]);
        assert!(admitted(Level::Warn, 2));
        assert!((0..10).all(|_| admitted(Level::Info, 1)), "only warnings and errors are limited");
        logger.errors_per_second.store(3, Relaxed);
        assert!(admitted(Level::Error, 1), "a new limit applies to known call sites");
        logger.errors_per_second.store(0, Relaxed);
        assert!(admitted(Level::Error, 1), "0 disables the limit");
    }

    #[test]
    fn a_reload_changes_the_levels_unless_rust_log_set_them() {
        let mut settings = config::Config::defaults().log;
        settings.modules = vec!["beegate::net=debug".to_owned()];
        let debug = Metadata::builder().level(Level::Debug).target("beegate_net::peer").build();
        for (rust_log, applied) in [(None, true), (Some("a=b=c"), true), (Some("info"), false)] {
            let logger = Logger::new();
            logger.reconfigure(&settings, rust_log);
            assert_eq!(logger.enabled(&debug), applied, "{rust_log:?}");
        }
        settings.modules.push("beegate::net".to_owned());
        assert!(configured(&settings).is_err());
    }
}
