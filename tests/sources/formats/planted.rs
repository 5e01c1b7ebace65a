//! Plants changes in a small workspace: the guard must notice every change of a format, and nothing else.

use super::stored::inventory;
use super::workspace::Workspace;
use std::fs;

const SOURCE: &str = r#"
    mod base {
        pub type Millis = i64;
        #[derive(Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Scope { AllOffers, Channel(String), }
    }
    use crate::base::{Millis, Scope};

    /// Pauses sending.
    #[derive(Serialize, Deserialize)]
    struct Hold { scope: Scope, parent: Option<Box<Hold>>, start: Millis, end: Millis, }
    string_enum! { enum Arm { Test = "test", Control = "control", } }

    struct Customer { pauses: Vec<Hold>, visits: u64 }
    sections! { 1 => pauses, 2 => visits, }

    const TAG: u8 = 7;
    const MIGRATIONS: [&str; 1] = ["create table t(a int) -- first",];
    const PREFIX: &str = "holds";
    fn make_key(name: &str) -> String { format!("{PREFIX}/{name}") }
    fn save(store: &Store, is_open: bool) {
        let (key, text) = (make_key(match is_open { true => "open", false => "closed" }), "done");
        store.compare_and_set(&key, None, text);
    }
"#;

#[test]
fn a_change_of_a_format_is_noticed() {
    for (old, new) in [
        ("start:", "begin:"),
        ("start:", "#[serde(rename = \"begin\")] start:"),
        ("start:", "#[serde(default)] start:"),
        ("start: Millis, end: Millis", "end: Millis, start: Millis"),
        ("start: Millis,", ""),
        ("= i64", "= u32"),
        ("struct Hold", "#[serde(deny_unknown_fields)] struct Hold"),
        ("AllOffers", "Everything"),
        ("snake_case", "camelCase"),
        ("Channel(String),", "Channel(String), Offer,"),
        ("\"control\"", "\"holdout\""),
        ("\"control\",", "\"control\", Other = \"other\","),
        ("1 => pauses, 2 => visits", "1 => visits, 2 => pauses"),
        ("2 =>", "3 =>"),
        ("= 7", "= 8"),
        ("a int", "a text"),
        ("first\",", "first\", \"drop table t\""),
        ("\"holds\"", "\"pauses\""),
        ("}/{", "}:{"),
        ("\"closed\"", "\"ended\""),
    ] {
        assert!(is_noticed(old, new), "{old} -> {new}");
    }
}

#[test]
fn a_refactoring_goes_unnoticed() {
    for (old, new) in [
        ("Hold", "Pause"),
        ("Scope", "Target"),
        ("Millis", "Instant"),
        ("base", "common"),
        ("pauses", "active"),
        ("PREFIX", "ROOT"),
        ("key", "path"),
        ("string_enum", "named_enum"),
        ("Control", "Holdout"),
        ("Pauses sending.", "A sending pause."),
        ("-- first", "-- initial"),
        ("Box<", "Arc<"),
        ("{Millis, Scope}", "*"),
        ("{name}\")", "{}\", name)"),
        ("start:", "#[serde(rename = \"start\")] pub begin:"),
        ("start:", "#[serde(skip)] cache: u8, start:"),
        ("AllOffers", "#[serde(rename = \"all_offers\")] Everything"),
        (
            r#"(key, text) = (make_key(match is_open { true => "open", false => "closed" }), "done")"#,
            r#"key = make_key(if is_open { "open" } else { "closed" }); let text = "done""#,
        ),
    ] {
        assert!(!is_noticed(old, new), "{old} -> {new}");
    }
}

#[test]
fn an_addition_must_be_gated_and_last_and_a_field_also_omitted() {
    let gated = "/// Since `ClusterVersion::TEST`.\n";
    let omitted = "#[serde(default, skip_serializing_if = \"Option::is_none\")] by: Option<u8>,";
    for (previous, comment, addition, is_allowed) in [
        ("end: Millis,", gated, omitted, true),
        ("end: Millis,", "", omitted, false),
        ("end: Millis,", "/// Since `ClusterVersion::V1`.\n", omitted, false),
        ("end: Millis,", gated, "#[serde(default)] by: Option<u8>,", false),
        ("end: Millis,", gated, &omitted.replace("default, ", ""), false),
        ("start: Millis,", gated, omitted, false),
        ("Channel(String),", gated, "Offer,", true),
        ("AllOffers,", gated, "Offer,", false),
        ("2 => visits,", gated, "3 => orders,", true),
        ("first\",", gated, "\"create table u(a int)\"", true),
        ("1] = [", gated, "\"create table u(a int)\",", false),
    ] {
        let new = format!("{previous} {comment} {addition}");
        assert_eq!(!is_noticed(previous, &new), is_allowed, "{new}");
    }
}

fn is_noticed(old: &str, new: &str) -> bool {
    assert!(SOURCE.contains(old), "{old}");
    describe(&SOURCE.replace(old, new)) != describe(SOURCE)
}

fn describe(source: &str) -> Vec<String> {
    let root = tempfile::tempdir().unwrap();
    fs::create_dir(root.path().join("src")).unwrap();
    fs::write(root.path().join("src/lib.rs"), source).unwrap();
    fs::write(root.path().join("Cargo.toml"), "storage = { path = \".\" }").unwrap();
    inventory(&Workspace::load(root.path())).into_keys().collect()
}
