//! Where values come from: defaults < a JVM gateway's files < file < JVM variable < BEEGATE variable <
//! command line.
//!
//! Every override is applied and checked by itself, so that an error names the place it came from.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::de::{DeTable, DeValue};
use toml::{Table, Value};

use super::env_names::{self, JvmName};
use super::error::{ConfigError, Source, did_you_mean};
use super::guards;
use super::nearest::nearest;
use super::spring::{self, Setting};
use super::{AuthenticationMode, Config, DEFAULTS, jvm_file, newer_names};

/// A configuration in force, with the source of each value.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The values.
    pub config: Config,
    /// Source per key; a key that is not in it has its default.
    pub sources: BTreeMap<String, Source>,
    /// Things the operator should know, a line each.
    pub warnings: Vec<String>,
}

/// The layers before they are merged.
#[derive(Clone, Debug, Default)]
pub struct Layers {
    /// Names and texts of a JVM gateway's files, the weakest first.
    pub jvm_files: Vec<(String, String)>,
    /// Name and text of the configuration file.
    pub file: Option<(String, String)>,
    /// The environment.
    pub environment: Vec<(String, String)>,
    /// `--set key=value`.
    pub command_line: Vec<(String, String)>,
}

impl Layers {
    /// Merges the layers.
    ///
    /// # Errors
    /// The first [`ConfigError`], lowest layer first.
    pub fn load(&self) -> Result<Loaded, ConfigError> {
        let mut merge = Merge::new();
        for (name, text) in &self.jvm_files {
            for (at, name, text) in jvm_file::settings(name, text, &self.environment)? {
                merge.jvm(at, &name, &text)?;
            }
        }
        if let Some((name, text)) = &self.file {
            merge.file(name, text)?;
        }
        merge.jvm_environment(&self.environment)?;
        merge.otel_environment(&self.environment)?;
        merge.beegate_environment(&self.environment)?;
        for (key, text) in &self.command_line {
            merge.text(key, text, Source::CommandLine)?;
        }
        merge.move_ports()?;
        let config = merge.config().expect("every override was checked when it was applied");
        merge.profiles_are_honoured(&config)?;
        merge.guard_is_decided(&config)?;
        merge.extensions_are_given_up(&config)?;
        merge.warnings.extend(config.cautions());
        Ok(Loaded { config, sources: merge.sources, warnings: merge.warnings })
    }
}

/// The layers so far. Each setting is checked when it is made.
pub(super) struct Merge {
    table: Table,
    keys: Vec<String>,
    pub(super) sources: BTreeMap<String, Source>,
    pub(super) warnings: Vec<String>,
    /// Spring profiles: their source, the variable's name and value.
    profiles: Option<(Source, String, String)>,
    /// The first Java extension: its source, its name, and why it cannot run.
    extension: Option<(Source, String, &'static str)>,
    /// What says that everybody may call.
    unprotected: Option<Source>,
    /// The first setting of a gateway that is guarded unless it says otherwise: its source and name.
    guarded: Option<(Source, String)>,
}

impl Merge {
    pub(super) fn new() -> Self {
        let table: Table = toml::from_str(DEFAULTS).expect("the compiled-in config.toml is tested");
        let mut keys = Vec::new();
        leaves(&table, "", &mut keys);
        Self {
            table,
            keys,
            sources: BTreeMap::new(),
            warnings: Vec::new(),
            profiles: None,
            extension: None,
            unprotected: None,
            guarded: None,
        }
    }

    pub(super) fn config(&self) -> Result<Config, String> {
        Config::deserialize(self.table.clone()).map_err(|e| {
            let message = e.to_string();
            message.lines().next().unwrap_or("is not valid").to_owned()
        })
    }

    pub(super) fn table(&mut self) -> &mut Table {
        &mut self.table
    }

