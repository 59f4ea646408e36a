//! Detection of import cycles between the files of one crate.
//!
//! A file depends on every file that it names in a `use` or in a written-out path. A `pub use` is an
//! import like any other, so importing a name through a re-export depends on the re-exporting file.
//! Dependencies through method calls are not detected.

use std::collections::{BTreeMap, BTreeSet};

/// The segments of a module path, or of a path to an item.
type Path<'t> = Vec<&'t str>;

/// A source file without its tests.
struct Module<'t> {
    file: &'t str,
    /// The paths that it names, as written.
    named: Vec<Path<'t>>,
}

type Modules<'t> = BTreeMap<Path<'t>, Module<'t>>;

/// Returns the groups of files that depend on each other, smallest first. `files` holds each file's
/// name relative to the crate, and its content.
pub fn cycles(files: &[(String, String)]) -> Vec<Vec<&str>> {
    let tests: Vec<Path> = files.iter().flat_map(|(file, text)| test_modules(file, text)).collect();
    let shipped = files.iter().map(|(file, text)| (module_path(file), file, text));
    let shipped = shipped.filter(|(path, ..)| !tests.iter().any(|test| path.starts_with(test)));
    let modules: Modules =
        shipped.map(|(path, file, text)| (path, Module::read(file, text))).collect();
    let needs: BTreeMap<&str, BTreeSet<&str>> =
        modules.iter().map(|(path, module)| (module.file, module.needs(path, &modules))).collect();
    let reached: BTreeMap<&str, BTreeSet<&str>> =
        needs.keys().map(|file| (*file, reachable(file, &needs))).collect();
    let mut groups: BTreeSet<(usize, Vec<&str>)> = BTreeSet::new();
    for (file, others) in &reached {
        let cycle = others.iter().filter(|other| reached[**other].contains(file));
        let cycle: Vec<&str> = cycle.copied().collect();
        if cycle.len() > 1 {
            groups.insert((cycle.len(), cycle));
        }
    }
    groups.into_iter().map(|(_, files)| files).collect()
}

fn reachable<'t>(from: &str, needs: &BTreeMap<&'t str, BTreeSet<&'t str>>) -> BTreeSet<&'t str> {
    let mut found = BTreeSet::new();
    let mut pending: Vec<&str> = needs[from].iter().copied().collect();
    while let Some(next) = pending.pop() {
        if found.insert(next) {
            pending.extend(&needs[next]);
        }
    }
    found
}

fn module_path(file: &str) -> Path<'_> {
    let name = file.trim_suffix(".rs");
    let name = name.trim_suffix("/mod");
    if name == "lib" { Vec::new() } else { name.split('/').collect() }
}

/// The modules that a file declares under `#[cfg(test)]` and that have their own file.
fn test_modules<'t>(file: &'t str, text: &'t str) -> Vec<Path<'t>> {
    let declared = text.split("#[cfg(test)]\n").skip(1).filter_map(|rest| {
        let line = rest.lines().find(|line| !line.starts_with("#["))?;
        let name = line.strip_suffix(';')?.rsplit_once("mod ")?.1;
        Some(module_path(file).into_iter().chain([name]).collect())
    });
    declared.collect()
}

/// Resolves a path from the crate root. Returns `None` for external crates and local items.
fn absolute<'t>(module: &[&'t str], path: &[&'t str], modules: &Modules<'t>) -> Option<Path<'t>> {
    let (first, rest) = path.split_first()?;
    match *first {
        "crate" => Some(rest.to_vec()),
        "self" => Some([module, rest].concat()),
        "super" => {
            let (_, parent) = module.split_last()?;
            match rest.first() {
                Some(&"super") => absolute(parent, rest, modules),
                _ => Some([parent, rest].concat()),
            }
        }
        child => {
            let path = [module, path].concat();
            modules
                .contains_key(&path[..=module.len()])
                .then_some(path)
                .filter(|_| !child.is_empty())
        }
    }
}

/// The file of the innermost module on the path.
fn owner<'t>(path: &[&'t str], modules: &Modules<'t>) -> Option<&'t str> {
    (0..=path.len()).rev().find_map(|length| modules.get(&path[..length])).map(|found| found.file)
}

impl<'t> Module<'t> {
    fn read(file: &'t str, text: &'t str) -> Self {
        let mut module = Self { file, named: Vec::new() };
        let words = words(text);
        let mut at = 0;
        while let Some(word) = words.get(at) {
            let before = at.checked_sub(1).map_or("", |at| words[at]);
            if *word == "use" {
                let end = words[at..].iter().position(|word| *word == ";").unwrap_or(1) + at;
                module.named.extend(imported(&words[at + 1..end]));
                at = end;
            } else if is_name(word) && before != "::" {
                let pairs = words[at..].chunks(2);
                let others =
                    pairs.take_while(|pair| is_name(pair[0])).scan(true, |continues, pair| {
                        std::mem::replace(continues, pair.get(1) == Some(&"::")).then_some(pair[0])
                    });
                let path: Path = others.collect();
                if path.len() > 1 {
                    module.named.push(path);
                }
            }
            at += 1;
        }
        module
    }

