//! The links of the manual.

use std::fs;
use std::path::{Path, PathBuf};

/// The entries of a folder.
fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path())
}

fn is_page(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "md")
}

/// The pages in and below a folder.
fn pages(folder: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| if path.is_dir() { pages(&path) } else { vec![path] };
    entries(folder).flat_map(below).filter(|file| is_page(file)).collect()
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

#[test]
fn links_resolve() {
    let top = [".", "examples"].into_iter().flat_map(|folder| entries(Path::new(folder)));
    let below = ["docs", "deploy"].into_iter().flat_map(|folder| pages(Path::new(folder)));
    let mut wrong = Vec::new();
    for page in top.filter(|file| is_page(file)).chain(below) {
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
