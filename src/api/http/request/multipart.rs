//! Parses the parts of a `multipart/form-data` body and their names.

use std::borrow::Cow;

use actix_multipart::{Field, Multipart, MultipartError};
use actix_web::error::PayloadError;
use actix_web::http::header::{
    CONTENT_DISPOSITION, CONTENT_TYPE, ContentDisposition, DispositionParam, DispositionType,
    HeaderMap, HeaderValue,
};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt, TryStreamExt, stream};

use super::super::problem::Problem;

/// The parser is fed chunks of this size, which is below its own limit for a header.
pub(in crate::http) const CHUNK: usize = 32 * 1024;

/// One part of a form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::http) struct Part {
    pub(in crate::http) name: String,
    /// The name of the uploaded file; parts without one are plain form fields.
    pub(in crate::http) file_name: Option<String>,
    pub(in crate::http) content: Bytes,
}

/// The parts of `body`, in order.
///
/// # Errors
/// The body does not match its `Content-Type`.
pub(in crate::http) async fn parts(
    headers: &HeaderMap,
    body: Bytes,
) -> Result<Vec<Part>, MultipartError> {
    let mut rest = body;
    let chunks = stream::iter(std::iter::from_fn(move || {
        (!rest.is_empty()).then(|| Ok::<_, PayloadError>(rest.split_to(CHUNK.min(rest.len()))))
    }));
    let mut multipart = form(headers, chunks);
    let mut parts = Vec::new();
    while let Some(mut field) = multipart.try_next().await? {
        let Names { name, file_name } = names(&field)?;
        let mut content = BytesMut::new();
        while let Some(chunk) = field.next().await {
            content.extend_from_slice(&chunk?);
        }
        parts.push(Part { name, file_name, content: content.freeze() });
    }
    Ok(parts)
}

/// The problem of a form that has no file in the part with this name.
pub(in crate::http) fn missing_file(name: &str) -> Problem {
    Problem::bad_request(format!("Required part '{name}' is not present.")).explained(&format!(
        "It must be a file: with curl, write -F {name}=@FILE. Without the @, curl sends only text."
    ))
}

/// The fields of a form. For `form-data` the parser rejects names that it cannot decode, so the
/// body is presented as `multipart/mixed` and [`names`] decodes them.
pub(in crate::http) fn form<S>(headers: &HeaderMap, body: S) -> Multipart
where
    S: Stream<Item = Result<Bytes, PayloadError>> + 'static,
{
    let content_type = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let parameters =
        content_type.and_then(|kind| kind.split_once(';')).map_or("", |(_, rest)| rest);
    let mixed = HeaderValue::from_str(&format!("multipart/mixed;{parameters}"));
    let mixed = mixed.expect("it is made of a header value and ASCII");
    let mut headers = HeaderMap::with_capacity(1);
    headers.insert(CONTENT_TYPE, mixed);
    Multipart::new(&headers, body)
}

/// The names of a form field.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::http) struct Names {
    pub(in crate::http) name: String,
    /// The name of the uploaded file.
    pub(in crate::http) file_name: Option<String>,
}

/// Parses the names of a field.
///
/// # Errors
/// The field has no name.
pub(in crate::http) fn names(field: &Field) -> Result<Names, MultipartError> {
    let value = field.headers().get(CONTENT_DISPOSITION);
    read(value.map(HeaderValue::as_bytes).ok_or(MultipartError::ContentDispositionMissing)?)
}

/// Decodes a part's header value: UTF-8 if valid, otherwise Latin-1, as Java clients write it.
pub(in crate::http) fn text(value: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(value) {
        Ok(text) => text.into(),
        Err(_) => value.iter().copied().map(char::from).collect(),
    }
}

