//! Streams multipart uploads: a document's content goes from the socket to the store chunk by
//! chunk.

use std::io::{self, ErrorKind};
use std::time::Duration;

use actix_web::error::PayloadError;
use actix_web::http::header::HeaderMap;
use actix_web::web::Payload;
use bytes::{Bytes, BytesMut};
use futures::stream::LocalBoxStream;
use futures::{StreamExt, stream};
use http::header::CONTENT_TYPE;

use super::super::json::FromJson;
use super::super::json::unreadable::{self, NULL_OR_EMPTY};
use super::super::problem::Problem;
use super::super::request::body::announced_length;
use super::super::request::multipart::{Form, FormError, Head, missing_file, text};
use super::super::request::{charset, media};
use super::document::StoreError;
use super::failure::Failure;
use super::metadata::{ClientMetadata, Metadata};
use super::store::{Draft, Store};

/// How long a whole upload may take.
const TIME_MAX: Duration = Duration::from_secs(600);
/// The largest metadata of one document, in bytes.
const METADATA_MAX: usize = 64 * 1024;
/// The allowance for everything but content: part headers, metadata and ignored parts.
const OVERHEAD_MAX: u64 = 1024 * 1024;
/// The maximum number of files in a batch.
const FILES_MAX: usize = 256;

type Body = LocalBoxStream<'static, Result<Bytes, PayloadError>>;

/// A file that was uploaded, not yet stored.
#[derive(Debug)]
pub(super) struct Uploaded {
    pub(super) draft: Result<Draft, StoreError>,
    pub(super) file_name: Option<String>,
    content_type: Option<String>,
    /// The metadata header that 8.7 clients send with each file of a batch.
    given: Option<ClientMetadata>,
}

impl Uploaded {
    fn metadata(&mut self, given: ClientMetadata) -> Result<Metadata, Problem> {
        given.check(self.file_name.clone(), self.content_type.take())
    }
}

/// Reads an upload with one file and its metadata.
pub(super) async fn one(
    headers: &HeaderMap,
    payload: Payload,
    store: &Store,
    body_timeout: Duration,
) -> Result<(Draft, Metadata), Failure> {
    let body = body(payload, store.document_max() + OVERHEAD_MAX, body_timeout);
    let read = async {
        let mut form = Form::new(headers, body)?;
        let mut file = None;
        let mut given = None;
        while let Some(head) = form.next_part().await? {
            match head.names.name.as_str() {
                "file" if file.is_none() => {
                    let uploaded = receive(&mut form, head, store).await?;
                    if uploaded.draft.is_err() {
                        // The upload has failed, so do not wait for the rest.
                        uploaded.draft?;
                    } else {
                        file = Some(uploaded);
                    }
                }
                "metadata" => given = Some(json::<ClientMetadata>(&mut form, &head).await?),
                _ => {}
            }
        }
        Ok::<_, Failure>((file, given))
    };
    let (file, given) = tokio::time::timeout(TIME_MAX, read).await.map_err(|_| too_slow())??;
    let Some(mut file) = file else {
        return Err(missing_file("file").into());
    };
    let metadata = file.metadata(given.unwrap_or_default())?;
    Ok((file.draft?, metadata))
}

/// Reads a batch: all files with their metadata.
pub(super) async fn many(
    headers: &HeaderMap,
    payload: Payload,
    store: &Store,
    body_timeout: Duration,
) -> Result<Vec<(Uploaded, Metadata)>, Failure> {
    let body = body(payload, store.total_max().saturating_add(OVERHEAD_MAX), body_timeout);
    let read = async {
        let mut form = Form::new(headers, body)?;
        let mut files = Vec::new();
        let mut list = None;
        let mut header_bytes = 0;
        while let Some(head) = form.next_part().await? {
            // The names and metadata of all files stay in memory until the response.
            header_bytes += head.length as u64;
            if header_bytes > OVERHEAD_MAX {
                let detail =
                    format!("The headers of a batch may have {OVERHEAD_MAX} bytes at most");
                return Err(Problem::invalid(detail).into());
            }
            match head.names.name.as_str() {
                "files" if files.len() < FILES_MAX => {
                    files.push(receive(&mut form, head, store).await?);
                }
                "files" => {
                    let detail = format!("A batch may have {FILES_MAX} files at most");
                    return Err(Problem::invalid(detail).into());
                }
                "metadataList" => list = Some(json::<Vec<ClientMetadata>>(&mut form, &head).await?),
                _ => {}
            }
        }
        Ok::<_, Failure>((files, list))
    };
    let (mut files, list) =
        tokio::time::timeout(TIME_MAX, read).await.map_err(|_| too_slow())??;
    if files.is_empty() {
        return Err(missing_file("files").into());
    }
    if let Some(list) = list {
        if list.len() != files.len() {
            let detail = "The metadata list must have as many entries as there are files.";
            return Err(Problem::invalid(detail).into());
        }
        files.iter_mut().zip(list).for_each(|(file, given)| file.given = Some(given));
    }
    let described = files.into_iter().map(|mut file| {
        let given = file.given.take().unwrap_or_default();
        let metadata = file.metadata(given)?;
        Ok((file, metadata))
    });
    described.collect()
}

