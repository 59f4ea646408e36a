//! The document round trip: upload, download, delete.

use http::header::CONTENT_TYPE;
use http::{Method, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::gateway::{Gateway, body, rest_failure};
use super::read_only::predates;
use super::report::{Outcome, fail, pass, skip};
use beegate_proto::gateway::TopologyResponse;

const BOUNDARY: &str = "beegate-verify-boundary";

/// Stores a document called `name`, reads it back and deletes it.
pub(super) async fn round_trip(
    gateway: &Gateway,
    topology: &TopologyResponse,
    name: &str,
) -> Outcome {
    let content = format!("Temporary document of {name}. It is safe to delete.");
    let form = format!(
        "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{name}.txt\"\r\n\
         Content-Type: text/plain\r\n\r\n{content}\r\n--{BOUNDARY}--\r\n"
    );
    let upload = gateway
        .request(Method::POST, "/v2/documents")
        .header(CONTENT_TYPE, format!("multipart/form-data; boundary={BOUNDARY}"));
    let uploaded = gateway.send(upload, form).await?;
    let reference = body(&uploaded);
    let Some(id) = reference["documentId"].as_str() else {
        return match uploaded.status() {
            StatusCode::NOT_IMPLEMENTED => Ok(skip("the gateway has no document store")),
            StatusCode::NOT_FOUND if predates(topology, (8, 6)) => {
                Ok(skip("this version has no documents"))
            }
            _ => Err(rest_failure("POST /v2/documents", &uploaded)),
        };
    };
    let given = |field| Some((field, reference[field].as_str()?));
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(["storeId", "contentHash"].into_iter().filter_map(given))
        .finish();
    let path = format!("/v2/documents/{}?{query}", utf8_percent_encode(id, NON_ALPHANUMERIC));
    let downloaded = gateway.get(&path).await;
    // Delete it even if the download failed.
    let deleted = gateway.send(gateway.request(Method::DELETE, &path), "").await;
    let (downloaded, deleted) = (downloaded?, deleted?);
    let store = reference["storeId"].as_str().unwrap_or("default");
    match downloaded.status() {
        StatusCode::OK if downloaded.body() == content.as_bytes() => {}
        StatusCode::OK | StatusCode::NOT_FOUND => {
            let cure = "use a store that all replicas share: the cluster's object store, with \
                        documents.store unset on the gateway";
            return Err(fail(
                format!("store `{store}` did not return document {id} as stored"),
                cure,
            ));
        }
        _ => return Err(rest_failure(&format!("GET /v2/documents/{id}"), &downloaded)),
    }
    if !deleted.status().is_success() {
        return Err(rest_failure(&format!("DELETE /v2/documents/{id}"), &deleted));
    }
    Ok(pass(format!("stored in `{store}`, read back and deleted")))
}