/// An RFC 5987 file name takes precedence.
fn read(value: &[u8]) -> Result<Names, MultipartError> {
    let disposition = HeaderValue::from_str(&text(value)).ok();
    let disposition = disposition.and_then(|value| ContentDisposition::from_raw(&value).ok());
    let disposition = disposition.filter(|d| d.disposition == DispositionType::FormData);
    let disposition = disposition.ok_or(MultipartError::ContentDispositionMissing)?;
    let name = disposition.get_name().ok_or(MultipartError::ContentDispositionNameMissing)?;
    let extended = disposition.parameters.iter().find_map(|parameter| match parameter {
        // Java clients quote it, and the parser leaves the closing quote in place.
        DispositionParam::FilenameExt(name) => {
            Some(text(name.value.strip_suffix(b"\"").unwrap_or(&name.value)).into_owned())
        }
        _ => None,
    });
    let decoded = |name: &str| encoded_words(name).unwrap_or_else(|| name.to_owned());
    let file_name = extended.or_else(|| disposition.get_filename().map(decoded));
    Ok(Names { name: name.to_owned(), file_name })
}

/// Decodes a name that consists of encoded words (RFC 2047), as .NET writes names outside ASCII.
fn encoded_words(name: &str) -> Option<String> {
    let mut bytes = Vec::new();
    for word in name.split(' ') {
        let (_charset, rest) = word.strip_prefix("=?")?.strip_suffix("?=")?.split_once('?')?;
        match rest.split_once('?')? {
            ("B" | "b", encoded) => bytes.extend(BASE64_STANDARD.decode(encoded).ok()?),
            ("Q" | "q", encoded) => {
                let escaped = encoded.replace('%', "%25").replace('=', "%").replace('_', " ");
                bytes.extend(percent_encoding::percent_decode_str(&escaped));
            }
            _ => return None,
        }
    }
    Some(text(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file_name(value: &[u8]) -> Option<String> {
        let names = read(&[&b"form-data; name=\"resources\"; "[..], value].concat());
        names.expect("a name").file_name
    }

    #[test]
    fn file_names_may_be_latin_1_utf_8_or_percent_encoded() {
        let java = b"filename=\"gr\xfc\xdfe ?.bpmn\"; \
            filename*=\"UTF-8''gr%C3%BC%C3%9Fe%20%E4%B8%96.bpmn\"";
        assert_eq!(file_name(java).as_deref(), Some("grüße 世.bpmn"));
        assert_eq!(file_name(b"filename=\"gr\xfc\xdfe.bpmn\"").as_deref(), Some("grüße.bpmn"));
        let utf_8 = "filename=\"grüße 世.bpmn\"";
        assert_eq!(file_name(utf_8.as_bytes()).as_deref(), Some("grüße 世.bpmn"));
        let unquoted = b"filename=\"a.bpmn\"; filename*=UTF-8''gr%C3%BC%C3%9Fe.bpmn";
        assert_eq!(file_name(unquoted).as_deref(), Some("grüße.bpmn"));
        let latin_1 = b"filename*=ISO-8859-1''gr%FC%DFe.bpmn";
        assert_eq!(file_name(latin_1).as_deref(), Some("grüße.bpmn"));
        assert_eq!(file_name(b"").as_deref(), None);
    }

    #[test]
    fn encoded_words_are_decoded_and_other_names_are_kept() {
        let read = |name: &str| file_name(format!("filename=\"{name}\"").as_bytes());
        for (written, name) in [
            ("=?utf-8?B?UHLDvGZ1bmcuYnBtbg==?=", "Prüfung.bpmn"),
            ("=?UTF-8?b?5LiW?= =?UTF-8?B?LmRtbg==?=", "世.dmn"),
            ("=?ISO-8859-1?Q?Pr=FCfung_%41.bpmn?=", "Prüfung %41.bpmn"),
        ] {
            assert_eq!(read(written).as_deref(), Some(name));
        }
        for name in ["=?utf-8?B?*?=", "=?utf-8?X?YQ==?=", "a =?utf-8?B?YQ==?=", "=?="] {
            assert_eq!(read(name).as_deref(), Some(name));
        }
    }

    #[test]
    fn a_field_without_a_name_is_refused() {
        let missing = read(b"attachment; name=\"a\"").expect_err("not form data");
        assert!(matches!(missing, MultipartError::ContentDispositionMissing));
        let nameless = read(b"form-data; filename=\"a\"").expect_err("no name");
        assert!(matches!(nameless, MultipartError::ContentDispositionNameMissing));
    }
}
