//! Model files: finding them in folders, and relating a broker's responses to them. `deploy`,
//! `check`, `run`, `--watch` and `--seed` all take the same files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use bytes::Bytes;
use ignore::{DirEntry, WalkBuilder};
use serde::Serialize;

use crate::output::{printable, warn};
use beegate_operations::outline::Outline;

/// The endings by which brokers recognize a resource. They accept them in lower case only.
const ENDINGS: [&str; 5] = [".bpmn", ".bpmn20.xml", ".dmn", ".form", ".rpa"];
/// Brokers also read a process from a file with this ending. Folders have too many other such files.
const XML: &str = ".xml";
/// Folders of build tools, which hold copies of the project's models or those of other projects.
const GENERATED: [&str; 2] = ["node_modules", "target"];

/// Why there are no models.
#[derive(Debug, thiserror::Error)]
pub enum ModelError {
    /// A file or folder cannot be read.
    #[error("{}: {cause}", path.display())]
    Unreadable {
        /// The file or folder.
        path: PathBuf,
        /// The operating system's error.
        cause: io::Error,
    },
    /// The folders have no model.
    #[error("there is no .bpmn, .dmn, .form or .rpa file")]
    Empty,
}

/// A file to deploy.
#[derive(Clone, Debug)]
pub struct Model {
    /// Where it is.
    pub path: PathBuf,
    /// The resource name: its path below the folder that was named, or else its file name.
    pub name: String,
    /// Its content.
    pub content: Bytes,
}

impl Model {
    /// Reads a file that [`find`] returned.
    pub(crate) fn read((path, name): (PathBuf, String)) -> Result<Self, ModelError> {
        match fs::read(&path) {
            Ok(content) => Ok(Self { path, name, content: content.into() }),
            Err(cause) => Err(ModelError::Unreadable { path, cause }),
        }
    }

    pub(crate) fn file(&self) -> String {
        self.path.display().to_string()
    }

    pub(crate) fn outline(&self) -> Outline {
        Outline::of(&self.name, &self.content)
    }

    /// Whether its name hides it from a broker's validation. From 8.10 on, a broker stores such a
    /// file as it is, so a mistyped ending would go unnoticed.
    pub(crate) fn is_plain(&self) -> bool {
        ending(&self.name).is_none() && !self.name.ends_with(XML)
    }

    /// Whether a broker's rejection names this file.
    pub(crate) fn is_named_in(&self, reason: &str) -> bool {
        reason.contains(&format!("'{}'", self.name))
    }
}

/// A process, decision or form that a broker has accepted.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Deployed {
    /// `process`, `decision` or `form`.
    pub kind: &'static str,
    /// Its id in the model.
    pub id: String,
    /// Its version.
    pub version: i32,
    /// Its key.
    pub key: String,
}

impl Deployed {
    /// Describes one entry of a deployment.
    pub fn new(kind: &'static str, id: &str, version: i32, key: i64) -> Self {
        Self { kind, id: id.to_owned(), version, key: key.to_string() }
    }
}

impl fmt::Display for Deployed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, id, version, key } = self;
        write!(f, "{kind} {}, version {version}, key {key}", printable(id))
    }
}

/// Finds and reads the models, and reports folders that are left out and files that are no models.
pub fn load(paths: &[PathBuf]) -> Result<Vec<Model>, ModelError> {
    let found = find(paths)?;
    report_skipped(paths);
    if found.is_empty() {
        return Err(ModelError::Empty);
    }
    let models = found.into_iter().map(Model::read).collect::<Result<Vec<_>, _>>()?;
    for model in models.iter().filter(|model| model.is_plain()) {
        let file = printable(&model.file());
        warn(format!(
            "warning: {file} is not read as a model: only .bpmn, .dmn, .form and .rpa are"
        ));
    }
    Ok(models)
}

/// The paths and resource names of the named files and of the models anywhere below the named
/// folders. Hidden entries and the folders of build tools are left out.
pub(crate) fn find(paths: &[PathBuf]) -> Result<Vec<(PathBuf, String)>, ModelError> {
    find_by(paths, has_model_ending, walker)
}