    /// The value of a key.
    pub(super) fn value(&self, path: &str) -> Option<&Value> {
        let mut parts = path.split('.');
        let first = self.table.get(parts.next()?)?;
        parts.try_fold(first, |value, part| value.get(part))
    }

    fn file(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        let lines = Lines::of(text);
        let parsed = DeTable::parse(text).map_err(|e| ConfigError::Syntax {
            name: name.to_owned(),
            line: e.span().map_or(1, |span| lines.at(span.start)),
            cause: e.message().to_owned(),
        })?;
        self.file_table(name, &lines, parsed.get_ref(), "")
    }

    fn file_table(
        &mut self,
        name: &str,
        lines: &Lines,
        table: &DeTable<'_>,
        prefix: &str,
    ) -> Result<(), ConfigError> {
        // In the order of the file, so that the first error is the first line with one.
        let mut entries: Vec<_> = table.iter().collect();
        entries.sort_by_key(|(key, _)| key.span().start);
        for (key, value) in entries {
            let path = join(prefix, key.get_ref());
            let line = lines.at(key.span().start);
            let at = Source::File { name: name.to_owned(), line };
            match value.get_ref() {
                DeValue::Table(inner) if self.is_table(&path) => {
                    self.file_table(name, lines, inner, &path)?;
                }
                other => self.set(&path, owned(other), at)?,
            }
        }
        Ok(())
    }

    fn is_table(&self, path: &str) -> bool {
        let prefix = format!("{path}.");
        self.keys.iter().any(|key| key.starts_with(&prefix))
    }

    fn set(&mut self, path: &str, value: Value, at: Source) -> Result<(), ConfigError> {
        let Some(slot) = slot(&mut self.table, path) else {
            return Err(self.unknown(path, at));
        };
        if slot.is_table() {
            let cause = "is a table of keys, not a value".to_owned();
            return Err(ConfigError::BadValue { at, key: path.to_owned(), cause });
        }
        // A list of one may be written as a text.
        let value = match (&*slot, value) {
            (Value::Array(_), Value::String(one)) => from_text(slot, &one).map_err(|cause| {
                ConfigError::BadValue { at: at.clone(), key: path.to_owned(), cause }
            })?,
            (_, value) => value,
        };
        if !slot.same_type(&value) {
            let cause = format!("must be {}, not {}", article(slot), article(&value));
            return Err(ConfigError::BadValue { at, key: path.to_owned(), cause });
        }
        let before = std::mem::replace(slot, value);
        // A check reads the whole configuration, and most lines of a file repeat a default.
        if *slot != before
            && let Err(cause) = self.config()
        {
            // What else is set must not be blamed for it.
            if let Some(slot) = self::slot(&mut self.table, path) {
                *slot = before;
            }
            return Err(ConfigError::BadValue { at, key: path.to_owned(), cause });
        }
        self.sources.insert(path.to_owned(), at);
        Ok(())
    }

    fn unknown(&self, path: &str, at: Source) -> ConfigError {
        let tables = self.keys.iter().filter_map(|key| key.rsplit_once('.')).map(|(t, _)| t);
        let nearest = nearest(path, self.keys.iter().map(String::as_str).chain(tables));
        ConfigError::UnknownKey { at, key: path.to_owned(), nearest }
    }

    /// Sets a key from text, which takes the type that the key has.
    pub(super) fn text(&mut self, path: &str, text: &str, at: Source) -> Result<(), ConfigError> {
        let Some(slot) = slot(&mut self.table, path) else {
            return Err(self.unknown(path, at));
        };
        if text.trim().is_empty()
            && let Some(open) = guards::opened_by(path)
        {
            return Err(self.opened(path, at, open));
        }
        match from_text(slot, text) {
            Ok(value) => self.set(path, value, at),
            Err(cause) => Err(ConfigError::BadValue { at, key: path.to_owned(), cause }),
        }
    }

