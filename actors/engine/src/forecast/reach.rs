//! Estimates an outbound request's reach: who is eligible, who would get an offer at full rollout, who gets one now, and why the
//! rest are excluded.
//!
//! Shared by campaigns and preflights. It records no decision and takes no slot. For audience membership, see [`crate::profile::segment`].

use crate::decision::ranking::arbitration::value;
use crate::decision::ranking::presented;
use crate::decision::reasons::main_reason::main_reason;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::reasons::withheld::WithheldCounts;
use crate::decision::stages::offer_checks::DecisionContext;
use crate::decision::{DecisionEnv, decide};
use crate::effects::decision::Basis;
use crate::forecast::preflight::passes_offer_rules;
use crate::inputs::addresses::AddressCheck;
use crate::policy::contact_policy::{is_capped, protective_rule_applies};
use crate::policy::holdout::MarketingAction;
use crate::profile::context::DecisionInputs;
use crate::rendering::links::parts_sent;
use crate::state::Customer;
use crate::state::profile::consent::is_service;
use crate::state::revision::Revision;
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::channels::{Channel, PREFERRED};
use playbook::contact_rules::Cap;
use playbook::offer::Offer;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many customers a request reaches. Each excluded customer counts under one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// The number of customers evaluated.
    pub customers: u64,
    /// Customers who pass some offer's rules, regardless of consent.
    pub could_get: u64,
    /// Customers who would get an offer now at full rollout.
    pub would_get: u64,
    /// Customers who get an offer at the current rollout stage.
    pub gets_now: u64,
    /// All other customers, by the reason that excluded the offer that passed the most stages.
    pub excluded: BTreeMap<String, u64>,
    /// The billable message parts for the customers in `gets_now`.
    pub parts: u64,
}

/// Whether one customer can get an offer, or any of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OfferReach {
    /// The customer passes the offer's rules.
    pub could_get: bool,
    /// The customer would get the offer at full rollout.
    pub would_get: bool,
    /// The customer gets the offer at the current rollout stage.
    pub gets_now: bool,
}

impl Reach {
    /// Counts a customer, who must be refreshed to `now`, for a campaign's request.
    pub fn count(
        &mut self,
        customer: &Customer,
        request: &DecisionRequest,
        active: &PlaybookState,
        now: Timestamp,
    ) {
        self.customers += 1;
        let playbook = &*active.playbook;
        let channels = if *request.channel == *PREFERRED {
            customer.preferred_channels(playbook)
        } else {
            vec![Name::clone(&request.channel)]
        };
        let mut reach = OfferReach::default();
        let mut exclusion = None;
        for channel in channels.into_iter().filter(|channel| playbook.adapter(channel).is_some()) {
            let env = DecisionEnv {
                address: AddressCheck::without_lookup(customer, &channel, playbook, now),
                ..simulated_env(active, now)
            };
            let channel_request = DecisionRequest { channel, request_id: None, ..request.clone() };
            let evaluator = ReachEvaluator::new(customer, playbook, &channel_request, &env);
            let mut withheld = WithheldCounts::default();
            for (ix, offer) in
                playbook.offers.iter().enumerate().filter(|(_, offer)| evaluator.is_requested(offer))
            {
                let (offer_reach, reason) = evaluator.evaluate(ix, offer);
                reach.add(offer_reach);
                if let Some(reason) = reason {
                    withheld.record(&evaluator.cx, offer, reason, 1);
                }
            }
            if reach.gets_now {
                let decision = decide(customer, playbook, &channel_request, &env).decision;
                let message = decision.items.first();
                let link_chars = request.run.as_ref().map_or(0, |params| params.link_chars);
                let parts = message.map(|item| {
                    parts_sent(&channel_request.channel, &item.content, &item.offer, link_chars, active)
                });
                self.parts += u64::from(parts.unwrap_or(0));
                break;
            }
            let basis = evaluator.cx.inputs.basis;
            exclusion.get_or_insert_with(|| main_reason(&withheld.finish(&evaluator.cx).0, basis).to_owned());
        }
        self.could_get += u64::from(reach.could_get);
        self.would_get += u64::from(reach.would_get);
        self.gets_now += u64::from(reach.gets_now);
        if !reach.gets_now {
            let no_channel = || ExclusionReason::Channel.code().1.to_owned();
            *self.excluded.entry(exclusion.unwrap_or_else(no_channel)).or_default() += 1;
        }
    }
}

impl Reach {
    pub fn add(&mut self, other: &Reach) {
        self.customers += other.customers;
        self.could_get += other.could_get;
        self.would_get += other.would_get;
        self.gets_now += other.gets_now;
        self.parts += other.parts;
        for (code, count) in &other.excluded {
            *self.excluded.entry(code.clone()).or_default() += count;
        }
    }
}

impl OfferReach {
    /// Merges in the reach of another offer.
    pub fn add(&mut self, other: OfferReach) {
        self.could_get |= other.could_get;
        self.would_get |= other.would_get;
        self.gets_now |= other.gets_now;
    }
}

