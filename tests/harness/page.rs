//! Checks of the web pages that are embedded in the binary.

/// Asserts that a page is small, references no other origin, and includes every file that it
/// references. `files` has their names and contents.
pub fn check<'a>(files: impl Iterator<Item = (&'a str, &'a str)>, size_max: usize) {
    let files: Vec<_> = files.collect();
    let size: usize = files.iter().map(|(_, body)| body.len()).sum();
    assert!(size < size_max, "{size} bytes");
    for (name, body) in &files {
        let body = body.replace("http://www.w3.org/2000/svg", "");
        for foreign in ["http://", "https://", "innerHTML", "outerHTML", "eval(", "style=\""] {
            assert!(!body.contains(foreign), "{name} has {foreign}");
        }
    }
    let is_route =
        |name: &str| name.starts_with("../v2") || name.starts_with("page/") || name == "links.json";
    let named = files.iter().flat_map(|(file, body)| {
        let folder = &file[..file.find('/').map_or(0, |slash| slash + 1)];
        body.split(['"', '\'']).filter_map(move |word| {
            match word.trim_start_matches('/').split_once('/')? {
                (".", name) => Some(format!("{folder}{name}")),
                (".." | "page", name) if !is_route(name) => Some(name.to_owned()),
                _ => None,
            }
        })
    });
    let named: std::collections::BTreeSet<String> = named.collect();
    let there =
        files.iter().map(|&(name, _)| name.to_owned()).filter(|name| name != "page.html").collect();
    assert_eq!(named, there, "what is named, and what is there");
}
