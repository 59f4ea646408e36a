//! Argument errors, with hints for unknown arguments.

use std::process::ExitCode;
use std::time::Duration;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::terminal::{printable, warn};
use beegate_config::{Config, lacks_unit, parse_duration};

/// The maximum number of alternative keys that a hint lists.
const ALTERNATIVES_MAX: usize = 4;
/// The actions of `job-types` that people try as commands.
const JOB_RULES: [&str; 4] = ["pause", "resume", "limit", "protect"];
/// Words that people try as commands, many of them from zbctl, and what does that here.
const INSTEAD: [(&[&str], &str); 9] = [
    (&["serve", "server", "gateway"], "`beegate` without a command starts the gateway"),
    (&["create"], "`beegate start PROCESS` starts an instance"),
    (&["cancel"], "`beegate instances cancel KEY` cancels an instance"),
    (&["set"], "`beegate instances set KEY` sets variables"),
    (&["activate", "fail"], "`beegate jobs TYPE` activates jobs, and with --fail fails them"),
    (&["complete"], "use `beegate jobs TYPE --complete '{}'`, or `beegate tasks complete KEY`"),
    (&["topology"], "`beegate status` shows the brokers and partitions"),
    (&["validate"], "`beegate check` validates the configuration, or the given models"),
    (&["init"], "`beegate example FOLDER` writes a project"),
];

/// Parses a duration on the command line, and warns if it probably lacks its unit.
pub(crate) fn duration_option(text: &str) -> Result<Duration, String> {
    if let Some(warning) = lacks_unit(text, "ms") {
        warn(format!("warning: {warning}"));
    }
    parse_duration(text)
}

/// Prints the help, the version, or an argument error with a hint.
pub fn usage(error: &clap::Error) -> ExitCode {
    let arguments = std::env::args_os().map(|one| one.to_string_lossy().into_owned());
    let arguments: Vec<String> = arguments.collect();
    if let Some(ContextValue::String(given)) = error.get(ContextKind::InvalidSubcommand)
        && let Some((_, instead)) =
            INSTEAD.iter().find(|(words, _)| words.contains(&given.as_str()))
        && arguments.get(1) == Some(given)
    {
        // The error would suggest commands that only look similar.
        warn(format!("there is no command `{given}`; {instead}"));
    } else if error.use_stderr() && arguments.iter().any(|one| printable(one) != *one) {
        // The error quotes arguments, which may be file names that a shell has expanded.
        warn(error.render());
    } else {
        // There is nowhere to report a closed terminal.
        let _closed = error.print();
    }
    if let Some(hint) = hint(error, &arguments) {
        eprintln!("\n  tip: {}", printable(&hint));
    }
    u8::try_from(error.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// Suggests the option that the user probably meant.
fn hint(error: &clap::Error, arguments: &[String]) -> Option<String> {
    if matches!(arguments, [_, only] if only == "start" || only == "run") {
        return Some("`beegate` without a command starts the gateway".to_owned());
    }
    let (kind, context) = match error.kind() {
        ErrorKind::UnknownArgument => (ContextKind::InvalidArg, error),
        ErrorKind::InvalidSubcommand => (ContextKind::InvalidSubcommand, error),
        _ => return None,
    };
    let Some(ContextValue::String(given)) = context.get(kind) else { return None };
    if JOB_RULES.contains(&given.as_str()) && kind == ContextKind::InvalidSubcommand {
        return Some(format!("for a job type, run `beegate job-types {given} TYPE`"));
    }
    let Some(name) = given.strip_prefix("--") else {
        let split_json = arguments.iter().find_map(|argument| quoting_hint(argument));
        return file_hint(given).or(split_json.map(str::to_owned));
    };
    let name = name.replace(['-', '.'], "_");
    let matches = |key: &String| {
        key.replace('.', "_") == name || key.rsplit('.').next().is_some_and(|last| last == name)
    };
    let mut keys: Vec<String> = Config::keys();
    keys.retain(matches);
    // By "port", most people mean the gRPC port.
    keys.sort_by_key(|key| !key.starts_with("grpc."));
    let value = value(arguments, given).unwrap_or("VALUE");
    let first = keys.first()?;
    let others: Vec<&str> =
        keys.iter().skip(1).take(ALTERNATIVES_MAX).map(String::as_str).collect();
    let others = match others.is_empty() {
        true => String::new(),
        false => format!(" (or {})", others.join(", ")),
    };
    let setting = for_shell(&format!("{first}={value}"));
    Some(format!("configuration keys are set with --set {setting}{others}"))
}

/// Quotes a word that a shell would split or expand, such as `[::1]` in zsh.
fn for_shell(word: &str) -> String {
    if word.chars().all(|c| c.is_alphanumeric() || "_./:,@=+-\\".contains(c)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// The hint for a configuration file that was passed as a positional argument.
pub(crate) fn file_hint(name: &str) -> Option<String> {
    let word = for_shell(name);
    if [".yaml", ".yml", ".properties"].iter().any(|end| name.ends_with(end)) {
        return Some(format!("`beegate convert {word}` prints a JVM gateway's file as TOML"));
    }
    name.ends_with(".toml").then(|| format!("pass a configuration file with --config {word}"))
}

/// The hint for a JSON object without its double quotes, as cmd and Windows PowerShell pass it on.
pub(crate) fn quoting_hint(argument: &str) -> Option<&'static str> {
    let members = argument.trim_start_matches('\'').strip_prefix('{')?;
    (members.contains(':') && !members.contains('"')).then_some(
        "JSON needs double quotes; if your shell removes them, save it in a file and pass \"@FILE\"",
    )
}

/// The value that follows a flag.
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
    use crate::arguments::Arguments;

    fn hinted(line: &str) -> Option<String> {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let error = Arguments::try_parse_from(&arguments).expect_err(line);
        hint(&error, &arguments)
    }

    #[test]
    fn unknown_flags_get_a_hint() {
        let port = hinted("beegate --port 1234").expect("known");
        assert!(port.contains("--set grpc.port=1234 (or admin.port, cluster.port"), "{port}");
        for (line, expected) in [
            ("beegate --rest-port=8081", "--set rest.port=8081"),
            ("beegate --log.level", "--set log.level=VALUE"),
            ("beegate pause charge", "`beegate job-types pause TYPE`"),
            ("beegate gate.toml", "--config gate.toml"),
            ("beegate gate[1].toml", "--config 'gate[1].toml'"),
            ("beegate gateway.yaml", "`beegate convert gateway.yaml`"),
            ("beegate --rest-host=[::1]", "--set 'rest.host=[::1]'"),
            ("beegate --cluster-name=it's", r"--set 'cluster.name=it'\''s'"),
            ("beegate start", "`beegate` without a command starts the gateway"),
            ("beegate run", "`beegate` without a command starts the gateway"),
            ("beegate start order --variables '{id: 1}'", "@FILE"),
        ] {
            let hint = hinted(line).unwrap_or_default();
            assert!(hint.contains(expected), "{line}: {hint}");
        }
        assert_eq!(hinted("beegate --colour"), None);
        assert_eq!(hinted("beegate start --json"), None);
        assert_eq!(hinted(r#"beegate start order --variables {"id":1} again"#), None);
    }
}
