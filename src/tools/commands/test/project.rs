//! Finds a project's models and test cases, and decides how the models are deployed.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::cases::CaseFile;
use crate::error::CallError;
use crate::project::models::{self, Model};
use crate::project::watch::Stamps;
use beegate_operations::outline::Outline;

/// The size at which a deployment is split. A message may have 4 MB.
const DEPLOYMENT_BYTES: usize = 3 << 20;

/// The files of a project.
#[derive(Debug, Default)]
pub(super) struct Project {
    pub(super) models: Vec<ModelFile>,
    pub(super) files: Vec<CaseFile>,
}

#[derive(Debug)]
pub(super) struct ModelFile {
    pub(super) model: Model,
    pub(super) outline: Outline,
}

impl Project {
    /// Reads the files below `paths`.
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self, CallError> {
        let mut project = Self::default();
        for file in find(paths)? {
            let model = Model::read(file)?;
            if is_json(&model.path) {
                let text = beegate_config::decode(&model.content).unwrap_or_default();
                project.files.extend(CaseFile::parse(model.path, &text));
            } else {
                project.models.push(ModelFile { outline: model.outline(), model });
            }
        }
        Ok(project)
    }

    /// The models in order of their distance from a file of cases, nearest first.
    pub(super) fn models_near(&self, file: &Path) -> Vec<&ModelFile> {
        let shared = |model: &ModelFile| {
            let pairs = model.model.path.components().zip(file.components());
            pairs.take_while(|(a, b)| a == b).count()
        };
        let mut models: Vec<&ModelFile> = self.models.iter().collect();
        models.sort_by_cached_key(|model| Reverse(shared(model)));
        models
    }
}

/// Groups models into as few deployments as their ids allow. Of two models with the same id, the
/// first is deployed later, and so becomes the latest version.
pub(super) fn deployments(models: &[&ModelFile]) -> Vec<Vec<Model>> {
    #[derive(Default)]
    struct Deployment<'a> {
        models: Vec<Model>,
        ids: BTreeSet<&'a (&'static str, String)>,
        bytes: usize,
    }
    let mut deployments: Vec<Deployment<'_>> = Vec::new();
    for ModelFile { model, outline } in models {
        let excludes = |deployment: &Deployment<'_>| {
            deployment.bytes + model.content.len() > DEPLOYMENT_BYTES
                || outline.ids.iter().any(|id| deployment.ids.contains(id))
        };
        let index = deployments.iter().rposition(excludes).map_or(0, |last| last + 1);
        if index == deployments.len() {
            deployments.push(Deployment::default());
        }
        let deployment = &mut deployments[index];
        deployment.models.push(model.clone());
        deployment.ids.extend(&outline.ids);
        deployment.bytes += model.content.len();
    }
    deployments.into_iter().rev().map(|deployment| deployment.models).collect()
}

/// Changes when a file is added, changed or removed.
pub(super) fn stamps(paths: &[PathBuf]) -> Stamps {
    // The next run reports what cannot be read.
    Stamps::of(&find(paths).unwrap_or_default())
}

/// The models and JSON files. If `paths` have no models, those of the working directory are added.
fn find(paths: &[PathBuf]) -> Result<Vec<(PathBuf, String)>, CallError> {
    let here = [PathBuf::from(".")];
    let roots = if paths.is_empty() { &here } else { paths };
    let mut files = models::find_by(roots, |path| is_json(path) || models::has_model_ending(path))?;
    if !paths.is_empty() && files.iter().all(|(path, _)| is_json(path)) {
        files.extend(models::find(&here)?);
    }
    for (path, _) in &mut files {
        *path = path.strip_prefix(".").unwrap_or(path).to_owned();
    }
    Ok(files)
}

fn is_json(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_of_two_models_with_one_id_is_deployed_last() {
        let file = |path: &str, id: &str| {
            let xml =
                format!(r#"<definitions><process id="{id}" isExecutable="true"/></definitions>"#);
            let model = Model { path: path.into(), name: path.into(), content: xml.into() };
            ModelFile { outline: model.outline(), model }
        };
        let models = vec![file("a/p.bpmn", "p"), file("b/p.bpmn", "p"), file("c/q.bpmn", "q")];
        let project = Project { models, files: Vec::new() };
        let order = |cases: &str| {
            let names =
                |models: Vec<Model>| Vec::from_iter(models.into_iter().map(|model| model.name));
            Vec::from_iter(deployments(&project.models_near(cases.as_ref())).into_iter().map(names))
        };
        assert_eq!(order("a/test/p.json"), [vec!["b/p.bpmn"], vec!["a/p.bpmn", "c/q.bpmn"]]);
        assert_eq!(order("b/p.json"), [vec!["a/p.bpmn"], vec!["b/p.bpmn", "c/q.bpmn"]]);
    }
}
