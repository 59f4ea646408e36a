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
    let mut converted = match read(file)
        .and_then(|input| config::convert_with(&name, &input, overrides).map_err(|e| e.to_string()))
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
                converted
                    .left_out
                    .push(format!("{other} may override it; convert that separately"));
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

/// The files beside this one that Spring may read too, such as those of a profile that a variable
/// activates.
fn related_files(file: &Path) -> io::Result<Vec<String>> {
    if !file.is_file() {
        return Ok(Vec::new());
    }
    let own_stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let mut related = Vec::new();
    for entry in std::fs::read_dir(file.with_file_name("."))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if let Some((stem, "yaml" | "yml" | "properties")) = name.rsplit_once('.')
            && (stem == own_stem || stem.starts_with(&format!("{own_stem}-")))
            && !file.ends_with(&name)
        {
            related.push(name);
        }
    }
    related.sort();
    Ok(related)
}

fn read(file: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = match file.as_os_str() == "-" {
        true => io::stdin().read_to_end(&mut bytes).map(|_| bytes),
        false => std::fs::read(file),
    };
    config::decode(&read.map_err(|error| error.to_string())?)
}
