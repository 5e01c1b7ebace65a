//! Request parsing: bounded bodies, JSON with error locations, and the customer id in the path.

use crate::Core;
use crate::encodings::{RATIO_MAX, is_invalid_gzip};
use crate::error::Problem;
use crate::limits::ShapeCheck;
use crate::slow_clients::{BufferReservation, SMALL_BYTES, StallTimer, playbook_body_bytes_max};
use actix_web::error::PayloadError;
use actix_web::http::StatusCode;
use actix_web::http::header::CONTENT_LENGTH;
use actix_web::{HttpMessage, HttpRequest, web};
use bytes::{Buf, Bytes, BytesMut};
use futures_util::StreamExt;
use node_api::playbook::HasPlaybookFiles;
use node_api::strict;
use node_api::strict::JsonError;
use node_runtime::call_error::CallError;
use node_runtime::options::NodeOptions;
use percent_encoding::percent_decode_str;
use playbook::base::customer_id::CustomerId;
use serde::de::{Deserialize, DeserializeOwned};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::marker::PhantomData;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// A larger body is received in parts of about this size. One buffer that keeps doubling would leave the allocator with several times as much.
const PART_BYTES: usize = 128 << 10;
/// How much of a body is kept in memory while it arrives. The allocator retains several times this for each thread.
const IN_MEMORY_BYTES_MAX: usize = 4 << 20;

/// Reads a request body, and times out if the sender is too slow.
pub struct BodyReader {
    payload: web::Payload,
    stall_timer: StallTimer,
    /// The deadline for the complete body.
    deadline: Option<Instant>,
}

impl BodyReader {
    /// Reads a streamed body, without an overall deadline.
    pub fn stream(payload: web::Payload, options: &NodeOptions) -> Self {
        BodyReader {
            payload,
            stall_timer: StallTimer::new(Duration::from_millis(options.stall_ms)),
            deadline: None,
        }
    }

    /// Reads a body that has to arrive completely within `body_ms_max`.
    fn with_deadline(payload: web::Payload, options: &NodeOptions) -> Self {
        let deadline = Instant::now().checked_add(Duration::from_millis(options.body_ms_max));
        BodyReader { deadline, ..BodyReader::stream(payload, options) }
    }

    /// The next chunk; `None` at the end.
    ///
    /// # Errors
    /// `body_timeout` when the sender is too slow, `body_cut_off` when the connection broke.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, Problem> {
        let started_at = Instant::now();
        let remaining = self.deadline.map(|deadline| deadline.saturating_duration_since(started_at));
        let max_wait = remaining
            .map_or(self.stall_timer.remaining(), |remaining| remaining.min(self.stall_timer.remaining()));
        let next = timeout(max_wait, self.payload.next()).await;
        match next {
            Ok(Some(Ok(bytes))) => {
                self.stall_timer.record(bytes.len(), started_at.elapsed());
                Ok(Some(bytes))
            }
            Ok(None) => Ok(None),
            Ok(Some(Err(error))) if is_invalid_gzip(&error) => {
                let detail = "the body is not a complete gzip stream, although content-encoding says so; \
                    compress it again, or send it uncompressed";
                Err(Problem::bad_request("bad_encoding", detail))
            }
            Ok(Some(Err(PayloadError::Overflow))) => {
                let detail = format!(
                    "the body inflates to more than {RATIO_MAX} times its size; send it uncompressed. \
                     Earlier lines of a stream may have been applied"
                );
                Err(Problem::too_large("body_too_large", detail))
            }
            Ok(Some(Err(error))) => {
                Err(Problem::bad_request("body_cut_off", format!("the body ended early: {error}")))
            }
            Err(_) => {
                let detail = match remaining {
                    Some(remaining) if remaining <= max_wait => {
                        "the body took too long to arrive; send it in parts or as a stream"
                    }
                    _ => "the body stopped or came too slowly; send it again without a pause",
                };
                Err(Problem::new(StatusCode::REQUEST_TIMEOUT, "body_timeout", detail))
            }
        }
    }

    /// Resets the stall timeout after useful data has arrived, however little.
    pub fn record_progress(&mut self) {
        self.stall_timer.reset_timeout();
    }
}

