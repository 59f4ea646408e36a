//! Finds a JDK that is new enough for the suites.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

/// The `maven.compiler.release` of every `pom.xml`.
const JAVA_MIN: u32 = 25;

/// The `JAVA_HOME` of a JDK that is new enough.
///
/// # Errors
/// None was found. The error lists the locations checked.
pub fn home() -> Result<PathBuf> {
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
        .filter(|home| home.join("bin").join("javac").exists())
        .find(|home| java_version(home).is_some_and(|version| version >= JAVA_MIN))
        .cloned()
        .with_context(|| format!("no JDK {JAVA_MIN} or newer among {candidates:?}"))
}

/// The home directory of the `java` on `PATH`.
fn java_on_path() -> Option<PathBuf> {
    let java = crate::search_path().iter().find_map(|it| it.join("java").canonicalize().ok())?;
    Some(java.parent()?.parent()?.to_owned())
}

fn java_version(home: &Path) -> Option<u32> {
    let told = Command::new(home.join("bin").join("java")).arg("-version").output().ok()?;
    let text = String::from_utf8_lossy_owned(told.stderr);
    text.split('"').nth(1)?.split('.').next()?.parse().ok()
}
