//! `rapport playbook pull`: writes the active playbook's files, so that applying the directory gives the same id.

use super::files::Files;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, print, print_json};
use compiler::compile::id_of;
use compiler::table::is_table_file;
use node_api::playbook::{PlaybookFilesAnswer, PlaybooksAnswer};
use node_playbooks::files::directory::{is_playbook_file, is_visible_path, list_directory};
use serde_json::json;
use std::fs;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct PullArgs {
    /// Directory to write to; files with the same names are replaced
    dir: PathBuf,
    /// Delete the directory's other YAML and JSON files
    #[arg(long)]
    prune: bool,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(PullArgs { dir, prune, call }: &PullArgs) -> Result<(), Failure> {
    let (client, format) = super::open(call);
    let active = client.get::<PlaybooksAnswer>("/v1/playbooks")?.into_inner().active;
    let id = active.ok_or_else(|| Failure::Failed("no playbook is active; apply one first".to_owned()))?;
    let stored = client.get::<PlaybookFilesAnswer>(&format!("/v1/playbooks/{id}/files"))?.into_inner();
    let files = with_local_names(stored.files.into_iter().map(|file| (file.name, file.text)).collect());
    let names = Vec::from_iter(files.iter().map(|(name, _)| name));
    fs::create_dir_all(dir).map_err(|error| file_failure("create", dir, &error))?;
    let existing = list_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?.files;
    let others =
        Vec::from_iter(existing.into_iter().map(|(name, _)| name).filter(|name| !names.contains(&name)));
    if !prune && !others.is_empty() {
        let others = others.join(", ");
        return Err(Failure::Usage(format!(
            "not in the active playbook: {others}; move them, or delete them with --prune"
        )));
    }
    for path in others.iter().map(|name| dir.join(name)) {
        fs::remove_file(&path).map_err(|error| file_failure("delete", &path, &error))?;
    }
    for (name, text) in &files {
        let path = dir.join(name);
        let written = fs::create_dir_all(path.parent().unwrap_or(dir)).and_then(|()| fs::write(&path, text));
        written.map_err(|error| file_failure("write", &path, &error))?;
    }
    match format {
        OutputFormat::Json => print_json(&json!({"id": id, "files": names, "deleted": others})),
        OutputFormat::Text => print(&format_args!("playbook {id} is written to {}", dir.display())),
    }
    Ok(())
}

/// The API accepts any names, in any order. Numbers the files if a directory would not give the same playbook back.
fn with_local_names(files: Files) -> Files {
    let mut sorted = files.clone();
    sorted.sort();
    // A catalogue refers to its table by name.
    let is_table = |name: &str| is_table_file(name) && is_visible_path(name);
    if files.iter().all(|(name, _)| is_playbook_file(name) || is_table(name))
        && (sorted == files || id_of(&sorted) == id_of(&files))
    {
        return sorted;
    }
    let numbered = |(number, (name, text)): (usize, (String, String))| {
        if is_table(&name) {
            return (name, text);
        }
        let name = format!("{number:04}-{}", name.replace(['/', '\0'], "-"));
        (if is_playbook_file(&name) || is_table_file(&name) { name } else { name + ".yaml" }, text)
    };
    files.into_iter().enumerate().map(numbered).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pulled_files_stay_in_the_directory_and_keep_their_id() {
        let check = |names: [&str; 2], expected: [&str; 2]| {
            let texts = ["tags: [{id: a, type: int}]", "offers: [{id: a}]"].map(str::to_owned);
            let files: Files = names.map(str::to_owned).into_iter().zip(texts).collect();
            let local = with_local_names(files.clone());
            assert_eq!([&*local[0].0, &*local[1].0], expected);
            assert_eq!(id_of(&local).unwrap(), id_of(&files).unwrap());
        };
        check(["t.yaml", "offers/a.YML"], ["offers/a.YML", "t.yaml"]);
        check(["../t.yaml", "a.yaml"], ["0000-..-t.yaml", "0001-a.yaml"]);
        check(["/t.yaml", "a.yaml"], ["0000--t.yaml", "0001-a.yaml"]);
        check([".ci/t.yaml", "a.yaml"], ["0000-.ci-t.yaml", "0001-a.yaml"]);
        check(["tags", "a.yaml"], ["0000-tags.yaml", "0001-a.yaml"]);
    }
}
