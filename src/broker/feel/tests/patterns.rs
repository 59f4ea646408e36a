//! Regular expressions give the results of Java, or fail the evaluation.

use std::assert_matches;

use serde_json::{Value as Json, json};

use crate::{Budget, Context, Expression, FeelError, Value};
use beegate_model::Millis;

/// The result of `replace`, which shows each match and the groups that the replacement names. A
/// pattern backtracks at first, and later uses its outline, so the call is repeated.
fn replaced([input, pattern, replacement, flags]: [&str; 4]) -> Result<Json, FeelError> {
    let repeated = r#"[replace(input, pattern, replacement, flags),
        (for i in 1..1100 return matches("", pattern, flags))[1],
        replace(input, pattern, replacement, flags)]"#;
    let texts =
        [("input", input), ("pattern", pattern), ("replacement", replacement), ("flags", flags)];
    let Value::List(results) = evaluated(repeated, &texts)? else { panic!("no list") };
    assert_eq!(results[0], results[2], "{pattern}");
    Ok(json!(results[0].as_str()))
}

/// Evaluates an expression with the broker's default budget.
fn evaluated(text: &str, texts: &[(&str, &str)]) -> Result<Value, FeelError> {
    let variables =
        Context::from_iter(texts.iter().map(|&(name, text)| (name.into(), text.into())));
    let mut budget = Budget::new(20_000_000);
    Ok(Expression::parse_feel(text)?.evaluate_within(&variables, Millis(0), &mut budget)?.value)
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

#[test]
fn many_texts_are_searched_in_linear_time() {
    let note = "lorem ipsum dolor sit amet ".repeat(5);
    let count = r#"count((for i in 1..10000 return note)[matches(item, ".*urgent.*")])"#;
    assert_eq!(evaluated(count, &[("note", &note)]), Ok(Value::from(0_i64)));
}

/// The outline of such a pattern keeps a path open for each of the repetitions.
#[test]
fn a_large_count_costs_no_more_than_backtracking() {
    let line = format!("Hi\n{}", "a b ".repeat(260));
    let short = format!("Hi\n{}", "a b ".repeat(70));
    let file = "QUJD".repeat(250_000);
    let blobs = format!("img: {} ", "QUJD".repeat(280)).repeat(200);
    for (expression, text, expected) in [
        (r#"count((for i in 1..100 return t)[matches(item, ".{1000}")])"#, &line, 100_i64),
        (r#"count((for i in 1..2000 return t)[matches(item, ".{256}")])"#, &short, 2000),
        (r#"string length(replace(t, "(.{76})(?!$)", "$1\n"))"#, &file, 1_013_157),
        (r#"string length(replace(t, "[A-Za-z0-9+/]{1000,}", "X"))"#, &blobs, 1400),
    ] {
        assert_eq!(evaluated(expression, &[("t", text)]), Ok(expected.into()), "{expression}");
    }
}

/// Java repeats a class in a loop, so it handles a text of any size.
#[test]
fn ordinary_patterns_work_on_a_text_of_4_mb() {
    let file = "QUJD".repeat(1_000_000);
    let url = format!("data:application/pdf;base64,{file}\n");
    let lines = "Order 12 is paid ✔\u{fe0f}\r\n".repeat(160_000);
    let replace = |text: &str, pattern: &str, with: &str| {
        let texts = [("text", text), ("pattern", pattern), ("with", with)];
        evaluated("replace(text, pattern, with)", &texts)
    };
    for (text, pattern, with, expected) in [
        (&url, "^data:.*;base64,", "", format!("{file}\n")),
        (&url, "^data:(.*?);.*,(.*)$", "$1", "application/pdf\n".to_owned()),
        (&file, "^[A-Za-z0-9+/]+={0,2}$", "valid", "valid".to_owned()),
        (&file, ".{80}", "-", "-".repeat(50_000)),
        (&lines, r"\b[a-z]+\b|\s", "", "Order12✔\u{fe0f}".repeat(160_000)),
        (&lines, r"(?m)^\w+ (\d+).*$", "$1", "12\r\n".repeat(160_000)),
        (&lines, "(?i).*(urgent|asap).*", "", lines.clone()),
    ] {
        let is_right = replace(text, pattern, with).map(|found| found.as_str() == Some(&expected));
        assert_eq!(is_right, Ok(true), "{pattern}");
    }
    // Its outline would match, but Java does not.
    assert_matches!(replace(&file, "^[A-Z]+$(?<!D)", ""), Err(FeelError::Unsupported { .. }));
    assert_matches!(replace(&file, "Q.*x|U", ""), Err(FeelError::Exhausted { .. }));
}
