//! What a test needs besides Rust: programs, servers, permissions and variables. docs/testing.md lists their names.

use crate::root;
use std::env;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A directory that all tests of one `./tests/run` share. The script reports its file `skipped`, and stops the server in its folder `cql`.
const RUN_DIR: &str = "RAPPORT_TEST_RUN_DIR";
const CQL_SERVER: &str = "RAPPORT_TEST_CQL";

/// Skips the calling test unless all of these prerequisites are met. It must be the test's first statement.
#[macro_export]
macro_rules! needs {
    ($($prerequisite:literal),+) => {
        if !$crate::prerequisites::check(&[$($prerequisite),+]) {
            return;
        }
    };
}

/// Returns whether the current test can run, and otherwise reports it as skipped.
///
/// # Panics
/// A prerequisite that `RAPPORT_TEST_REQUIRE` lists is missing. `all` stands for every one.
pub fn check(prerequisites: &[&str]) -> bool {
    let missing = Vec::from_iter(prerequisites.iter().copied().filter(|name| !is_met(name)));
    if !missing.is_empty() {
        for name in env::var("RAPPORT_TEST_REQUIRE").unwrap_or_default().split_whitespace() {
            let is_violated = name == "all" || missing.contains(&name);
            assert!(
                !is_violated,
                "the test needs {}, and RAPPORT_TEST_REQUIRE lists {name}",
                missing.join(", ")
            );
        }
        report_skipped(&missing);
        return false;
    }

    for server in ["cassandra", "kafka"] {
        if prerequisites.contains(&server) {
            let _lock = lock(server);
            serve(server, None);
        }
    }
    true
}

/// The address of the shared CQL server. Unless `RAPPORT_TEST_CQL` names one, the first test that asks starts Cassandra.
pub fn cql_server() -> String {
    if let Some(address) = variable(CQL_SERVER) {
        return address;
    }

    let work = run_dir().expect("the test begins with needs!(\"cql\")").join("cql");
    let _lock = lock("cassandra");
    if !work.exists() {
        fs::write(work.join("address"), serve("cassandra", Some(&work))).unwrap();
    }
    fs::read_to_string(work.join("address")).expect("Cassandra has started for an earlier test")
}

const SELECTS_JDK_17: &str = concat!(
    r#"bash -c '. "$0" && javac -version' '"#,
    env!("CARGO_MANIFEST_DIR"),
    "/servers/cassandra/jdk.sh' | grep ' 17'"
);

fn is_met(prerequisite: &str) -> bool {
    match prerequisite {
        "cql" => is_met(CQL_SERVER) || run_dir().is_some() && is_met("cassandra"),
        "cassandra" => is_met("mvn") && succeeds(SELECTS_JDK_17),
        "kafka" => is_met("java") && is_met("mvn") && has_feature("kafka"),
        "browser" => is_met("chromedriver") && is_met("npm"),
        "/proc" => Path::new("/proc/self/status").exists(),
        "root" => succeeds("unshare --mount --pid --fork --mount-proc true"),
        "llvm-tools" => {
            succeeds(r#"command -v "${LLVM_PROFDATA:-$(rustc --print target-libdir)/../bin/llvm-profdata}""#)
        }
        name if name.starts_with("RAPPORT_") => variable(name).is_some(),
        program => succeeds(&format!("command -v {program}")),
    }
}

/// Whether `./tests/run` has built the binary with this Cargo feature.
fn has_feature(feature: &str) -> bool {
    variable("RAPPORT_TEST_FEATURES").is_some_and(|features| features.contains(feature))
}

fn succeeds(script: &str) -> bool {
    Command::new("/bin/sh").args(["-c", script]).output().is_ok_and(|output| output.status.success())
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn run_dir() -> Option<PathBuf> {
    variable(RUN_DIR).map(PathBuf::from)
}

fn report_skipped(missing: &[&str]) {
    let thread = std::thread::current();
    let line = format!("SKIPPED {}: needs {}\n", thread.name().unwrap_or("a test"), missing.join(", "));

    match run_dir() {
        Some(dir) => {
            let mut file = File::options().create(true).append(true).open(dir.join("skipped")).unwrap();
            file.write_all(line.as_bytes()).unwrap();
        }
        // Unlike `eprint!`, this is not captured.
        None => std::io::stderr().write_all(line.as_bytes()).unwrap(),
    }
}

/// Keeps other tests, in any process, from fetching or starting this server until the file is closed.
fn lock(server: &str) -> File {
    let dir = root().join("target").join(server);
    fs::create_dir_all(&dir).unwrap();

    let file = File::create(dir.join("lock")).unwrap();
    file.lock().unwrap();
    file
}

/// Fetches a server. Given a directory, also starts it there and returns its address.
fn serve(server: &str, work: Option<&Path>) -> String {
    let output = Command::new(root().join(format!("tests/servers/{server}/serve")))
        .arg(root().join(format!("target/{server}/lib")))
        .args(work)
        // The server outlives this test, whose process group a timeout kills.
        .process_group(0)
        .output()
        .expect("the script runs");

    assert!(output.status.success(), "{server}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