/// A fully received body. It counts against the buffer budget until dropped.
pub(crate) struct BufferedBody {
    pub bytes: Bytes,
    _reservation: BufferReservation,
}

/// Reads the whole body, within its route's [`Limits`](crate::limits::Limits). It counts against the buffer budget until the request ends.
///
/// # Errors
/// 413 `body_too_large` beyond `bytes_max`, 429 `overloaded` if the budget is exhausted, and the errors of [`BodyReader::next_chunk`].
pub async fn read_body(
    request: &HttpRequest,
    core: &Core,
    payload: web::Payload,
    bytes_max: usize,
) -> Result<Bytes, Problem> {
    let received = request.extensions().get::<BufferedBody>().map(|body| body.bytes.clone());
    let bytes = match received {
        Some(bytes) if bytes.len() > bytes_max => return Err(too_large(bytes_max)),
        Some(bytes) => bytes,
        None => {
            let body = receive(request, core, payload, bytes_max, None).await?;
            let bytes = body.bytes.clone();
            request.extensions_mut().insert(body);
            bytes
        }
    };
    Ok(strip_bom(bytes))
}

/// Receives a body and checks its shape.
pub(crate) async fn receive(
    request: &HttpRequest,
    core: &Core,
    payload: web::Payload,
    bytes_max: usize,
    shape: Option<ShapeCheck>,
) -> Result<BufferedBody, Problem> {
    let length = request.headers().get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let length: usize = length.unwrap_or_default();
    if length > bytes_max {
        return Err(too_large(bytes_max));
    }
    if !core.buffer_budget.has_capacity(length) {
        return Err(CallError::from(core.buffer_budget.overloaded()).into());
    }
    let mut reservation = BufferReservation::empty(&core.buffer_budget);
    let mut body = BodyReader::with_deadline(payload, &core.options);
    let mut bytes = read_part(&mut body, &mut reservation, bytes_max).await?;
    match shape {
        // Boxed, so that small requests do not carry its state.
        _ if bytes.len() > PART_BYTES => {
            bytes = Box::pin(receive_parts(core, bytes, (body, &mut reservation), bytes_max, shape)).await?;
        }
        Some(mut shape) => parse_body(core, bytes.clone(), move |bytes| shape.scan(bytes)).await?,
        None => {}
    }
    Ok(BufferedBody { bytes, _reservation: reservation })
}

/// Receives the rest of a large body. Parts beyond [`IN_MEMORY_BYTES_MAX`] spill to a temporary file, and are joined only after the whole
/// body has passed the limits, so a rejected body costs little memory.
async fn receive_parts(
    core: &Core,
    first: Bytes,
    (mut body, reservation): (BodyReader, &mut BufferReservation),
    bytes_max: usize,
    shape: Option<ShapeCheck>,
) -> Result<Bytes, Problem> {
    let mut large = LargeBody { parts: vec![first], file: None };
    while large.parts.last().is_none_or(|part| part.len() > PART_BYTES) {
        if large.parts.iter().map(Bytes::len).sum::<usize>() > IN_MEMORY_BYTES_MAX {
            let folder = core.options.data_dir.clone();
            large = core.body_pool.run(move || large.spill(&folder).map(|()| large)).await??;
        }
        large.parts.push(read_part(&mut body, reservation, bytes_max).await?);
    }
    let length = reservation.bytes();
    core.body_pool.run(move || large.join(length, shape)).await?
}

struct LargeBody {
    /// The parts received since the last spill.
    parts: Vec<Bytes>,
    file: Option<File>,
}

impl LargeBody {
    fn spill(&mut self, folder: &Path) -> Result<(), Problem> {
        let file = self.file.take().map_or_else(|| tempfile::tempfile_in(folder), Ok);
        let result = file.and_then(|mut file| {
            self.parts.drain(..).try_for_each(|part| file.write_all(&part)).map(|()| file)
        });
        self.file = Some(result.map_err(|error| disk_problem(&error))?);
        Ok(())
    }

