//! The table against the official definitions of both APIs.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::pattern::{Scope, visit};
use super::{MODELS, Row, TABLE};

fn official(api: &str) -> Value {
    let path = format!("{}/../../tests/api/fields/{api}.json", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).expect("the definitions").parse().expect("JSON")
}

/// The names of the fields without fields of their own, in a type and below it.
fn declared(api: &Value, kind: &Value) -> BTreeSet<String> {
    let kinds = kind.as_str().or(kind[1].as_str()).unwrap_or_default().split(['|', '[', ']']);
    let fields = kinds.filter_map(|kind| api["types"][kind].as_object()).flatten();
    let names = |(name, kind): (&String, &Value)| match declared(api, kind) {
        inner if inner.is_empty() || inner.contains("values") => [name.replace('?', "")].into(),
        inner => inner,
    };
    fields.filter(|(_, kind)| !kind.is_number()).flat_map(names).collect()
}

/// The names, in both APIs, of the fields that some rows send.
fn sent(is_wanted: impl Fn(&Row) -> bool) -> BTreeSet<String> {
    let rows = TABLE.scenarios.iter().flat_map(|scenario| &scenario.rows);
    let mut names = BTreeSet::new();
    for row in rows.flat_map(|row| row.meanwhile.iter().chain([row])).filter(|row| is_wanted(row)) {
        visit(&mut json!([TABLE.calls[&row.call].send, row.send]), &mut |name, _| {
            let name = name.split('@').next().expect("a name");
            names.extend(TABLE.grpc_names.get(name).into_iter().flatten().cloned());
            names.insert(name.to_owned());
        });
    }
    names
}

#[test]
fn every_rpc_and_request_field_has_a_row_or_a_reason() {
    let has_reason = |name: &String| TABLE.left_out.iter().any(|it| it.names.contains(name));
    for api in ["grpc", "rest"] {
        let definitions = official(api);
        let mut covered = 0;
        let mut total = 0;
        for (name, operation) in definitions["operations"].as_object().expect("operations") {
            let parts =
                name.split('/').map(|part| if part.starts_with('{') { "{key}" } else { part });
            let route = Vec::from_iter(parts).join("/").replace("/v2/", "");
            // A creation with a result contains the request of a plain one.
            let sent =
                sent(|row| name.starts_with(&row.call) || TABLE.calls[&row.call].rest == route);
            // `tests/api/proof.rs` checks that no command of REST is missing.
            if has_reason(name) || (api == "rest" && (sent.is_empty() || name.ends_with("/search")))
            {
                continue;
            }
            for field in declared(&definitions, &operation["request"]) {
                assert!(sent.contains(&field) || has_reason(&field), "{name}: {field}");
                covered += usize::from(!has_reason(&field));
                total += 1;
            }
        }
        println!("{api}: {covered} of {total} fields");
        assert!(covered > 100, "{api}: {covered}");
    }
}

#[test]
fn a_wrong_value_is_named_by_its_path() {
    let mut scope = Scope { variables: [].into(), conditions: Vec::new(), aliases: [].into() };
    let mut check = |wanted, found| scope.check("", &wanted, &found).err().unwrap_or_default();
    assert_eq!(check(json!({"a": ["7", "*b", "!"]}), json!({"a": [null, "abc", 7], "b": 1})), "");
    assert_eq!(check(json!({"a": [{"b": 1}]}), json!({"a": [{"b": 2}]})), ".a.b is 2, expected 1");
    assert_eq!(check(json!({"key": "?job"}), json!({"key": -1})), r#".key is -1, expected "?job""#);
    let more = check(json!({"variables": {}}), json!({"variables": {"a": 1}}));
    assert_eq!(more, r#".variables is {"a":1}, expected {}"#);
}

/// Cleanup knows only the instances whose keys were in a response.
#[test]
fn no_model_calls_another_process() {
    for (name, model) in MODELS.into_iter().chain([("main", include_str!("../process.bpmn"))]) {
        assert!(!model.contains("callActivity"), "{name}");
    }
}
