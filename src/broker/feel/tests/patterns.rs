//! Regular expressions give the results of Java, or fail the evaluation.

use serde_json::{Value as Json, json};

use super::run;
use crate::{Context, FeelError, Value};

/// The result of `replace`, which shows each match and the groups that the replacement names.
fn replaced([input, pattern, replacement, flags]: [&str; 4]) -> Result<Json, FeelError> {
    let names = ["input", "pattern", "replacement", "flags"].map(str::to_owned);
    let values = [input, pattern, replacement, flags].map(Value::string);
    let variables = Context::from_iter(names.into_iter().zip(values));
    Ok(json!(run("replace(input, pattern, replacement, flags)", &variables)?.as_str()))
}

/// Each row has the arguments, and the result of `Matcher.replaceAll` on Java 25, or null if Java
/// throws an exception.
#[test]
fn patterns_match_what_they_match_in_java() {
    let mut wrong = Vec::new();
    for row in include_str!("patterns.jsonl").lines() {
        let (arguments, expected): ([String; 4], Json) = serde_json::from_str(row).expect("a row");
        let found = replaced(arguments.each_ref().map(String::as_str));
        if found != Ok(expected) {
            wrong.push(format!("{row}: {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_pattern_without_a_translation_fails_instead_of_giving_null() {
    let long = "a?".repeat(501);
    for pattern in [
        "(?<=a*)b",
        "(?<=(a|bc){2})b",
        r"\p{InGreek}",
        r"\p{javaLowerCase}",
        r"(?U)\p{Alpha}",
        r"\G",
        r"\X",
        r"\N{DIGIT ONE}",
        r"\ud83d",
        "[a&&]",
        &long,
    ] {
        let result = replaced(["ab", pattern, "", ""]);
        assert!(matches!(result, Err(FeelError::Unsupported { .. })), "{pattern}: {result:?}");
    }
}