    fn join(self, length: usize, shape: Option<ShapeCheck>) -> Result<Bytes, Problem> {
        if let Some(mut shape) = shape {
            self.for_each_part(&mut |part| shape.scan(part))?;
        }
        let mut joined = Vec::with_capacity(length);
        self.for_each_part(&mut |part| {
            joined.extend_from_slice(part);
            Ok(())
        })?;
        Ok(joined.into())
    }

    fn for_each_part(&self, visit: &mut dyn FnMut(&[u8]) -> Result<(), Problem>) -> Result<(), Problem> {
        if let Some(mut file) = self.file.as_ref() {
            let mut part = vec![0; SMALL_BYTES];
            file.rewind().map_err(|error| disk_problem(&error))?;
            while let length @ 1.. = file.read(&mut part).map_err(|error| disk_problem(&error))? {
                visit(&part[..length])?;
            }
        }
        self.parts.iter().try_for_each(|part| visit(part))
    }
}

fn disk_problem(error: &io::Error) -> Problem {
    let detail = format!("the body can't be buffered on disk: {error}");
    Problem::new(StatusCode::INSUFFICIENT_STORAGE, "no_room_on_disk", detail)
}

/// Strips a UTF-8 byte order mark.
pub fn strip_bom(mut text: Bytes) -> Bytes {
    if text.starts_with(BYTE_ORDER_MARK) {
        text.advance(BYTE_ORDER_MARK.len());
    }
    text
}

/// Reads until the body ends or more than [`PART_BYTES`] have arrived.
async fn read_part(
    body: &mut BodyReader,
    reservation: &mut BufferReservation,
    bytes_max: usize,
) -> Result<Bytes, Problem> {
    // Most bodies come in one chunk, which need not be copied.
    let mut first = Bytes::new();
    let mut joined = BytesMut::new();
    while first.len().max(joined.len()) <= PART_BYTES
        && let Some(bytes) = body.next_chunk().await?
    {
        let length = reservation.bytes() + bytes.len();
        if length > bytes_max {
            return Err(too_large(bytes_max));
        }
        reservation.try_resize(length).map_err(CallError::from)?;
        if first.is_empty() {
            first = bytes;
            continue;
        }
        if joined.is_empty() {
            joined.extend_from_slice(&first);
        }
        joined.extend_from_slice(&bytes);
    }
    Ok(if joined.is_empty() { first } else { joined.freeze() })
}

fn too_large(bytes_max: usize) -> Problem {
    let detail = format!("the body is larger than {bytes_max} bytes; send it in parts or as a stream");
    Problem::too_large("body_too_large", detail)
}

/// Runs `parse` on a body: inline if it is small, otherwise off the HTTP worker threads.
pub async fn parse_body<T: Send + 'static>(
    core: &Core,
    body: Bytes,
    parse: impl FnOnce(&Bytes) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    if body.len() <= SMALL_BYTES { parse(&body) } else { core.body_pool.run(move || parse(&body)).await? }
}

/// A handler's JSON body, not yet read.
pub struct Body<T> {
    request: HttpRequest,
    payload: web::Payload,
    schema: PhantomData<T>,
}

impl<T> Body<T> {
    pub(crate) fn new(request: HttpRequest, payload: web::Payload) -> Self {
        Body { request, payload, schema: PhantomData }
    }

    /// The unparsed body, for a handler with a parser of its own.
    pub async fn bytes(self, core: &Core) -> Result<Bytes, Problem> {
        read_body(&self.request, core, self.payload, core.options.body_bytes_max).await
    }
}

