//! The sample playbook is valid, stays what it was after being stored, and has something for everybody.

use crate::fixture::{Subject, request};
use compiler::compile::{CompiledPlaybook, compile, from_canonical};
use playbook::base::decision_request::Direction;
use playbook::{Dictionary, Playbook};
use std::sync::{Arc, OnceLock};

fn telco() -> CompiledPlaybook {
    telco_with(|text| text)
}

/// The sample playbook in which each decision takes the best: what a test plays does not depend on draws. Read once.
pub fn telco_without_exploring() -> Arc<Playbook> {
    static PLAYBOOK: OnceLock<Arc<Playbook>> = OnceLock::new();
    let calm = |text: String| text.replace("steady: 0.1", "steady: 0").replace("start: 0.1", "start: 0");
    Arc::clone(PLAYBOOK.get_or_init(|| Arc::new(telco_with(calm).playbook)))
}

fn telco_with(change: impl Fn(String) -> String) -> CompiledPlaybook {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/telco");
    let mut files: Vec<(String, String)> = std::fs::read_dir(dir)
        .expect("the sample playbook")
        .map(|entry| entry.expect("a file").path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "yaml"))
        .map(|path| {
            let name = path.file_name().expect("a name").to_string_lossy().into_owned();
            (name, change(std::fs::read_to_string(&path).expect("text")))
        })
        .collect();
    files.sort();
    match compile(&files, &Dictionary::default()) {
        Ok(compiled) => compiled,
        Err(diagnostics) => {
            panic!("{}", diagnostics.iter().map(|diagnostic| format!("{diagnostic}\n")).collect::<String>())
        }
    }
}

#[test]
fn the_sample_playbook_is_valid_and_rich() {
    let compiled = telco();
    let playbook = &compiled.playbook;
    assert_eq!(compiled.warnings, [], "what is copied has no faults");
    assert!(playbook.tags.len() >= 60, "{} tags", playbook.tags.len());
    assert!(playbook.events.len() >= 12, "{} events", playbook.events.len());
    assert!(playbook.offers.len() >= 200, "{} offers", playbook.offers.len());
    assert!(playbook.caps.iter().any(|cap| &*cap.id == "month4" && cap.limit == 4));
}

#[test]
fn a_stored_playbook_is_the_same_playbook() {
    let CompiledPlaybook { playbook, canonical, .. } = telco();
    let again = from_canonical(&canonical, &playbook.dictionary).expect("readable");
    assert_eq!((again.id, again.offers.len()), (playbook.id, playbook.offers.len()));
}

#[test]
fn sample_has_an_offer_for_a_customer_without_data() {
    let playbook = Arc::new(telco().playbook);
    let mut known = Subject::consenting(Arc::clone(&playbook));
    let mut unknown = Subject::new(playbook);
    let consented = known.decide_with(request("app", Direction::Inbound));
    assert!(consented.items.len() >= 5, "{} items", consented.items.len());
    let service_only = unknown.decide_with(request("app", Direction::Inbound));
    assert!(!service_only.items.is_empty());
}
