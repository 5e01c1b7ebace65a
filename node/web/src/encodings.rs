//! Decompresses gzip request bodies, and compresses responses for callers that accept gzip.
//!
//! A body is inflated in chunks and counts with its inflated size, so that a small one can't exhaust memory. For size limits, see
//! [`super::limits`] and `node_ingest::lines`.

use crate::error::Problem;
use actix_http::encoding::Encoder;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{Payload, ServiceRequest, ServiceResponse};
use actix_web::error::PayloadError;
use actix_web::http::StatusCode;
use actix_web::http::header::{
    ACCEPT_ENCODING, AcceptEncoding, CONTENT_ENCODING, CONTENT_LENGTH, ContentEncoding, Encoding,
    HeaderValue, VARY,
};
use actix_web::{HttpMessage, HttpResponse, rt};
use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use futures_util::{Stream, StreamExt, stream};
use std::io::{self, Write};

/// Compressed bytes per decoder call. They inflate to at most 128 KiB, a thousand times as much.
const INPUT_STEP_BYTES: usize = 128;
/// The inflated size at which a chunk is emitted. The allocator retains several times the size of large chunks.
const CHUNK_BYTES: usize = 64 << 10;
/// The maximum compression ratio of a large body. Repetitive data reaches about 100, a decompression bomb 1,000.
pub const RATIO_MAX: u64 = 200;
/// Up to this size a body may have any ratio.
const ANY_RATIO_BYTES_MAX: u64 = 16 << 20;
/// Responses up to this size are not compressed, since they fit into one packet anyway.
const PLAIN_BYTES_MAX: u64 = 1 << 10;

/// Replaces a compressed payload with a decompressing stream.
///
/// # Errors
/// 415, with an `Accept-Encoding` header, for any encoding other than gzip.
pub fn inflate_body(request: &mut ServiceRequest) -> Result<(), Box<HttpResponse>> {
    let Some(encoding) = request.headers().get(CONTENT_ENCODING) else { return Ok(()) };
    let encoding = String::from_utf8_lossy(encoding.as_bytes()).trim().to_ascii_lowercase();
    match &*encoding {
        "identity" | "" => {}
        "gzip" | "x-gzip" => {
            let compressed = request.take_payload();
            request.set_payload(Payload::Stream { payload: Box::pin(inflated(compressed)) });
            let headers = request.headers_mut();
            headers.remove(CONTENT_ENCODING);
            headers.remove(CONTENT_LENGTH);
        }
        _ => {
            let detail = format!(
                "content-encoding {encoding} is not supported; send the body uncompressed, or as gzip"
            );
            let problem = Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type", detail);
            let mut response = problem.response();
            response.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
            return Err(Box::new(response));
        }
    }
    Ok(())
}

struct Inflater {
    compressed: Payload,
    /// Received bytes that are not inflated yet.
    rest: Bytes,
    decoder: MultiGzDecoder<Vec<u8>>,
    has_ended: bool,
    read_bytes: u64,
    inflated_bytes: u64,
}

fn inflated(compressed: Payload) -> impl Stream<Item = Result<Bytes, PayloadError>> {
    let decoder = MultiGzDecoder::new(Vec::new());
    let initial = Inflater {
        compressed,
        rest: Bytes::new(),
        decoder,
        has_ended: false,
        read_bytes: 0,
        inflated_bytes: 0,
    };
    stream::try_unfold(initial, |mut inflater| async move {
        let chunk = inflater.next_chunk().await?;
        Ok(chunk.map(|chunk| (chunk, inflater)))
    })
}

