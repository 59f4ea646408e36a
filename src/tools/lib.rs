//! The command line, and the commands other than serving.
//!
//! Each command prints its result to standard output and errors to standard error, and returns its
//! exit code.

pub mod cli;
mod client;
mod credentials;
mod error;
pub mod events;
mod fleet;
pub mod health;
mod hints;
mod http;
pub mod models;
mod output;
pub mod status;
pub mod steps;
pub mod verify;

use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::process::ExitCode;

use beegate_auth::hash_password as hash;
use beegate_config::{self as config, Loaded};
use beegate_tls as tls;

/// Exit code for an invalid configuration (`EX_CONFIG`).
pub const BAD_CONFIGURATION: u8 = 78;

/// Prints the help, the version, or an argument error with a hint.
#[must_use]
pub fn usage(error: &clap::Error) -> ExitCode {
    let arguments = std::env::args_os().map(|one| one.to_string_lossy().into_owned());
    let arguments: Vec<String> = arguments.collect();
    // There is nowhere to report a closed terminal.
    let _closed = error.print();
    if let Some(hint) = hints::hint(error, &arguments) {
        eprintln!("\n  tip: {hint}");
    }
    u8::try_from(error.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// `beegate check`: prints warnings and certificate errors, or confirms that the configuration is
/// valid. The caller has already checked the rules between keys.
#[must_use]
pub fn check(loaded: &Loaded, strict: bool) -> ExitCode {
    for warning in &loaded.warnings {
        eprintln!("beegate: warning: {warning}");
    }
    if let Err(errors) = tls::check(&loaded.config) {
        for error in errors {
            eprintln!("beegate: {error}");
        }
        return ExitCode::from(BAD_CONFIGURATION);
    }
    match loaded.warnings.len() {
        0 => println!("configuration is valid"),
        1 => println!("configuration is valid, with 1 warning"),
        count => println!("configuration is valid, with {count} warnings"),
    }
    let failed = strict && !loaded.warnings.is_empty();
    if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// `beegate convert`: prints a JVM gateway's file as a `config.toml`. Fails if the result needs a
/// review.
#[must_use]
pub fn convert(file: &Path) -> ExitCode {
    let name = file.display().to_string();
    let converted = match read(file)
        .and_then(|input| config::convert(&name, &input).map_err(|e| e.to_string()))
    {
        Ok(converted) => converted,
        Err(error) => {
            eprintln!("beegate: {name}: {error}");
            return ExitCode::from(BAD_CONFIGURATION);
        }
    };
    if let Err(error) = io::stdout().write_all(converted.toml.as_bytes()) {
        eprintln!("beegate: standard output: {error}");
        return ExitCode::FAILURE;
    }
    for note in &converted.without_effect {
        eprintln!("beegate: {note}");
    }
    for left_out in &converted.left_out {
        eprintln!("beegate: left out: {left_out}");
    }
    for refused in &converted.refused {
        eprintln!("beegate: NOT TAKEN OVER: {refused}");
    }
    let complete = converted.refused.is_empty() && converted.left_out.is_empty();
    if complete { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The longest password, in bytes. A longer one would not fit in a header.
const PASSWORD_MAX: u64 = 1024;

/// `beegate hash-password`: prints the hash of the first line of standard input.
#[must_use]
pub fn hash_password() -> ExitCode {
    let mut input = Vec::new();
    let read = io::stdin().lock().take(PASSWORD_MAX + 2).read_to_end(&mut input);
    let line = input.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let password = line.strip_suffix(b"\r").unwrap_or(line);
    let hash = match read {
        Err(error) => Err(format!("standard input: {error}")),
        Ok(_) if password.is_empty() => Err("standard input has no password".to_owned()),
        Ok(_) if password.len() as u64 > PASSWORD_MAX => {
            Err(format!("the password is longer than {PASSWORD_MAX} bytes"))
        }
        Ok(_) => hash(password).map_err(|error| error.to_string()),
    };
    match hash {
        Ok(hash) => println!("{hash}"),
        Err(error) => {
            eprintln!("beegate: {error}");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn read(file: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = match file.as_os_str() == "-" {
        true => io::stdin().read_to_end(&mut bytes).map(|_| bytes),
        false => std::fs::read(file),
    };
    config::decode(&read.map_err(|error| error.to_string())?)
}
