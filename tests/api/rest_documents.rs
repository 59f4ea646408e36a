//! Documents over HTTP, and other features that newer clients use.

use std::net::SocketAddr;

use beegate::config::{Config, DocumentStore, Keys};
use harness::{TEST_TIMEOUT, web};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::fixture::Fixture;
use crate::http::{FORM, Request, get};
use crate::setup::config;

const HEAD: &str = "--b\r\nContent-Disposition: form-data; ";

fn upload(path: &str, parts: &[String]) -> Request {
    let body = parts.iter().map(|part| format!("{HEAD}{part}\r\n")).collect::<String>();
    Request::new("POST", path).body(FORM, format!("{body}--b--\r\n"))
}

fn file(name: &str, file_name: &str, content: &str) -> String {
    format!(
        "name=\"{name}\"; filename=\"{file_name}\"\r\nContent-Type: text/plain\r\n\r\n{content}"
    )
}

fn metadata(name: &str, json: &str) -> String {
    format!("name=\"{name}\"\r\nContent-Type: application/json\r\n\r\n{json}")
}

/// A gateway for each kind of store, and the folder of the one with files.
fn stores(change: fn(&mut Config)) -> ([Fixture; 2], tempfile::TempDir) {
    let folder = tempfile::tempdir().expect("a folder");
    let fixtures = [DocumentStore::InMemory, DocumentStore::File].map(|store| {
        let mut config = config();
        config.documents.store = store;
        config.documents.directory = folder.path().to_str().expect("a path").to_owned();
        change(&mut config);
        Fixture::without_brokers(config)
    });
    (fixtures, folder)
}

#[tokio::test]
async fn documents_are_stored_read_and_deleted() {
    let (fixtures, _folder) = stores(|config| config.rest.keys = Keys::Number);
    for to in fixtures.iter().map(|fixture| fixture.rest) {
        let content = "0123456789".repeat(20_000);
        let about = r#"{"contentType":"text/x","expiresAt":"9999-12-31T23:59:00Z","n":1,"o":null}"#;
        let request = upload(
            "/v2/documents?documentId=a%2Fb",
            &[metadata("metadata", about), file("file", "ü x.txt", &content)],
        );
        let stored = request.send(to).await;
        assert_eq!(stored.status, 201, "{stored:?}");
        let stored = stored.json();
        assert_eq!(stored["documentType"], stored["camunda.document.type"]);
        assert_eq!(stored["documentId"], "a/b");
        let expected = json!({
            "contentType": "text/x", "fileName": "ü x.txt",
            "expiresAt": "9999-12-31T23:59Z", "size": 200_000, "n": 1,
        });
        assert_eq!(stored["metadata"], expected);

        let read = get(to, "/v2/documents/a%2Fb").await;
        assert_eq!((read.status, read.body.len()), (200, content.len()));
        assert_eq!(read.body, content);
        assert_eq!(read.header("content-type"), Some("text/x"));
        assert_eq!(read.header("content-security-policy"), Some("sandbox; default-src 'none'"));
        assert_eq!(read.header("content-length"), Some("200000"));
        assert_eq!(read.header("x-content-type-options"), Some("nosniff"));
        let disposition = read.header("content-disposition");
        assert_eq!(disposition, Some("attachment; filename*=UTF-8''%C3%BC%20x.txt"));
        let head = Request::new("HEAD", "/v2/documents/a%2Fb").send(to).await;
        assert_eq!((head.status, head.body.as_str()), (200, ""));
        let hash = stored["contentHash"].as_str().expect("a hash");
        let right = get(to, &format!("/v2/documents/a%2Fb?contentHash={hash}")).await;
        assert_eq!(right.status, 200);
        assert_eq!(get(to, "/v2/documents/a%2Fb?contentHash=00").await.status, 400);

        // The only client that fails on unknown fields.
        let old = upload("/v2/documents", &[file("file", "a", "x")])
            .header("User-Agent", "zeebe-client-java/8.6.0");
        let fields = old.send(to).await.json();
        let fields: Vec<_> = fields.as_object().expect("an object").keys().cloned().collect();
        assert_eq!(fields, ["documentId", "documentType", "metadata", "storeId"]);

        let again = request.send(to).await;
        assert_eq!((again.status, &again.json()["status"]), (409, &json!(409)));
        assert_eq!(Request::new("DELETE", "/v2/documents/a%2Fb").send(to).await.status, 204);
        let gone = get(to, "/v2/documents/a%2Fb").await;
        let expected = r#"{"type":"about:blank","title":"io.camunda.document.api.DocumentError$DocumentNotFound","status":404,"instance":"/v2/documents/a%2Fb"}"#;
        assert_eq!((gone.status, gone.body.as_str()), (404, expected));
    }
}

