//! A presented offer keeps ranking first, with its original price and terms. Only a pin or a context weight with `first` precedes it.
//!
//! Only eligibility and protective rules are rechecked, not suitability, triggers, places, weights or value. Resending it is a
//! new contact, subject to all contact limits. A journey may still send another offer.

use crate::decision::context::DecisionContext;
use crate::decision::objectives::incremental::rescore_by_effect;
use crate::decision::ranking::arbitration::{ScoredOffer, active_weights, score};
use crate::decision::ranking::propensity::PropensityModel;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::sellable;
use crate::effects::Item;
use crate::policy::totals::is_quota;
use crate::profile::context::DecisionInputs;
use crate::rendering::localiser::Localiser;
use crate::state::{Customer, PresentedOffer, Revision};
use playbook::base::decision_request::Direction;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::layers::Layer;
use playbook::offer::Offer;
use playbook::use_cases::RolloutStage;

/// The presented offers that this decision may list, by precedence.
pub(crate) fn find_all<'a>(
    cx: &DecisionContext<'a>,
) -> impl Iterator<Item = (&'a PresentedOffer, ScoredOffer)> {
    let inputs = &cx.inputs;
    let is_outbound = inputs.request.direction == Direction::Outbound;
    inputs.customer.recommendations.presented(inputs.now).filter_map(move |presented| {
        if is_outbound && journeys_request_others(inputs.customer, &presented.original.offer) {
            return None;
        }

        let ix = inputs.playbook.offer_ix(&presented.original.offer)?;
        let offer = &inputs.playbook.offers[ix];
        let is_permitted =
            || if is_outbound { may_be_sent(cx, offer) } else { may_be_shown(cx, offer, presented) };
        (is_still_eligible(cx, offer) && is_permitted()).then(|| (presented, current_score(cx, ix)))
    })
}

/// The presented offer that follows those of a context weight with `first`, if any of them is listed.
pub(crate) fn find_displaced<'a>(cx: &DecisionContext<'a>) -> Option<(&'a PresentedOffer, ScoredOffer)> {
    if cx.first_scopes.is_empty() {
        return None;
    }
    find_all(cx).find(|(_, scored)| !cx.comes_first(&cx.inputs.playbook.offers[scored.ix]))
}

/// The price that a presented offer's texts repeat. In the first revision they showed the playbook's current price.
pub(crate) fn price_in_texts(presented: Option<&PresentedOffer>, revision: Revision) -> Option<f64> {
    presented?.price.filter(|_| revision >= Revision::R2)
}

/// Restores an item's presented price, and adds when and where it was presented, for the agent.
pub(crate) fn present_again(
    presented: Option<&PresentedOffer>,
    localiser: &Localiser<'_>,
    inputs: &DecisionInputs<'_>,
    item: &mut Item,
) {
    let Some(presented) = presented else { return };
    if let Some(price) = presented.price.filter(|_| item.plan.is_none()) {
        item.price = Some(
            inputs.playbook.offer(&item.offer).map_or(price, |offer| offer.price_after_presenting(price)),
        );
    }
    if let Some(last) = presented.last().filter(|_| inputs.request.direction == Direction::Inbound) {
        let zone = inputs.customer.zone(inputs.playbook, inputs.now);
        let at = zone.to_datetime(last.at.to_jiff()).strftime("%Y-%m-%d %H:%M");
        item.script.push_str(&format!(" {} {}, {at}.", localiser.phrases.presented_before, last.channel));
    }
}

/// Whether journeys want to send some offer now, but not this one.
fn journeys_request_others(customer: &Customer, offer: &str) -> bool {
    let requesting = customer.journeys.running().filter(|instance| instance.next_attempt_at.is_some());
    let mut requested = requesting.filter_map(|instance| instance.offer.as_deref()).peekable();
    requested.peek().is_some() && requested.all(|other| other != offer)
}

/// Whether the offer matches the request and the customer is still eligible for it.
fn is_still_eligible<'a>(cx: &DecisionContext<'a>, offer: &'a Offer) -> bool {
    let inputs = cx.inputs.with_offer(offer);
    let is_draft = offer.use_case().is_some_and(|use_case| use_case.stage == RolloutStage::Draft);
    let passes = |layer: Layer| layer.rule(offer).is_none_or(|rule| rule.holds(&inputs) == Some(true));
    !is_draft
        && cx.passes_request_and_dates(offer).is_ok()
        && cx.passes_request_filter(offer) != Err(ExclusionReason::NotRequested)
        && passes(Layer::Eligible)
        && passes(Layer::Applicable)
        && sellable::check(offer, &[], &inputs).is_ok()
}

/// Whether the offer may be shown to a customer who has come to us. Exclusive campaigns and control groups do not hide it, and neither
/// does a quota of which the customer already holds a unit.
fn may_be_shown<'a>(cx: &DecisionContext<'a>, offer: &'a Offer, presented: &PresentedOffer) -> bool {
    let candidate = &cx.candidate(offer);
    let is_held =
        |cap: &Cap| presented.holds_unit && is_quota(cap) && cap.counts != CountedContacts::Accepted;
    cx.policy.has_consent(candidate)
        && cx.policy.pause(candidate).is_none()
        && cx.find_refusal_or_block(offer).is_none()
        && !cx.lacks_contact_capacity(offer)
        && cx.policy.full_caps(candidate).all(|cap_ix| is_held(cx.policy.caps[cap_ix].0))
}

/// Whether the offer may be resent, which is subject to the same checks as any contact.
fn may_be_sent<'a>(cx: &DecisionContext<'a>, offer: &'a Offer) -> bool {
    (cx.revision < Revision::R3 || offer.is_rolled_out_to(cx.inputs.customer.id()))
        && cx.passes_request_filter(offer).is_ok()
        && cx.passes_consent_and_calendar(offer).is_ok()
        && cx.passes_refusals_and_limits(offer).is_ok()
}

/// The offer's current score. It is 0 if the offer has lost its value, since it leads regardless.
fn current_score(cx: &DecisionContext<'_>, ix: usize) -> ScoredOffer {
    let inputs = cx.inputs.with_offer(&cx.inputs.playbook.offers[ix]);
    let propensity = cx.model().propensity(&cx.model_input(ix, &inputs));
    let zero_score =
        ScoredOffer { ix, propensity, context_weight: 1.0, value: 0.0, lever: 1.0, priority: 0.0 };
    rescore_by_effect(cx, score(cx, ix, propensity, &active_weights(cx)).unwrap_or(zero_score))
}
