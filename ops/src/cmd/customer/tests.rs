//! What an operator sees, compared with pages kept in `tests/golden`.
//!
//! After a change on purpose: `RAPPORT_UPDATE_GOLDEN=1 cargo test -p ops`, then read the difference.

use super::*;
use crate::fixture::fixture;
use serde_json::Value;
use std::path::PathBuf;

fn golden(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

fn golden_response(name: &str) -> Value {
    let text = std::fs::read_to_string(golden(name)).expect("a kept answer");
    serde_json::from_str(&text).expect("json")
}

fn decision_page(decision: Value) -> String {
    let explanation: ExplanationAnswer = fixture(decision);
    decision_text::render(&explanation.decision, Some(&explanation))
}

fn summary_page(view: Value) -> String {
    let look: ExplanationAnswer = fixture(golden_response("decision.json"));
    summary::render(Some(&look.decision), Some(&look), &fixture(view))
}

fn customer_page() -> String {
    show::render(&fixture(golden_response("customer.json")), Some(&fixture(golden_response("decision.json"))))
}

fn check(page: &str, expected: &str) {
    let path = golden(expected);
    if std::env::var_os("RAPPORT_UPDATE_GOLDEN").is_some() {
        std::fs::write(&path, format!("{page}\n")).expect("written");
    }
    let kept = std::fs::read_to_string(&path).expect("a kept page");
    assert_eq!(format!("{page}\n"), kept, "{}", path.display());
}

#[test]
fn a_decision_is_a_table_with_reasons_in_plain_words() {
    check(&decision_page(golden_response("decision.json")), "decision.txt");
}

#[test]
fn empty_decision_is_stated() {
    let mut decision = golden_response("decision.json");
    decision["items"] = json!([]);
    check(&decision_page(decision), "decision-empty.txt");
}

#[test]
fn why_and_why_not_are_explained_by_stage() {
    let explanation = fixture(golden_response("explanation.json"));
    let page = ["data-xl", "save-10-off", "nonsense"]
        .map(|offer| decision_text::render_candidate(&explanation, offer));
    check(&page.join("\n"), "explanation.txt");
}

#[test]
fn a_replay_that_differs_is_an_alarm() {
    let mut explanation = golden_response("explanation.json");
    explanation["replay_matches"] = json!(false);
    assert!(decision_text::render_candidate(&fixture(explanation), "data-xl").contains("ALARM"));
}

#[test]
fn the_view_of_a_customer_is_a_page() {
    check(&customer_page(), "customer.txt");
}

#[test]
fn unknown_customer_page_explains_how_to_create_one() {
    let page = show::render(&fixture(json!({"customer": "c-9", "revision": 0})), None);
    assert!(page.contains("no data"), "{page}");
}

#[test]
fn history_has_contact_and_decision_tables() {
    let view: CustomerAnswer = fixture(golden_response("customer.json"));
    let page = history::render(&view.contacts, &[fixture(golden_response("decision.json"))]);
    check(&format!("{page}\n\n{}", history::render(&[], &[])), "history.txt");
}

/// An agent reads them while the customer says hello.
#[test]
fn the_summary_has_script_reasons_history_and_next_steps() {
    let view = golden_response("customer.json");
    let decision = golden_response("decision.json");
    let decided = format!("{}\n\n{}", summary_page(view), decision_page(decision));
    for page in [customer_page(), decided] {
        let first = page.lines().take(12).collect::<Vec<_>>().join("\n");
        for part in [
            "10 off for a year",
            "You pay EUR 82.5 now. We take 10 off.",
            "asked to take the number away",
            "by sms 2026-03-02 09:00:01Z, not answered yet",
            "Travel insurance, accepted",
            "Data L, 30 GB, declined",
            "We are sorry that you think of leaving",
            "journey stay offers 10 off for a year, resumes 2026-03-05",
        ] {
            assert!(first.contains(part), "{part} in\n{page}");
        }
    }
}

#[test]
fn a_long_history_still_fits_in_twelve_lines() {
    let mut view = golden_response("customer.json");
    for part in ["contacts", "answers", "journeys"] {
        let many = view[part].as_array().expect("a list").iter().cycle().take(60).cloned().collect();
        view[part] = Value::Array(many);
    }
    assert!(summary_page(view).lines().count() < 12);
}
