//! Which module logs from which level on. Plain data.
//!
//! A module without a level of its own has that of the nearest module around it. The names of the
//! JVM gateway's loggers that operators use stand for modules here.

use std::collections::BTreeMap;

use log::LevelFilter;

/// The name of what is around all modules.
pub const ROOT: &str = "ROOT";

/// Loggers of the JVM gateway (monitoring §5.8), and what they stand for.
const JVM: [(&str, &str); 3] = [
    ("io.camunda.zeebe", "beegate"),
    ("io.camunda.zeebe.gateway", "beegate::api"),
    ("io.atomix", "beegate::net"),
];

/// Modules that are shown though nothing is set for them.
const SHOWN: [&str; 12] = [
    "beegate",
    "beegate::actors",
    "beegate::api",
    "beegate::auth",
    "beegate::bootstrap",
    "beegate::broker",
    "beegate::config",
    "beegate::gossip",
    "beegate::request_log",
    "beegate::net",
    "beegate::slow",
    "actix_server",
];

/// Modules with a level of their own.
const MODULES_MAX: usize = 200;
/// Longest name of a module, in bytes.
const NAME_MAX: usize = 200;

/// Why a level cannot be set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LevelError {
    /// It is no level.
    #[error("'{0}' is no level; levels are OFF, ERROR, WARN, INFO, DEBUG and TRACE")]
    Level(String),
    /// No module can have this name.
    #[error("'{0}' is not the name of a module")]
    Name(String),
    /// Too many modules have one.
    #[error("{MODULES_MAX} modules have a level of their own already")]
    Full,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Levels {
    root: LevelFilter,
    modules: BTreeMap<String, LevelFilter>,
}

/// A level by its name, in any case; FATAL is ERROR here.
///
/// # Errors
/// [`LevelError::Level`].
pub fn level(text: &str) -> Result<LevelFilter, LevelError> {
    if text.eq_ignore_ascii_case("fatal") {
        return Ok(LevelFilter::Error);
    }
    text.parse().map_err(|_| LevelError::Level(text.to_owned()))
}

/// The module that a name stands for: as it is, with dots, or a logger of the JVM gateway.
fn module(name: &str) -> Result<String, LevelError> {
    let jvm = JVM.iter().find(|(jvm, _)| *jvm == name).map(|(_, module)| (*module).to_owned());
    let module = jvm.unwrap_or_else(|| name.replace('.', "::"));
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | ':' | '-');
    let fits = (1..=NAME_MAX).contains(&module.len()) && module.chars().all(legal);
    if fits { Ok(module) } else { Err(LevelError::Name(name.to_owned())) }
}

impl Levels {
    /// All modules from this level on.
    #[must_use]
    pub const fn new(root: LevelFilter) -> Self {
        Self { root, modules: BTreeMap::new() }
    }

    /// The levels in `directives`, separated by commas, each `level`, `module=level` or `module`.
    ///
    /// # Errors
    /// The first [`LevelError`].
    pub fn parse(directives: &str) -> Result<Self, LevelError> {
        let mut levels = Self::new(LevelFilter::Error);
        for directive in directives.split(',').map(str::trim).filter(|one| !one.is_empty()) {
            match directive.split_once('=') {
                Some((name, text)) => levels.set(name.trim(), Some(level(text.trim())?))?,
                None => match level(directive) {
                    Ok(root) => levels.root = root,
                    Err(_) => levels.set(directive, Some(LevelFilter::Trace))?,
                },
            }
        }
        Ok(levels)
    }

    /// Sets the level of a module, or lets it have that of the one around it. For [`ROOT`] that is
    /// INFO.
    ///
    /// # Errors
    /// [`LevelError::Name`], [`LevelError::Full`].
    pub fn set(&mut self, name: &str, level: Option<LevelFilter>) -> Result<(), LevelError> {
        if name.eq_ignore_ascii_case(ROOT) {
            self.root = level.unwrap_or(LevelFilter::Info);
            return Ok(());
        }
        let module = module(name)?;
        match level {
            None => {
                self.modules.remove(&module);
            }
            Some(_) if self.modules.len() >= MODULES_MAX && !self.modules.contains_key(&module) => {
                return Err(LevelError::Full);
            }
            Some(level) => {
                self.modules.insert(module, level);
            }
        }
        Ok(())
    }

