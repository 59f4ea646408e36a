//! RPA scripts, and the jobs that link to them.

use serde_json::{Value, json};

use super::harness::{Cluster, deployment, done, json as to_json, rejected};
use super::models::{flows, mapped_task, process, start};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{DeploymentRecord, Document, FetchedResource};

fn script(tag: &str) -> String {
    json!({"id": "robot", "versionTag": tag, "script": "*** Tasks ***"}).to_string()
}

fn model(bindings: &[&str]) -> String {
    let link = |binding: &&str| {
        format!(
            r#"<zeebe:linkedResource resourceId="robot" resourceType="RPA" linkName="RPAScript" {binding}/>"#
        )
    };
    let links: String = bindings.iter().map(link).collect();
    let links = format!("<zeebe:linkedResources>{links}</zeebe:linkedResources>");
    process("p", &[start("s"), mapped_task("t", "work", &links), flows("s>t")].concat())
}

/// Deploys files and returns the key of their script.
fn deploy(cluster: &mut Cluster, files: &[(&str, &str)]) -> Key {
    let response = cluster.call(1, CommandKind::Deploy, Key::NONE, &deployment(files));
    Key(done::<DeploymentRecord>(&response).1.resource_metadata[0].resource_key)
}

fn links(cluster: &mut Cluster, partition: u16) -> Value {
    let (_, job) = cluster.take(partition, "work");
    let headers = to_json(&Document::from_msgpack(job.custom_headers.0).expect("a map"));
    serde_json::from_str(headers["linkedResources"].as_str().expect("a header")).expect("JSON")
}

fn link(key: Key) -> Value {
    json!({"resourceKey": key.to_string(), "resourceType": "RPA", "linkName": "RPAScript"})
}

#[test]
fn a_job_names_the_versions_that_its_bindings_select() {
    let mut cluster = Cluster::new(2);
    let model = model(&[
        r#"bindingType="deployment""#,
        r#"bindingType="versionTag" versionTag="b""#,
        r#"bindingType="latest""#,
    ]);
    let first = deploy(&mut cluster, &[("r.rpa", &script("a")), ("p.bpmn", &model)]);
    let second = deploy(&mut cluster, &[("r.rpa", &script("b"))]);
    let third = deploy(&mut cluster, &[("r.rpa", &script("c"))]);
    assert_eq!(deploy(&mut cluster, &[("r.rpa", &script("c"))]), third, "a duplicate");
    cluster.create(2, "p", json!({}));
    assert_eq!(links(&mut cluster, 2), json!([link(first), link(second), link(third)]));

    let fetch = |cluster: &mut Cluster| {
        cluster.call(1, CommandKind::FetchResource, second, &FetchedResource::default())
    };
    let fetched: FetchedResource = done(&fetch(&mut cluster)).1;
    assert_eq!((&*fetched.resource_name, fetched.resource.0), ("r.rpa", script("b").into()));
    cluster.delete(second);
    assert_eq!(rejected(&fetch(&mut cluster)).0, RejectionType::NotFound);
}

#[test]
fn a_missing_script_is_an_incident_until_it_is_deployed() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model(&[r#"bindingType="latest""#]));
    cluster.create(1, "p", json!({}));
    let (incident, kind, _) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "RESOURCE_NOT_FOUND");
    let key = deploy(&mut cluster, &[("r.rpa", &script("a"))]);
    cluster.resolve(incident);
    assert_eq!(links(&mut cluster, 1), json!([link(key)]));
}

#[test]
fn a_definition_whose_deployment_lacks_the_script_has_an_incident() {
    let mut cluster = Cluster::new(1);
    let model = model(&[r#"bindingType="deployment""#]);
    let key = deploy(&mut cluster, &[("r.rpa", &script("a")), ("p.bpmn", &model)]);
    cluster.delete(key);
    cluster.create(1, "p", json!({}));
    assert_eq!(cluster.incidents(1).remove(0).1, "RESOURCE_NOT_FOUND");
}