impl<T: DeserializeOwned + Send + 'static> Body<T> {
    /// The whole body as a JSON object of the given shape.
    ///
    /// # Errors
    /// 400 `bad_json` for malformed JSON, 400 `bad_request` for the wrong shape, and the errors of [`read_body`].
    pub async fn read(self, core: &Core) -> Result<T, Problem> {
        let body = read_body(&self.request, core, self.payload, core.options.body_bytes_max).await?;
        parse_body(core, body, |body| parse_object(body)).await
    }

    /// Reads a body that carries a playbook. `parse` returns the parsed body and the playbook's size in bytes.
    ///
    /// # Errors
    /// 413 `body_too_large` beyond `playbook_bytes_max`, and the errors of [`read_body`] and `parse`.
    pub async fn read_playbook(
        self,
        core: &Core,
        parse: impl FnOnce(&Bytes) -> Result<(T, usize), Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        let bytes_max = core.options.playbook_bytes_max;
        let body =
            read_body(&self.request, core, self.payload, playbook_body_bytes_max(&core.options)).await?;
        let (parsed, bytes) = parse_body(core, body, parse).await?;
        if bytes <= bytes_max {
            Ok(parsed)
        } else {
            let detail =
                format!("the playbook has {bytes} bytes; this node accepts {bytes_max} (playbook_bytes_max)");
            Err(Problem::too_large("body_too_large", detail))
        }
    }

    /// Reads a request that includes a playbook's files.
    ///
    /// # Errors
    /// 400 `bad_request` without a file, and those of [`Self::read_playbook`].
    pub async fn read_with_files(self, core: &Core) -> Result<T, Problem>
    where
        T: HasPlaybookFiles,
    {
        let parse = |body: &Bytes| {
            let parsed: T = parse_object(body)?;
            let bytes = parsed.files().iter().map(|file| file.text.len()).sum();
            Ok((parsed, bytes))
        };
        let parsed = self.read_playbook(core, parse).await?;
        if parsed.files().is_empty() {
            Err(Problem::bad_request("bad_request", "files is empty; a playbook has at least one"))
        } else {
            Ok(parsed)
        }
    }
}

/// Bytes as a JSON object of the given shape.
pub fn parse_object<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Problem> {
    Ok(strict::object(body, "")?)
}

/// Bytes as a JSON list of objects of the given shape; `None` when there are more than `items_max`.
pub fn parse_list<T: DeserializeOwned>(body: &[u8], items_max: usize) -> Result<Option<Vec<T>>, Problem> {
    let Some(items) = strict::items(body, items_max)? else { return Ok(None) };
    let items = items.into_iter().enumerate();
    let parsed = items.map(|(index, item)| strict::object(item.get().as_bytes(), &format!("[{index}]")));
    Ok(Some(parsed.collect::<Result<_, JsonError>>()?))
}

impl From<JsonError> for Problem {
    fn from(error: JsonError) -> Self {
        Problem::bad_request(json_code(&error), error.detail)
    }
}

/// The error code for malformed JSON, or for JSON of the wrong shape.
pub fn json_code(error: &JsonError) -> &'static str {
    if error.is_malformed { "bad_json" } else { "bad_request" }
}

/// The customer named in `/v1/customers/{id}/...`.
///
/// It is read from the raw path, so that an id may contain any character, including a slash as `%2F`.
pub fn customer_id(request: &HttpRequest, pattern: &str) -> Result<CustomerId, Problem> {
    segment(request, pattern, "id").and_then(|id| CustomerId::new(&id)).ok_or_else(|| {
        Problem::bad_request(
            "bad_customer_id",
            "the customer's id must be 1 to 128 bytes of UTF-8 without control characters",
        )
    })
}

/// The decoded segment of the path that `pattern` calls `{name}`.
pub(crate) fn segment(request: &HttpRequest, pattern: &str, name: &str) -> Option<String> {
    let is_named = |part: &str| part.strip_prefix('{').and_then(|part| part.strip_suffix('}')) == Some(name);
    let (_, text) =
        pattern.split('/').zip(request.uri().path().split('/')).find(|(part, _)| is_named(part))?;
    percent_decoded(text)
}

