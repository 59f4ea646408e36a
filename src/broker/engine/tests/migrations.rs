//! Process instance migration.

use serde_json::json;

use super::harness::{Cluster, done, rejected};
use super::models::{boundary, end, flows, gateway, on_timer, process, start, sub_process, task};
use crate::Response;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    MappingInstruction, ProcessInstanceMigrationRecord, ProcessInstanceRecord,
};

fn migrate(cluster: &mut Cluster, instance: Key, target: i64, plan: &[(&str, &str)]) -> Response {
    let mapping = |(from, to): &(&str, &str)| MappingInstruction {
        source_element_id: (*from).to_owned(),
        target_element_id: (*to).to_owned(),
    };
    let record = ProcessInstanceMigrationRecord {
        process_instance_key: instance.0,
        target_process_definition_key: target,
        mapping_instructions: plan.iter().map(mapping).collect(),
    };
    cluster.call(1, CommandKind::MigrateProcessInstance, instance, &record)
}

fn deploy(cluster: &mut Cluster, id: &str, body: &str) -> i64 {
    let deployed = cluster.deploy_as(&format!("{id}.bpmn"), &process(id, body));
    deployed.processes_metadata[0].process_definition_key
}

#[test]
fn active_elements_continue_as_their_targets() {
    let mut cluster = Cluster::new(1);
    let inner = |id: &str| [start("is"), task(id, "inner"), flows(&format!("is>{id}"))].concat();
    let body = |sub: &str, inner_task: &str, late: &str, after: &str| {
        [
            start("s"),
            gateway("parallel", "fork"),
            sub_process(sub, &inner(inner_task)),
            boundary(late, sub, true, &on_timer("timeDuration", "PT1H")),
            gateway("parallel", "join"),
            task(after, after),
            end("e"),
            flows(&format!("s>fork>{sub}>join, fork>join>{after}>e, {late}>e")),
        ]
        .concat()
    };
    deploy(&mut cluster, "old", &body("a", "b", "late", "after"));
    let new = deploy(&mut cluster, "new", &body("x", "y", "never", "other"));
    for (plan, timer_mapped) in [
        (vec![("a", "x"), ("b", "y")], false),
        (vec![("a", "x"), ("b", "y"), ("late", "never")], true),
    ] {
        let instance = cluster.create(1, "old", json!({}));
        cluster.advance(1_800_000);
        // The token at the join is on a flow of the same id, 'fork-join'.
        let migrated: ProcessInstanceMigrationRecord =
            done(&migrate(&mut cluster, instance, new, &plan)).1;
        assert_eq!(migrated.target_process_definition_key, new);
        let (job, record) = cluster.take(1, "inner");
        assert_eq!((record.bpmn_process_id.as_str(), record.element_id.as_str()), ("new", "y"));
        cluster.complete(job, json!({}));
        let (job, _) = cluster.take(1, "other");
        cluster.complete(job, json!({}));
        cluster.check_empty();
        // Again, until the timer fires: at its original time, or an hour after the migration.
        let instance = cluster.create(1, "old", json!({}));
        cluster.advance(1_800_000);
        migrate(&mut cluster, instance, new, &plan);
        cluster.advance(1_800_001);
        assert_eq!(cluster.engines[0].observe().timers, usize::from(!timer_mapped));
        cluster.advance(1_800_001);
        assert_eq!(cluster.engines[0].observe().jobs_activatable, 0);
        let record = ProcessInstanceRecord::default();
        cluster.call(1, CommandKind::CancelProcessInstance, instance, &record);
        cluster.check_empty();
    }
}

#[test]
fn invalid_plans_are_rejected() {
    let mut cluster = Cluster::new(1);
    let plain = [start("s"), task("t", "work"), end("e"), flows("s>t>e")].concat();
    deploy(&mut cluster, "old", &plain);
    let inner = [start("is"), task("in", "work"), flows("is>in")].concat();
    let body = [start("s"), sub_process("sub", &inner), task("t2", "work"), flows("s>sub>t2")];
    let new = deploy(&mut cluster, "new", &body.concat());
    let instance = cluster.create(1, "old", json!({}));
    for (target, plan, rejection, expected) in [
        (12, vec![], RejectionType::NotFound, "no process definition found with key '12'"),
        (new, vec![], RejectionType::InvalidState, "active element with id 't'"),
        (
            new,
            vec![("x", "t2")],
            RejectionType::InvalidArgument,
            "non-existing source element id 'x'",
        ),
        (
            new,
            vec![("t", "x")],
            RejectionType::InvalidArgument,
            "non-existing target element id 'x'",
        ),
        (new, vec![("t", "t2"), ("t", "in")], RejectionType::InvalidArgument, "duplicate source"),
        (new, vec![("t", "sub")], RejectionType::InvalidState, "different type 'SUB_PROCESS'"),
        (new, vec![("t", "in")], RejectionType::InvalidState, "the flow scope of active element"),
    ] {
        let response = migrate(&mut cluster, instance, target, &plan);
        let (found, reason) = rejected(&response);
        assert_eq!(found, rejection, "{reason}");
        assert!(reason.contains(expected), "{reason}");
    }
    done::<ProcessInstanceMigrationRecord>(&migrate(&mut cluster, instance, new, &[("t", "t2")]));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
