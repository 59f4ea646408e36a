//! What depends on the release, and where Camunda departs from the standard. The expected values are those of `feel-engine`.

use beegate_model::{Millis, Release};

use crate::{Expression, FeelError, Scope, UnaryTests, Value};

struct Chosen(Release);

impl Scope for Chosen {
    fn variable(&self, _: &str) -> Result<Option<Value>, FeelError> {
        Ok(None)
    }

    fn release(&self) -> Release {
        self.0
    }
}

fn evaluate(text: &str, release: Release) -> String {
    let expression = Expression::parse_feel(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    expression.evaluate(&Chosen(release), Millis(0)).expect(text).to_string()
}

#[test]
fn syntax_that_camunda_rejects_is_only_loaded() {
    for text in ["1e3", "[1..5].start", "x in 1..5", "for i in 1 + 1 return i", "order(1)", "---1"]
    {
        assert!(Expression::parse_feel(text).is_ok(), "{text}");
        assert!(Expression::parse_camunda(text).is_err(), "{text}");
    }
    for text in ["not(1) or true", "[1..2] or [5..6]"] {
        assert!(UnaryTests::parse(text).is_ok(), "{text}");
        assert!(UnaryTests::parse_camunda(text).is_err(), "{text}");
    }
    let error = Expression::parse_camunda("2 * 1e3").unwrap_err();
    assert_eq!(error.to_string(), "Camunda does not accept 'e3' at column 6");
}

#[test]
fn a_name_of_keywords_does_not_overflow_the_stack() {
    assert!(Expression::parse_camunda(&"if".repeat(30_000)).is_ok());
}

#[test]
fn functions_exist_from_their_release_on() {
    for (text, before, since, expected) in [
        (r#"is blank(" ")"#, Release::V8_6, Release::V8_7, "true"),
        ("fromAi(1)", Release::V8_7, Release::V8_8, "1"),
        ("to json([1])", Release::V8_8, Release::V8_9, "[1]"),
        (r#"from base64("YQ")"#, Release::V8_9, Release::V8_10, "a"),
    ] {
        assert_eq!(evaluate(text, before), "null", "{text}");
        assert_eq!(evaluate(text, since), expected);
    }
}

#[test]
fn now_has_a_zone_id_with_every_release() {
    for release in Release::ALL.iter().copied() {
        assert_eq!(evaluate("now()", release), "1970-01-01T00:00:00@GMT");
        assert_eq!(evaluate(r#"(now() + @"P1M").timezone"#, release), "GMT");
        assert_eq!(evaluate(r#"date and time(now(), "Z")"#, release), "1970-01-01T00:00:00Z");
    }
}

#[test]
fn equal_times_are_ordered_by_their_zone_ids() {
    for (text, expected) in [
        (r#"now() = @"1970-01-01T00:00:00Z""#, "false"),
        (r#"now() >= @"1970-01-01T00:00:00Z""#, "false"),
        (r#"now() <= @"1970-01-01T00:00:00Z""#, "true"),
        (r#"@"2031-01-01T00:00:00+01:00" < @"2031-01-01T00:00:00@Europe/Paris""#, "true"),
    ] {
        assert_eq!(evaluate(text, Release::V8_7), expected, "{text}");
    }
}

#[test]
fn a_zone_id_in_brackets_is_read_from_8_9_on() {
    for text in [
        r#"date and time("2031-03-04T09:30:00+01:00[Europe/Paris]").hour"#,
        r#"@"2031-03-04T09:30:00Z[GMT]".hour"#,
    ] {
        assert_eq!(evaluate(text, Release::V8_8), "null", "{text}");
        assert_eq!(evaluate(text, Release::V8_9), "9", "{text}");
    }
}

#[test]
fn what_only_the_standard_has_gives_camundas_result() {
    for (text, expected) in [
        ("is(1, 1)", "null"),
        ("list replace([1], 1, 2)", "null"),
        (r#"range("[1..9]")"#, "null"),
        ("sort([2, 1])", "null"),
        ("sublist(list: [1, 2], start position: 2)", "null"),
        ("sublist(list: [1, 2], start: 2)", "[2]"),
        (r#"-@"P1D""#, "null"),
        ("number(1)", "null"),
        (r#"time(@"10:00:00")"#, "null"),
        (r#"date and time(@"2031-01-01T10:00:00")"#, "null"),
        (r#"duration(@"P1D")"#, "null"),
        (r#"includes(["a".."c"], "b")"#, "null"),
        (r#"for day in @"2031-01-01"..@"2031-01-02" return day"#, "null"),
        ("[1, 2][> 1]", "[]"),
        ("for i in [1], j in [i] return j", "[null]"),
        ("{r: [1..5], x: 3 in r}.x", "false"),
        ("3 in [[1..5]]", "false"),
    ] {
        for release in Release::ALL {
            assert_eq!(evaluate(text, *release), expected, "{release}: {text}");
        }
    }
}

#[test]
fn the_right_side_of_in_extends_as_far_as_possible() {
    for (text, expected) in [
        ("5 in [5] or false", "false"),
        ("(5 in [5]) or false", "true"),
        ("5 in (5) or false", "true"),
        ("5 in [1..5] and true", "true"),
        ("5 in [for i in 4..5 return i][1]", "true"),
    ] {
        assert_eq!(evaluate(text, Release::SUPPORTED), expected, "{text}");
    }
}

#[test]
fn a_new_entry_may_not_hide_its_input_from_camunda() {
    for text in ["sum(?) > 50", "1, max(?.price) = 2", "not(min(?, 3) = 3)", "append([], ?) = [1]"]
    {
        let error = UnaryTests::parse_camunda(text).expect_err(text).to_string();
        assert!(error.contains("'sum(list: ?)'"), "{text}: {error}");
        assert!(UnaryTests::parse(text).is_ok(), "{text}");
    }
    for text in [
        "sum(list: ?) > 50",
        "sum(?) > 50 and count(?) > 1",
        "append(?, 1) = [1]",
        "count(?) > sum(limits)",
        "< sum(limits)",
    ] {
        assert!(UnaryTests::parse_camunda(text).is_ok(), "{text}");
    }
}

#[test]
fn a_detail_of_from_ai_may_be_omitted_but_not_null() {
    let problem = |text| Expression::parse_feel(text).expect(text).agent_parameter_problem();
    let expected = "Expected fromAi() parameter 'description' to be a string literal.";
    for text in [r#"fromAi(a.b, null, "number")"#, "fromAi(value: a.b, description: null)"] {
        assert_eq!(problem(text).as_deref(), Some(expected), "{text}");
    }
    assert_eq!(problem(r#"fromAi(type: "number", value: a.b)"#), None);
}
