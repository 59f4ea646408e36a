//! Parsing of gRPC request headers. Error messages match the JVM gateway's (gateway-behaviour §1).

use std::time::Duration;

use http::request::Parts;
use http::{Method, StatusCode};
use tonic::Status;
use tonic::metadata::MetadataValue;

use super::response::Stop;
use crate::call::idempotency;
use crate::physical_tenant;
use beegate_model::text::shortened;
use beegate_operations::{OWN_TOOLS, TOOL_HEADER};
use beegate_request_log::Headers;

/// The relevant headers, collected in one pass.
#[derive(Debug, Default)]
pub struct Head<'a> {
    pub request_log: Headers<'a>,
    pub authorization: Option<&'a [u8]>,
    pub physical_tenant: Option<&'a [u8]>,
    /// Whether one of beegate's commands makes the call.
    pub is_own_tool: bool,
    idempotency_keys: [Option<&'a [u8]>; idempotency::HEADERS.len()],
    content_type: Option<&'a [u8]>,
    encoding: Option<&'a [u8]>,
    accepted_encodings: Option<&'a [u8]>,
    timeout: Option<&'a [u8]>,
}

impl<'a> Head<'a> {
    pub fn read(request: &'a Parts) -> Self {
        let mut head = Self::default();
        for (name, value) in &request.headers {
            let value = value.as_bytes();
            let first = |slot: &mut Option<&'a [u8]>| *slot = slot.or(Some(value));
            match name.as_str() {
                "content-type" => first(&mut head.content_type),
                "user-agent" => first(&mut head.request_log.user_agent),
                "traceparent" => first(&mut head.request_log.traceparent),
                "tracestate" => first(&mut head.request_log.tracestate),
                "grpc-encoding" => first(&mut head.encoding),
                "grpc-accept-encoding" => first(&mut head.accepted_encodings),
                "grpc-timeout" => first(&mut head.timeout),
                // If there are several values, the JVM gateway uses the last.
                "authorization" => head.authorization = Some(value),
                physical_tenant::HEADER => head.physical_tenant = Some(value),
                TOOL_HEADER => head.is_own_tool = OWN_TOOLS.contains(&value),
                other => {
                    if let Some(rank) = idempotency::HEADERS.iter().position(|key| *key == other) {
                        first(&mut head.idempotency_keys[rank]);
                    }
                }
            }
        }
        head
    }

    /// Rejects requests that are not gRPC or use an unsupported encoding. The errors stay short,
    /// because a client without credentials can leave thousands unread.
    pub fn check(&self, method: &Method) -> Result<(), Stop> {
        if method != Method::POST {
            let text = format!("Method '{}' is not supported", shortened(method.as_str()));
            return Err(Stop::NotGrpc(StatusCode::METHOD_NOT_ALLOWED, text));
        }
        if !self.content_type.is_some_and(|value| value.starts_with(b"application/grpc")) {
            let text = match self.content_type.map(String::from_utf8_lossy) {
                Some(value) => format!("Content-Type '{}' is not supported", shortened(&value)),
                None => "Content-Type is missing from the request".to_owned(),
            };
            return Err(Stop::NotGrpc(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
        }
        match self.encoding {
            None | Some(b"gzip" | b"identity") => Ok(()),
            Some(name) => {
                let name = shortened(&String::from_utf8_lossy(name));
                let text = format!("Can't find decompressor for {name}");
                let mut status = Status::unimplemented(text);
                let known = MetadataValue::from_static("gzip");
                status.metadata_mut().insert("grpc-accept-encoding", known);
                Err(status.into())
            }
        }
    }

    pub fn idempotency_key(&self) -> Option<&'a [u8]> {
        self.idempotency_keys.into_iter().flatten().next()
    }

    /// Whether the request message may be compressed.
    pub fn sends_gzip(&self) -> bool {
        self.encoding == Some(b"gzip")
    }

    /// Whether the response may be compressed.
    pub fn accepts_gzip(&self) -> bool {
        let mut names = self.accepted_encodings.unwrap_or_default().split(|byte| *byte == b',');
        names.any(|name| name.trim_ascii() == b"gzip")
    }

    /// The client's timeout for the call.
    pub fn timeout(&self) -> Result<Option<Duration>, Status> {
        let Some(value) = self.timeout else { return Ok(None) };
        let parsed = std::str::from_utf8(value).ok().and_then(parse_timeout);
        parsed.map(Some).ok_or_else(|| Status::internal("grpc-timeout is not a gRPC duration"))
    }
}

/// Parses at most eight digits followed by a unit.
fn parse_timeout(text: &str) -> Option<Duration> {
    let unit_at = text.len().checked_sub(1)?;
    let digits = text.get(..unit_at)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let amount: u64 = digits.parse().ok()?;
    Some(match text.get(unit_at..)? {
        "H" => Duration::from_secs(amount * 3600),
        "M" => Duration::from_secs(amount * 60),
        "S" => Duration::from_secs(amount),
        "m" => Duration::from_millis(amount),
        "u" => Duration::from_micros(amount),
        "n" => Duration::from_nanos(amount),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRPC: (&str, &str) = ("content-type", "application/grpc+proto");

    fn request(headers: &[(&str, &str)]) -> Parts {
        let with = |request: http::request::Builder, (name, value): &(&str, &str)| {
            request.header(*name, *value)
        };
        headers.iter().fold(http::Request::builder(), with).body(()).unwrap().into_parts().0
    }

    #[test]
    fn check_lets_only_grpc_posts_through() {
        let status = |method, headers: &[_]| match Head::read(&request(headers)).check(&method) {
            Ok(()) => 200,
            Err(Stop::NotGrpc(status, _)) => status.as_u16(),
            Err(other) => panic!("{other:?}"),
        };
        assert_eq!(status(Method::POST, &[GRPC]), 200);
        assert_eq!(status(Method::GET, &[GRPC]), 405);
        assert_eq!(status(Method::POST, &[("content-type", "application/json")]), 415);
        assert_eq!(status(Method::POST, &[]), 415);
    }

    #[test]
    fn check_names_unknown_encodings() {
        let request = request(&[GRPC, ("grpc-encoding", "deflate")]);
        let Err(Stop::Failed(status)) = Head::read(&request).check(&Method::POST) else {
            panic!("not refused");
        };
        assert_eq!(status.message(), "Can't find decompressor for deflate");
        assert_eq!(status.code(), tonic::Code::Unimplemented);
        assert_eq!(status.into_http::<()>().headers()["grpc-accept-encoding"], "gzip");
    }

    #[test]
    fn read_chooses_among_several_values() {
        let request = request(&[
            ("authorization", "first"),
            ("authorization", "last"),
            ("x-idempotency-key", "old name"),
            ("idempotency-key", "standard"),
            ("grpc-accept-encoding", "identity, gzip"),
        ]);
        let head = Head::read(&request);
        assert_eq!(head.authorization.unwrap(), b"last");
        assert_eq!(head.idempotency_key().unwrap(), b"standard");
        assert!(head.accepts_gzip() && !head.sends_gzip());
    }

    #[test]
    fn timeouts_have_a_unit_and_at_most_eight_digits() {
        assert_eq!(parse_timeout("15S"), Some(Duration::from_secs(15)));
        assert_eq!(parse_timeout("99999999H"), Some(Duration::from_secs(99_999_999 * 3600)));
        assert_eq!(parse_timeout("1n"), Some(Duration::from_nanos(1)));
        for bad in ["", "S", "1", "+1S", "123456789S", "1s", "ä", "1ä"] {
            assert_eq!(parse_timeout(bad), None, "{bad}");
        }
    }
}
