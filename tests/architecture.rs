//! Structural rules for the sources: allowed imports, cycles, purity, file length and links.
//!
//! `docs/development/architecture.md` explains them. The compiler enforces the crate boundaries.

#[path = "architecture/cycles.rs"]
mod cycles;
#[path = "architecture/layers.rs"]
mod layers;
#[path = "architecture/manual.rs"]
mod manual;
#[path = "architecture/variables.rs"]
mod variables;
#[path = "architecture/version.rs"]
mod version;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// A folder, a crate that it depends on, and the items of that crate that it may import.
const MAY_IMPORT: &[(&str, &str, &[&str])] = &[
    ("admin/", "beegate_actors", &["gateway", "Gateway"]),
    (
        "admin/",
        "beegate_auth",
        &[
            "AccessToken",
            "ApiFailover",
            "Authenticator",
            "ClientCredentials",
            "caller_header",
            "token_request",
        ],
    ),
    ("api/", "beegate_actors", &["gateway", "Gateway", "SessionHandle"]),
    (
        "api/",
        "beegate_auth",
        &[
            "Access",
            "Authenticator",
            "Claimant",
            "ClusterReader",
            "DocumentPermission",
            "Grant",
            "Identity",
            "LastToken",
            "Lease",
            "Protection",
            "Refusal",
            "SharedSubject",
            "StartError",
            "TenantChecks",
            "caller_header",
        ],
    ),
    ("api/", "beegate_wire", &["record", "msgpack", "DecodeError"]),
    ("common/auth/core/", "crate", &["core"]),
    ("common/auth/core/", "beegate_runtime", &[]),
    ("cluster/gossip/", "beegate_wire", &["swim", "broker_info", "configuration"]),
    ("telemetry/request_log/", "beegate_wire", &["msgpack", "DecodeError"]),
    ("rules/routing/", "beegate_wire", &["record", "msgpack", "DecodeError"]),
    ("cli/", "beegate_broker", &["dry_run", "similar"]),
];

/// Sans-IO modules, followed by the names that they must not use.
const PURE: &[&str] = &[
    "model",
    "common/error",
    "wire",
    "cluster/gossip",
    "rules/routing",
    "rules/jobs",
    "rules/limits/quota",
    "cluster/fleet",
    "common/access/rules",
    "common/access/deployment",
    "common/auth/core",
    "broker/engine",
    "broker/bpmn",
    "broker/dmn",
    "broker/feel",
    "common/xml",
];
const IMPURE: &[&str] = &[
    "tokio::",
    "actix",
    "std::net::Tcp",
    "std::net::Udp",
    "std::thread",
    "std::fs",
    "Instant::now",
    "SystemTime::now",
    "rand::rng()",
    "thread_rng",
];

/// Cycles that are allowed because the algorithm is recursive: the crate's folder, the prefixes of
/// the file names, and the reason.
const RECURSIVE: &[(&str, &[&str], &str)] = &[
    (
        "broker/dmn",
        &["eval/decision", "eval/knowledge"],
        "decisions call functions, which evaluate decisions",
    ),
    ("broker/feel", &["model/"], "functions are values, and contain expressions and values"),
    ("broker/feel", &["eval/", "builtins/"], "expressions call functions, which evaluate others"),
    ("broker/engine", &["element/"], "scopes activate children, whose end completes the scope"),
];

const LINES_MAX: usize = 600;

/// The folder of the crate that a file belongs to; empty for the root crate.
fn crate_of(file: &str) -> &str {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut folders = Path::new(file).ancestors().skip(1);
    let own = folders.find(|folder| root.join(folder).join("Cargo.toml").exists());
    own.and_then(Path::to_str).unwrap_or_default()
}

fn sources() -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut pending = vec![root.clone()];
    let mut files: Vec<PathBuf> = Vec::new();
    while let Some(folder) = pending.pop() {
        for entry in fs::read_dir(folder).expect("a folder of the sources") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                if !path.ends_with("generated") {
                    pending.push(path);
                }
            } else if path.extension().is_some_and(|e| e == "rs") {
                files.push(path);
            }
        }
    }
    files.sort();
    files
        .into_iter()
        .map(|path| {
            let name = path.strip_prefix(&root).expect("below src").display().to_string();
            (name, fs::read_to_string(path).expect("readable"))
        })
        .collect()
}

/// The part of a file that ships: everything before its inline tests.
fn shipped(text: &str) -> &str {
    text.split_once("#[cfg(test)]\nmod tests {").map_or(text, |(shipped, _)| shipped)
}

fn without_comments(text: &str) -> String {
    text.lines().filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n")
}

/// The top-level items of crate `of` that the code names.
fn imports(code: &str, of: &str) -> BTreeSet<String> {
    let named = |rest: &str| match rest.strip_prefix('{') {
        Some(group) => group_items(group).iter().map(|member| segment(member)).collect(),
        None => vec![segment(rest)],
    };
    code.split(&format!("{of}::")).skip(1).flat_map(named).collect()
}

