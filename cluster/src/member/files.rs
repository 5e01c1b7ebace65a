//! A member's disk as files: `raft.log`, `member.msgpack`, and `member.lock`, which keeps a second process out.

use crate::error::ClusterError;
use crate::raft::{Disk, DiskError};
use std::fs::{self, File};
use std::io::{ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

const LOG: &str = "raft.log";
const IDENTITY: &str = "member.msgpack";
const LOCK: &str = "member.lock";

pub(super) struct Files {
    dir: PathBuf,
    /// Opened for appending on the first write.
    log: Option<File>,
    lock: File,
}

impl Files {
    /// Creates the directory if needed, and locks it.
    pub fn open(dir: &Path) -> Result<Files, ClusterError> {
        let to_error =
            |error: &std::io::Error| ClusterError::Io { path: dir.to_owned(), detail: error.to_string() };
        fs::create_dir_all(dir).map_err(|error| to_error(&error))?;
        let lock = File::options().read(true).write(true).create(true).truncate(false).open(dir.join(LOCK));
        let lock = lock.map_err(|error| to_error(&error))?;
        lock.try_lock().map_err(|_| ClusterError::InUse { path: dir.to_owned() })?;
        Ok(Files { dir: dir.to_owned(), log: None, lock })
    }

    /// Removes the identity last, so that an interrupted call is repeated.
    pub fn discard(mut self) -> Result<(), DiskError> {
        self.replace_log(&[])?;
        fs::remove_file(self.dir.join(IDENTITY)).map_err(|error| io_error(IDENTITY, &error))
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, DiskError> {
        let mut bytes = Vec::new();
        match File::open(self.dir.join(name)).and_then(|mut file| file.read_to_end(&mut bytes)) {
            Ok(_) => Ok(Some(bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io_error(name, &error)),
        }
    }

    /// Replaces a file atomically and durably, by renaming a synced temporary file.
    fn replace(&self, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let temp_path = self.dir.join(format!("{name}.new"));
        let write_and_rename = || -> std::io::Result<()> {
            let mut file = File::create(&temp_path)?;
            file.write_all(bytes)?;
            file.sync_all()?;
            fs::rename(&temp_path, self.dir.join(name))?;
            File::open(&self.dir)?.sync_all()
        };
        write_and_rename().map_err(|error| io_error(name, &error))
    }
}

impl Drop for Files {
    /// Closing the file is not enough while another thread spawns a process, which briefly shares the lock.
    fn drop(&mut self) {
        let _ = self.lock.unlock();
    }
}

impl Disk for Files {
    fn read_log(&mut self) -> Result<Vec<u8>, DiskError> {
        Ok(self.read(LOG)?.unwrap_or_default())
    }

    fn append_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        if self.log.is_none() {
            if self.read(LOG)?.is_none() {
                // The directory entry must be durable before the contents can be.
                self.replace(LOG, &[])?;
            }
            let log = File::options().append(true).open(self.dir.join(LOG));
            self.log = Some(log.map_err(|error| io_error(LOG, &error))?);
        }
        let log = self.log.as_mut().expect("the log was opened above");
        log.write_all(bytes).and_then(|()| log.sync_data()).map_err(|error| io_error(LOG, &error))
    }

    fn replace_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.log = None;
        self.replace(LOG, bytes)
    }

    fn read_identity(&mut self) -> Result<Option<Vec<u8>>, DiskError> {
        self.read(IDENTITY)
    }

    fn replace_identity(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.replace(IDENTITY, bytes)
    }
}

fn io_error(name: &str, error: &std::io::Error) -> DiskError {
    DiskError::Io(format!("{name}: {error}"))
}
