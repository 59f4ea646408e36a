//! Tests of malformed requests on both frontends.

use ::http::{Request, Response, header};
use bytes::Bytes;
use harness::eventually;
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::Service as _;
use tonic::transport::Channel;

use crate::fixture::{Fixture, creation, refused, task_process};

const SERVICE: &str = "/gateway_protocol.Gateway/";

/// Sends a raw body and returns the response's status code and message.
async fn send(channel: &mut Channel, request: Request<Body>) -> Response<Body> {
    std::future::poll_fn(|cx| channel.poll_ready(cx)).await.expect("ready");
    let response = tokio::time::timeout(harness::TEST_TIMEOUT, channel.call(request)).await;
    response.expect("timed out").expect("a response")
}

fn post(rpc: &str, body: impl Into<Bytes>) -> Request<Body> {
    Request::post(format!("http://beegate{SERVICE}{rpc}"))
        .header(header::CONTENT_TYPE, "application/grpc")
        .header(header::TE, "trailers")
        .body(Body::new(StreamBody::new(tokio_stream::once(Ok::<_, tonic::Status>(
            Frame::<Bytes>::data(body.into()),
        )))))
        .expect("a request")
}

fn status(response: &Response<Body>) -> (i32, String) {
    let text = |name: &str| {
        let value = response.headers().get(name).map(|value| value.to_str().expect("a string"));
        value.unwrap_or_default().replace("%20", " ").replace("%27", "'")
    };
    (text("grpc-status").parse().expect("a status in the headers"), text("grpc-message"))
}

