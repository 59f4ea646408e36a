//! `--print-config`: the effective values, each with its source and its variable.

use std::fmt::Write;

use toml::{Table, Value};

use crate::config::Config;
use crate::error::Source;
use crate::jvm::names;
use crate::reload;
use crate::secret::masked;
use crate::sources::merge::join;
use crate::sources::resolve::Loaded;

impl Loaded {
    /// The effective configuration as TOML. A comment on each key names its source and its
    /// environment variable.
    pub fn to_commented_toml(&self) -> String {
        let mut table = reload::table(&self.config);
        let settings = &self.config.authentication;
        // In a file, `none` would accept everybody without the conditions of this one.
        let has_conditions = settings.implied().is_some() || settings.has_old_none;
        if has_conditions && !settings.mode.is_enforced() {
            table["authentication"]["mode"] = "".into();
        }
        let mut out = String::new();
        self.table(&table, "", &mut out);
        out
    }

    fn table(&self, table: &Table, prefix: &str, out: &mut String) {
        for (key, value) in table.iter().filter(|(_, value)| !value.is_table()) {
            let path = join(prefix, key);
            let source = self.sources.get(&path).unwrap_or(&Source::Default);
            let variable = Config::variable(&path);
            // Writing to a String cannot fail.
            let value = masked(&path, value);
            let _ = writeln!(out, "{key} = {value} # {source}; {variable}");
        }
        for (key, value) in table {
            if let Value::Table(inner) = value {
                let path = join(prefix, key);
                let _ = writeln!(out, "\n[{path}]");
                self.table(inner, &path, out);
            }
        }
    }
}

impl Config {
    /// The environment variable that sets a key.
    pub fn variable(key: &str) -> String {
        format!("BEEGATE_{}", key.replace('.', "_").to_ascii_uppercase())
    }

    /// The JVM gateway's names for a key, if any, in lower case and without separators.
    pub fn jvm_variables(key: &str) -> impl Iterator<Item = &'static str> {
        names::jvm_names_of(key)
    }
}

#[cfg(test)]
mod tests {
    use crate::Layers;

    #[test]
    fn passwords_in_urls_are_masked() {
        let pair = ("tracing.otlp_endpoint", "http://me:S3CRET@host:4318/a");
        let command_line = vec![(pair.0.to_owned(), pair.1.to_owned())];
        let loaded = Layers { command_line, ..Layers::default() }.load().expect("valid");
        let printed = loaded.to_commented_toml();
        assert!(printed.contains("\"http://******@host:4318/a\""), "{printed}");
        assert!(!printed.contains("S3CRET"));
    }
}
