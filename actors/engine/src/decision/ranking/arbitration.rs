//! Arbitration: ranks offers by priority = P x C x V x L and selects the best.
//!
//! The order is exact and total; nothing is sampled.

use crate::decision::context::DecisionContext;
use crate::decision::price_plan::PlanInputs;
use crate::decision::ranking::exploration::CandidatePool;
use crate::decision::ranking::presented::find_displaced;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::replacement::OwnedPlans;
use crate::decision::stages::{place, relations};
use crate::effects::CapUse;
use crate::profile::context::DecisionInputs;
use crate::profile::context::quote::has_all_inputs;
use learning::scoring_time::RESCORED_MAX;
use playbook::arms::tie_break;
use playbook::base::decision_request::Direction;
use playbook::base::limits::ITEMS_MAX;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::offer::{ContextWeight, Offer, OfferKind};
use playbook::{Name, Rule};
use smallvec::SmallVec;
use std::cmp::Ordering;

/// Inline capacity for active context weights.
const INLINE_WEIGHTS: usize = 8;
/// Inline capacity for applicable caps.
const INLINE_CAPS: usize = 8;

/// Offers of one decision, in order.
pub type RankedList = SmallVec<ScoredOffer, ITEMS_MAX>;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScoredOffer {
    /// The offer's index in the playbook.
    pub ix: usize,
    /// P, a probability.
    pub propensity: f64,
    /// C, a factor.
    pub context_weight: f64,
    /// V, in units of the active KPI.
    pub value: f64,
    /// L, a factor.
    pub lever: f64,
    /// P x C x V x L, or effect x C x L.
    pub priority: f64,
}

impl ScoredOffer {
    /// Replaces the propensity and recomputes the priority.
    #[must_use]
    pub fn with_propensity(self, propensity: f64) -> ScoredOffer {
        let priority = propensity * self.context_weight * self.value * self.lever;
        ScoredOffer { propensity, priority, ..self }
    }
}

/// The offer to put first in the list.
#[derive(Clone, Copy, Debug)]
pub enum Lead<'a> {
    /// An offer that leads if it passes all stages and the caps have room.
    Chosen(&'a Name),
    /// A presented offer. It skips the stages, but the caps must have room.
    Presented(ScoredOffer),
}

/// The best offers in order, and why the others are not among them.
#[derive(Debug, Default)]
pub struct Ranking {
    /// The designated first offer, if it may be shown. It is not in `list`.
    pub lead: Option<ScoredOffer>,
    /// Best first.
    pub list: RankedList,
    /// Offers that were scored but not listed, best first.
    pub unlisted: Vec<(ScoredOffer, ExclusionReason)>,
    /// Offers without a positive, finite score.
    pub unscored: Vec<(usize, ExclusionReason)>,
    /// The scored offers.
    pub pool: CandidatePool,
}

/// Orders offers by descending priority. The order is total and identical on every node.
pub fn by_priority(cx: &DecisionContext<'_>, a: &ScoredOffer, b: &ScoredOffer) -> Ordering {
    let offers = &cx.inputs.playbook.offers;
    let tie = || {
        let hash = |candidate: &ScoredOffer| tie_break(&offers[candidate.ix].id, cx.inputs.customer.id());
        hash(b).cmp(&hash(a)).then(a.ix.cmp(&b.ix))
    };
    b.priority.total_cmp(&a.priority).then_with(tie)
}

/// Builds the ranked list. Offers are added best first while their family and the caps have room.
#[derive(Debug)]
pub struct RankedListBuilder<'a> {
    /// The offer that leads; not in `list`.
    pub lead: Option<ScoredOffer>,
    /// Best first.
    pub list: RankedList,
    limit: usize,
    /// The playbook indices of all listed offers, including the lead.
    listed: SmallVec<usize, ITEMS_MAX>,
    families: SmallVec<(&'a str, usize), ITEMS_MAX>,
    capacity: ImpressionCapacity<'a>,
}

impl<'a> RankedListBuilder<'a> {
    /// Creates an empty list for at most `limit` offers, including the lead.
    pub fn new(cx: &DecisionContext<'a>, limit: usize) -> Self {
        RankedListBuilder {
            lead: None,
            list: RankedList::new(),
            limit,
            listed: SmallVec::new(),
            families: SmallVec::new(),
            capacity: ImpressionCapacity::new(cx),
        }
    }

