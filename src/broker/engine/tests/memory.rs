//! The memory that waiting process instances hold.

use serde_json::{Value as Json, json};

use super::harness::Cluster;
use super::models::{catch, flows, message, on_message, process_with, start, task};

/// The bytes that each instance holds while it waits at its second task.
fn held(begin: impl Fn(&mut Cluster)) -> usize {
    const INSTANCES: usize = 300;
    let mut cluster = Cluster::new(1);
    let event = catch("m", &on_message("begin")).replace("intermediateCatchEvent", "startEvent");
    let body = [start("s"), event, task("a", "first"), task("b", "second"), flows("s>a>b, m>a")];
    cluster.deploy(&process_with("p", &body.concat(), &message("begin", "=1")));
    let mut engine = None;
    let allocated = allocation_counter::measure(|| {
        for _ in 0..INSTANCES {
            begin(&mut cluster);
            let (job, _) = cluster.take(1, "first");
            cluster.complete(job, json!({"isChecked": true}));
        }
        cluster.advance(1);
        engine = cluster.into_engines().pop();
    });
    assert_eq!(engine.unwrap().observe().jobs_activatable, INSTANCES);
    usize::try_from(allocated.bytes_current).unwrap() / INSTANCES
}

#[test]
fn a_waiting_instance_holds_its_variables_once_and_little_more() {
    let text = json!({"text": "x".repeat(1000)});
    let fields = (0..35).map(|i| (format!("orderField{i:02}"), json!(format!("value-{i:05}"))));
    let fields = Json::from_iter(fields);
    assert!(fields.to_string().len() > 1000);
    let held = [
        held(|cluster| _ = cluster.create(1, "p", text.clone())),
        held(|cluster| _ = cluster.publish(1, "begin", "", 0, text.clone())),
        held(|cluster| _ = cluster.create(1, "p", fields.clone())),
    ];
    let is_small =
        held.iter().zip([2_400, 2_400, 2_850]).all(|(it, max)| (1_000..max).contains(it));
    assert!(is_small, "{held:?}");
}
