//! The links and commands of the manual, and the keys, source files and tests that it names.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The entries of a folder.
fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path())
}

fn is_page(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "md")
}

/// The files in and below a folder.
pub(super) fn files(folder: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| if path.is_dir() { files(&path) } else { vec![path] };
    entries(folder).flat_map(below).collect()
}

/// The pages in and below a folder.
fn pages(folder: &Path) -> Vec<PathBuf> {
    files(folder).into_iter().filter(|file| is_page(file)).collect()
}

/// The file and the anchor of each link of a page, except links to other sites.
fn links(page: &Path) -> Vec<(PathBuf, String)> {
    let text = fs::read_to_string(page).expect("readable");
    let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    let target = |link: &str| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let file = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
        (file, anchor.to_owned())
    };
    links.filter(|link| !link.contains("://")).map(target).collect()
}

/// The anchor that GitHub gives a heading.
fn anchor_of(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    text.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

/// The pages for users and contributors.
fn all_pages() -> Vec<PathBuf> {
    let top = [".", "examples"].into_iter().flat_map(|folder| entries(Path::new(folder)));
    let below = ["docs", "deploy"].into_iter().flat_map(|folder| pages(Path::new(folder)));
    top.filter(|file| is_page(file)).chain(below).collect()
}

#[test]
fn links_resolve() {
    let mut wrong = Vec::new();
    for page in all_pages() {
        for (file, anchor) in links(&page) {
            let has_heading = |text: String| {
                text.lines().any(|line| line.starts_with('#') && anchor_of(line) == anchor)
            };
            if !(file.exists() && anchor.is_empty()
                || fs::read_to_string(&file).is_ok_and(has_heading))
            {
                wrong.push(format!("{}: {}#{anchor}", page.display(), file.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// The lines of a page that readers paste into a shell, without scripts and the text of other files.
fn pasted_lines(page: &str) -> Vec<&str> {
    let mut pasted = Vec::new();
    let mut in_block = false;
    let mut is_pasted = false;
    let mut in_here_document = false;
    let mut previous = "";
    for line in page.lines().map(str::trim).filter(|line| !line.is_empty()) {
        if let Some(language) = line.strip_prefix("```") {
            let is_shell = ["", "sh", "shell", "bash", "zsh", "console"].contains(&language);
            let is_file = previous.starts_with("<!-- save:") || previous.starts_with("<!-- file:");
            in_block = !in_block;
            is_pasted = in_block && is_shell && !is_file;
            in_here_document = false;
        } else if previous.starts_with("```") && line.starts_with("#!") {
            is_pasted = false;
        } else if in_here_document {
            in_here_document = line != "EOF";
        } else if is_pasted {
            pasted.push(line);
            in_here_document = line.contains("<<") && line.contains("EOF");
        }
        previous = line;
    }
    pasted
}

/// An interactive zsh, the default shell of macOS, takes a comment for arguments or a command.
#[test]
fn commands_that_readers_paste_have_no_comments() {
    let mut checked = 0;
    let mut wrong = Vec::new();
    for page in all_pages() {
        let text = fs::read_to_string(&page).expect("readable");
        for line in pasted_lines(&text) {
            checked += 1;
            if line.split_whitespace().any(|word| word.starts_with('#')) {
                wrong.push(format!("{}: {line}", page.display()));
            }
        }
    }
    assert!(checked > 0);
    assert!(wrong.is_empty(), "move these comments into the text:\n{}", wrong.join("\n"));
}

/// The spans of a page that are set as code.
fn code_spans(page: &str) -> Vec<String> {
    let text = fs::read_to_string(page).expect("readable");
    let prose = text.split("```").step_by(2);
    prose.flat_map(|part| part.split('`').skip(1).step_by(2)).map(str::to_owned).collect()
}

/// The configuration keys that are in a section, as `section.key`.
fn configuration_keys() -> Vec<String> {
    let defaults = fs::read_to_string("src/config/defaults.toml").expect("the defaults");
    let mut section = None;
    let mut keys = Vec::new();
    for line in defaults.lines().filter(|line| !line.starts_with('#')) {
        if let Some(name) = line.strip_prefix('[') {
            section = name.strip_suffix(']');
        } else if let (Some(section), Some((key, _))) = (section, line.split_once(" = ")) {
            keys.push(format!("{section}.{key}"));
        }
    }
    keys
}

#[test]
fn the_page_of_limits_names_every_limit_and_no_unknown_key() {
    let keys = configuration_keys();
    let named = code_spans("docs/reference/limits.md");
    let limits: Vec<_> = keys.iter().filter(|key| key.starts_with("limits.")).collect();
    assert!(!limits.is_empty());
    for key in limits {
        assert!(named.contains(key), "the page lacks {key}");
    }
    for name in named.iter().filter(|name| name.contains('.') && *name != "search.db") {
        let key = name.split_once('/').map_or(name.as_str(), |(key, _part)| key);
        assert!(keys.iter().any(|known| known == key), "{name} is not a key");
    }
}

#[test]
fn the_architecture_names_only_source_files_that_exist() {
    let named = code_spans("docs/development/architecture.md");
    let is_source = |name: &&String| Path::new(name).extension().is_some_and(|ext| ext == "rs");
    let files: Vec<_> = named.iter().filter(is_source).filter(|name| name.contains('/')).collect();
    assert!(!files.is_empty());
    for file in files {
        let exists = |root: &&str| Path::new(root).join(file).exists();
        assert!([".", "src", "src/broker"].iter().any(exists), "{file} does not exist");
    }
}

#[test]
fn the_architecture_lists_each_request_to_the_fleet_with_its_seal() {
    let page = fs::read_to_string("docs/development/architecture.md").expect("the page");
    let source = fs::read_to_string("src/actors/fleet/subjects.rs").expect("the subjects");
    let declarations: Vec<_> = source.split("FleetSubject::new(\"").skip(1).collect();
    assert!(!declarations.is_empty());
    for declaration in declarations {
        let (subject, rest) = declaration.split_once("\", ").expect("a name and a seal");
        let row = page.lines().find(|row| row.starts_with(&format!("| `{subject}` |")));
        let row = row.unwrap_or_else(|| panic!("it lacks {subject}"));
        assert_eq!(row.ends_with("| always |"), rest.starts_with("Seal::Always"), "{row}");
    }
}

#[test]
fn each_intervention_names_tests_that_exist() {
    let mut sources = String::new();
    for folder in ["src", "tests/api", "tests/operations", "tests/cores", "tests/simulation"] {
        for file in files(Path::new(folder)) {
            if file.extension().is_some_and(|extension| extension == "rs") {
                sources += &fs::read_to_string(file).expect("readable");
            }
        }
    }
    let page = fs::read_to_string("docs/development/interventions.md").expect("the page");
    let is_row = |line: &&str| line.starts_with("| ") && !line.ends_with("| test |");
    let rows: Vec<_> = page.lines().filter(is_row).collect();
    assert!(!rows.is_empty());
    for row in rows {
        let (_, last_cell) = row.rsplit_once(" | ").expect("several cells");
        assert!(last_cell.contains('`'), "this row names no test: {row}");
        for test in last_cell.split('`').skip(1).step_by(2) {
            assert!(sources.contains(&format!("fn {test}(")), "{test} does not exist");
        }
    }
}

/// Signals that no test causes, each with the reason.
const UNTESTED: &[(&str, &str)] =
    &[("event=file_limit_not_raised", "a process may always raise its soft limit to the hard one")];

/// Tests that compare the names of all metrics, and so show nothing about one of them.
const LISTS_OF_METRICS: [&str; 2] = ["jvm_metrics.rs", "metrics.rs"];

/// The code of the tests that run a gateway in `cargo test`, and of unit tests, without comments.
fn test_code() -> String {
    let mut code = String::new();
    for folder in ["src", "tests/api", "tests/operations", "tests/overload"] {
        for file in files(Path::new(folder)) {
            let is_list = |name| file == Path::new("tests/operations").join(name);
            if file.extension().is_none_or(|it| it != "rs") || LISTS_OF_METRICS.iter().any(is_list)
            {
                continue;
            }
            let text = fs::read_to_string(&file).expect("readable");
            let is_test = file.iter().any(|part| part == "tests" || part == "tests.rs");
            let start = if is_test { 0 } else { super::shipped(&text).len() };
            for line in super::without_comments(&text[start..]).lines() {
                code += line.split_once(" // ").map_or(line, |(code, _comment)| code);
                code += "\n";
            }
        }
    }
    code
}

/// The events in a text, each as `event=name`.
fn events(text: &str) -> BTreeSet<String> {
    let names = text.split("event=").skip(1).map(super::segment);
    names.filter(|name| !name.is_empty()).map(|name| format!("event={name}")).collect()
}

/// The documented metrics in a text. A histogram also counts with the suffix of a series.
fn metrics(text: &str) -> BTreeSet<String> {
    // With its colons, a path of the crate `beegate_actors` differs from the metric.
    let words: BTreeSet<_> =
        text.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)).collect();
    let mut found = BTreeSet::new();
    let page = fs::read_to_string("docs/reference/metrics.md").expect("the page");
    for row in page.lines() {
        let suffixes: &[&str] = match row.split(" | ").nth(1) {
            Some("counter" | "gauge") => &[""],
            Some("histogram") => &["", "_bucket", "_count", "_sum"],
            _ => continue,
        };
        let name = row.split('`').nth(1).expect("a name");
        if suffixes.iter().any(|suffix| words.contains(format!("{name}{suffix}").as_str())) {
            found.insert(name.to_owned());
        }
    }
    found
}

#[test]
fn each_signal_that_operators_are_told_to_watch_has_a_test() {
    let read = |file: &Path| fs::read_to_string(file).expect("readable");
    let mut signals = events(&read(Path::new("README.md")));
    for page in ["docs", "deploy"].into_iter().flat_map(|folder| pages(Path::new(folder))) {
        signals.extend(events(&read(&page)));
    }
    assert!(!signals.is_empty());
    for file in [
        "deploy/grafana/beegate.json",
        "deploy/helm/beegate/rules.yaml",
        "docs/guides/troubleshoot.md",
    ] {
        let named = metrics(&read(Path::new(file)));
        assert!(!named.is_empty(), "{file} names no metric");
        signals.extend(named);
    }
    let code = test_code();
    for tested in events(&code).union(&metrics(&code)) {
        signals.remove(tested);
        assert!(UNTESTED.iter().all(|(name, _)| name != tested), "{tested} is no exception now");
    }
    for (name, _reason) in UNTESTED {
        signals.remove(*name);
    }
    assert!(signals.is_empty(), "no test names {signals:#?}");
}

#[test]
fn the_index_lists_every_page() {
    let real = |file: &Path| file.canonicalize().ok();
    let mut missing = Vec::new();
    for page in pages(Path::new("docs")) {
        // A folder with a README of its own lists its pages there.
        let own = page.with_file_name("README.md");
        let index = if own.exists() && own != page { own } else { "docs/README.md".into() };
        if page != index && !links(&index).iter().any(|(file, _)| real(file) == real(&page)) {
            missing.push(format!("{} lacks {}", index.display(), page.display()));
        }
    }
    assert!(missing.is_empty(), "\n{}", missing.join("\n"));
}
