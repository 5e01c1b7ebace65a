//! Arbitration: ranks offers by priority = P x C x V x L and selects the best.
//!
//! The order is exact and total; nothing is sampled.

use crate::decision::contact_policy::{binds, is_capped};
use crate::decision::context::CaseFacts;
use crate::decision::offer_checks::{Case, reserves_last_slot};
use crate::decision::price_plan::PlanFacts;
use crate::decision::reason::ExclusionReason;
use crate::decision::{CapUse, place, relations};
use learning::scoring_time::RESCORED_MAX;
use playbook::arms::{sample_offer_index, tie_break};
use playbook::base::decision_request::Direction;
use playbook::base::limits::ITEMS_MAX;
use playbook::base::value::Name;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::offer::{ContextWeight, Offer, OfferKind, OfferScope};
use playbook::{Facts, Formula, Rule};
use smallvec::SmallVec;
use std::cmp::Ordering;

/// Inline capacity for active context weights.
const WEIGHTS: usize = 8;
/// Inline capacity for applicable caps.
const CAPS: usize = 8;

/// Offers of one decision, in order.
pub type RankedList = SmallVec<[ScoredOffer; ITEMS_MAX]>;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScoredOffer {
    /// The offer's place in the playbook.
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
    /// The same with another probability.
    #[must_use]
    pub fn with_propensity(self, propensity: f64) -> ScoredOffer {
        let priority = propensity * self.context_weight * self.value * self.lever;
        ScoredOffer { propensity, priority, ..self }
    }
}

/// The offer that is to lead the list.
#[derive(Clone, Copy, Debug)]
pub enum Lead<'a> {
    /// This one, if it passes all stages and the caps have room.
    Chosen(&'a Name),
    /// A presented offer. It skips the stages, but the caps must have room.
    Presented(ScoredOffer),
}

/// The best offers in order, and why the others are not among them.
#[derive(Debug, Default)]
pub struct Ranking {
    /// The offer that was to lead, if it may be shown; not in `list`.
    pub lead: Option<ScoredOffer>,
    /// Best first.
    pub list: RankedList,
    /// Scored and not listed, best first.
    pub beaten: Vec<(ScoredOffer, ExclusionReason)>,
    /// Not even scored.
    pub worthless: Vec<(usize, ExclusionReason)>,
    /// Offers that were scored.
    pub may_be_shown: usize,
    /// One of them, sampled uniformly; `None`: not needed.
    pub any: Option<usize>,
}

/// Which of two offers comes first: the order is total and equal on every node.
pub fn by_priority(case: &Case<'_>, a: &ScoredOffer, b: &ScoredOffer) -> Ordering {
    let offers = &case.facts.playbook.offers;
    let tie = || {
        let hash = |one: &ScoredOffer| tie_break(&offers[one.ix].id, case.facts.customer.id());
        hash(b).cmp(&hash(a)).then(a.ix.cmp(&b.ix))
    };
    b.priority.total_cmp(&a.priority).then_with(tie)
}

/// The list as it fills: offers are taken best first, as long as their family and the caps have places.
#[derive(Debug)]
pub struct Arrangement<'a> {
    /// The offer that leads; not in `list`.
    pub lead: Option<ScoredOffer>,
    /// Best first.
    pub list: RankedList,
    limit: usize,
    /// All offers of the list, the leading one included, by place in the playbook.
    listed: SmallVec<[usize; ITEMS_MAX]>,
    families: SmallVec<[(&'a str, usize); ITEMS_MAX]>,
    room: ImpressionCapacity<'a>,
}

impl<'a> Arrangement<'a> {
    /// An empty list with room for `limit`, the leading one included.
    pub fn new(case: &Case<'a>, limit: usize) -> Self {
        Arrangement {
            lead: None,
            list: RankedList::new(),
            limit,
            listed: SmallVec::new(),
            families: SmallVec::new(),
            room: ImpressionCapacity::of(case),
        }
    }

    /// Lets an offer lead, before all others: it claims its place in its family and in the caps. Whether it may.
    pub fn lead_with(&mut self, case: &Case<'a>, one: ScoredOffer) -> bool {
        let offer = &case.facts.playbook.offers[one.ix];
        if offer.kind == OfferKind::Nothing || self.room.take(case, &one).is_err() {
            return false;
        }
        self.families.push((&offer.family, 1));
        self.listed.push(one.ix);
        self.lead = Some(one);
        true
    }

    /// Takes the next best offer into the list, unless there is a reason not to.
    pub fn take(&mut self, case: &Case<'a>, one: ScoredOffer) -> Option<ExclusionReason> {
        if self.is_full() {
            return Some(ExclusionReason::Outranked);
        }
        let offer = &case.facts.playbook.offers[one.ix];
        if offer.kind == OfferKind::Nothing {
            // The list ends here.
            self.limit = self.listed.len();
            return Some(ExclusionReason::Silence);
        }
        let family = self.families.iter().position(|(family, _)| **family == *offer.family);
        if family.is_some_and(|family| self.families[family].1 >= case.facts.playbook.family_max) {
            return Some(ExclusionReason::FamilyMax);
        }
        if let Some(other) = relations::rival_among(offer, &self.listed) {
            return Some(ExclusionReason::Rival(other));
        }
        if let Err(reason) = self.room.take(case, &one) {
            return Some(reason);
        }
        match family {
            Some(family) => self.families[family].1 += 1,
            None => self.families.push((&offer.family, 1)),
        }
        self.listed.push(one.ix);
        self.list.push(one);
        None
    }

    pub fn is_full(&self) -> bool {
        self.listed.len() >= self.limit
    }

    /// Families that have all their places.
    pub fn full_families(&self, family_max: usize) -> impl Iterator<Item = &'a str> {
        self.families.iter().filter(move |(_, count)| *count >= family_max).map(|(family, _)| *family)
    }

    /// Whether caps alone can exclude offers: some cap is full, and none reserves its last slot.
    pub fn has_full_caps(&self) -> bool {
        let keeps = |(cap, _, left): &(&Cap, usize, u32)| *left == 1 && cap.reserve.is_some();
        self.room.caps.iter().any(|(_, _, left)| *left == 0) && !self.room.caps.iter().any(keeps)
    }

    /// Whether the caps have room for one more like this offer.
    pub fn has_room(&self, case: &Case<'_>, offer: &Offer) -> bool {
        let facts = case.facts.with(offer);
        let is_full = |(cap, _, left): &(&Cap, usize, u32)| *left == 0 && binds(&cap.matches, &facts);
        !is_capped(&offer.purpose) || !self.room.caps.iter().any(is_full)
    }
}

