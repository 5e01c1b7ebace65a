//! Adds offers from an external catalogue to a stored playbook. An invalid offer is skipped with a reason, and affects neither
//! the playbook nor the other offers.

use super::{compile_sections, tags};
use crate::edition::resolve_defaults;
use crate::source::{self, Source};
use crate::text::{DiagnosticSink, FilePosition, Node, NodeKind, VersionLimit};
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
pub fn position_of(index: usize) -> FilePosition {
    FilePosition::line(ADDED, u32::try_from(index).unwrap_or(u32::MAX))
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
    let mut filter = AddedOfferFilter { ids, limit, rejected: BTreeMap::new() };
    filter.add(nodes, &mut source);
    // Uses an empty dictionary: the stored one grows, and a replay must skip the same offers.
    let (_, strict_sink) = filter.compile(&mut source, &Dictionary::default(), DiagnosticSink::default());
    filter.reject_invalid(&strict_sink.reported);
    let mut diagnostics = Vec::new();
    for round in 1..=ROUNDS_MAX {
        let (playbook, sink) = filter.compile(&mut source, dictionary, DiagnosticSink::lenient());
        if let Some(playbook) = playbook.filter(|_| !sink.has_errors()) {
            return Ok(Playbook { catalogue_offers: filter.finish(), ..playbook });
        }
        diagnostics = sink.reported;
        filter.reject_invalid(&diagnostics);
        // For example a cycle of relations, which may be reported at one of the playbook's own offers.
        for diagnostic in errors(&diagnostics) {
            let involved: HashSet<&str> = diagnostic.offers.iter().map(String::as_str).collect();
            filter.reject_if(|id| involved.contains(id) || round + 1 == ROUNDS_MAX, &reason(diagnostic));
        }
    }
    Err(diagnostics)
}

struct AddedOfferFilter {
    ids: Vec<Name>,
    limit: VersionLimit,
    rejected: BTreeMap<Name, String>,
}

impl AddedOfferFilter {
    fn add(&mut self, nodes: Vec<Node>, source: &mut Source) {
        let declared: HashSet<&str> = source.offers.iter().map(|offer| offer.id.value.as_str()).collect();
        self.reject_if(
            |id| declared.contains(id),
            "the playbook already has an offer with this id, which takes precedence",
        );
        let node = |kind| Node { at: FilePosition::default(), kind };
        let file = node(NodeKind::Map(vec![("offers".to_owned(), node(NodeKind::List(nodes)))]));
        let diagnostics =
            RefCell::new(DiagnosticSink::default().errors_only(&FILES).with_limit(self.limit.clone()));
        let mut offers = source::read(&[file], &diagnostics).offers;
        if let Some(catalogue) = source.connected_catalogue() {
            offers = offers
                .into_iter()
                .map(|offer| catalogue.adopt(std::sync::Arc::unwrap_or_clone(offer)).into())
                .collect();
        }
        source.offers.extend(offers);
        resolve_defaults(source);
        source.sort();
        self.reject_invalid(&diagnostics.into_inner().reported);
    }

    fn compile(
        &self,
        source: &mut Source,
        dictionary: &Dictionary,
        diagnostics: DiagnosticSink,
    ) -> (Option<Playbook>, DiagnosticSink) {
        let is_rejected = |id: &source::Text| id.at.file == ADDED && self.rejected.contains_key(&*id.value);
        source.offers.retain(|offer| !is_rejected(&offer.id));
        let mut diagnostics = diagnostics.errors_only(&FILES).with_limit(self.limit.clone());
        let dictionary = tags::dictionary(source, dictionary, &mut diagnostics);
        (dictionary.map(|dictionary| compile_sections(source, dictionary, &mut diagnostics)), diagnostics)
    }

    /// Excludes the offers in which these errors occur.
    fn reject_invalid(&mut self, diagnostics: &[Diagnostic]) {
        for diagnostic in errors(diagnostics).filter(|diagnostic| diagnostic.file == FILES[ADDED as usize]) {
            if let Some(id) = self.ids.get(diagnostic.line) {
                self.rejected.entry(Name::clone(id)).or_insert_with(|| reason(diagnostic));
            }
        }
    }

    fn reject_if(&mut self, predicate: impl Fn(&str) -> bool, reason: &str) {
        for id in self.ids.iter().filter(|id| predicate(id)) {
            self.rejected.entry(Name::clone(id)).or_insert_with(|| reason.to_owned());
        }
    }

    fn finish(self) -> AddedOffers {
        let accepted = self.ids.into_iter().filter(|id| !self.rejected.contains_key(id)).collect();
        AddedOffers { accepted, rejected: self.rejected, ..AddedOffers::default() }
    }
}

fn errors(diagnostics: &[Diagnostic]) -> impl Iterator<Item = &Diagnostic> {
    diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error)
}

fn reason(diagnostic: &Diagnostic) -> String {
    format!("{}; {}", diagnostic.message, diagnostic.fix)
}
