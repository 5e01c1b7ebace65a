//! The indexed ranker. It gives exactly the full scan's result, at a cost that depends on what the customer matches.
//!
//! 1. `tag_scan`: one pass over the customer's tags finds the failing rules, with `columns`, and each feature's strength.
//! 2. `screen`: runs the stages per class or set of offers, and counts exclusions by reason.
//! 3. `sums`: approximates the survivors' log-odds from rows (lazily) or postings, whichever is cheaper.
//! 4. `learned`: approximates what priors, history and a linear tier add to them.
//! 5. `candidates`: upper bounds from `plain_scan` and `row_scan` leave a few dozen offers. `ties` thins out identical ones.
//! 6. `best`: scores those exactly, and arranges them.
//!
//! Rules are evaluated by the same functions as in the full scan. Buffers are reused, but carry no state between decisions.

mod tag_scan;
mod columns;
mod screen;
mod sums;
mod learned;
mod candidates;
mod plain_scan;
mod row_scan;
mod ties;
mod best;
mod vector_level;

use crate::decision::context::DecisionContext;
use crate::decision::ranking::arbitration::{Lead, ScoredOffer};
use crate::decision::ranking::exploration::CandidatePool;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::reasons::withheld::WithheldCounts;
use crate::decision::{Ranker, Selection};
use candidates::Candidate;
use playbook::affinity::Term;
use playbook::base::limits::ITEMS_MAX;
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use playbook::index::columns::Exceeded;
use playbook::index::rows::ROW_FEATURES;
use playbook::index::values::Factor;
use playbook::layers::Layer;
pub(crate) use screen::Excluded;
use std::cell::RefCell;
pub use vector_level::VectorLevel;

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::default();
}

/// How approximate log-odds are summed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SumStrategy {
    /// Whichever costs less for this customer.
    #[default]
    Cheaper,
    /// For each surviving offer, sum over its features.
    Rows,
    /// For each of the customer's features, add to the sums of all offers that use it.
    Postings,
}

/// Ranks offers with the playbook's index. Borrows this thread's scratch buffers until it is dropped.
#[derive(Debug, Default)]
pub struct Kernel {
    scratch: Scratch,
    strategy: SumStrategy,
    /// What [`Ranker::prepare`] has excluded.
    withheld: WithheldCounts,
    /// Whether it has found offers that only a holdout excludes.
    is_control: bool,
}

/// Working buffers. Only their capacity outlives a decision.
#[derive(Debug, Default)]
struct Scratch {
    level: VectorLevel,
    /// Per predicate group: whether the customer has a fresh value for its tag.
    has_value: Vec<bool>,
    /// By feature: its strength; zero for all but the active ones.
    strengths: Vec<f64>,
    /// The features whose strength is set.
    active: Vec<ActiveFeature>,
    /// Whether this decision sums by rows.
    sums_rows: bool,
    /// `strengths` as `f32`, if it does. There is one for every feature number that a row can hold, so reading needs no bounds check.
    row_strengths: Vec<f32>,
    /// Per layer: the offers whose rule is false.
    fail: [Bits; 3],
    /// Per layer: the offers whose rule cannot be evaluated.
    unknown: [Bits; 3],
    /// Per layer: the limits in its columns that the customer exceeds.
    exceeded: [Exceeded; 3],
    /// Offers that have passed the stages so far.
    survivors: Bits,
    /// Offers that only a holdout excludes.
    held_out: Bits,
    /// A temporary set.
    marked: Bits,
    /// The buffer of [`Bits::members`].
    members: Vec<u32>,
    /// The cached result of each value formula.
    values: Vec<ValueBound>,
    /// The offers that would replace an owned product. The index has no bound of their value, so each is scored exactly.
    upgrades: Vec<u32>,
    /// Per offer: the approximate sum of the terms that were added by postings. Empty if there are none.
    posting_sums: Vec<f32>,
    /// Per offer: its approximate log-odds without affinities. Empty if these are just the priors.
    offsets: Vec<f32>,
    /// Bounds the error of `offsets`.
    offset_slack: f32,
    /// By class of scopes: upper bound of the logarithm of C, plus what the arm adds to that of L.
    context: Vec<f32>,
    /// The offers that a ranking has yet to examine.
    remaining: Bits,
    candidates: Vec<Candidate>,
    scored: Vec<ScoredOffer>,
    /// The best lower bounds, largest first.
    floors: Vec<f32>,
}

