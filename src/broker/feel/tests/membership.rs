//! Which objects `list contains` and `in` find. The results for literals and functions are those of
//! `feel-engine` 1.22.1; those for variables follow from the source of Camunda 8.10.9.

use beegate_model::Millis;
use beegate_wire::msgpack::Reader;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};

use crate::{Budget, Context, Expression, FeelError, Scope, Value, WarningKind};

/// Each variable is the same list of one object.
struct Variables {
    is_decision: bool,
}

impl Scope for Variables {
    fn variable(&self, _: &str) -> Result<Option<Value>, FeelError> {
        let bytes =
            json_to_msgpack(r#"[{"a": {"b": 1}, "items": [{"c": 2}]}]"#, JsonDialect::Strict)
                .expect("JSON");
        Value::from_msgpack(&mut Reader::new(&bytes)).map(Some)
    }

    fn is_decision(&self) -> bool {
        self.is_decision
    }
}

#[test]
fn an_equal_object_is_found_only_where_camunda_finds_it_and_is_otherwise_reported() {
    for (text, in_process, in_decision) in [
        ("list contains([{a: 1}], {a: 1})", false, false),
        ("{a: 1} in [{a: 1}]", false, false),
        ("list contains([[{a: 1}]], [{a: 1}])", false, false),
        ("{o: {a: 1}, r: list contains([[o]], [o])}.r", true, true),
        (r#"list contains([context put({}, "a", 1)], context merge({a: 1}))"#, true, true),
        (r#"list contains([context put({}, "a", 1)], {a: 1})"#, false, false),
        (r#"list contains([context put({}, "a", {})], context put({}, "a", {}))"#, false, false),
        ("list contains(get entries({a: 1}), get entries({a: 1})[1])", true, true),
        (r#"list contains(from json("[{\"a\": {}}]"), from json("{\"a\": {}}"))"#, true, true),
        ("list contains(xs, ys[1])", false, true),
        ("every x in xs satisfies x in xs", false, true),
        ("{list: xs, r: list contains(list, list[1])}.r", true, true),
        ("{l: xs, r: every x in l satisfies ys[1].a.b = ys[1].a.b and x in l}.r", true, true),
        ("{l: xs, big: l[a.b = ys[1].a.b], n: count(ys), r: l[1] in big}.r", true, true),
        ("every o in xs satisfies list contains(o.items, o.items[1])", false, true),
        ("every o in xs satisfies {l: o.items, r: l[1] in l}.r", true, true),
        ("count(xs[list contains(items, items[1])]) = 1", false, true),
        (r#"every o in xs satisfies o.items[1] in get value(o, "items")"#, false, true),
        ("{o: {items: xs}, r: list contains(o.items, o.items[1])}.r", true, true),
        ("list contains(xs, {a: {b: 1}, items: [{c: 2}]})", false, false),
        ("some x in xs satisfies x = ys[1]", true, true),
    ] {
        for (is_decision, expected) in [(false, in_process), (true, in_decision)] {
            let expression = Expression::parse_feel(text).expect(text);
            let found = expression.evaluate_explained(&Variables { is_decision }, Millis(0));
            let found = found.expect(text);
            assert_eq!(found.value, Value::Bool(expected), "{text}, {is_decision}");
            let warnings = Vec::from_iter(found.warnings.iter().map(|warning| warning.kind));
            assert_eq!(
                warnings,
                Vec::from_iter((!expected).then_some(WarningKind::ObjectNotFound))
            );
        }
    }
}

#[test]
fn in_takes_no_step_for_each_item() {
    let numbers = Value::list((0..1000_i64).map(Value::from).collect());
    let variables = Context::from_iter([("numbers".to_owned(), numbers)]);
    let expression = Expression::parse_feel("1000 in numbers").expect("valid");
    let found = expression.evaluate_within(&variables, Millis(0), &mut Budget::new(100));
    assert_eq!(found.map(|found| found.value), Ok(Value::Bool(false)));
}
