//! `beegate convert`: prints a JVM gateway's file as a `config.toml`.

use std::io::{self, Read as _};
use std::path::Path;
use std::process::ExitCode;

use crate::error::BAD_CONFIGURATION;
use crate::output::{escaped, print, warn};
use beegate_config as config;

/// Fails if the result needs a review.
pub(crate) fn run(file: &Path) -> ExitCode {
    let name = file.display().to_string();
    let converted = match read(file)
        .and_then(|input| config::convert(&name, &input).map_err(|e| e.to_string()))
    {
        Ok(converted) => converted,
        Err(error) => {
            warn(format!("{name}: {error}"));
            return ExitCode::from(BAD_CONFIGURATION);
        }
    };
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

fn read(file: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = match file.as_os_str() == "-" {
        true => io::stdin().read_to_end(&mut bytes).map(|_| bytes),
        false => std::fs::read(file),
    };
    config::decode(&read.map_err(|error| error.to_string())?)
}