    /// From which level on a module logs. `target` is the module's path.
    #[must_use]
    pub fn effective(&self, target: &str) -> LevelFilter {
        if self.modules.is_empty() {
            return self.root;
        }
        let mut module = target;
        loop {
            if let Some(level) = self.modules.get(module) {
                return *level;
            }
            match module.rsplit_once("::") {
                Some((outer, _)) => module = outer,
                None => return self.root,
            }
        }
    }

    /// The most detailed level that any module logs.
    #[must_use]
    pub fn most(&self) -> LevelFilter {
        self.modules.values().copied().max().unwrap_or(self.root).max(self.root)
    }

    /// What is set for the module of this name, and what holds for it; `None` for no module.
    #[must_use]
    pub fn of(&self, name: &str) -> Option<(Option<LevelFilter>, LevelFilter)> {
        if name.eq_ignore_ascii_case(ROOT) {
            return Some((Some(self.root), self.root));
        }
        let module = module(name).ok()?;
        let set = self.modules.get(&module).copied();
        let known = set.is_some() || SHOWN.contains(&module.as_str());
        known.then(|| (set, self.effective(&module)))
    }

    /// The names of all loggers: those with a level of their own and the usual ones.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        let shown = SHOWN.iter().copied().chain(JVM.iter().map(|(jvm, _)| *jvm)).chain([ROOT]);
        let mut names: Vec<String> =
            self.modules.keys().cloned().chain(shown.map(str::to_owned)).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_has_the_level_of_the_nearest_one_around_it() {
        let levels = Levels::parse("info,beegate::net=debug,beegate::net::peer=off,h2").unwrap();
        for (target, level) in [
            ("beegate", LevelFilter::Info),
            ("beegate::network", LevelFilter::Info),
            ("beegate::net", LevelFilter::Debug),
            ("beegate::net::dial", LevelFilter::Debug),
            ("beegate::net::peer::x", LevelFilter::Off),
            ("h2::codec", LevelFilter::Trace),
        ] {
            assert_eq!(levels.effective(target), level, "{target}");
        }
        assert_eq!(levels.most(), LevelFilter::Trace);
    }

    #[test]
    fn loggers_of_the_jvm_gateway_stand_for_modules() {
        let mut levels = Levels::new(LevelFilter::Info);
        levels.set("io.camunda.zeebe.gateway", Some(LevelFilter::Debug)).unwrap();
        assert_eq!(levels.effective("beegate::api::grpc"), LevelFilter::Debug);
        let both = Some((Some(LevelFilter::Debug), LevelFilter::Debug));
        assert_eq!((levels.of("beegate.api"), levels.of("io.camunda.zeebe.gateway")), (both, both));
        levels.set("beegate::api", None).unwrap();
        assert_eq!(levels.of("beegate::api"), Some((None, LevelFilter::Info)));
        assert_eq!(levels.of("nobody"), None);
        levels.set("ROOT", Some(LevelFilter::Warn)).unwrap();
        assert_eq!(levels.of("io.atomix"), Some((None, LevelFilter::Warn)));
    }

    #[test]
    fn names_and_their_number_are_bounded() {
        let mut levels = Levels::new(LevelFilter::Info);
        for bad in ["", "a b", "a\n", "ä", &"x".repeat(NAME_MAX + 1)] {
            assert!(levels.set(bad, Some(LevelFilter::Info)).is_err(), "{bad}");
        }
        for index in 0..MODULES_MAX {
            levels.set(&format!("m{index}"), Some(LevelFilter::Debug)).unwrap();
        }
        assert_eq!(levels.set("one_more", Some(LevelFilter::Debug)), Err(LevelError::Full));
        assert_eq!(levels.set("m1", Some(LevelFilter::Warn)), Ok(()));
    }

    #[test]
    fn levels_are_named_as_by_log4j() {
        assert_eq!(level("FATAL"), Ok(LevelFilter::Error));
        assert_eq!(level("Debug"), Ok(LevelFilter::Debug));
        assert_eq!(level("loud"), Err(LevelError::Level("loud".to_owned())));
        assert_eq!(Levels::parse("beegate=loud"), Err(LevelError::Level("loud".to_owned())));
    }
}
