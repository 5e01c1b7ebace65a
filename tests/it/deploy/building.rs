//! The PGO build, on a small stand-in crate, and our training workload.

use super::deploy;
use crate::harness::binary::path;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use tempfile::TempDir;

const MANIFEST: &str = r#"
[workspace]
[package]
name = "small"
edition = "2024"
[dependencies]
hot.path = "hot"
[features]
loud = []
[profile.dist]
inherits = "release"
"#;
const MAIN: &str = r#"fn main() { print!("{} {}", cfg!(feature = "loud"), hot::has_assertions()); }"#;
const HOT: &str =
    "#[inline(never)] pub fn has_assertions() -> bool { std::hint::black_box(cfg!(debug_assertions)) }";

/// Builds the small program with its package `hot` guided, trained by this line of shell.
fn build_small(training: &str) -> (TempDir, Output) {
    let dir = tempfile::Builder::new().prefix("with a space").tempdir().unwrap();
    let hot_manifest = "package = { name = 'hot', edition = '2024' }";
    for (path, text) in [
        ("Cargo.toml", MANIFEST),
        ("src/main.rs", MAIN),
        ("hot/Cargo.toml", hot_manifest),
        ("hot/src/lib.rs", HOT),
    ] {
        let path = dir.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    let trainer = dir.path().join("train");
    fs::write(&trainer, format!("#!/bin/sh\n{training}\n")).unwrap();
    fs::set_permissions(&trainer, fs::Permissions::from_mode(0o755)).unwrap();
    let built = Command::new(deploy("guided-build"))
        .args(["small", "hot", "./train", "--features", "loud"])
        .env_remove("CARGO_TARGET_DIR")
        .env("RUSTFLAGS", "-C debug-assertions --emit=llvm-ir")
        .current_dir(dir.path())
        .output()
        .unwrap();
    (dir, built)
}

fn output_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn is_empty(dir: &Path) -> bool {
    fs::read_dir(dir).unwrap().next().is_none()
}

#[test]
#[ignore = "long"]
fn a_pgo_build_uses_the_profile_and_build_options_and_is_not_instrumented() {
    tests::needs!("llvm-tools");
    let (dir, built) = build_small(r#""$1" > trained"#);
    assert!(built.status.success(), "{}", output_text(&built));

    let entries = |dir: PathBuf| fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let units = entries(dir.path().join("target/dist/build/small"));
    let files = units.flat_map(|unit| entries(unit.join("out")));
    let code = files
        .filter(|path| path.extension() == Some("ll".as_ref()))
        .map(|path| fs::read_to_string(path).unwrap());
    assert!(
        String::from_iter(code).contains(r#""function_entry_count", i64 1"#),
        "the training called it once"
    );

    assert_eq!(fs::read_to_string(dir.path().join("trained")).unwrap(), "true true");
    let elsewhere = tempfile::tempdir().unwrap();
    let ran = Command::new(dir.path().join("target/dist/small")).current_dir(&elsewhere).output().unwrap();
    assert_eq!(ran.stdout, b"true true");
    assert!(is_empty(elsewhere.path()), "a program that counts leaves a file where it ran");
}

#[test]
#[ignore = "long"]
fn a_training_that_fails_or_runs_nothing_leaves_no_program() {
    tests::needs!("llvm-tools");
    for training in [r#""$1"; exit 3"#, "true"] {
        let (dir, built) = build_small(training);
        assert!(!built.status.success(), "{training}");
        assert!(!dir.path().join("target/dist/small").exists(), "{training}");
    }
}

#[test]
#[ignore = "long"]
fn the_training_stays_away_from_the_builders_own_store_and_leaves_nothing() {
    let temporary = tempfile::tempdir().unwrap();
    let trained = Command::new(deploy("train"))
        .arg(path())
        .args(["200", "100", "2"])
        .env("RAPPORT_STORE", "no such store")
        .env("TMPDIR", temporary.path())
        .current_dir(&temporary)
        .output()
        .unwrap();
    assert!(trained.status.success(), "{}", output_text(&trained));
    assert!(is_empty(temporary.path()));
}
