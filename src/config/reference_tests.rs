//! Generates the keys in `docs/reference/configuration.md` from `defaults.toml`, and fails when they
//! are outdated. `TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual` rewrites it.

use std::fmt::Write as _;
use std::path::Path;

use crate::sources::non_empty;
use crate::{Config, DEFAULTS, reload};

/// The text above this line of the page is written by hand.
const MARK: &str = "<!-- Generated from src/config/defaults.toml: \
                    TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual -->\n";
const TABLE: &str = "\n| key | default | description |\n|---|---|---|\n";
/// Begins the line of a value.
const BREAK: &str = "<br>";
/// The sections whose keys the page describes only once, under `grpc.tls`.
const LIKE_GRPC_TLS: [&str; 3] = ["rest.tls.", "monitoring.tls.", "admin.tls."];

fn reference() -> String {
    let mut page = format!("{MARK}{TABLE}");
    let mut examples = String::new();
    let mut prefix = String::new();
    let mut comment = Vec::new();
    let flush = |page: &mut String, examples: &mut String| {
        if !examples.is_empty() {
            let _ = write!(page, "\n```toml\n{}```\n", std::mem::take(examples));
        }
    };
    for line in DEFAULTS.lines() {
        if let Some(example) = line.strip_prefix("#   ") {
            let _ = writeln!(examples, "{example}");
        } else if let Some(sentence) = line.strip_prefix('#') {
            comment.push(markdown(sentence.trim()));
        } else if let Some(section) = line.strip_circumfix('[', ']') {
            flush(&mut page, &mut examples);
            prefix = format!("{section}.");
            let intro = std::mem::take(&mut comment).join(" ");
            let intro = if intro.is_empty() { intro } else { format!("\n{intro}\n") };
            let _ = write!(page, "\n## {section}\n{intro}{TABLE}");
        } else if let Some((name, default)) = line.split_once(" = ") {
            let key = format!("{prefix}{name}");
            if LIKE_GRPC_TLS.contains(&prefix.as_str()) {
                comment.retain(|sentence| sentence.starts_with("JVM: "));
            }
            let mut description = std::mem::take(&mut comment).join(" ");
            if description.contains(BREAK) {
                description = description.replace(" JVM: ", &format!(" {BREAK}JVM: "));
            }
            let mark = if reload::is_reloadable(&key) { " ↻" } else { "" };
            let _ = writeln!(page, "| `{key}`{mark} | `{default}` | {description} |");
        } else {
            comment.clear();
        }
    }
    flush(&mut page, &mut examples);
    page
}

/// A line of a comment, as it stands in a table's cell.
fn markdown(line: &str) -> String {
    if let Some(names) = line.strip_prefix("JVM: ") {
        return format!("JVM: `{}`.", names.replace(", ", "`, `"));
    }
    let line = line.replace('|', "\\|");
    let line = match line.strip_prefix("- ") {
        Some(value) => format!("{BREAK}{value}"),
        None => line,
    };
    line.split(' ').map(linked).collect::<Vec<_>>().join(" ")
}

/// Makes a link of a word such as `(docs/concepts/tls.md).`.
fn linked(word: &str) -> String {
    let path = word.trim_matches(['(', ')', '.', ',', ';']);
    match path.strip_prefix("docs/") {
        Some(page) if page.ends_with(".md") => word.replace(path, &format!("[{page}](../{page})")),
        _ => word.to_owned(),
    }
}

/// The tables that follow the keys.
fn rules() -> String {
    let mut page = String::from(
        "\n## Keys that a variable or `--set` must not leave empty\n\n\
         | key | consequence of an empty value |\n|---|---|\n",
    );
    page += &rows(non_empty::OPENS.iter().copied());
    page += "\n## Why keys need a restart\n\n| keys without ↻ | why |\n|---|---|\n";
    let mut fixed = reload::FIXED.to_vec();
    fixed.sort_by_key(|&(start, _)| (start.is_empty(), start));
    page + &rows(fixed)
}

/// A row for each text, with all keys that have it. An empty key stands for all others.
fn rows<'a>(keys: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut rows: Vec<(String, &str)> = Vec::new();
    for (key, text) in keys {
        let name = if key.is_empty() { "all others".to_owned() } else { format!("`{key}`") };
        match rows.iter_mut().find(|(_, other)| *other == text) {
            Some((names, _)) => *names += &format!(", {name}"),
            None => rows.push((name, text)),
        }
    }
    rows.iter().fold(String::new(), |all, (names, text)| all + &format!("| {names} | {text} |\n"))
}

#[test]
fn the_manual_has_the_current_reference() {
    let reference = reference();
    let rows = reference.lines().filter(|line| line.starts_with("| `")).count();
    assert_eq!(rows, reload::values(&Config::defaults()).len());
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/configuration.md");
    let page = std::fs::read_to_string(&path).expect("the page");
    let (introduction, _) = page.split_once(MARK).expect("the mark");
    let reference = format!("{introduction}{reference}{}", rules());
    if std::env::var_os("TEST_UPDATE_DOCS").is_some() {
        std::fs::write(&path, &reference).expect("writable");
    }
    assert!(
        std::fs::read_to_string(&path).is_ok_and(|page| page == reference),
        "docs/reference/configuration.md is outdated; run \
         TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual"
    );
}
