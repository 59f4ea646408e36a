//! `beegate hash-password`: prints the hash of the first line of standard input.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _};
use std::process::ExitCode;

use crate::output::{print, warn};
use beegate_auth::hash_password;

/// The longest password, in bytes. A longer one would not fit in a header.
const PASSWORD_MAX: u64 = 1024;
/// Programs on Windows may begin their output with it. `--password-file` skips it too.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

pub(crate) fn run() -> ExitCode {
    let mut input = Vec::new();
    let read = if io::stdin().is_terminal() {
        rpassword::prompt_password("Password: ").map(|typed| input = typed.into_bytes())
    } else {
        let limit = BYTE_ORDER_MARK.len() as u64 + PASSWORD_MAX + 2;
        io::stdin().lock().take(limit).read_until(b'\n', &mut input).map(drop)
    };
    let line = input.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let line = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line);
    let password = line.strip_suffix(b"\r").unwrap_or(line);
    let hash = match read {
        Err(error) => Err(format!("standard input: {error}")),
        Ok(_) if password.is_empty() => Err("standard input has no password".to_owned()),
        Ok(_) if password.len() as u64 > PASSWORD_MAX => {
            Err(format!("the password is longer than {PASSWORD_MAX} bytes"))
        }
        Ok(_) => hash_password(password).map_err(|error| error.to_string()),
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
