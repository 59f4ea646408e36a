//! Builds the users' manual as a site with a search, using mdBook.
//!
//! `docs/README.md` is its table of contents. The maintainers' pages are left out.

use std::fmt::Write as _;
use std::fs;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use pulldown_cmark::{Event, Options, Parser, Tag};
use walkdir::WalkDir;
use xtask::conda;

use crate::files::{copy, read, write};
use crate::{cache, cargo, root, run};

const MDBOOK_VERSION: &str = "0.5.2";
const INDEX: &str = "docs/README.md";
const KEYS: &str = "docs/reference/configuration.md";
const SETTINGS: &str = "docs/book.toml";
const INCLUDED: [&str; 8] = [
    "README.md",
    "CHANGELOG.md",
    "SECURITY.md",
    "NOTICE",
    "config.toml",
    "docs",
    "deploy",
    "examples/README.md",
];
const EXCLUDED: [&str; 4] = ["docs/development", "deploy/debian", "deploy/npm", SETTINGS];

/// Adds the manual to a package: the site, and the Markdown files that beegate's messages name.
pub fn ship(folder: &Path) -> Result<()> {
    copy_sources(folder)?;
    build(&folder.join("manual"))
}

/// Writes the site to a folder, and checks its links and its search.
pub fn build(out: &Path) -> Result<()> {
    // mdBook empties its destination.
    let is_empty = !out.exists() || fs::read_dir(out)?.next().is_none();
    ensure!(is_empty || out.join("toc.html").exists(), "{} has other files", out.display());
    let out = std::path::absolute(out)?;
    let book = tempfile::tempdir()?;
    let sources = book.path().join("src");
    copy_sources(&sources)?;
    for entry in WalkDir::new(&sources) {
        let page = entry?.into_path();
        if is_page(&page) {
            write(&page, &with_search_terms(&read(&page)?, page.ends_with(KEYS)))?;
        }
    }
    write(&sources.join("SUMMARY.md"), &summary()?)?;
    copy(&root().join(SETTINGS), &book.path().join("book.toml"))?;
    run(Command::new(mdbook()?).arg("build").arg(book.path()).arg("--dest-dir").arg(&out))?;
    run(Command::new("python3").arg("tests/interop/shipping/manual.py").arg(out))
}

/// Copies the pages and the files that they link to.
fn copy_sources(to: &Path) -> Result<()> {
    for entry in INCLUDED.iter().flat_map(|path| WalkDir::new(root().join(path))) {
        let from = entry?.into_path();
        let path = from.strip_prefix(root())?;
        if is_shipped(path) && is_page(path) {
            write(&to.join(path), &relink(path, read(&from)?)?)?;
        } else if is_shipped(path) {
            copy(&from, &to.join(path))?;
        }
    }
    Ok(())
}

fn is_shipped(path: &Path) -> bool {
    let is_below = |folder: &&str| path.starts_with(folder);
    INCLUDED.iter().any(is_below) && !EXCLUDED.iter().any(is_below) && root().join(path).is_file()
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// A link to a file or a folder of the repository.
struct Link {
    /// Where it stands in the page.
    range: Range<usize>,
    /// Relative to the repository.
    target: PathBuf,
    /// Empty, or with its `#`.
    anchor: String,
}

fn links(page: &Path, text: &str) -> Vec<Link> {
    let mut links = Vec::new();
    for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
        let Event::Start(Tag::Link { dest_url, .. }) = event else { continue };
        let (file, anchor) = dest_url.split_at(dest_url.find('#').unwrap_or(dest_url.len()));
        if file.is_empty() || file.contains(':') {
            continue;
        }
        let mut target = PathBuf::new();
        for component in page.with_file_name(file).components() {
            match component {
                Component::ParentDir => _ = target.pop(),
                name => target.push(name),
            }
        }
        links.push(Link { range, target, anchor: anchor.to_owned() });
    }
    links
}

/// Points links that leave the manual to `XTASK_SOURCE_URL`. Without it, they name their target.
fn relink(page: &Path, mut text: String) -> Result<String> {
    for Link { range, target, anchor } in links(page, &text).into_iter().rev() {
        if is_shipped(&target) {
            continue;
        }
        let (label, _) = text[range.clone()][1..].rsplit_once("](").context("no inline link")?;
        let target = target.to_string_lossy();
        let replacement = match std::env::var("XTASK_SOURCE_URL") {
            Ok(url) => format!("[{label}]({url}/{target}{anchor})"),
            Err(_) if target.ends_with(label.trim_matches(['`', '/'])) => format!("`{target}`"),
            Err(_) => format!("{label} (`{target}` in the source)"),
        };
        text.replace_range(range, &replacement);
    }
    Ok(text)
}

/// Repeats names as hidden words for the search, which splits only at spaces and hyphens.
///
/// An event is then found without `event=`, and a key's definition ranks above its mentions.
fn with_search_terms(text: &str, defines_keys: bool) -> String {
    let mut page = String::new();
    let mut copied = 0;
    for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
        let Event::Code(code) = event else { continue };
        let code: &str = &code;
        let is_key = defines_keys && text[..range.start].ends_with("\n| ");
        let term = if is_key { Some(code) } else { code.strip_prefix("event=") };
        if let Some(term) = term {
            let _ = write!(page, "{}<span hidden> {term} </span>", &text[copied..range.end]);
            copied = range.end;
        }
    }
    page + &text[copied..]
}

/// mdBook's table of contents: the sections of the index, and their pages under their own titles.
fn summary() -> Result<String> {
    let mut summary = format!("[Overview](README.md)\n[All pages]({INDEX})\n");
    for section in read(&root().join(INDEX))?.split("\n## ").skip(1) {
        let mut pages = links(Path::new(INDEX), section);
        pages.retain(|link| is_shipped(&link.target) && is_page(&link.target));
        if !pages.is_empty() {
            writeln!(summary, "\n# {}\n", title(section))?;
        }
        for Link { target, .. } in pages {
            let page = read(&root().join(&target))?;
            writeln!(summary, "- [{}]({})", title(&page), target.display())?;
        }
    }
    Ok(summary)
}

fn title(text: &str) -> &str {
    text.lines().next().unwrap_or_default().trim_start_matches("# ")
}

/// Installs mdBook into the cache. Without micromamba, it is compiled.
fn mdbook() -> Result<PathBuf> {
    if Command::new("micromamba").arg("--version").output().is_ok() {
        return Ok(conda(&[&format!("mdbook={MDBOOK_VERSION}")])?.join("mdbook"));
    }
    let prefix = cache()?.join("mdbook");
    let mut install = cargo();
    install.args(["install", "--locked", "--debug", "mdbook", "--version", MDBOOK_VERSION]);
    run(install.args(["--no-default-features", "--features", "search", "--root"]).arg(&prefix))?;
    Ok(prefix.join("bin/mdbook"))
}
