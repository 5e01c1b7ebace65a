//! A playbook as a directory of YAML and JSON files. Every file in it is read or named.

use super::compiling::run_blocking;
use crate::PlaybookFiles;
use compiler::compile;
use node_runtime::error::NodeError;
use playbook::Name;
use playbook::base::typed_text::decode;
use std::fmt::Display;
use std::fs;
use std::path::Path;

/// Files of a playbook at most: one for each of many teams, and no wrong directory by accident.
const FILES_MAX: usize = 1000;

/// Levels of directories at most; more are a loop of links.
const DEPTH_MAX: usize = 16;

/// What a playbook's directory holds. Names are relative to it, and sorted.
#[derive(Debug, Default)]
pub struct Directory {
    pub files: PlaybookFiles,
    /// All other files, and hidden directories.
    pub ignored: Vec<String>,
}

impl Directory {
    /// A sentence that names what is not read, if there is anything.
    pub fn ignored_note(&self) -> Option<String> {
        let why = "a playbook's files end in .yaml, .yml or .json and are not hidden";
        (!self.ignored.is_empty()).then(|| format!("not read: {} ({why})", self.ignored.join(", ")))
    }
}

/// Reads a directory and its sub-directories.
///
/// # Errors
/// [`NodeError::Options`] naming the directory or file that can't be read.
pub fn read_directory(dir: &Path) -> Result<Directory, NodeError> {
    let found = list_directory(dir)?;
    if found.files.is_empty() {
        let others = found.ignored_note().map(|note| format!("; {note}")).unwrap_or_default();
        return Err(unreadable(dir, &format!("no .yaml, .yml or .json file in it{others}")));
    }
    Ok(found)
}

/// The same for a directory that may hold no playbook.
pub fn list_directory(dir: &Path) -> Result<Directory, NodeError> {
    let mut found = Directory::default();
    gather(dir, Path::new(""), &mut found)?;
    found.files.sort();
    found.ignored.sort();
    Ok(found)
}

/// Whether a path is inside a playbook's directory, and is read.
pub fn is_playbook_file(path: &str) -> bool {
    let has_ending = [".yaml", ".yml", ".json"].iter().any(|ending| path.to_lowercase().ends_with(ending));
    has_ending && path.split('/').all(|name| !name.is_empty() && !is_hidden(name))
}

/// The id of the directory's playbook; `None` when its files can't be read as one.
pub async fn id_of(dir: &Path) -> Result<Option<Name>, NodeError> {
    let dir = dir.to_owned();
    let read = move || read_directory(&dir).map(|found| compile::id_of(&found.files));
    run_blocking(read).await.map_err(|error| NodeError::Unreadable(error.to_string()))?
}

fn gather(root: &Path, below: &Path, found: &mut Directory) -> Result<(), NodeError> {
    let dir = root.join(below);
    if below.components().count() > DEPTH_MAX {
        return Err(unreadable(&dir, &format!("more than {DEPTH_MAX} levels of directories")));
    }
    for entry in fs::read_dir(&dir).map_err(|error| unreadable(&dir, &error))? {
        let entry = entry.map_err(|error| unreadable(&dir, &error))?;
        let (path, name) = (entry.path(), below.join(entry.file_name()));
        if !is_hidden(&entry.file_name().to_string_lossy()) && path.is_dir() {
            gather(root, &name, found)?;
        } else if is_playbook_file(&name.to_string_lossy()) {
            let bytes = fs::read(&path).map_err(|error| unreadable(&path, &error))?;
            let text = decode(bytes).map_err(|what| unreadable(&path, &what))?;
            found.files.push((name.display().to_string(), text));
        } else {
            found.ignored.push(name.display().to_string());
        }
        if found.files.len() > FILES_MAX {
            return Err(unreadable(root, &format!("more than {FILES_MAX} files")));
        }
    }
    Ok(())
}

/// Office programs begin their lock files with `~$`.
fn is_hidden(name: &str) -> bool {
    name.starts_with('.') || name.starts_with("~$")
}

fn unreadable(path: &Path, why: &dyn Display) -> NodeError {
    NodeError::Options(format!("{}: {why}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_gives_its_files_in_one_order_whatever_the_disk_says() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("offers")).unwrap();
        for (name, text) in [
            ("tags.yaml", "t"),
            ("offers/b.json", "b"),
            ("offers/a.YML", "a"),
            ("README.md", "x"),
            (".old.yaml", "o"),
        ] {
            fs::write(dir.path().join(name), text).unwrap();
        }
        let Directory { files, ignored } = read_directory(dir.path()).unwrap();
        assert_eq!(ignored, [".old.yaml", "README.md"]);
        let expected = [("offers/a.YML", "a"), ("offers/b.json", "b"), ("tags.yaml", "t")];
        assert_eq!(files, expected.map(|(name, text)| (name.to_string(), text.to_string())));
    }

    #[test]
    fn a_directory_without_a_playbook_is_named() {
        let dir = tempfile::tempdir().unwrap();
        for missing in [dir.path().to_path_buf(), dir.path().join("nowhere")] {
            let error = read_directory(&missing).unwrap_err().to_string();
            assert!(error.contains(&missing.display().to_string()), "{error}");
        }
    }
}
