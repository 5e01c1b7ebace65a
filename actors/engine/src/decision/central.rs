//! Applies the central policy, which picks one of the best offers or sends nothing.
//!
//! It is opt-in and covers only outbound marketing: not service, journeys, pins or a marketer's own list. Half of the exploration
//! share inverts the policy's choice, so that the value of silence can be learned. For training, see [`learning::central`].

use crate::customer::contact_history::ContactPressure;
use crate::decision::arbitration::{ScoredOffer, value};
use crate::decision::kernel::Kernel;
use crate::decision::log::LoggedDecision;
use crate::decision::offer_checks::Case;
use crate::decision::protection::is_service;
use crate::decision::reason::ExclusionReason;
use crate::decision::{
    Basis, Decision, LeadingOffer, Moment, Ranker, Selection, explore_share, incremental, question,
};
use learning::active::Active;
use learning::binary_features::active_features;
use learning::central::{BESIDE_TAGS, Occasion, Sendable};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{Delivery, Direction};
use playbook::base::timestamp::DAY_MS;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::{ModelChoice, Objective, TagNumber, TagValue, arms};

/// Contacts are looked at this far back.
const PRESSURE_DAYS: i64 = 30;

/// What the policy makes of a decision.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Steering {
    /// Something is said, with this probability.
    Speaks(f64),
    /// Nothing is, for this reason. Something would have been with this probability.
    Silent(ExclusionReason, f64),
}

/// Ranks the highest long-term value first and returns whether to send it; `None`: the policy does not apply.
pub(crate) fn steer(case: &Case<'_>, selection: &mut Selection, moment: &Moment) -> Option<Steering> {
    let options = options(case, selection).filter(|options| !options.is_empty())?;
    let (without_policy, reason) = match moment.priors.central() {
        Some(_) => (None, ExclusionReason::BetterLater),
        None => {
            let is_harmful = case.effect_rules().is_some() && options[0].expected <= 0.0;
            ((!is_harmful).then_some(0), ExclusionReason::NegativeEffect)
        }
    };
    let chosen = moment.priors.central().map_or(without_policy, |policy| {
        let beside = beside_tags(case, &options);
        let known = |tag: TagNumber| match tag.0.checked_sub(BESIDE_TAGS) {
            Some(place) => beside.get(place as usize),
            None => case.facts.training_tag(tag),
        };
        policy.choose(
            &active_features(&policy.features, &case.facts.request.channel, known).into_iter().collect(),
            &options,
        )
    });
    if let Some(place @ 1..) = chosen {
        selection.list[..=place].rotate_right(1);
    }
    let contrary = contrary_share(case, moment);
    Some(match (chosen, arms::is_contrary(&moment.decision_id, contrary)) {
        (Some(_), false) => Steering::Speaks(1.0 - contrary),
        (None, true) => Steering::Speaks(contrary),
        (None, false) => Steering::Silent(reason, contrary),
        (Some(_), true) => Steering::Silent(ExclusionReason::SilenceTried, 1.0 - contrary),
    })
}

/// Why the policy or the incremental model left marketing out of a decision; `None`: they did not.
pub(crate) fn silence_of(decision: &Decision) -> Option<ExclusionReason> {
    let is_reported =
        |reason: &ExclusionReason| decision.withheld.iter().any(|one| *one.code == *reason.code().1);
    [ExclusionReason::BetterLater, ExclusionReason::SilenceTried, ExclusionReason::NegativeEffect]
        .into_iter()
        .find(is_reported)
}

/// Whether the policy applies to the request. Using a customer's history counts as profiling.
pub(crate) fn is_asked(case: &Case<'_>) -> bool {
    let request = case.facts.request;
    case.facts.playbook.learning.model() == ModelChoice::Central
        && request.direction == Direction::Outbound
        && request.delivery != Delivery::Later
        && !request.purpose.as_deref().is_some_and(is_service)
        && case.facts.basis == Basis::Full
        && case.holdout.is_none()
        && case.withholding_run.is_none()
        && case.pins.is_empty()
        && case.dealt.is_none_or(|dealt| dealt.arm.list.is_empty())
}

/// How much marketing the customer has had of late, by all channels and tools.
pub(crate) fn pressure(case: &Case<'_>) -> ContactPressure {
    let contacts = &case.facts.customer.contacts;
    if let Some(found) = contacts.findings().and_then(|findings| findings.pressure) {
        return found;
    }
    let mut pressure = ContactPressure { days_since: PRESSURE_DAYS, ..ContactPressure::default() };
    for one in contacts.entries() {
        let days = case.facts.now.since_ms(one.progress.reserved_at) / DAY_MS;
        let is_marketing = one.subject.direction == Direction::Outbound && !is_service(&one.subject.purpose);
        if is_marketing && days < PRESSURE_DAYS && one.progress.holds_slot() {
            pressure.week += i64::from(days < 7);
            pressure.month += 1;
            pressure.accepted += i64::from(one.progress.is_accepted());
            pressure.days_since = pressure.days_since.min(days);
        }
    }
    pressure
}

