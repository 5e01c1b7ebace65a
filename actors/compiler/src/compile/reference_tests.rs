//! The index of references and the places of diagnostics.

use super::*;
use crate::text::NodeKind;
use std::fs;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

fn read_folder(folder: &str) -> Vec<(String, String)> {
    let entries = fs::read_dir(format!("{ROOT}/{folder}")).unwrap().map(Result::unwrap);
    let files = entries
        .map(|entry| (entry.file_name().into_string().unwrap(), fs::read_to_string(entry.path()).unwrap()));
    BTreeSet::from_iter(files.filter(|(name, _)| !name.contains(".test."))).into_iter().collect()
}

/// Removes the item that follows `skipped` others, and returns its section and id.
fn remove_item(nodes: &mut [Node], mut skipped: usize) -> Option<(String, String)> {
    for root in nodes {
        let NodeKind::Map(sections) = &mut root.kind else { continue };
        for (section, node) in sections {
            match &mut node.kind {
                NodeKind::List(items) if skipped < items.len() => {
                    let item = items.remove(skipped);
                    let id = item.get("id").or(item.get("type")).and_then(Node::as_text);
                    return Some((section.clone(), id.unwrap_or(section).to_owned()));
                }
                NodeKind::List(items) => skipped -= items.len(),
                NodeKind::Map(_) if section != "channels" => {}
                NodeKind::Map(items) if skipped < items.len() => {
                    return Some((section.clone(), items.remove(skipped).0));
                }
                NodeKind::Map(items) => skipped -= items.len(),
                _ => {}
            }
        }
    }
    None
}

/// The users of an item, and the users of those that fail, since an item that fails is missing too.
fn explained_failures(
    playbook: &Playbook,
    section: &str,
    id: &str,
    failed: &BTreeSet<&str>,
) -> BTreeSet<String> {
    let mut explained = BTreeSet::new();
    let mut pending = playbook.references.users_of(section, id);
    while let Some(user) = pending.pop() {
        let item = if *user.id == *user.section {
            user.id.to_string()
        } else {
            format!("{}/{}", user.section, user.id)
        };
        if failed.contains(&*item) && explained.insert(item) {
            pending.extend(playbook.references.users_of(user.section, &user.id));
        }
    }
    explained
}

fn check_each_removal(files: &[(String, String)]) {
    let playbook = compile(files, &Dictionary::default()).unwrap().playbook;
    let whole = read(files, DiagnosticSink::default());
    let mut failure_count = 0;
    let mut unlisted = Vec::new();

    for index in 0.. {
        let mut nodes = whole.nodes.clone();
        let Some((section, id)) = remove_item(&mut nodes, index) else { break };
        let sink = RefCell::new(whole.sink.fork());
        let source = source::read_files(&nodes, files, &sink);
        let rest = ReadFiles { source, nodes, sink: sink.into_inner(), parse_error_count: 0 };
        let Err(InvalidPlaybook { mut diagnostics, .. }) = compile_read(rest, files, &Dictionary::default())
        else {
            continue;
        };

        failure_count += 1;
        diagnostics.retain(|diagnostic| diagnostic.severity == Severity::Error);
        let failed = diagnostics.iter().filter_map(|error| error.item.as_deref()).collect();
        let explained = explained_failures(&playbook, &section, &id, &failed);
        let others = diagnostics
            .iter()
            .filter(|error| error.item.as_ref().is_none_or(|item| !explained.contains(item)));
        unlisted.extend(
            others.map(|error| format!("without {section}/{id}: {:?}: {}", error.item, error.message)),
        );
    }

    assert!(unlisted.is_empty(), "{unlisted:#?}");
    assert!(failure_count > 30, "{failure_count}");
}

#[test]
fn what_fails_without_an_item_of_the_reference_is_among_its_users() {
    let mut files = Vec::new();
    for (name, page) in read_folder("docs/reference/playbook") {
        for (index, rest) in page.split("\n```yaml\n").skip(1).enumerate() {
            files.push((format!("{name}-{index}.yaml"), rest.split_once("\n```").unwrap().0.to_owned()));
        }
    }
    check_each_removal(&files);
}

mod slow {
    #[test]
    fn what_fails_without_an_item_of_the_recipes_is_among_its_users() {
        super::check_each_removal(&super::read_folder("playbooks/recipes"));
    }
}

#[test]
fn protections_and_weights_use_the_audiences_and_channels_that_they_read() {
    let text = r#"
tags: [{id: age, type: int}, {id: phone, type: string}]
audiences: [{id: minors, match: t.age < 18}]
channels: {sms: {kind: file, path: sms.ndjson, to: t.phone}, app: {kind: inbound}}
offers: [{id: a, family: plans, value: {clv: 1}, channels: [app]}]
pauses: [{id: young, when: "in_audience('minors')"}]
quiet_hours: [{match: "in_audience('minors') && c.channel == 'SMS'", local: ["20:00-08:00"]}]
context_weights: [{when: "in_audience('minors')", family: plans, weight: 5}]
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]
"#;
    let playbook =
        compile(&[("a.yaml".to_owned(), text.to_owned())], &Dictionary::default()).unwrap().playbook;
    let users =
        |section, id| Vec::from_iter(playbook.references.users_of(section, id).iter().map(|user| &*user.id));

    assert_eq!(users("audiences", "minors"), ["context_weights", "young", "quiet_hours"]);
    assert_eq!(users("tags", "age"), ["minors", "context_weights", "young", "quiet_hours"]);
    assert_eq!(users("channels", "sms"), ["dnd", "quiet_hours"]);
    assert_eq!(users("offers", "a"), ["context_weights"]);
}

#[test]
fn a_diagnostic_has_a_code_an_item_and_a_path_even_on_one_line() {
    let line = r#"{"tags": [{"id": "age", "type": "int"}], "catalogues": [{"id": "c", "file": "c.csv"}], "suppress": [{"on": "rejected", "scope": "all"}],
        "offers": [{"id": "a", "prise": 1}, {"id": "b", "rules": {"eligible": "true", "suitable": "t.aeg > 1"}, "order": "x"}]}"#;
    let files = [("a.json", &*line.replace('\n', "")), ("c.csv", "id,price\np,-1\n")]
        .map(|(name, text)| (name.to_owned(), text.to_owned()));
    let errors = compile(&files, &Dictionary::default())
        .unwrap_err()
        .into_iter()
        .filter(|error| error.severity == Severity::Error);

    assert_eq!(
        Vec::from_iter(errors.map(|error| [error.code, error.item.unwrap(), error.path.unwrap()].join(" "))),
        [
            "missing_key suppress suppress.0",
            "unknown_key offers/a offers.a.prise",
            "invalid_rule offers/b offers.b.rules.suitable",
            "unknown_name offers/b offers.b.order",
            "invalid_value offers/p offers.p.price",
        ]
    );
}
