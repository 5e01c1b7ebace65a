//! The filter stages before scoring. Each excludes an offer with one reason.
//!
//! The order is fixed: validity, consent, calendar, eligible, applicable, suitable, refusals, caps, quiet hours, holdout. Reasons
//! are small values without text, so that scanning all offers is cheap.

use crate::decision::context::DecisionContext;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::script::check_text;
use crate::decision::stages::{extras, trigger};
use crate::effects::CapUse;
use crate::policy::holds::offer_hold_attributes;
use crate::policy::quiet_hours::Delay;
use crate::rendering::localiser::Localiser;
use crate::state::Revision;
use playbook::Name;
use playbook::base::decision_request::{Direction, OfferFilter};
use playbook::base::hold::{Hold, HoldAttributes, HoldCause, HoldScope, Holds};
use playbook::contact_rules::CountedContacts;
use playbook::lawful::is_service;
use playbook::layers::Layer;
use playbook::offer::Offer;

impl<'a> DecisionContext<'a> {
    /// Runs all stages for one offer.
    pub fn screen(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        self.passes_validity_and_consent(offer)?;
        self.passes_request_filter(offer)?;
        self.passes_rules(offer)?;
        self.passes_text(offer)?;
        self.passes_refusals_and_limits(offer)
    }

    /// The kernel checks this once for each of the index's validity classes.
    pub fn passes_validity_and_consent(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        self.passes_validity(offer)?;
        self.passes_consent_and_calendar(offer)
    }

    /// Checks broad holds, consent, the address, the calendar and pauses. Depends on the offer's purpose and campaign, and on the
    /// offer fields that their rules read.
    pub fn passes_consent_and_calendar(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        let candidate = &self.candidate(offer);
        if self.broad_hold(offer).is_some() {
            return Err(ExclusionReason::Held);
        }
        if !self.policy.has_consent(candidate) {
            return Err(ExclusionReason::NoConsent);
        }
        if let Some(address) = &self.address
            && let Some(exclusion) = address.exclusion(candidate.channel, &offer.purpose, candidate.playbook)
        {
            return Err(ExclusionReason::Address(exclusion));
        }

        if self.policy.exclusive_campaign(candidate).is_some() {
            return Err(ExclusionReason::Calendar);
        }
        if let Some(until) = self.policy.off_limits_until(candidate) {
            return Err(ExclusionReason::OffLimits(until));
        }
        if self.policy.pause(candidate).is_some() {
            return Err(ExclusionReason::Paused);
        }
        Ok(())
    }

    /// The holdout check is last, so that the offer logged for a control group has passed all the others.
    pub fn passes_refusals_and_limits(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        match self.find_refusal_or_block(offer).or_else(|| self.find_full_cap_or_quiet_hours(offer)) {
            Some(reason) => Err(reason),
            None if self.is_held_out(offer) => Err(ExclusionReason::Holdout),
            None => Ok(()),
        }
    }

    /// Checks that the request includes the offer. Depends on the offer's id and use case, which the index does not group offers by.
    pub fn passes_request_filter(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let use_case = || self.use_case_of(offer);
        let request = self.inputs.request;
        if request.offer_filter.as_ref().is_some_and(|filter| !filter.includes(&offer.id, use_case)) {
            return Err(ExclusionReason::NotRequested);
        }
        let is_named_by_run =
            request.run.is_some() && matches!(request.offer_filter, Some(OfferFilter::Offers(_)));
        // Its journey sends it, and a daily run would send it a second time.
        let is_of_journey = || {
            self.revision >= Revision::R7
                && request.run.is_some()
                && offer.extras.as_ref().is_some_and(|extras| extras.journey_only)
        };
        if !is_named_by_run && (offer.is_campaign_only() || is_of_journey()) {
            Err(ExclusionReason::NotInCampaign)
        } else {
            Ok(())
        }
    }

