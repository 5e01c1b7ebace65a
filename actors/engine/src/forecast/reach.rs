//! The offers that a campaign run may send, and the control groups and caps that cover them.
//!
//! Reads only the playbook. For what a run does with a customer, see [`super::run`].

use crate::effects::Basis;
use crate::policy::candidate::Candidate;
use crate::policy::holdout::MarketingAction;
use crate::profile::context::DecisionInputs;
use crate::state::{Customer, Revision};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter, RunParams};
use playbook::contact_rules::Cap;
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};

/// Whether a holdout covers any of the requested offers, so that their effect can be measured. Also true if all are service offers, which
/// need none.
pub fn has_control_group(request: &DecisionRequest, playbook: &Playbook, now: Timestamp) -> bool {
    let mut marketed =
        requested_offers(request, playbook).filter(|offer| !is_service(&offer.purpose)).peekable();
    let is_held_out = |offer: &Offer| {
        MarketingAction::from_offer(offer, playbook, now).holdouts().any(|holdout| holdout.buckets > 0)
    };
    marketed.peek().is_none() || marketed.any(is_held_out)
}

/// Whether a cap counts an offer that a run sends by a channel, at least for some customers.
pub fn may_be_capped(
    cap: &Cap,
    offer: &Offer,
    run: &str,
    channel: &Name,
    playbook: &Playbook,
    now: Timestamp,
) -> bool {
    let customer = &Customer::new(&CustomerId::new("anybody").expect("a valid id"));
    let run = Some(Box::new(RunParams { run: run.into(), ..RunParams::default() }));
    let request = &DecisionRequest { run, ..outbound_request(Name::clone(channel)) };
    let inputs = DecisionInputs::new(customer, playbook, request, Basis::ContextOnly, now).with_offer(offer);
    Candidate::from_decision(inputs, Revision::R3).counts_in(cap)
}

/// The offers that a run's request chooses from.
pub(super) fn requested_offers<'a>(
    request: &'a DecisionRequest,
    playbook: &'a Playbook,
) -> impl Iterator<Item = &'a Offer> {
    playbook.offers.iter().filter(move |offer| is_requested(offer, request, playbook))
}

pub(super) fn is_requested(offer: &Offer, request: &DecisionRequest, playbook: &Playbook) -> bool {
    let filter = request.offer_filter.as_ref();
    filter.is_none_or(|filter| filter.includes(&offer.id, || playbook.use_case_of(offer)))
        && request.purpose.as_ref().is_none_or(|purpose| *purpose == offer.purpose)
        && (matches!(filter, Some(OfferFilter::Offers(_))) || !offer.is_campaign_only())
}

/// A request to send the best offer by a channel.
pub(super) fn outbound_request(channel: Name) -> DecisionRequest {
    DecisionRequest {
        delivery: Delivery::Outbox,
        limit: 1,
        ..DecisionRequest::new(channel, Direction::Outbound)
    }
}
