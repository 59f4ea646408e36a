//! Finds a project's models and test cases.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ignore::DirEntry;
use ignore::gitignore::Gitignore;

use super::cases::{self, CaseFile};
use super::failure::listed;
use crate::error::CallError;
use crate::output::warn;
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
    /// The files that are ignored or build output, and no copies of others.
    pub(super) skipped_cases: Vec<PathBuf>,
    pub(super) skipped_models: Vec<PathBuf>,
    /// Where the models were looked for.
    pub(super) searched: Vec<PathBuf>,
    /// The indexes of the models that define each id.
    pub(super) definitions: BTreeMap<Id, Vec<usize>>,
    /// The indexes of the models whose ids cannot be read.
    damaged: Vec<usize>,
}

#[derive(Debug)]
pub(super) struct ModelFile {
    pub(super) model: Model,
    pub(super) outline: Outline,
    /// Its absolute path, without links.
    pub(super) location: PathBuf,
    /// The nearest root of a project above it.
    pub(super) root: Option<PathBuf>,
    /// Whether it is in the paths of the command line.
    pub(super) is_named: bool,
    /// Whether it was found only while looking around the other models.
    pub(super) is_outside: bool,
    pub(super) is_excluded: bool,
}

/// Why folders are searched for models.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Search {
    Named,
    MissingIds,
    KnownIds,
}

impl ModelFile {
    /// Whether they differ in more than their formatting.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        let [own, others] =
            [self, other].map(|file| file.model.content.iter().filter(|byte| **byte != b'\r'));
        own.ne(others) && !self.outline.is_same_as(&other.outline.text)
    }

    /// For two files with one id: whether one of them is probably a stale copy of the other.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let is_damaged = self.outline.ids.is_empty() || other.outline.ids.is_empty();
        self.root == other.root
            && !(self.is_excluded || other.is_excluded)
            && (is_damaged || self.outline.version_tags == other.outline.version_tags)
            && self.differs_from(other)
    }

    /// Whether it is well-formed, but has nothing executable.
    pub(super) const fn is_sketch(&self) -> bool {
        self.outline.ids.is_empty() && !self.outline.text.is_empty()
    }
}

impl Project {
    /// Reads the files below `paths`. Of the models around them it adds all while a definition is
    /// missing, and always those that compete for an id.
    pub(super) fn read(paths: &[PathBuf], excluded: &Gitignore) -> Result<Self, CallError> {
        let mut project = Self { searched: paths.to_vec(), ..Self::default() };
        // This also has the named files, whatever their endings.
        let found = models::find_sources(paths, is_json)?;
        for file in found.into_iter().filter(|file| !models::has_model_ending(&file.0)) {
            let is_named = is_json(&file.0) && paths.contains(&file.0);
            let Model { path, content, .. } = read(file)?;
            let file = CaseFile::parse(path, &content, is_named);
            project
                .files
                .extend(file.filter(|file| file.cases.is_ok() || !matches(excluded, &file.path)));
        }
        project.add_models(excluded, Search::Named)?;
        for folder in surroundings(paths, project.models.is_empty()) {
            if project.lacks_a_definition() {
                project.searched.push(folder);
                project.add_models(excluded, Search::MissingIds)?;
            }
        }
        project.add_namesakes(paths, excluded);
        project.note_skipped(paths, excluded);
        Ok(project)
    }

    fn add_namesakes(&mut self, paths: &[PathBuf], excluded: &Gitignore) {
        let here = resolved(".".as_ref());
        let searched = self.searched.len();
        for root in paths.iter().filter_map(|path| root_of(&resolved(path))) {
            if !self.searched.iter().any(|path| resolved(path) == root) {
                self.searched.push(if root == here { ".".into() } else { root });
            }
        }
        if self.searched.len() > searched
            && let Err(error) = self.add_models(excluded, Search::KnownIds)
        {
            warn(format!("cannot look for copies of the models: {error}"));
        }
        self.searched.truncate(searched);
    }

