//! The command port: responses, refusals, limits and malformed input.

use std::assert_matches;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use beegate_model::PartitionId;
use beegate_wire::sbe::ExecuteQueryRequest;
use beegate_wire::sbe::admin::{AdminRequest, AdminResponse};
use beegate_wire::sbe::backup::BackupRequest;

#[tokio::test]
async fn the_addressed_partition_responds_to_a_command() {
    let broker = scripted(Limits::default());
    let messenger = messenger();
    let payload = reply::encode(&command("hello"));
    // The partition id inside the request is ignored (command-api §1.2).
    let outcome = send_request(&messenger, &broker, "command-api-3", payload).await.unwrap();
    let response = ExecuteCommandResponse::decode(&outcome).unwrap();
    assert_eq!((response.partition, response.key), (3, 7));
    assert_eq!(response.value_type, ValueType::Message);
    assert_eq!(response.value, "hello");
    assert_eq!(run(&messenger, &broker, "later").await, "later");
    assert_eq!(run(&messenger, &broker, "ask").await, "by 2");
    let held = run(&messenger, &broker, "hold");
    let release = run(&messenger, &broker, "release");
    let (held, release) = tokio::join!(held, release);
    assert_eq!((held, release), ("released".into(), "done".into()));
}

#[tokio::test]
async fn refusals_have_the_codes_of_a_jvm_broker() {
    let broker = scripted(Limits::default());
    let good = reply::encode(&command("hello"));
    let mut template = good.to_vec();
    template[2] = 99;
    let (code, text) = refused(&broker, "command-api-1", template.into()).await;
    assert_eq!(code, ErrorCode::InvalidMessageTemplate);
    let expected =
        "Expected to handle only messages with template IDs of [20], but received one with id '99'";
    assert_eq!(text, expected);
    for length in 0..good.len() {
        let cut = good.slice(..length);
        let outcome = send_request(&messenger(), &broker, "command-api-1", cut).await.unwrap();
        if Header::decode(&outcome).unwrap().is::<ErrorResponse>() {
            let error = ErrorResponse::decode(&outcome).unwrap();
            assert_eq!(error.code, ErrorCode::MalformedRequest, "{length}");
            let text = "Expected to handle client message, but could not read it: ";
            assert!(error.message.starts_with(text), "{}", error.message);
        } else {
            // A request that ends after its value has no authorization, which is allowed.
            let value_end = good.len() - AuthInfo::unknown().len() - 4;
            assert_eq!(length, value_end);
        }
    }
    let no_authorization = ExecuteCommandRequest { authorization: Bytes::new(), ..command("x") };
    let (code, _) = refused(&broker, "command-api-1", reply::encode(&no_authorization)).await;
    assert_eq!(code, ErrorCode::MalformedRequest);
    let large = reply::encode(&command(&"x".repeat(5 << 20)));
    let (code, text) = refused(&broker, "command-api-1", large).await;
    assert_eq!(code, ErrorCode::MalformedRequest);
    assert_eq!(text, "Request size is above configured maxMessageSize.");
    for subject in ["command-api-4", "command-api-0", "command-api-x", "stream-add", ""] {
        let error = send_request(&messenger(), &broker, subject, good.clone()).await.unwrap_err();
        assert_matches!(error, RequestError::NoHandler { .. }, "{subject}: {error}");
    }
}

#[tokio::test]
async fn commands_that_finish_work_bypass_the_request_limit() {
    let broker = scripted(Limits { held_requests: 2, ..Limits::default() });
    let messenger = messenger();
    let hold = || async {
        let payload = reply::encode(&command("hold"));
        send_request(&messenger, &broker, "command-api-1", payload).await.unwrap()
    };
    let rest = async {
        eventually("requests are held", || {
            broker.observe()["partitions"][0]["stats"]["held_requests"] == 2
        })
        .await;
        let (code, text) =
            refused(&broker, "command-api-1", reply::encode(&command("anything"))).await;
        assert_eq!(code, ErrorCode::ResourceExhausted);
        let expected = "Failed to write client request to partition '1', because the request \
                        limit is exhausted.";
        assert_eq!(text, expected);
        let complete = ExecuteCommandRequest {
            value_type: ValueType::Job.to_wire(),
            intent: beegate_model::intent::job::COMPLETE,
            ..command("release")
        };
        let outcome = send_request(&messenger, &broker, "command-api-1", reply::encode(&complete))
            .await
            .unwrap();
        assert_eq!(ExecuteCommandResponse::decode(&outcome).unwrap().value, "done");
    };
    let (one, two, ()) = tokio::join!(hold(), hold(), rest);
    for outcome in [one, two] {
        assert_eq!(ExecuteCommandResponse::decode(&outcome).unwrap().value, "released");
    }
    assert_eq!(broker.observe()["partitions"][0]["stats"]["refused"], 1);
}

