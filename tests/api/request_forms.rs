//! Requests with an unusual encoding or host name.

use beegate::config::AuthenticationMode;
use harness::mock::{self, Response as Reply};
use harness::raw::{self, Raw};
use serde_json::json;

use crate::fixture::Fixture;
use crate::http::{FORM, Request, exchange};
use crate::setup::{DEMO, config};

const MARK: &[u8] = b"\xef\xbb\xbf";

#[tokio::test]
async fn commands_and_searches_accept_the_same_encodings() {
    let fixture = Fixture::with_searches(|_| ()).await;
    for (path, text) in [
        ("/v2/expression/evaluation", r#"{"expression": "=\"ä\""}"#),
        ("/v2/process-instances/search", r#"{"filter": {"processDefinitionId": "ä"}}"#),
    ] {
        let latin = Vec::from_iter(text.chars().map(|it| u8::try_from(it).expect("Latin-1")));
        let utf16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        for (media_type, body) in [
            ("application/json", [MARK, text.as_bytes()].concat()),
            ("application/json", [b"\xff\xfe", &utf16[..]].concat()),
            ("application/json; charset=UTF-16LE", utf16),
            ("application/json; charset=ISO-8859-1", latin),
        ] {
            let response =
                Request::new("POST", path).body(media_type, body).send(fixture.rest).await;
            assert_eq!(response.status, 200, "{path} {media_type}: {response:?}");
            if path.ends_with("evaluation") {
                assert_eq!(response.json()["result"], "ä");
            }
        }
    }
}

#[tokio::test]
async fn the_admin_port_accepts_a_byte_order_mark() {
    let fixture = Fixture::without_brokers(config());
    let body = [MARK, br#"{"configuredLevel": "no level"}"#].concat();
    let request = Request::new("POST", "/actuator/loggers/ROOT");
    let marked = request.clone().body("application/json", &body[..]);
    let plain = request.body("application/json", &body[MARK.len()..]);
    let admin = fixture.open_admin();
    let message = plain.send(admin).await.json()["message"].take();
    assert!(message.to_string().contains("no level"), "{message}");
    assert_eq!(marked.send(admin).await.json()["message"], message);
}

#[tokio::test]
async fn a_byte_order_mark_is_dropped_from_metadata_and_kept_in_content() {
    let fixture = Fixture::without_brokers(config());
    let part = "--b\r\nContent-Type: application/json\r\nContent-Disposition: form-data; name=";
    let content = "\u{feff}{\"fileName\": \"given\"}";
    let form = format!(
        "{part}metadata\r\n\r\n{content}\r\n{part}file; filename=a\r\n\r\n{content}\r\n--b--\r\n"
    );
    let stored = Request::new("POST", "/v2/documents").body(FORM, form).send(fixture.rest).await;
    assert_eq!(stored.json()["metadata"]["fileName"], "given", "{stored:?}");
    assert_eq!(stored.json()["metadata"]["size"], content.len());
}

#[tokio::test]
async fn a_public_host_name_is_served_only_if_callers_need_credentials() {
    for (mode, expected) in [(AuthenticationMode::Cluster, 200), (AuthenticationMode::None, 421)] {
        let mut config = config();
        config.authentication.mode = mode;
        config.rest.reads_from = vec![
            mock::serve(move |request| {
                if !request.headers.contains_key("authorization") {
                    return Reply::new(401);
                }
                Reply::new(200)
                    .set_body_json(json!({"username": "demo", "tenants": [], "brokers": []}))
            })
            .into(),
        ];
        let fixture = Fixture::without_brokers(config);
        let request = Request::new("GET", "/v2/topology").header("Authorization", DEMO);
        let text = String::from_utf8(request.bytes()).expect("text");
        let public = text.replace("Host: localhost", "Host: zeebe.example.com");
        assert_eq!(exchange(fixture.rest, public.as_bytes()).await.status, expected);
    }
}

/// h2 refuses it, and the manual tells users the way out. If it is served one day, remove that.
#[tokio::test]
async fn a_grpc_call_whose_authority_is_a_list_is_reset() {
    let fixture = Fixture::without_brokers(config());
    // Each name is as long as the one that it replaces.
    for (authority, expected) in [("a:1,b:2", raw::RST_STREAM), ("a:26500", raw::HEADERS)] {
        let headers = String::from_utf8(raw::headers("Topology")).expect("ASCII");
        let headers = headers.replace("beegate", authority);
        let mut client = Raw::greeted(&fixture.grpc.to_string()).await;
        let call = [
            raw::frame(raw::HEADERS, raw::END_HEADERS, 1, headers.as_bytes()),
            raw::frame(raw::DATA, raw::END_STREAM, 1, &[0; 5]),
        ];
        assert!(client.send(&call.concat()).await);
        let mut received = Vec::new();
        let first = loop {
            let bytes = client.read_some().await;
            assert!(!bytes.is_empty(), "the connection closed");
            received.extend(bytes);
            if let Some((kind, _)) = raw::frames(&received).into_iter().find(|frame| frame.1 == 1) {
                break kind;
            }
        };
        assert_eq!(first, expected, "{authority}");
    }
}
