//! Keeps the job rules from commands in a file, so that they survive a restart of the only gateway.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::state_file;
use beegate_config::Config;
use beegate_jobs::job_rules::StoredRules;
use beegate_model::event;

const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Content<T> {
    version: u32,
    rules: T,
}

/// The file of the job rules cannot be used. Starting without it would release paused jobs.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the job rules in {}: {cause}. Delete the file to start without them", path.display())]
pub struct UnreadableRules {
    path: PathBuf,
    cause: String,
}

/// The file. Reading and saving block.
#[derive(Debug)]
pub(super) struct Store {
    path: PathBuf,
    /// Held while saving, so that an older state never replaces a newer one.
    saving: Mutex<()>,
    /// The revision of the rules at the last attempt to save them.
    revision: AtomicI64,
    has_failed: AtomicBool,
}

impl Store {
    pub(super) fn new(folder: &Path, config: &Config) -> Self {
        Self {
            path: state_file::path(folder, config, "job-rules", "json"),
            saving: Mutex::default(),
            revision: AtomicI64::default(),
            has_failed: AtomicBool::default(),
        }
    }

    pub(super) fn read(&self) -> Result<StoredRules, UnreadableRules> {
        let content = match fs::read(&self.path) {
            Ok(bytes) => decode(&bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(StoredRules::default()),
            Err(error) => Err(error.to_string()),
        };
        content.map_err(|cause| UnreadableRules { path: self.path.clone(), cause })
    }

    pub(super) fn is_behind(&self, revision: i64) -> bool {
        self.revision.load(Relaxed) != revision
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Relaxed)
    }

    /// Saves the `current` rules, which come with their revision.
    pub(super) fn save(&self, current: impl FnOnce() -> (i64, StoredRules)) {
        let _saving = self.saving.lock();
        let (revision, stored) = current();
        let is_new = self.revision.swap(revision, Relaxed) != revision;
        if (!is_new && !self.has_failed()) || (stored.is_empty() && !self.path.exists()) {
            return;
        }
        let written = self.write(stored);
        self.has_failed.store(written.is_err(), Relaxed);
        if let Err(error) = written {
            event!(Error, "job_rules_not_saved", path = self.path.display(), cause = quoted(error));
        }
    }

    fn write(&self, rules: StoredRules) -> io::Result<()> {
        state_file::replace(&self.path, &serde_json::to_vec(&Content { version: VERSION, rules })?)
    }
}

fn decode(bytes: &[u8]) -> Result<StoredRules, String> {
    let Content::<serde_json::Value> { version, rules } =
        serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if version != VERSION {
        return Err(format!("it has version {version}, and this release reads {VERSION}"));
    }
    serde_json::from_value(rules).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_jobs::job_rules::{Effect, JobRules, Rule, Scope, Source};
    use beegate_model::Millis;

    #[test]
    fn a_failed_save_is_repeated_without_another_change() {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("later");
        let store = Store::new(&folder, &Config::defaults());
        let scope = Scope { physical_tenant: "default".into(), job_type: "a".into(), tenant: None };
        let mut rules = JobRules::new(false, Millis(0));
        rules.set(Rule::new(scope, Effect::Pause, Source::Admin), Millis(0)).unwrap();
        let current = || (rules.revision(), rules.to_store());
        store.save(current);
        assert!(store.has_failed());
        fs::create_dir(&folder).unwrap();
        store.save(current);
        assert!(!store.has_failed() && !store.read().unwrap().is_empty());
    }

    #[test]
    fn version_1_is_read() {
        let file = r#"{"version": 1, "rules": [{"at": 5, "removed": false, "rule": {
            "physical_tenant": "default", "job_type": "pay", "tenant": null, "jobs_per_second": null,
            "concurrent": 4, "breaker": null, "expires_at": 60000, "source": "admin",
            "gateway": null, "set_by": "127.0.0.1", "reason": null}}]}"#;
        let mut rules = JobRules::new(false, Millis(0));
        rules.restore(decode(file.as_bytes()).unwrap());
        rules.refresh(Millis(0));
        let active = Vec::from_iter(rules.active().map(|rule| (rule.effect, rule.expires_at)));
        assert_eq!(active, [(Effect::Concurrency(4), Some(Millis(60_000)))]);
    }
}
