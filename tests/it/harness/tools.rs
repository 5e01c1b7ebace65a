//! Third-party tools that tests download into `target/`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Copies `tests/NAME` to `target/NAME`, installs its `package.json` there, and returns that directory.
///
/// Tests in other processes may use it meanwhile, so this holds a file lock and rewrites nothing that is current.
pub fn npm_install(name: &str) -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let work = tests.join("../target").join(name);
    fs::create_dir_all(&work).unwrap();
    let lock = File::create(work.join("lock")).unwrap();
    lock.lock().unwrap();
    let installed = work.join("installed");
    for source in fs::read_dir(tests.join(name)).unwrap().map(Result::unwrap) {
        let (content, copy) = (fs::read(source.path()).unwrap(), work.join(source.file_name()));
        if fs::read(&copy).ok().as_ref() != Some(&content) {
            let _ = fs::remove_file(&installed);
            fs::write(copy, content).unwrap();
        }
    }
    if !installed.exists() {
        let npm =
            Command::new("npm").args(["install", "--no-audit", "--no-fund"]).current_dir(&work).output();
        let npm = npm.expect("npm runs");
        assert!(npm.status.success(), "npm install in {name}: {}", String::from_utf8_lossy(&npm.stderr));
        fs::write(installed, "").unwrap();
    }
    work
}
