//! Finds a Java that is new enough for the vendor's client libraries.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

const JAVA_MIN: u32 = 17;

/// The `JAVA_HOME` of a Java that is new enough.
///
/// # Errors
/// None was found. The error lists the locations checked.
pub fn home() -> Result<PathBuf> {
    home_since(JAVA_MIN)
}

/// The `JAVA_HOME` of a Java of at least this version.
///
/// # Errors
/// As [`home`].
pub fn home_since(minimum: u32) -> Result<PathBuf> {
    let mut candidates: Vec<PathBuf> =
        std::env::var_os("JAVA_HOME").map(PathBuf::from).into_iter().collect();
    candidates.extend(java_on_path());
    if let Ok(entries) = std::fs::read_dir("/usr/lib/jvm") {
        let mut found: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        found.sort();
        candidates.extend(found);
    }
    candidates
        .iter()
        .find(|home| java_version(home).is_some_and(|version| version >= minimum))
        .cloned()
        .with_context(|| format!("no Java {minimum} or newer among {candidates:?}"))
}

/// The home directory of the `java` on `PATH`.
fn java_on_path() -> Option<PathBuf> {
    let java = crate::search_path().iter().find_map(|it| it.join("java").canonicalize().ok())?;
    Some(java.parent()?.parent()?.to_owned())
}

fn java_version(home: &Path) -> Option<u32> {
    let told = Command::new(home.join("bin").join("java")).arg("-version").output().ok()?;
    let text = String::from_utf8_lossy(&told.stderr).into_owned();
    text.split('"').nth(1)?.split('.').next()?.parse().ok()
}
