//! A JVM gateway's YAML file as a list of settings.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use serde_saphyr::options::NonFiniteFloatPolicy;
use serde_saphyr::{MergeKeyPolicy, Spanned, UserMessageFormatter};

use super::spring;

const MERGE_KEY: &str = "<<";

/// The names and values of each document of a file.
///
/// # Errors
/// It is not YAML, is too large for a configuration, or Spring would read it differently.
pub(crate) fn documents(text: &str) -> Result<Vec<Vec<(String, String)>>, String> {
    let documents = parse::<Tree>(text, MergeKeyPolicy::Merge)?;
    if text.contains(MERGE_KEY) {
        parse(text, MergeKeyPolicy::AsOrdinary)?.iter().try_for_each(check_merge_order)?;
    }
    Ok(documents.iter().map(|tree| spring::flat(&tree.0)).collect())
}

fn parse<T: DeserializeOwned>(text: &str, merge_keys: MergeKeyPolicy) -> Result<Vec<T>, String> {
    let options = serde_saphyr::options! {
        budget: serde_saphyr::budget! {
            // The deepest real option has six levels.
            max_depth: 32,
            max_total_scalar_bytes: 4 << 20,
            enforce_alias_anchor_ratio: false,
        },
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: 20_000 },
        merge_keys: merge_keys,
        // A setting's key decides whether `on`, `007` or `.inf` is text.
        strict_booleans: true,
        leading_zero_numbers_as_strings: true,
        null_as_string: true,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        // The lines around an error may have secrets.
        with_snippet: false,
    };
    serde_saphyr::from_multiple_with_options(text, options)
        .map_err(|error| error.render_with_formatter(&UserMessageFormatter))
        .map_err(|cause| format!("cannot be read as YAML: {cause}"))
}

/// At the top of a document, Spring lets `<<` replace the keys before it, contrary to YAML's rule.
fn check_merge_order(top: &BTreeMap<String, Spanned<Tree>>) -> Result<(), String> {
    let Some(merged) = top.get(MERGE_KEY) else { return Ok(()) };
    let position = |value: &Spanned<Tree>| (value.referenced.line(), value.referenced.column());
    for (key, value) in top {
        if position(value) < position(merged) && sets(&merged.value.0, key) {
            return Err(format!("`<<` also sets `{key}`; put `<<` first"));
        }
    }
    Ok(())
}

/// Whether the value of a `<<` has this key.
fn sets(merged: &Value, key: &str) -> bool {
    match merged {
        Value::Array(mappings) => mappings.iter().any(|mapping| sets(mapping, key)),
        _ => merged.get(key).is_some() || merged.get(MERGE_KEY).is_some_and(|it| sets(it, key)),
    }
}

/// A document or a part of it. `Value` itself would refuse an integer beyond 64 bits.
struct Tree(Value);

impl<'de> Deserialize<'de> for Tree {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(TreeVisitor).map(Self)
    }
}

struct TreeVisitor;

macro_rules! visit_as_text {
    ($($method:ident($scalar:ty)),*) => {$(
        fn $method<E>(self, value: $scalar) -> Result<Value, E> {
            Ok(value.to_string().into())
        }
    )*};
}

