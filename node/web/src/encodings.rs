//! Compressed bodies: what comes as gzip is inflated before anybody reads it, and answers leave as gzip where the caller asks.
//!
//! A body is inflated piece by piece and counts in its inflated size, so that a small one can't fill the node. Leaves out which
//! bodies are too large ([`super::limits`], `node_ingest::lines`).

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

/// Compressed bytes inflated at once: they become 128 KiB at most, a thousand times as much.
const INFLATED_AT_ONCE: usize = 128;
/// Inflated bytes after which a piece is passed on. The allocator retains several times the size of large pieces.
const PIECE_BYTES: usize = 64 << 10;
/// How many times its compressed size a large body may have. Repetitive data reaches about 100, a decompression bomb 1,000.
pub const RATIO_MAX: u64 = 200;
/// Up to this size a body may have any ratio.
const ANY_RATIO_BYTES_MAX: u64 = 16 << 20;
/// Answers up to this size leave as they are: compressed they would fill the same packet.
const PLAIN_BYTES_MAX: u64 = 1 << 10;

/// Has everybody read the body as it was before it was compressed.
///
/// # Errors
/// 415 for another encoding than gzip. The answer says which is read.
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

struct Inflation {
    compressed: Payload,
    /// What has come and is not inflated yet.
    rest: Bytes,
    decoder: MultiGzDecoder<Vec<u8>>,
    has_ended: bool,
    read_bytes: u64,
    inflated_bytes: u64,
}

fn inflated(compressed: Payload) -> impl Stream<Item = Result<Bytes, PayloadError>> {
    let decoder = MultiGzDecoder::new(Vec::new());
    let begun = Inflation {
        compressed,
        rest: Bytes::new(),
        decoder,
        has_ended: false,
        read_bytes: 0,
        inflated_bytes: 0,
    };
    stream::try_unfold(begun, |mut inflation| async move {
        let piece = inflation.next_piece().await?;
        Ok(piece.map(|piece| (piece, inflation)))
    })
}

impl Inflation {
    async fn next_piece(&mut self) -> Result<Option<Bytes>, PayloadError> {
        while !self.has_ended {
            if self.rest.is_empty() {
                match self.compressed.next().await {
                    Some(bytes) => self.rest = bytes?,
                    None => {
                        self.has_ended = true;
                        self.decoder.try_finish().map_err(|_| no_gzip())?;
                    }
                }
            } else {
                while !self.rest.is_empty() && self.decoder.get_ref().len() < PIECE_BYTES {
                    let piece = self.rest.split_to(self.rest.len().min(INFLATED_AT_ONCE));
                    self.read_bytes += piece.len() as u64;
                    self.decoder.write_all(&piece).map_err(|_| no_gzip())?;
                }
                // Others have their turn: much may come of little.
                rt::task::yield_now().await;
            }
            let piece = std::mem::take(self.decoder.get_mut());
            self.inflated_bytes += piece.len() as u64;
            if self.inflated_bytes > ANY_RATIO_BYTES_MAX.max(self.read_bytes * RATIO_MAX) {
                return Err(PayloadError::Overflow);
            }
            if !piece.is_empty() {
                return Ok(Some(piece.into()));
            }
        }
        Ok(None)
    }
}

/// [`is_no_gzip`] distinguishes this error from a broken connection.
fn no_gzip() -> PayloadError {
    PayloadError::Io(io::ErrorKind::InvalidData.into())
}

/// Whether a body ended because it was no gzip, though its sender says so.
pub fn is_no_gzip(error: &PayloadError) -> bool {
    matches!(error, PayloadError::Io(error) if error.kind() == io::ErrorKind::InvalidData)
}

/// Compresses an answer for a caller who asks for it.
pub fn compress_answer(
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
        match wants_gzip {
            true => Encoder::response(ContentEncoding::Gzip, head, body).boxed(),
            false => body,
        }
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

    async fn read(compressed: Vec<u8>, cut_at: usize) -> Result<Vec<Bytes>, bool> {
        let (first, second) = compressed.split_at(cut_at.min(compressed.len()));
        let pieces = [first, second].map(|piece| Ok(Bytes::copy_from_slice(piece)));
        let payload: Payload = Payload::Stream { payload: Box::pin(stream::iter(pieces)) };
        let pieces: Vec<_> = inflated(payload).collect().await;
        pieces.into_iter().map(|piece| piece.map_err(|error| is_no_gzip(&error))).collect()
    }

    #[actix_web::test]
    async fn a_body_is_the_same_however_it_was_compressed_and_cut() {
        let text = "{\"channel\": \"app\"}".repeat(1_000);
        let twice = [gzip(&text.as_bytes()[..500]), gzip(&text.as_bytes()[500..])].concat();
        for compressed in [gzip(text.as_bytes()), twice] {
            for cut_at in [0, 1, 15, usize::MAX] {
                assert_eq!(
                    read(compressed.clone(), cut_at).await.unwrap().concat(),
                    text.as_bytes(),
                    "{cut_at}"
                );
            }
        }
        assert_eq!(read(gzip(b""), 3).await, Ok(Vec::new()));
    }

    #[actix_web::test]
    async fn invalid_or_truncated_gzip_is_reported() {
        assert_eq!(read(b"{}".to_vec(), 1).await, Err(true));
        let whole = gzip(b"{\"channel\": \"app\"}");
        assert_eq!(read(whole[..whole.len() - 4].to_vec(), 9).await, Err(true));
    }

    #[actix_web::test]
    async fn a_body_that_grows_without_end_comes_in_pieces() {
        let pieces = read(gzip(&vec![b' '; 8 << 20]), 0).await.unwrap();
        assert!(pieces.iter().all(|piece| piece.len() <= 2 << 20), "a reader can stop early");
        assert_eq!(pieces.iter().map(Bytes::len).sum::<usize>(), 8 << 20);
    }
}
