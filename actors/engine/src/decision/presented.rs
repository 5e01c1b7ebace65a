//! A presented offer keeps ranking first, with its original price and terms.
//!
//! Only eligibility and protective rules are rechecked, not suitability, triggers, places, weights or value. Resending it is a
//! new contact, subject to all contact limits. A journey may still send another offer.

use crate::customer::Customer;
use crate::customer::recommendations::PresentedOffer;
use crate::decision::arbitration::{ScoredOffer, active_weights, score};
use crate::decision::context::DecisionInputs;
use crate::decision::incremental::rescore_by_effect;
use crate::decision::localiser::Voice;
use crate::decision::offer_checks::Case;
use crate::decision::propensity::PropensityModel;
use crate::decision::protection::is_service;
use crate::decision::relations;
use crate::decision::result::Item;
use crate::decision::totals::is_total;
use playbook::base::decision_request::Direction;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::layers::Layer;
use playbook::offer::Offer;
use playbook::use_cases::RolloutStage;

/// The presented offer that leads this decision, with its index.
pub(crate) fn find_leading<'a>(case: &Case<'a>) -> Option<(&'a PresentedOffer, ScoredOffer)> {
    let facts = &case.facts;
    let is_outbound = facts.request.direction == Direction::Outbound;
    let asked =
        |told: &PresentedOffer| !is_outbound || !asks_for_others(facts.customer, &told.original.offer);
    facts.customer.recommendations.presented(facts.now).filter(|told| asked(told)).find_map(|told| {
        let ix = facts.playbook.offer_ix(&told.original.offer)?;
        let offer = &facts.playbook.offers[ix];
        let leads = may_still_have(case, offer)
            && case.pause_of(offer).is_none()
            && case.refused(offer).is_none()
            && !case.lacks_contact_capacity(offer)
            && !has_full_cap(case, offer, told.holds_unit)
            && (!is_outbound || may_be_sent(case, offer));
        leads.then(|| (told, scored(case, ix)))
    })
}

/// Restores an item's presented price, and adds when and where it was presented, for the agent.
pub(crate) fn present_again(
    told: Option<&PresentedOffer>,
    voice: &Voice<'_>,
    facts: &DecisionInputs<'_>,
    item: &mut Item,
) {
    let Some(told) = told else { return };
    if let Some(price) = told.price.filter(|_| item.plan.is_none()) {
        item.price = Some(price);
    }
    if let Some(last) = told.last().filter(|_| facts.request.direction == Direction::Inbound) {
        let zone = facts.customer.zone(facts.playbook, facts.now);
        let at = zone.to_datetime(last.at.to_jiff()).strftime("%Y-%m-%d %H:%M");
        item.script.push_str(&format!(" {} {}, {at}.", voice.words.presented_before, last.channel));
    }
}

/// Whether a journey wants to send the offer now.
fn is_asked_for(customer: &Customer, offer: &str) -> bool {
    customer
        .journeys
        .running()
        .any(|one| one.next_attempt_at.is_some() && one.offer.as_deref() == Some(offer))
}

/// Whether journeys want to send something now, and not this.
fn asks_for_others(customer: &Customer, offer: &str) -> bool {
    let mut asking =
        customer.journeys.running().filter(|one| one.next_attempt_at.is_some() && one.offer.is_some());
    asking.next().is_some() && !is_asked_for(customer, offer)
}

/// Whether the playbook has the offer for this question, and the customer may have it.
fn may_still_have<'a>(case: &Case<'a>, offer: &'a Offer) -> bool {
    let facts = case.facts.with_offer(offer);
    let extras = offer.extras.as_ref();
    let use_case = extras.and_then(|extras| extras.use_case.as_ref());
    let is_draft = use_case.is_some_and(|it| it.wave == RolloutStage::Draft);
    let passes = |layer: Layer| layer.rule(offer).is_none_or(|rule| rule.holds(&facts) == Some(true));
    !is_draft
        && case.is_meant(offer).is_ok()
        && case.passes_choice(offer).is_ok()
        && case.consented(offer)
        && passes(Layer::Eligible)
        && passes(Layer::Applicable)
        && extras.is_none_or(|extras| relations::check(&extras.relations, &facts).is_ok())
}

/// Whether a cap has no room for it. Of the stock the customer may have a unit already.
fn has_full_cap(case: &Case<'_>, offer: &Offer, holds_unit: bool) -> bool {
    let is_held = |cap: &Cap| holds_unit && is_total(cap) && cap.counts != CountedContacts::Accepted;
    case.full_caps_against(offer).any(|ix| !is_held(case.caps[ix].0))
}

/// Whether another message may go out with it: that is a contact like any other.
fn may_be_sent(case: &Case<'_>, offer: &Offer) -> bool {
    case.hold_of(offer).is_none()
        && case.address_obstacle(offer).is_none()
        && case.campaign_against(offer).is_none()
        && (case.off_limits.is_none() || is_service(&offer.purpose))
        && case.find_full_cap_or_quiet_hours(offer).is_none()
        && !case.held_out(offer)
}

/// Its score as things are now; one that is worth nothing any more leads all the same.
fn scored(case: &Case<'_>, ix: usize) -> ScoredOffer {
    let facts = case.facts.with_offer(&case.facts.playbook.offers[ix]);
    let propensity = case.model().propensity(&case.seen(ix, &facts));
    let worthless =
        ScoredOffer { ix, propensity, context_weight: 1.0, value: 0.0, lever: 1.0, priority: 0.0 };
    rescore_by_effect(case, score(case, ix, propensity, &active_weights(case)).unwrap_or(worthless))
}
