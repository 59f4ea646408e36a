//! Why a call has failed, for its entry in the request log. No cause quotes the request, as a
//! broker's reason or a message about invalid input may.

use beegate_error::GatewayError;
use beegate_request_log::note;

/// The cause of a call that the gateway's own checks of its fields have refused.
pub(crate) const INVALID: &str = "the gateway found the request invalid";

/// Enters the error that the current call ends with.
#[cold]
pub(crate) fn record(error: &GatewayError) {
    note(|note| note.cause = Some(describe(error).into()));
}

/// The cause of a call that ends with this error.
pub(crate) fn describe(error: &GatewayError) -> String {
    match error {
        GatewayError::Rejected { intent, rejection, .. } => {
            format!("{intent} was rejected: {}", rejection.name())
        }
        GatewayError::Broker { code, .. } => {
            format!("the broker responded with {}", error.exhausted_reason().unwrap_or(code.name()))
        }
        GatewayError::JobsExhausted { .. } => {
            format!("a broker responded with {}", error.exhausted_reason().unwrap_or_default())
        }
        GatewayError::AllPartitionsFailed { attempts } => match attempts.last() {
            Some(last) => format!("every partition failed; at the last, {}", describe(last)),
            None => "no partition is available".to_owned(),
        },
        GatewayError::InvalidArgument(_) => INVALID.to_owned(),
        GatewayError::TenantNotAuthorized(_) => "the caller may not use the tenant".to_owned(),
        GatewayError::AccessDenied(_) => "an access rule refused the call".to_owned(),
        GatewayError::Overloaded { limit, .. } => format!("the limit {limit} is reached"),
        GatewayError::QuotaExceeded { quota, .. } => format!("the quota {quota} is reached"),
        GatewayError::NoTopology | GatewayError::NoPartitionForMessage { .. } => {
            "the gateway knows no partition".to_owned()
        }
        GatewayError::PartitionNotFound(id) => format!("the partition {id} is unknown"),
        GatewayError::IdempotencyKeyReused => {
            "the idempotency key was used for another request".to_owned()
        }
        GatewayError::KeyUnavailable { .. } => {
            "the idempotency key could not be claimed or looked up".to_owned()
        }
        GatewayError::OutcomeUnknown { .. } => {
            "an attempt with this idempotency key has an unknown outcome".to_owned()
        }
        GatewayError::JobsNotSent { .. } => "the jobs could not be sent to the client".to_owned(),
        // These name only the cluster's members and partitions, and the gateway's settings.
        GatewayError::Timeout { .. }
        | GatewayError::NoAuthenticationMode
        | GatewayError::Unsupported { .. }
        | GatewayError::PartitionInactive(_)
        | GatewayError::Connect { .. }
        | GatewayError::ConnectTimeout { .. }
        | GatewayError::NoRemoteHandler { .. }
        | GatewayError::ConnectionClosed { .. }
        | GatewayError::LeaderChanged { .. }
        | GatewayError::ActorRestarted { .. }
        | GatewayError::ShuttingDown
        | GatewayError::SessionClosing
        | GatewayError::Interrupted => error.to_string(),
        _ => format!("the gateway failed the call: {}", error.http_title()),
    }
}

#[cfg(test)]
mod tests {
    use beegate_model::{ErrorCode, RejectionType};

    use super::*;

    #[test]
    fn no_cause_repeats_a_text_that_may_quote_the_request() {
        let text = || "s3cret".to_owned();
        let rejection = RejectionType::InvalidState;
        let rejected = GatewayError::Rejected { intent: "FAIL", rejection, reason: text() };
        assert_eq!(describe(&rejected), "FAIL was rejected: INVALID_STATE");
        let full = GatewayError::Broker { code: ErrorCode::ResourceExhausted, message: text() };
        let all = GatewayError::AllPartitionsFailed { attempts: vec![full] };
        let expected =
            "every partition failed; at the last, the broker responded with BACKPRESSURE";
        assert_eq!(describe(&all), expected);
        for error in [
            GatewayError::InvalidArgument(text()),
            GatewayError::TenantNotAuthorized(text()),
            GatewayError::NoPartitionForMessage { correlation_key: text() },
            GatewayError::JobsNotSent { reason: text() },
            GatewayError::OutcomeUnknown { cause: text() },
            GatewayError::Internal(text()),
        ] {
            assert!(!describe(&error).contains("s3cret"), "{error:?}");
        }
    }
}