impl Inflater {
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, PayloadError> {
        while !self.has_ended {
            if self.rest.is_empty() {
                match self.compressed.next().await {
                    Some(bytes) => self.rest = bytes?,
                    None => {
                        self.has_ended = true;
                        self.decoder.try_finish().map_err(|_| invalid_gzip())?;
                    }
                }
            } else {
                while !self.rest.is_empty() && self.decoder.get_ref().len() < CHUNK_BYTES {
                    let chunk = self.rest.split_to(self.rest.len().min(INPUT_STEP_BYTES));
                    self.read_bytes += chunk.len() as u64;
                    self.decoder.write_all(&chunk).map_err(|_| invalid_gzip())?;
                }
                // Yield to other tasks, since a small input can inflate for a long time.
                rt::task::yield_now().await;
            }
            let chunk = std::mem::take(self.decoder.get_mut());
            self.inflated_bytes += chunk.len() as u64;
            if self.inflated_bytes > ANY_RATIO_BYTES_MAX.max(self.read_bytes * RATIO_MAX) {
                return Err(PayloadError::Overflow);
            }
            if !chunk.is_empty() {
                return Ok(Some(chunk.into()));
            }
        }
        Ok(None)
    }
}

/// [`is_invalid_gzip`] distinguishes this error from a broken connection.
fn invalid_gzip() -> PayloadError {
    PayloadError::Io(io::ErrorKind::InvalidData.into())
}

/// Whether a body that was declared as gzip failed to decompress.
pub fn is_invalid_gzip(error: &PayloadError) -> bool {
    matches!(error, PayloadError::Io(error) if error.kind() == io::ErrorKind::InvalidData)
}

/// Compresses a response if the caller accepts gzip.
pub fn compress_response(
    accepted: Option<AcceptEncoding>,
    response: ServiceResponse<BoxBody>,
) -> ServiceResponse<BoxBody> {
    let wants_gzip = accepted.is_some_and(|accepted| {
        accepted.negotiate([Encoding::identity(), Encoding::gzip()].iter()) == Some(Encoding::gzip())
    });
    let is_small = match response.response().body().size() {
        BodySize::None => true,
        BodySize::Sized(bytes) => bytes <= PLAIN_BYTES_MAX,
        BodySize::Stream => false,
    };
    if is_small {
        return response;
    }
    response.map_body(|head, body| {
        head.headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
        if wants_gzip { Encoder::response(ContentEncoding::Gzip, head, body).boxed() } else { body }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text).unwrap();
        encoder.finish().unwrap()
    }

    async fn read(compressed: Vec<u8>, split_at: usize) -> Result<Vec<Bytes>, bool> {
        let (first, second) = compressed.split_at(split_at.min(compressed.len()));
        let chunks = [first, second].map(|chunk| Ok(Bytes::copy_from_slice(chunk)));
        let payload: Payload = Payload::Stream { payload: Box::pin(stream::iter(chunks)) };
        let chunks: Vec<_> = inflated(payload).collect().await;
        chunks.into_iter().map(|chunk| chunk.map_err(|error| is_invalid_gzip(&error))).collect()
    }

    #[actix_web::test]
    async fn a_body_inflates_identically_in_any_chunking() {
        let text = "{\"channel\": \"app\"}".repeat(1_000);
        let two_members = [gzip(&text.as_bytes()[..500]), gzip(&text.as_bytes()[500..])].concat();
        for compressed in [gzip(text.as_bytes()), two_members] {
            for split_at in [0, 1, 15, usize::MAX] {
                assert_eq!(
                    read(compressed.clone(), split_at).await.unwrap().concat(),
                    text.as_bytes(),
                    "{split_at}"
                );
            }
        }
        assert_eq!(read(gzip(b""), 3).await, Ok(Vec::new()));
    }

    #[actix_web::test]
    async fn invalid_or_truncated_gzip_is_reported() {
        assert_eq!(read(b"{}".to_vec(), 1).await, Err(true));
        let compressed = gzip(b"{\"channel\": \"app\"}");
        assert_eq!(read(compressed[..compressed.len() - 4].to_vec(), 9).await, Err(true));
    }

    #[actix_web::test]
    async fn a_decompression_bomb_is_inflated_in_bounded_chunks() {
        let chunks = read(gzip(&vec![b' '; 8 << 20]), 0).await.unwrap();
        assert!(chunks.iter().all(|chunk| chunk.len() <= 2 << 20), "a reader can stop early");
        assert_eq!(chunks.iter().map(Bytes::len).sum::<usize>(), 8 << 20);
    }
}