/// Which of so many offers, in the order of the playbook, is the one that this decision may try.
pub fn any_of(case: &Case<'_>, offers: usize) -> Option<usize> {
    (offers > 0 && case.explores_all_offers()).then(|| sample_offer_index(case.decision_id(), offers))
}

/// Reranks the base tier's best offers by the learned model, if any; the rest keep their order. `again` scores an offer with that
/// model.
pub fn rescore(case: &Case<'_>, scored: &mut [ScoredOffer], again: impl Fn(&ScoredOffer) -> ScoredOffer) {
    if !case.rescores() {
        return;
    }
    let best = scored.len().min(RESCORED_MAX);
    scored[..best].iter_mut().for_each(|one| *one = again(one));
    scored[..best].sort_unstable_by(|a, b| by_priority(case, a, b));
}

/// Builds the list from offers sorted by the base tier, best first. For `again`, see [`rescore`].
pub fn arrange(
    case: &Case<'_>,
    mut scored: Vec<ScoredOffer>,
    limit: usize,
    lead: Option<Lead<'_>>,
    again: impl Fn(&ScoredOffer) -> ScoredOffer,
) -> Ranking {
    let offers = &case.facts.playbook.offers;
    let mut arrangement = Arrangement::new(case, limit);
    let leading = lead.and_then(|lead| match lead {
        Lead::Presented(one) => Some(one),
        Lead::Chosen(id) => scored.iter().find(|one| offers[one.ix].id == *id).map(&again),
    });
    if let Some(leading) = leading.filter(|leading| arrangement.lead_with(case, *leading)) {
        scored.retain(|other| other.ix != leading.ix);
    }
    rescore(case, &mut scored, &again);
    scored.iter_mut().skip(RESCORED_MAX).for_each(|one| *one = again(one));
    let mut beaten = Vec::new();
    for one in scored {
        beaten.extend(arrangement.take(case, one).map(|reason| (one, reason)));
    }
    Ranking { lead: arrangement.lead, list: arrangement.list, beaten, ..Ranking::default() }
}

/// P x C x V x L of one offer.
///
/// # Errors
/// Why it has no place in the order: its value is not above 0, or its priority is not a number.
pub fn score(
    case: &Case<'_>,
    ix: usize,
    propensity: f64,
    weights: &[&ContextWeight],
) -> Result<ScoredOffer, ExclusionReason> {
    let offer = &case.facts.playbook.offers[ix];
    let value = value(case, offer)?;
    if value <= 0.0 {
        return Err(ExclusionReason::NoValue);
    }
    let context_weight = context_weight(offer, weights);
    let lever = case.lever(offer);
    let priority = propensity * context_weight * value * lever;
    if !priority.is_finite() {
        return Err(ExclusionReason::NotFinite);
    }
    Ok(ScoredOffer { ix, propensity, context_weight, value, lever, priority })
}

/// V: what the offer is worth in units of the active KPI; without a value it is worth nothing.
///
/// # Errors
/// Why its formula gives no number: something it reads is missing, or it divides by zero or grows beyond all numbers.
pub fn value(case: &Case<'_>, offer: &Offer) -> Result<f64, ExclusionReason> {
    value_by(&case.facts.with(offer), offer)
}

