//! Interprets a broker's reply to a command (command-api §1.5).

use bytes::Bytes;

use super::target::Target;
use crate::ticket::CommandResult;
use beegate_error::GatewayError;
use beegate_model::{CommandKind, ErrorCode, PartitionId, RecordType, Reply};
use beegate_wire::frame::Status;
use beegate_wire::sbe::{CommandReply, ErrorResponse, ExecuteCommandResponse};

/// Converts a reply frame into the result of a command that was sent to `subject` at `target`.
/// Errors begin with the JVM gateway's message and name the partition.
pub(super) fn interpret(
    kind: CommandKind,
    subject: &str,
    target: &Target,
    status: Status,
    payload: &Bytes,
) -> CommandResult {
    let Target { partition, address, .. } = target;
    match status {
        Status::Ok => decode(kind, *partition, payload),
        Status::NoHandler => Err(GatewayError::NoRemoteHandler {
            partition: *partition,
            subject: subject.to_owned(),
            address: address.to_string(),
        }),
        Status::HandlerException => {
            let text = String::from_utf8_lossy(payload);
            let text = if text.is_empty() { "no reason given".into() } else { text };
            Err(GatewayError::Internal(format!(
                "remote handler failed to handle message: {text} (partition {partition})"
            )))
        }
        Status::ProtocolException => Err(GatewayError::Internal(format!(
            "{address} reports a protocol violation in a request to {subject} (partition \
             {partition})"
        ))),
    }
}

fn decode(kind: CommandKind, partition: PartitionId, payload: &Bytes) -> CommandResult {
    let unreadable = |cause| {
        GatewayError::Internal(format!("unreadable reply of partition {partition}: {cause}"))
    };
    match CommandReply::decode(payload).map_err(unreadable)? {
        CommandReply::Response(response) => accept(kind, response),
        CommandReply::Error(ErrorResponse { code, message }) => {
            let message = name_partition(code, message, partition);
            // Brokers report this pause as backpressure, which would lower the concurrency limit.
            let is_paused =
                code == ErrorCode::ResourceExhausted && message.contains("leadership transfer");
            let code = if is_paused { ErrorCode::PartitionUnavailable } else { code };
            Err(GatewayError::Broker { code, message })
        }
    }
}

/// Most broker messages name the partition. An error about the request itself need not.
fn name_partition(code: ErrorCode, message: String, partition: PartitionId) -> String {
    let of_request = matches!(code, ErrorCode::MalformedRequest | ErrorCode::ProcessNotFound);
    if of_request || message.to_ascii_lowercase().contains("partition") {
        return message;
    }
    format!("{message} (partition {partition})")
}

fn accept(kind: CommandKind, response: ExecuteCommandResponse) -> CommandResult {
    if response.record_type == RecordType::CommandRejection {
        return Err(GatewayError::Rejected {
            intent: kind.intent_name(),
            rejection: response.rejection_type,
            reason: response.rejection_reason,
        });
    }
    if response.value_type != kind.reply_value_type() {
        return Err(GatewayError::Internal(format!(
            "expected a reply with value type {}, but that of partition {} has {}",
            kind.reply_value_type(),
            response.partition,
            response.value_type
        )));
    }
    Ok(Reply {
        partition: PartitionId(response.partition),
        key: beegate_model::Key(response.key),
        value_type: response.value_type,
        intent: response.intent,
        value: response.value,
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use bytes::BytesMut;

    use super::*;
    use beegate_model::{BrokerId, Key, RejectionType, ValueType, intent};
    use beegate_wire::Address;
    use beegate_wire::sbe::Message;

    fn response() -> ExecuteCommandResponse {
        ExecuteCommandResponse {
            partition: 2,
            key: 77,
            record_type: RecordType::Event,
            value_type: ValueType::ProcessInstanceResult,
            intent: intent::process_instance_result::COMPLETED,
            rejection_type: RejectionType::NullVal,
            value: Bytes::from_static(b"\x80"),
            rejection_reason: String::new(),
        }
    }

    fn target(partition: u16, host: &str) -> Target {
        Target {
            release: beegate_model::Release::V8_6,
            partition: PartitionId(partition),
            broker: BrokerId(0),
            address: Address::new(host, 26501),
            term: 1,
        }
    }

    fn read(kind: CommandKind, message: &impl Message) -> CommandResult {
        let mut payload = BytesMut::new();
        message.encode(&mut payload);
        let target = target(2, "127.0.0.1");
        interpret(kind, "command-api-2", &target, Status::Ok, &payload.freeze())
    }

    #[test]
    fn events_are_replies_if_the_value_type_is_the_expected_one() {
        let expected = Reply {
            partition: PartitionId(2),
            key: Key(77),
            value_type: ValueType::ProcessInstanceResult,
            intent: 0,
            value: Bytes::from_static(b"\x80"),
        };
        let with_result = CommandKind::CreateProcessInstanceWithResult;
        assert_eq!(read(with_result, &response()), Ok(expected));
        let error = read(CommandKind::CreateProcessInstance, &response()).unwrap_err();
        assert_matches!(error, GatewayError::Internal(_), "{error}");
    }

    #[test]
    fn rejections_name_the_requested_intent() {
        let rejection = ExecuteCommandResponse {
            record_type: RecordType::CommandRejection,
            rejection_type: RejectionType::NotFound,
            rejection_reason: "no such process".into(),
            ..response()
        };
        let error = read(CommandKind::CreateProcessInstanceWithResult, &rejection).unwrap_err();
        assert_eq!(
            error.to_string(),
            "Command 'CREATE_WITH_AWAITING_RESULT' rejected with code 'NOT_FOUND': no such process"
        );
    }

    #[test]
    fn error_replies_keep_code_and_text() {
        let code = ErrorCode::ResourceExhausted;
        for (code, text, expected) in [
            (code, "too much", "too much (partition 2)"),
            (code, "too much for partition '2'", "too much for partition '2'"),
            (ErrorCode::MalformedRequest, "what?", "what?"),
        ] {
            let error = ErrorResponse { code, message: text.into() };
            let expected = GatewayError::Broker { code, message: expected.into() };
            assert_eq!(read(CommandKind::CompleteJob, &error), Err(expected));
        }
    }

    #[test]
    fn transport_failures_have_distinct_errors() {
        let read = |status, payload: &'static [u8]| {
            let target = target(1, "10.0.0.7");
            let payload = Bytes::from_static(payload);
            let kind = CommandKind::CompleteJob;
            let error = interpret(kind, "command-api-1", &target, status, &payload).unwrap_err();
            assert!(error.to_string().contains("partition 1"), "{error}");
            error
        };
        let stale = read(Status::NoHandler, b"command-api-1");
        let text = stale.to_string();
        assert!(
            text.starts_with("no remote handler for command-api-1 at 10.0.0.7:26501"),
            "{text}"
        );
        assert!(
            read(Status::HandlerException, b"Invalid TEMPLATE_ID: 401")
                .to_string()
                .contains("failed to handle message: Invalid TEMPLATE_ID: 401")
        );
        assert_matches!(read(Status::ProtocolException, b""), GatewayError::Internal(_));
        assert_matches!(read(Status::Ok, b"garbage"), GatewayError::Internal(_));
    }
}
