//! Reads a playbook from a directory of YAML and JSON files, with the tables that they name.
//!
//! Every file but an import's mapping is read or reported as ignored.

use crate::files::product_tables;
use crate::{PlaybookFiles, run_blocking};
use compiler::compile;
use compiler::table::is_table_file;
use compiler::text::{DiagnosticSink, Node, read_all};
use node_runtime::error::NodeError;
use playbook::Name;
use playbook::base::typed_text::decode;
use std::fmt::Display;
use std::fs;
use std::path::Path;

/// Large enough for a file per team, and small enough to catch a wrong directory.
const FILES_MAX: usize = 1000;

/// Deeper nesting is assumed to be a symlink loop.
const DEPTH_MAX: usize = 16;

/// The contents of a playbook directory. Paths are relative and sorted.
#[derive(Debug, Default)]
pub struct Directory {
    pub files: PlaybookFiles,
    /// The files for `playbook test`, which are no part of the playbook.
    pub scenarios: PlaybookFiles,
    /// All other files, and hidden directories.
    pub ignored: Vec<String>,
}

impl Directory {
    /// A message that lists the ignored files, if any.
    pub fn ignored_note(&self) -> Option<String> {
        let reason = "a playbook's files end in .yaml, .yml or .json and are not hidden";
        (!self.ignored.is_empty()).then(|| format!("not read: {} ({reason})", self.ignored.join(", ")))
    }
}

/// Reads a directory and its sub-directories.
///
/// # Errors
/// [`NodeError::Options`] naming the directory or file that can't be read.
pub fn read_directory(dir: &Path) -> Result<Directory, NodeError> {
    let directory = list_directory(dir)?;
    if directory.files.is_empty() {
        let suffix = directory.ignored_note().map(|note| format!("; {note}")).unwrap_or_default();
        return Err(read_error(dir, &format!("no .yaml, .yml or .json file in it{suffix}")));
    }
    Ok(directory)
}

/// Like [`read_directory`], but accepts a directory without playbook files.
pub fn list_directory(dir: &Path) -> Result<Directory, NodeError> {
    let mut directory = Directory::default();
    collect_files(dir, Path::new(""), &mut directory)?;

    // Any other table may hold customers, and must not be uploaded.
    for name in product_tables::file_names(&directory.files) {
        if let Some(index) = directory.ignored.iter().position(|other| *other == name && is_table_file(other))
        {
            let text = read_text(&dir.join(name))?;
            directory.files.push((directory.ignored.swap_remove(index), text));
        }
    }

    directory.files.sort();
    directory.scenarios.sort();
    directory.ignored.sort();
    Ok(directory)
}

/// Whether a relative path names a playbook file: a YAML or JSON file with no hidden path component.
pub fn is_playbook_file(path: &str) -> bool {
    let has_extension =
        [".yaml", ".yml", ".json"].iter().any(|extension| path.to_lowercase().ends_with(extension));
    has_extension && is_visible_path(path)
}

/// Whether a path is relative, and has no hidden component. It then stays within its directory.
pub fn is_visible_path(path: &str) -> bool {
    path.split('/').all(|name| !name.is_empty() && !is_hidden(name))
}

/// The id of the directory's playbook; `None` when its files can't be read as one.
pub async fn read_playbook_id(dir: &Path) -> Result<Option<Name>, NodeError> {
    let dir = dir.to_owned();
    let read = move || read_directory(&dir).map(|directory| compile::id_of(&directory.files));
    run_blocking(read).await.map_err(|error| NodeError::Unreadable(error.to_string()))?
}

fn collect_files(root: &Path, subdir: &Path, directory: &mut Directory) -> Result<(), NodeError> {
    let dir = root.join(subdir);
    if subdir.components().count() > DEPTH_MAX {
        return Err(read_error(&dir, &format!("more than {DEPTH_MAX} levels of directories")));
    }
    for entry in fs::read_dir(&dir).map_err(|error| read_error(&dir, &error))? {
        let entry = entry.map_err(|error| read_error(&dir, &error))?;
        let path = entry.path();
        let name = subdir.join(entry.file_name());
        if !is_hidden(&entry.file_name().to_string_lossy()) && path.is_dir() {
            collect_files(root, &name, directory)?;
        } else if is_playbook_file(&name.to_string_lossy()) {
            let file = (name.display().to_string(), read_text(&path)?);
            if is_scenario_file(&file) {
                directory.scenarios.push(file);
            } else if !is_mapping_file(&file) {
                directory.files.push(file);
            }
        } else {
            directory.ignored.push(name.display().to_string());
        }
        if directory.files.len() + directory.scenarios.len() > FILES_MAX {
            return Err(read_error(root, &format!("more than {FILES_MAX} files")));
        }
    }
    Ok(())
}

fn read_text(path: &Path) -> Result<String, NodeError> {
    let bytes = fs::read(path).map_err(|error| read_error(path, &error))?;
    decode(&bytes).map_err(|error| read_error(path, &error))
}

/// A file that can't be parsed is classified by its name, so that a broken scenario does not keep a node from starting.
fn is_scenario_file(file: &(String, String)) -> bool {
    let (name, text) = file;
    if !text.contains("scenarios") {
        return false;
    }
    let nodes = read_all(std::slice::from_ref(file), &mut DiagnosticSink::lenient());
    nodes.first().map_or(name.contains(".test."), Node::is_scenario_file)
}

/// The mapping of an import may be kept with the playbook. These keys are no sections, so no valid playbook file is skipped.
fn is_mapping_file((name, text): &(String, String)) -> bool {
    name.ends_with(".mapping.yaml")
        && text
            .lines()
            .any(|line| ["customer:", "id:", "columns:", "when:"].iter().any(|key| line.starts_with(key)))
}

/// Office programs begin their lock files with `~$`.
fn is_hidden(name: &str) -> bool {
    name.starts_with('.') || name.starts_with("~$")
}

fn read_error(path: &Path, reason: &dyn Display) -> NodeError {
    NodeError::Options(format!("{}: {reason}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_sorted_regardless_of_disk_order() {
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
        let Directory { files, ignored, .. } = read_directory(dir.path()).unwrap();
        assert_eq!(ignored, [".old.yaml", "README.md"]);
        let expected = [("offers/a.YML", "a"), ("offers/b.json", "b"), ("tags.yaml", "t")];
        assert_eq!(files, expected.map(|(name, text)| (name.to_string(), text.to_string())));
    }

    #[test]
    fn error_names_a_directory_without_a_playbook() {
        let dir = tempfile::tempdir().unwrap();
        for missing in [dir.path().to_path_buf(), dir.path().join("nowhere")] {
            let error = read_directory(&missing).unwrap_err().to_string();
            assert!(error.contains(&missing.display().to_string()), "{error}");
        }
    }
}
