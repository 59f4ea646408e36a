//! Keeps an ephemeral broker away from the user's files and servers.

use super::merge::{Merge, slot};
use crate::error::{ConfigError, Source};

/// The keys that name something which a broker writes to. Some have a setting that depends on them,
/// with the value that it gets instead. Seeds, certificates and identity providers are only read.
const LASTING: [(&str, Option<(&str, &str)>); 8] = [
    ("access_log.file", Some(("access_log.enabled", "false"))),
    ("audit_log.file", Some(("audit_log.enabled", "false"))),
    ("broker.contact_points", Some(("broker.cluster_size", "1"))),
    ("broker.data", None),
    ("broker.export_to", None),
    ("documents.directory", Some(("documents.store", "auto"))),
    ("rest.reads_from", Some(("rest.forward_paths", ""))),
    ("tracing.otlp_endpoint", None),
];

impl Merge {
    /// Clears those keys, with a warning for each that had a value.
    pub(super) fn clear_lasting(&mut self) -> Result<(), ConfigError> {
        for (key, dependent) in LASTING {
            let before = slot(&mut self.table, key).cloned();
            self.text(key, "", Source::Preset)?;
            if slot(&mut self.table, key).cloned() == before {
                continue;
            }
            self.warnings.push(format!("an ephemeral broker ignores the configured `{key}`"));
            if let Some((key, text)) = dependent {
                self.text(key, text, Source::Preset)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Layers, Preset};

    const FILE: &str = r#"
        access_log = { enabled = true, file = "access.log" }
        audit_log = { enabled = true, file = "audit.log" }
        broker = { data = "d", export_to = ["file:e"], cluster_size = 2, contact_points = ["a:1"] }
        documents = { store = "file", directory = "kept" }
        rest = { reads_from = ["http://cluster"], forward_paths = ["/operate"] }
        tracing = { otlp_endpoint = "http://collector" }
    "#;

    #[test]
    fn only_the_command_line_names_something_lasting() {
        let mut layers = Layers {
            file: Some(("own.toml".to_owned(), FILE.to_owned())),
            preset: Preset { is_ephemeral: true, ..Preset::default() },
            ..Layers::default()
        };
        let loaded = layers.load().unwrap();
        assert_eq!((loaded.config, loaded.warnings.len()), (Config::defaults(), 8));
        layers.command_line = vec![("broker.export_to".to_owned(), "file:mine".to_owned())];
        assert_eq!(layers.load().unwrap().config.broker.export_to, ["file:mine".into()]);
    }
}
