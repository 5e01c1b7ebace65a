//! Gives a test a process of its own, for state that `cargo test` shares between tests: metrics, the cluster version, allocator counters.

use std::process::Command;

/// Has the test's name in the process that runs only that test.
const VARIABLE: &str = "RAPPORT_TEST_ISOLATED";

/// Runs the rest of the calling test in a new process. It must be the test's first statement.
#[macro_export]
macro_rules! isolate {
    () => {
        if !$crate::isolation::is_isolated() {
            return $crate::isolation::run_in_new_process();
        }
    };
}

/// Whether this process was started by [`isolate!`](crate::isolate).
pub fn is_isolated() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Runs the current test again, alone, and passes on its output.
///
/// # Panics
/// The test failed.
pub fn run_in_new_process() {
    let thread = std::thread::current();
    let name = thread.name().expect("the test runner names a thread after its test");
    let output = Command::new(std::env::current_exe().expect("the test's own path"))
        .args([name, "--exact", "--include-ignored", "--nocapture"])
        .env(VARIABLE, name)
        .output()
        .expect("the test's process starts");

    let report = String::from_utf8_lossy(&output.stdout);
    print!("{report}");
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    // A name that matches no test succeeds too.
    assert!(output.status.success() && report.contains(" 1 passed;"), "{name} failed in its own process");
}