/// Camunda's `DocumentController` maps the download to every media type.
#[tokio::test]
async fn a_download_may_ask_for_the_type_of_its_document() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    let stored = upload("/v2/documents?documentId=a", &[file("file", "a", "x")]).send(to).await;
    assert_eq!(stored.status, 201, "{stored:?}");
    for accepted in ["text/plain", "text/*"] {
        let read = Request::new("GET", "/v2/documents/a").header("Accept", accepted).send(to).await;
        assert_eq!((read.status, read.body.as_str()), (200, "x"), "{accepted}");
        assert_eq!(read.header("content-type"), Some("text/plain"));
    }
}

#[tokio::test]
async fn a_document_with_an_invalid_type_is_served_as_bytes() {
    let fixture = Fixture::without_brokers(config());
    for (id, stored) in ["pdf", "text/html\r\nSet-Cookie: a=b", "text/ä"].into_iter().enumerate() {
        let about = json!({"contentType": stored}).to_string();
        let parts = [metadata("metadata", &about), file("file", "a", "x")];
        upload(&format!("/v2/documents?documentId={id}"), &parts).send(fixture.rest).await;
        let read = get(fixture.rest, &format!("/v2/documents/{id}")).await;
        let served = (read.status, read.header("content-type"));
        assert_eq!(served, (200, Some("application/octet-stream")), "{stored}");
    }
}

#[tokio::test]
async fn documents_over_a_limit_are_refused() {
    let (fixtures, _folder) = stores(|config| {
        config.documents.max_document_size = 5000;
        config.documents.max_total_size = 8000;
    });
    for to in fixtures.iter().map(|fixture| fixture.rest) {
        let send = |size: usize| async move {
            let content = "x".repeat(size);
            upload("/v2/documents", &[file("file", "a", &content)]).send(to).await
        };
        assert_eq!(send(5000).await.status, 201);
        let large = send(5001).await;
        assert_eq!((large.status, &large.json()["status"]), (413, &json!(413)), "{large:?}");
        assert_eq!(send(2_000_000).await.status, 413);
        // Each document also counts 512 bytes, its id, its name and its type.
        let room = 8000 - 5000 - 2 * (512 + 36 + "a".len() + "text/plain".len());
        let full = send(room + 1).await;
        assert_eq!(send(room).await.status, 201);
        assert_eq!(full.status, 507, "{full:?}");
        let detail = full.json()["detail"].to_string();
        assert!(detail.contains("documents.max_total_size"), "{detail}");
    }
}

#[tokio::test]
async fn a_document_without_a_name_or_a_type_has_those_that_the_schema_requires() {
    let mut config = config();
    config.rest.keys = Keys::String;
    let fixture = Fixture::without_brokers(config);
    for (path, part, at) in [
        ("/v2/documents", "name=\"file\"; filename=\"\"", ""),
        ("/v2/documents/batch", "name=\"files\"", "/createdDocuments/0"),
    ] {
        let response = upload(path, &[format!("{part}\r\n\r\nx")]).send(fixture.rest).await.json();
        let stored = response.pointer(at).expect("a document");
        assert_eq!(stored["metadata"]["fileName"], stored["documentId"].as_str().expect("an id"));
        assert_eq!(stored["metadata"]["contentType"], "application/octet-stream");
    }
}