impl<'de> Visitor<'de> for TreeVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a scalar, a list or a mapping")
    }

    visit_as_text!(visit_bool(bool), visit_str(&str));
    visit_as_text!(visit_i64(i64), visit_u64(u64), visit_i128(i128), visit_u128(u128));

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(Tree(item)) = items.next_element()? {
            list.push(item);
        }
        Ok(list.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut mapping = Map::new();
        while let Some((key, Tree(value))) = entries.next_entry()? {
            mapping.insert(key, value);
        }
        Ok(mapping.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file in which each of 40 values is `pattern`, with the one before it in place of `@`.
    fn chain(pattern: &str) -> String {
        let line = |n| format!("a{n}: &a{n} {}", pattern.replace('@', &format!("*a{}", n - 1)));
        format!("a0: &a0 x\n{}", (1..40).map(line).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn a_file_beyond_a_limit_is_refused() {
        let long = "x".repeat(1 << 20);
        for text in [
            "- ".repeat(100_000),
            "? ".repeat(100_000),
            "- ".repeat(33),
            chain("[@]"),
            chain("[@, @]"),
            chain("!tagged {a: @, b: @}"),
            format!("a: &a {long}\nb: [*a, *a, *a, *a]"),
            format!("a: &a {{? {long} : 1}}\nb: [*a, *a, *a, *a]"),
        ] {
            assert!(documents(&text).is_err(), "{text:.60}");
        }
        assert!(documents(&"- ".repeat(32)).is_ok());
    }

    #[test]
    fn an_error_has_its_line_and_quotes_no_value() {
        for line in ["a: 2", "b: &b [*b]", "b: *c", "[b]: 2", "b: s3cret: 2", "b: {<<: s3cret}"] {
            let error = documents(&format!("a: s3cret\n{line}")).expect_err(line);
            assert!(error.contains("line 2") && !error.contains("s3cret"), "{error}");
        }
        assert!(documents("a: &a 1\n---\nb: *a").is_err());
    }

    #[test]
    fn a_merge_key_at_the_top_must_precede_the_keys_that_it_sets() {
        let anchors = "a: &a {b: 1}\nc: &c {<<: *a}\n";
        for rest in ["b: 2\n<<: *a", "b:\n<<: [*c]", "b: *c\n<<: {b: 1}"] {
            let error = documents(&format!("{anchors}{rest}")).expect_err(rest);
            assert_eq!(error, "`<<` also sets `b`; put `<<` first");
        }
        for rest in ["<<: *a\nb: 2", "<<: [*c]\nb: 2"] {
            let read = documents(&format!("{anchors}{rest}\n---\n")).expect(rest).concat();
            assert!(read.contains(&("b".to_owned(), "2".to_owned())), "{read:?}");
        }
    }

    /// The expected values are those of `SnakeYAML`, which Spring uses.
    #[test]
    fn lines_inside_brackets_and_quotes_need_no_indentation() {
        for (value, expected) in [
            ("[\n    x,\n    y\n  ]", "x,y"),
            ("[\n  x,\ny\n]", "x,y"),
            ("\"x,\n  y\"", "x, y"),
            ("\"x\\\",\\\n  y\"", "x\",y"),
            ("'x'',\n\ny'", "x',\ny"),
            ("\n  - \"x,\n  y\"\n  - 'z,\r\n  z'", "x, y,z, z"),
        ] {
            let read = documents(&format!("# ü\na:\n  b: {value}\n  c: 1\nd: 2"));
            let expected = [("a.b", expected), ("a.c", "1"), ("d", "2")];
            let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
            assert_eq!(read, Ok(vec![expected.to_vec()]), "{value}");
        }
        for text in ["a:\n  b: \"x\n  c: 1", "a:\n  b: [x\n  c: 1", "a:\n    b: 1\n  c: 2"] {
            assert!(documents(text).is_err(), "{text}");
        }
    }

    #[test]
    fn unquoted_text_stays_as_it_is_written() {
        for text in ["007", "026600", "on", "no", ".inf", "2024-01-01", "-99999999999999999999"] {
            let read = documents(&format!("null: {text}")).expect(text).concat();
            assert_eq!(read, [("null".to_owned(), text.to_owned())]);
        }
        assert!(!documents("a: 1\na: 2").expect_err("repeated").contains("Policy"));
    }

    #[test]
    fn scalars_and_aliases_keep_their_values() {
        let read = documents("a: &a [0x10, 1.5, ~, !own x, '01', true]\nb: *a\n---\n1: ü");
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let list = "16,1.5,,x,01,true";
        assert_eq!(read, Ok(vec![vec![pair("a", list), pair("b", list)], vec![pair("1", "ü")]]));
    }
}
