//! Fuzzes the FEEL parsers and the evaluator: any text must yield a value or an error, in bounded
//! time.

#![no_main]

use beegate_feel::{Budget, Context, Expression, UnaryTests, Value};
use beegate_model::Millis;
use beegate_wire::msgpack::Writer;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let variables = Context::from_iter([("n".to_owned(), Value::from(5_i64))]);
    if let Ok(expression) = Expression::parse_feel(text) {
        drop(Expression::parse_camunda(text));
        if let Ok(value) = expression.evaluate(&variables, Millis(0)) {
            value.to_msgpack(&mut Writer::default());
        }
    } else if let Ok(tests) = UnaryTests::parse(text) {
        drop(UnaryTests::parse_camunda(text));
        drop(tests.evaluate(&Value::from(5_i64), &variables, Millis(0), &mut Budget::default()));
    }
});
