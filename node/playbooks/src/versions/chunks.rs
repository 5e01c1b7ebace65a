//! Large values as compressed, content-addressed chunks in key-value records.
//!
//! Chunk boundaries depend on the content (a gear hash, as in FastCDC), so two versions of a value share all chunks but those around
//! their differences. Like the playbooks that they make up, chunks are never deleted.

use crate::{PlaybookError, run_blocking};
use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use futures_util::future::try_join_all;
use node_runtime::store::kv::{Document, Format, Revision, unreadable};
use std::io::{self, Read};
use storage::Store;

/// A chunk's key is this prefix followed by its hash.
const KEY_PREFIX: &str = "playbook-chunk/";
const CHUNK_BYTES_MIN: usize = 8 << 10;
const CHUNK_BYTES_MAX: usize = 256 << 10;
/// A chunk ends where the rolling hash has this many leading zeros: 32 KiB after the minimum, on average.
const BOUNDARY_BITS: u32 = 15;
/// Maximum concurrent store calls.
const CONCURRENCY: usize = 16;

/// Stores the chunks that are new, and returns the hashes of all.
pub(crate) async fn write(store: &dyn Store, value: Bytes) -> Result<Vec<String>, PlaybookError> {
    let chunks = run_blocking(move || split(value)).await?;
    for batch in chunks.chunks(CONCURRENCY) {
        let writes =
            Vec::from_iter(batch.iter().map(|(hash, chunk)| write_chunk(store, hash, chunk.clone())));
        try_join_all(writes).await?;
    }
    Ok(chunks.into_iter().map(|(hash, _)| hash).collect())
}

/// Reassembles a value from the hashes returned by [`write()`].
pub(crate) async fn read(store: &dyn Store, hashes: &[String]) -> Result<Vec<u8>, PlaybookError> {
    let mut value = Vec::new();
    for batch in hashes.chunks(CONCURRENCY) {
        let reads = Vec::from_iter(batch.iter().map(|hash| read_chunk(store, hash)));
        value.extend(try_join_all(reads).await?.concat());
    }
    Ok(value)
}

/// Decodes base64 and gzip.
pub(crate) fn unpack(text: &str) -> io::Result<Vec<u8>> {
    let packed = BASE64_STANDARD.decode(text).map_err(io::Error::other)?;
    let mut bytes = Vec::new();
    GzDecoder::new(packed.as_slice()).read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub(crate) fn pack(bytes: &[u8]) -> String {
    let mut packed = Vec::new();
    GzEncoder::new(bytes, Compression::default())
        .read_to_end(&mut packed)
        .expect("reading from memory cannot fail");
    BASE64_STANDARD.encode(packed)
}

async fn write_chunk(store: &dyn Store, hash: &str, chunk: Bytes) -> Result<(), PlaybookError> {
    let key = format!("{KEY_PREFIX}{hash}");
    if Document::with_format(store, &key, Format::TEXT).peek().await?.is_none() {
        let packed = run_blocking(move || pack(&chunk)).await?;
        // A conflict is harmless: the other writer stored the same content.
        Document::with_format(store, &key, Format::TEXT).replace(&mut Revision::default(), &packed).await?;
    }
    Ok(())
}

async fn read_chunk(store: &dyn Store, hash: &str) -> Result<Vec<u8>, PlaybookError> {
    let key = format!("{KEY_PREFIX}{hash}");
    let packed = Document::with_format(store, &key, Format::TEXT).peek().await?;
    let packed =
        packed.ok_or_else(|| unreadable(&key, "it is missing; upload the playbook's files again"))?;
    Ok(run_blocking(move || unpack(&packed)).await?.map_err(|error| unreadable(&key, &error.to_string()))?)
}

/// The chunks of a value, each with its hash.
fn split(mut value: Bytes) -> Vec<(String, Bytes)> {
    let mut chunks = Vec::new();
    while !value.is_empty() {
        let max_len = value.len().min(CHUNK_BYTES_MAX);
        let mut rolling_hash = 0_u64;
        let boundary = value[..max_len].iter().skip(CHUNK_BYTES_MIN).position(|byte| {
            let mixed = (u64::from(*byte) + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
            rolling_hash = (rolling_hash << 1).wrapping_add(mixed.wrapping_mul(mixed >> 29));
            rolling_hash.leading_zeros() >= BOUNDARY_BITS
        });
        let chunk = value.split_to(boundary.map_or(max_len, |offset| CHUNK_BYTES_MIN + offset));
        chunks.push((BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, &chunk)), chunk));
    }
    chunks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[actix_web::test]
    async fn an_insertion_stores_only_the_chunks_around_it() {
        let store = storage::Memory::default();
        let before =
            Vec::from_iter((0..40_000).map(|n| format!("- {{id: offer-{n}, price: {}}}", n % 97))).join("\n");
        let after = before.replace("offer-300,", "offer-300, title: Renamed,");
        let old = write(&store, before.clone().into()).await.unwrap();
        let new = write(&store, after.clone().into()).await.unwrap();
        let added = new.iter().filter(|hash| !old.contains(hash)).count();
        assert!(old.len() > 15 && added <= 2, "{added} of {}", old.len());
        assert!(read(&store, &old).await.unwrap() == before.as_bytes());
        assert!(read(&store, &new).await.unwrap() == after.as_bytes());
        assert!(read(&store, &["lost".to_owned()]).await.is_err());
    }
}
