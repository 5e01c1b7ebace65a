//! An inverted index of offer rules, from customer attributes to the offers that they exclude.
//!
//! A rule is a conjunction. Each conjunct is indexed by tag, by owned product or as a shared expression, and evaluated once for
//! many offers. An offer is evaluated individually if its rules read the offer itself, or if it has relations, a location, a
//! trigger or a volume fit.

use super::bits::{Bits, Members};
use super::limits::Limits;
use super::slots::TagSlots;
use crate::affinity::tag_as_f64;
use crate::base::sort::SharedSort;
use crate::base::value::Name;
use crate::fields::OF_THE_OFFER;
use crate::layers::Layer;
use crate::offer::Offer;
use crate::rules::expr::{Comparison, Expr, Literal};
use crate::rules::{Facts, Predicate, Test};
use crate::{TagNumber, TagValue};
use std::collections::HashMap;

/// The indexed rules of all layers.
#[derive(Debug, Default)]
pub struct RuleIndex {
    /// Predicates over one tag in one layer, by number.
    pub groups: Box<[Group]>,
    /// Offers that fail in a layer when the customer owns the product (`!owns('x')`).
    owned: HashMap<Name, [Members; 3]>,
    /// Expressions that are evaluated once for all offers.
    pub shared: Box<[SharedExpr]>,
    /// By layer: whether some rule is indexed here. No offer fails in the others.
    pub asked: [bool; 3],
    /// Offers evaluated individually up to and including their rules, because these read the offer itself or it has extras.
    pub unindexed: Bits,
}

/// An expression that rules of one layer have as a part.
#[derive(Debug)]
pub struct SharedExpr {
    pub layer: Layer,
    pub expr: Expr,
    /// Whose rules.
    pub offers: Members,
}

/// All predicates over one tag in the rules of one layer.
#[derive(Debug)]
pub struct Group {
    pub layer: Layer,
    /// Offers whose answer is unknown without the tag.
    pub need: Members,
    /// Offers that fail without the tag: they ask for it.
    pub ask: Members,
    /// `t < x`, `t <= x`: failed by what is too large. `t > x`, `t >= x`: failed by what is too small.
    limits: Limits,
    /// Everything else, each test once.
    others: Box<[(Test, Members)]>,
}

