//! Adds offers from an external catalogue to a stored playbook. An invalid offer is skipped with a reason, and affects neither
//! the playbook nor the other offers.

use super::{compiled, tags};
use crate::edition::resolve_defaults;
use crate::source::{self, Source};
use crate::text::{FilePosition, Findings, Node, NodeKind, VersionLimit};
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use playbook::{AddedOffers, Diagnostic, Dictionary, Playbook, Severity};
use std::cell::RefCell;
use std::collections::{BTreeMap, HashSet};

/// Added offers form a virtual second file, with one line per offer.
const FILES: [&str; 2] = ["canonical form", "catalogue"];
const ADDED: u32 = 1;
/// Removing offers can expose further errors. After this many rounds all added offers are dropped.
const ROUNDS_MAX: usize = 4;

/// An offer from a catalogue.
pub struct AddedOffer {
    /// Its id.
    pub id: Name,
    /// The offer as it would be written under `offers`.
    pub node: Node,
    /// The cluster version when it was stored. If it uses anything newer, every release skips it, also in replays.
    pub version: ClusterVersion,
}

/// The position that all nodes of the added offer at this index must have.
pub fn position_of(place: usize) -> FilePosition {
    FilePosition { file: ADDED, line: u32::try_from(place).unwrap_or(u32::MAX) }
}

/// The playbook, without an id, with those of the offers that fit.
pub fn compile_with_added(
    mut source: Source,
    offers: Vec<AddedOffer>,
    dictionary: &Dictionary,
) -> Result<Playbook, Vec<Diagnostic>> {
    let limit =
        VersionLimit::PerLine { file: ADDED, versions: offers.iter().map(|offer| offer.version).collect() };
    let (ids, nodes): (Vec<Name>, Vec<Node>) = offers.into_iter().map(|offer| (offer.id, offer.node)).unzip();
    let mut sieve = OfferSieve { ids, limit, left_out: BTreeMap::new() };
    sieve.add(nodes, &mut source);
    // Uses an empty dictionary: the stored one grows, and a replay must skip the same offers.
    let (_, strictly) = sieve.compile(&mut source, &Dictionary::default(), Findings::default());
    sieve.note(&strictly.diagnostics);
    let mut diagnostics = Vec::new();
    for round in 1..=ROUNDS_MAX {
        let (playbook, findings) = sieve.compile(&mut source, dictionary, Findings::of_stored());
        if let Some(playbook) = playbook.filter(|_| !findings.has_errors()) {
            return Ok(Playbook { catalogue_offers: sieve.finish(), ..playbook });
        }
        diagnostics = findings.diagnostics;
        sieve.note(&diagnostics);
        // For example a cycle of relations, which may be reported at one of the playbook's own offers.
        for diagnostic in errors(&diagnostics) {
            let named: HashSet<&str> = diagnostic.message.split([' ', ':', ',']).collect();
            sieve.leave_out(|id| named.contains(id) || round + 1 == ROUNDS_MAX, &reason(diagnostic));
        }
    }
    Err(diagnostics)
}

struct OfferSieve {
    ids: Vec<Name>,
    limit: VersionLimit,
    left_out: BTreeMap<Name, String>,
}

impl OfferSieve {
    fn add(&mut self, nodes: Vec<Node>, source: &mut Source) {
        let written: HashSet<&str> = source.offers.iter().map(|offer| offer.id.value.as_str()).collect();
        self.leave_out(
            |id| written.contains(id),
            "the playbook already has an offer with this id, which takes precedence",
        );
        let node = |kind| Node { at: FilePosition::default(), kind };
        let file = node(NodeKind::Map(vec![("offers".to_owned(), node(NodeKind::List(nodes)))]));
        let findings = RefCell::new(Findings::default().errors_only(&FILES).with_limit(self.limit.clone()));
        source.offers.extend(source::read(&[file], &findings).offers);
        resolve_defaults(source);
        source.sort();
        self.note(&findings.into_inner().diagnostics);
    }

    fn compile(
        &self,
        source: &mut Source,
        dictionary: &Dictionary,
        findings: Findings,
    ) -> (Option<Playbook>, Findings) {
        let is_left_out = |id: &source::Text| id.at.file == ADDED && self.left_out.contains_key(&*id.value);
        source.offers.retain(|offer| !is_left_out(&offer.id));
        let mut findings = findings.errors_only(&FILES).with_limit(self.limit.clone());
        let dictionary = tags::dictionary(source, dictionary, &mut findings);
        (dictionary.map(|dictionary| compiled(source, dictionary, &mut findings)), findings)
    }

    /// Excludes the offers in which these errors occur.
    fn note(&mut self, diagnostics: &[Diagnostic]) {
        for diagnostic in errors(diagnostics).filter(|diagnostic| diagnostic.file == FILES[ADDED as usize]) {
            if let Some(id) = self.ids.get(diagnostic.line) {
                self.left_out.entry(Name::clone(id)).or_insert_with(|| reason(diagnostic));
            }
        }
    }

    fn leave_out(&mut self, is_meant: impl Fn(&str) -> bool, reason: &str) {
        for id in self.ids.iter().filter(|id| is_meant(id)) {
            self.left_out.entry(Name::clone(id)).or_insert_with(|| reason.to_owned());
        }
    }

    fn finish(self) -> AddedOffers {
        let taken = self.ids.into_iter().filter(|id| !self.left_out.contains_key(id)).collect();
        AddedOffers { accepted: taken, rejected: self.left_out }
    }
}

fn errors(diagnostics: &[Diagnostic]) -> impl Iterator<Item = &Diagnostic> {
    diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error)
}

fn reason(diagnostic: &Diagnostic) -> String {
    format!("{}; {}", diagnostic.message, diagnostic.fix)
}
