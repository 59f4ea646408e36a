//! What happens before and after the failures that the tables list.

use std::assert_matches;

use beegate_model::{CommandKind, Key, RejectionType, Release};
use beegate_wire::record::{
    DeploymentRecord, ProcessInstanceModificationRecord, TerminateInstruction,
};
use serde_json::json;

use super::notation::{file, process};
use crate::tests::harness::{Cluster, deployment, done, rejected};
use crate::{Change, Response};

fn cluster(partitions: u16, release: Release) -> Cluster {
    Cluster::configured(partitions, |config| {
        config.release = release;
        config.keep_records = true;
    })
}

fn try_deploy(cluster: &mut Cluster, reference: &str) -> Response {
    let (name, content) = file(reference);
    cluster.call(1, CommandKind::Deploy, Key::NONE, &deployment(&[(&name, &content)]))
}

fn deploy(cluster: &mut Cluster, reference: &str) -> DeploymentRecord {
    done(&try_deploy(cluster, reference)).1
}

fn deploy_process(cluster: &mut Cluster, reference: &str) -> Key {
    Key(deploy(cluster, reference).processes_metadata[0].process_definition_key)
}

#[test]
fn an_overwritten_output_collection_can_be_restored() {
    for overwritten in [json!(123), json!([]), json!(null)] {
        let mut cluster = cluster(1, Release::V8_10);
        deploy(&mut cluster, "collecting");
        let request = cluster.start(1, "p", json!({}));
        let (job, record) = cluster.take(1, "work");
        cluster.complete(job, json!({"r": "a", "out": overwritten}));
        let element = Key(record.element_instance_key);
        cluster.set_variables(element, json!({"out": [null, null]}), false);
        cluster.resolve(cluster.incidents(1)[0].0);
        let (job, _) = cluster.take(1, "work");
        cluster.complete(job, json!({"r": "b"}));
        assert_eq!(cluster.result(request), json!({"out": ["a", "b"]}));
    }
}

#[test]
fn a_scope_subscribes_after_the_mappings_and_listeners_of_its_start_event() {
    let model = "<startEvent id='s'>[[<z:ioMapping><z:output source='=1' target='first'/></z:ioMapping>
        <z:executionListeners><z:executionListener eventType='end' type='listen'/></z:executionListeners>]]
        </startEvent> {{s>a}} <userTask id='a'/>
        <subProcess id='h' triggeredByEvent='true'>
        <startEvent id='hs'><messageEventDefinition messageRef='m'/></startEvent></subProcess>
        || <message id='m' name='m'>[[<z:subscription correlationKey='=first + second'/>]]</message>";
    let mut cluster = cluster(1, Release::V8_10);
    cluster.deploy(&process("p", model));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "listen");
    cluster.complete(job, json!({"second": 2.5}));
    // The fraction of a numeric key is dropped.
    cluster.publish(1, "m", "3", 0, json!({}));
    cluster.check_empty();
}

#[test]
fn a_deleted_process_drains_on_every_partition() {
    let mut cluster = cluster(2, Release::V8_10);
    let older = deploy_process(&mut cluster, "two-tasks");
    let deleted = deploy_process(&mut cluster, "task");
    let instances = [cluster.create(2, "p", json!({})), cluster.create(2, "p", json!({}))];
    let reports = |cluster: &mut Cluster| {
        let records = cluster.engines[1].take_records();
        let is_deletion =
            |change: &Change| matches!(change, Change::ProcessDeleted(key) if *key == deleted);
        records.iter().filter(|record| is_deletion(&record.change)).count()
    };
    assert_matches!(cluster.delete(deleted), Response::Event { .. });
    assert_eq!(reports(&mut cluster), 1);
    cluster.check_restart();
    assert_matches!(cluster.delete(deleted), Response::Event { .. });
    assert_eq!(reports(&mut cluster), 0);

    let latest = cluster.create(2, "p", json!({}));
    let latest = cluster.engines[1].state.elements.get(latest).expect("an instance");
    assert_eq!(latest.definition.key, older);
    cluster.cancel(instances[0]);
    assert_eq!(reports(&mut cluster), 0);
    let (job, _) = cluster.activate(2, "work", 1).remove(0);
    cluster.complete(job, json!({}));
    assert_eq!(reports(&mut cluster), 1);
    assert_eq!(cluster.running(), 1);
    assert_eq!(rejected(&cluster.delete(deleted)).0, RejectionType::NotFound);
}

#[test]
fn a_modification_terminates_an_emptied_scope_after_its_element() {
    let mut cluster = cluster(1, Release::V8_10);
    deploy(&mut cluster, "sub-process");
    let instance = cluster.create(1, "p", json!({}));
    let element_instance_key = cluster.take(1, "work").1.element_instance_key;
    cluster.engines[0].take_records();
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        terminate_instructions: vec![TerminateInstruction { element_instance_key }],
        ..ProcessInstanceModificationRecord::default()
    };
    cluster.call(1, CommandKind::ModifyProcessInstance, instance, &record);
    let steps =
        cluster.engines[0].take_records().into_iter().filter_map(|record| match record.change {
            Change::ElementStepped { element_ref, .. }
            | Change::ElementEnded { element_ref, .. } => Some(element_ref.element().id.clone()),
            _ => None,
        });
    assert_eq!(steps.collect::<Vec<_>>(), ["a", "a", "c", "c", "p", "p"]);
}

#[test]
fn a_graph_is_no_duplicate_once_another_has_replaced_its_decision() {
    let mut cluster = cluster(1, Release::V8_10);
    let versions = ["one.dmn", "one.dmn", "same-decision.dmn", "one.dmn"].map(|name| {
        let record = deploy(&mut cluster, name);
        let graph = &record.decision_requirements_metadata[0];
        (graph.decision_requirements_version, record.decisions_metadata[0].version)
    });
    assert_eq!(versions, [(1, 1), (1, 1), (1, 2), (2, 3)]);
}

#[test]
fn a_form_reuses_no_version_until_all_are_deleted() {
    let mut cluster = cluster(1, Release::V8_10);
    let form = |cluster: &mut Cluster, name| {
        let metadata = deploy(cluster, name).form_metadata.remove(0);
        (Key(metadata.form_key), metadata.version)
    };
    let (first, _) = form(&mut cluster, "one.form");
    let (second, _) = form(&mut cluster, "same-id.form");
    cluster.delete(second);
    cluster.check_restart();
    assert_eq!(form(&mut cluster, "one.form"), (first, 1));
    let (third, version) = form(&mut cluster, "same-id.form");
    assert_eq!(version, 3);
    cluster.delete(third);
    cluster.delete(first);
    assert_eq!(form(&mut cluster, "one.form").1, 1);
}

#[test]
fn a_rejection_names_the_nearest_release_that_accepts_the_deployment() {
    for (name, chosen, accepting) in [
        ("public-start-form", Release::V8_10, Some("8.9")),
        ("conditional", Release::V8_6, Some("8.9")),
        ("creating-listener", Release::V8_7, Some("8.8")),
        ("notes.txt", Release::V8_8, Some("8.10")),
        ("without-job-type", Release::V8_8, None),
    ] {
        let response = try_deploy(&mut cluster(1, chosen), name);
        let (_, reason) = rejected(&response);
        let hint = reason.split_once("`--camunda ").and_then(|(_, rest)| rest.split('`').next());
        assert_eq!(hint, accepting, "{reason}");
    }
}
