//! The files that one of Spring's locations stands for, such as `optional:file:./config/*/`.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The extensions that Spring reads, lowest precedence first.
const EXTENSIONS: [&str; 4] = ["yaml", "yml", "xml", "properties"];

/// An existing file.
pub(super) struct File {
    pub(super) path: PathBuf,
    /// The base of its relative imports. As in Spring, this keeps the location's `*`.
    pub(super) folder: PathBuf,
    pub(super) extension: String,
    /// Whether its name has a profile, as in `application-prod.yaml`.
    pub(super) is_of_profile: bool,
}

/// The context of a location.
pub(super) struct Search<'s> {
    /// The folder of the importing file.
    pub(super) folder: &'s Path,
    /// The names of files in a folder, without extension.
    pub(super) names: &'s [String],
    /// `None` until the profiles are known.
    pub(super) profiles: Option<&'s [String]>,
}

impl Search<'_> {
    /// The files of locations that are separated by `;`, lowest precedence first.
    ///
    /// # Errors
    /// A location is unsupported or missing.
    pub(super) fn files(&self, group: &str) -> Result<Vec<File>, String> {
        let mut ranked = Vec::new();
        for location in group.split(';').map(str::trim).filter(|part| !part.is_empty()) {
            ranked.extend(self.location(location)?);
        }
        ranked.sort_by_key(|(profile, _)| *profile);
        Ok(ranked.into_iter().map(|(_, file)| file).collect())
    }

    /// The files of one location, each with the position of its profile.
    fn location(&self, location: &str) -> Result<Vec<(usize, File)>, String> {
        let text = location.trim_prefix("optional:");
        let is_optional = text != location;
        let path = match text.split_once(':') {
            Some(("file", path)) => PathBuf::from(path.trim_prefix("//")),
            // A single letter is a drive.
            Some((kind, _)) if kind.len() > 1 && !kind.contains('/') => {
                return Err(format!("`{kind}:` locations are not supported, only files"));
            }
            _ => self.folder.join(text),
        };
        let is_folder = text.ends_with(std::path::is_separator);
        let (folder, names) = match (path.parent(), path.file_name()) {
            (Some(folder), Some(name)) if !is_folder => {
                (folder, Vec::from_iter(Name::of_file(&name.to_string_lossy())))
            }
            _ => (path.as_path(), self.names.iter().flat_map(|name| Name::all(name)).collect()),
        };
        if names.is_empty() && (!is_optional || path.is_dir()) {
            return Err("a location must end in .yaml, .yml, .properties or /".to_owned());
        }
        let folders = folders(folder)?;
        let profiles = self.profiles.unwrap_or_default().iter().map(|name| format!("-{name}"));
        let mut found = Vec::new();
        for (rank, profile) in std::iter::once(String::new()).chain(profiles).enumerate() {
            for Name { stem, suffix, extension } in &names {
                let paths = folders.iter().map(|one| one.join(format!("{stem}{profile}{suffix}")));
                for path in paths.filter(|path| is_present(path)) {
                    let folder = folder.to_owned();
                    let extension = extension.clone();
                    found.push((rank, File { path, folder, extension, is_of_profile: rank > 0 }));
                }
            }
        }
        let is_found = found.iter().any(|(rank, _)| is_folder || *rank == 0);
        if !is_found && !is_optional && self.profiles.is_some() {
            return Err(format!("no file is at {}; `optional:` allows that", path.display()));
        }
        Ok(found)
    }
}

/// A file's name. A profile goes between the stem and the suffix.
struct Name {
    stem: String,
    suffix: String,
    extension: String,
}

impl Name {
    fn all(stem: &str) -> [Self; 4] {
        EXTENSIONS.map(|extension| Self {
            stem: stem.to_owned(),
            suffix: format!(".{extension}"),
            extension: extension.to_owned(),
        })
    }

    /// Parses `name.yaml`, or `name[.yaml]` for a file without that extension.
    fn of_file(name: &str) -> Option<Self> {
        let (stem, suffix, extension) = match name.strip_suffix(']') {
            Some(rest) => rest.rsplit_once("[.").map(|(stem, hint)| (stem, String::new(), hint))?,
            None => name.rsplit_once('.').map(|(stem, end)| (stem, format!(".{end}"), end))?,
        };
        let extension = extension.to_ascii_lowercase();
        let is_known = EXTENSIONS.contains(&extension.as_str());
        is_known.then(|| Self { stem: stem.to_owned(), suffix, extension })
    }
}

/// The YAML and `.properties` files of a location that have one of the stems, with any profile or none.
pub(super) fn with_any_profile(location: &str, stems: &[String]) -> Result<Vec<PathBuf>, String> {
    let mut paths = Vec::new();
    for folder in folders(Path::new(location))?.iter().filter(|folder| folder.is_dir()) {
        match folder.read_dir().and_then(Iterator::collect::<Result<Vec<_>, _>>) {
            Ok(entries) => paths.extend(entries.iter().map(std::fs::DirEntry::path)),
            Err(error) if !folder.join(".").exists() => {
                return Err(format!("{}: {error}", folder.display()));
            }
            // A folder that cannot be listed may still let its files be opened.
            Err(_) => {
                let names = stems.iter().flat_map(|stem| Name::all(stem));
                let files = names.map(|Name { stem, suffix, .. }| folder.join(stem + &suffix));
                paths.extend(files.filter(|path| is_present(path)));
            }
        }
    }
    paths.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let Some((name, "yaml" | "yml" | "properties")) = name.rsplit_once('.') else {
            return false;
        };
        stems.iter().any(|stem| name == stem || name.starts_with(&format!("{stem}-")))
    });
    paths.sort();
    Ok(paths)
}

/// The folder itself, or with a final `*` the subfolders of its parent in alphabetical order.
fn folders(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let parent = folder.parent().filter(|_| folder.ends_with("*"));
    if parent.unwrap_or(folder).to_string_lossy().contains('*') {
        return Err("`*` is supported only as the last folder".to_owned());
    }
    let Some(parent) = parent else { return Ok(vec![folder.to_owned()]) };
    let parent: PathBuf = Path::new(".").join(parent).components().collect();
    if !parent.is_dir() {
        return Ok(Vec::new());
    }
    let entries = parent.read_dir().and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = entries.map_err(|error| format!("{}: {error}", parent.display()))?;
    // Kubernetes keeps copies of mounted files in such folders.
    entries.retain(|entry| !entry.file_name().to_string_lossy().starts_with(".."));
    entries.sort_by_key(std::fs::DirEntry::file_name);
    // Like Spring, skip folders that cannot be entered, such as `lost+found`.
    Ok(entries.iter().map(std::fs::DirEntry::path).filter(|one| one.join(".").exists()).collect())
}

/// A file that may exist but is inaccessible counts as present, so that reading it fails.
fn is_present(path: &Path) -> bool {
    let absent = [ErrorKind::NotFound, ErrorKind::NotADirectory];
    !path.symlink_metadata().is_err_and(|error| absent.contains(&error.kind()))
}
