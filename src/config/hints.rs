//! What somebody probably meant who gave arguments that there are not.

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::config::Config;
use crate::reload;

/// Keys that one mistaken flag can stand for, at most so many are named.
const NAMED_MAX: usize = 4;

/// A line that leads on, for arguments that were not understood.
#[must_use]
pub fn hint(error: &clap::Error, arguments: &[String]) -> Option<String> {
    let (what, context) = match error.kind() {
        ErrorKind::UnknownArgument => (ContextKind::InvalidArg, error),
        ErrorKind::InvalidSubcommand => (ContextKind::InvalidSubcommand, error),
        _ => return None,
    };
    let Some(ContextValue::String(given)) = context.get(what) else { return None };
    let Some(name) = given.strip_prefix("--") else {
        return of_file(given);
    };
    let name = name.replace(['-', '.'], "_");
    let stands_for = |key: &String| {
        key.replace('.', "_") == name || key.rsplit('.').next().is_some_and(|last| last == name)
    };
    let mut keys: Vec<String> = reload::values(&Config::defaults()).into_keys().collect();
    keys.retain(stands_for);
    // What most people mean by a port is that of gRPC.
    keys.sort_by_key(|key| !key.starts_with("grpc."));
    let value = value(arguments, given).unwrap_or("VALUE");
    let first = keys.first()?;
    let others: Vec<&str> = keys.iter().skip(1).take(NAMED_MAX).map(String::as_str).collect();
    let others = match others.is_empty() {
        true => String::new(),
        false => format!(" (or {})", others.join(", ")),
    };
    Some(format!("keys of the configuration are set by --set {first}={value}{others}"))
}

/// The same for a configuration file where no such file belongs.
#[must_use]
pub fn of_file(name: &str) -> Option<String> {
    let is_file = [".toml", ".yaml", ".yml"].iter().any(|end| name.ends_with(end));
    is_file.then(|| format!("a configuration file is named by --config {name}"))
}

/// What was given with a flag.
fn value<'a>(arguments: &'a [String], flag: &str) -> Option<&'a str> {
    let at = arguments.iter().position(|one| one.split('=').next() == Some(flag))?;
    match arguments.get(at)?.split_once('=') {
        Some((_, value)) => Some(value),
        None => arguments.get(at + 1).map(String::as_str).filter(|next| !next.starts_with('-')),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::Arguments;

    fn hinted(line: &str) -> Option<String> {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let error = Arguments::try_parse_from(&arguments).expect_err(line);
        hint(&error, &arguments)
    }

    #[test]
    fn wrong_flags_lead_to_the_right_ones() {
        let port = hinted("beegate --port 1234").expect("known");
        assert!(port.contains("--set grpc.port=1234 (or admin.port, cluster.port"), "{port}");
        for (line, expected) in [
            ("beegate --rest-port=8081", "--set rest.port=8081"),
            ("beegate --log.level", "--set log.level=VALUE"),
            ("beegate gate.toml", "--config gate.toml"),
        ] {
            let told = hinted(line).unwrap_or_default();
            assert!(told.contains(expected), "{line}: {told}");
        }
        assert_eq!(hinted("beegate --colour"), None);
    }
}
