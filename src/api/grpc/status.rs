//! Errors as gRPC statuses.
//!
//! The message and `grpc-status-details-bin` are sent as headers, of which clients accept 8 KiB.
//! Together they stay below 4 KiB on the wire; otherwise the client might see no error at all.
//! Unless `compatibility.exact` is set, the details of RESOURCE_EXHAUSTED give the reason, as
//! `google.rpc.ErrorInfo`, and when to retry, as `google.rpc.RetryInfo`.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use prost_types::Any;
use tonic::{Code, Status};
use tonic_types::pb::{ErrorInfo, RetryInfo};

use beegate_auth::Refusal;
use beegate_config::Compatibility;
use beegate_error::{ErrorClass, GatewayError};
use beegate_model::ErrorCause;
use beegate_model::text::shortened;
use beegate_request_log::{Blame, note};

/// The maximum size of the two headers together, in bytes.
const MAX_HEADERS: usize = 4 * 1024;

/// The maximum size of a message without details.
const MAX_MESSAGE: usize = 3 * 1024;

const TRUNCATED: &str = "... (truncated)";

const STATUS_TYPE: &str = "type.googleapis.com/google.rpc.Status";
const ERROR_INFO_TYPE: &str = "type.googleapis.com/google.rpc.ErrorInfo";
const RETRY_INFO_TYPE: &str = "type.googleapis.com/google.rpc.RetryInfo";

/// The reason for a message that exceeds a size limit, in the gateway or in a broker.
const TOO_LARGE: &str = "MESSAGE_TOO_LARGE";

/// The domain of the reasons.
const DOMAIN: &str = "beegate";

/// The status of an error, with its code and message repeated in `grpc-status-details-bin`
/// (gateway-behaviour §2).
pub fn status(error: &GatewayError, compatibility: Compatibility) -> Status {
    explained_status(error, None, compatibility)
}

/// Like [`status`], with beegate's explanation after Camunda's text.
pub(super) fn explained_status(
    error: &GatewayError,
    explanation: Option<&str>,
    compatibility: Compatibility,
) -> Status {
    crate::call::cause::record(error);
    let attempts = match error {
        GatewayError::AllPartitionsFailed { attempts } => attempts.iter().map(attempt).collect(),
        _ => Vec::new(),
    };
    let mut reasons = Vec::new();
    if let Some(reason) = error.exhausted_reason().filter(|_| !compatibility.exact) {
        let limit = match error {
            GatewayError::Overloaded { limit, .. } => vec![("limit", limit.to_string())],
            GatewayError::QuotaExceeded { quota, .. } => vec![("quota", (*quota).to_owned())],
            _ => Vec::new(),
        };
        reasons.push(error_info(reason, limit));
        if let Some(after) = error.retry_after().filter(|_| reason != "DISK_FULL") {
            reasons.push(retry_info(after));
        }
    }
    let mut code = error.grpc_code();
    if error.class() == ErrorClass::TooLarge {
        if !compatibility.exact {
            reasons.push(error_info(TOO_LARGE, Vec::new()));
        } else if matches!(error, GatewayError::Rejected { .. }) {
            code = Code::Unknown;
        }
    }
    let mut message = error.grpc_message();
    if let Some(explanation) = explanation {
        message = format!("{message}: {explanation}");
    }
    bounded(code, message, attempts, reasons)
}

/// The status of a message over the size limit; `size` is unknown for compressed ones. The JVM
/// gateway sends no details with it (gateway-behaviour §2).
pub fn too_large(limit: usize, size: Option<usize>, compatibility: Compatibility) -> Status {
    note(|note| {
        note.blame = Blame::Size;
        note.cause = Some("the message is larger than grpc.max_message_size".into());
    });
    let text = match size {
        Some(size) => format!("gRPC message exceeds maximum size {limit}: {size}"),
        None => format!("Decompressed gRPC message exceeds maximum size {limit}"),
    };
    if compatibility.exact {
        return Status::resource_exhausted(text);
    }
    let limit = vec![("limit", "grpc.max_message_size".to_owned()), ("bytes", limit.to_string())];
    let reason = vec![error_info(TOO_LARGE, limit)];
    bounded(Code::ResourceExhausted, text, Vec::new(), reason)
}