#[tokio::test]
async fn queues_are_bounded() {
    let limits = Limits { queued_commands: 0, queued_bytes: 4, ..Limits::default() };
    let broker = scripted(limits);
    let (code, text) = refused(&broker, "command-api-2", reply::encode(&command("tiny"))).await;
    assert_eq!(code, ErrorCode::ResourceExhausted);
    assert!(text.contains("partition '2', because the request limit"), "{text}");
    let (code, text) = refused(&broker, "command-api-2", reply::encode(&command("large"))).await;
    assert_eq!(code, ErrorCode::ResourceExhausted);
    assert!(text.contains("because the write limit"), "{text}");
}

#[tokio::test]
async fn an_engine_panic_fails_only_its_partition() {
    let broker = scripted(Limits::default());
    let messenger = messenger();
    let held = async {
        let payload = reply::encode(&command("hold"));
        send_request(&messenger, &broker, "command-api-1", payload).await.unwrap()
    };
    let rest = async {
        eventually("requests are held", || {
            broker.observe()["partitions"][0]["stats"]["held_requests"] == 1
        })
        .await;
        refused(&broker, "command-api-1", reply::encode(&command("panic"))).await
    };
    let (held, panicked) = tokio::join!(held, rest);
    let expected = "Partition '1' failed and does not process commands any more";
    assert_eq!(ErrorResponse::decode(&held).unwrap().message, expected);
    assert_eq!(panicked, (ErrorCode::InternalError, expected.to_owned()));
    let again = refused(&broker, "command-api-1", reply::encode(&command("x"))).await;
    assert_eq!(again, (ErrorCode::InternalError, expected.to_owned()));
    let other =
        send_request(&messenger, &broker, "command-api-2", reply::encode(&command("x"))).await;
    assert!(Header::decode(&other.unwrap()).unwrap().is::<ExecuteCommandResponse>());
    let observed = broker.observe();
    assert_eq!(observed["partitions"][0]["healthy"], false);
    assert_eq!(observed["partitions"][0]["stats"]["failure"], "scripted panic");
    assert_eq!(observed["partitions"][1]["healthy"], true);
}

#[tokio::test]
async fn management_requests_are_executed_or_refused() {
    let broker = scripted(Limits::default());
    let query = ExecuteQueryRequest { partition: 1, key: 1, value_type: 0 };
    let (code, _) = refused(&broker, "query-api-1", reply::encode(&query)).await;
    assert_eq!(code, ErrorCode::UnsupportedMessage);
    let (code, text) = refused(&broker, "backup-api-1", backup()).await;
    assert_eq!(code, ErrorCode::UnsupportedMessage);
    assert!(text.starts_with("Cannot process backup requests. No backup store"), "{text}");
    use beegate_model::AdminRequestType as Kind;
    for (kind, mode) in [
        (Kind::PauseExporting, "PAUSED"),
        (Kind::SoftPauseExporting, "SOFT_PAUSED"),
        (Kind::ResumeExporting, "EXPORTING"),
        (Kind::StepDownIfNotPrimary, "EXPORTING"),
    ] {
        let outcome =
            send_request(&messenger(), &broker, "admin-api-1", admin(kind)).await.unwrap();
        assert_eq!(AdminResponse::decode(&outcome).unwrap().payload, "");
        assert_eq!(broker.observe()["exporting"], mode);
    }
    let outcome =
        send_request(&messenger(), &broker, "admin-api-2", admin(Kind::GetFlowControl)).await;
    let json = AdminResponse::decode(&outcome.unwrap()).unwrap().payload;
    let json: serde_json::Value = serde_json::from_slice(&json).unwrap();
    assert_eq!(json["requestLimiter"]["limit"], 4096);
    let set = |limits: &'static str| {
        let payload = Bytes::from_static(limits.as_bytes());
        reply::encode(&AdminRequest {
            partition: 1,
            kind: Kind::SetFlowControl,
            broker: None,
            key: -1,
            payload,
        })
    };
    let few =
        r#"{"request":{"enabled":true,"algorithm":"FIXED","fixed":{"limit":5}},"write":null}"#;
    let off = r#"{"request":{"enabled":false,"algorithm":"AIMD","fixed":{"limit":20}}}"#;
    for (limits, expected) in [(few, 5), (r#"{"request":null}"#, 5), (off, 4096)] {
        send_request(&messenger(), &broker, "admin-api-1", set(limits)).await.unwrap();
        let outcome =
            send_request(&messenger(), &broker, "admin-api-1", admin(Kind::GetFlowControl)).await;
        let json = AdminResponse::decode(&outcome.unwrap()).unwrap().payload;
        let json: serde_json::Value = serde_json::from_slice(&json).unwrap();
        assert_eq!(json["requestLimiter"]["limit"], expected);
    }
    let other = r#"{"request":{"enabled":true,"algorithm":"VEGAS","fixed":{"limit":20}}}"#;
    for limits in [other, r#"{"write":{"enabled":true}}"#] {
        let (code, _) = refused(&broker, "admin-api-1", set(limits)).await;
        assert_eq!(code, ErrorCode::UnsupportedMessage, "{limits}");
    }
    for kind in [Kind::BanInstance, Kind::Unknown(99)] {
        let (code, _) = refused(&broker, "admin-api-1", admin(kind)).await;
        assert_eq!(code, ErrorCode::UnsupportedMessage, "{kind}");
    }
    let (code, _) = refused(&broker, "admin-api-1", backup()).await;
    assert_eq!(code, ErrorCode::InvalidMessageTemplate);
    for subject in ["query-api-1", "admin-api-1", "backup-api-1"] {
        let (code, _) = refused(&broker, subject, Bytes::from_static(&[1, 2, 3])).await;
        assert_eq!(code, ErrorCode::MalformedRequest);
    }
}

