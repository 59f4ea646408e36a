//! Finds a project's models and test cases.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ignore::gitignore::Gitignore;

use super::cases::{self, CaseFile};
use super::failure::listed;
use crate::error::CallError;
use crate::project::models::{self, Model, resolved};
use crate::project::watch::Stamps;
use beegate_operations::outline::Outline;

/// The kind and the id of a definition, as in an [`Outline`].
pub(super) type Id = (&'static str, String);

/// The files of a project.
#[derive(Debug, Default)]
pub(super) struct Project {
    pub(super) models: Vec<ModelFile>,
    pub(super) files: Vec<CaseFile>,
    /// The files that are ignored or build output, and whose name no other file has.
    pub(super) skipped_cases: Vec<PathBuf>,
    pub(super) skipped_models: Vec<PathBuf>,
    /// Where the models were looked for.
    pub(super) searched: Vec<PathBuf>,
    /// The indexes of the models that define each id.
    pub(super) definitions: BTreeMap<Id, Vec<usize>>,
}

#[derive(Debug)]
pub(super) struct ModelFile {
    pub(super) model: Model,
    pub(super) outline: Outline,
    /// Its absolute path, without links.
    pub(super) location: PathBuf,
    /// Whether it is in the paths of the command line.
    pub(super) is_named: bool,
    /// Whether it was found only while looking for a definition that the other models lack.
    pub(super) is_outside: bool,
    pub(super) is_excluded: bool,
}

impl ModelFile {
    /// Whether they differ in more than their line endings.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        let [own, other] =
            [self, other].map(|file| file.model.content.iter().filter(|byte| **byte != b'\r'));
        own.ne(other)
    }
}

impl Project {
    /// Reads the files below `paths`. While a definition is missing, it adds the models around them.
    pub(super) fn read(paths: &[PathBuf], excluded: &Gitignore) -> Result<Self, CallError> {
        let mut project = Self { searched: paths.to_vec(), ..Self::default() };
        for file in
            models::find_sources(paths, is_json)?.into_iter().filter(|file| is_json(&file.0))
        {
            let is_named = paths.contains(&file.0);
            let Model { path, content, .. } = read(file)?;
            let file = CaseFile::parse(path, &content, is_named);
            project
                .files
                .extend(file.filter(|file| file.cases.is_ok() || !matches(excluded, &file.path)));
        }
        project.add_models(excluded, true)?;
        for folder in surroundings(paths, project.models.is_empty()) {
            if project.lacks_a_definition() {
                project.searched.push(folder);
                project.add_models(excluded, false)?;
            }
        }
        project.note_skipped(paths, excluded);
        Ok(project)
    }

    fn note_skipped(&mut self, paths: &[PathBuf], excluded: &Gitignore) {
        let models = self.models.iter().map(|file| &file.model.path);
        let found = self.files.iter().map(|file| &file.path).chain(models);
        let names = BTreeSet::from_iter(found.map(|path| path.file_name()));
        // What is ignored need not be readable.
        for entry in paths.iter().flat_map(|root| models::walker(root).build().flatten()) {
            let path = entry.path().strip_prefix(".").unwrap_or(entry.path());
            if !path.is_file() || names.contains(&path.file_name()) || matches(excluded, path) {
                continue;
            }
            let has_cases =
                |content: Vec<u8>| CaseFile::parse(path.into(), &content, false).is_some();
            if models::has_model_ending(path) {
                self.skipped_models.push(path.into());
            } else if is_json(path) && std::fs::read(path).is_ok_and(has_cases) {
                self.skipped_cases.push(path.into());
            }
        }
    }

    /// The files that define an id.
    pub(super) fn defining(&self, id: &Id) -> impl Iterator<Item = &ModelFile> + use<'_> {
        self.definitions.get(id).into_iter().flatten().map(|index| &self.models[*index])
    }

    /// The searched paths, for a message.
    pub(super) fn places(&self) -> String {
        listed(self.searched.iter().map(|path| resolved(path).display().to_string()), "")
    }

    fn add_models(&mut self, excluded: &Gitignore, is_named: bool) -> Result<(), CallError> {
        let known = BTreeSet::from_iter(self.models.iter().map(|file| file.location.clone()));
        // One search of all paths gives each file a resource name of its own.
        for file in models::find_sources(&self.searched, models::has_model_ending)? {
            let location = resolved(&file.0);
            if is_json(&file.0) || known.contains(&location) {
                continue;
            }
            let model = read(file)?;
            let (outline, is_excluded) = (model.outline(), matches(excluded, &model.path));
            for id in &outline.ids {
                self.definitions.entry(id.clone()).or_default().push(self.models.len());
            }
            let is_outside = !known.is_empty();
            self.models.push(ModelFile {
                model,
                outline,
                location,
                is_named,
                is_outside,
                is_excluded,
            });
        }
        Ok(())
    }

    fn lacks_a_definition(&self) -> bool {
        let cases = self.files.iter().flat_map(|file| file.cases.iter().flatten());
        let tested = cases.flat_map(|case| cases::names(&case.steps)).filter_map(definition);
        let references = self.models.iter().flat_map(|file| &file.outline.references);
        let mut used = tested.chain(references.map(|to| (to.kind, to.id.clone())));
        self.models.is_empty()
            || used.any(|id| !id.1.starts_with('=') && !self.definitions.contains_key(&id))
    }
}

/// Says why a file is not used.
pub(super) fn skip_notice(path: &Path) -> String {
    format!("{} is skipped as ignored or as build output; name it, or --exclude it", path.display())
}

/// The definition that a field of a step names.
pub(super) fn definition((field, name): (&'static str, String)) -> Option<Id> {
    Some((field.strip_suffix("DefinitionId")?, name))
}

/// Changes when a file is added, changed or removed.
pub(super) fn stamps(paths: &[PathBuf]) -> Stamps {
    let files = models::find_sources(paths, |path| is_json(path) || models::has_model_ending(path));
    // The next run reports what cannot be read.
    Stamps::of(&files.unwrap_or_default())
}

/// The working directory and the roots of the project, nearest first.
fn surroundings(paths: &[PathBuf], lacks_models: bool) -> Vec<PathBuf> {
    let (here, start) = (resolved(".".as_ref()), resolved(&paths[0]));
    let repository = start.ancestors().find(|folder| folder.join(".git").exists());
    let mut roots = Vec::from_iter(start.ancestors().skip(1).map(Path::to_owned));
    roots.retain(|folder| {
        repository.is_none_or(|repository| folder.starts_with(repository))
            && models::is_project_root(folder)
    });
    // Within a project, a folder beside the cases gains nothing from being the working directory.
    let is_elsewhere = !roots.iter().any(|root| here.starts_with(root));
    if start != here && (start.starts_with(&here) || (lacks_models && is_elsewhere)) {
        roots.retain(|root| !root.starts_with(&here));
        roots.insert(0, ".".into());
    }
    roots
}

fn read((path, name): (PathBuf, String)) -> Result<Model, CallError> {
    Ok(Model::read((path.strip_prefix(".").unwrap_or(&path).to_owned(), name))?)
}

fn matches(patterns: &Gitignore, file: &Path) -> bool {
    file.ancestors().any(|path| patterns.matched(path, path != file).is_ignore())
}

fn is_json(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
}
