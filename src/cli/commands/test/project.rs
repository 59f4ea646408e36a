//! Finds a project's models and test cases.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::cases::CaseFile;
use super::exclusions::Exclusions;
use super::failure::listed;
use crate::error::CallError;
use crate::output::{printable, warn};
use crate::project::models::{self, Ignored, Model, resolved};
use crate::project::watch::Stamps;
use crate::project::{is_declared, root_of};
use beegate_operations::outline::Outline;

/// The kind and the id of a definition, as in an [`Outline`].
pub(super) type Id = (&'static str, String);

/// The files of a project.
#[derive(Debug, Default)]
pub(super) struct Project {
    pub(super) models: Vec<ModelFile>,
    pub(super) files: Vec<CaseFile>,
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
    /// Its project.
    root: Option<PathBuf>,
    /// Whether the named paths have models, but not this one. It is deployed only if it is needed.
    pub(super) is_outside: bool,
    pub(super) is_excluded: bool,
}

impl ModelFile {
    /// Its ids, without that of its requirements, which files from one template share.
    fn own_ids(&self) -> impl Iterator<Item = &Id> {
        self.outline.ids.iter().filter(|id| id.0 != "decision requirements")
    }

    /// Whether they differ in more than their formatting.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        let [own, others] =
            [self, other].map(|file| file.model.content.iter().filter(|byte| **byte != b'\r'));
        own.ne(others) && !self.outline.is_same_as(&other.outline.text)
    }

    /// For two files with one id: whether they are in one project, and no version tag separates them.
    /// A file in the named paths wins over one outside them, so it has no conflict with that.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let is_damaged = self.outline.ids.is_empty() || other.outline.ids.is_empty();
        self.root == other.root
            && (self.is_outside || !other.is_outside)
            && !(self.is_excluded || other.is_excluded)
            && (is_damaged || self.outline.version_tags == other.outline.version_tags)
            && self.differs_from(other)
    }
}

impl Project {
    /// Reads the cases and models in `paths`, and the other models of their projects.
    pub(super) fn read(paths: &[PathBuf], excluded: &Exclusions) -> Result<Self, CallError> {
        let mut project = Self { searched: paths.to_vec(), ..Self::default() };
        // This also has the named files, whatever their endings.
        let found = models::find_sources(paths, is_json, Ignored::ByProject)?;
        for file in found.into_iter().filter(|file| !models::has_model_ending(&file.0)) {
            let is_named = is_json(&file.0) && paths.contains(&file.0);
            let Model { path, content, .. } = read(file)?;
            let file = CaseFile::parse(path, &content, is_named);
            project
                .files
                .extend(file.filter(|file| file.cases.is_ok() || !excluded.contains(&file.path)));
        }
        project.report_ignored_cases(paths, excluded);
        project.add_models(excluded, |_| true)?;
        let named = project.models.len();
        project.add_surroundings(paths, excluded);
        project.models[..named].iter().for_each(|file| project.report_overruled(file));
        // A conflict among the others fails only the cases that need them.
        let conflict =
            project.models[..named].iter().find_map(|file| project.conflicts(file).next());
        conflict.map_or(Ok(project), |conflict| Err(CallError::Failed(conflict)))
    }

    /// Names the files of cases that `.gitignore` hides, except a build's copies of those that run.
    fn report_ignored_cases(&self, paths: &[PathBuf], excluded: &Exclusions) {
        let found = BTreeSet::from_iter(self.files.iter().filter_map(|file| file.path.file_name()));
        // What is ignored need not be readable.
        for entry in paths.iter().flat_map(|root| models::walker(root).build().flatten()) {
            let path = entry.path().strip_prefix(".").unwrap_or(entry.path());
            if is_json(path)
                && !found.contains(entry.file_name())
                && !excluded.contains(path)
                && let Ok(content) = std::fs::read(path)
                && CaseFile::parse(path.to_owned(), &content, false).is_some()
            {
                let file = printable(&path.display().to_string());
                warn(format!("{file} is skipped, because .gitignore lists it; name it to run it"));
            }
        }
    }

    /// Names the files outside the paths that lose an id to this one, which may be a stale copy.
    fn report_overruled(&self, file: &ModelFile) {
        let mut reported = BTreeSet::new();
        for id @ (kind, name) in file.own_ids().filter(|_| !file.is_excluded) {
            for other in self.claimants(id).into_iter().filter(|it| it.is_outside) {
                if !other.is_excluded
                    && file.differs_from(other)
                    && reported.insert(&other.location)
                {
                    let [file, other] = [file, other].map(|file| file.model.file());
                    let note = format!("note: for the {kind} `{name}`, {file} wins over {other}");
                    warn(printable(&note));
                }
            }
        }
    }

