//! The searches and lookups of Camunda by first release, read from the two tables beside this file.

use std::collections::HashMap;
use std::sync::LazyLock;

use beegate_model::Release;

/// The operators of every property that takes any.
const BASIC: [&str; 4] = ["$eq", "$neq", "$exists", "$in"];

/// By path below `/v2/`, with `*` for each variable.
static READS: LazyLock<HashMap<String, Read>> = LazyLock::new(parse);

/// A search or a lookup.
pub(super) struct Read {
    pub(super) since: Release,
    /// Also has `NAME=VALUE` for each constant that came later than its property. Only searches have any.
    pub(super) properties: HashMap<&'static str, Property>,
}

/// The first releases that accept a name in each role. `None` if none does.
#[derive(Clone, Copy)]
pub(super) struct Property {
    pub(super) filter: Option<Release>,
    pub(super) sort: Option<Release>,
    pub(super) operators: Option<Release>,
    /// The letters that the table has for the operators beyond [`BASIC`].
    letters: &'static str,
}

impl Property {
    /// The first release in which it takes an operator.
    pub(super) fn operator(&self, name: &str) -> Option<Release> {
        let is_known = match name {
            "$notIn" => self.letters.contains('n'),
            "$like" => self.letters.contains('l'),
            "$gt" | "$gte" | "$lt" | "$lte" => self.letters.contains('r'),
            _ => BASIC.contains(&name),
        };
        self.operators.filter(|_| is_known)
    }
}

/// The row for a route such as `/v2/user-tasks/{userTaskKey}/form`.
pub(super) fn find(route: &str) -> Option<&'static Read> {
    let segments = route.strip_prefix("/v2/")?.split('/');
    let segments = segments.map(|segment| if segment.starts_with('{') { "*" } else { segment });
    READS.get(&Vec::from_iter(segments).join("/"))
}

fn parse() -> HashMap<String, Read> {
    let mut reads = HashMap::new();
    for [path, since, _] in rows(include_str!("reads.tsv")) {
        add(&mut reads, path.to_owned(), since);
    }
    for [searches, since, filter, operators, letters, sort, names] in
        rows(include_str!("filters.tsv"))
    {
        let property = Property {
            filter: release(filter),
            sort: release(sort),
            operators: release(operators),
            letters,
        };
        for search in searches.split(' ') {
            let read = add(&mut reads, format!("{search}/search"), since);
            read.properties.extend(names.split(' ').map(|name| (name, property)));
        }
    }
    reads
}

/// A path has a row for each release that has added to it.
fn add<'a>(reads: &'a mut HashMap<String, Read>, path: String, since: &str) -> &'a mut Read {
    let since = Release::of(since);
    let read = reads.entry(path).or_insert(Read { since, properties: HashMap::new() });
    read.since = read.since.min(since);
    read
}

/// The rows below the comments and the headings.
fn rows<const N: usize>(table: &'static str) -> impl Iterator<Item = [&'static str; N]> {
    let lines = table.lines().filter(|line| !line.starts_with('#')).skip(1);
    lines.map(|line| Vec::from_iter(line.split('\t')).try_into().expect("the tests read each row"))
}

fn release(cell: &str) -> Option<Release> {
    (cell != "-").then(|| Release::of(cell))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::forward::ENDPOINTS;

    #[test]
    fn every_search_of_the_table_is_found_by_its_route() {
        let is_search = |read: &&Read| !read.properties.is_empty();
        let routed = ENDPOINTS.iter().filter_map(|endpoint| find(endpoint.path));
        assert_eq!(routed.filter(is_search).count(), READS.values().filter(is_search).count());
    }
}
