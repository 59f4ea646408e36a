//! Generates the tables of docs/reference/jvm-gateway.md from those of the code, and fails when
//! they are outdated. `TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual` rewrites them.

use std::fmt::Write as _;
use std::path::Path;

use crate::jvm::{aliases, names, restrictions};

const BEGIN: &str = "<!-- made by cargo test: begin -->\n";
const END: &str = "<!-- made by cargo test: end -->\n";

fn tables() -> String {
    let mut out = String::from(
        "\n### Names of 8.8 and later, and of embedded gateways\n\n\
         | option | means |\n|---|---|\n",
    );
    for (alias, standalone) in aliases::RENAMED {
        let _ = writeln!(out, "| `{alias}` | `{standalone}` |");
    }
    out += "\n### Refused, because ignoring them would change behaviour\n\n\
            | option | unless it is | why |\n|---|---|---|\n";
    for rows in restrictions::REFUSED.chunk_by(|a, b| a.1 == b.1 && a.2.why() == b.2.why()) {
        let name = rows.iter().map(|row| row.0).collect::<Vec<_>>().join("`, `");
        let (_, unless, rule) = rows[0];
        let unless = unless.iter().map(|ok| if ok.is_empty() { "empty" } else { ok });
        let unless = unless.collect::<Vec<_>>().join(", ").replace('*', "`*`");
        let unless = if unless.is_empty() { "waived by `extensions.ignore_java`" } else { &unless };
        let _ = writeln!(out, "| `{name}` | {unless} | {} |", rule.why());
    }
    out += "\n### Accepted without effect, with a warning\n\n| option | why |\n|---|---|\n";
    for rows in names::IGNORED.chunk_by(|a, b| a.1 == b.1) {
        let name = rows.iter().map(|row| row.0).collect::<Vec<_>>().join("`, `");
        let _ = writeln!(out, "| `{name}` | {} |", rows[0].1);
    }
    out.push('\n');
    out
}

#[test]
fn the_manual_has_the_tables_of_the_code() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/jvm-gateway.md");
    let text = std::fs::read_to_string(&path).expect("docs/reference/jvm-gateway.md");
    let (before, rest) = text.split_once(BEGIN).expect("the begin mark");
    let (within, after) = rest.split_once(END).expect("the end mark");
    let tables = tables();
    if within == tables {
        return;
    }
    if std::env::var_os("TEST_UPDATE_DOCS").is_some() {
        let text = format!("{before}{BEGIN}{tables}{END}{after}");
        std::fs::write(&path, text).expect("writes");
        return;
    }
    let first_missing = tables.lines().find(|line| !within.contains(line));
    panic!(
        "docs/reference/jvm-gateway.md is outdated, starting at {first_missing:?}; run \
         TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual"
    );
}