    /// Adds the rest of the paths' projects, without the projects inside them.
    fn add_surroundings(&mut self, paths: &[PathBuf], excluded: &Exclusions) {
        let here = resolved(".".as_ref());
        let mut roots = BTreeSet::from_iter(paths.iter().filter_map(|path| root_of(path)));
        if roots.is_empty() && self.models.is_empty() {
            roots.insert(here.clone());
        }
        for root in roots.iter().filter(|root| !paths.iter().any(|path| resolved(path) == **root)) {
            self.searched.push(if *root == here { ".".into() } else { root.clone() });
        }
        let is_wanted = |root: &Path| roots.contains(root) || !is_declared(root);
        // What the command line does not name need not be readable.
        if self.searched.len() > paths.len()
            && let Err(error) = self.add_models(excluded, is_wanted)
        {
            warn(format!("cannot read the rest of the project: {error}"));
        }
    }

    /// The files that decide the release.
    pub(super) fn own_files(&self) -> impl Iterator<Item = &Path> {
        let cases = self.files.iter().map(|file| file.path.as_path());
        let models = self.models.iter().filter(|file| !file.is_outside && !file.is_excluded);
        models.map(|file| file.model.path.as_path()).chain(cases)
    }

    /// The files that define an id.
    pub(super) fn defining(&self, id: &Id) -> impl Iterator<Item = &ModelFile> + use<'_> {
        self.definitions.get(id).into_iter().flatten().map(|index| &self.models[*index])
    }

    /// Whether a file only repeats a model of its project that was found before it.
    pub(super) fn is_repetition(&self, file: &ModelFile) -> bool {
        let Some(id) = file.outline.ids.first() else { return false };
        let mut earlier = self.defining(id).take_while(|other| other.location != file.location);
        earlier
            .any(|other| other.root == file.root && !other.is_excluded && !other.differs_from(file))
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
        file.own_ids().flat_map(move |id| {
            let others = self.claimants(id).into_iter().filter(|other| file.conflicts_with(other));
            others.map(move |other| conflict_notice(id, [file, other]))
        })
    }

    /// The searched paths, for a message.
    pub(super) fn places(&self) -> String {
        listed(self.searched.iter().map(|path| resolved(path).display().to_string()), "")
    }

    /// Adds the models in the searched paths that are new, and in a wanted project or in none.
    fn add_models(
        &mut self,
        excluded: &Exclusions,
        is_wanted: impl Fn(&Path) -> bool,
    ) -> Result<(), CallError> {
        let known = BTreeSet::from_iter(self.models.iter().map(|file| file.location.clone()));
        let with_cases = BTreeSet::from_iter(self.files.iter().map(|file| resolved(&file.path)));
        // One search of all paths gives each file a resource name of its own.
        for file in
            models::find_sources(&self.searched, models::has_model_ending, Ignored::ByAnybody)?
        {
            let location = resolved(&file.0);
            if is_json(&file.0) || known.contains(&location) || with_cases.contains(&location) {
                continue;
            }
            let root = root_of(&file.0);
            if !root.as_deref().is_none_or(&is_wanted) {
                continue;
            }
            let model = read(file)?;
            let outline = model.outline();
            let is_excluded = excluded.contains(&model.path);
            if outline.ids.is_empty() {
                self.damaged.push(self.models.len());
            }
            for id in &outline.ids {
                self.definitions.entry(id.clone()).or_default().push(self.models.len());
            }
            let is_outside = !known.is_empty();
            self.models.push(ModelFile { model, outline, location, root, is_outside, is_excluded });
        }
        Ok(())
    }
}

/// Says that two files compete for an id.
pub(super) fn conflict_notice((kind, id): &Id, files: [&ModelFile; 2]) -> String {
    let mut names = files.map(|file| file.model.file());
    names.sort();
    format!(
        "{} differ, and both have the {kind} `{id}`; remove or --exclude one, or make their \
         folders separate projects with a config.toml in each",
        names.join(" and ")
    )
}

/// The definition that a field of a step names.
pub(super) fn definition((field, name): (&'static str, String)) -> Option<Id> {
    Some((field.strip_suffix("DefinitionId")?, name))
}

/// Changes when a file is added, changed or removed.
pub(super) fn stamps(paths: &[PathBuf]) -> Stamps {
    let is_source = |path: &Path| is_json(path) || models::has_model_ending(path);
    let files = models::find_sources(paths, is_source, Ignored::ByProject);
    // The next run reports what cannot be read.
    Stamps::of(&files.unwrap_or_default())
}

fn read((path, name): (PathBuf, String)) -> Result<Model, CallError> {
    Ok(Model::read((path.strip_prefix(".").unwrap_or(&path).to_owned(), name))?)
}

fn is_json(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
}
