//! Third-party tools that tests download into `target/`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Copies `tests/NAME` to `target/NAME`, installs its `package.json` there, and returns that directory.
pub fn npm_install(name: &str) -> PathBuf {
    install(name, "npm", &["install", "--no-audit", "--no-fund"])
}

/// Like [`npm_install`], for a `requirements.txt`. The scripts in that directory can import its packages.
pub fn pip_install(name: &str) -> PathBuf {
    install(name, "pip3", &["install", "--upgrade", "--target", ".", "--requirement", "requirements.txt"])
}

/// Writes `node.pem` and `node.key` for 127.0.0.1 into a directory, and returns the file of their authority.
pub fn certificates(dir: &Path) -> String {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/make-certificates");
    let output = Command::new(script).arg(dir).arg("node=127.0.0.1").output().expect("the script runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    dir.join("authority.pem").to_str().unwrap().to_owned()
}

/// Tests in other processes may use the directory meanwhile, so this holds a file lock and rewrites nothing that is current.
fn install(name: &str, program: &str, arguments: &[&str]) -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let work = tests.join("../target").join(name);
    fs::create_dir_all(&work).unwrap();
    let lock = File::create(work.join("lock")).unwrap();
    lock.lock().unwrap();
    let installed = work.join("installed");
    for source in fs::read_dir(tests.join(name)).unwrap().map(Result::unwrap) {
        let content = fs::read(source.path()).unwrap();
        let copy = work.join(source.file_name());
        if fs::read(&copy).ok().as_ref() != Some(&content) {
            let _ = fs::remove_file(&installed);
            fs::write(copy, content).unwrap();
        }
    }
    if !installed.exists() {
        let run = Command::new(program).args(arguments).current_dir(&work).output().expect(program);
        assert!(
            run.status.success(),
            "{program} install in {name}: {}",
            String::from_utf8_lossy(&run.stderr)
        );
        fs::write(installed, "").unwrap();
    }
    work
}
