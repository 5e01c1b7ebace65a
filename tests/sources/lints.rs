//! Rules about our source that neither Cargo nor clippy can check.

use std::fs;
use std::path::Path;

/// Store calls that read everything. Only jobs and operator requests scan; a turn reads one customer.
const FULL_SCANS: &[&str] =
    &[".scan_all(", ".scan_range(", "store.scan(", ".totals()", ".learned_table_ids()"];
/// Macros that evaluate their arguments only if the log level is enabled.
const LOG_MACROS: &[&str] = &["trace!(", "debug!(", "info!(", "warn!(", "error!("];

#[test]
fn serving_a_customer_never_scans_the_store() {
    assert_eq!(violations(&["actors/src"], full_scans), Vec::<String>::new());
    assert_eq!(full_scans("let page = self.store.scan_all(None, 10).await?;"), [1]);
    assert_eq!(full_scans("// store.totals()\nlet all = store.totals().await?;"), [2]);
}

#[test]
fn log_arguments_have_no_side_effects() {
    let crates = ["cluster", "storage", "actors", "node", "ops"];
    assert_eq!(violations(&crates, side_effects_in_logs), Vec::<String>::new());
    assert_eq!(side_effects_in_logs("f();\ninfo!(\n    signal = stop.await,\n    \"stopping\"\n);"), [2]);
    assert_eq!(side_effects_in_logs("warn!(left = queue.pop()?, \"one less\");"), [1]);
    assert_eq!(side_effects_in_logs("info!(count = all.len(), \"waits (for what?)\"); stop.await?;"), [0; 0]);
}

/// Numbers of the lines whose code, without comments, matches.
fn lines_where(source: &str, matches: impl Fn(&str) -> bool) -> Vec<usize> {
    let code = source.lines().map(|line| line.split("//").next().unwrap_or_default());
    (1..).zip(code).filter(|(_, code)| matches(code)).map(|(number, _)| number).collect()
}

fn full_scans(source: &str) -> Vec<usize> {
    lines_where(source, |code| FULL_SCANS.iter().any(|call| code.contains(call)))
}

/// Lines of log calls whose arguments await or return early: at another log level neither would happen.
fn side_effects_in_logs(source: &str) -> Vec<usize> {
    let calls = LOG_MACROS.iter().flat_map(|name| source.match_indices(name));
    let with_effects = calls.filter(|(at, name)| {
        let arguments = arguments(&source[at + name.len()..]);
        arguments.contains(".await") || arguments.contains(")?")
    });
    with_effects.map(|(at, _)| source[..at].matches('\n').count() + 1).collect()
}

/// The code up to the closing parenthesis, without string literals.
fn arguments(after: &str) -> String {
    let mut depth = 1;
    let mut in_text = false;
    let mut escaped = false;
    let code = after.chars().filter(|c| {
        let ends_text = in_text && *c == '"' && !escaped;
        escaped = in_text && *c == '\\' && !escaped;
        let is_code = !in_text && *c != '"';
        in_text = if in_text { !ends_text } else { *c == '"' };
        is_code
    });
    let within = |c: &char| {
        depth += i32::from(*c == '(') - i32::from(*c == ')');
        depth > 0
    };
    code.take_while(within).collect()
}

/// `file:line` of all that `rule` finds in the Rust files below `dirs`, test modules aside.
fn violations(dirs: &[&str], rule: fn(&str) -> Vec<usize>) -> Vec<String> {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace");
    let mut pending: Vec<_> = dirs.iter().map(|dir| workspace.join(dir)).collect();
    let mut found = Vec::new();
    let mut file_count = 0;
    while let Some(path) = pending.pop() {
        let name = path.to_string_lossy();
        if path.is_dir() {
            pending.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if name.ends_with(".rs") && !name.ends_with("tests.rs") {
            file_count += 1;
            found.extend(
                rule(&fs::read_to_string(&path).unwrap()).iter().map(|line| format!("{name}:{line}")),
            );
        }
    }
    assert!(file_count > 5, "no sources in {dirs:?}");
    found
}