/// Decodes percent escapes. Returns `None` for a malformed escape or invalid UTF-8.
pub fn percent_decoded(text: &str) -> Option<String> {
    // The library passes a malformed escape through unchanged.
    let is_escape =
        |rest: &str| rest.as_bytes().get(..2).is_some_and(|pair| pair.iter().all(u8::is_ascii_hexdigit));
    let decoded = percent_decode_str(text).decode_utf8().ok()?;
    text.split('%').skip(1).all(is_escape).then(|| decoded.into_owned())
}

/// The `Idempotency-Key` header, with or without quotes. It substitutes for an id that the body omits, and is validated like one.
pub fn idempotency_key(request: &HttpRequest) -> Option<String> {
    let key = String::from_utf8_lossy(request.headers().get("idempotency-key")?.as_bytes());
    Some(key.trim().trim_matches('"').to_owned()).filter(|key| !key.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slow_clients::BufferBudget;
    use actix_web::test::TestRequest;
    use actix_web::{FromRequest, dev};
    use futures_util::stream;
    use std::sync::Arc;

    async fn receive_chunks(chunks: &[&'static str], bytes_max: usize) -> Option<Bytes> {
        let chunks: Vec<_> = chunks.iter().map(|chunk| Ok(Bytes::from_static(chunk.as_bytes()))).collect();
        let mut payload: dev::Payload = dev::Payload::Stream { payload: Box::pin(stream::iter(chunks)) };
        let request = TestRequest::default().to_http_request();
        let payload = web::Payload::from_request(&request, &mut payload).await.unwrap();
        let options = NodeOptions::default();
        let mut reservation = BufferReservation::empty(&Arc::new(BufferBudget::new(&options)));
        let body = read_part(&mut BodyReader::with_deadline(payload, &options), &mut reservation, bytes_max)
            .await
            .ok()?;
        assert_eq!(reservation.bytes(), body.len());
        Some(body)
    }

    #[actix_web::test]
    async fn a_body_is_the_same_in_one_chunk_and_in_several() {
        let check = async |chunks: &[&'static str], expected: Option<&str>| {
            assert_eq!(receive_chunks(chunks, 5).await.as_deref(), expected.map(str::as_bytes), "{chunks:?}");
        };
        check(&[], Some("")).await;
        check(&["12345"], Some("12345")).await;
        check(&["123456"], None).await;
        check(&["", "12", "", "34", "5"], Some("12345")).await;
        check(&["12", "345", "6"], None).await;
        check(&["12345", "", "6"], None).await;
    }

    #[test]
    fn a_customer_is_read_from_the_path_as_it_was_sent() {
        let check = |segment: &str, expected: Option<&str>| {
            let request = TestRequest::with_uri(&format!("/v1/customers/{segment}/tags")).to_http_request();
            let parsed = customer_id(&request, "/v1/customers/{id}/tags");
            assert_eq!(parsed.as_ref().ok().map(CustomerId::as_str), expected, "{segment}");
        };
        check("c-1", Some("c-1"));
        check("%2B49%20170%2F1", Some("+49 170/1"));
        check("+49", Some("+49"));
        check("%C3%BC", Some("ü"));
        check("%252F", Some("%2F"));
        check(&"a".repeat(128), Some(&"a".repeat(128)));
        for invalid in ["", "%FF", "%0A", "%4", "%zz", &"a".repeat(129)] {
            check(invalid, None);
        }
    }

    #[test]
    fn an_invalid_json_body_is_distinguished_from_a_wrong_shape() {
        let check = |body: &str, expected: &str| {
            let error = parse_object::<node_api::decision::DecisionQuestion>(body.as_bytes()).unwrap_err();
            assert!(error.to_string().starts_with(expected), "{body}: {error}");
        };
        check("", "bad_json");
        check("{\"channel\": \"app\"", "bad_json");
        check("{\"channel\": \"app\", \"limit\": NaN}", "bad_json");
        check("{\"channel\": 1}", "bad_request");
        check("{}", "bad_request");
        check("{\"channel\": \"app\", \"context\": 3}", "bad_request");
        check("{\"channel\": \"app\", \"direction\": \"up\"}", "bad_request");
    }
}
