//! The indexed ranker. It gives exactly the full scan's result, at a cost that depends on what the customer matches.
//!
//! 1. `look`: one pass over the customer's tags finds the failing rules and each feature's strength.
//! 2. `screen`: runs the stages per class or set of offers, and counts exclusions by reason.
//! 3. `sums`: approximates the survivors' log-odds from rows (lazily) or postings, whichever is cheaper.
//! 4. `best`: upper bounds leave a few dozen candidates, which are scored exactly and arranged.
//!
//! Rules are evaluated by the same functions as in the full scan. Buffers are reused, but carry no state between decisions.

mod look;
mod screen;
mod sums;
mod best;

use crate::decision::arbitration::{Lead, ScoredOffer, sample_candidate};
use crate::decision::offer_checks::Case;
use crate::decision::reason::ExclusionReason;
use crate::decision::withheld::Withholding;
use crate::decision::{Ranker, Selection};
use best::Candidate;
use playbook::TagNumber;
use playbook::base::limits::ITEMS_MAX;
use playbook::index::OfferIndex;
use playbook::index::bits::Bits;
use playbook::index::worth::Factor;
use std::cell::RefCell;

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::default();
}

/// How approximate log-odds are summed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SumForm {
    /// Whichever costs less for this customer.
    #[default]
    Cheaper,
    /// Survivor by survivor, from what each looks at.
    Rows,
    /// Feature by feature, into sums of all offers.
    Postings,
}

/// Chooses with the playbook's index. Holds this thread's memory until it is dropped.
#[derive(Debug, Default)]
pub struct Kernel {
    scratch: Scratch,
    form: SumForm,
}

/// Working buffers. Only their capacity outlives a decision.
#[derive(Debug, Default)]
struct Scratch {
    /// By group of predicates: whether the customer has the tag they are about, fresh.
    present: Vec<bool>,
    /// By feature: its strength; zero for all but the active ones.
    strengths: Vec<f64>,
    /// Features with a strength of their own.
    active: Vec<ActiveFeature>,
    /// By feature: its strength, rounded: half as much memory to go through. Filled only when rows are added up.
    short_strengths: Vec<f32>,
    /// By layer: offers whose rule says no.
    fail: [Bits; 3],
    /// By layer: offers whose rule can't say.
    unknown: [Bits; 3],
    /// Offers that have passed the stages so far.
    survivors: Bits,
    /// Offers that only a control group holds back.
    held_out: Bits,
    /// A temporary set.
    marked: Bits,
    /// By formula: what is known of its value.
    values: Vec<WorthBound>,
    /// By offer: the short sum of its terms, without the prior.
    sums: Vec<f32>,
    /// Offers whose sum is known.
    summed: Bits,
    /// By class of context weights: upper bound of the logarithm of C.
    context: Vec<f32>,
    candidates: Vec<Candidate>,
    scored: Vec<ScoredOffer>,
    /// The best lower bounds, largest first.
    floors: Vec<f32>,
}

/// A feature that the customer has.
#[derive(Clone, Copy, Debug)]
struct ActiveFeature {
    feature: u32,
    /// Rounded.
    strength: f32,
}

/// What is known of a formula's value in this decision.
#[derive(Clone, Copy, Debug, PartialEq)]
enum WorthBound {
    /// Not evaluated yet.
    Unasked,
    /// It is above zero.
    Some(Factor),
    /// Offers with it leave.
    None(ExclusionReason),
}

impl WorthBound {
    fn of(value: Result<f64, ExclusionReason>) -> WorthBound {
        match value {
            Ok(value) if value > 0.0 => WorthBound::Some(Factor::of(value)),
            Ok(_) => WorthBound::None(ExclusionReason::NoValue),
            Err(reason) => WorthBound::None(reason),
        }
    }

    fn is_odd(self) -> bool {
        self == WorthBound::Some(Factor::Odd)
    }

    /// The logarithm of the value as an upper bound.
    fn ceiling(self) -> f32 {
        match self {
            WorthBound::Some(factor) => factor.ceiling(),
            WorthBound::Unasked | WorthBound::None(_) => f32::NEG_INFINITY,
        }
    }
}

impl Kernel {
    /// The kernel in this thread's memory.
    pub fn in_this_thread() -> Kernel {
        Kernel::of_form(SumForm::Cheaper)
    }

