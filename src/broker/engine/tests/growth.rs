//! The cost of an item must not grow with its collection. Allocated bytes stand for CPU time.

use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::harness::{Cluster, document};
use super::models::{
    boundary, element, end, flows, for_each, gateway, io, literal_decision, mapped_task,
    on_condition, process, script_task, start, sub_process, task, when,
};
use crate::variables::decoded::DecodedValues;
use crate::{ClusterWide, Input, VariableChange};

fn order(customer: usize, lines: usize) -> Json {
    let line = |number| json!({"number": number, "name": "x".repeat(200)});
    json!({"customer": customer, "lines": Json::from_iter((0..lines).map(line))})
}

fn encoded(object: Json) -> Bytes {
    Bytes::copy_from_slice(document(object).as_msgpack())
}

/// Runs a sub-process for each line of an order. It begins at `a`, and has one job of type `work`.
#[track_caller]
fn assert_linear(inner: &[String]) {
    let cost = |lines| {
        let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
        let body = [for_each("order.lines", false), start("in"), inner.concat(), flows("in>a")];
        let each = sub_process("each", &body.concat());
        cluster.deploy(&process("p", &[start("s"), each, flows("s>each")].concat()));
        cluster.deploy_as("d.dmn", &literal_decision("d", "order.customer"));
        let name = "order".to_owned();
        let value = Some(encoded(order(7, lines)));
        let change = VariableChange { tenant: None, name, value, has_secrets: false };
        cluster.input(1, Input::ClusterWide(ClusterWide::Variable(change).into()));
        let allocated = allocation_counter::measure(|| {
            cluster.create(1, "p", json!({"order": order(7, lines)}));
            let jobs =
                Vec::from_iter(cluster.engines[0].state.elements.iter().flat_map(|it| it.job));
            assert_eq!(jobs.len(), lines);
            for job in jobs {
                cluster.complete(job, json!({"last": job.0}));
            }
        });
        assert_eq!(cluster.running(), 0);
        allocated.bytes_total
    };
    let small = cost(50);
    let large = cost(200);
    assert!(large < 5 * small, "{small} bytes, and {large} for four times the lines");
}

#[test]
fn mappings_decode_a_variable_once() {
    for source in
        ["=assert(1, order.customer = 7)", "=assert(1, camunda.vars.env.order.customer = 7)"]
    {
        assert_linear(&[mapped_task(
            "a",
            "work",
            &io(&[(source, "before")], &[(source, "after")]),
        )]);
    }
}

#[test]
fn mappings_encode_a_variable_once() {
    for source in ["=order", "=order.lines", "=get or else(order, {})"] {
        assert_linear(&[mapped_task("a", "work", &io(&[(source, "own")], &[("=1", "done")]))]);
    }
}

#[test]
fn an_encoding_is_cached_only_while_a_variable_has_it() {
    let mut cluster = Cluster::new(1);
    let work = mapped_task("t", "work", &io(&[("=order", "own")], &[]));
    cluster.deploy(&process("p", &[start("s"), work, flows("s>t")].concat()));
    cluster.create(1, "p", json!({"order": order(1, 10)}));
    let engine = &cluster.engines[0];
    let stored = engine.state.variables.shared(&encoded(order(1, 10))).cloned().expect("stored");
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    let mut caches = cluster.engines[0].caches.borrow_mut();
    let value = caches.decoded.get(&stored).expect("kept, because this test has its bytes");
    assert_eq!(caches.encoded.get(&value), None);
}

#[test]
fn explanations_do_not_copy_a_whole_variable() {
    let work = || task("t", "work");
    assert_linear(&[gateway("exclusive", "a"), work(), when("a", "t", "=order.customer = 7")]);
    assert_linear(&[script_task("a", "order.missing", "r"), work(), flows("a>t")]);
    let decision = r#"<zeebe:calledDecision decisionId="d" resultVariable="r"/>"#;
    assert_linear(&[element("businessRuleTask", "a", decision), work(), flows("a>t")]);
}

#[test]
fn an_expression_sees_the_new_value_of_a_long_variable() {
    let mut cluster = Cluster::new(1);
    let work = mapped_task(
        "t",
        "work",
        &io(&[("=order.customer", "old")], &[("=[old, order.customer]", "both")]),
    );
    cluster.deploy(&process("p", &[start("s"), work, flows("s>t")].concat()));
    let request = cluster.start(1, "p", json!({"order": order(1, 10)}));
    let (job, _) = cluster.take(1, "work");
    cluster.set_variables(cluster.key_of(1, "t"), json!({"order": order(2, 10)}), false);
    cluster.complete(job, json!({}));
    assert_eq!(cluster.result(request)["both"], json!([1, 2]));
}

#[test]
fn decoded_values_stay_within_their_room_and_go_with_their_variables() {
    const ROOM: usize = 2_000_000;
    for item in [json!(1), json!({}), json!([1]), json!({"a": "b"})] {
        let values = Vec::from_iter((0..40).map(|_| encoded(json!({"list": vec![&item; 1_100]}))));
        let mut cache = DecodedValues::default();
        let held = allocation_counter::measure(|| {
            values.iter().for_each(|value| drop(cache.decode(value, ROOM).unwrap()));
        });
        assert!((ROOM / 2..ROOM).contains(&(held.bytes_current as usize)), "{item}: {held:?}");
        drop(values);
        let freed = -allocation_counter::measure(|| cache.trim(ROOM)).bytes_current;
        assert!(freed > held.bytes_current * 9 / 10, "{item}: {freed}");
    }
}

#[test]
fn a_write_visits_only_the_conditions_that_read_it() {
    // Each job writes `last` to the process, and each line has its own `item`.
    let event = boundary("b", "a", true, &on_condition("=stop = true or item.number < 0"));
    assert_linear(&[task("a", "work"), event, end("e"), flows("b>e")]);
}