/// Whether a status has the reason of a message that is too large. With `compatibility.exact`, none
/// has a reason.
pub(super) fn is_too_large(status: &Status) -> bool {
    let reasons = details(status).into_iter().filter(|one| one.type_url == ERROR_INFO_TYPE);
    let mut reasons = reasons.filter_map(|one| ErrorInfo::decode(one.value.as_slice()).ok());
    reasons.any(|info| info.reason == TOO_LARGE)
}

/// The same message and details under another code.
pub(super) fn with_code(status: &Status, code: Code) -> Status {
    bounded(code, status.message().to_owned(), Vec::new(), details(status))
}

fn details(status: &Status) -> Vec<Any> {
    tonic_types::Status::decode(status.details()).map_or_else(|_| Vec::new(), |rich| rich.details)
}

/// The status of credentials that are invalid, or could not be checked.
pub(super) fn refused(refusal: &Refusal) -> Status {
    let code = if refusal.is_unavailable() { Code::Unavailable } else { Code::Unauthenticated };
    let mut status = Status::new(code, refusal.grpc_message());
    if let Some(cause) = refusal.cause() {
        let value = cause.to_string().parse().expect("a cause is ASCII");
        status.metadata_mut().insert(ErrorCause::HEADER, value);
    }
    status
}

/// The status of a path that names no rpc.
pub fn method_not_found(path: &str) -> Status {
    let method = shortened(path.trim_prefix('/'));
    Status::unimplemented(format!("Method not found: {method}"))
}

/// The status of a message that is not valid protobuf, in the JVM gateway's wording.
pub fn undecodable() -> Status {
    note(|note| note.cause = Some("the message is not valid Protobuf".into()));
    Status::unknown("Application error processing RPC")
}

fn error_info(reason: &str, metadata: Vec<(&str, String)>) -> Any {
    let info = ErrorInfo {
        reason: reason.to_owned(),
        domain: DOMAIN.to_owned(),
        metadata: metadata.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
    };
    Any { type_url: ERROR_INFO_TYPE.to_owned(), value: info.encode_to_vec() }
}

fn retry_info(after: Duration) -> Any {
    let seconds = i64::try_from(after.as_secs()).unwrap_or(i64::MAX);
    let delay = prost_types::Duration { seconds, nanos: after.subsec_nanos().cast_signed() };
    let info = RetryInfo { retry_delay: Some(delay) };
    Any { type_url: RETRY_INFO_TYPE.to_owned(), value: info.encode_to_vec() }
}

/// The error of one partition, mapped by the same table.
fn attempt(error: &GatewayError) -> Any {
    let status = tonic_types::Status {
        code: error.grpc_code() as i32,
        message: error.grpc_message(),
        details: Vec::new(),
    };
    Any { type_url: STATUS_TYPE.to_owned(), value: status.encode_to_vec() }
}

/// Builds a status that fits into the headers: all `reasons`, and as many `attempts` as fit. The
/// details repeat the same message or are omitted, because some clients reject a status whose parts
/// differ.
fn bounded(code: Code, message: String, mut attempts: Vec<Any>, reasons: Vec<Any>) -> Status {
    let size = |details: &[Any]| details.iter().map(|one| one.encoded_len() + 8).sum::<usize>();
    while !attempts.is_empty() && in_base64(size(&attempts) + size(&reasons)) > MAX_HEADERS / 2 {
        attempts.pop();
    }
    attempts.extend(reasons);
    let mut rich = tonic_types::Status { code: code as i32, message, details: attempts };
    if in_base64(rich.encoded_len()) + on_wire(&rich.message) > MAX_HEADERS {
        if rich.details.is_empty() {
            return Status::new(code, truncated(rich.message, MAX_MESSAGE));
        }
        rich.message = truncated(rich.message, MAX_HEADERS / 5);
    }
    let message = rich.message.clone();
    Status::with_details(code, message, Bytes::from(rich.encode_to_vec()))
}

fn in_base64(bytes: usize) -> usize {
    bytes.div_ceil(3) * 4
}

