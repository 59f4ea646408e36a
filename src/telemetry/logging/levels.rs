//! The filter directives behind the log.
//!
//! `env_logger` can neither list nor change its directives, so they are stored here for `/loggers`
//! and turned into a new filter after each change.

use std::collections::BTreeMap;

use log::{Level, LevelFilter, Log as _, Metadata};

use crate::format::{module_of, target_of};

/// The name of the root logger.
const ROOT: &str = "ROOT";

/// The JVM gateway's loggers (monitoring §5.8), and the modules that they stand for.
const JVM_LOGGERS: [(&str, &str); 3] = [
    ("io::atomix", "beegate::net"),
    ("io::camunda::zeebe", "beegate"),
    ("io::camunda::zeebe::gateway", "beegate::api"),
];

/// Loggers that `/loggers` lists even when they have no level of their own.
const LISTED: [&str; 17] = [
    ROOT,
    "actix_server",
    "beegate",
    "beegate::actors",
    "beegate::admin",
    "beegate::api",
    "beegate::auth",
    "beegate::bootstrap",
    "beegate::broker",
    "beegate::config",
    "beegate::gossip",
    "beegate::net",
    "beegate::request_log",
    "beegate::slow",
    "io.atomix",
    "io.camunda.zeebe",
    "io.camunda.zeebe.gateway",
];

/// Maximum number of modules with a configured level.
const MODULES_MAX: usize = 200;
/// Maximum length of a module name, in bytes.
const NAME_MAX: usize = 200;

/// An invalid filter directive.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LevelError {
    /// Unknown level.
    #[error("'{0}' is not a level; use OFF, ERROR, WARN, INFO, DEBUG or TRACE")]
    Level(String),
    /// Invalid module name.
    #[error("'{0}' is not a module name")]
    Name(String),
    /// Too many modules have a level.
    #[error("{MODULES_MAX} modules already have a configured level")]
    Full,
    /// Invalid `/regex` suffix.
    #[error("{0}")]
    Regex(String),
}

/// The root level, the levels of modules, and an optional regex that messages must match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Levels {
    root: LevelFilter,
    modules: BTreeMap<String, LevelFilter>,
    /// In `RUST_LOG` syntax, including the leading `/`; empty if there is none.
    regex: String,
}

/// Parses a level, ignoring case. Log4j's FATAL maps to ERROR.
///
/// # Errors
/// [`LevelError::Level`].
pub fn level(name: &str) -> Result<LevelFilter, LevelError> {
    if name.eq_ignore_ascii_case("fatal") {
        return Ok(LevelFilter::Error);
    }
    name.parse().map_err(|_| LevelError::Level(name.to_owned()))
}

/// Resolves a logger name (a path with `::` or dots, a crate name, or a JVM logger) to a module path.
fn module(name: &str) -> Result<String, LevelError> {
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | ':' | '-');
    let path = module_of(name).replace('.', "::");
    if !(1..=NAME_MAX).contains(&path.len()) || !path.chars().all(legal) {
        return Err(LevelError::Name(name.to_owned()));
    }
    match JVM_LOGGERS.iter().find(|(jvm, _)| *jvm == path) {
        Some((_, module)) => Ok((*module).to_owned()),
        None => Ok(path),
    }
}

impl Levels {
    /// One level for all modules.
    pub(crate) const fn new(root: LevelFilter) -> Self {
        Self { root, modules: BTreeMap::new(), regex: String::new() }
    }

    /// Parses `RUST_LOG`: comma-separated `level`, `module` or `module=level`, then an optional
    /// `/regex`. Modules that no directive covers log errors.
    pub(crate) fn parse(spec: &str) -> Result<Self, LevelError> {
        let (directives, regex) = spec.split_at(spec.find('/').unwrap_or(spec.len()));
        env_filter::Builder::new()
            .try_parse(regex)
            .map_err(|error| LevelError::Regex(error.to_string()))?;
        let mut levels = Self { regex: regex.to_owned(), ..Self::new(LevelFilter::Error) };
        for directive in directives.split(',').map(str::trim).filter(|one| !one.is_empty()) {
            let (name, value) = match directive.split_once('=') {
                Some((name, value)) => (name.trim(), value.trim()),
                None if level(directive).is_ok() => (ROOT, directive),
                None => (directive, ""),
            };
            let value = if value.is_empty() { LevelFilter::Trace } else { level(value)? };
            levels.set(name, Some(value))?;
        }
        Ok(levels)
    }

    /// Sets a logger's level. With `None` a module inherits its level again, and the root logger
    /// returns to INFO.
    pub(crate) fn set(&mut self, name: &str, level: Option<LevelFilter>) -> Result<(), LevelError> {
        if name.eq_ignore_ascii_case(ROOT) {
            self.root = level.unwrap_or(LevelFilter::Info);
            return Ok(());
        }
        let module = module(name)?;
        match level {
            None => self.modules.remove(&module),
            Some(_) if self.modules.len() >= MODULES_MAX && !self.modules.contains_key(&module) => {
                return Err(LevelError::Full);
            }
            Some(level) => self.modules.insert(module, level),
        };
        Ok(())
    }

