//! Keeps the job rules from commands in a file, so that they survive a restart of the only gateway.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::state_file;
use beegate_config::Config;
use beegate_jobs::job_rules::{RuleKind, StoredRules};
use beegate_model::event;

const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Content<T> {
    version: u32,
    rules: T,
    /// The limits on timeouts. Among the other rules, 0.2.0 would read them as pauses.
    #[serde(default, skip_serializing_if = "StoredRules::is_empty")]
    timeouts: StoredRules,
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
    /// Why the last attempt has failed, if it has.
    failure: Mutex<Option<String>>,
}

impl Store {
    pub(super) fn new(folder: &Path, config: &Config) -> Self {
        Self {
            path: state_file::path(folder, config, "job-rules", "json"),
            saving: Mutex::default(),
            revision: AtomicI64::default(),
            failure: Mutex::default(),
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

    pub(super) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Creates the folder and tries it, so that a fault is known before a rule depends on it.
    pub(super) fn prepare(&self) {
        self.record(self.try_folder());
    }

    /// Saves the `current` rules, which come with their revision.
    pub(super) fn save(&self, current: impl FnOnce() -> (i64, StoredRules)) {
        let _saving = self.saving.lock();
        let (revision, stored) = current();
        let is_new = self.revision.swap(revision, Relaxed) != revision;
        let has_failed = self.failure.lock().is_some();
        if stored.is_empty() && !self.path.exists() {
            if has_failed {
                self.prepare();
            }
        } else if is_new || has_failed {
            self.record(self.write(stored));
        }
    }

    fn record(&self, attempt: io::Result<()>) {
        let path = self.path.display();
        let failure = attempt.as_ref().err().map(|error| format!("cannot write {path}: {error}"));
        let is_known = std::mem::replace(&mut *self.failure.lock(), failure.clone()) == failure;
        if !is_known && let Err(error) = attempt {
            event!(Error, "job_rules_not_saved", path, cause = quoted(error));
        }
    }

    fn create_folder(&self) -> io::Result<()> {
        self.path.parent().map_or(Ok(()), fs::create_dir_all)
    }

    fn try_folder(&self) -> io::Result<()> {
        self.create_folder()?;
        // Gateways that pick a free port share the file's name.
        let probe = self.path.with_extension(format!("probe-{}", std::process::id()));
        let written = fs::write(&probe, "probe");
        let removed = fs::remove_file(&probe);
        written.and(removed)
    }

    fn write(&self, mut rules: StoredRules) -> io::Result<()> {
        self.create_folder()?;
        let timeouts = rules.take(RuleKind::Timeouts);
        let content = Content { version: VERSION, rules, timeouts };
        state_file::replace(&self.path, &serde_json::to_vec(&content)?)
    }
}

fn decode(bytes: &[u8]) -> Result<StoredRules, String> {
    let Content::<serde_json::Value> { version, rules, timeouts } =
        serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if version != VERSION {
        return Err(format!("it has version {version}, and this release reads {VERSION}"));
    }
    let mut rules = StoredRules::deserialize(rules).map_err(|error| error.to_string())?;
    rules.append(timeouts);
    Ok(rules)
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
        fs::write(&folder, "in the way").unwrap();
        let store = Store::new(&folder, &Config::defaults());
        let scope = Scope { physical_tenant: "default".into(), job_type: "a".into(), tenant: None };
        let mut rules = JobRules::new(false, Millis(0));
        rules.set(Rule::new(scope, Effect::Pause, Source::Admin), Millis(0)).unwrap();
        let current = || (rules.revision(), rules.to_store());
        store.save(current);
        assert!(store.failure().is_some());
        fs::remove_file(&folder).unwrap();
        store.save(current);
        assert!(store.failure().is_none() && !store.read().unwrap().is_empty());
    }

    #[test]
    fn the_folder_is_created_and_tried_before_there_is_a_rule() {
        let parent = tempfile::tempdir().unwrap();
        let obstacle = parent.path().join("state");
        let folder = obstacle.join("beegate");
        fs::write(&obstacle, "in the way").unwrap();
        let store = Store::new(&folder, &Config::defaults());
        store.prepare();
        assert!(store.failure().is_some_and(|it| it.contains(folder.to_str().unwrap())));
        fs::remove_file(&obstacle).unwrap();
        store.save(|| (0, StoredRules::default()));
        assert_eq!((store.failure(), fs::read_dir(&folder).unwrap().count()), (None, 0));
    }

    #[test]
    fn a_limit_on_timeouts_is_stored_where_0_2_0_does_not_read_it() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::new(folder.path(), &Config::defaults());
        let scope = Scope { physical_tenant: "default".into(), job_type: "a".into(), tenant: None };
        let mut rules = JobRules::new(false, Millis(0));
        let effects = [Effect::Limit(2.0), Effect::Timeouts(3)];
        for effect in effects {
            rules.set(Rule::new(scope.clone(), effect, Source::Admin), Millis(0)).unwrap();
        }
        store.save(|| (1, rules.to_store()));
        let file: serde_json::Value =
            serde_json::from_slice(&fs::read(&store.path).unwrap()).unwrap();
        assert_eq!(file["version"], 1);
        assert_eq!(file["rules"].as_array().unwrap().len(), 1, "{file}");
        let mut restored = JobRules::new(false, Millis(0));
        restored.restore(store.read().unwrap());
        restored.refresh(Millis(0));
        assert_eq!(Vec::from_iter(restored.active().map(|rule| rule.effect)), effects);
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