#[tokio::test]
async fn batches_report_failed_documents() {
    let (fixtures, _folder) = stores(|config| config.documents.max_document_size = 5000);
    for to in fixtures.iter().map(|fixture| fixture.rest) {
        let list = r#"[{"fileName":"first"},{},{"contentType":"text/y"}]"#;
        let large = "x".repeat(5001);
        let parts = [
            file("files", "1", "one"),
            file("files", "2", &large),
            file("files", "3", "three"),
            metadata("metadataList", list),
        ];
        let response = upload("/v2/documents/batch", &parts).send(to).await;
        assert_eq!(response.status, 207, "{response:?}");
        let response = response.json();
        let created = response["createdDocuments"].as_array().expect("documents");
        assert_eq!(created.len(), 2);
        assert_eq!(created[0]["metadata"]["fileName"], "first");
        assert_eq!(created[1]["metadata"]["contentType"], "text/y");
        let id = created[1]["documentId"].as_str().expect("an id");
        assert_eq!(get(to, &format!("/v2/documents/{id}")).await.body, "three");
        let failed = &response["failedDocuments"][0];
        assert_eq!((&failed["fileName"], &failed["status"]), (&json!("2"), &json!(413)));

        // 8.7 sends metadata in a header of the part.
        let part = "name=\"files\"; filename=\"a\"\r\nX-Document-Metadata: \
                    {\"fileName\":\"b\"}\r\n\r\nx";
        let response = upload("/v2/documents/batch", &[part.to_owned()]).send(to).await;
        assert_eq!(response.status, 201, "{response:?}");
        assert_eq!(response.json()["createdDocuments"][0]["metadata"]["fileName"], "b");
        let untyped = [file("files", "1", "one"), file("metadataList", "a", "[{}]")];
        let refused = upload("/v2/documents/batch", &untyped).send(to).await;
        assert_eq!((refused.status, refused.header("accept")), (415, Some("application/json")));
        let uneven = [file("files", "1", "one"), metadata("metadataList", "[]")];
        assert_eq!(upload("/v2/documents/batch", &uneven).send(to).await.status, 400);
        assert_eq!(upload("/v2/documents/batch", &[]).send(to).await.status, 400);
    }
}

#[tokio::test]
async fn in_front_of_a_cluster_documents_are_refused_until_a_store_is_chosen() {
    for (store, status) in
        [(DocumentStore::Auto, 501), (DocumentStore::None, 501), (DocumentStore::InMemory, 201)]
    {
        let mut config = config();
        config.broker.enabled = false;
        config.documents.store = store;
        let fixture = Fixture::without_brokers(config);
        let stored = upload("/v2/documents", &[file("file", "a", "x")]).send(fixture.rest).await;
        assert_eq!(stored.status, status, "{stored:?}");
        assert_eq!(stored.body.contains("set documents.store"), status == 501);
        assert_eq!(get(fixture.rest, "/v2/documents/a").await.status == 501, status == 501);
    }
}

#[tokio::test]
async fn a_document_keeps_its_content_name_and_type_whatever_its_part_announces() {
    let fixture = Fixture::without_brokers(config());
    let content = "--Mail\r\n\r\nGrüße aus Köln\r\n--Mail--";
    let kind = "multipart/mixed; boundary=Mail";
    let part = format!(
        "name=file; filename=\"C:\\temp\\neu.eml\"\r\nContent-Type: {kind}\r\n\
         Content-Length: {}\r\n\r\n{content}",
        content.chars().count()
    );
    let stored = upload("/v2/documents?documentId=d", &[part]).send(fixture.rest).await.json();
    assert_eq!(stored["metadata"]["fileName"], r"C:\temp\neu.eml");
    assert_eq!(stored["metadata"]["contentType"], kind);
    assert_eq!(get(fixture.rest, "/v2/documents/d").await.body, content);
}

