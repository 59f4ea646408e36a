//! A strict parser of the Prometheus text format: it accepts only what every scraper accepts.

use std::collections::{BTreeMap, BTreeSet};

/// A parsed metric family.
#[derive(Debug, Default)]
pub struct Family {
    pub kind: String,
    /// Name with suffix, labels, value.
    pub samples: Vec<(String, BTreeMap<String, String>, f64)>,
}

/// Parses a scrape.
///
/// # Panics
/// On invalid input, naming the line.
pub fn read(text: &str) -> BTreeMap<String, Family> {
    assert!(text.ends_with('\n'), "the last line is unterminated");
    let mut families: BTreeMap<String, Family> = BTreeMap::new();
    let mut current = String::new();
    let mut seen = BTreeSet::new();
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest.split_once(' ').unwrap_or_else(|| panic!("no help: {line}"));
            assert!(is_name(name, true) && !help.trim().is_empty(), "{line}");
            let previous = families.insert(name.to_owned(), Family::default());
            assert!(previous.is_none(), "duplicate family: {line}");
            name.clone_into(&mut current);
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ').unwrap_or_else(|| panic!("no type: {line}"));
            assert_eq!(name, current, "the type follows the help: {line}");
            assert!(["counter", "gauge", "histogram"].contains(&kind), "{line}");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{line}");
            let family = families.get_mut(name).expect("its help came before");
            assert!(family.kind.is_empty() && family.samples.is_empty(), "{line}");
            kind.clone_into(&mut family.kind);
        } else {
            let (name, labels, value) = sample(line);
            assert!(seen.insert((name.clone(), labels.clone())), "twice: {line}");
            let family = families.get_mut(&current).unwrap_or_else(|| panic!("no family: {line}"));
            let suffix = name.strip_prefix(current.as_str());
            let suffix = suffix.unwrap_or_else(|| panic!("belongs to another family: {line}"));
            let belongs = match family.kind.as_str() {
                "histogram" => ["_bucket", "_sum", "_count"].contains(&suffix),
                _ => suffix.is_empty(),
            };
            assert!(belongs, "{line}");
            assert!(family.kind != "counter" || value >= 0.0, "{line}");
            family.samples.push((name, labels, value));
        }
    }
    families.iter().filter(|(_, f)| f.kind == "histogram").for_each(|(n, f)| histogram(n, f));
    families
}

fn is_name(name: &str, colon: bool) -> bool {
    let first = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    first && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || (colon && c == ':'))
}

fn sample(line: &str) -> (String, BTreeMap<String, String>, f64) {
    let end = line.find(['{', ' ']).unwrap_or_else(|| panic!("no sample: {line}"));
    let (name, rest) = line.split_at(end);
    assert!(is_name(name, true), "{line}");
    let (labels, value) = match rest.strip_prefix('{') {
        Some(rest) => labels(rest, line),
        None => (BTreeMap::new(), rest),
    };
    let value = value.strip_prefix(' ').unwrap_or_else(|| panic!("no blank: {line}"));
    let value: f64 = value.parse().unwrap_or_else(|_| panic!("no number: {line}"));
    assert!(value.is_finite(), "{line}");
    (name.to_owned(), labels, value)
}

fn labels<'t>(mut rest: &'t str, line: &str) -> (BTreeMap<String, String>, &'t str) {
    let mut found = BTreeMap::new();
    loop {
        let (name, after) = rest.split_once("=\"").unwrap_or_else(|| panic!("no label: {line}"));
        assert!(is_name(name, false), "{line}");
        let mut text = String::new();
        let mut chars = after.char_indices();
        let end = loop {
            match chars.next().unwrap_or_else(|| panic!("open quote: {line}")) {
                (at, '"') => break at,
                (_, '\\') => text.push(match chars.next() {
                    Some((_, 'n')) => '\n',
                    Some((_, c @ ('"' | '\\'))) => c,
                    _ => panic!("bad escape: {line}"),
                }),
                (_, c) => text.push(c),
            }
        };
        assert!(found.insert(name.to_owned(), text).is_none(), "label twice: {line}");
        rest = &after[end + 1..];
        match rest.split_at(1) {
            (",", more) => rest = more,
            ("}", more) => return (found, more),
            _ => panic!("after a label: {line}"),
        }
    }
}

/// Checks that buckets are cumulative, end with infinity, and agree with the count.
fn histogram(name: &str, family: &Family) {
    type Series = BTreeMap<BTreeMap<String, String>, (Vec<(f64, f64)>, Option<f64>, bool)>;
    let mut series: Series = BTreeMap::new();
    for (full, labels, value) in &family.samples {
        let mut labels = labels.clone();
        let bound = labels.remove("le");
        let one = series.entry(labels).or_default();
        match (full.strip_prefix(name).expect("checked before"), bound) {
            ("_bucket", Some(bound)) => {
                let bound =
                    if bound == "+Inf" { f64::INFINITY } else { bound.parse().expect(name) };
                one.0.push((bound, *value));
            }
            ("_count", None) => one.1 = Some(*value),
            ("_sum", None) => one.2 = true,
            (suffix, bound) => panic!("{name}{suffix} with le {bound:?}"),
        }
    }
    for (labels, (buckets, count, sum)) in series {
        assert!(buckets.is_sorted_by(|a, b| a.0 < b.0 && a.1 <= b.1), "{name} {labels:?}");
        let last = buckets.last().expect("buckets");
        assert!(last.0.is_infinite() && count == Some(last.1) && sum, "{name} {labels:?}");
    }
}

#[test]
fn the_parser_is_strict() {
    let head = "# HELP a_total Things.\n# TYPE a_total counter\n";
    let good = format!("{head}a_total{{x=\"1\\n\\\"\"}} 1\na_total 2\n");
    assert_eq!(read(&good)["a_total"].samples.len(), 2);
    for bad in [
        "a 1\n",
        "# HELP a Things.\n# TYPE a counter\n",
        "# HELP a_total Things.\na_total 1\n# TYPE a_total counter\n",
        &format!("{head}a_total 1"),
        &format!("{head}a_total 1\na_total 1\n"),
        &format!("{head}a_total -1\n"),
        &format!("{head}a_total{{x=1}} 1\n"),
        &format!("{head}a_total{{x=\"1\",}} 1\n"),
        &format!("{head}b_total 1\n"),
        &format!("{head}{head}"),
        "# HELP h H.\n# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_count 1\nh_sum 1\n",
    ] {
        assert!(std::panic::catch_unwind(|| read(bad)).is_err(), "{bad}");
    }
}