/// A feature that the customer has.
#[derive(Clone, Copy, Debug)]
struct ActiveFeature {
    feature: u32,
    strength: f32,
}

/// The cached result of a value formula in this decision.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ValueBound {
    Unevaluated,
    Positive(Factor),
    /// Offers that use the formula are excluded for this reason.
    Excluded(ExclusionReason),
}

impl ValueBound {
    fn from_result(value: Result<f64, ExclusionReason>) -> ValueBound {
        match value {
            Ok(value) if value > 0.0 => ValueBound::Positive(Factor::classify(value)),
            Ok(_) => ValueBound::Excluded(ExclusionReason::NoValue),
            Err(reason) => ValueBound::Excluded(reason),
        }
    }

    fn is_extreme(self) -> bool {
        self == ValueBound::Positive(Factor::Extreme)
    }

    /// The logarithm of the value as an upper bound.
    fn ceiling(self) -> f32 {
        match self {
            ValueBound::Positive(factor) => factor.ceiling(),
            ValueBound::Unevaluated | ValueBound::Excluded(_) => f32::NEG_INFINITY,
        }
    }
}

impl Kernel {
    /// Creates a kernel that uses this thread's scratch buffers.
    pub fn for_current_thread() -> Kernel {
        Kernel::with_strategy(SumStrategy::Cheaper, VectorLevel::default())
    }

    /// Creates a kernel with a fixed strategy and vector level, for comparing them.
    pub fn with_strategy(strategy: SumStrategy, level: VectorLevel) -> Kernel {
        Kernel {
            scratch: Scratch { level, ..SCRATCH.take() },
            strategy,
            withheld: WithheldCounts::default(),
            is_control: false,
        }
    }
}

/// Returns the scratch buffers to the thread.
impl Drop for Kernel {
    fn drop(&mut self) {
        self.scratch.clear_strengths();
        SCRATCH.set(std::mem::take(&mut self.scratch));
    }
}

impl Kernel {
    /// The first offer of [`Ranker::rank`], without ranking the others.
    pub fn best(&mut self, cx: &DecisionContext<'_>) -> Option<ScoredOffer> {
        self.prepare(cx);
        self.best_of(cx, |scratch, candidates| candidates.copy_from(&scratch.survivors))
    }