    /// An empty value takes away what keeps strangers out.
    fn opened(&self, path: &str, at: Source, open: &str) -> ConfigError {
        let taken = match self.sources.get(path) {
            Some(source) => format!("is empty, but {source} sets it"),
            None => "is empty".to_owned(),
        };
        let cause = format!("{taken}: without a value {open}. Give it one, or do not set it here");
        ConfigError::BadValue { at, key: path.to_owned(), cause }
    }

    fn jvm_environment(&mut self, environment: &[(String, String)]) -> Result<(), ConfigError> {
        for Setting { at, name, text } in spring::settings(environment)? {
            self.jvm(at, &name, &text)?;
        }
        self.unprotected_is_open()?;
        self.certificates_enable_tls()
    }

    /// To 8.8 and later a method of authentication means nothing where the API is unprotected.
    fn unprotected_is_open(&mut self) -> Result<(), ConfigError> {
        const MODE: &str = "authentication.mode";
        match self.unprotected.take() {
            Some(at) if !matches!(self.sources.get(MODE), Some(Source::File { .. })) => {
                self.text(MODE, "none", at)
            }
            _ => Ok(()),
        }
    }

    /// Refuses to open what was closed: a gateway of 8.8 or later asks for a password unless it is told
    /// otherwise, one of beegate does not.
    fn guard_is_decided(&self, config: &Config) -> Result<(), ConfigError> {
        let Some((at, name)) = &self.guarded else { return Ok(()) };
        let decided = self.sources.contains_key("authentication.mode");
        if decided || config.authentication.mode != AuthenticationMode::None {
            return Ok(());
        }
        let cause = "is of a gateway that lets in nobody without a password or token; say whom this \
                     one lets in with `authentication.mode` (`none`: everybody)";
        Err(ConfigError::BadValue { at: at.clone(), key: name.clone(), cause: cause.to_owned() })
    }

    /// Applies one of the JVM gateway's options.
    pub(super) fn jvm(&mut self, at: Source, name: &str, text: &str) -> Result<(), ConfigError> {
        if newer_names::is_of_guarded_gateway(name) && env_names::jvm(name).is_some() {
            self.guarded.get_or_insert_with(|| (at.clone(), name.to_owned()));
        }
        match env_names::jvm(name) {
            None if env_names::looks_like_ours(name, text) => {
                let near = env_names::nearest_key(name).map(str::to_owned);
                let near = did_you_mean(&near);
                self.warnings.push(format!("{name} is no option of the gateway; ignored{near}"));
            }
            None => {}
            // Spring names files so, too.
            Some(JvmName::Key(key)) if key.ends_with("_file") => {
                let text = text.trim();
                self.text(key, text.strip_prefix("file:").unwrap_or(text), at)?;
            }
            Some(JvmName::Key(key)) => self.text(key, text, at)?,
            Some(JvmName::Item(key)) => self.item(key, text, at)?,
            Some(JvmName::Refused { unless, .. })
                if unless.iter().any(|ok| ok.eq_ignore_ascii_case(text.trim())) => {}
            Some(JvmName::Refused { why, .. }) => {
                let cause = format!("= `{text}` cannot be honoured: {why}");
                return Err(ConfigError::BadValue { at, key: name.to_owned(), cause });
            }
            Some(JvmName::Extension { why }) => {
                self.extension.get_or_insert((at, name.to_owned(), why));
            }
            // An empty variable does not take back what a file asks for.
            Some(JvmName::Profiles) if text.trim().is_empty() => {}
            Some(JvmName::Unprotected) => {
                let open =
                    matches!(text.trim().to_ascii_lowercase().as_str(), "true" | "on" | "yes");
                self.unprotected = open.then_some(at);
            }
            Some(JvmName::Profiles) => {
                self.profiles = Some((at, name.to_owned(), text.to_owned()));
            }
            Some(JvmName::Files) if at == Source::Environment(name.to_owned()) => {}
            Some(JvmName::Files) => {
                let cause = "must be an environment variable of its own".to_owned();
                return Err(ConfigError::BadValue { at, key: name.to_owned(), cause });
            }
            Some(JvmName::Ignored { why }) => {
                self.warnings.push(format!("{name} has no effect: {why}"));
            }
        }
        Ok(())
    }

