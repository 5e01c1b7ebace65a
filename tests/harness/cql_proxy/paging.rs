//! Inserts an empty page at the start of each paged result.

use super::HEADER_BYTES;
use parking_lot::Mutex;
use std::collections::HashSet;

/// The flags of a request with a page size, and with a paging state.
const HAS_PAGE_SIZE: u8 = 0x04;
const HAS_PAGING_STATE: u8 = 0x08;
/// The paging state of an inserted page, with its length.
const INSERTED_STATE: &[u8] = b"\0\0\0\x08inserted";

/// The streams of a connection whose next response is replaced by an empty page.
pub type Streams = Mutex<HashSet<[u8; 2]>>;

/// Marks a request for a first page, and turns the request that follows the inserted page into one for the server's first.
pub fn track_paging(frame: &mut Vec<u8>, streams: &Streams) {
    // After the statement's id, with its length, and the consistency level.
    let flags_at = HEADER_BYTES + 2 + usize::from(frame[HEADER_BYTES + 1]) + 2;
    if let Some(at) = frame.windows(INSERTED_STATE.len()).position(|bytes| bytes == INSERTED_STATE) {
        frame.drain(at..at + INSERTED_STATE.len());
        frame[flags_at] &= !HAS_PAGING_STATE;
        set_length(frame);
    } else if frame[flags_at] & (HAS_PAGE_SIZE | HAS_PAGING_STATE) == HAS_PAGE_SIZE {
        streams.lock().insert([frame[2], frame[3]]);
    }
}

pub fn empty_page(stream: [u8; 2]) -> Vec<u8> {
    let result_head = [0x84, 0, stream[0], stream[1], 0x08, 0, 0, 0, 0];
    // The kind "rows", the flag "has more pages", and no columns.
    let metadata = [0, 0, 0, 2, 0, 0, 0, 2, 0, 0, 0, 0];
    let row_count = [0; 4];
    let mut frame = [&result_head[..], &metadata[..], INSERTED_STATE, &row_count[..]].concat();
    set_length(&mut frame);
    frame
}

fn set_length(frame: &mut [u8]) {
    let length = (frame.len() - HEADER_BYTES) as u32;
    frame[5..HEADER_BYTES].copy_from_slice(&length.to_be_bytes());
}
