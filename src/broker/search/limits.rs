//! Limits on the size of a search request, which keep its SQL within those of SQLite.

use serde_json::Value as Json;

use super::query::Invalid;

/// Maximum number of conditions. A whole `$in` or `$notIn` list counts as one.
const CONDITIONS: usize = 5_000;
/// Maximum number of items in all `$in` and `$notIn` lists.
const VALUES: usize = 25_000;
/// Maximum nesting depth of `$or`.
const DEPTH: usize = 16;
/// Maximum length of a `$like` pattern, in bytes.
const PATTERN_BYTES: usize = 10_000;
/// Maximum number of sort fields.
const SORT_FIELDS: usize = 32;

/// Checks the `filter` and `sort` of a request body. Whoever parses it reports other errors.
///
/// # Errors
/// The limit that it exceeds.
pub fn check(body: &[u8]) -> Result<(), Invalid> {
    let Ok(request) = serde_json::from_slice::<Json>(body) else { return Ok(()) };
    let mut size = Size::default();
    size.add(&request["filter"], 0);
    let sort_fields = request["sort"].as_array().map_or(0, Vec::len);
    let limits = [
        (size.conditions, CONDITIONS, "conditions in its filter"),
        (size.values, VALUES, "values in `$in` and `$notIn`"),
        (size.depth, DEPTH, "levels of `$or`"),
        (size.pattern_bytes, PATTERN_BYTES, "bytes in a `$like` pattern"),
        (sort_fields, SORT_FIELDS, "sort fields"),
    ];
    match limits.into_iter().find(|(count, limit, _)| count > limit) {
        Some((count, limit, what)) => {
            Err(format!("the request has {count} {what}; the limit is {limit}"))
        }
        None => Ok(()),
    }
}

#[derive(Default)]
struct Size {
    conditions: usize,
    values: usize,
    depth: usize,
    pattern_bytes: usize,
}

impl Size {
    fn add(&mut self, filter: &Json, depth: usize) {
        self.depth = self.depth.max(depth);
        match filter {
            Json::Array(items) if !items.is_empty() => {
                items.iter().for_each(|item| self.add(item, depth));
            }
            Json::Object(properties) if !properties.is_empty() => {
                properties.iter().for_each(|(name, value)| self.add_property(name, value, depth));
            }
            _ => self.conditions += 1,
        }
    }

    fn add_property(&mut self, name: &str, value: &Json, depth: usize) {
        match (name, value) {
            ("$in" | "$notIn", Json::Array(items)) => {
                self.conditions += 1;
                self.values += items.len();
            }
            ("$like", Json::String(pattern)) => {
                self.conditions += 1;
                self.pattern_bytes = self.pattern_bytes.max(pattern.len());
            }
            _ => self.add(value, depth + usize::from(name == "$or")),
        }
    }
}