/// The same by facts alone, which have the offer at hand.
pub fn value_by(facts: &CaseFacts<'_>, offer: &Offer) -> Result<f64, ExclusionReason> {
    let Some(formula) = &offer.value else { return Ok(0.0) };
    let facts = PlanFacts::of(offer, formula, facts);
    let why =
        || if knows_all(formula, &facts) { ExclusionReason::NotFinite } else { ExclusionReason::NoValue };
    formula.value(&facts).ok_or_else(why)
}

/// Whether all of a formula's inputs are present. If so, a missing result means division by zero or overflow.
pub(crate) fn knows_all(formula: &Formula, facts: &impl Facts) -> bool {
    formula.reads_tags().all(|tag| facts.tag(tag).is_some())
        && formula.reads_context().iter().all(|path| facts.context(path).is_some())
}

/// C: one, and a hundredth of every weight that includes the offer; never below 0.
pub fn context_weight(offer: &Offer, weights: &[&ContextWeight]) -> f64 {
    let including = weights.iter().filter(|weight| includes(&weight.scope, offer));
    (1.0 + including.map(|weight| weight.weight).sum::<f64>() / 100.0).max(0.0)
}

/// The context weights that hold in this case, in the order of the playbook.
pub fn active_weights<'a>(case: &Case<'a>) -> SmallVec<[&'a ContextWeight; WEIGHTS]> {
    let facts = &case.facts;
    facts.playbook.context_weights.iter().filter(|weight| weight.when.holds(facts) == Some(true)).collect()
}

/// A fingerprint of the active weights that depend on the context rather than the channel. The top recommendation stays the same
/// across channels while it is unchanged.
pub fn moment_mark(facts: &CaseFacts<'_>) -> u64 {
    let of_channel = |rule: &Rule| {
        rule.reads_context().iter().any(|path| matches!(&**path, "channel" | "placement" | "direction"))
    };
    let weights = facts.playbook.context_weights.iter().enumerate();
    // A top recommendation chosen by tags must not answer where tags may not be used, nor the other way round.
    let basis = [facts.basis as u8];
    let marks = weights
        .filter(|(_, weight)| !of_channel(&weight.when) && weight.when.holds(facts) == Some(true))
        .flat_map(|(ix, _)| (ix as u64).to_le_bytes())
        .chain(place::marks(facts))
        .chain(basis)
        .collect::<Vec<u8>>();
    xxhash_rust::xxh3::xxh3_64(&marks)
}

pub(crate) fn includes(scope: &OfferScope, offer: &Offer) -> bool {
    scope.group.as_ref().is_none_or(|group| *group == offer.group)
        && scope.family.as_ref().is_none_or(|family| *family == offer.family)
        && scope.offer.as_ref().is_none_or(|id| *id == offer.id)
}

/// Remaining cap capacity as the list grows. Every displayed item takes a slot. Of an outbound list only the first does, and full
/// caps were checked earlier, so only a reserved last slot matters.
#[derive(Debug)]
struct ImpressionCapacity<'a> {
    /// The cap, its place among those that bind, and the room left.
    caps: SmallVec<[(&'a Cap, usize, u32); CAPS]>,
    direction: Direction,
}

impl<'a> ImpressionCapacity<'a> {
    fn of(case: &Case<'a>) -> Self {
        let direction = case.facts.request.direction;
        let matters = |cap: &Cap| {
            cap.counts != CountedContacts::Accepted
                && (direction == Direction::Inbound || cap.reserve.is_some())
        };
        let room = |(ix, (cap, used)): (usize, &(&'a Cap, CapUse))| {
            matters(cap).then_some((*cap, ix, used.limit.saturating_sub(used.used)))
        };
        ImpressionCapacity { caps: case.caps.iter().enumerate().filter_map(room).collect(), direction }
    }

    /// Takes a place in every cap that is about this offer; takes none when one of them has no room for it.
    fn take(&mut self, case: &Case<'_>, one: &ScoredOffer) -> Result<(), ExclusionReason> {
        let offer = &case.facts.playbook.offers[one.ix];
        if self.caps.is_empty() || !is_capped(&offer.purpose) {
            return Ok(());
        }
        let facts = case.facts.with(offer);
        let about: SmallVec<[usize; CAPS]> =
            (0..self.caps.len()).filter(|at| binds(&self.caps[*at].0.matches, &facts)).collect();
        for at in &about {
            let (cap, ix, left) = self.caps[*at];
            if left == 0 {
                return Err(ExclusionReason::ShownBefore);
            }
            if reserves_last_slot(cap, left, one.priority) {
                return Err(ExclusionReason::ReservePrice(ix));
            }
        }
        if self.direction == Direction::Inbound {
            about.into_iter().for_each(|at| self.caps[at].2 -= 1);
        }
        Ok(())
    }
}
