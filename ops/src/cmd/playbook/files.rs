//! The files of a playbook's directory, read as a node reads them.

use crate::error::Failure;
use crate::output::say;
use node_playbooks::directory::{Directory, read_directory};
use std::path::Path;

/// Names, relative to the directory, and texts; sorted by name.
pub type Files = node_playbooks::PlaybookFiles;

/// Reads the playbook's files below `dir`, and names all others on stderr.
pub fn read(dir: &Path) -> Result<Files, Failure> {
    read_all(dir).map(|directory| directory.files)
}

/// The same, with the names of the others.
pub fn read_all(dir: &Path) -> Result<Directory, Failure> {
    if !dir.is_dir() {
        return Err(Failure::Usage(format!("{}: not a directory", dir.display())));
    }
    let directory = read_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?;
    directory.ignored_note().iter().for_each(|note| say(note));
    Ok(directory)
}
