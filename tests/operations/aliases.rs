//! A running gateway serves every alias of `docs/reference/upgrading.md` beside its released name.

use beegate_admin::FIELD_ALIASES;
use serde_json::Value;

use crate::metrics::scraped;
use crate::process::Process;

/// The rows of the manual's table: where, released name, alias.
fn documented() -> impl Iterator<Item = [&'static str; 3]> {
    let page = include_str!("../../docs/reference/upgrading.md");
    page.lines().skip_while(|line| *line != "## Aliases").filter_map(|line| {
        let cells = line.split('|').map(|cell| cell.trim().trim_matches('`'));
        cells.filter(|cell| !cell.is_empty()).collect::<Vec<_>>().try_into().ok()
    })
}

/// All objects that have the last field of `path`.
fn parents<'a>(value: &'a Value, path: &[&str]) -> Vec<&'a Value> {
    match (value, path) {
        (Value::Array(items), _) => items.iter().flat_map(|item| parents(item, path)).collect(),
        (Value::Object(fields), [last]) if fields.contains_key(*last) => vec![value],
        (Value::Object(fields), [first, rest @ ..]) => {
            let matching = fields.iter().filter(|(name, _)| *first == "*" || name == first);
            matching.flat_map(|(_, value)| parents(value, rest)).collect()
        }
        _ => Vec::new(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn json_fields_have_both_names() {
    let file = "[reload]\ncheck_every = \"100ms\"\n";
    let gateway = Process::embedded(file).await;
    gateway.rewrite(&format!("{file}[limits]\nsessions = 5\n"));
    gateway.logged("event=configuration_needs_restart").await;
    gateway.get(&gateway.admin, "/actuator/flowControl").await;
    for &(endpoint, path, alias) in FIELD_ALIASES {
        assert!(documented().any(|row| row == [endpoint, path, alias]), "{path} is undocumented");
        // This gateway has no unauthenticated peers; a unit test covers the fields of one.
        if path.starts_with("strangers.") {
            continue;
        }
        let body = gateway.admin_json(endpoint).await;
        let path: Vec<&str> = path.split('.').collect();
        let parents = parents(&body, &path);
        assert!(!parents.is_empty(), "{endpoint} lacks {path:?}");
        for parent in parents {
            assert_eq!(parent.get(alias), parent.get(path[path.len() - 1]), "{endpoint} {alias}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_have_both_names() {
    let families = scraped("").await;
    let aliases: Vec<_> = documented().filter(|[kind, ..]| *kind == "metric").collect();
    assert_eq!(aliases.len(), 2);
    for [_, released, alias] in aliases {
        let values =
            |name| families[name].samples.iter().map(|sample| sample.2).collect::<Vec<_>>();
        assert!(!values(alias).is_empty() && values(alias) == values(released), "{alias}");
    }
}