    fn note_skipped(&mut self, paths: &[PathBuf], excluded: &Gitignore) {
        let models = self.models.iter().map(|file| &file.model.path);
        let mut by_name = BTreeMap::<_, Vec<&Path>>::new();
        for path in self.files.iter().map(|file| &file.path).chain(models) {
            by_name.entry(path.file_name()).or_default().push(path);
        }
        let is_entered = |entry: &DirEntry| {
            !models::is_skipped(entry.path(), entry.depth()) || may_be_source(entry.path())
        };
        let walks =
            paths.iter().flat_map(|root| models::walker(root).filter_entry(is_entered).build());
        // What is ignored need not be readable.
        for entry in walks.flatten() {
            let path = entry.path().strip_prefix(".").unwrap_or(entry.path());
            let is_known = by_name.get(&path.file_name()).is_some_and(|found| is_copy(path, found));
            if !path.is_file() || is_known || matches(excluded, path) {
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

    /// Whether a file beyond the named paths only repeats a model that was found before it.
    pub(super) fn is_repetition(&self, file: &ModelFile) -> bool {
        let Some(id) = file.outline.ids.first() else { return false };
        let mut earlier = self.defining(id).take_while(|other| other.location != file.location);
        !file.is_named && earlier.any(|other| !other.is_excluded && !other.differs_from(file))
    }

    /// The files that define an id, or would without an error. That must not let an older copy
    /// take their place.
    pub(super) fn claimants(&self, id: &Id) -> Vec<&ModelFile> {
        let mentions = [format!(" id=\"{}\"", id.1), format!(" id='{}'", id.1)];
        let damaged = self.damaged.iter().map(|index| &self.models[*index]);
        let damaged = damaged.filter(|ModelFile { model, .. }| {
            let text = beegate_xml::to_utf8(&model.content);
            model.name == id.1
                || mentions.iter().any(|mention| text.contains(mention))
                || self
                    .defining(id)
                    .any(|file| file.model.path.file_name() == model.path.file_name())
        });
        damaged.chain(self.defining(id)).collect()
    }

    /// A sentence for each file that conflicts with this one.
    pub(super) fn conflicts(&self, file: &ModelFile) -> impl Iterator<Item = String> {
        // Files that were made from one template share the id of their requirements.
        let ids = file.outline.ids.iter().filter(|id| id.0 != "decision requirements");
        ids.flat_map(move |id| {
            let others = self.claimants(id).into_iter().filter(|other| file.conflicts_with(other));
            others.map(move |other| conflict_notice(id, [file, other]))
        })
    }

    /// The searched paths, for a message.
    pub(super) fn places(&self) -> String {
        listed(self.searched.iter().map(|path| resolved(path).display().to_string()), "")
    }

    fn add_models(&mut self, excluded: &Gitignore, search: Search) -> Result<(), CallError> {
        let known = BTreeSet::from_iter(self.models.iter().map(|file| file.location.clone()));
        let with_cases = BTreeSet::from_iter(self.files.iter().map(|file| resolved(&file.path)));
        // One search of all paths gives each file a resource name of its own.
        for file in models::find_sources(&self.searched, models::has_model_ending)? {
            let location = resolved(&file.0);
            if is_json(&file.0) || known.contains(&location) || with_cases.contains(&location) {
                continue;
            }
            let model = read(file)?;
            let outline = model.outline();
            let is_excluded = matches(excluded, &model.path);
            let is_known = outline.ids.iter().any(|id| self.definitions.contains_key(id));
            if outline.ids.is_empty() {
                self.damaged.push(self.models.len());
            } else if search == Search::KnownIds && !is_known {
                continue;
            }
            for id in &outline.ids {
                self.definitions.entry(id.clone()).or_default().push(self.models.len());
            }
            let is_outside = !known.is_empty();
            self.models.push(ModelFile {
                model,
                outline,
                root: root_of(&location),
                location,
                is_named: search == Search::Named,
                is_outside,
                is_excluded,
            });
        }
        Ok(())
    }

    fn lacks_a_definition(&self) -> bool {
        let tested = self.files.iter().flat_map(tested);
        let references = self.models.iter().flat_map(|file| &file.outline.references);
        let mut used = tested.chain(references.map(|to| (to.kind, to.id.clone())));
        self.models.is_empty()
            || used
                .any(|id| !id.1.starts_with('=') && self.defining(&id).all(|file| file.is_excluded))
    }
}

/// Says that two files compete for an id.
pub(super) fn conflict_notice((kind, id): &Id, files: [&ModelFile; 2]) -> String {
    let mut names = files.map(|file| file.model.file());
    names.sort();
    format!(
        "{} differ, and both have the {kind} `{id}`; remove or --exclude one",
        names.join(" and ")
    )
}

/// Says why a file is not used.
pub(super) fn skip_notice(path: &Path) -> String {
    format!("{} is skipped as ignored or as build output; name it, or --exclude it", path.display())
}

/// The definition that a field of a step names.
pub(super) fn definition((field, name): (&'static str, String)) -> Option<Id> {
    Some((field.strip_suffix("DefinitionId")?, name))
}

/// The definitions that the cases of a file name.
pub(super) fn tested(file: &CaseFile) -> impl Iterator<Item = Id> {
    file.cases.iter().flatten().flat_map(|case| cases::names(&case.steps)).filter_map(definition)
}

/// Changes when a file is added, changed or removed.
pub(super) fn stamps(paths: &[PathBuf]) -> Stamps {
    let files = models::find_sources(paths, |path| is_json(path) || models::has_model_ending(path));
    // The next run reports what cannot be read.
    Stamps::of(&files.unwrap_or_default())
}

/// The working directory and the roots of the project, nearest first.
fn surroundings(paths: &[PathBuf], lacks_models: bool) -> Vec<PathBuf> {
    let here = resolved(".".as_ref());
    let start = resolved(&paths[0]);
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

fn root_of(location: &Path) -> Option<PathBuf> {
    location.ancestors().find(|folder| models::is_project_root(folder)).map(Path::to_owned)
}

/// Whether a folder has the name of build output, but not its place.
fn may_be_source(folder: &Path) -> bool {
    (folder.ends_with("target") || folder.ends_with("dist")) && !models::is_at_top(folder)
}

/// Whether a file is one of these namesakes, or a copy. That of a build may be out of date.
fn is_copy(file: &Path, namesakes: &[&Path]) -> bool {
    namesakes.contains(&file)
        || file.ancestors().any(|folder| models::is_output(folder) && !may_be_source(folder))
        || namesakes.iter().any(|other| std::fs::read(other).ok() == std::fs::read(file).ok())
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
