//! Evaluation of expressions for clients.

use super::harness::{Cluster, document, done, rejected};
use super::models::{flows, process, start, task};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::msgpack::Reader;
use beegate_wire::record::ExpressionRecord;
use serde_json::json;

#[test]
fn expressions_are_evaluated_for_clients() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), task("t", "t"), flows("s>t")].concat()));
    let instance = cluster.create(1, "p", json!({"a": 1, "b": 2}));
    let mut evaluate = |expression: &str, scope_key| {
        let record = ExpressionRecord {
            expression: expression.to_owned(),
            variables: document(json!({"b": 10})),
            scope_key,
            ..ExpressionRecord::default()
        };
        cluster.call(1, CommandKind::EvaluateExpression, Key::NONE, &record)
    };
    let (_, found): (_, ExpressionRecord) = done(&evaluate("=a + b", instance.0));
    assert_eq!(Reader::new(&found.result.0).int().expect("a number"), 11);
    let (_, found): (_, ExpressionRecord) = done(&evaluate("=a", -1));
    assert_eq!(found.warnings.len(), 1);
    for (text, formula) in [
        ("7", "=7"),
        ("-2.5", "=-2.5"),
        ("true", "=true"),
        ("false", "=false"),
        ("null", "=null"),
        ("1 + 1", r#"="1 + 1""#),
    ] {
        let mut result = |source| done::<ExpressionRecord>(&evaluate(source, -1)).1.result.0;
        assert_eq!(result(text), result(formula), "{text}");
    }
    for (expression, scope, kind) in [
        ("=1 +", -1, RejectionType::InvalidArgument),
        ("=assert(1, false)", -1, RejectionType::InvalidArgument),
        ("=1", 5, RejectionType::NotFound),
    ] {
        assert_eq!(rejected(&evaluate(expression, scope)).0, kind, "{expression}");
    }
}