/// Adds the gRPC length prefix to a message.
fn framed(flag: u8, length: usize, message: &[u8]) -> Bytes {
    let length = u32::try_from(length).expect("a length").to_be_bytes();
    [&[flag][..], &length, message].concat().into()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_grpc_messages_get_the_recorded_status() {
    let fixture = Fixture::start(|_| ()).await;
    let mut channel = fixture.channel().await;
    let malformed = (2, "Application error processing RPC".to_owned());
    // Truncated length, unterminated varint, wrong wire type, unterminated group, field number 0.
    for message in [
        &[0x0a, 0xff][..],
        &[0x80; 11],
        &[0x0a, 0x7f, 1],
        &[0x0b, 0x0b],
        &[0x00, 0x01],
        &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01],
    ] {
        for method in crate::grpc::service().methods() {
            let rpc = method.name();
            let frame = framed(0, message.len(), message);
            let response = send(&mut channel, post(rpc, frame)).await;
            assert_eq!(status(&response), malformed, "{rpc} {message:02x?}");
        }
    }
    // Invalid UTF-8 in string fields: the variables and the process id.
    for message in [&[0x22, 2, 0xc3, 0x28][..], &[0x12, 1, 0xff]] {
        let frame = framed(0, message.len(), message);
        let response = send(&mut channel, post("CreateProcessInstance", frame)).await;
        assert_eq!(status(&response), malformed, "{message:02x?}");
    }
    drop(channel);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broken_grpc_framing_gets_the_recorded_status() {
    let fixture = Fixture::start(|_| ()).await;
    let mut channel = fixture.channel().await;
    let internal = |text: &str| (13, text.to_owned());
    let cut = internal("Encountered end-of-stream mid-frame");
    let compressed = internal("Can't decode compressed gRPC message as compression not configured");
    let too_large = (8, "gRPC message exceeds maximum size 4194304: 4294967295".to_owned());
    for (bytes, expected) in [
        (framed(0, 10, b"12"), cut.clone()),
        (Bytes::from_static(&[0, 0, 0]), cut),
        (Bytes::new(), internal("Half-closed without a request")),
        ([framed(0, 0, b""), framed(0, 0, b"")].concat().into(), internal("Too many requests")),
        (framed(1, 2, b"12"), compressed),
        (framed(0, u32::MAX as usize, b"12"), too_large),
    ] {
        let response = send(&mut channel, post("CompleteJob", bytes.clone())).await;
        assert_eq!(status(&response), expected, "{bytes:02x?}");
    }
    let response = send(&mut channel, post("CompleteJob", framed(7, 0, b""))).await;
    assert_eq!(status(&response).0, 13, "{response:?}");
    drop(response);
    let mut garbage = post("CompleteJob", framed(1, 4, b"gzip"));
    garbage.headers_mut().insert("grpc-encoding", "gzip".parse().expect("a value"));
    let response = send(&mut channel, garbage).await;
    assert_eq!(status(&response).0, 13, "{response:?}");
    drop(response);
    let mut html = post("CompleteJob", Bytes::new());
    html.headers_mut().insert(header::CONTENT_TYPE, "text/html".parse().expect("a value"));
    let response = send(&mut channel, html).await;
    assert_eq!(response.status(), 415);
    let text = "Content-Type 'text/html' is not supported".to_owned();
    assert_eq!(status(&response), (13, text.clone()));
    assert_eq!(response.headers()[header::CONTENT_TYPE], "text/plain; charset=utf-8");
    assert_eq!(response.collect().await.expect("a body").to_bytes(), text);
    // The connection is still usable.
    let two = framed(0, 0, b"");
    assert_eq!(send(&mut channel, post("Topology", two)).await.status(), 200);
    drop(channel);
    fixture.end().await;
}

/// Variables that both frontends must reject, each with part of the expected gRPC error message.
fn invalid_documents() -> Vec<(String, &'static str)> {
    let unreadable = "Invalid JSON value: ";
    let not_object = "Property 'variables' is invalid: Expected document to be a root level object";
    let too_large = "MessagePack cannot serialize BigInteger larger than 2^64-1";
    let deep = format!("{{\"a\":{}1{}}}", "[".repeat(100_000), "]".repeat(100_000));
    let open = "{\"a\":".repeat(100_000);
    vec![
        ("{".into(), unreadable),
        ("{\"a\":}".into(), unreadable),
        ("{\"a\":NaN}".into(), unreadable),
        ("{\"a\":Infinity}".into(), unreadable),
        ("{\"a\":01}".into(), unreadable),
        ("{a:1}".into(), unreadable),
        ("{\"a\":\"\u{1}\"}".into(), unreadable),
        ("{\"a\":1,}".into(), unreadable),
        ("[1]".into(), not_object),
        ("\"text\"".into(), not_object),
        ("5".into(), not_object),
        ("{\"a\":18446744073709551616}".into(), too_large),
        ("{\"a\":-9223372036854775809}".into(), too_large),
        (deep, unreadable),
        (open, unreadable),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_variables_are_rejected_and_unusual_ones_are_accepted() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "odd")).await.expect("deploys");
    let mut client = fixture.client().await;
    for (text, prefix) in invalid_documents() {
        let excerpt: String = text.chars().take(40).collect();
        let (code, message) = refused(client.create_process_instance(creation("p", &text)).await);
        assert_eq!(code, Code::InvalidArgument, "{excerpt}: {message}");
        assert!(message.starts_with(prefix), "{excerpt}: {message}");
        assert!(message.len() < 8192, "{excerpt}: {} bytes", message.len());
        let body = format!(r#"{{"processDefinitionId":"p","variables":{text}}}"#);
        let response = fixture.post("/v2/process-instances", body.as_bytes()).await;
        assert_eq!(response.status, 400, "{excerpt}: {response:?}");
        assert_eq!(response.header("content-type"), Some("application/problem+json"));
        assert_eq!(response.json()["status"], 400);
    }
    fixture.refresh_counts().await;
    assert_eq!(fixture.count("process_instances"), 0, "nothing was executed");
    let text = r#"{"a":1,"a":2,"max":18446744073709551615,"huge":1e400}"#;
    client.create_process_instance(creation("p", text)).await.expect("created");
    let body = format!(r#"{{"processDefinitionId":"p","variables":{text}}}"#);
    let response = fixture.post("/v2/process-instances", body.as_bytes()).await;
    assert_eq!(response.status, 200, "{response:?}");
    let jobs = crate::fixture::take(&mut client, "odd", 10).await;
    assert_eq!(jobs.len(), 2);
    for job in jobs {
        let variables: serde_json::Value = serde_json::from_str(&job.variables).expect("JSON");
        let expected = serde_json::json!({"a": 2, "max": u64::MAX, "huge": "Infinity"});
        assert_eq!(variables, expected);
        crate::fixture::complete(&mut client, job.key).await.expect("completes");
    }
    fixture.engines_empty().await;
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_rest_bodies_are_rejected() {
    let fixture = Fixture::start(|_| ()).await;
    let bodies: [&[u8]; 9] = [
        b"",
        b"{",
        b"[]",
        b"null",
        b"\xff\xfe\x00",
        b"{\"processDefinitionId\":\"\xc3\x28\"}",
        b"{\"processDefinitionId\":{}}",
        b"{\"processDefinitionKey\":\"abc\"}",
        b"{\"processDefinitionKey\":1e3}",
    ];
    let paths = [
        "/v2/process-instances",
        "/v2/process-instances/2251799813685249/cancellation",
        "/v2/jobs/activation",
        "/v2/messages/publication",
        "/v2/signals/broadcast",
    ];
    for path in paths {
        for body in bodies {
            let response = fixture.post(path, body).await;
            let client_error = (400..500).contains(&response.status);
            assert!(client_error, "{path} {}: {response:?}", body.escape_ascii());
            assert_eq!(response.json()["status"], response.status, "{path}");
        }
    }
    for key in ["0", "-1", "abc", "99999999999999999999", "1e3", "%00"] {
        let path = format!("/v2/process-instances/{key}/cancellation");
        let response = fixture.post(&path, b"{}").await;
        let wanted = if matches!(key, "0" | "-1") { 404 } else { 400 };
        assert_eq!(response.status, wanted, "{path}: {response:?}");
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_requests_are_rejected_by_the_gateway_or_the_broker() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "large")).await.expect("deploys");
    let mut client = fixture.client().await;
    let variables = |bytes: usize| format!(r#"{{"a":"{}"}}"#, "x".repeat(bytes));
    let (code, message) =
        refused(client.create_process_instance(creation("p", &variables(5_000_000))).await);
    assert_eq!(code, Code::ResourceExhausted);
    assert!(message.starts_with("gRPC message exceeds maximum size 4194304: 50000"), "{message}");
    let rest = |bytes: usize| {
        format!(r#"{{"processDefinitionId":"p","variables":{}}}"#, variables(bytes)).into_bytes()
    };
    let response = fixture.post("/v2/process-instances", &rest(5_000_000)).await;
    assert_eq!(response.status, 413, "{response:?}");

    // Within the gateway's limit but too large for the broker's batch, so the broker rejects it.
    let (code, message) =
        refused(client.create_process_instance(creation("p", &variables(3_900_000))).await);
    assert_eq!(code, Code::InvalidArgument, "{message}");
    let prefix = "Command 'CREATE' rejected with code 'EXCEEDED_BATCH_RECORD_SIZE': ";
    assert!(message.starts_with(prefix), "{message}");
    let response = fixture.post("/v2/process-instances", &rest(3_900_000)).await;
    assert_eq!((response.status, &response.json()["title"]), (413, &"MESSAGE_TOO_LARGE".into()));
    fixture.refresh_counts().await;
    assert_eq!(fixture.count("process_instances"), 0);

    // Commands that modify an instance are rejected in the same way.
    client.create_process_instance(creation("p", "{}")).await.expect("created");
    let job = crate::fixture::take(&mut client, "large", 1).await.remove(0);
    let set = beegate_api::grpc::proto::SetVariablesRequest {
        element_instance_key: job.process_instance_key,
        variables: variables(3_900_000),
        ..Default::default()
    };
    let (code, message) = refused(client.set_variables(set).await);
    assert_eq!(code, Code::InvalidArgument, "{message}");
    let complete = beegate_api::grpc::proto::CompleteJobRequest {
        job_key: job.key,
        variables: variables(3_900_000),
        ..Default::default()
    };
    let (code, message) = refused(client.complete_job(complete).await);
    assert_eq!(code, Code::InvalidArgument, "{message}");
    crate::fixture::complete(&mut client, job.key).await.expect("the job is still there");
    fixture.engines_empty().await;
    drop(client);
    eventually("gone", || fixture.sessions() == 0).await;
    fixture.end().await;
}

/// The stack is smaller than that of any gateway thread.
#[test]
fn nesting_is_accepted_up_to_the_depth_limit() {
    use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack, msgpack_to_json};
    let check = || {
        for (dialect, limit) in [(JsonDialect::Strict, 1_000), (JsonDialect::Lenient, 10_000)] {
            for (open, close, levels) in [("[", "]", 1), ("{\"a\":", "}", 1), ("{\"a\":[", "]}", 2)]
            {
                let nested = |opened, closed| open.repeat(opened) + "1" + &close.repeat(closed);
                let most = limit / levels;
                let deepest = nested(most, most);
                let bytes = json_to_msgpack(&deepest, dialect).expect("within the limit");
                assert_eq!(msgpack_to_json(&bytes).expect("printable"), deepest);
                for refused in [format!("[{deepest}]"), nested(most, most - 1), nested(100_000, 0)]
                {
                    assert!(json_to_msgpack(&refused, dialect).is_err(), "{dialect:?} {open}");
                }
            }
        }
    };
    let thread = std::thread::Builder::new().stack_size(256 * 1024);
    thread.spawn(check).expect("starts").join().expect("no panic or stack overflow");
}
