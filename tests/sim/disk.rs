//! A disk that keeps what was synced, and of the write that a crash cut off any part.

use cluster::raft::{Disk, DiskError};
use std::sync::{Arc, Mutex};

/// What survives its process.
#[derive(Clone, Default)]
pub struct SimDisk(Arc<Mutex<Content>>);

#[derive(Default)]
struct Content {
    log: Vec<u8>,
    own: Option<Vec<u8>>,
    /// The process dies at its next write, after this many per mille of it.
    dies_after: Option<usize>,
}

impl SimDisk {
    /// Lets the process die at its next write.
    pub fn die_at_next_write(&self, after_per_mille: usize) {
        self.0.lock().unwrap().dies_after = Some(after_per_mille);
    }

    /// The next process lives.
    pub fn revive(&self) {
        self.0.lock().unwrap().dies_after = None;
    }

    fn write(&self, write: impl FnOnce(&mut Content, Option<usize>)) -> Result<(), DiskError> {
        let mut content = self.0.lock().unwrap();
        let dies_after = content.dies_after;
        write(&mut content, dies_after);
        if dies_after.is_some() { Err(DiskError::Io("the process died".to_owned())) } else { Ok(()) }
    }
}

impl Disk for SimDisk {
    fn read_log(&mut self) -> Result<Vec<u8>, DiskError> {
        Ok(self.0.lock().unwrap().log.clone())
    }

    fn append_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.write(|content, dies_after| {
            let written = bytes.len() * dies_after.unwrap_or(1_000) / 1_000;
            content.log.extend_from_slice(&bytes[..written]);
        })
    }

    fn replace_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.write(|content, dies_after| {
            if dies_after.unwrap_or(1_000) >= 500 {
                content.log = bytes.to_vec();
            }
        })
    }

    fn read_identity(&mut self) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(self.0.lock().unwrap().own.clone())
    }

    fn replace_identity(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.write(|content, dies_after| {
            if dies_after.unwrap_or(1_000) >= 500 {
                content.own = Some(bytes.to_vec());
            }
        })
    }
}