/// Which of Git's rules hide a file.
#[cfg(feature = "broker")]
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ignored {
    /// Those in a `.gitignore`.
    ByProject,
    /// Also the user's own, in `.git/info/exclude` and in Git's global file, unless Git tracks it.
    ByAnybody,
}

/// Like [`find`], for any kind of file, and without what Git ignores. A deployment, in contrast,
/// must include generated models.
#[cfg(feature = "broker")]
pub(crate) fn find_sources(
    paths: &[PathBuf],
    is_of_kind: fn(&Path) -> bool,
    ignored: Ignored,
) -> Result<Vec<(PathBuf, String)>, ModelError> {
    find_by(paths, is_of_kind, |root| {
        // The rules apply without a repository too, but not from above one.
        let is_in_git = resolved(root).ancestors().any(|folder| folder.join(".git").exists());
        let sources = |has_own_rules| {
            let mut sources = walker(root);
            sources.git_ignore(true).require_git(is_in_git).parents(true);
            sources.git_exclude(has_own_rules).git_global(has_own_rules);
            // A rule from above must not hide all of a folder that was named.
            sources.build().flatten().any(|entry| is_file(&entry)).then_some(sources)
        };
        let mut walk = sources(false).unwrap_or_else(|| walker(root));
        // Only Git knows what it tracks. Without its answer, the user's own rules hide nothing.
        if is_in_git
            && ignored == Ignored::ByAnybody
            && let Some(tracked) = tracked_files(root)
            && let Some(with_own_rules) = sources(true)
        {
            let visible = with_own_rules.build().flatten().map(DirEntry::into_path);
            let mut kept = BTreeSet::from_iter(visible);
            for file in tracked.iter().filter(|file| is_of_kind(file)) {
                kept.extend(file.ancestors().map(Path::to_owned));
            }
            walk.filter_entry(move |entry| {
                kept.contains(entry.path()) && !is_skipped(entry.path(), entry.depth())
            });
        }
        walk
    })
}

/// The files below a folder that Git tracks. `None` if Git is not installed or refuses the folder.
#[cfg(feature = "broker")]
fn tracked_files(folder: &Path) -> Option<Vec<PathBuf>> {
    let mut git = std::process::Command::new("git");
    // A repository's settings can name a monitor, which Git would run.
    git.args(["-c", "core.fsmonitor=", "ls-files", "-z", "--recurse-submodules"]);
    // Git sets these for a hook, and they fit only the root of that hook's repository.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    let output = git.current_dir(folder).output().ok().filter(|it| it.status.success())?;
    let names = String::from_utf8_lossy(&output.stdout);
    Some(names.split_terminator('\0').map(|name| folder.join(name)).collect())
}

/// Like [`find`], for the files of a kind that `walk` yields.
fn find_by(
    paths: &[PathBuf],
    is_of_kind: fn(&Path) -> bool,
    walk: impl Fn(&Path) -> WalkBuilder,
) -> Result<Vec<(PathBuf, String)>, ModelError> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    for root in paths {
        let unreadable = |cause| ModelError::Unreadable { path: root.clone(), cause };
        // Windows' shells pass wildcards on as they are.
        if !root.exists() && root.to_string_lossy().contains('*') {
            let advice = "no such file; name a folder instead of using a wildcard";
            return Err(unreadable(io::Error::new(io::ErrorKind::NotFound, advice)));
        }
        let is_named = !root.metadata().map_err(unreadable)?.is_dir();
        for entry in walk(root).build() {
            let entry = match entry.map_err(ignore::Error::into_io_error) {
                Ok(entry) => entry,
                Err(Some(cause)) if cause.kind() != io::ErrorKind::NotFound => {
                    return Err(unreadable(cause));
                }
                // A link to a parent folder, a broken link, or an entry that was deleted meanwhile.
                Err(_) => continue,
            };
            let path = entry.path();
            let is_wanted = is_named || (is_file(&entry) && is_of_kind(path));
            if is_wanted && seen.insert(resolved(path)) {
                let below = path.strip_prefix(root).ok().filter(|_| !is_named);
                let name = resource_name(below.unwrap_or(entry.file_name().as_ref()));
                found.push((path.to_owned(), name));
            }
        }
    }
    // A rejection identifies a file by its name alone.
    let mut uses = BTreeMap::<String, usize>::new();
    found.iter().for_each(|(_, name)| *uses.entry(name.clone()).or_default() += 1);
    for (path, name) in found.iter_mut().filter(|(_, name)| uses[name] > 1) {
        *name = resource_name(path);
    }
    Ok(found)
}