    /// The use case by which a request can select the offer.
    pub(crate) fn use_case_of(&self, offer: &Offer) -> Option<&'a Name> {
        if self.revision < Revision::R3 && offer.use_case().is_none() {
            return None;
        }
        self.inputs.playbook.use_case_of(offer)
    }

    /// Checks the eligibility, applicability and suitability rules.
    ///
    /// # Errors
    /// The first layer whose rule is false or cannot be evaluated.
    pub fn passes_rules(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let inputs = self.inputs.with_offer(offer);
        for layer in Layer::ALL {
            match layer.rule(offer).map(|rule| rule.holds(&inputs.for_rules_and_texts())) {
                None | Some(Some(true)) => {}
                Some(Some(false)) => return Err(ExclusionReason::Rule(layer)),
                Some(None) => return Err(ExclusionReason::MissingTag(layer)),
            }
            if let Some(extras) = &offer.extras {
                extras::check(layer, extras, &inputs)?;
            }
        }
        Ok(())
    }

    /// Whether the offer's text can be rendered for the channel. Reads the offer's title, content and variants.
    pub fn passes_text(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        check_text(self, offer, &Localiser::new(&self.inputs, self.revision))
            .map_err(|_| ExclusionReason::NoText)
    }

    /// The usage of each cap that matches the offer.
    pub fn matching_caps<'b>(&'b self, offer: &'b Offer) -> impl Iterator<Item = &'b CapUse> + use<'a, 'b> {
        let candidate = self.candidate(offer);
        self.policy.caps.iter().filter(move |(cap, _)| candidate.counts_in(cap)).map(|(_, usage)| usage)
    }

    /// Checks refusals, suppressions, blocking overrides, per-offer holds, and that the offer can be bought. Depends on the offer's id, family,
    /// group, owner, order and price plan.
    pub fn find_refusal_or_block(&self, offer: &Offer) -> Option<ExclusionReason> {
        if self.stop_of(offer).is_some() {
            return Some(ExclusionReason::Stopped);
        }

        let candidate = &self.candidate(offer);
        if let Some(refusal) = self.policy.refusal(candidate) {
            return Some(refusal.until.map_or(ExclusionReason::Refused, ExclusionReason::Suppressed));
        }
        if let Some(block) = self.policy.block(candidate) {
            return Some(ExclusionReason::Blocked(block.expires_at));
        }
        if self.find_refused_purchase(offer).is_some() {
            return Some(ExclusionReason::NotPurchasable);
        }
        if self.lacks_reward_budget(offer) {
            return Some(ExclusionReason::OrderBudget);
        }
        self.held_offers.contains(&&offer.id).then_some(ExclusionReason::Held)
    }

    pub fn stop_of(&self, offer: &Offer) -> Option<&Hold> {
        self.stops.iter().find(|stop| stop.subject == offer.id)
    }

    /// The sending pause that stops the offer.
    pub fn sending_pause_for(&self, offer: &Offer) -> Option<&Hold> {
        let inputs = &self.inputs;
        self.holds.as_ref()?.find_blocking(&offer_hold_attributes(
            offer,
            &inputs.request.channel,
            inputs.customer,
        ))
    }

    /// The hold that stops everything, the channel or the offer's campaign. Depends on the offer's campaign and purpose.
    fn broad_hold(&self, offer: &Offer) -> Option<&Hold> {
        let holds = self.holds.as_ref()?;
        let base = HoldAttributes::for_channel(&self.inputs.request.channel);
        let needs_consent = !is_service(&offer.purpose);
        holds.find_blocking(&HoldAttributes { campaign: offer.campaign().cloned(), needs_consent, ..base })
    }

    /// The holds to log, which suffice to replay the decision.
    pub fn holds_to_log(&self) -> Vec<Hold> {
        let is_valid = |stop: &&Hold| {
            self.inputs.playbook.offer(&stop.subject).is_some_and(|offer| self.passes_validity(offer).is_ok())
        };
        // The log's fields are positional, so a flag can't be written without those before it.
        let stops = self.stops.iter().filter(is_valid).map(|stop| stop.clone().with_orders(false));

        let mut holds = self.pauses_to_log();
        holds.extend(stops);
        holds
    }

    /// A hold on the whole channel makes the other pauses irrelevant.
    fn pauses_to_log(&self) -> Vec<Hold> {
        let Some(holds) = &self.holds else { return Vec::new() };
        if let Some(hold) = holds.find_blocking(&HoldAttributes::for_channel(&self.inputs.request.channel)) {
            return vec![hold.clone()];
        }
        let stops = |hold: &&Hold| {
            let single_hold = Holds::new(vec![Hold::clone(hold)]);
            let is_stopped = |offer: &Offer| {
                let attributes =
                    offer_hold_attributes(offer, &self.inputs.request.channel, self.inputs.customer);
                self.passes_validity(offer).is_ok() && single_hold.find_blocking(&attributes).is_some()
            };
            match hold.scope {
                HoldScope::Offer => self.inputs.playbook.offer(&hold.subject).is_some_and(is_stopped),
                HoldScope::Campaign | HoldScope::Journey => {
                    self.inputs.playbook.offers.iter().any(is_stopped)
                }
                HoldScope::All => {
                    hold.cause() == HoldCause::ConsentImport
                        && self.inputs.playbook.offers.iter().any(is_stopped)
                }
                HoldScope::Channel | HoldScope::Run | HoldScope::Stop => false,
            }
        };
        holds.iter().filter(stops).cloned().collect()
    }

    /// The offers that overrides and holds block individually.
    pub fn blocked_offers(&self) -> impl Iterator<Item = &'a Name> + use<'a, '_> {
        let playbook = self.inputs.playbook;
        let stopped = self.stops.iter().filter_map(|stop| Some(&playbook.offer(&stop.subject)?.id));
        self.policy
            .blocks
            .iter()
            .map(|block| &block.offer)
            .chain(self.held_offers.iter().copied())
            .chain(stopped)
    }

    /// Checks contact capacity, caps and quiet hours. Depends on the offer's purpose, and on the offer fields that the rules of caps and
    /// quiet hours read.
    pub fn find_full_cap_or_quiet_hours(&self, offer: &Offer) -> Option<ExclusionReason> {
        if self.lacks_contact_capacity(offer) {
            return Some(ExclusionReason::ContactsFull);
        }

        let candidate = &self.candidate(offer);
        if let Some(cap_ix) = self.policy.full_caps(candidate).next() {
            return Some(ExclusionReason::Cap(cap_ix));
        }
        self.policy.quiet.delay(candidate).map(|hold| ExclusionReason::QuietHours(hold.until))
    }

    pub(crate) fn lacks_contact_capacity(&self, offer: &Offer) -> bool {
        !self.has_contact_room && self.needs_contact(offer)
    }

    /// Whether the offer needs a contact record. Outbound offers always do; inbound offers do if a cap counts them.
    pub(crate) fn needs_contact(&self, offer: &Offer) -> bool {
        let candidate = self.candidate(offer);
        let mut caps = self.policy.caps.iter();
        !candidate.is_inbound()
            || caps.any(|(cap, _)| cap.counts == CountedContacts::Shown && candidate.counts_in(cap))
    }

    /// Whether [`DecisionContext::find_full_cap_or_quiet_hours`] can exclude any offer.
    pub fn has_contact_limits(&self) -> bool {
        !self.has_contact_room
            || !self.policy.quiet.current.is_empty()
            || (0..self.policy.caps.len()).any(|cap_ix| self.policy.is_full(cap_ix))
    }

    /// Whether the customer is in some control group.
    pub fn is_in_control(&self) -> bool {
        self.policy.is_in_holdout || self.withholding_run.is_some()
    }

    /// Whether one of the customer's control groups withholds the offer. Depends on its purpose, and on the fields that holdout rules read.
    pub fn is_held_out(&self, offer: &Offer) -> bool {
        self.policy.holdout(&self.candidate(offer)).is_some()
            || self.withholding_run.is_some() && !is_service(&offer.purpose)
    }

    pub(in crate::decision) fn holds_out_all(&self) -> bool {
        self.policy.is_in_holdout && self.requested_offers().all(|offer| self.is_held_out(offer))
    }

    /// Whether to log the offer as the one that a control customer would have received: always for a universal holdout, and otherwise only
    /// if a control group withheld it.
    pub fn is_counterfactual(&self, offer: &Offer) -> bool {
        self.holdout.is_some() || self.is_held_out(offer)
    }

    /// The quiet hours that delay this request, taken from the first valid, requested offer that is subject to any.
    pub fn quiet_delay(&self) -> Option<Delay> {
        if self.policy.quiet.current.is_empty() {
            return None;
        }
        self.requested_offers().find_map(|offer| self.policy.quiet.delay(&self.candidate(offer)))
    }

    /// The valid offers that the request includes.
    fn requested_offers(&self) -> impl Iterator<Item = &'a Offer> {
        let offers = self.inputs.playbook.offers.iter();
        offers
            .filter(|offer| self.passes_request_filter(offer).is_ok() && self.passes_validity(offer).is_ok())
    }

    fn passes_validity(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        self.passes_request_and_dates(offer)?;
        let is_journey_only = offer.extras.as_ref().is_some_and(|extras| extras.journey_only);
        if is_journey_only && !self.inputs.customer.journeys.offers(&offer.id) {
            return Err(ExclusionReason::NotInJourney);
        }
        if !self.assumes_full_rollout && !offer.is_rolled_out_to(self.inputs.customer.id()) {
            return Err(ExclusionReason::NotRolledOut);
        }
        let trigger = offer.extras.as_ref().and_then(|extras| extras.trigger.as_ref());
        trigger.map_or(Ok(()), |trigger| trigger::check(trigger, &self.inputs))
    }

    /// Checks the offer against the request's channel, purpose and direction, and the current time.
    pub(crate) fn passes_request_and_dates(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let request = self.inputs.request;
        let now = self.inputs.now;
        if !offer.channels.is_empty() && !offer.channels.contains(&request.channel) {
            return Err(ExclusionReason::Channel);
        }
        if request.purpose.as_ref().is_some_and(|purpose| *purpose != offer.purpose) {
            return Err(ExclusionReason::Purpose);
        }
        let channel = self.inputs.playbook.channels.get(&request.channel);
        if request.direction == Direction::Outbound && channel.is_some_and(|channel| channel.inbound_only) {
            return Err(ExclusionReason::InboundOnly);
        }
        if offer.valid.from().is_some_and(|from| now < from) {
            return Err(ExclusionReason::NotYetValid);
        }
        if offer.valid.to().is_some_and(|to| now >= to) {
            return Err(ExclusionReason::NoLongerValid);
        }
        Ok(())
    }
}