    /// The same, with a form of its own: for comparing them.
    pub fn of_form(form: SumForm) -> Kernel {
        Kernel { scratch: SCRATCH.take(), form }
    }
}

/// Gives the memory back to the thread.
impl Drop for Kernel {
    fn drop(&mut self) {
        self.scratch.forget_strengths();
        SCRATCH.set(std::mem::take(&mut self.scratch));
    }
}

impl Ranker for Kernel {
    fn select(&mut self, case: &Case<'_>, lead: Option<Lead<'_>>) -> Selection {
        let index = &case.facts.playbook.index;
        let scratch = &mut self.scratch;
        let mut withheld = Withholding::default();
        look::look(case, index, scratch);
        screen::screen(case, index, scratch, &mut withheld);
        let is_control = !scratch.held_out.is_empty();
        screen::drop_worthless(case, index, scratch, &mut withheld);
        if is_control {
            scratch.held_out.add(&scratch.survivors);
        }
        sums::prepare(index, scratch, self.form, is_control);
        best::weigh_context(case, index, scratch);
        best::drop_not_finite(case, index, scratch, &mut withheld);
        let mut survivors = std::mem::take(&mut scratch.survivors);
        let may_be_shown = survivors.len();
        let any = sample_candidate(case, may_be_shown).and_then(|place| survivors.iter().nth(place));
        let any = any.map(|offer| offer as usize);
        let arranged = best::best(case, index, scratch, &mut survivors, ITEMS_MAX, lead, &mut withheld);
        scratch.survivors = survivors;
        let ghost = is_control.then(|| {
            let mut would_be = std::mem::take(&mut scratch.held_out);
            let nobody = &mut Withholding::default();
            let ghost = best::best(case, index, scratch, &mut would_be, 1, None, nobody);
            scratch.held_out = would_be;
            ghost.list.first().map(|best| best.ix)
        });
        let (lead, list) = (arranged.lead, arranged.list);
        Selection {
            lead,
            list,
            withheld,
            counterfactual: ghost.flatten(),
            candidate_count: may_be_shown,
            sampled_ix: any,
        }
    }

    fn contributions(&self, case: &Case<'_>, offer_ix: usize, mut each: impl FnMut(TagNumber, f64)) {
        let index = &case.facts.playbook.index;
        for (feature, weight) in index.affinity.exact_row(offer_ix as u32) {
            let strength = self.scratch.strengths[feature as usize];
            if strength != 0.0 {
                each(index.affinity.features[feature as usize].tag, weight * strength);
            }
        }
        if let Some(learned) = case.learned() {
            learned.model.contributions(offer_ix, learned.held, each);
        }
    }
}

impl Scratch {
    /// Ready for a decision over this catalogue. Allocates only when the catalogue is larger than any before.
    fn begin(&mut self, index: &OfferIndex) {
        let offers = index.offers;
        self.present.clear();
        self.present.resize(index.rules.groups.len(), false);
        let features = index.affinity.features.len();
        self.forget_strengths();
        self.strengths.resize(features, 0.0);
        self.short_strengths.resize(index.affinity.rows.cut.numbers(), 0.0);
        for (layer, _) in index.rules.asked.iter().enumerate().filter(|(_, asked)| **asked) {
            self.fail[layer].reset(offers);
            self.unknown[layer].reset(offers);
        }
        self.survivors.reset(offers);
        self.held_out.reset(offers);
        self.values.clear();
        self.values.resize(index.worth.formulas as usize, WorthBound::Unasked);
        self.context.clear();
        // At worst every offer is a candidate: room for all, so that no customer makes it grow.
        self.candidates.clear();
        self.candidates.reserve(offers);
        self.scored.clear();
        self.scored.reserve(offers);
        self.floors.clear();
        self.floors.reserve(offers);
        self.active.reserve(features);
    }

    /// Clears only the entries that this decision set, while they are still in the cache.
    fn forget_strengths(&mut self) {
        for ActiveFeature { feature, .. } in self.active.drain(..) {
            self.strengths[feature as usize] = 0.0;
            self.short_strengths[feature as usize] = 0.0;
        }
    }
}

#[cfg(test)]
mod tests;
