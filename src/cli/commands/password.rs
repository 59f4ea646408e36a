//! `beegate hash-password`: prints the hash of the first line of standard input.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _};
use std::process::ExitCode;

use crate::output::{print, warn};
use beegate_auth::hash_password;

/// The longest password, in bytes. A longer one would not fit in a header.
const PASSWORD_MAX: usize = 1024;
/// The most that is read in search of the end of the line, in bytes.
const INPUT_MAX: u64 = 64 * 1024;

pub(crate) fn run() -> ExitCode {
    let hash = match read() {
        Err(error) => Err(format!("standard input: {error}")),
        Ok(password) if password.is_empty() => Err("standard input has no password".to_owned()),
        Ok(password) if password.len() > PASSWORD_MAX => {
            Err(format!("the password is longer than {PASSWORD_MAX} bytes"))
        }
        Ok(password) => hash_password(password.as_bytes()).map_err(|error| error.to_string()),
    };
    match hash {
        Ok(hash) => print(hash),
        Err(error) => {
            warn(error);
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn read() -> io::Result<String> {
    if io::stdin().is_terminal() {
        return rpassword::prompt_password("Password: ");
    }
    let mut input = Vec::new();
    io::stdin().lock().take(INPUT_MAX).read_until(b'\n', &mut input)?;
    let line = beegate_config::decode(&input).map_err(io::Error::other)?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}