    /// Puts an offer first, counting it against its family and the caps. Returns `false` if it may not lead.
    pub fn try_set_lead(&mut self, cx: &DecisionContext<'a>, candidate: ScoredOffer) -> bool {
        let offer = &cx.inputs.playbook.offers[candidate.ix];
        if offer.kind == OfferKind::Nothing || self.capacity.take(cx, &candidate).is_err() {
            return false;
        }
        self.families.push((&offer.family, 1));
        self.listed.push(candidate.ix);
        self.lead = Some(candidate);
        true
    }

    /// Appends the next best offer, or returns the reason why it is excluded.
    pub fn try_push(&mut self, cx: &DecisionContext<'a>, candidate: ScoredOffer) -> Option<ExclusionReason> {
        if self.is_full() {
            return Some(ExclusionReason::Outranked);
        }
        let offer = &cx.inputs.playbook.offers[candidate.ix];
        if offer.kind == OfferKind::Nothing {
            // The list ends here.
            self.limit = self.listed.len();
            return Some(ExclusionReason::Silence);
        }
        let family = self.families.iter().position(|(family, _)| **family == *offer.family);
        if family.is_some_and(|family| self.families[family].1 >= cx.inputs.playbook.family_max) {
            return Some(ExclusionReason::FamilyMax);
        }
        if let Some(other) = relations::rival_among(offer, &self.listed) {
            return Some(ExclusionReason::Rival(other));
        }
        if let Err(reason) = self.capacity.take(cx, &candidate) {
            return Some(reason);
        }
        match family {
            Some(family) => self.families[family].1 += 1,
            None => self.families.push((&offer.family, 1)),
        }
        self.listed.push(candidate.ix);
        self.list.push(candidate);
        None
    }

    /// Calls `push_first`, which lists the offers of context weights with `first`, and keeps a place behind them for a presented offer.
    /// Returns the index of that offer if it was listed.
    pub fn list_first(
        &mut self,
        cx: &DecisionContext<'a>,
        push_first: impl FnOnce(&mut Self),
    ) -> Option<usize> {
        let displaced = find_displaced(cx).map(|(_, scored)| scored);
        let displaced = displaced.filter(|scored| self.limit > 1 && !self.listed.contains(&scored.ix));

        let reserved = usize::from(displaced.is_some());
        self.limit -= reserved;
        push_first(self);
        self.limit += reserved;

        let displaced = displaced?;
        let has_first = self.listed.iter().any(|ix| cx.comes_first(&cx.inputs.playbook.offers[*ix]));
        (has_first && self.try_push(cx, displaced).is_none()).then_some(displaced.ix)
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    pub fn is_full(&self) -> bool {
        self.listed.len() >= self.limit
    }

    /// The families that have reached `family_max`.
    pub fn full_families(&self, family_max: usize) -> impl Iterator<Item = &'a str> {
        self.families.iter().filter(move |(_, count)| *count >= family_max).map(|(family, _)| *family)
    }

    /// Whether caps alone can exclude offers: some cap is full, and none reserves its last slot.
    pub fn has_full_caps(&self) -> bool {
        let reserves_last =
            |(cap, _, remaining): &(&Cap, usize, u32)| *remaining == 1 && cap.reserve.is_some();
        self.capacity.caps.iter().any(|(_, _, remaining)| *remaining == 0)
            && !self.capacity.caps.iter().any(reserves_last)
    }

    /// Whether the caps have room for one more like this offer.
    pub fn has_room(&self, cx: &DecisionContext<'_>, offer: &Offer) -> bool {
        let candidate = cx.candidate(offer);
        !self.capacity.caps.iter().any(|(cap, _, remaining)| *remaining == 0 && candidate.counts_in(cap))
    }
}

/// Reranks the best offers, if a model rescores them. The rest keep their order.
pub fn rescore(
    cx: &DecisionContext<'_>,
    scored: &mut [ScoredOffer],
    model_score: impl Fn(&ScoredOffer) -> ScoredOffer,
) {
    if !cx.rescores() {
        return;
    }
    let best = scored.len().min(RESCORED_MAX);
    scored[..best].iter_mut().for_each(|candidate| *candidate = model_score(candidate));
    scored[..best].sort_unstable_by(|a, b| by_priority(cx, a, b));
}

