//! Interprets a collector's OTLP/HTTP response: success, partial success, or a retryable or
//! permanent failure.

use std::time::Duration;

use http::{HeaderMap, StatusCode};
use serde::Deserialize;

use beegate_model::Backoff;

/// Its maximum applies even if `Retry-After` asks for more.
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(30) };

/// The outcome of an export request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Accepted, except for `rejected` spans.
    Accepted { rejected: u64, reason: String },
    /// Retry, after the collector's `Retry-After` if it sent one.
    Retry { after: Option<Duration>, reason: String },
    /// A permanent failure.
    Rejected(String),
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Body {
    partial_success: Partial,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Partial {
    /// OTLP's JSON encodes 64-bit integers as strings, but some collectors write a number.
    rejected_spans: serde_json::Value,
    error_message: String,
}

/// Classifies a response.
pub(super) fn verdict(status: StatusCode, headers: &HeaderMap, body: &[u8]) -> Verdict {
    if status.is_success() {
        // A body that is not JSON reports no partial success.
        let Partial { rejected_spans, error_message } =
            serde_json::from_slice::<Body>(body).unwrap_or_default().partial_success;
        let number = rejected_spans.as_u64();
        let string = || rejected_spans.as_str().and_then(|string| string.parse().ok());
        let rejected = number.or_else(string).unwrap_or_default();
        return Verdict::Accepted { rejected, reason: error_message };
    }
    let reason = format!("status {status}");
    match status.as_u16() {
        429 | 502..=504 => {
            let after =
                headers.get("retry-after").and_then(|value| value.to_str().ok()?.parse().ok());
            Verdict::Retry { after: after.map(Duration::from_secs), reason }
        }
        _ => Verdict::Rejected(reason),
    }
}

/// The delay after an attempt, counted from 0.
pub(super) fn backoff(attempt: u32, retry_after: Option<Duration>) -> Duration {
    // Collectors round down to whole seconds, so they may ask for no delay at all.
    let asked = retry_after.filter(|delay| !delay.is_zero());
    asked.unwrap_or(BACKOFF.delay(attempt.saturating_add(1))).min(BACKOFF.max)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn classify(status: u16, headers: &[(&'static str, &str)], body: &str) -> Verdict {
        let headers = headers.iter().map(|(name, value)| {
            (http::HeaderName::from_static(name), value.parse().expect("a value"))
        });
        let status = StatusCode::from_u16(status).expect("a status");
        verdict(status, &headers.collect(), body.as_bytes())
    }

    #[test]
    fn responses_are_classified_as_specified() {
        let accepted =
            |rejected, reason: &str| Verdict::Accepted { rejected, reason: reason.to_owned() };
        assert_eq!(classify(200, &[], "{}"), accepted(0, ""));
        assert_eq!(classify(200, &[], ""), accepted(0, ""));
        let part = r#"{"partialSuccess":{"rejectedSpans":"3","errorMessage":"too old"}}"#;
        assert_eq!(classify(200, &[], part), accepted(3, "too old"));
        assert_eq!(
            classify(200, &[], r#"{"partialSuccess":{"rejectedSpans":2}}"#),
            accepted(2, "")
        );
        for status in [429, 502, 503, 504] {
            assert_matches!(classify(status, &[], ""), Verdict::Retry { after: None, .. });
        }
        let later = classify(503, &[("retry-after", "7")], "");
        assert_matches!(later, Verdict::Retry { after: Some(after), .. } if after.as_secs() == 7);
        for status in [400, 401, 404, 500] {
            assert_matches!(classify(status, &[], ""), Verdict::Rejected(_), "{status}");
        }
    }

    #[test]
    fn the_backoff_grows_up_to_a_limit() {
        let seconds = |attempt, retry_after: Option<u64>| {
            backoff(attempt, retry_after.map(Duration::from_secs)).as_secs()
        };
        assert_eq!([0, 1, 2, 20].map(|attempt| seconds(attempt, None)), [1, 2, 4, 30]);
        assert_eq!((seconds(0, Some(7)), seconds(0, Some(3600))), (7, 30));
        assert_eq!([0, 1, 2].map(|attempt| seconds(attempt, Some(0))), [1, 2, 4]);
    }
}
