//! What the binary does besides serving: `beegate check`, `deploy`, `start`, `jobs`, `publish`, `resolve`, `events`,
//! `status`, `health`, `convert`, `hash-password`.
//!
//! Each answers on standard output, tells what is wrong on standard error, and has its exit code.

mod client;
pub mod events;
mod fleet;
pub mod health;
pub mod models;
pub mod status;
pub mod steps;
mod table;

use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::process::ExitCode;

use beegate_auth::hash_password as hash;
use beegate_config::{self as config, Loaded};
use beegate_tls as tls;

/// Exit code for a configuration that cannot be used (`EX_CONFIG`).
pub const BAD_CONFIGURATION: u8 = 78;

/// Prints help, a version, or what is wrong with the arguments and what was probably meant.
#[must_use]
pub fn not_understood(error: &clap::Error) -> ExitCode {
    let arguments = std::env::args_os().map(|one| one.to_string_lossy().into_owned());
    let arguments: Vec<String> = arguments.collect();
    // A closed terminal is told nothing more.
    let _closed = error.print();
    if let Some(hint) = config::hint(error, &arguments) {
        eprintln!("\n  tip: {hint}");
    }
    u8::try_from(error.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// `beegate check`: prints warnings, what certificates have wrong, and that the rest is valid. The rules
/// between keys have been checked before.
#[must_use]
pub fn check(loaded: &Loaded, strict: bool) -> ExitCode {
    for warning in &loaded.warnings {
        eprintln!("beegate: warning: {warning}");
    }
    if let Err(wrong) = tls::check(&loaded.config) {
        for error in wrong {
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

/// `beegate convert`: a JVM gateway's file as a `config.toml`. Fails when the result is not to be
/// used without a look at it.
#[must_use]
pub fn convert(file: &Path) -> ExitCode {
    let name = file.display().to_string();
    let converted = match read(file)
        .and_then(|text| config::convert(&name, &text).map_err(|e| e.to_string()))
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
    let whole = converted.refused.is_empty() && converted.left_out.is_empty();
    if whole { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Longest password that is read, in bytes; a header can hold no longer one.
const PASSWORD_MAX: u64 = 1024;

/// `beegate hash-password`: the hash of the first line of standard input.
#[must_use]
pub fn hash_password() -> ExitCode {
    let mut text = Vec::new();
    let read = io::stdin().lock().take(PASSWORD_MAX + 2).read_to_end(&mut text);
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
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