/// Names each folder that [`find`] leaves out although it has models.
pub(crate) fn report_skipped(paths: &[PathBuf]) {
    let is_model = |entry: DirEntry| is_file(&entry) && has_model_ending(entry.path());
    // `find` reports what cannot be read.
    let entries = paths.iter().flat_map(|root| walker(root).build().flatten());
    for parent in entries.filter(|entry| !is_file(entry)) {
        let children = fs::read_dir(parent.path()).into_iter().flatten().flatten();
        for path in BTreeSet::from_iter(children.map(|child| child.path())) {
            if is_skipped(&path, parent.depth() + 1)
                && path.is_dir()
                && walker(&path).build().flatten().any(is_model)
            {
                let folder = printable(&path.display().to_string());
                warn(format!("{folder} is skipped; name it to include its models"));
            }
        }
    }
}

/// The absolute path without links, if there is one.
pub(crate) fn resolved(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}

/// Walks like [`find`].
pub(crate) fn walker(root: &Path) -> WalkBuilder {
    let mut walker = WalkBuilder::new(root);
    walker.standard_filters(false).follow_links(true).sort_by_file_name(Ord::cmp);
    walker.filter_entry(|entry| !is_skipped(entry.path(), entry.depth()));
    walker
}

fn is_skipped(path: &Path, depth: usize) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_gradle_copy = depth > 1 && path.ends_with("build/resources");
    is_gradle_copy || name.starts_with('.') || GENERATED.contains(&&*name)
}

fn is_file(entry: &DirEntry) -> bool {
    entry.file_type().is_some_and(|kind| kind.is_file())
}

/// Whether the name is that of a process, decision, form or RPA script.
pub fn has_model_ending(path: &Path) -> bool {
    ending(&path.to_string_lossy()).is_some()
}

fn ending(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    ENDINGS.into_iter().find(|ending| name.ends_with(ending))
}

/// The path with slashes, so that it is the same on every system, and its ending in lower case.
fn resource_name(path: &Path) -> String {
    let name = path.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/");
    let xml = name.to_ascii_lowercase().ends_with(XML).then_some(XML);
    let ending = ending(&name).or(xml).unwrap_or_default();
    format!("{}{ending}", &name[..name.len() - ending.len()])
}

/// Rewrites a broker's rejection: resource names become paths, and elements get line numbers.
pub fn locate(reason: &str, models: &[Model]) -> String {
    let mut current: Option<&Model> = None;
    let mut lines = Vec::new();
    for original in reason.trim_end().lines() {
        let mut line = original.to_owned();
        for model in models.iter().filter(|model| model.is_named_in(original)) {
            line = line.replace(&format!("'{}'", model.name), &format!("'{}'", model.file()));
            current = Some(model);
        }
        let element = original.split_once("- Element: ").map(|(_, path)| path);
        let id = element.map(|path| path.split(" > ").next().unwrap_or(path));
        let number = id.zip(current).and_then(|(id, model)| line_of(&model.content, id));
        line.extend(number.map(|number| format!(" (line {number})")));
        lines.push(current.and_then(|model| xml_error(original, model)).unwrap_or(line));
    }
    lines.join("\n")
}

/// An error of the XML parser as `file:line: message`. Brokers use the words of the JVM's parser.
fn xml_error(line: &str, model: &Model) -> Option<String> {
    const STARTS: [&str; 3] =
        ["Fatal Error: URI=null Line=", "Error: URI=null Line=", "Failed to parse DMN: line "];
    let error = line.strip_prefix(&format!("'{}': ", model.name))?;
    let rest = STARTS.iter().find_map(|start| error.strip_prefix(start))?;
    let (number, message) = rest.split_once(": ")?;
    let message = match message {
        "Premature end of file." => "the file is empty",
        "XML document structures must start and end within the same entity." => {
            "the file ends in the middle of its XML"
        }
        other => other,
    };
    Some(format!("{}:{number}: {message}", model.file()))
}

