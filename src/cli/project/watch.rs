//! Notices changes of files, and deploys models whenever they change.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use super::models::{self, Model, ModelError};
use super::references::are_bound;
use crate::output::warn;

/// How often the files are checked.
pub(crate) const INTERVAL: Duration = Duration::from_millis(500);

/// Why a deployment failed.
#[derive(Debug)]
pub enum DeployError {
    /// The broker found errors in the files.
    Rejected(String),
    /// The same files may succeed later.
    Unavailable(String),
}

/// The files' modification times and sizes.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Stamps(BTreeMap<PathBuf, (Option<SystemTime>, u64)>);

impl Stamps {
    /// Takes what [`models::find`] returned.
    pub(crate) fn of(files: &[(PathBuf, String)]) -> Self {
        let stamps = files.iter().filter_map(|(path, _)| {
            let metadata = path.metadata().ok()?;
            Some((path.clone(), (metadata.modified().ok(), metadata.len())))
        });
        Self(stamps.collect())
    }
}

/// Remembers which files are deployed.
#[derive(Debug)]
pub struct Watcher {
    paths: Vec<PathBuf>,
    handled: Stamps,
    /// Tried again with the next change, which may add what they lack.
    rejected: BTreeSet<PathBuf>,
    /// The error that currently prevents deployments. It is printed once.
    obstacle: Option<String>,
}

impl Watcher {
    /// Watches files and folders. Folders may be empty.
    ///
    /// # Errors
    /// One cannot be read.
    pub fn new(paths: &[PathBuf]) -> Result<Self, ModelError> {
        models::find(paths)?;
        models::report_skipped(paths);
        let (handled, rejected) = Default::default();
        Ok(Self { paths: paths.to_vec(), handled, rejected, obstacle: None })
    }

    /// Calls [`Self::poll`] until the future is dropped.
    pub async fn run(mut self, deploy: impl AsyncFn(&[Model]) -> Result<(), DeployError>) {
        loop {
            self.poll(&deploy).await;
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Deploys the files that are new or changed, and prints errors.
    pub async fn poll(&mut self, deploy: &impl AsyncFn(&[Model]) -> Result<(), DeployError>) {
        let obstacle = self.deploy_changes(deploy).await.err();
        if let Some(error) = obstacle.as_ref().filter(|_| obstacle != self.obstacle) {
            warn(format!("{error}; retrying"));
        }
        self.obstacle = obstacle;
    }

    async fn deploy_changes(
        &mut self,
        deploy: &impl AsyncFn(&[Model]) -> Result<(), DeployError>,
    ) -> Result<(), String> {
        // Editors replace a file by deleting it first.
        let present: Vec<_> = self.paths.iter().filter(|path| path.exists()).cloned().collect();
        let found = models::find(&present).map_err(|error| error.to_string())?;
        let stamps = Stamps::of(&found);
        if stamps == self.handled {
            return Ok(());
        }
        let all: Result<Vec<Model>, _> = found.into_iter().map(Model::read).collect();
        let all = all.map_err(|error| error.to_string())?;
        let is_due = |model: &&Model| {
            let path = &model.path;
            self.rejected.contains(path) || self.handled.0.get(path) != stamps.0.get(path)
        };
        let mut batch: Vec<Model> = all.iter().filter(is_due).cloned().collect();
        if are_bound(&batch, &all) {
            batch = all;
        }
        let mut rejected = BTreeSet::new();
        while !batch.is_empty() {
            let reason = match deploy(&batch).await {
                Ok(()) => break,
                Err(DeployError::Unavailable(error)) => return Err(error),
                Err(DeployError::Rejected(reason)) => reason,
            };
            warn(models::locate(&reason, &batch));
            // A broken file must not hold back the others.
            let names_none = !batch.iter().any(|model| model.is_named_in(&reason));
            let broken = batch.extract_if(.., |model| names_none || model.is_named_in(&reason));
            rejected.extend(broken.map(|model| model.path));
        }
        (self.handled, self.rejected) = (stamps, rejected);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    const BOUND: &str = r#"<definitions><process isExecutable="true">
        <formDefinition formId="a" bindingType="deployment"/></process></definitions>"#;

    /// Writes files and polls. Returns the names in each accepted deployment. The broker rejects
    /// files that say `broken`, and files that are [`BOUND`] unless `a.form` comes with them.
    async fn after(watcher: &mut Watcher, files: &[(&str, &str)], up: bool) -> Vec<String> {
        for (name, content) in files {
            std::fs::write(watcher.paths[0].join(name), content).expect("written");
        }
        let accepted = RefCell::new(Vec::new());
        let deploy = async |models: &[Model]| {
            let names: Vec<&str> = models.iter().map(|model| model.name.as_str()).collect();
            let saying = |word: &str| models.iter().find(|model| model.content == word);
            if !up {
                return Err(DeployError::Unavailable("down".to_owned()));
            }
            if let Some(model) = saying("broken") {
                return Err(DeployError::Rejected(format!("'{}': invalid", model.name)));
            }
            if let Some(model) = saying(BOUND).filter(|_| !names.contains(&"a.form")) {
                let reason = format!("'{}': no form in current deployment", model.name);
                return Err(DeployError::Rejected(reason));
            }
            accepted.borrow_mut().push(names.join(" "));
            Ok(())
        };
        watcher.poll(&deploy).await;
        accepted.take()
    }

    #[tokio::test]
    async fn only_changes_are_deployed_and_none_is_lost() {
        let folder = tempfile::tempdir().expect("a folder");
        let watcher = &mut Watcher::new(&[folder.path().to_owned()]).expect("readable");
        let files = [("a.form", "1"), ("b.bpmn", "broken"), ("c.bpmn", "1")];
        assert_eq!(after(watcher, &files, true).await, ["a.form c.bpmn"]);
        assert!(after(watcher, &[], true).await.is_empty());
        assert_eq!(after(watcher, &[("b.bpmn", "1")], true).await, ["b.bpmn"]);
        assert!(after(watcher, &[("c.bpmn", "22")], false).await.is_empty());
        assert_eq!(after(watcher, &[], true).await, ["c.bpmn"]);
        assert_eq!(after(watcher, &[("c.bpmn", BOUND)], true).await, ["a.form b.bpmn c.bpmn"]);
        let form = [("a.form", r#"{"id": "a"}"#)];
        assert_eq!(after(watcher, &form, true).await, ["a.form b.bpmn c.bpmn"]);
        assert_eq!(after(watcher, &[("b.bpmn", "22")], true).await, ["b.bpmn"]);
    }

    #[tokio::test]
    async fn a_rejected_file_is_deployed_once_its_dependency_appears() {
        let folder = tempfile::tempdir().expect("a folder");
        let watcher = &mut Watcher::new(&[folder.path().to_owned()]).expect("readable");
        assert!(after(watcher, &[("b.bpmn", BOUND)], true).await.is_empty());
        assert_eq!(after(watcher, &[("a.form", "1")], true).await, ["a.form b.bpmn"]);
    }
}