    /// To Spring, whoever names a certificate (`server.ssl.certificate`) wants TLS, unless
    /// `server.ssl.enabled` says otherwise.
    pub(super) fn certificates_enable_tls(&mut self) -> Result<(), ConfigError> {
        for table in ["rest.tls", "monitoring.tls"] {
            let source = self.sources.get(&format!("{table}.certificate_chain_file"));
            let enabled = format!("{table}.enabled");
            if let Some(at @ (Source::Environment(_) | Source::Converted(_))) = source
                && !self.sources.contains_key(&enabled)
            {
                let at = at.clone();
                self.set(&enabled, Value::Boolean(true), at)?;
            }
        }
        Ok(())
    }

    /// Refuses Java extensions unless the operator said that it goes without.
    pub(super) fn extensions_are_given_up(&mut self, config: &Config) -> Result<(), ConfigError> {
        let Some((at, name, why)) = self.extension.take() else { return Ok(()) };
        if config.extensions.ignore_java {
            self.warnings.push(format!("{name} has no effect: {why}"));
            return Ok(());
        }
        let cause = format!(
            "cannot be honoured: {why}, and one may be what keeps strangers out; with \
             `extensions.ignore_java` = true beegate starts without"
        );
        Err(ConfigError::BadValue { at, key: name, cause })
    }

    /// Refuses Spring profiles that demand an authentication which is not configured: without it
    /// everybody could call.
    pub(super) fn profiles_are_honoured(&self, config: &Config) -> Result<(), ConfigError> {
        let Some((at, name, text)) = &self.profiles else { return Ok(()) };
        let has = |profile| text.split(',').any(|one| one.trim() == profile);
        let mode = config.authentication.mode;
        let open = mode == AuthenticationMode::None;
        let cause = if has("auth-basic") && mode != AuthenticationMode::Basic {
            "asks for HTTP basic authentication, but `authentication.mode` is not basic; the users \
             of the JVM gateway are in its database, those of beegate in `authentication.users`"
        } else if has("identity-auth") && open {
            "asks for authentication over REST, but `authentication.mode` is none"
        } else {
            return Ok(());
        };
        let cause = format!("= `{text}` {cause}");
        Err(ConfigError::BadValue { at: at.clone(), key: name.clone(), cause })
    }

    /// Appends one element of a list given as `NAME_0`, `NAME_1`.
    fn item(&mut self, path: &str, text: &str, at: Source) -> Result<(), ConfigError> {
        let mut items = match (self.sources.get(path), slot(&mut self.table, path)) {
            (Some(Source::Environment(_)), Some(Value::Array(items))) => items.clone(),
            _ => Vec::new(),
        };
        items.push(Value::String(text.trim().to_owned()));
        self.set(path, Value::Array(items), at)
    }

    fn beegate_environment(&mut self, environment: &[(String, String)]) -> Result<(), ConfigError> {
        for (name, text) in env_names::sorted(environment) {
            let Some(rest) = name.strip_prefix("BEEGATE_") else { continue };
            let wanted = |key: &&String| key.replace('.', "_").eq_ignore_ascii_case(rest);
            let Some(key) = self.keys.iter().find(wanted).cloned() else {
                self.warnings.push(format!("{name} names no configuration key; it has no effect"));
                continue;
            };
            // Kubernetes sets <SERVICE>_PORT=tcp://… for a service that happens to be named so.
            if text.starts_with("tcp://") || text.starts_with("udp://") {
                self.warnings.push(format!("{name} is a Kubernetes service link; ignored"));
                continue;
            }
            self.text(&key, text, Source::Environment(name.to_owned()))?;
        }
        Ok(())
    }
}

fn join(prefix: &str, key: &str) -> String {
    if prefix.is_empty() { key.to_owned() } else { format!("{prefix}.{key}") }
}

fn leaves(table: &Table, prefix: &str, keys: &mut Vec<String>) {
    for (key, value) in table {
        let path = join(prefix, key);
        match value {
            Value::Table(inner) => leaves(inner, &path, keys),
            _ => keys.push(path),
        }
    }
}

/// The place of a key.
pub(super) fn slot<'t>(table: &'t mut Table, path: &str) -> Option<&'t mut Value> {
    let (head, rest) = path.split_once('.').map_or((path, None), |(h, r)| (h, Some(r)));
    match (table.get_mut(head)?, rest) {
        (value, None) => Some(value),
        (Value::Table(inner), Some(rest)) => slot(inner, rest),
        _ => None,
    }
}