/// Evaluates offers one at a time for a customer and a request.
pub(crate) struct ReachEvaluator<'a> {
    pub cx: DecisionContext<'a>,
    env: &'a DecisionEnv,
    /// The context at full rollout, created on first use.
    rolled_out: OnceCell<DecisionContext<'a>>,
    /// The presented offer that leads, regardless of why it was chosen.
    presented_ix: Option<usize>,
}

impl<'a> ReachEvaluator<'a> {
    pub fn new(
        customer: &'a Customer,
        playbook: &'a Playbook,
        request: &'a DecisionRequest,
        env: &'a DecisionEnv,
    ) -> Self {
        let cx = DecisionContext::new(customer, playbook, request, env);
        let presented_ix = presented::find_leading(&cx).map(|(_, scored)| scored.ix);
        ReachEvaluator { cx, env, rolled_out: OnceCell::new(), presented_ix }
    }

    fn is_requested(&self, offer: &Offer) -> bool {
        let purpose = self.cx.inputs.request.purpose.as_ref();
        self.cx.passes_request_filter(offer).is_ok()
            && purpose.is_none_or(|purpose| *purpose == offer.purpose)
    }

    /// The offer's reach for this customer, and the reason that currently excludes it.
    pub fn evaluate(&self, ix: usize, offer: &'a Offer) -> (OfferReach, Option<ExclusionReason>) {
        if self.presented_ix == Some(ix) {
            return (OfferReach { could_get: true, would_get: true, gets_now: true }, None);
        }
        let with_tags = DecisionInputs { basis: Basis::Full, ..self.cx.inputs };
        let could_get = passes_offer_rules(offer, &with_tags.with_offer(offer));
        let exclusion = find_exclusion(&self.cx, offer);
        let gets_now = could_get && exclusion.is_none();
        let waits_for_rollout = || {
            let DecisionInputs { customer, playbook, request, .. } = self.cx.inputs;
            let at_full_rollout =
                || DecisionContext::new(customer, playbook, request, self.env).with_full_rollout();
            exclusion == Some(ExclusionReason::NotRolledOut)
                && find_exclusion(self.rolled_out.get_or_init(at_full_rollout), offer).is_none()
        };
        let would_get = gets_now || could_get && waits_for_rollout();
        (OfferReach { could_get, would_get, gets_now }, exclusion)
    }
}

/// The reason, if any, why the offer cannot be sent now.
fn find_exclusion<'a>(cx: &DecisionContext<'a>, offer: &'a Offer) -> Option<ExclusionReason> {
    let check_value = |()| match value(cx, offer)? {
        value if value > 0.0 => Ok(()),
        _ => Err(ExclusionReason::NoValue),
    };
    cx.screen(offer).and_then(check_value).err()
}

/// The request that a preflight uses to estimate each offer's reach.
pub(crate) fn request_for(channel: Name) -> DecisionRequest {
    DecisionRequest {
        delivery: Delivery::Outbox,
        limit: 1,
        ..DecisionRequest::new(channel, Direction::Outbound)
    }
}

/// The channels that send messages to customers.
pub(crate) fn sending_channels(playbook: &Playbook) -> impl Iterator<Item = &Name> {
    let sends = |(_, channel): &(&Name, &Channel)| channel.adapter.is_some() && !channel.orders_only;
    playbook.channels.iter().filter(sends).map(|(name, _)| name)
}

/// Whether a holdout covers any of the requested offers, so that their effect can be measured. Also true if all are service offers, which
/// need none.
pub fn has_control_group(request: &DecisionRequest, playbook: &Playbook, now: Timestamp) -> bool {
    let is_requested = |offer: &&Offer| {
        let chosen = request
            .offer_filter
            .as_ref()
            .is_none_or(|filter| filter.includes(&offer.id, offer.use_case().map(|use_case| &use_case.id)));
        chosen && request.purpose.as_ref().is_none_or(|purpose| *purpose == offer.purpose)
    };
    let mut marketed =
        playbook.offers.iter().filter(is_requested).filter(|offer| !is_service(&offer.purpose)).peekable();
    let is_held_out = |offer: &Offer| {
        MarketingAction::from_offer(offer, playbook, now).holdouts().any(|holdout| holdout.buckets > 0)
    };
    marketed.peek().is_none() || marketed.any(is_held_out)
}

/// Whether a cap counts an offer that is sent by a channel, at least for some customers.
pub fn may_be_capped(cap: &Cap, offer: &Offer, channel: &Name, playbook: &Playbook, now: Timestamp) -> bool {
    let customer = &Customer::new(&CustomerId::new("anybody").expect("a valid id"));
    let request = &request_for(Name::clone(channel));
    let inputs =
        DecisionInputs { customer, playbook, request, basis: Basis::ContextOnly, now, offer: Some(offer) };
    is_capped(&offer.purpose) && protective_rule_applies(&cap.matches, &inputs)
}

/// The environment of a simulated decision.
pub(crate) fn simulated_env(active: &PlaybookState, now: Timestamp) -> DecisionEnv {
    DecisionEnv {
        units_left: Vec::new(),
        now,
        decision_id: "reach".to_owned(),
        learning_since: active.learning_since,
        priors: Arc::clone(&active.priors),
        holds: Arc::clone(&active.holds),
        address: None,
        revision: Revision::active(),
    }
}