/// The body, up to `limit` bytes.
fn body(payload: Payload, limit: u64, body_timeout: Duration) -> Body {
    let pause_max = if body_timeout.is_zero() { TIME_MAX } else { body_timeout };
    stream::try_unfold((payload, limit), move |(mut payload, left)| async move {
        let next = tokio::time::timeout(pause_max, payload.next()).await;
        let Some(chunk) = next.map_err(|_| timed_out())?.transpose()? else { return Ok(None) };
        let left = left.checked_sub(chunk.len() as u64).ok_or(PayloadError::Overflow)?;
        Ok(Some((chunk, (payload, left))))
    })
    .boxed_local()
}

/// Writes a part into a draft. When that fails the rest of the part is skipped.
async fn receive(form: &mut Form<Body>, head: Head, store: &Store) -> Result<Uploaded, Failure> {
    let content_type = content_type(&head).map(str::to_owned);
    let file_name = head.names.file_name.filter(|name| !name.is_empty());
    let given = match head.headers.get("x-document-metadata") {
        // Like file names, it may be Latin-1.
        Some(value) => {
            Some(ClientMetadata::from_json(&text(value.as_bytes())).map_err(Problem::from)?)
        }
        None => None,
    };
    let mut draft = store.begin().await;
    while let Some(chunk) = form.chunk().await? {
        if let Ok(open) = &mut draft
            && let Err(error) = store.write(open, chunk).await
        {
            draft = Err(error);
        }
    }
    if let Ok(open) = &mut draft
        && let Err(error) = open.finish().await
    {
        draft = Err(error);
    }
    Ok(Uploaded { draft, file_name, content_type, given })
}

/// The content of a part that must be JSON.
async fn json<T: for<'a> FromJson<'a>>(form: &mut Form<Body>, head: &Head) -> Result<T, Failure> {
    let kind = content_type(head).and_then(|kind| kind.split(';').next());
    let kind = kind.unwrap_or("application/octet-stream").trim().to_ascii_lowercase();
    let mut text = BytesMut::new();
    while let Some(chunk) = form.chunk().await? {
        if text.len() + chunk.len() > METADATA_MAX {
            return Err(Problem::invalid("The metadata of a document is too large.").into());
        }
        text.extend_from_slice(&chunk);
    }
    if kind != media::JSON {
        return Err(Failure::MediaType(kind));
    }
    let text = charset::to_utf8(text.freeze());
    let parsed = std::str::from_utf8(&text).ok().and_then(|text| T::from_json(text.trim()).ok());
    Ok(parsed.ok_or_else(|| unreadable::problem(&text, &T::schema(), NULL_OR_EMPTY))?)
}

fn content_type(head: &Head) -> Option<&str> {
    head.headers.get(CONTENT_TYPE)?.to_str().ok().filter(|kind| !kind.is_empty())
}

fn timed_out() -> PayloadError {
    PayloadError::Io(io::Error::from(ErrorKind::TimedOut))
}

fn too_slow() -> Failure {
    Failure::Upload(timed_out().into())
}

/// The problem for an upload that cannot be read.
pub(super) fn unreadable(error: &FormError, limit: u64) -> Problem {
    use actix_web::http::StatusCode;

    match error {
        FormError::Body(PayloadError::Overflow) => Problem::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "Payload Too Large",
            format!("The upload is larger than documents.max_document_size, {limit}, allows"),
        ),
        FormError::Body(PayloadError::Io(error)) if error.kind() == ErrorKind::TimedOut => {
            Problem::new(
                StatusCode::REQUEST_TIMEOUT,
                "Request Timeout",
                "The request body did not arrive in time",
            )
        }
        other => {
            Problem::bad_request(format!("Failed to parse multipart servlet request: {other}"))
        }
    }
}

/// Whether `Content-Length` already exceeds the limit.
pub(super) fn announces_more_than(headers: &HeaderMap, limit: u64) -> bool {
    announced_length(headers).is_some_and(|length| length > limit + OVERHEAD_MAX)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use actix_web::test::TestRequest;
    use actix_web::{FromRequest as _, dev};
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_upload_may_pause_for_the_body_timeout_and_last_ten_minutes() {
        let store = Store::open(&beegate_config::Config::defaults().documents, None).unwrap();
        let media_type = ("content-type", "multipart/form-data; boundary=b");
        let request = TestRequest::post().insert_header(media_type).to_http_request();
        let silence = || {
            let mut body: dev::Payload =
                dev::Payload::Stream { payload: Box::pin(stream::pending()) };
            Payload::from_request(&request, &mut body).into_inner().unwrap()
        };
        for (setting, seconds) in [(5, 5), (90, 90), (0, 600), (700, 600)] {
            let began = Instant::now();
            let timeout = Duration::from_secs(setting);
            let single = one(request.headers(), silence(), &store, timeout).await.unwrap_err();
            let batch = many(request.headers(), silence(), &store, timeout).await.unwrap_err();
            assert_eq!(began.elapsed().as_secs(), 2 * seconds);
            for failure in [single, batch] {
                let status = |error| unreadable(error, 0).status();
                assert_matches!(&failure, Failure::Upload(error) if status(error) == 408);
            }
        }
    }
}