/// Builds the list from offers sorted by the ranking model, best first. For `model_score`, see [`rescore`].
pub fn arrange<'a>(
    cx: &DecisionContext<'a>,
    mut scored: Vec<ScoredOffer>,
    limit: usize,
    lead: Option<Lead<'_>>,
    model_score: impl Fn(&ScoredOffer) -> ScoredOffer,
) -> Ranking {
    let offers = &cx.inputs.playbook.offers;
    let mut builder = RankedListBuilder::new(cx, limit);
    let leading = lead.and_then(|lead| match lead {
        Lead::Presented(candidate) => Some(candidate),
        Lead::Chosen(id) => scored.iter().find(|candidate| offers[candidate.ix].id == *id).map(&model_score),
    });
    if let Some(leading) = leading.filter(|leading| builder.try_set_lead(cx, *leading)) {
        scored.retain(|other| other.ix != leading.ix);
    }

    let mut unlisted = Vec::new();
    let mut push_all = |builder: &mut RankedListBuilder<'a>, mut scored: Vec<ScoredOffer>| {
        rescore(cx, &mut scored, &model_score);
        scored.iter_mut().skip(RESCORED_MAX).for_each(|candidate| *candidate = model_score(candidate));
        for candidate in scored {
            unlisted.extend(builder.try_push(cx, candidate).map(|reason| (candidate, reason)));
        }
    };

    let first = scored.extract_if(.., |candidate| cx.comes_first(&offers[candidate.ix])).collect();
    if let Some(displaced) = builder.list_first(cx, |builder| push_all(builder, first)) {
        scored.retain(|other| other.ix != displaced);
    }
    push_all(&mut builder, scored);
    Ranking { lead: builder.lead, list: builder.list, unlisted, ..Ranking::default() }
}

/// P x C x V x L of one offer.
///
/// # Errors
/// Fails if the offer's value is not positive or its priority is not finite.
pub fn score(
    cx: &DecisionContext<'_>,
    ix: usize,
    propensity: f64,
    weights: &[&ContextWeight],
) -> Result<ScoredOffer, ExclusionReason> {
    let offer = &cx.inputs.playbook.offers[ix];
    let value = value(cx, offer)?;
    if value <= 0.0 {
        return Err(ExclusionReason::NoValue);
    }
    let context_weight = context_weight(offer, weights);
    let lever = cx.lever(offer);
    let priority = propensity * context_weight * value * lever;
    if !priority.is_finite() {
        return Err(ExclusionReason::NotFinite);
    }
    Ok(ScoredOffer { ix, propensity, context_weight, value, lever, priority })
}

/// V: the offer's value in units of the active KPI, less that of the product that it replaces. 0 if it has no value formula.
///
/// # Errors
/// Fails if an input of the formula is missing, the formula divides by zero or overflows, or the offer is no upgrade.
pub fn value(cx: &DecisionContext<'_>, offer: &Offer) -> Result<f64, ExclusionReason> {
    value_from_inputs(&cx.inputs.with_offer(offer), offer)
}

/// Whether one offer passes the screening and has a positive value.
pub(crate) fn check_one(cx: &DecisionContext<'_>, ix: usize) -> Result<(), ExclusionReason> {
    let offer = &cx.inputs.playbook.offers[ix];
    cx.screen(offer)?;
    if value(cx, offer)? > 0.0 { Ok(()) } else { Err(ExclusionReason::NoValue) }
}

/// Like [`value`], for `inputs` that already refer to the offer.
pub fn value_from_inputs(inputs: &DecisionInputs<'_>, offer: &Offer) -> Result<f64, ExclusionReason> {
    let value = own_value(inputs, offer)?;
    if value > 0.0 && offer.replaces_family() {
        return OwnedPlans::in_family(&offer.family, inputs).added_value(offer, value);
    }
    Ok(value)
}

/// The result of the offer's value formula, whatever the offer replaces.
pub(crate) fn own_value(inputs: &DecisionInputs<'_>, offer: &Offer) -> Result<f64, ExclusionReason> {
    let Some(formula) = &offer.value else { return Ok(0.0) };
    let inputs = PlanInputs::new(offer, formula, inputs);
    let reason = || {
        if has_all_inputs(formula, &inputs) { ExclusionReason::NotFinite } else { ExclusionReason::NoValue }
    };
    formula.value(&inputs).ok_or_else(reason)
}

