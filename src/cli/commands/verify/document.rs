//! The document round trip: upload, download, delete.

use http::Method;
use http::header::CONTENT_TYPE;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

use super::call::BOUNDARY;
use super::gateway::{Gateway, rest_failure, status_of};
use super::read_only::predates;
use super::report::{Outcome, fail, pass, skip, warn};
use crate::error::CallError;
use beegate_model::Release;
use beegate_operations::Rest as _;
use beegate_proto::gateway::TopologyResponse;

/// The response to an upload.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reference {
    document_id: String,
    store_id: Option<String>,
    content_hash: Option<String>,
}

/// Stores a document called `name`, reads it back and deletes it.
pub(super) async fn round_trip(
    gateway: &Gateway,
    topology: &TopologyResponse,
    name: &str,
    tenant: Option<String>,
) -> Outcome {
    let content = format!("Temporary document of {name}. It is safe to delete.");
    let form = format!(
        "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{name}.txt\"\r\n\
         Content-Type: text/plain\r\n\r\n{content}\r\n--{BOUNDARY}--\r\n"
    );
    let mut uploaded = upload(gateway, "/v2/documents", &form).await;
    // The tenant is named only on request, because a gateway with shared documents refuses it.
    let needs_tenant = uploaded.as_ref().is_err_and(asks_for_tenant);
    if needs_tenant && let Some(tenant) = &tenant {
        let tenant = utf8_percent_encode(tenant, NON_ALPHANUMERIC);
        uploaded = upload(gateway, &format!("/v2/documents?tenantId={tenant}"), &form).await;
    }
    let uploaded = uploaded.map_err(|error| match status_of(&error) {
        Some(501) => skip("the gateway has no document store"),
        Some(404) if predates(topology, Release::V8_6) => skip("this version has no documents"),
        _ => rest_failure("POST /v2/documents", &error),
    });
    let Reference { document_id: id, store_id, content_hash } = uploaded?;
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(store_id.as_ref().map(|store| ("storeId", store)))
        .extend_pairs(content_hash.map(|hash| ("contentHash", hash)))
        .finish();
    let path = format!("documents/{}?{query}", utf8_percent_encode(&id, NON_ALPHANUMERIC));
    let downloaded = gateway.fetch(Method::GET, &path, String::new()).await;
    // Delete it even if the download failed.
    let deleted = gateway.fetch(Method::DELETE, &path, String::new()).await;
    let store = store_id.as_deref().unwrap_or("default");
    match downloaded {
        Ok(body) if body == content => {}
        Err(error) if !error.is_not_found() => {
            return Err(rest_failure(&format!("GET /v2/documents/{id}"), &error));
        }
        _ => {
            let cure = "use a store that all replicas share: the cluster's object store, with \
                        documents.store unset on the gateway";
            return Err(fail(
                format!("store `{store}` did not return document {id} as stored"),
                cure,
            ));
        }
    }
    deleted.map_err(|error| rest_failure(&format!("DELETE /v2/documents/{id}"), &error))?;
    let detail = format!("stored in `{store}`, read back and deleted");
    if needs_tenant {
        let cure = "Camunda's SDKs cannot name a document's tenant: give a caller that uploads \
                    with them a single tenant, or also the default one";
        return Ok(warn(format!("{detail}, but only with ?tenantId="), cure));
    }
    Ok(pass(detail))
}

async fn upload(gateway: &Gateway, path: &str, form: &str) -> Result<Reference, CallError> {
    let request = gateway
        .request(Method::POST, path)
        .header(CONTENT_TYPE, format!("multipart/form-data; boundary={BOUNDARY}"));
    gateway.json(request, form.to_owned()).await
}

/// Whether an upload was refused because its caller has several tenants.
fn asks_for_tenant(error: &CallError) -> bool {
    status_of(error) == Some(400) && error.to_string().contains("?tenantId=")
}
