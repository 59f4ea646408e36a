//! `beegate convert`: prints a JVM gateway's file as a `config.toml`.

use std::io::{self, Read as _};
use std::path::Path;
use std::process::ExitCode;

use crate::error::BAD_CONFIGURATION;
use crate::output::{escaped, print, warn};
use beegate_config as config;

/// Fails if the result needs a review.
pub(crate) fn run(file: &Path, overrides: &[(String, String)]) -> ExitCode {
    let name = file.display().to_string();
    let mut converted = match read(file).and_then(|input| config::convert(&name, &input, overrides))
    {
        Ok(converted) => converted,
        Err(error) => {
            warn(format!("{name}: {error}"));
            return ExitCode::from(BAD_CONFIGURATION);
        }
    };
    match related_files(file) {
        Ok(files) => {
            for other in files {
                let advice = "merge the files that apply into merged.yaml, and convert that";
                converted.left_out.push(format!("{other} may apply too; {advice}"));
            }
        }
        Err(error) => converted.left_out.push(format!("the files beside {name}: {error}")),
    }
    print(escaped(&converted.toml));
    converted.without_effect.iter().for_each(warn);
    for left_out in &converted.left_out {
        warn(format!("left out: {left_out}"));
    }
    for refused in &converted.refused {
        warn(format!("NOT TAKEN OVER: {refused}"));
    }
    let complete = converted.refused.is_empty() && converted.left_out.is_empty();
    if complete { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The files near this one that Spring may read with it: those of profiles, a profile's general
/// file, and those on the other side of a folder `config`.
fn related_files(file: &Path) -> io::Result<Vec<String>> {
    if !file.is_file() {
        return Ok(Vec::new());
    }
    let mut folders = vec![".", "config"];
    if file.parent().is_some_and(|parent| parent.ends_with("config")) {
        folders.push("..");
    }
    let own_stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let mut related = Vec::new();
    for folder in folders {
        let path = file.with_file_name(folder);
        if !path.is_dir() {
            continue;
        }
        for entry in std::fs::read_dir(path)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            let is_itself = folder == "." && file.ends_with(&name);
            if let Some((stem, "yaml" | "yml" | "properties")) = name.rsplit_once('.')
                && (belongs_to(stem, &own_stem) || belongs_to(&own_stem, stem))
                && !is_itself
            {
                related.push(format!("{folder}/{name}"));
            }
        }
    }
    related.sort();
    Ok(related)
}

/// Whether a file's stem is `general`, with or without a profile.
fn belongs_to(stem: &str, general: &str) -> bool {
    stem == general || stem.starts_with(&format!("{general}-"))
}

fn read(file: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = match file.as_os_str() == "-" {
        true => io::stdin().read_to_end(&mut bytes).map(|_| bytes),
        false => std::fs::read(file),
    };
    config::decode(&read.map_err(|error| error.to_string())?)
}
