//! An inverted index of offer rules, from customer attributes to the offers that they exclude.
//!
//! A rule is a conjunction. Each conjunct is indexed by tag, by owned product or as a shared expression, and evaluated once for
//! many offers. An offer is evaluated individually if its rules read the offer itself, or if it has relations, a location, a
//! trigger or a volume fit.

use super::bits::{Bits, OfferSet};
use super::columns::{RuleColumns, TagSides};
use super::limits::RangeIndex;
use super::slots::TagSlots;
use crate::affinity::tag_as_f64;
use crate::base::sort::SharedSort;
use crate::base::value::Name;
use crate::fields::{OFFER_FIELDS, is_offer_term};
use crate::layers::Layer;
use crate::offer::Offer;
use crate::rules::expr::{Comparison, Expr, Literal};
use crate::rules::{Predicate, RuleInputs, Test};
use crate::{TagNumber, TagValue};
use std::collections::HashMap;

/// The indexed rules of all layers.
#[derive(Debug, Default)]
pub struct RuleIndex {
    /// Predicates over one tag in one layer, by number.
    pub groups: Box<[PredicateGroup]>,
    /// By layer: the most common range predicates.
    pub columns: [RuleColumns; 3],
    /// Offers that fail in a layer when the customer owns the product (`!owns('x')`).
    owned: HashMap<Name, [OfferSet; 3], foldhash::fast::FixedState>,
    /// Expressions that are evaluated once for all offers.
    pub shared: Box<[SharedExpr]>,
    /// By layer: whether some rule is indexed here. No offer fails in the others.
    pub used_layers: [bool; 3],
    /// Offers evaluated individually up to and including their rules, because these read the offer itself or it has extras.
    pub unindexed: Bits,
}

/// A conjunct that rules of one layer share.
#[derive(Debug)]
pub struct SharedExpr {
    pub layer: Layer,
    pub expr: Expr,
    /// The offers whose rules contain the expression.
    pub offers: OfferSet,
}

/// All predicates over one tag in the rules of one layer.
#[derive(Debug)]
pub struct PredicateGroup {
    pub layer: Layer,
    /// Offers whose rule cannot be evaluated without the tag.
    pub unknown_if_missing: OfferSet,
    /// Offers whose rule tests for the tag's presence.
    pub fail_if_missing: OfferSet,
    /// The range predicates (`<`, `<=`, `>` and `>=`) that are in the layer's columns.
    pub sides: Option<TagSides>,
    /// The other range predicates.
    limits: RangeIndex,
    /// All other predicates, deduplicated.
    others: Box<[(Test, OfferSet)]>,
}

impl PredicateGroup {
    /// Adds offers whose predicates are false for this value to `fail`, and those with an unknown result to `unknown`. Omits `sides`.
    #[inline(always)]
    pub fn apply(&self, value: &TagValue, fail: &mut Bits, unknown: &mut Bits, offers: usize) {
        if !self.limits.is_empty() {
            // Rounding integers beyond 2^53 is harmless, since all indexed limits are smaller.
            match tag_as_f64(value) {
                Some(number) => self.limits.add_failing(number, fail),
                None => self.limits.add_all(unknown),
            }
        }
        for (test, members) in &self.others {
            match test.accepts(value) {
                Some(true) => {}
                Some(false) => members.add_to(fail, offers),
                None => members.add_to(unknown, offers),
            }
        }
    }
}

impl RuleIndex {
    /// Indexes the offers, and registers each tag's groups in `slots`.
    pub fn new(offers: &[Offer], slots: &mut TagSlots) -> RuleIndex {
        let mut builder = RuleIndexBuilder::default();
        let mut unindexed = Bits::empty(offers.len());
        for (ix, offer) in offers.iter().enumerate() {
            let rules = || Layer::ALL.into_iter().filter_map(|layer| Some((layer, layer.rule(offer)?)));
            let has_extras = offer.extras.as_ref().is_some_and(|extras| extras.need_screening());
            if has_extras || rules().any(|(_, rule)| depends_on_offer(rule.reads_context())) {
                unindexed.insert(ix as u32);
                continue;
            }
            for (layer, rule) in rules() {
                for predicate in rule.predicates() {
                    builder.add_predicate(layer, predicate, ix as u32);
                }
                match rule.rest() {
                    Some(Expr::All(conjuncts)) => {
                        conjuncts
                            .iter()
                            .for_each(|conjunct| builder.add_conjunct(layer, conjunct, ix as u32));
                    }
                    Some(conjunct) => builder.add_conjunct(layer, conjunct, ix as u32),
                    None => {}
                }
            }
        }
        builder.finish(offers.len(), slots, unindexed)
    }

    /// Offers that fail in each layer because the customer owns the product.
    pub fn failed_by_owning(&self, product: &str) -> Option<&[OfferSet; 3]> {
        self.owned.get(product)
    }
}

/// Whether any of these `c.*` fields depends on the offer.
pub fn reads_offer_fields(paths: &[Name]) -> bool {
    paths.iter().any(|path| OFFER_FIELDS.contains(&&**path))
}

/// The same for an offer's own rules and formulas, which also read its terms.
pub(super) fn depends_on_offer(paths: &[Name]) -> bool {
    reads_offer_fields(paths) || paths.iter().any(|path| is_offer_term(path))
}

/// The index under construction.
#[derive(Default)]
struct RuleIndexBuilder {
    groups: HashMap<(TagNumber, Layer), GroupBuilder>,
    owned: HashMap<Name, [Vec<u32>; 3]>,
    shared: HashMap<(Layer, String), (Expr, Vec<u32>)>,
}

