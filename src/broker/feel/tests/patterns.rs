//! Regular expressions give the results of Java, or fail the evaluation.

use std::assert_matches;

use serde_json::{Value as Json, json};

use super::run;
use crate::{Budget, Context, Expression, FeelError, Value};
use beegate_model::Millis;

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

/// The expected results are those of Java 25.
#[test]
fn ordinary_patterns_that_backtrack_much_have_a_result() {
    let prose = "Please pay the invoice. ".repeat(200);
    let mail = r"^\w+([\.-]?\w+)*@\w+([\.-]?\w+)*(\.\w{2,3})+$";
    let url = r"^(https?://)?([\da-z.-]+)\.([a-z.]{2,6})([/\w .-]*)*/?$";
    for (input, pattern) in [
        ("maximilian.mustermann.berlin", mail),
        ("maximilian.mustermann@example.info", mail),
        ("https://example.com/orders/2031/invoice.pdf?x=1", url),
        ("Please pay the invoice within thirty days!\n", r"^(\w+\s?)*$"),
        ("Maximilian Alexander Mustermann 3", r"(^(\p{L}+ ?)+$)|(^-$)"),
        (&prose, "(?i).*(urgent|asap).*"),
        (&prose, "(.*)/(.*)"),
    ] {
        assert_eq!(replaced([input, pattern, "_", ""]), Ok(json!(input)), "{pattern}");
    }
    let letter = format!("{prose}\nIt is urgent.\n");
    assert_eq!(replaced([&letter, ".*urgent.*$", "_", ""]), Ok(json!(format!("{prose}\n_\n"))));
}

/// The first alternative never matches, but backtracks until the outline is searched.
#[test]
fn the_outline_rules_out_no_match() {
    let run = "=".repeat(30);
    for (text, pattern, expected) in [
        ("a\n", "a$", "_\n"),
        ("a\r\n", r"(a\Z)", "_\r\n"),
        ("a\n", r"a$\n", "_"),
        ("a\n", r"(a$|b)\n", "_"),
        ("a\n", r"(?:a$|\n){2}", "_"),
        ("a\u{85}b", "(?m)a$.?|^b", "_\u{85}_"),
        ("ab ac", "a(?!b)", "ab _c"),
        ("ab", "(?<=a)(?=b$)b", "a_"),
        ("abab!", r"(ab)\1!", "_"),
        ("aä", r"a\bä", "_"),
        ("Ä&b", r"(?iu)ä[&-]\p{Lower}++", "_"),
    ] {
        let found = replaced([&format!("{run}{text}"), &format!("(?:=*)*#|{pattern}"), "_", ""]);
        assert_eq!(found, Ok(json!(format!("{run}{expected}"))), "{pattern}");
    }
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
        assert_matches!(result, Err(FeelError::Unsupported { .. }), "{pattern}");
    }
}

/// Java repeats a class in a loop, so it checks a file of any size.
#[test]
fn a_large_file_is_checked_for_base64() {
    let matches = |text: &str, pattern: &str| {
        let variables = Context::from_iter([
            ("text".to_owned(), Value::string(text)),
            ("pattern".to_owned(), Value::string(pattern)),
        ]);
        let expression = Expression::parse("=matches(text, pattern)")?;
        // The broker's default.
        let mut budget = Budget::new(20_000_000);
        expression.evaluate_within(&variables, Millis(0), &mut budget).map(|it| it.value)
    };
    let file = "QUJD".repeat(300_000);
    let base64 = "^[A-Za-z0-9+/]+={0,2}$";
    assert_eq!(matches(&file, base64), Ok(Value::Bool(true)));
    assert_eq!(matches(&format!("{file}!"), base64), Ok(Value::Bool(false)));
    // Its outline would match, but Java does not.
    assert!(matches(&file, "^[A-Z]+$(?<!D)").is_err());
}