/// The size of a string in `grpc-message`, where some bytes are percent-encoded.
fn on_wire(text: &str) -> usize {
    text.bytes().map(cost).sum()
}

fn cost(byte: u8) -> usize {
    let plain = byte.is_ascii_graphic() && !br##""#%<>`?{}"##.contains(&byte);
    if plain { 1 } else { 3 }
}

/// Truncates a message, with a marker, so that it has at most `max` bytes on the wire.
fn truncated(mut text: String, max: usize) -> String {
    let capacity = max.saturating_sub(on_wire(TRUNCATED));
    let mut used = 0;
    let mut end = 0;
    for (at, char) in text.char_indices() {
        let mut bytes = [0; 4];
        used += on_wire(char.encode_utf8(&mut bytes));
        if used > max {
            text.truncate(end);
            text.push_str(TRUNCATED);
            return text;
        }
        if used <= capacity {
            end = at + char.len_utf8();
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::{ErrorCode, RejectionType};

    const EXACT: Compatibility = Compatibility { exact: true };
    const OURS: Compatibility = Compatibility { exact: false };

    /// Bytes of both headers on the wire.
    fn headers(status: &Status) -> usize {
        let mut headers = http::HeaderMap::new();
        status.add_header(&mut headers).unwrap();
        headers.values().map(http::HeaderValue::len).sum()
    }

    fn exhausted(partition: u16) -> GatewayError {
        GatewayError::Broker {
            code: ErrorCode::ResourceExhausted,
            message: format!(
                "Failed to write client request to partition '{partition}', because the request \
                 limit is exhausted."
            ),
        }
    }

    #[test]
    fn details_repeat_code_and_message() {
        let status = status(&GatewayError::PartitionNotFound(0), OURS);
        assert_eq!(status.code(), Code::Unavailable);
        let details = tonic_types::Status::decode(status.details()).unwrap();
        assert_eq!(details.code, 14);
        assert_eq!(details.message, status.message());
        assert!(details.details.is_empty());
    }

    #[test]
    fn each_failed_partition_is_a_detail() {
        let error =
            GatewayError::AllPartitionsFailed { attempts: vec![exhausted(1), exhausted(2)] };
        let status = status(&error, EXACT);
        assert_eq!(status.code(), Code::ResourceExhausted);
        let details = details(&status);
        assert_eq!(details.len(), 2);
        assert_eq!(details[1].type_url, STATUS_TYPE);
        let second = tonic_types::Status::decode(details[1].value.as_slice()).unwrap();
        assert_eq!(second.code, 8);
        assert!(second.message.contains("partition '2'"));
    }

    #[test]
    fn credentials_that_cannot_be_checked_have_a_cause() {
        let unchecked = refused(&Refusal::NoKeys);
        assert_eq!(unchecked.code(), Code::Unavailable);
        assert_eq!(unchecked.metadata().get("beegate-cause").unwrap(), "no_provider_keys");
        let invalid = refused(&Refusal::Expired);
        assert_eq!(invalid.code(), Code::Unauthenticated);
        assert!(invalid.metadata().is_empty());
    }

    #[test]
    fn resource_exhausted_has_a_reason_unless_exact() {
        let disk = GatewayError::Broker {
            code: ErrorCode::ResourceExhausted,
            message: "Cannot accept requests for partition 1. Broker is out of disk space".into(),
        };
        let ours = GatewayError::Overloaded {
            limit: beegate_error::Limit::InFlight,
            detail: "full".into(),
        };
        let polled = GatewayError::JobsExhausted { job_type: "t".into(), is_disk_full: false };
        let all = GatewayError::AllPartitionsFailed { attempts: vec![disk.clone(), exhausted(1)] };
        for (error, reason, retried, attempts) in [
            (&disk, "DISK_FULL", false, 0),
            (&exhausted(1), "BACKPRESSURE", true, 0),
            (&polled, "BACKPRESSURE", true, 0),
            (&ours, "GATEWAY_LIMIT", true, 0),
            (&all, "BACKPRESSURE", true, 2),
        ] {
            let result = details(&status(error, OURS));
            assert_eq!(result[attempts].type_url, ERROR_INFO_TYPE);
            let info = ErrorInfo::decode(result[attempts].value.as_slice()).unwrap();
            assert_eq!((info.reason.as_str(), info.domain.as_str()), (reason, DOMAIN));
            let limit = info.metadata.get("limit").map(String::as_str);
            assert_eq!(limit, (reason == "GATEWAY_LIMIT").then_some("limits.in_flight"));
            assert_eq!(result.iter().any(|one| one.type_url == RETRY_INFO_TYPE), retried);
            assert_eq!(result.len(), 1 + usize::from(retried) + attempts);
            assert_eq!(details(&status(error, EXACT)).len(), attempts, "{error}");
        }
        let retry_after = Duration::from_millis(2_500);
        let quota = GatewayError::QuotaExceeded { quota: "q", detail: "d".into(), retry_after };
        let result = details(&status(&quota, OURS));
        let info = ErrorInfo::decode(result[0].value.as_slice()).unwrap();
        assert_eq!((info.reason.as_str(), &*info.metadata["quota"]), ("QUOTA_EXCEEDED", "q"));
        let retry = RetryInfo::decode(result[1].value.as_slice()).unwrap().retry_delay.unwrap();
        assert_eq!((retry.seconds, retry.nanos), (2, 500_000_000));
        let large = details(&too_large(10, Some(11), OURS));
        let info = ErrorInfo::decode(large[0].value.as_slice()).unwrap();
        assert_eq!((info.reason.as_str(), &*info.metadata["bytes"]), ("MESSAGE_TOO_LARGE", "10"));
        assert!(too_large(10, None, EXACT).details().is_empty());
    }

    #[test]
    fn a_command_too_large_for_the_broker_is_not_retryable() {
        let error = GatewayError::Rejected {
            intent: "CREATE",
            rejection: RejectionType::ExceededBatchRecordSize,
            reason: String::new(),
        };
        let unread = GatewayError::Broker {
            code: ErrorCode::MalformedRequest,
            message: "Request size is above configured maxMessageSize.".to_owned(),
        };
        for (error, exactly) in [(error, Code::Unknown), (unread, Code::InvalidArgument)] {
            let result = status(&error, OURS);
            assert_eq!(result.code(), Code::InvalidArgument);
            let info = ErrorInfo::decode(details(&result)[0].value.as_slice()).unwrap();
            assert_eq!(info.reason, "MESSAGE_TOO_LARGE");
            assert_eq!(status(&error, EXACT).code(), exactly);
        }
    }

    #[test]
    fn both_headers_stay_small_with_any_message() {
        for text in ["a", "ä", "{\"", "漢", "\u{1}"] {
            for length in [1, 500, 1000, 1300, 1700, 2000, 3000, 5000, 1 << 20] {
                let text = text.repeat(length);
                let bad = GatewayError::InvalidArgument(text.clone());
                let plain = status(&bad, OURS);
                assert!(headers(&plain) <= MAX_HEADERS + 2, "{}", headers(&plain));
                let complete = plain.message() == text;
                assert!(complete || plain.message().ends_with(TRUNCATED), "{length}");
                let reasons = GatewayError::Overloaded {
                    limit: beegate_error::Limit::InFlight,
                    detail: text,
                };
                let reasons = status(&reasons, OURS);
                assert!(headers(&reasons) <= MAX_HEADERS + 2, "{}", headers(&reasons));
                let rich = tonic_types::Status::decode(reasons.details()).unwrap();
                assert_eq!((rich.message.as_str(), rich.details.len()), (reasons.message(), 2));
            }
        }
        let attempts = (1..=254).map(exhausted).collect();
        let all = status(&GatewayError::AllPartitionsFailed { attempts }, OURS);
        assert!(headers(&all) <= MAX_HEADERS + 2);
        assert!(details(&all).len() > 5);
    }

    #[test]
    fn a_message_without_details_keeps_3_kib() {
        let sent = |bytes| bounded(Code::Internal, "x".repeat(bytes), Vec::new(), Vec::new());
        assert_eq!(sent(3072).message(), "x".repeat(3072));
        assert_eq!(sent(3073).message(), "x".repeat(3072 - on_wire(TRUNCATED)) + TRUNCATED);
    }
}