    /// An `env_logger` builder that filters by these directives.
    pub(crate) fn builder(&self) -> env_logger::Builder {
        let mut builder = env_logger::Builder::new();
        builder.parse_filters(&self.regex).filter_level(self.root);
        for (module, level) in &self.modules {
            builder.filter_module(module, *level);
            // Records carry the crate's name as their target.
            if let Some(target) = target_of(module) {
                builder.filter_module(&target, *level);
            }
        }
        builder
    }

    /// The level that `env_logger` applies to a target.
    fn effective(&self, target: &str) -> LevelFilter {
        let logger = self.builder().build();
        let enabled = |level: &Level| {
            logger.enabled(&Metadata::builder().level(*level).target(target).build())
        };
        Level::iter()
            .filter(enabled)
            .max()
            .map_or(LevelFilter::Off, |level| level.to_level_filter())
    }

    /// A logger's configured and effective level; `None` for a logger that is not listed.
    pub fn get(&self, name: &str) -> Option<(Option<LevelFilter>, LevelFilter)> {
        if name.eq_ignore_ascii_case(ROOT) {
            return Some((Some(self.root), self.root));
        }
        let module = module(name).ok()?;
        let configured = self.modules.get(&module).copied();
        let listed = configured.is_some() || LISTED.contains(&module.as_str());
        listed.then(|| (configured, self.effective(&module)))
    }

    /// The loggers to list: the standard ones and those with a configured level.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let configured = self.modules.keys().map(String::as_str);
        LISTED.into_iter().chain(configured.filter(|name| !LISTED.contains(name)))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use LevelFilter::{Debug, Error, Info, Off, Trace, Warn};

    use super::*;

    #[test]
    fn the_longest_matching_directive_applies() {
        let spec = "info,beegate::net=debug,beegate_net::peer=off,h2,rustls=,actix=warn";
        let levels = Levels::parse(spec).expect("valid");
        for (target, level) in [
            ("beegate", Info),
            ("beegate_net", Debug),
            ("beegate_net::dial", Debug),
            ("beegate_net::peer::x", Off),
            ("h2::codec", Trace),
            ("rustls", Trace),
            ("actix_server::worker", Warn),
        ] {
            assert_eq!(levels.effective(target), level, "{target}");
        }
        let ours = Levels::parse("beegate=debug").expect("valid");
        assert_eq!((ours.effective("beegate_api::grpc"), ours.effective("h2")), (Debug, Error));
    }

    #[test]
    fn jvm_loggers_are_aliases_of_modules() {
        let mut levels = Levels::new(Info);
        levels.set("io.camunda.zeebe.gateway", Some(Debug)).expect("valid");
        assert_eq!(levels.effective("beegate_api::grpc"), Debug);
        let both = Some((Some(Debug), Debug));
        assert_eq!(
            (levels.get("beegate.api"), levels.get("io.camunda.zeebe.gateway")),
            (both, both)
        );
        levels.set("beegate::api", None).expect("valid");
        assert_eq!(levels.get("beegate::api"), Some((None, Info)));
        assert_eq!(levels.get("unknown"), None);
        levels.set("ROOT", Some(Warn)).expect("valid");
        assert_eq!(levels.get("io.atomix"), Some((None, Warn)));
    }

    /// Fails when a module moves and leaves a listed logger without effect.
    #[test]
    fn listed_loggers_resolve_to_existing_modules() {
        let sources = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for name in LISTED.into_iter().chain(["beegate.api.grpc"]) {
            let module = module(name).expect("valid");
            // `beegate::slow` is an explicit target, not a module.
            if let Some(path) = module.strip_prefix("beegate::").filter(|path| *path != "slow") {
                let folder = path.replace("::", "/");
                let is_in = |layer| sources.join(layer).join(&folder).is_dir();
                assert!(["", "cluster", "common", "telemetry"].into_iter().any(is_in), "{name}");
            }
        }
    }

    #[test]
    fn names_and_their_number_are_bounded() {
        let mut levels = Levels::new(Info);
        for bad in ["", "a b", "a\n", "ä", &"x".repeat(NAME_MAX + 1)] {
            assert!(levels.set(bad, Some(Info)).is_err(), "{bad}");
        }
        for index in 0..MODULES_MAX {
            levels.set(&format!("m{index}"), Some(Debug)).expect("below the limit");
        }
        assert_eq!(levels.set("one_more", Some(Debug)), Err(LevelError::Full));
        assert_eq!(levels.set("m1", Some(Warn)), Ok(()));
    }

    #[test]
    fn log4j_levels_are_accepted_and_invalid_directives_are_not() {
        assert_eq!((level("FATAL"), level("Debug")), (Ok(Error), Ok(Debug)));
        assert_eq!(Levels::parse("beegate=loud"), Err(LevelError::Level("loud".to_owned())));
        assert_matches!(Levels::parse("info/("), Err(LevelError::Regex(_)));
    }
}
