//! The document is consistent, and describes the recorded responses.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use actix_web::http::Method;
use actix_web::http::header::{self, HeaderMap, HeaderValue};
use harness::openapi::{self, resolved};
use serde_json::Value;

use super::super::endpoint::{Action, Body, Endpoint, Handler};
use super::super::router::Router;
use super::super::v2::ENDPOINTS;

fn document() -> &'static Value {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(|| super::document::generate(""));
    &DOCUMENT
}

fn operation<'a>(document: &'a Value, endpoint: &Endpoint) -> &'a Value {
    let method = endpoint.method.as_str().to_lowercase();
    &document["paths"][endpoint.path][method]
}

#[test]
fn ids_are_unique_and_every_body_has_a_schema() {
    let document = document();
    let mut ids = BTreeSet::new();
    for endpoint in ENDPOINTS {
        let described = operation(document, endpoint);
        assert!(described.is_object(), "{} {}", endpoint.method, endpoint.path);
        let id = described["operationId"].as_str().expect("an id");
        assert!(ids.insert(id.to_owned()), "{id} is a duplicate");
        let body = &described["requestBody"];
        match endpoint.body {
            Body::None | Body::Any => assert!(body.is_null(), "{id} has no body"),
            Body::Optional | Body::OptionalSince88 => {
                assert_eq!(body["required"], false, "{id}")
            }
            Body::Required | Body::Multipart | Body::Upload => {
                assert_eq!(body["required"], true, "{id}");
            }
        }
        if let Some(media_type) = endpoint.consumes() {
            assert!(body["content"][media_type].is_object(), "{id} must accept {media_type}");
        }
        let Handler::Action(action) = endpoint.handler else { continue };
        let has_content = match action {
            Action::Command { respond, .. } => respond.is_some(),
            Action::Plain(plain) => plain.response.is_some(),
            Action::Create { .. } | Action::CommandOf89 { .. } => true,
            _ => continue,
        };
        let responses = &described["responses"];
        let success = responses.get("200").or_else(|| responses.get("201"));
        assert_eq!(
            success.is_some_and(|success| success["content"].is_object()),
            has_content,
            "{id}"
        );
    }
}

#[test]
fn every_reference_resolves() {
    fn check(document: &Value, value: &Value) {
        assert!(!resolved(document, value).is_null());
        match value {
            Value::Object(fields) => fields.values().for_each(|v| check(document, v)),
            Value::Array(items) => items.iter().for_each(|item| check(document, item)),
            _ => {}
        }
    }
    let document = document();
    check(document, document);
}

/// Fails unless the document describes this response of an endpoint.
pub(in crate::http) fn check_response(endpoint: &Endpoint, status: u64, body: &Value) {
    let status = status.try_into().expect("a status");
    openapi::check(document(), operation(document(), endpoint), status, &body.to_string());
}

fn headers(kind: &'static str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    headers
}

#[test]
fn recorded_responses_are_described() {
    let router = Router::new(ENDPOINTS, false);
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors/rest");
    let mut checked = 0;
    for file in fs::read_dir(folder).expect("the recordings") {
        let path = file.expect("an entry").path();
        if path.extension().is_none_or(|extension| extension != "json") {
            continue;
        }
        let text = fs::read_to_string(path).expect("readable");
        let recording: Value = serde_json::from_str(&text).expect("JSON");
        for step in recording["steps"].as_array().expect("steps") {
            let (Some(method), Some(path)) = (step["method"].as_str(), step["path"].as_str())
            else {
                continue;
            };
            let body = &step["expect"]["body_json"];
            let method: Method = method.parse().expect("a method");
            let path = path.split('?').next().unwrap_or_default();
            let found = ["application/json", "multipart/form-data"]
                .iter()
                .find_map(|kind| router.find(&method, path, &headers(kind)).ok());
            let (Some(found), true) = (found, body.is_object()) else { continue };
            let status = step["expect"]["status"].as_u64().expect("a status");
            // beegate serves this path, but 8.6 did not.
            if !(found.endpoint.after_8_6 && status == 404) {
                check_response(found.endpoint, status, body);
                checked += 1;
            }
        }
    }
    assert!(checked >= 150, "only {checked} responses");
}

#[test]
fn generated_clients_find_parameters_encodings_and_constraints() {
    let paths = &document()["paths"];
    let schemas = &document()["components"]["schemas"];
    let resource = &paths["/v2/resources/{resourceKey}"]["get"];
    assert_eq!(resource["parameters"][0]["schema"]["format"], "int64");
    assert_eq!(resource["summary"], "Get the metadata of a deployed resource (8.7).");
    let names = |object: &Value| Vec::from_iter(object.as_object().unwrap().keys().cloned());
    assert_eq!(names(&resource["responses"]["200"]["content"]), ["application/json"]);
    assert_eq!(names(&paths["/v2/topology"]["get"]["responses"]["200"]["content"]).len(), 3);
    let batch = &paths["/v2/documents/batch"]["post"]["requestBody"]["content"];
    assert_eq!(names(&batch["multipart/form-data"]["encoding"]), ["metadataList"]);
    assert_eq!(names(&schemas["ChangeClusterVariable"]["properties"]), ["metadata", "value"]);
    let listener = &schemas["GlobalListener"]["properties"];
    assert_eq!(listener["source"]["readOnly"], true);
    assert_eq!(names(&listener["id"]), ["type"]);
    assert_eq!(schemas["ActivateJobs"]["properties"]["type"]["minLength"], 1);
}