/// The line on which the element with this id starts.
fn line_of(xml: &[u8], id: &str) -> Option<usize> {
    let xml = beegate_xml::to_utf8(xml);
    let at = [format!("id=\"{id}\""), format!("id='{id}'")].iter().find_map(|attribute| {
        let mut found = xml.match_indices(attribute.as_str()).map(|(at, _)| at);
        found.find(|at| xml[..*at].ends_with(char::is_whitespace))
    })?;
    Some(xml[..xml[..at].rfind('<')?].matches('\n').count() + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(folder: &Path, files: &[&str], named: &[&str]) -> Vec<String> {
        for file in files {
            let path = folder.join(file);
            fs::create_dir_all(path.parent().expect("a folder")).expect("created");
            fs::write(path, "").expect("written");
        }
        let named: Vec<PathBuf> = named.iter().map(|name| folder.join(name)).collect();
        let prefix = folder.display().to_string();
        let found = find(&named).expect("readable").into_iter();
        found.map(|(_, name)| name.replace(&prefix, "…")).collect()
    }

    #[test]
    fn folders_are_searched_in_depth_and_endings_in_any_case() {
        let folder = tempfile::tempdir().expect("a folder");
        let files = [
            "B.BPMN",
            "a/b/c.Dmn",
            "a/notes.txt",
            "d.bpmn/e.form",
            ".git/x.bpmn",
            "._B.bpmn",
            "target/classes/B.bpmn",
            "app/build/resources/main/B.bpmn",
        ];
        std::os::unix::fs::symlink(folder.path(), folder.path().join("loop")).expect("a link");
        std::os::unix::fs::symlink("gone", folder.path().join("broken.bpmn")).expect("a link");
        assert_eq!(names(folder.path(), &files, &[""]), ["B.bpmn", "a/b/c.dmn", "d.bpmn/e.form"]);
        assert_eq!(
            names(folder.path(), &[], &["target", "a/notes.txt"]),
            ["classes/B.bpmn", "notes.txt"]
        );
    }

    #[test]
    fn an_xml_file_counts_only_if_it_is_named() {
        let folder = tempfile::tempdir().expect("a folder");
        assert_eq!(names(folder.path(), &["A.XML", "pom.xml"], &["", "A.XML"]), ["A.xml"]);
    }

    #[test]
    fn each_file_is_found_once_and_has_its_own_name() {
        let folder = tempfile::tempdir().expect("a folder");
        let found = names(folder.path(), &["a/x.bpmn", "b/x.bpmn"], &["a", "b", "a/../a/x.bpmn"]);
        assert_eq!(found, ["…/a/x.bpmn", "…/b/x.bpmn"]);
    }

    #[test]
    fn xml_errors_have_the_form_of_a_compiler() {
        let model = |name: &str| Model {
            path: format!("m/{name}").into(),
            name: name.into(),
            content: "".into(),
        };
        let reason = "'a.bpmn': Fatal Error: URI=null Line=1: Premature end of file.\n\
            'b.dmn': Failed to parse DMN: line 7: DOCTYPE is disallowed.";
        assert_eq!(
            locate(reason, &[model("a.bpmn"), model("b.dmn")]),
            "m/a.bpmn:1: the file is empty\nm/b.dmn:7: DOCTYPE is disallowed."
        );
    }

    #[test]
    fn elements_get_their_paths_and_line_numbers() {
        let xml = "<definitions>\n<process uuid=\"a\">\n<task\nid='a'/>\n</process>";
        let reason =
            "errors:\n'x.bpmn': - Element: a > extensionElements\n    - ERROR: b\n- Element: gone";
        let model = Model { path: "m/x.BPMN".into(), name: "x.bpmn".into(), content: xml.into() };
        assert_eq!(
            locate(reason, &[model]),
            "errors:\n'm/x.BPMN': - Element: a > extensionElements (line 3)\n    - ERROR: b\n- Element: gone"
        );
    }
}
