//! The files of a playbook's directory, read as a node reads them.

use crate::error::Failure;
use crate::output::print_status;
use node_playbooks::files::directory::{Directory, read_directory};
use std::path::Path;

/// Pairs of relative file name and content, sorted by name.
pub type Files = node_playbooks::PlaybookFiles;

/// Reads the playbook files under `dir`, and lists the ignored files on stderr.
pub fn read(dir: &Path) -> Result<Files, Failure> {
    read_all(dir).map(|directory| directory.files)
}

/// Like [`read`], but also returns the names of the ignored files.
pub fn read_all(dir: &Path) -> Result<Directory, Failure> {
    if !dir.is_dir() {
        return Err(Failure::Usage(format!("{}: not a directory", dir.display())));
    }
    let directory = read_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?;
    directory.ignored_note().iter().for_each(|note| print_status(note));
    Ok(directory)
}