impl Group {
    /// Adds offers whose predicates are false for this value to `fail`, and those with an unknown result to `unknown`.
    pub fn apply(&self, value: &TagValue, fail: &mut Bits, unknown: &mut Bits, offers: usize) {
        if !self.limits.is_empty() {
            // Whole numbers beyond 2^53 are rounded, which no limit notices: limits lie below.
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
    pub fn of(offers: &[Offer], slots: &mut TagSlots) -> RuleIndex {
        let mut draft = Draft::default();
        let mut unindexed = Bits::none(offers.len());
        for (ix, offer) in offers.iter().enumerate() {
            let rules = || Layer::ALL.into_iter().filter_map(|layer| Some((layer, layer.rule(offer)?)));
            let asked = offer.extras.as_ref().is_some_and(|extras| extras.need_screening());
            if asked || rules().any(|(_, rule)| reads_the_offer(rule.reads_context())) {
                unindexed.insert(ix as u32);
                continue;
            }
            for (layer, rule) in rules() {
                for predicate in rule.predicates() {
                    draft.predicate(layer, predicate, ix as u32);
                }
                match rule.rest() {
                    Some(Expr::All(parts)) => {
                        parts.iter().for_each(|part| draft.part(layer, part, ix as u32));
                    }
                    Some(part) => draft.part(layer, part, ix as u32),
                    None => {}
                }
            }
        }
        draft.finish(offers.len(), slots, unindexed)
    }

    /// Offers that fail in each layer because the customer owns the product.
    pub fn failed_by_owning(&self, product: &str) -> Option<&[Members; 3]> {
        self.owned.get(product)
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        let group = |group: &Group| {
            let others =
                group.others.iter().map(|(_, members)| members.bytes() + size_of::<(Test, Members)>());
            size_of::<Group>()
                + group.need.bytes()
                + group.ask.bytes()
                + group.limits.bytes()
                + others.sum::<usize>()
        };
        let owned = self.owned.values().flatten().map(|members| members.bytes() + size_of::<Members>());
        let shared = self.shared.iter().map(|shared| shared.offers.bytes() + size_of::<SharedExpr>());
        self.groups.iter().map(group).sum::<usize>() + owned.sum::<usize>() + shared.sum::<usize>()
    }
}

/// Whether what reads these fields of `c.*` can differ from offer to offer.
pub fn reads_the_offer(paths: &[Name]) -> bool {
    paths.iter().any(|path| OF_THE_OFFER.contains(&&**path))
}

/// The index under construction.
#[derive(Default)]
struct Draft {
    groups: HashMap<(TagNumber, Layer), DraftGroup>,
    owned: HashMap<Name, [Vec<u32>; 3]>,
    shared: HashMap<(Layer, String), (Expr, Vec<u32>)>,
}

#[derive(Default)]
struct DraftGroup {
    need: Vec<u32>,
    ask: Vec<u32>,
    below: Vec<(f64, u32)>,
    above: Vec<(f64, u32)>,
    others: HashMap<String, (Test, Vec<u32>)>,
}

impl Draft {
    fn predicate(&mut self, layer: Layer, predicate: &Predicate, offer: u32) {
        let group = self.groups.entry((predicate.tag, layer)).or_default();
        let present = match &predicate.test {
            Test::Present => {
                group.ask.push(offer);
                return;
            }
            Test::AbsentOr(test) => test,
            test => {
                group.need.push(offer);
                test
            }
        };
        match limit(present) {
            Some(Limit::Below(limit)) => group.below.push((limit, offer)),
            Some(Limit::Above(limit)) => group.above.push((limit, offer)),
            None => {
                let known = group.others.entry(format!("{present:?}"));
                known.or_insert_with(|| (present.clone(), Vec::new())).1.push(offer);
            }
        }
    }

    fn part(&mut self, layer: Layer, part: &Expr, offer: u32) {
        if let Expr::Not(inner) = part
            && let Expr::Owns(product) = &**inner
            && let Expr::Literal(Literal::Text(product)) = &**product
        {
            let lists = self.owned.entry(Name::clone(product)).or_default();
            lists[layer as usize].push(offer);
            return;
        }
        let known = self.shared.entry((layer, format!("{part:?}")));
        known.or_insert_with(|| (part.clone(), Vec::new())).1.push(offer);
    }

    fn finish(self, offers: usize, slots: &mut TagSlots, unindexed: Bits) -> RuleIndex {
        let members = |mut list: Vec<u32>| {
            list.sort_unstable();
            list.dedup();
            Members::of(list, offers)
        };
        let mut drafts: Vec<_> = self.groups.into_iter().collect();
        drafts.shared_sort_by_key(|(key, _)| *key);
        let mut groups = Vec::with_capacity(drafts.len());
        for ((tag, layer), draft) in drafts {
            slots.add_group(tag, groups.len() as u32);
            let mut others: Vec<_> = draft.others.into_iter().collect();
            others.shared_sort_by(|(a, _), (b, _)| a.cmp(b));
            groups.push(Group {
                layer,
                need: members(draft.need),
                ask: members(draft.ask),
                limits: Limits::of(draft.below, draft.above, offers),
                others: others.into_iter().map(|(_, (test, list))| (test, members(list))).collect(),
            });
        }
        let owned = |layer: usize| self.owned.values().any(|lists| !lists[layer].is_empty());
        let asked = Layer::ALL.map(|layer| {
            let is_here = |other: Layer| other == layer;
            groups.iter().any(|group| is_here(group.layer))
                || owned(layer as usize)
                || self.shared.keys().any(|(other, _)| is_here(*other))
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
            asked,
            owned: self.owned.into_iter().map(|(product, lists)| (product, lists.map(members))).collect(),
            shared: shared.collect(),
            unindexed,
        }
    }
}

/// A comparison as a limit that a number must not exceed.
enum Limit {
    Below(f64),
    Above(f64),
}

/// `None`: no order of numbers, or a limit so large that whole numbers and others compare differently.
fn limit(test: &Test) -> Option<Limit> {
    let Test::Compare(comparison, literal) = test else { return None };
    let limit = match literal {
        Literal::Int(int) => *int as f64,
        Literal::Number(number) => *number,
        _ => return None,
    };
    if limit.abs() >= (1u64 << 53) as f64 {
        return None;
    }
    // `< x` is `<=` the float just below x, so one kind of bound suffices.
    Some(match comparison {
        Comparison::LessOrEqual => Limit::Below(limit),
        Comparison::Less => Limit::Below(limit.next_down()),
        Comparison::GreaterOrEqual => Limit::Above(-limit),
        Comparison::Greater => Limit::Above((-limit).next_down()),
        Comparison::Equal | Comparison::NotEqual => return None,
    })
}

/// Evaluates every shared expression once.
pub fn apply_shared(
    shared: &[SharedExpr],
    facts: &impl Facts,
    fail: &mut [Bits; 3],
    unknown: &mut [Bits; 3],
    offers: usize,
) {
    for part in shared {
        let layer = part.layer as usize;
        match part.expr.holds(facts) {
            Some(true) => {}
            Some(false) => part.offers.add_to(&mut fail[layer], offers),
            None => part.offers.add_to(&mut unknown[layer], offers),
        }
    }
}