/// Where the lines of a text end.
struct Lines(Vec<usize>);

impl Lines {
    fn of(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(at, _)| at).collect())
    }

    /// The number of the line with this byte.
    fn at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }
}

fn article(value: &Value) -> &'static str {
    match value {
        Value::String(_) => "a string",
        Value::Integer(_) => "an integer",
        Value::Float(_) => "a float",
        Value::Boolean(_) => "true or false",
        Value::Datetime(_) => "a date",
        Value::Array(_) => "a list",
        Value::Table(_) => "a table",
    }
}

fn owned(value: &DeValue<'_>) -> Value {
    match value {
        DeValue::String(text) => Value::String(text.to_string()),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map_or_else(|_| Value::String(number.as_str().to_owned()), Value::Integer),
        DeValue::Float(number) => {
            number.as_str().parse().map_or_else(|_| Value::Float(f64::NAN), Value::Float)
        }
        DeValue::Boolean(flag) => Value::Boolean(*flag),
        DeValue::Datetime(date) => Value::Datetime(*date),
        DeValue::Array(items) => {
            Value::Array(items.iter().map(|item| owned(item.get_ref())).collect())
        }
        DeValue::Table(table) => Value::Table(
            table.iter().map(|(k, v)| (k.get_ref().to_string(), owned(v.get_ref()))).collect(),
        ),
    }
}

/// `[fd00::1]:26502` is an address, not a list.
fn begins_with_ipv6(text: &str) -> bool {
    let inside = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    inside.is_some_and(|(inside, _)| inside.parse::<std::net::Ipv6Addr>().is_ok())
}

fn from_text(current: &Value, text: &str) -> Result<Value, String> {
    let text = text.trim();
    match current {
        Value::Integer(_) => text
            .parse()
            .map(Value::Integer)
            .map_err(|_| format!("must be an integer, not `{text}`")),
        Value::Float(_) => match text.parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(Value::Float(number)),
            _ => Err(format!("must be a number, not `{text}`")),
        },
        Value::Boolean(_) => match text.to_ascii_lowercase().as_str() {
            "true" | "on" | "yes" | "1" => Ok(Value::Boolean(true)),
            "false" | "off" | "no" | "0" => Ok(Value::Boolean(false)),
            _ => Err(format!("must be true or false, not `{text}`")),
        },
        // As it would stand in the file.
        Value::Array(_) if text.starts_with('[') && !begins_with_ipv6(text) => {
            let mut table: toml::Table = toml::from_str(&format!("list = {text}"))
                .map_err(|_| format!("must be a list, not `{text}`"))?;
            Ok(table.remove("list").unwrap_or_else(|| Value::Array(Vec::new())))
        }
        Value::Array(_) => Ok(Value::Array(
            text.split(',')
                .map(str::trim)
                .filter(|item| !item.is_empty())
                .map(|item| Value::String(item.to_owned()))
                .collect(),
        )),
        _ => Ok(Value::String(text.to_owned())),
    }
}

#[cfg(test)]
mod jvm_tests;
#[cfg(test)]
mod tests;