#[tokio::test]
async fn fields_of_newer_versions_are_refused_by_name() {
    let cases = [
        ("POST", "/v2/jobs/1/completion", r#"{"result":{"denied":true}}"#, "result"),
        (
            "POST",
            "/v2/process-instances",
            r#"{"processDefinitionId":"a","runtimeInstructions":[{"type":"x"}]}"#,
            "runtimeInstructions",
        ),
        (
            "POST",
            "/v2/process-instances",
            r#"{"processDefinitionId":"a","businessId":"x"}"#,
            "businessId",
        ),
        (
            "POST",
            "/v2/process-instances/1/modification",
            r#"{"moveInstructions":[{}]}"#,
            "moveInstructions",
        ),
        (
            "POST",
            "/v2/process-instances/1/modification",
            r#"{"terminateInstructions":[{"elementId":"x"}]}"#,
            "terminateInstructions.elementId",
        ),
        ("POST", "/v2/resources/1/deletion", r#"{"deleteHistory":true}"#, "deleteHistory"),
        (
            "POST",
            "/v2/jobs/activation",
            r#"{"type":"a","timeout":1,"maxJobsToActivate":1,"tenantFilter":"ASSIGNED"}"#,
            "tenantFilter",
        ),
        ("PATCH", "/v2/jobs/1", r#"{"changeset":{"retries":1},"operationReference":0}"#, "op"),
        ("POST", "/v2/incidents/1/resolution", r#"{"operationReference":0}"#, "operationReference"),
    ];
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    fixture.gateway.publish(harness::views::one_broker(1, "127.0.0.1:1"));
    for (method, path, body, field) in cases {
        let response = Request::new(method, path).json(body).send(to).await;
        assert_eq!(response.status, 400, "{path} {body}: {response:?}");
        let detail = response.json()["detail"].to_string();
        assert!(detail.contains(field), "{path}: {detail}");
    }
    // Clients send empty values, which must be accepted.
    let empty = r#"{"result":{},"variables":{}}"#;
    let response = Request::new("POST", "/v2/jobs/1/completion").json(empty).send(to).await;
    assert_ne!(response.status, 400, "{response:?}");
    // A command that these brokers do not support.
    let response = Request::new("DELETE", "/v2/groups/a%40b/users/demo").send(to).await;
    assert_eq!(response.status, 501, "{response:?}");
    assert!(response.body.contains("only brokers from 8.8 support it"), "{response:?}");
    let response = Request::new("POST", "/v2/roles").json(r#"{"roleId":"r"}"#).send(to).await;
    assert_eq!((response.status, &response.json()["detail"]), (400, &"No name provided.".into()));
    let mut exactly = config();
    exactly.compatibility.exact = true;
    let fixture = Fixture::without_brokers(exactly);
    for (method, path, body, field) in cases {
        // 8.6 requires an element instance and does not support the alternative.
        if field == "terminateInstructions.elementId" {
            continue;
        }
        if path == "/v2/jobs/activation" {
            continue;
        }
        let response = Request::new(method, path).json(body).send(fixture.rest).await;
        assert_ne!(response.status, 400, "{path} {body}: {response:?}");
    }
}

#[tokio::test]
async fn keys_are_strings_on_request() {
    const STRINGS: &str = "application/vnd.camunda.api.keys.string+json";
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    let request = Request::new("GET", "/v2/topology").header("Accept", STRINGS);
    let response = request.send(to).await;
    assert_eq!((response.status, response.header("content-type")), (200, Some(STRINGS)));
    let mut request = Request::new("POST", "/v2/process-instances");
    request.body = Some(br#"{"processDefinitionKey":"5","variables":[]}"#.to_vec());
    let response = request.header("Content-Type", STRINGS).send(to).await;
    assert_eq!(
        (response.status, response.header("content-type")),
        (400, Some("application/problem+json"))
    );
    let me = get(to, "/v2/authentication/me").await;
    let user = me.json();
    assert_eq!((me.status, &user["isAnonymous"]), (200, &json!(true)));
    assert_eq!(user["authorizedComponents"], json!(["*"]));
    let document = get(to, "/v2/openapi.json").await;
    assert_eq!((document.status, &document.json()["openapi"]), (200, &json!("3.0.3")));
}

/// Sends keep-alive requests one after another on one connection. Returns how many got a response
/// before the server closed it.
async fn count_responses(to: SocketAddr, requests: &[Request]) -> usize {
    let mut stream = tokio::net::TcpStream::connect(to).await.expect("connects");
    for (sent, request) in requests.iter().enumerate() {
        let text = String::from_utf8(request.bytes()).expect("text");
        let text = text.replace("Connection: close\r\n", "");
        let mut response = Vec::new();
        let exchange = async {
            if stream.write_all(text.as_bytes()).await.is_err() {
                return false;
            }
            // Every body here is an object without nested objects.
            while response.last() != Some(&b'}') {
                match stream.read_u8().await {
                    Ok(byte) => response.push(byte),
                    Err(_) => return false,
                }
            }
            true
        };
        if !tokio::time::timeout(TEST_TIMEOUT, exchange).await.expect("a response or a close") {
            return sent;
        }
    }
    requests.len()
}

#[tokio::test]
async fn errors_close_the_connection_only_with_exact_compatibility() {
    let requests = || {
        let wrong = Request::new("POST", "/v2/process-instances").json("{");
        [Request::new("GET", "/v2/nope"), wrong, Request::new("GET", "/v2/license")]
    };
    let fixture = Fixture::without_brokers(config());
    assert_eq!(count_responses(fixture.rest, &requests()).await, 3);
    let mut exactly = config();
    exactly.compatibility.exact = true;
    let fixture = Fixture::without_brokers(exactly);
    assert_eq!(count_responses(fixture.rest, &requests()).await, 2);
}

#[tokio::test]
async fn an_h2c_upgrade_offer_keeps_the_connection_open() {
    // Java's HTTP client sends this offer with each request.
    let request = || {
        Request::new("GET", "/v2/license")
            .header("Connection", "Upgrade, HTTP2-Settings")
            .header("HTTP2-Settings", "AAEAAEAAAAIAAAABAAMAAABkAAQBAAAAAAUAAEAA")
            .header("Upgrade", "h2c")
    };
    let fixture = Fixture::without_brokers(config());
    assert_eq!(count_responses(fixture.rest, &[request(), request(), request()]).await, 3);
}

#[tokio::test]
async fn a_half_closed_connection_gets_its_response() {
    let fixture = Fixture::without_brokers(config());
    fixture.gateway.publish(harness::views::one_broker(1, "127.0.0.1:1"));
    let body = r#"{"type":"a","timeout":1,"maxJobsToActivate":1,"requestTimeout":300}"#;
    let poll = Request::new("POST", "/v2/jobs/activation").json(body);
    for (request, expected) in [
        (Request::new("GET", "/v2/license"), "licenseType"),
        // The client is probed first, and gets the response when it is ready.
        (poll, "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 "),
    ] {
        let mut stream = tokio::net::TcpStream::connect(fixture.rest).await.expect("connects");
        stream.write_all(&request.bytes()).await.expect("writes");
        stream.shutdown().await.expect("closes its half");
        let mut response = String::new();
        let read = stream.read_to_string(&mut response);
        tokio::time::timeout(TEST_TIMEOUT, read).await.expect("in time").expect("reads");
        assert!(response.contains(expected), "{response}");
    }
}

#[tokio::test]
async fn http_2_works_with_prior_knowledge() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    let client = web::http2_client();
    let url = |path: &str| format!("http://{to}{path}");
    let responses = (0..20).map(|_| client.get(url("/v2/topology")).send());
    for response in futures::future::join_all(responses).await {
        let response = response.expect("a response");
        assert_eq!(
            (response.version(), response.status().as_u16()),
            (reqwest::Version::HTTP_2, 200)
        );
    }
    let part = reqwest::multipart::Part::bytes(vec![b'x'; 1_000_000]).file_name("a");
    let form = reqwest::multipart::Form::new().part("file", part);
    let stored = client.post(url("/v2/documents")).multipart(form).send().await;
    let stored = stored.expect("a response");
    assert_eq!(stored.status().as_u16(), 201);
    let id = stored.json::<serde_json::Value>().await.expect("JSON")["documentId"].clone();
    let id = id.as_str().expect("an id");
    let read = client.get(url(&format!("/v2/documents/{id}"))).send().await.expect("a response");
    assert_eq!(read.bytes().await.expect("a body").len(), 1_000_000);
    let wrong = client.post(url("/v2/process-instances")).json(&json!([])).send().await;
    assert_eq!(wrong.expect("a response").status().as_u16(), 400);
}