fn segment(path: &str) -> String {
    path.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
}

/// The items of a brace group. `group` starts after the opening brace.
fn group_items(group: &str) -> Vec<String> {
    let mut depth = 0;
    let mut all = vec![String::new()];
    for c in group.chars() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            _ => {}
        }
        match (c, all.last_mut()) {
            (',', _) if depth == 0 => all.push(String::new()),
            (_, Some(last)) if !(c.is_whitespace() && last.is_empty()) => last.push(c),
            _ => {}
        }
    }
    all.retain(|member| !member.trim().is_empty());
    all
}

#[test]
fn crates_import_only_the_facades_of_other_crates() {
    let mut wrong = Vec::new();
    for (file, text) in sources() {
        for (_, of, allowed) in MAY_IMPORT.iter().filter(|(folder, ..)| file.starts_with(folder)) {
            let named = imports(&without_comments(shipped(&text)), of);
            let others = named.iter().filter(|name| !allowed.contains(&name.as_str()));
            wrong.extend(others.map(|name| format!("{file} must not name {of}::{name}")));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn the_manual_lists_every_crate() {
    let manual = include_str!("../docs/development/architecture.md");
    for folder in sources().iter().filter_map(|(file, _)| file.strip_suffix("/lib.rs")) {
        assert!(manual.contains(&format!("\n| `{folder}` |")), "it lacks {folder}");
    }
}

#[test]
fn there_are_no_import_cycles() {
    let mut crates: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
    for (file, text) in sources() {
        let own = crate_of(&file);
        let name = file[own.len()..].trim_start_matches('/').to_owned();
        crates.entry(own.to_owned()).or_default().push((name, text));
    }
    let mut wrong = Vec::new();
    for (own, files) in &crates {
        let allowed = |cycle: &Vec<&str>| {
            RECURSIVE.iter().filter(|(of, ..)| of == own).any(|(_, prefixes, _)| {
                cycle.iter().all(|file| prefixes.iter().any(|prefix| file.starts_with(prefix)))
            })
        };
        let cycles = cycles::cycles(files).into_iter().filter(|cycle| !allowed(cycle));
        wrong.extend(cycles.map(|cycle| format!("src/{own}: {}", cycle.join(" "))));
    }
    let hint = "import from the defining file, or move what these files share into its own file";
    assert!(wrong.is_empty(), "{hint}:\n{}", wrong.join("\n"));
}

#[test]
fn cores_are_pure() {
    let mut wrong = Vec::new();
    for (file, text) in sources() {
        // Test modules are not shipped, whether at the end of a file or in one of their own.
        let core = PURE.iter().any(|prefix| file.starts_with(&format!("{prefix}/")));
        if !core || file.contains("/tests/") || file.ends_with("build.rs") {
            continue;
        }
        let code = without_comments(shipped(&text));
        for word in IMPURE {
            if code.contains(word) {
                wrong.push(format!("{file} uses {word}"));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn files_are_at_most_600_lines() {
    let long: Vec<_> = sources()
        .into_iter()
        .map(|(file, text)| (file, shipped(&text).lines().count()))
        .filter(|(_, lines)| *lines > LINES_MAX)
        .collect();
    assert!(long.is_empty(), "files over {LINES_MAX} lines: {long:?}");
}

#[test]
fn files_have_a_module_comment() {
    let undocumented: Vec<_> = sources()
        .into_iter()
        .filter(|(_, text)| !text.starts_with("//!"))
        .map(|(file, _)| file)
        .collect();
    assert!(undocumented.is_empty(), "without a module comment: {undocumented:?}");
}

/// Whether a statement has the form `let (a, b) = (x, y);`.
fn binds_several_values(statement: &str) -> bool {
    let words: Vec<_> = statement.split_whitespace().collect();
    let statement = words.join(" ");
    let Some((_, values)) = statement.split_once(") = (") else { return false };
    let mut depth = 1;
    for (at, c) in values.char_indices() {
        match c {
            '(' => depth += 1,
            ')' if depth == 1 => return at + 1 == values.len(),
            ')' => depth -= 1,
            _ => {}
        }
    }
    false
}

#[test]
fn a_statement_binds_one_value() {
    assert!(binds_several_values("let (a, b) =\n (f(x), y)"));
    assert!(!binds_several_values("let (a, b) = (x + y).split()"));
    assert!(!binds_several_values("let (Some(a), Some(b)) = (x, y) else { return }"));
    let mut wrong = Vec::new();
    for (file, text) in sources() {
        for (at, _) in text.match_indices("  let (") {
            let statement = text[at..].split(';').next().unwrap_or_default();
            if binds_several_values(statement) {
                wrong.push(format!("{file}: {}", statement.trim()));
            }
        }
    }
    assert!(wrong.is_empty(), "write one `let` for each name:\n{}", wrong.join("\n"));
}

#[test]
fn every_listed_folder_exists() {
    let files = sources();
    for folder in MAY_IMPORT.iter().map(|(folder, ..)| folder).chain(PURE) {
        assert!(files.iter().any(|(file, _)| file.starts_with(folder)), "{folder}");
    }
}

/// A newer compiler finds more cases of a lint, and `cargo install` uses the user's compiler.
#[test]
fn only_unsafe_code_is_refused_by_a_lint_of_the_compiler() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut manifests = BTreeSet::from([root.join("Cargo.toml"), root.join("proto/Cargo.toml")]);
    let mut refusals = Vec::new();
    for (file, text) in sources() {
        for attribute in text.lines().filter(|line| line.trim_start().starts_with('#')) {
            if attribute.contains("deny(") || attribute.contains("forbid(") {
                refusals.push(format!("{file}: {attribute}"));
            }
        }
        manifests.insert(root.join("src").join(file).with_file_name("Cargo.toml"));
    }
    for manifest in manifests.iter().filter(|manifest| manifest.exists()) {
        let text = fs::read_to_string(manifest).expect("readable");
        let mut table = "";
        for line in text.lines() {
            if line.starts_with('[') {
                table = line;
            }
            let is_refusal = line.contains("\"deny\"") || line.contains("\"forbid\"");
            if is_refusal && table.ends_with("lints.rust]") {
                refusals.push(line.to_owned());
            }
        }
    }
    assert_eq!(refusals, [r#"unsafe_code = "forbid""#]);
}

#[test]
fn only_inline_tests_are_cut_from_a_file() {
    let code = "#[cfg(test)]\nmod tests;\nfn ships() {}\n";
    assert_eq!(shipped(code), code);
    assert_eq!(shipped("fn ships() {}\n#[cfg(test)]\nmod tests {\n}\n"), "fn ships() {}\n");
}

#[test]
fn imports_are_read_through_braces() {
    let code = "use crate::{wire::{sbe, frame::X}, model};\nlet y = crate::net::dial::z();";
    let found: Vec<_> = imports(code, "crate").into_iter().collect();
    assert_eq!(found, ["model", "net", "wire"]);
}

/// Sections of `docs/development/protocol` by document, and the numbers of the decisions.
fn documents() -> (BTreeSet<String>, BTreeSet<String>) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/development");
    let mut sections = BTreeSet::new();
    let mut decisions = BTreeSet::new();
    for entry in fs::read_dir(root.join("protocol")).expect("the facts of the protocol") {
        let path = entry.expect("an entry").path();
        let document = path.file_stem().expect("a name").display().to_string();
        for line in fs::read_to_string(&path).expect("readable").lines() {
            let Some(title) = line.strip_prefix('#') else { continue };
            let number = title.trim_start_matches('#').split_whitespace().next();
            let number = number.map(|n| n.trim_end_matches('.').to_owned());
            sections.extend(number.map(|number| format!("{document} §{number}")));
        }
    }
    for entry in fs::read_dir(root.join("adr")).expect("the decisions") {
        let name = entry.expect("an entry").file_name().into_string().expect("a plain name");
        let Some((number, _)) = name.split_once('-') else { continue };
        assert!(decisions.insert(number.to_owned()), "two decisions have the number {number}");
    }
    (sections, decisions)
}

/// The citations in a text (`document §1.2`, `ADR 0001`), including those that span lines.
fn citations(text: &str) -> Vec<String> {
    let marks = |word: &&str| !matches!(*word, "//" | "///" | "//!");
    let words: Vec<&str> = text.split_whitespace().filter(marks).collect();
    let number = |word: &str| -> String {
        let end = word.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(word.len());
        word[..end].trim_end_matches('.').to_owned()
    };
    let mut cited = Vec::new();
    for pair in words.windows(2) {
        let name = pair[0].trim_start_matches(['(', '`']).trim_end_matches([',', '`']);
        match pair[1].strip_prefix('§') {
            // The second section of one citation.
            Some(_) if matches!(name, "and" | "to") || name.starts_with('§') => {}
            Some(section) => cited.push(format!("{name} §{}", number(section))),
            None if name == "ADR" => cited.push(format!("ADR {}", number(pair[1]))),
            None => {}
        }
    }
    cited
}

#[test]
fn citations_name_sections_and_decisions_that_exist() {
    let text = "//! Numbers (config §1–§3, see rest-v2\n//! §2.1 and §3.6), ADR 0002.";
    assert_eq!(citations(text), ["config §1", "rest-v2 §2.1", "ADR 0002"]);
    let (sections, decisions) = documents();
    let mut wrong = Vec::new();
    for (file, text) in sources() {
        for cited in citations(&text) {
            let exists = match cited.strip_prefix("ADR ") {
                Some(number) => decisions.contains(number),
                None => sections.contains(&cited),
            };
            if !exists {
                wrong.push(format!("{file} cites {cited}"));
            }
        }
    }
    let next = decisions.len() + 1;
    for number in 1..next {
        let number = format!("{number:04}");
        assert!(decisions.contains(&number), "there is no decision {number}");
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}
