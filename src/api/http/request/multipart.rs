//! Parses the parts of a `multipart/form-data` body and their names.

use std::borrow::Cow;
use std::convert::Infallible;
use std::pin::pin;

use actix_web::error::PayloadError;
use actix_web::http::header::{
    CONTENT_TYPE, ContentDisposition, DispositionParam, DispositionType, HeaderMap, HeaderValue,
};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::{Bytes, BytesMut};
use futures::channel::mpsc;
use futures::{FutureExt, Stream, StreamExt, stream};

use super::super::problem::Problem;

/// The limit for the values of a part's headers, in bytes.
const HEADERS_MAX: usize = 64 * 1024;

/// Why a form cannot be read.
#[derive(Debug, thiserror::Error)]
pub(in crate::http) enum FormError {
    #[error(transparent)]
    Body(#[from] PayloadError),
    #[error(transparent)]
    Syntax(#[from] multer::Error),
    #[error("the headers of a part may have {HEADERS_MAX} bytes at most")]
    HeadersTooLarge,
    #[error("a part has no Content-Disposition of the type form-data with a name")]
    NoName,
}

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
) -> Result<Vec<Part>, FormError> {
    let mut form = Form::new(headers, stream::iter([Ok(body)]))?;
    let mut parts = Vec::new();
    while let Some(Head { names, .. }) = form.next_part().await? {
        let mut content = BytesMut::new();
        while let Some(chunk) = form.chunk().await? {
            content.extend_from_slice(&chunk);
        }
        let Names { name, file_name } = names;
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

/// A form that is read while it arrives.
pub(in crate::http) struct Form<S> {
    parser: multer::Multipart<'static>,
    current: Option<multer::Field<'static>>,
    input: Input<S>,
}

/// What precedes the content of a part.
pub(in crate::http) struct Head {
    pub(in crate::http) names: Names,
    pub(in crate::http) headers: http::HeaderMap,
    /// The total length of the headers' values, in bytes.
    pub(in crate::http) length: usize,
}

impl<S: Stream<Item = Result<Bytes, PayloadError>> + Unpin> Form<S> {
    /// # Errors
    /// The request's `Content-Type` has no boundary.
    pub(in crate::http) fn new(headers: &HeaderMap, body: S) -> Result<Self, FormError> {
        let content_type = headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes);
        // HTTP allows a space before the semicolon, but the library does not.
        let content_type = text(content_type.unwrap_or_default());
        let (media_type, parameters) = content_type.split_once(';').unwrap_or((&content_type, ""));
        let boundary = multer::parse_boundary(format!("{};{parameters}", media_type.trim_end()))?;
        let (to_parser, chunks) = mpsc::unbounded();
        let parser = multer::Multipart::new(chunks.map(Ok::<_, Infallible>), boundary);
        Ok(Self { parser, current: None, input: Input { body, to_parser } })
    }

    /// Skips the rest of the current part, and begins the next one.
    pub(in crate::http) async fn next_part(&mut self) -> Result<Option<Head>, FormError> {
        while self.chunk().await?.is_some() {}
        self.current = None;
        let Some(part) = self.input.feed(self.parser.next_field()).await? else {
            // A connection with an unread body could not be used again.
            while self.input.next().await?.is_some() {}
            return Ok(None);
        };
        let headers = part.headers().clone();
        self.current = Some(part);
        let length = headers.values().map(http::HeaderValue::len).sum();
        if length > HEADERS_MAX {
            return Err(FormError::HeadersTooLarge);
        }
        let disposition = headers.get(http::header::CONTENT_DISPOSITION);
        let names = disposition.and_then(|value| names(value.as_bytes()));
        Ok(Some(Head { names: names.ok_or(FormError::NoName)?, headers, length }))
    }

    /// The next piece of the current part's content.
    pub(in crate::http) async fn chunk(&mut self) -> Result<Option<Bytes>, FormError> {
        match &mut self.current {
            Some(part) => self.input.feed(part.chunk()).await,
            None => Ok(None),
        }
    }
}

/// The body on its way to the parser. That cannot own it, because it buffers whatever it can get,
/// and because a request's body cannot leave its thread.
struct Input<S> {
    body: S,
    to_parser: mpsc::UnboundedSender<Bytes>,
}

impl<S: Stream<Item = Result<Bytes, PayloadError>> + Unpin> Input<S> {
    /// Runs a step of the parser, which gets a chunk only when it waits for one.
    async fn feed<T>(
        &mut self,
        step: impl Future<Output = multer::Result<T>>,
    ) -> Result<T, FormError> {
        let mut step = pin!(step);
        let mut buffered = 0;
        loop {
            if let Some(result) = step.as_mut().now_or_never() {
                return Ok(result?);
            }
            if self.to_parser.is_closed() {
                return Err(multer::Error::IncompleteStream.into());
            }
            // Content is passed on at once, so these are headers. The margin is for their names.
            if buffered > 2 * HEADERS_MAX {
                return Err(FormError::HeadersTooLarge);
            }
            if let Some(chunk) = self.next().await? {
                buffered += chunk.len();
                self.to_parser.unbounded_send(chunk).expect("the parser keeps its receiver");
            }
        }
    }

    /// The next chunk. After the last one, the parser sees the end too.
    async fn next(&mut self) -> Result<Option<Bytes>, PayloadError> {
        if self.to_parser.is_closed() {
            return Ok(None);
        }
        let chunk = self.body.next().await;
        if chunk.is_none() {
            self.to_parser.close_channel();
        }
        chunk.transpose()
    }
}

/// The names of a form field.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::http) struct Names {
    pub(in crate::http) name: String,
    /// The name of the uploaded file.
    pub(in crate::http) file_name: Option<String>,
}

/// Decodes a part's header value: UTF-8 if valid, otherwise Latin-1, as Java clients write it.
pub(in crate::http) fn text(value: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(value) {
        Ok(text) => text.into(),
        Err(_) => value.iter().copied().map(char::from).collect(),
    }
}

/// Parses a `Content-Disposition`. An RFC 5987 file name takes precedence.
fn names(value: &[u8]) -> Option<Names> {
    let value = HeaderValue::from_str(&with_escaped_backslashes(&text(value))).ok()?;
    let disposition = ContentDisposition::from_raw(&value).ok()?;
    if disposition.disposition != DispositionType::FormData {
        return None;
    }
    let name = disposition.get_name()?;
    let extended = disposition.parameters.iter().find_map(|parameter| match parameter {
        // Java clients quote it, and the parser leaves the closing quote in place.
        DispositionParam::FilenameExt(name) => {
            Some(text(name.value.strip_suffix(b"\"").unwrap_or(&name.value)).into_owned())
        }
        _ => None,
    });
    let decoded = |name: &str| encoded_words(name).unwrap_or_else(|| name.to_owned());
    let file_name = extended.or_else(|| disposition.get_filename().map(decoded));
    Some(Names { name: name.to_owned(), file_name })
}

/// Browsers and curl do not escape a backslash. So only `\\` and `\"` are escapes, as in Camunda.
fn with_escaped_backslashes(value: &str) -> String {
    let mut escaped = String::with_capacity(value.len());
    let mut characters = value.chars().peekable();
    while let Some(character) = characters.next() {
        escaped.push(character);
        if character == '\\' {
            escaped.push(characters.next_if(|next| matches!(next, '\\' | '"')).unwrap_or('\\'));
        }
    }
    escaped
}

/// Decodes a name that consists of encoded words (RFC 2047), as .NET writes names outside ASCII.
fn encoded_words(name: &str) -> Option<String> {
    let mut bytes = Vec::new();
    for word in name.split(' ') {
        let (_charset, rest) = word.strip_circumfix("=?", "?=")?.split_once('?')?;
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
    use std::assert_matches;

    use super::*;

    fn file_name(value: &[u8]) -> Option<String> {
        let names = names(&[&b"form-data; name=\"resources\"; "[..], value].concat());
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
    fn file_names_keep_their_backslashes() {
        for (written, name) in [
            (r"C:\temp\neu.txt", r"C:\temp\neu.txt"),
            (r"C:\\temp\\neu.txt", r"C:\temp\neu.txt"),
            (r#"a \"b\" \\"#, r#"a "b" \"#),
        ] {
            let read = file_name(format!("filename=\"{written}\"").as_bytes());
            assert_eq!(read.as_deref(), Some(name));
        }
    }

    #[test]
    fn a_field_without_a_name_is_refused() {
        assert_eq!(names(b"attachment; name=\"a\""), None);
        assert_eq!(names(b"form-data; filename=\"a\""), None);
    }

    const HEAD: &str = "--b\r\nContent-Disposition: form-data; name=a\r\n";

    /// The content of each part.
    async fn contents(chunks: impl Iterator<Item = Bytes>) -> Result<Vec<Vec<u8>>, FormError> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("multipart/form-data; boundary=b"));
        let mut form = Form::new(&headers, stream::iter(chunks.map(Ok)))?;
        let mut contents = Vec::new();
        while form.next_part().await?.is_some() {
            let mut content = Vec::new();
            while let Some(chunk) = form.chunk().await? {
                content.extend(chunk);
            }
            contents.push(content);
        }
        Ok(contents)
    }

    #[tokio::test]
    async fn a_part_ends_at_its_boundary_however_the_body_arrives() {
        let mail = "--c\r\nContent-Type: text/plain\r\n\r\nx\r\n--c--\r\n";
        let parts = [
            ("Content-Length: 5", "Grüße"),
            ("Content-Length: 500", "\r\r\n-\r\n--"),
            ("Content-Length: none", ""),
            ("Content-Type: multipart/mixed; boundary=c", mail),
        ];
        let body = parts.map(|(header, content)| format!("{HEAD}{header}\r\n\r\n{content}\r\n"));
        let body = format!("preamble\r\n{}--b--", body.concat());
        for size in 1..=body.len() {
            let chunks = body.as_bytes().chunks(size).map(Bytes::copy_from_slice);
            assert_eq!(contents(chunks).await.unwrap(), parts.map(|part| part.1.as_bytes()));
            let cut = Bytes::copy_from_slice(&body.as_bytes()[..size - 1]);
            assert!(contents([cut].into_iter()).await.is_err(), "{size}");
        }
    }

    #[tokio::test]
    async fn a_space_may_precede_the_parameters() {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("multipart/form-data ; boundary=b"));
        let parts = parts(&headers, format!("{HEAD}\r\nx\r\n--b--").into()).await.unwrap();
        assert_eq!(parts[0].content, "x");
    }

    #[tokio::test]
    async fn headers_are_buffered_only_up_to_their_limit() {
        for beginning in ["", HEAD] {
            let mut taken = 0;
            let endless = std::iter::repeat(Bytes::from(vec![b'x'; 1024])).inspect(|_| taken += 1);
            let read = contents([Bytes::from(beginning)].into_iter().chain(endless)).await;
            assert_matches!(read, Err(FormError::HeadersTooLarge));
            assert!(taken <= 129, "{taken}");
        }
        for (length, fits) in [(HEADERS_MAX, true), (HEADERS_MAX + 1, false)] {
            let value = "x".repeat(length - "form-data; name=a".len());
            let body = format!("{HEAD}Other: {value}\r\n\r\n\r\n--b--");
            let chunks = body.as_bytes().chunks(1024).map(Bytes::copy_from_slice);
            assert_eq!(contents(chunks).await.is_ok(), fits);
        }
    }
}
