//! The sample playbook.

use compiler::compile::compile;
use playbook::Dictionary;
use std::sync::Arc;

pub fn playbook() -> Arc<playbook::Playbook> {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/telco");
    let mut files: Vec<(String, String)> = std::fs::read_dir(dir)
        .expect("the sample playbook")
        .map(|entry| entry.expect("a file").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "yaml"))
        .map(|path| (path.display().to_string(), std::fs::read_to_string(&path).expect("text")))
        .collect();
    files.sort();
    match compile(&files, &Dictionary::default()) {
        Ok(compiled) => Arc::new(compiled.playbook),
        Err(diagnostics) => panic!("{}", diagnostics[0]),
    }
}
