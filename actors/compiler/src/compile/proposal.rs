//! Validates a partner's proposed offers by substituting them for its current ones in the active playbook.

use super::{compile_sections, tags};
use crate::edition::{Edition, resolve_defaults};
use crate::source::{self, Offer, Source};
use crate::text::{self, DiagnosticSink, FilePosition, NodeKind, VersionLimit};
use playbook::base::value::Name;
use playbook::diagnostic::{Diagnostic, Severity};
use playbook::dictionary::Dictionary;
use std::cell::RefCell;

/// The file name under which diagnostics refer to the active playbook.
const ACTIVE_PLAYBOOK: &str = "the active playbook";

/// A proposal that passed validation.
#[derive(Debug)]
pub struct ValidProposal {
    /// The ids of the proposed offers.
    pub offers: Vec<Name>,
    /// Warnings about the proposal.
    pub warnings: Vec<Diagnostic>,
}

/// Compiles the active playbook with the partner's offers replaced by those in `files`.
pub fn propose(
    partner: &str,
    mut active: Source,
    files: &[(String, String)],
    dictionary: &Dictionary,
) -> Result<ValidProposal, Vec<Diagnostic>> {
    let mut sink = DiagnosticSink::lenient().with_limit(VersionLimit::Active);
    sink.add_file(ACTIVE_PLAYBOOK);
    let nodes = text::read_all(files, &mut sink);
    for (name, node) in nodes.iter().filter_map(|file| sections(&file.kind)).flatten() {
        if name != "offers" {
            sink.error(node.at, format!("a proposal has no section {name}"), "propose only offers");
        }
    }
    let sink = RefCell::new(sink);
    let proposed = source::read(&nodes, &sink).offers;
    let mut sink = sink.into_inner();
    if proposed.is_empty() && !sink.has_errors() {
        let at = FilePosition::line(1, 1);
        sink.error(at, "the proposal has no offers", "add a section `offers:`");
    }
    let owner = format!("partner:{partner}");
    for offer in proposed.iter().filter(|offer| !is_owned_by(offer, &owner)) {
        let message = format!("offer {} is not owned by {owner}", offer.id.value);
        sink.error(offer.id.at, message, format!("write `owner: {owner}`"));
    }
    // They are service messages, which need no consent.
    for extras in proposed.iter().filter_map(|offer| offer.extras.as_ref()) {
        for text in [&extras.on_done, &extras.on_failed].into_iter().flatten() {
            let message = "a partner can't propose on_done or on_failed";
            sink.error(
                text.channel.at,
                message,
                "remove it, and ask the operator to add the text to the order",
            );
        }
    }
    let offers: Vec<Name> = proposed.iter().map(|offer| offer.id.value.as_str().into()).collect();
    active.offers.retain(|offer| !is_owned_by(offer, &owner));
    active.offers.extend(proposed);
    // An approved proposal is added to converted files.
    active.edition = Edition::CURRENT.to_key();
    resolve_defaults(&mut active);
    active.sort();
    if !sink.has_errors()
        && let Some(dictionary) = tags::dictionary(&active, dictionary, &mut sink)
    {
        compile_sections(&active, dictionary, &mut sink);
    }
    // Warnings about the rest of the playbook are hidden from the partner.
    let has_errors = sink.has_errors();
    let is_visible = |diagnostic: &Diagnostic| {
        diagnostic.file != ACTIVE_PLAYBOOK || diagnostic.severity == Severity::Error
    };
    let mut diagnostics: Vec<Diagnostic> = sink.reported.into_iter().filter(is_visible).collect();
    text::paths::locate(
        &mut diagnostics,
        &[&[(ACTIVE_PLAYBOOK.to_owned(), String::new())], files].concat(),
        &nodes,
    );
    if has_errors { Err(diagnostics) } else { Ok(ValidProposal { offers, warnings: diagnostics }) }
}

/// Whether the partner's offers in the active playbook equal those in `files`, ignoring order.
pub fn is_published(partner: &str, active: &Source, files: &[(String, String)]) -> bool {
    let mut sink = DiagnosticSink::lenient();
    let nodes = text::read_all(files, &mut sink);
    let mut proposed = source::read(&nodes, &RefCell::new(sink));
    proposed.edition.clone_from(&active.edition);
    resolve_defaults(&mut proposed);
    proposed.sort();
    let owner = format!("partner:{partner}");
    active.offers.iter().filter(|offer| is_owned_by(offer, &owner)).eq(&proposed.offers)
}

fn is_owned_by(offer: &Offer, owner: &str) -> bool {
    offer.owner.as_ref().is_some_and(|text| text.value == owner)
}

fn sections(file: &NodeKind) -> Option<&Vec<(String, text::Node)>> {
    match file {
        NodeKind::Map(sections) => Some(sections),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::compile;

    const PLAYBOOK: &str = "tags: [{id: age, type: int}, {id: debt, type: int}]
partners: [{id: beans, tags: [age]}]
offers:
  - {id: own, value: {clv: 5}}
  - {id: coffee, owner: \"partner:beans\", value: {clv: 1}}
";

    #[test]
    fn a_partner_proposes_its_own_offers_over_the_tags_it_may_read() {
        let dictionary = Dictionary::default();
        let compiled =
            compile(&[("p.yaml".to_owned(), PLAYBOOK.to_owned())], &dictionary).expect("valid playbook");
        let source = || Source::from_canonical(&compiled.canonical).expect("stored");
        let check = |text: &str, expected: &str| {
            let files = [("beans.yaml".to_owned(), text.to_owned())];
            let output = match propose("beans", source(), &files, &compiled.playbook.dictionary) {
                Ok(proposal) => proposal.offers.join(" "),
                Err(diagnostics) => diagnostics.iter().map(ToString::to_string).collect(),
            };
            assert!(output.contains(expected), "{text}: {output}");
            is_published("beans", &source(), &files)
        };
        let offer = |extra_keys: &str| {
            format!("offers: [{{id: tea, owner: \"partner:beans\", value: {{clv: 2}}{extra_keys}}}]")
        };
        assert!(!check(&offer(""), "tea"));
        check(&offer(", rules: {eligible: \"t.age > 20\"}"), "tea");
        check(&offer(", rules: {eligible: \"t.debt > 20\"}"), "may not read tag debt");
        check(&offer(", on_done: {channel: sms, content: {text: Buy more}}"), "can't propose on_done");
        check("offers: [{id: tea, value: {clv: 2}}]", "write `owner: partner:beans`");
        check("offers: [{id: own, owner: \"partner:beans\", value: {clv: 2}}]", "offer own is defined twice");
        check("caps: [{id: a, match: \"true\", limit: 1, window: {calendar: day}}]", "no section caps");
        let same = "# ours\noffers: [{value: {clv: 1}, id: coffee, owner: \"partner:beans\"}]";
        assert!(check(same, "coffee"), "an identical proposal counts as published");
    }
}