#[derive(Default)]
struct GroupBuilder {
    unknown_if_missing: Vec<u32>,
    fail_if_missing: Vec<u32>,
    upper: Vec<(f64, u32)>,
    lower: Vec<(f64, u32)>,
    others: HashMap<String, (Test, Vec<u32>)>,
}

impl RuleIndexBuilder {
    fn add_predicate(&mut self, layer: Layer, predicate: &Predicate, offer: u32) {
        let group = self.groups.entry((predicate.tag, layer)).or_default();
        let value_test = match &predicate.test {
            Test::Present => {
                group.fail_if_missing.push(offer);
                return;
            }
            Test::AbsentOr(test) => test,
            test => {
                group.unknown_if_missing.push(offer);
                test
            }
        };
        match limit(value_test) {
            Some(Limit::Upper(limit)) => group.upper.push((limit, offer)),
            Some(Limit::Lower(limit)) => group.lower.push((limit, offer)),
            None => {
                let entry = group.others.entry(format!("{value_test:?}"));
                entry.or_insert_with(|| (value_test.clone(), Vec::new())).1.push(offer);
            }
        }
    }

    fn add_conjunct(&mut self, layer: Layer, conjunct: &Expr, offer: u32) {
        if let Expr::Not(inner) = conjunct
            && let Expr::Owns(product) = &**inner
            && let Expr::Literal(Literal::Text(product)) = &**product
        {
            let lists = self.owned.entry(Name::clone(product)).or_default();
            lists[layer as usize].push(offer);
            return;
        }
        let entry = self.shared.entry((layer, format!("{conjunct:?}")));
        entry.or_insert_with(|| (conjunct.clone(), Vec::new())).1.push(offer);
    }

    fn finish(self, offers: usize, slots: &mut TagSlots, unindexed: Bits) -> RuleIndex {
        let members = |mut list: Vec<u32>| {
            list.sort_unstable();
            list.dedup();
            OfferSet::from_sorted(list, offers)
        };
        let mut builders: Vec<_> = self.groups.into_iter().collect();
        builders.shared_sort_by_key(|(key, _)| *key);
        let mut groups = Vec::with_capacity(builders.len());
        let mut columns: [RuleColumns; 3] = Default::default();
        for ((tag, layer), mut builder) in builders {
            slots.add_group(tag, groups.len() as u32);
            let mut others: Vec<_> = builder.others.into_iter().collect();
            others.shared_sort_by(|(a, _), (b, _)| a.cmp(b));
            groups.push(PredicateGroup {
                layer,
                unknown_if_missing: members(builder.unknown_if_missing),
                fail_if_missing: members(builder.fail_if_missing),
                sides: columns[layer as usize].take([&mut builder.upper, &mut builder.lower], offers),
                limits: RangeIndex::new(builder.upper, builder.lower, offers),
                others: others.into_iter().map(|(_, (test, list))| (test, members(list))).collect(),
            });
        }
        let owned = |layer: usize| self.owned.values().any(|lists| !lists[layer].is_empty());
        let used_layers = Layer::ALL.map(|layer| {
            let is_this_layer = |other: Layer| other == layer;
            groups.iter().any(|group| is_this_layer(group.layer))
                || owned(layer as usize)
                || self.shared.keys().any(|(other, _)| is_this_layer(*other))
        });
        let mut shared: Vec<_> = self.shared.into_iter().collect();
        shared.shared_sort_by(|(a, _), (b, _)| a.cmp(b));
        let shared = shared.into_iter().map(|((layer, _), (expr, list))| SharedExpr {
            layer,
            expr,
            offers: members(list),
        });
        RuleIndex {
            groups: groups.into(),
            columns,
            used_layers,
            owned: self.owned.into_iter().map(|(product, lists)| (product, lists.map(members))).collect(),
            shared: shared.collect(),
            unindexed,
        }
    }
}

/// A comparison as a limit that a number must not exceed.
enum Limit {
    Upper(f64),
    Lower(f64),
}

/// Returns `None` unless the test is a numeric inequality with a limit small enough for integers and floats to compare alike.
fn limit(test: &Test) -> Option<Limit> {
    let Test::Compare(comparison, literal) = test else { return None };
    let limit = literal.scalar().as_number()?;
    if limit.abs() >= (1u64 << 53) as f64 {
        return None;
    }
    // `< x` is `<=` the float just below x, so one kind of bound suffices.
    Some(match comparison {
        Comparison::LessOrEqual => Limit::Upper(limit),
        Comparison::Less => Limit::Upper(limit.next_down()),
        Comparison::GreaterOrEqual => Limit::Lower(-limit),
        Comparison::Greater => Limit::Lower((-limit).next_down()),
        Comparison::Equal | Comparison::NotEqual => return None,
    })
}

/// Evaluates every shared expression once.
pub fn apply_shared(
    shared: &[SharedExpr],
    inputs: &impl RuleInputs,
    fail: &mut [Bits; 3],
    unknown: &mut [Bits; 3],
    offers: usize,
) {
    for conjunct in shared {
        let layer = conjunct.layer as usize;
        match conjunct.expr.holds(inputs) {
            Some(true) => {}
            Some(false) => conjunct.offers.add_to(&mut fail[layer], offers),
            None => conjunct.offers.add_to(&mut unknown[layer], offers),
        }
    }
}