fn backup() -> Bytes {
    let kind = beegate_model::BackupRequestType::TakeBackup;
    reply::encode(&BackupRequest { partition: 1, kind, backup_id: 7, pattern: false })
}

fn admin(kind: beegate_model::AdminRequestType) -> Bytes {
    let payload = Bytes::new();
    reply::encode(&AdminRequest { partition: 1, kind, broker: Some(0), key: -1, payload })
}

#[tokio::test]
async fn malformed_bytes_on_any_port_do_not_harm_the_broker() {
    let broker = scripted(Limits::default());
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    for round in 0..60 {
        for port in [broker.command_address().port, broker.internal_address().port] {
            let mut bytes = Vec::new();
            if round % 3 > 0 {
                bytes.extend_from_slice(&[0xeb, 0x6e, 0xec, 0x8a, 0, 2]);
            }
            if round % 3 > 1 {
                bytes.extend_from_slice(b"\x00\x01h\x00\x00\x00\x01\x01");
            }
            for _ in 0..200 {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                bytes.push((state >> 56) as u8);
            }
            let mut stream = tokio::net::TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            stream.write_all(&bytes).await.unwrap();
            stream.shutdown().await.unwrap();
            let mut rest = Vec::new();
            // A connection reset is acceptable too.
            let _reset =
                tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.unwrap();
            let udp = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
            udp.send_to(&bytes, ("127.0.0.1", port)).await.ok();
        }
    }
    assert_eq!(run(&messenger(), &broker, "still here").await, "still here");
    assert!(broker.is_running());
}

#[tokio::test]
async fn the_real_engine_responds_over_the_wire() {
    let (broker, cluster) = broker_config();
    let broker = start(&broker, &cluster).unwrap();
    let request = ExecuteCommandRequest { value_type: 200, ..command("") };
    let (code, text) = refused(&broker, "command-api-1", reply::encode(&request)).await;
    assert_eq!(code, ErrorCode::UnsupportedMessage, "{text}");
    // An empty value is not a record.
    let request = ExecuteCommandRequest { value: Bytes::new(), ..command("") };
    let (code, text) = refused(&broker, "command-api-2", reply::encode(&request)).await;
    assert_eq!(code, ErrorCode::MalformedRequest, "{text}");
    let job = beegate_wire::record::JobRecord::default();
    let request = ExecuteCommandRequest {
        value_type: ValueType::Job.to_wire(),
        intent: beegate_model::intent::job::COMPLETE,
        key: Key::new(PartitionId(2), 77).0,
        value: beegate_wire::record::Record::to_bytes(&job),
        ..command("")
    };
    let outcome =
        send_request(&messenger(), &broker, "command-api-2", reply::encode(&request)).await;
    let response = ExecuteCommandResponse::decode(&outcome.unwrap()).unwrap();
    assert_eq!(response.record_type, RecordType::CommandRejection);
    assert_eq!(response.rejection_type, beegate_model::RejectionType::NotFound);
    assert_eq!((response.partition, response.intent), (2, request.intent));
    assert!(response.rejection_reason.contains("but no such job"), "{response:?}");
    broker.stop();
}

#[test]
fn start_names_the_key_of_a_port_in_use_and_stop_frees_the_port() {
    let (config, cluster) = broker_config();
    let first = start(&config, &cluster).unwrap();
    let command = first.command_address().port;
    let internal = first.internal_address().port;
    let error = start(&config::Broker { command_port: command, ..broker_config().0 }, &cluster)
        .unwrap_err();
    let expected =
        format!("cannot listen on 127.0.0.1:{command} (`broker.host`, `broker.command_port`): ");
    assert!(error.to_string().starts_with(&expected), "{error}");
    let error = start(&config::Broker { internal_port: internal, ..broker_config().0 }, &cluster)
        .unwrap_err();
    assert!(error.to_string().contains("`broker.internal_port`"), "{error}");
    let error = start(&config::Broker { partitions: 255, ..config.clone() }, &cluster).unwrap_err();
    let expected = "`broker.partitions` is 255; it must be between 1 and 254";
    assert_eq!(error.to_string(), expected);
    first.stop();
    let config = config::Broker {
        command_port: command,
        internal_port: internal,
        partitions: 254,
        ..config
    };
    let second = start(&config, &cluster).unwrap();
    assert!(second.is_running());
    let _: fn(EngineConfig) -> Engine = Engine::new;
    second.stop();
}