    /// Runs the stages before the ranking, and reports their exclusions in order.
    pub(crate) fn screen(
        &mut self,
        cx: &DecisionContext<'_>,
        mut observe: &mut dyn FnMut(ExclusionReason, Excluded<'_>),
    ) {
        let index = &cx.inputs.playbook.index;
        let ignored = &mut WithheldCounts::default();
        tag_scan::scan_tags(cx, index, &mut self.scratch);
        screen::screen(cx, index, &mut self.scratch, ignored, &mut observe);
        screen::drop_without_value(cx, index, &mut self.scratch, ignored, &mut observe);
    }

    /// By layer, the offers whose rule is not true.
    pub(crate) fn unmet_rules(&mut self, cx: &DecisionContext<'_>) -> [Bits; 3] {
        let playbook = cx.inputs.playbook;
        let index = &playbook.index;
        tag_scan::scan_tags(cx, index, &mut self.scratch);

        Layer::ALL.map(|layer| {
            let mut unmet = Bits::empty(index.offer_count);
            if index.rules.used_layers[layer as usize] {
                unmet.union_with(&self.scratch.fail[layer as usize]);
                unmet.union_with(&self.scratch.unknown[layer as usize]);
            }
            for ix in index.rules.unindexed.iter() {
                let offer = &playbook.offers[ix as usize];
                if layer
                    .rule(offer)
                    .is_some_and(|rule| rule.holds(&cx.inputs.with_offer(offer)) != Some(true))
                {
                    unmet.insert(ix);
                }
            }
            unmet
        })
    }

    /// The best of the offers that `fill` puts into the set.
    fn best_of(
        &mut self,
        cx: &DecisionContext<'_>,
        fill: impl FnOnce(&Scratch, &mut Bits),
    ) -> Option<ScoredOffer> {
        let mut candidates = std::mem::take(&mut self.scratch.remaining);
        fill(&self.scratch, &mut candidates);

        let index = &cx.inputs.playbook.index;
        let ignored = &mut WithheldCounts::default();
        let ranked = best::select_best(cx, index, &mut self.scratch, &mut candidates, 1, None, ignored);
        self.scratch.remaining = candidates;
        ranked.list.first().copied()
    }
}

impl Ranker for Kernel {
    fn prepare(&mut self, cx: &DecisionContext<'_>) {
        let index = &cx.inputs.playbook.index;
        let Kernel { scratch, withheld, .. } = self;
        *withheld = WithheldCounts::default();
        tag_scan::scan_tags(cx, index, scratch);
        screen::screen(cx, index, scratch, withheld, &mut |_, _: Excluded<'_>| {});
        self.is_control = !scratch.held_out.is_empty();
        screen::drop_without_value(cx, index, scratch, withheld, &mut |_, _: Excluded<'_>| {});
        if self.is_control {
            scratch.held_out.union_with(&scratch.survivors);
        }

        sums::prepare(index, scratch, self.strategy, self.is_control);
        learned::prepare(cx, index, scratch);
        best::compute_context_bounds(cx, index, scratch);
        best::drop_not_finite(cx, index, scratch, withheld);
    }

    fn rank(&mut self, cx: &DecisionContext<'_>, lead: Option<Lead<'_>>) -> Selection {
        let index = &cx.inputs.playbook.index;
        let scratch = &mut self.scratch;
        let mut withheld = self.withheld.clone();
        let pool = CandidatePool::new(cx, &scratch.survivors);

        let mut remaining = std::mem::take(&mut scratch.remaining);
        remaining.copy_from(&scratch.survivors);
        let ranked = best::select_best(cx, index, scratch, &mut remaining, ITEMS_MAX, lead, &mut withheld);
        scratch.remaining = remaining;

        let held_out = |scratch: &Scratch, candidates: &mut Bits| candidates.copy_from(&scratch.held_out);
        let counterfactual =
            self.is_control.then(|| self.best_of(cx, held_out)).flatten().map(|best| best.ix);
        Selection { lead: ranked.lead, list: ranked.list, withheld, counterfactual, pool }
    }

    fn best_first(&mut self, cx: &DecisionContext<'_>) -> Option<usize> {
        let first = |scratch: &Scratch, candidates: &mut Bits| {
            *candidates = best::first_offers(cx, &cx.inputs.playbook.index, &scratch.survivors);
        };
        Some(self.best_of(cx, first)?.ix)
    }

    fn affinities<'a>(
        &self,
        cx: &'a DecisionContext<'_>,
        offer_ix: usize,
        mut visit: impl FnMut(Term<'a>, f64),
    ) {
        let index = &cx.inputs.playbook.index;
        for (feature, weight) in index.affinity.exact_row(offer_ix as u32) {
            let strength = self.scratch.strengths[feature as usize];
            if strength != 0.0 {
                visit(index.affinity.features[feature as usize].term(), weight * strength);
            }
        }
    }
}

impl Scratch {
    /// Resets the buffers for this catalogue. Allocates only if it is larger than any before.
    fn reset(&mut self, index: &OfferIndex) {
        let offers = index.offer_count;
        self.has_value.clear();
        self.has_value.resize(index.rules.groups.len(), false);
        let features = index.affinity.features.len();
        self.clear_strengths();
        self.strengths.resize(features, 0.0);
        if self.row_strengths.is_empty() {
            self.row_strengths = vec![0.0; ROW_FEATURES];
        }
        for (layer, _) in index.rules.used_layers.iter().enumerate().filter(|(_, is_used)| **is_used) {
            self.fail[layer].reset(offers);
            self.unknown[layer].reset(offers);
        }
        self.exceeded = Default::default();
        self.survivors.reset(offers);
        self.survivors.fit_buffer(&mut self.members);
        self.held_out.reset(offers);
        self.upgrades.clear();
        self.values.clear();
        self.values.resize(index.values.formulas as usize, ValueBound::Unevaluated);
        self.context.clear();
        // Reserve for the worst case, in which every offer is a candidate, so that no customer causes a reallocation.
        self.candidates.clear();
        self.candidates.reserve(offers);
        self.scored.clear();
        self.scored.reserve(offers);
        self.floors.clear();
        self.floors.reserve(offers);
        self.posting_sums.clear();
        self.posting_sums.reserve(offers);
        self.active.reserve(features);
    }

    /// Clears only the entries that this decision set, while they are still in the cache.
    fn clear_strengths(&mut self) {
        for ActiveFeature { feature, .. } in self.active.drain(..) {
            self.strengths[feature as usize] = 0.0;
            if let Some(strength) = self.row_strengths.get_mut(feature as usize) {
                *strength = 0.0;
            }
        }
    }
}

#[cfg(test)]
mod tests;