/// Like [`own_value`], for a sale. Only the value of a table's row follows the price that is paid.
pub(crate) fn value_at_price(inputs: &DecisionInputs<'_>, offer: &Offer, price: Option<f64>) -> Option<f64> {
    match (offer.extras.as_ref().and_then(|extras| extras.value_by_price.as_ref()), price) {
        (Some(formula), Some(price)) => formula.value(&PlanInputs::with_price(inputs, price)),
        _ => own_value(inputs, offer).ok(),
    }
}

/// C: 1 plus the weights, in percent, whose scope includes the offer. Never negative.
pub fn context_weight(offer: &Offer, weights: &[&ContextWeight]) -> f64 {
    let applicable = weights.iter().filter(|weight| weight.scope.includes(offer));
    (1.0 + applicable.map(|weight| weight.weight).sum::<f64>() / 100.0).max(0.0)
}

/// The context weights whose condition is true, in playbook order.
pub fn active_weights<'a>(cx: &DecisionContext<'a>) -> SmallVec<&'a ContextWeight, INLINE_WEIGHTS> {
    let inputs = &cx.inputs;
    inputs.playbook.context_weights.iter().filter(|weight| weight.when.holds(inputs) == Some(true)).collect()
}

/// A fingerprint of the active weights that depend on the context rather than the channel. The top recommendation stays the same
/// across channels while it is unchanged.
pub fn context_fingerprint(inputs: &DecisionInputs<'_>) -> u64 {
    let reads_channel = |rule: &Rule| {
        rule.reads_context().iter().any(|path| matches!(&**path, "channel" | "placement" | "direction"))
    };
    let weights = inputs.playbook.context_weights.iter().enumerate();
    // A top recommendation based on tags must not be reused where tags are not permitted, and vice versa.
    let basis = [inputs.basis as u8];
    let bytes = weights
        .filter(|(_, weight)| !reads_channel(&weight.when) && weight.when.holds(inputs) == Some(true))
        .flat_map(|(ix, _)| (ix as u64).to_le_bytes())
        .chain(place::fingerprint_bytes(inputs))
        .chain(basis)
        .collect::<Vec<u8>>();
    xxhash_rust::xxh3::xxh3_64(&bytes)
}

/// Remaining cap capacity as the list grows. Every displayed item takes a slot. Of an outbound list only the first does, and full
/// caps were checked earlier, so only a reserved last slot matters.
#[derive(Debug)]
struct ImpressionCapacity<'a> {
    /// Each cap with its index in `DecisionContext::caps` and its remaining slots.
    caps: SmallVec<(&'a Cap, usize, u32), INLINE_CAPS>,
    direction: Direction,
}

impl<'a> ImpressionCapacity<'a> {
    fn new(cx: &DecisionContext<'a>) -> Self {
        let direction = cx.inputs.request.direction;
        let is_relevant = |cap: &Cap| {
            cap.counts != CountedContacts::Accepted
                && (direction == Direction::Inbound || cap.reserve.is_some())
        };
        let capacity = |(ix, (cap, usage)): (usize, &(&'a Cap, CapUse))| {
            is_relevant(cap).then_some((*cap, ix, usage.limit.saturating_sub(usage.used)))
        };
        ImpressionCapacity {
            caps: cx.policy.caps.iter().enumerate().filter_map(capacity).collect(),
            direction,
        }
    }

    /// Takes a slot in every cap that matches the offer, or in none if any of them has no room.
    fn take(&mut self, cx: &DecisionContext<'_>, candidate: &ScoredOffer) -> Result<(), ExclusionReason> {
        let offer = &cx.inputs.playbook.offers[candidate.ix];
        if self.caps.is_empty() {
            return Ok(());
        }

        let contact = cx.candidate(offer);
        let matching: SmallVec<usize, INLINE_CAPS> =
            (0..self.caps.len()).filter(|cap_ix| contact.counts_in(self.caps[*cap_ix].0)).collect();
        for cap_ix in &matching {
            let (cap, ix, remaining) = self.caps[*cap_ix];
            if remaining == 0 {
                return Err(ExclusionReason::CapFilledByList);
            }
            if remaining == 1 && cap.reserve.is_some_and(|reserve| candidate.priority < reserve) {
                return Err(ExclusionReason::ReservePrice(ix));
            }
        }
        if self.direction == Direction::Inbound {
            matching.into_iter().for_each(|cap_ix| self.caps[cap_ix].2 -= 1);
        }
        Ok(())
    }
}
