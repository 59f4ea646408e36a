//! Tests of malformed messages between gateway and broker, in both directions.

use std::assert_matches;

use beegate_api::grpc::proto as pb;
use beegate_model::{CommandKind, ErrorCode, RecordType, RejectionType, ValueType};
use beegate_net::{Messenger, RequestError};
use beegate_wire::Address;
use beegate_wire::record::AuthInfo;
use beegate_wire::sbe::{ErrorResponse, ExecuteCommandRequest, ExecuteCommandResponse, Message};
use bytes::Bytes;
use harness::broker::{FakeBroker, encoded, messenger};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::Code;

use crate::fixture::{Fixture, creation, refused};

/// The response to a creation, with this record value.
fn created(value: &'static [u8]) -> ExecuteCommandResponse {
    ExecuteCommandResponse {
        partition: 1,
        key: 1 << 51,
        record_type: RecordType::Event,
        value_type: ValueType::ProcessInstanceCreation,
        intent: 1,
        rejection_type: RejectionType::NullVal,
        value: Bytes::from_static(value),
        rejection_reason: String::new(),
    }
}

/// A map that announces 2^32-1 missing entries, a 4 GiB string, deep nesting, a truncated string, a
/// reserved byte, a non-map, and a map with the wrong type for a known key.
const BAD_VALUES: [&[u8]; 8] = [
    &[],
    &[0xdf, 0xff, 0xff, 0xff, 0xff],
    &[0x81, 0xdb, 0xff, 0xff, 0xff, 0xff],
    &[0x91; 100_000],
    &[0x81, 0xa9, b'v'],
    &[0xc1],
    &[0x93, 1, 2, 3],
    &[0x81, 0xad, b'b', b'p', b'm', b'n', b'P', b'r', b'o', b'c', b'e', b's', b's', b'I', b'd', 7],
];

fn bad_replies() -> Vec<Bytes> {
    let good = encoded(&created(&[0x80]));
    let changed = |at: usize, to: u8| {
        let mut bytes = good.to_vec();
        bytes[at] = to;
        Bytes::from(bytes)
    };
    let mut replies: Vec<Bytes> = vec![
        Bytes::new(),
        Bytes::from_static(b"garbage"),
        Bytes::from(vec![0xff; 4096]),
        // Wrong template id, wrong schema id.
        changed(2, 99),
        changed(4, 99),
        encoded(&ExecuteCommandResponse { value_type: ValueType::Job, ..created(&[0x80]) }),
    ];
    replies.extend((1..good.len() - 4).step_by(7).map(|length| good.slice(..length)));
    replies.extend(BAD_VALUES.map(|value| encoded(&created(value))));
    replies
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_malformed_reply_is_an_internal_error_and_keeps_the_connection_open() {
    let broker = FakeBroker::start(&[1, 2, 3]).await;
    let reply_with =
        |bytes: Bytes| broker.on_command(move |arrived| arrived.responder.reply(bytes.clone()));
    let view = harness::views::one_broker(3, &broker.address.to_string());
    let fixture = Fixture::detached(crate::setup::config(), view);
    let mut client = fixture.client().await;
    for reply in bad_replies() {
        reply_with(reply.clone());
        let excerpt = reply.slice(..reply.len().min(40));
        let (code, message) = refused(client.create_process_instance(creation("p", "{}")).await);
        assert_eq!(code, Code::Internal, "{excerpt:?}: {message}");
        let start = "Unexpected error occurred during the request processing: ";
        let cause = message.strip_prefix(start).unwrap_or_else(|| panic!("{excerpt:?}: {message}"));
        assert!(cause.len() > 10, "{excerpt:?} has no cause: {message}");
        // A poll continues with the next partition (command-api §4.1), so it returns no jobs.
        let jobs = crate::fixture::take(&mut client, "t", 1).await;
        assert_eq!(jobs, [], "{excerpt:?}");
    }
    reply_with(encoded(&created(&[0x80])));
    client.create_process_instance(creation("p", "{}")).await.expect("readable again");
    for actor in fixture.gateway.actors_of(|kind| kind == "leader-connection") {
        assert_eq!(actor.observed["connects"].as_u64(), Some(1), "{}", actor.name);
    }
    drop(client);
    fixture.end().await;
}

async fn send_command(
    messenger: &Messenger,
    to: &Address,
    payload: Bytes,
) -> Result<Bytes, RequestError> {
    messenger.request(to, "command-api-1", payload, harness::TEST_TIMEOUT).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_broker_rejects_malformed_requests() {
    let fixture = Fixture::start(|_| ()).await;
    let to = fixture.broker.as_ref().expect("runs").command_address().clone();
    let messenger = messenger(Address::new("127.0.0.1", 1));
    let kinds = [
        CommandKind::CreateProcessInstance,
        CommandKind::CompleteJob,
        CommandKind::ActivateJobs,
        CommandKind::PublishMessage,
        CommandKind::Deploy,
    ];
    for kind in kinds {
        for value in BAD_VALUES {
            let request = ExecuteCommandRequest {
                partition: 1,
                key: -1,
                value_type: kind.value_type().to_wire(),
                intent: kind.intent(),
                operation_reference: -1,
                value: Bytes::from_static(value),
                authorization: AuthInfo::unknown(),
            };
            // The last value has a key that deployments do not define, which is allowed.
            if kind == CommandKind::Deploy && value.ends_with(&[7]) {
                continue;
            }
            let response =
                send_command(&messenger, &to, encoded(&request)).await.expect("a response");
            let excerpt = &value[..value.len().min(20)];
            let error = ErrorResponse::decode(&response);
            let error = error.unwrap_or_else(|e| panic!("{kind:?} {excerpt:02x?}: {e}"));
            assert_eq!(error.code, ErrorCode::MalformedRequest, "{kind:?} {excerpt:02x?}");
            assert_ne!(error.message, "");
        }
    }
    for (garbage, code) in [
        (&b""[..], ErrorCode::MalformedRequest),
        (b"x", ErrorCode::MalformedRequest),
        (&[0xff; 4096], ErrorCode::InvalidMessageTemplate),
    ] {
        let response =
            send_command(&messenger, &to, Bytes::from_static(garbage)).await.expect("a response");
        let error = ErrorResponse::decode(&response).expect("an error");
        assert_eq!(error.code, code, "{}", error.message);
    }
    let unknown = messenger.request(&to, "command-api-9", Bytes::new(), harness::TEST_TIMEOUT);
    let unknown = unknown.await.expect_err("no such partition");
    assert_matches!(unknown, RequestError::NoHandler { .. }, "{unknown}");

    // Bytes that are not frames close only their own connection.
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 100], &[0; 100]] {
        let mut stream = TcpStream::connect((to.host.as_ref(), to.port)).await.expect("connects");
        stream.write_all(garbage).await.expect("writes");
        let mut rest = Vec::new();
        let closed = stream.read_to_end(&mut rest);
        // Both a close and a reset are acceptable.
        drop(tokio::time::timeout(harness::TEST_TIMEOUT, closed).await.expect("in time"));
    }
    let mut client = fixture.client().await;
    let message = pb::PublishMessageRequest { name: "m".into(), ..Default::default() };
    client.publish_message(message).await.expect("the broker still works");
    fixture.engines_empty().await;
    drop(client);
    fixture.end().await;
}
