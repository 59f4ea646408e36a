//! Fuzzes the FEEL parsers and the evaluator: any text must yield a value or an error, in bounded
//! time.

#![no_main]

use beegate_feel::{Budget, Context, Expression, FeelError, Scope, UnaryTests, Value};
use beegate_model::{Millis, Release};
use beegate_wire::msgpack::Writer;
use libfuzzer_sys::fuzz_target;

/// No variables, and the functions of one release.
struct Camunda;

impl Scope for Camunda {
    fn variable(&self, _: &str) -> Result<Option<Value>, FeelError> {
        Ok(None)
    }

    fn release(&self) -> Option<Release> {
        Some(Release::V8_10)
    }
}

fuzz_target!(|text: &str| {
    let variables = Context::from_iter([("n".to_owned(), Value::from(5_i64))]);
    if let Ok(expression) = Expression::parse_feel(text) {
        let is_portable = Expression::parse_camunda(text).is_ok();
        let scope: &dyn Scope =
            if is_portable && text.len() % 2 == 0 { &Camunda } else { &variables };
        if let Ok(value) = expression.evaluate(scope, Millis(0)) {
            value.to_msgpack(&mut Writer::default());
        }
    } else if let Ok(tests) = UnaryTests::parse(text) {
        drop(UnaryTests::parse_camunda(text));
        drop(tests.evaluate(&Value::from(5_i64), &variables, Millis(0), &mut Budget::default()));
    }
});
