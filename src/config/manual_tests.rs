//! Generates the tables of docs/concepts/configuration.md from those of the code, and fails when they are
//! outdated. `BEEGATE_UPDATE_DOCS=1 cargo test -p beegate-config manual` rewrites them.

use std::fmt::Write as _;
use std::path::Path;

use crate::jvm::{aliases, names};
use crate::sources::non_empty;
use crate::{Config, DEFAULTS, reload};

const BEGIN: &str = "<!-- made by cargo test: begin -->\n";
const END: &str = "<!-- made by cargo test: end -->\n";

/// Keys in the order of defaults.toml, each with the JVM gateway's variables in its comment.
fn keys() -> Vec<(String, Vec<String>)> {
    let (mut table, mut last, mut found) = (String::new(), String::new(), Vec::new());
    for line in DEFAULTS.lines() {
        if let Some(name) = line.strip_prefix('[').and_then(|l| l.strip_suffix(']')) {
            name.clone_into(&mut table);
        } else if let Some(comment) = line.strip_prefix('#') {
            comment.clone_into(&mut last);
        } else if let Some((name, _)) = line.split_once(" = ") {
            let variables = last
                .strip_prefix(" JVM: ")
                .into_iter()
                .flat_map(|names| names.split(", "))
                .map(str::to_owned);
            let dot = if table.is_empty() { "" } else { "." };
            found.push((format!("{table}{dot}{name}"), variables.collect()));
        }
    }
    found
}

fn tables() -> String {
    let mut out = String::from(
        "\n### Variables of the JVM gateway that set a key\n\n| variable | key |\n|---|---|\n",
    );
    let mut pairs: Vec<(String, String)> = keys()
        .into_iter()
        .flat_map(|(key, names)| names.into_iter().map(move |name| (name, key.clone())))
        .collect();
    pairs.sort();
    for (name, key) in pairs {
        let _ = writeln!(out, "| `{name}` | `{key}` |");
    }
    out += "\n### Names of 8.8 and later, and of embedded gateways\n\n\
            | option | means |\n|---|---|\n";
    for (alias, standalone) in aliases::RENAMED {
        let _ = writeln!(out, "| `{alias}` | `{standalone}` |");
    }
    out += "\n### Refused, because ignoring them would change behaviour\n\n\
            | option | unless it is | why |\n|---|---|---|\n";
    for (name, unless, why) in names::REFUSED {
        let unless: Vec<&str> = unless.iter().copied().filter(|ok| !ok.is_empty()).collect();
        let unless = if unless.is_empty() { "empty".to_owned() } else { unless.join(", ") };
        let _ = writeln!(out, "| `{name}` | {unless} | {why} |");
    }
    for (name, why) in names::EXTENSIONS {
        let _ = writeln!(out, "| `{name}` | `extensions.ignore_java` is true | {why} |");
    }
    out += "\n### Accepted without effect, with a warning\n\n| option | why |\n|---|---|\n";
    for (name, why) in names::IGNORED {
        let _ = writeln!(out, "| `{name}` | {why} |");
    }
    out += "\n### Keys that a variable or `--set` must not leave empty\n\n\
            | key | consequence of an empty value |\n|---|---|\n";
    for (key, open) in non_empty::OPENS {
        let _ = writeln!(out, "| `{key}` | {open} |");
    }
    out += "\n### Reloadable keys\n\n";
    for key in reload::RELOADABLE {
        let _ = writeln!(out, "- `{key}`");
    }
    out += "\nAll others need a restart:\n\n| keys | why |\n|---|---|\n";
    for (start, why) in reload::FIXED {
        let name = if start.is_empty() { "all others" } else { start };
        let _ = writeln!(out, "| `{name}` | {why} |");
    }
    out.push('\n');
    out
}

#[test]
fn the_manual_has_the_tables_of_the_code() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/concepts/configuration.md");
    let text = std::fs::read_to_string(&path).expect("docs/concepts/configuration.md");
    let (before, rest) = text.split_once(BEGIN).expect("the begin mark");
    let (within, after) = rest.split_once(END).expect("the end mark");
    let tables = tables();
    if within == tables {
        return;
    }
    if std::env::var_os("BEEGATE_UPDATE_DOCS").is_some() {
        let text = format!("{before}{BEGIN}{tables}{END}{after}");
        std::fs::write(&path, text).expect("writes");
        return;
    }
    let first_missing = tables.lines().find(|line| !within.contains(line));
    panic!(
        "docs/concepts/configuration.md is outdated, starting at {first_missing:?}; run \
         BEEGATE_UPDATE_DOCS=1 cargo test -p beegate-config manual"
    );
}

#[test]
fn each_key_is_a_key() {
    let all = reload::values(&Config::defaults());
    for (key, _) in keys() {
        assert!(all.contains_key(&key), "{key}");
    }
}
