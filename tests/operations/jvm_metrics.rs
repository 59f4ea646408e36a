//! Checks that every metric of the JVM gateway is exported, or that docs/reference/metrics.md explains why
//! not.

use std::collections::{BTreeMap, BTreeSet};

use crate::exposition::Family;
use crate::metrics::{repository, scraped};

/// Type of a family, and the names of its labels if it has series.
type Shape = (String, Option<BTreeSet<String>>);

/// The families of a recorded scrape of the JVM gateway, whose label lists end with a comma.
fn recorded() -> BTreeMap<String, Shape> {
    let text = repository("tests/vectors/monitoring/prometheus-8.6.0.txt");
    let mut families: BTreeMap<String, Shape> = BTreeMap::new();
    let mut current = String::new();
    for line in text.lines().filter(|line| !line.starts_with("# HELP ")) {
        if let Some(declaration) = line.strip_prefix("# TYPE ") {
            let (name, kind) = declaration.split_once(' ').expect("a type");
            families.insert(name.to_owned(), (kind.to_owned(), None));
            name.clone_into(&mut current);
            continue;
        }
        assert!(line.starts_with(&current), "{line} is not of {current}");
        let labels = line.split_once('{').map_or("", |(_, rest)| rest);
        let labels = labels.rsplit_once('}').map_or("", |(labels, _)| labels);
        let names = labels.split("\",").filter_map(|label| Some(label.split_once("=\"")?.0));
        let names = names.filter(|name| !["le", "quantile"].contains(name)).map(str::to_owned);
        let shape = families.get_mut(&current).expect("declared before");
        shape.1.get_or_insert_default().extend(names);
    }
    families
}

fn shape(family: &Family) -> Shape {
    let names = family.samples.iter().flat_map(|(_, labels, _)| labels.keys());
    let names: BTreeSet<String> = names.filter(|name| *name != "le").cloned().collect();
    (family.kind.clone(), (!family.samples.is_empty()).then_some(names))
}

/// The names and patterns in the table of differences in docs/reference/metrics.md.
fn excused() -> Vec<String> {
    let text = repository("docs/reference/metrics.md");
    let (_, rest) = text.split_once("## What differs from the JVM gateway").expect("the section");
    let (section, _) = rest.split_once("\n## ").expect("another section");
    let rows = section.lines().filter_map(|line| line.strip_prefix("| `")?.split_once(" | "));
    let names = rows.flat_map(|(names, reason)| {
        assert!(reason.len() > 10, "no reason for {names}");
        names.split(", ").map(|name| name.trim_matches('`').to_owned()).collect::<Vec<_>>()
    });
    names.collect()
}

fn matches(pattern: &str, name: &str) -> bool {
    if let Some(end) = pattern.strip_prefix('*') {
        return name.ends_with(end);
    }
    pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start))
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "the process's metrics come from /proc")]
async fn jvm_metrics_are_exported_or_documented_as_different() {
    let recorded = recorded();
    let excused = excused();
    assert!(recorded.len() > 100, "{recorded:?}");
    let families = scraped("[compatibility]\nexact = true\n").await;
    let differs = |name: &str, (kind, labels): &Shape| match families.get(name).map(shape) {
        None => Some("is not exported".to_owned()),
        Some((ours, _)) if ours != *kind => Some(format!("is a {ours}, recorded a {kind}")),
        Some((_, ours)) => match (ours, labels) {
            (Some(ours), Some(labels)) if ours != *labels => {
                Some(format!("has labels {ours:?}, recorded {labels:?}"))
            }
            _ => None,
        },
    };
    let mut needed = BTreeSet::new();
    let mut undocumented = Vec::new();
    for (name, shape) in &recorded {
        let Some(difference) = differs(name, shape) else { continue };
        match excused.iter().find(|pattern| matches(pattern, name)) {
            Some(pattern) => drop(needed.insert(pattern)),
            None => undocumented.push(format!("{name} {difference}")),
        }
    }
    assert!(
        undocumented.is_empty(),
        "neither as recorded nor excused:\n{}",
        undocumented.join("\n")
    );
    let unused: Vec<_> = excused.iter().filter(|pattern| !needed.contains(pattern)).collect();
    assert!(unused.is_empty(), "listed without a difference: {unused:?}");
}