    /// The other files that this one depends on.
    fn needs(&self, module: &[&'t str], modules: &Modules<'t>) -> BTreeSet<&'t str> {
        let named = self.named.iter().filter_map(|path| absolute(module, path, modules));
        let files = named.filter_map(|path| owner(&path, modules));
        files.filter(|file| *file != self.file).collect()
    }
}

fn is_name(word: &str) -> bool {
    word.starts_with(|first: char| first.is_alphabetic() || first == '_')
}

/// The paths of one `use` declaration, with its braces expanded.
fn imported<'t>(words: &[&'t str]) -> Vec<Path<'t>> {
    let mut found = Vec::new();
    let mut path = Path::new();
    let mut braces = vec![0];
    let mut add = |path: &mut Path<'t>, open: usize| {
        if path.len() > open {
            found.push(path.clone());
        }
        path.truncate(open);
    };
    let mut before = "";
    for word in words {
        let open = braces.last().copied().unwrap_or_default();
        match *word {
            "::" | "as" => {}
            "{" => braces.push(path.len()),
            "," => add(&mut path, open),
            "}" => {
                add(&mut path, open);
                braces.pop();
                path.truncate(braces.last().copied().unwrap_or_default());
            }
            _ if before == "as" => {}
            _ => path.push(word),
        }
        before = word;
    }
    add(&mut path, 0);
    found
}

/// The length of the literal or comment at the start of `text`, if there is one.
fn skipped(text: &str) -> Option<usize> {
    let until = |end: &str, from: usize| {
        text.get(from..)?.find(end).map_or(Some(text.len()), |at| Some(at + from + end.len()))
    };
    match text.as_bytes() {
        [b'/', b'/', ..] => until("\n", 2),
        [b'r', b'"', ..] => until("\"", 2),
        [b'r', b'#', b'"', ..] => until("\"#", 3),
        [b'\'', b'\\', _, b'\'', ..] => Some(4),
        [b'\'', b'"', b'\'', ..] => Some(3),
        [b'"', rest @ ..] => {
            let mut escaped = false;
            let ends = |byte: &u8| {
                let ends = *byte == b'"' && !escaped;
                escaped = *byte == b'\\' && !escaped;
                ends
            };
            Some(rest.iter().position(ends).map_or(text.len(), |at| at + 2))
        }
        _ => None,
    }
}

/// Splits non-test code into names, `::` and punctuation. Comments, literals and the paths in
/// `pub(in …)` are dropped.
fn words(text: &str) -> Vec<&str> {
    let is_module = |at: usize| {
        let line = text[at..].lines().nth(1).unwrap_or_default();
        line.contains("mod ") && line.ends_with('{')
    };
    let tests = text.match_indices("#[cfg(test)]\n").map(|(at, _)| at).find(|at| is_module(*at));
    let mut rest = &text[..tests.unwrap_or(text.len())];
    let mut words = Vec::new();
    while let Some(first) = rest.chars().next() {
        let (word, end) = if let Some(end) = skipped(rest) {
            ("", end)
        } else if rest.starts_with("pub(in ") {
            ("pub", rest.find(')').map_or(rest.len(), |at| at + 1))
        } else if rest.starts_with("::") {
            ("::", 2)
        } else {
            let ends = |c: char| !c.is_alphanumeric() && c != '_';
            let end = rest.find(ends).unwrap_or(rest.len()).max(first.len_utf8());
            (rest[..end].trim(), end)
        };
        if !word.is_empty() {
            words.push(word);
        }
        rest = &rest[end..];
    }
    words
}

#[test]
fn cycles_are_found_through_braces_and_re_exports() {
    let files = |c: &str| {
        [
            ("lib.rs", "pub mod a;"),
            ("a/mod.rs", "mod b;\nmod c;\npub use b::{self as other, B};\n"),
            ("a/b.rs", "use super::{c::{self, C}};\npub struct B;"),
            ("a/c.rs", c),
            ("d.rs", "use crate::a::B;\n#[cfg(test)]\nmod tests {\n use crate::e::E; }"),
            ("e.rs", "// crate::d::D\nconst E: &str = \"crate::d::D\";\nfn f() { crate::d::g() }"),
        ]
        .map(|(file, text)| (file.to_owned(), text.to_owned()))
    };
    assert_eq!(cycles(&files("use super::b::B;")), [["a/b.rs", "a/c.rs"]]);
    for c in ["use super::B;", "fn f(_: crate::a::B) {}", "use crate::{a::{x, B as Y}};"] {
        assert_eq!(cycles(&files(c)), [["a/b.rs", "a/c.rs", "a/mod.rs"]], "{c}");
    }
    for c in ["use std::a::B;", "pub(in crate::a::b) struct C;", "// super::b::B"] {
        assert_eq!(cycles(&files(c)), Vec::<Vec<&str>>::new(), "{c}");
    }
}