impl LoggedDecision {
    /// The decision as the policy learns from it, after the customer accepted these offers and had outcomes of this net `worth`;
    /// `None`: it was none for the policy.
    ///
    /// # Errors
    /// [`Unreadable`] when the remembered customer can't be read.
    pub fn occasion(
        &self,
        id: &CustomerId,
        active: &Active,
        accepted: &[Name],
        worth: f64,
    ) -> Result<Option<Occasion>, Unreadable> {
        let (playbook, first) = (&*active.playbook, self.decision.items.first());
        let (customer, moment) = self.before(id, playbook, &active.priors)?;
        let case = Case::new(&customer, playbook, &self.request, &moment);
        let leading = LeadingOffer::of(&case, &question(&case));
        let selection = Kernel::in_this_thread().select(&case, leading.lead);
        let is_whole = customer.contacts.findings().is_none_or(|findings| findings.pressure.is_some());
        let Some(options) = options(&case, &selection).filter(|_| is_whole) else { return Ok(None) };
        // Service that took the place of silenced marketing is not the policy's doing.
        let first = first.filter(|item| {
            playbook.offer(&item.offer).is_none_or(|offer| !is_service(&offer.purpose))
                || silence_of(&self.decision).is_none()
        });
        let probability = match (first, silence_of(&self.decision)) {
            // What is repeated was drawn at an earlier occasion.
            (Some(item), _) => {
                item.shown_probability / leading.repeated.map_or(1.0, |one| one.shown_probability)
            }
            (None, Some(ExclusionReason::SilenceTried)) => contrary_share(&case, &moment),
            (None, Some(_)) => 1.0 - contrary_share(&case, &moment),
            (None, None) if options.is_empty() => 1.0,
            // It waited for a better hour, and was decided again.
            (None, None) => return Ok(None),
        };
        let sent = first.map(|item| {
            // Use the lower tiers' current estimate, since the policy adds to it.
            options.iter().find(|one| one.offer == item.offer).cloned().unwrap_or_else(|| Sendable {
                offer: Name::clone(&item.offer),
                family: Name::clone(playbook.offer(&item.offer).map_or(&item.offer, |offer| &offer.family)),
                expected: item.effect.unwrap_or(item.propensity * item.value),
                priority: item.priority,
            })
        });
        let reward = match playbook.objective {
            Objective::Acceptance => {
                accepted.iter().filter_map(|id| value(&case, playbook.offer(id)?).ok()).sum()
            }
            Objective::Incremental { .. } => {
                let cost = playbook.results.contact_cost(&self.decision.channel, self.decision.direction);
                worth - first.map_or(0.0, |_| cost)
            }
        };
        let mut known = self.tags_seen(&customer, playbook);
        known.extend((BESIDE_TAGS..).map(TagNumber).zip(beside_tags(&case, &options)));
        let (at, channel) = (self.decision.at, Name::clone(&self.decision.channel));
        Ok(Some(Occasion { at, channel, known, options, sent, probability, reward }))
    }
}

/// What the policy may choose from: what leads already, or the head of the list. `None`: it has no say.
fn options(case: &Case<'_>, selection: &Selection) -> Option<Vec<Sendable>> {
    if !is_asked(case) {
        return None;
    }
    let listed = selection.lead.as_ref().map_or(&selection.list[..], std::slice::from_ref);
    let option = |one: &ScoredOffer| {
        let offer = &case.facts.playbook.offers[one.ix];
        let is_free = !is_service(&offer.purpose) && !case.facts.customer.journeys.offers(&offer.id);
        is_free.then(|| Sendable {
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            expected: incremental::effect(case, one).unwrap_or(one.propensity * one.value),
            priority: one.priority,
        })
    };
    let options: Vec<Sendable> = listed.iter().map_while(option).collect();
    (listed.is_empty() || !options.is_empty()).then_some(options)
}

/// Stored policies name these by their places: new ones go to the end.
fn beside_tags(case: &Case<'_>, options: &[Sendable]) -> [TagValue; 6] {
    let ContactPressure { week, month, accepted, days_since } = pressure(case);
    let products = case.facts.customer.products.len() as i64;
    [week, month, accepted, days_since, products, i64::from(options.is_empty())].map(TagValue::Int)
}

fn contrary_share(case: &Case<'_>, moment: &Moment) -> f64 {
    explore_share(case, moment) / 2.0
}
