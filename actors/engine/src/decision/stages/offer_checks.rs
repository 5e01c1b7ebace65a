//! The filter stages before scoring. Each excludes an offer with one reason.
//!
//! The order is fixed: validity, consent, calendar, eligible, applicable, suitable, refusals, caps, quiet hours, holdout. Reasons
//! are small values without text, so that scanning all offers is cheap.

use crate::decision::DecisionEnv;
use crate::decision::experiments::open_experiment;
use crate::decision::ranking::arbitration::includes;
use crate::decision::ranking::propensity::{AffinityModel, LearnedModel, PropensityInput, TopTier};
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::script::check_text;
use crate::decision::stages::{extras, trigger};
use crate::effects::decision::{Basis, CapUse};
use crate::effects::units::TakenUnit;
use crate::inputs::addresses::AddressCheck;
use crate::policy::blocklists::AddressExclusion;
use crate::policy::contact_policy::{
    QuietHold, RequestedSlot, SendingSpan, cap_use, is_capped, protective_rule_applies,
};
use crate::policy::holdout::{MarketingAction, withholding_run};
use crate::policy::holds::offer_hold_attributes;
use crate::policy::off_limits::off_limits_until;
use crate::policy::protection::{active_pauses, blocking_campaign, exclusive_campaigns};
use crate::policy::totals::{CONTACT_CAPACITY, is_quota, required_quota_units, total_use};
use crate::policy::windows::{quiet_until, quiet_until_all};
use crate::profile::context::DecisionInputs;
use crate::rendering::localiser::Localiser;
use crate::state::Customer;
use crate::state::policy::contact_history::Unit;
use crate::state::policy::overrides::{Override, OverrideAction};
use crate::state::profile::consent::is_service;
use crate::state::revision::Revision;
use jiff::tz::TimeZone;
use learning::PriorTable;
use learning::offer_model::CustomerFeatures;
use learning::uplift::{EffectModel, Rules};
use playbook::arms::{AssignedArm, find_global_holdout, is_in_holdout};
use playbook::base::decision_request::{DecisionRequest, Direction, OfferFilter};
use playbook::base::hold::{Hold, HoldAttributes, HoldScope, Holds};
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::contact_rules::{CalendarEntry, Cap, CountedContacts, OnQuiet, QuietHours};
use playbook::experiments::{ArmLever, Holdout};
use playbook::layers::Layer;
use playbook::offer::Offer;
use playbook::{LawfulBasis, Pause, Playbook, Rule, TagNumber};
use std::cell::RefCell;
use std::sync::Arc;

/// The context of one decision: its rule inputs, and precomputed state shared by all offers.
pub struct DecisionContext<'a> {
    /// The rule inputs, with no offer set.
    pub inputs: DecisionInputs<'a>,
    /// When a contact reserved now may be sent.
    pub sending: SendingSpan,
    /// The customer's universal holdout, which withholds everything but service messages.
    pub holdout: Option<&'a Holdout>,
    /// The requesting campaign run, if the customer is in its own control group.
    pub withholding_run: Option<&'a Name>,
    /// Whether the customer is in any control group.
    is_in_control: bool,
    /// The experiment the customer takes part in.
    pub assignment: Option<AssignedArm<'a>>,
    /// The phase whose budget and contact limit the experiment uses.
    budget_phase: u32,
    /// Pinned offers, newest first.
    pub pins: Vec<&'a Override>,
    blocks: Vec<&'a Override>,
    /// `None` if no hold applies to this request.
    holds: Option<Arc<Holds>>,
    /// The offers that holds stop individually.
    held_offers: Vec<&'a Name>,
    exclusive: Vec<&'a CalendarEntry>,
    /// The time until which another campaign's contact suspends our marketing.
    pub off_limits: Option<Timestamp>,
    pauses: Vec<&'a Pause>,
    /// The caps that apply to this decision, with their usage.
    pub caps: Vec<(&'a Cap, CapUse)>,
    /// Whether the customer has room for another contact.
    has_contact_room: bool,
    /// The units that a contact consumes of each applicable global cap.
    units: Vec<(&'a Cap, Vec<Unit>)>,
    quiet: Vec<(&'a QuietHours, Timestamp)>,
    zone: TimeZone,
    consents: RefCell<Vec<(&'a str, bool)>>,
    /// The customer's address, for an outbound request on a channel with `to`.
    address: Option<AddressCheck>,
    priors: Arc<PriorTable>,
    /// The customer's active features for the learned model.
    features: CustomerFeatures,
    /// The rules of the incremental model that this customer meets.
    matching_rules: u128,
    decision_id: String,
    /// Tags whose lawful basis does not apply.
    tags_without_basis: Vec<TagNumber>,
    /// Whether to treat every use case as fully rolled out.
    assumes_full_rollout: bool,
    pub(crate) revision: Revision,
}

impl<'a> DecisionContext<'a> {
    /// Precomputes the state that all offers share.
    pub fn new(
        customer: &'a Customer,
        playbook: &'a Playbook,
        request: &'a DecisionRequest,
        env: &DecisionEnv,
    ) -> DecisionContext<'a> {
        let now = env.now;
        let basis = if customer.consents.permits_profiling(&request.channel, &playbook.default_bases, now) {
            Basis::Full
        } else {
            Basis::ContextOnly
        };
        let inputs = DecisionInputs { customer, playbook, request, basis, now, offer: None };
        let outbound = request.direction == Direction::Outbound;
        // An inbound offer is shown immediately; an outbound contact may be sent until it expires.
        let sending =
            SendingSpan { from: now, until: now.plus_ms(if outbound { CONTACT_TTL_MS } else { 1 }) };
        let zone = customer.zone(playbook, now);
        let slot = RequestedSlot {
            sending,
            line: request.line.as_ref(),
            zone: &zone,
            vocabulary: &playbook.vocabulary,
        };
        let applies = |cap: &&Cap| outbound || cap.counts != CountedContacts::Reserved;
        let applicable: Vec<&Cap> = playbook.caps.iter().filter(applies).collect();
        let totals = applicable.iter().filter(|cap| is_quota(cap));
        let units: Vec<(&Cap, Vec<Unit>)> = totals
            .map(|cap| (*cap, required_quota_units(cap, customer, sending, &playbook.tenant.zone)))
            .collect();
        let usage_of = |cap: &Cap| match units.iter().find(|(total, _)| std::ptr::eq(*total, cap)) {
            Some((_, units)) => total_use(cap, units, &env.units_left),
            None => cap_use(cap, &customer.contacts, slot),
        };
        let caps = applicable.iter().map(|cap| (*cap, usage_of(cap))).collect();
        let withholding_run = withholding_run(request, customer.id());
        // A run's control group gets nothing, so it is not deferred, which would charge the budget.
        let quiet = playbook
            .quiet_hours
            .iter()
            .filter(|_| outbound && withholding_run.is_none())
            .filter_map(|hours| Some((hours, quiet_until(hours, now, &zone)?)))
            .collect();
        let with_tags = DecisionInputs { basis: Basis::Full, ..inputs };
        let holdout = find_global_holdout(&playbook.holdouts, customer.id());
        let overrides =
            |action| customer.overrides.in_effect(now).filter(move |candidate| candidate.action == action);
        let mut pins: Vec<&Override> = overrides(OverrideAction::Pin).collect();
        pins.shared_sort_by_key(|pin| std::cmp::Reverse(pin.at));
        let blocks = overrides(OverrideAction::Block).collect();
        let holds = Some(&env.holds).filter(|holds| outbound && !holds.is_empty());
        let holds = holds.map(|holds| {
            if request.delivery.uses_outbox() {
                Arc::new(holds.blocking_selection())
            } else {
                Arc::clone(holds)
            }
        });
        let holds = holds.filter(|holds| !holds.is_empty());
        let held_offers =
            holds.as_ref().map_or_else(Vec::new, |holds| offers_held(holds, customer, playbook));
        // Estimates read no blocklist, but do detect a missing address.
        let lacks_address = || {
            let has_source = outbound && playbook.address_source(&request.channel).is_some();
            (has_source && customer.address(&request.channel, playbook, now).is_none())
                .then_some(AddressCheck::Missing)
        };
        let assignment = open_experiment::assign(&inputs, &env.units_left);
        let cx = DecisionContext {
            address: env.address.clone().filter(|_| outbound).or_else(lacks_address),
            inputs,
            sending,
            withholding_run,
            holdout,
            assignment,
            budget_phase: assignment.map_or(1, |assignment| {
                open_experiment::budget_phase(assignment.experiment, &env.units_left)
            }),
            is_in_control: playbook.holdouts.iter().any(|group| is_in_holdout(group, customer.id())),
            pins,
            blocks,
            holds,
            held_offers,
            exclusive: exclusive_campaigns(playbook, &inputs, now),
            off_limits: outbound.then(|| off_limits_until(playbook, &customer.contacts, now)).flatten(),
            pauses: active_pauses(playbook, &with_tags).collect(),
            caps,
            has_contact_room: !env.units_left.iter().any(|total| *total.name == *CONTACT_CAPACITY),
            units,
            quiet,
            consents: RefCell::default(),
            features: env.priors.model().map_or_else(CustomerFeatures::default, |model| {
                model.customer_features(&request.channel, |tag| inputs.training_tag(tag))
            }),
            matching_rules: env.priors.effects().map_or(0, |model| {
                rules_for(model, basis).matching(&request.channel, &|tag| inputs.training_tag(tag))
            }),
            priors: Arc::clone(&env.priors),
            decision_id: env.decision_id.clone(),
            tags_without_basis: customer.tags_without_basis(playbook, now),
            zone,
            assumes_full_rollout: false,
            revision: env.revision,
        };
        // A customer whose holdouts cover all offers of the run is not deferred either.
        let is_held_out = request.run.is_some() && !cx.quiet.is_empty() && cx.holds_out_all();
        if is_held_out && cx.revision >= Revision::R1 { cx.without_deferral() } else { cx }
    }

    /// Drops the quiet hours that would only defer a campaign run's message.
    #[must_use]
    pub(crate) fn without_deferral(mut self) -> Self {
        if self.inputs.request.run.is_some() {
            self.quiet.retain(|(hours, _)| hours.on_hit != OnQuiet::Defer);
        }
        self
    }

    fn holds_out_all(&self) -> bool {
        let is_requested =
            |offer: &&Offer| self.passes_request_filter(offer).is_ok() && self.passes_validity(offer).is_ok();
        self.is_in_control
            && self.inputs.playbook.offers.iter().filter(is_requested).all(|offer| self.is_held_out(offer))
    }

    /// Treats every use case as fully rolled out.
    #[must_use]
    pub fn with_full_rollout(self) -> Self {
        DecisionContext { assumes_full_rollout: true, ..self }
    }

    /// Treats the customer as being in no control group and no experiment arm.
    #[must_use]
    pub(crate) fn without_assignments(self) -> Self {
        DecisionContext {
            holdout: None,
            withholding_run: None,
            is_in_control: false,
            assignment: None,
            ..self
        }
    }

    /// Treats the customer as having consented to these purposes.
    pub(crate) fn with_consent_to(self, purposes: impl Iterator<Item = &'a str>) -> Self {
        self.consents.borrow_mut().extend(purposes.map(|purpose| (purpose, true)));
        self
    }

    /// The unmet lawful basis of a tag that the rule reads.
    pub fn unmet_basis(&self, rule: Option<&Rule>) -> Option<&'a LawfulBasis> {
        let blocked_tag = rule?.reads_tags().find(|tag| self.lacks_lawful_basis(*tag))?;
        self.inputs.playbook.tags.get(&blocked_tag)?.basis.as_deref()
    }

    /// Whether a tag's lawful basis is unmet, so that it counts as missing.
    pub fn lacks_lawful_basis(&self, tag: TagNumber) -> bool {
        !self.tags_without_basis.is_empty() && self.tags_without_basis.contains(&tag)
    }

    pub fn decision_id(&self) -> &str {
        &self.decision_id
    }

    /// The model that produces the reported propensities.
    pub fn model(&self) -> TopTier<'_> {
        self.learned_model().map_or_else(|| TopTier::Base(self.base_tier()), TopTier::Learned)
    }

    /// The learned model, if one is in use.
    pub fn learned_model(&self) -> Option<LearnedModel<'_>> {
        let affinity = &self.inputs.playbook.index.affinity;
        self.priors.model().map(|model| LearnedModel { model, features: &self.features, affinity })
    }

    /// The incremental model's rules, if it is in use, and a bit mask of those that the customer meets.
    #[inline]
    pub(crate) fn effect_rules(&self) -> Option<(&Rules, u128)> {
        Some((rules_for(self.priors.effects()?, self.inputs.basis), self.matching_rules))
    }

    /// Whether exploration reaches beyond the best offers.
    pub(crate) fn explores_all_offers(&self) -> bool {
        self.priors.model().is_some()
            || self.inputs.playbook.objective.window_ms().is_some() && self.revision >= Revision::R1
    }

    /// Whether a learned model scores the best offers again.
    #[inline]
    pub(crate) fn rescores(&self) -> bool {
        self.priors.model().is_some() || self.priors.effects().is_some()
    }

    /// The model for the initial ranking of all offers.
    pub fn base_tier(&self) -> AffinityModel<'_> {
        AffinityModel { priors: &self.priors, affinity: &self.inputs.playbook.index.affinity }
    }

    /// The prior log-odds in the requested channel, by offer index.
    pub fn priors(&self) -> &[f64] {
        self.priors.column(&self.inputs.request.channel)
    }

    /// The model input for an offer. `inputs` must be this decision's rule inputs with that offer set.
    pub fn model_input<'b>(
        &'b self,
        offer_ix: usize,
        inputs: &'b DecisionInputs<'b>,
    ) -> PropensityInput<'b, DecisionInputs<'b>> {
        PropensityInput {
            offer: &self.inputs.playbook.offers[offer_ix],
            offer_ix,
            channel: &self.inputs.request.channel,
            inputs,
            seed: &self.decision_id,
        }
    }

    /// The cap behind [`ExclusionReason::Cap`].
    pub fn full_cap(&self, ix: usize) -> &CapUse {
        &self.caps[ix].1
    }

    /// Runs all stages for one offer. The holdout check is last, so that the offer logged for a control group has passed all the others.
    pub fn screen(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        self.passes_validity_and_consent(offer)?;
        self.passes_request_filter(offer)?;
        self.passes_rules(offer)?;
        self.passes_text(offer)?;
        let exclusion =
            self.find_refusal_or_block(offer).or_else(|| self.find_full_cap_or_quiet_hours(offer));
        match exclusion {
            Some(reason) => Err(reason),
            None if self.is_held_out(offer) => Err(ExclusionReason::Holdout),
            None => Ok(()),
        }
    }

    /// Checks validity, holds, consent, the address, the calendar and pauses. Depends on the offer's channels, purpose, validity and
    /// campaign.
    pub fn passes_validity_and_consent(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        self.passes_validity(offer)?;
        if self.broad_hold(offer).is_some() {
            return Err(ExclusionReason::Held);
        }
        if !self.has_consent(offer) {
            return Err(ExclusionReason::NoConsent);
        }
        if let Some(exclusion) = self.address_exclusion(offer) {
            return Err(ExclusionReason::Address(exclusion));
        }
        if self.exclusive_campaign(offer).is_some() {
            return Err(ExclusionReason::Calendar);
        }
        if let Some(until) = self.off_limits.filter(|_| !is_service(&offer.purpose)) {
            return Err(ExclusionReason::OffLimits(until));
        }
        if self.sales_pause_for(offer).is_some() {
            return Err(ExclusionReason::Paused);
        }
        Ok(())
    }

    /// The reason, if any, why the offer cannot be sent to the customer's address. Depends on the offer's purpose.
    pub fn address_exclusion(&self, offer: &Offer) -> Option<AddressExclusion> {
        self.address.as_ref()?.exclusion(&self.inputs.request.channel, &offer.purpose, self.inputs.playbook)
    }

    /// Checks that the request includes the offer. Depends on the offer's id and use case, which the index does not group offers by.
    pub fn passes_request_filter(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let use_case = offer.use_case().map(|use_case| &use_case.id);
        let request = self.inputs.request;
        if request.offer_filter.as_ref().is_some_and(|filter| !filter.includes(&offer.id, use_case)) {
            return Err(ExclusionReason::NotRequested);
        }
        let is_named_by_run =
            request.run.is_some() && matches!(request.offer_filter, Some(OfferFilter::Offers(_)));
        if offer.is_campaign_only() && !is_named_by_run {
            Err(ExclusionReason::NotInCampaign)
        } else {
            Ok(())
        }
    }

    /// The exclusive campaign that blocks the offer. Depends on the offer's purpose and campaign.
    pub fn exclusive_campaign(&self, offer: &Offer) -> Option<&'a CalendarEntry> {
        blocking_campaign(&self.exclusive, &offer.purpose, offer.campaign())
    }

    /// The active pause that covers the offer. Depends on the offer's purpose.
    pub fn sales_pause_for(&self, offer: &Offer) -> Option<&'a Pause> {
        self.pauses.iter().copied().find(|pause| pause.suspends(&offer.purpose))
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
        let inputs = self.inputs.with_offer(offer);
        let matches_offer = move |(cap, _): &&(&Cap, CapUse)| {
            is_capped(&offer.purpose) && protective_rule_applies(&cap.matches, &inputs)
        };
        self.caps.iter().filter(matches_offer).map(|(_, usage)| usage)
    }

    /// Checks refusals, suppressions, blocking overrides and per-offer holds. Depends on the offer's id, family, group and owner.
    pub fn find_refusal_or_block(&self, offer: &Offer) -> Option<ExclusionReason> {
        let request = self.inputs.request;
        let DecisionInputs { customer, playbook, now, .. } = self.inputs;
        let suppressed =
            customer.refusals.find_in_revision(offer, playbook, &request.channel, now, self.revision);
        let suppressed = suppressed.map(|suppression| {
            suppression.until.map_or(ExclusionReason::Refused, ExclusionReason::Suppressed)
        });
        let blocked = || self.block_of(offer).map(|block| ExclusionReason::Blocked(block.expires_at));
        let held = || self.held_offers.contains(&&offer.id).then_some(ExclusionReason::Held);
        suppressed.or_else(blocked).or_else(held)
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

    /// The holds to log, which suffice to replay the decision. A hold on the whole channel makes the others irrelevant.
    pub fn holds_to_log(&self) -> Vec<Hold> {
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
                HoldScope::All => hold.marketing_only && self.inputs.playbook.offers.iter().any(is_stopped),
                HoldScope::Channel | HoldScope::Run => false,
            }
        };
        holds.iter().filter(stops).cloned().collect()
    }

    /// The override that blocks the offer.
    pub fn block_of(&self, offer: &Offer) -> Option<&'a Override> {
        self.blocks.iter().copied().find(|block| block.offer == offer.id)
    }

    /// The offers that overrides and holds block individually.
    pub fn blocked_offers(&self) -> impl Iterator<Item = &'a Name> + use<'a, '_> {
        self.blocks.iter().map(|block| &block.offer).chain(self.held_offers.iter().copied())
    }

    /// Checks contact capacity, caps and quiet hours. Depends on the offer's purpose, and on the offer fields that the rules of caps and
    /// quiet hours read.
    pub fn find_full_cap_or_quiet_hours(&self, offer: &Offer) -> Option<ExclusionReason> {
        if self.lacks_contact_capacity(offer) {
            return Some(ExclusionReason::ContactsFull);
        }
        let full = self.matching_full_caps(offer).next().map(ExclusionReason::Cap);
        full.or_else(|| self.current_quiet_end(offer).map(ExclusionReason::QuietHours))
    }

    /// Whether the offer needs a contact record but the customer has no room for one. Outbound offers always need one; inbound offers do if
    /// a cap counts them.
    pub(crate) fn lacks_contact_capacity(&self, offer: &Offer) -> bool {
        let is_sent = self.inputs.request.direction == Direction::Outbound;
        let inputs = self.inputs.with_offer(offer);
        let counts = |(cap, _): &(&Cap, CapUse)| {
            cap.counts == CountedContacts::Shown
                && is_capped(&offer.purpose)
                && protective_rule_applies(&cap.matches, &inputs)
        };
        !self.has_contact_room && (is_sent || self.caps.iter().any(counts))
    }

    /// The earliest time outside quiet hours at which all caps that match the offer have room; `None` if some cap never frees up.
    pub fn free_at(&self, offer: &Offer) -> Option<Timestamp> {
        let mut caps = self.matching_full_caps(offer).map(|cap| self.full_cap(cap).next_free_at);
        let caps_free_at = caps.try_fold(self.inputs.now, |last, ends| Some(last.max(ends?)))?;
        Some(self.quiet_end_at(offer, caps_free_at).unwrap_or(caps_free_at))
    }

    /// Whether [`DecisionContext::find_full_cap_or_quiet_hours`] can exclude any offer.
    pub fn has_contact_limits(&self) -> bool {
        !self.has_contact_room
            || !self.quiet.is_empty()
            || self.caps.iter().any(|(_, usage)| usage.used >= usage.limit)
    }

    /// Whether the customer is in some control group.
    pub fn is_in_control(&self) -> bool {
        self.is_in_control || self.withholding_run.is_some()
    }

    /// Whether one of the customer's control groups withholds the offer.
    pub fn is_held_out(&self, offer: &Offer) -> bool {
        self.applicable_holdout(offer).is_some()
            || self.withholding_run.is_some() && !is_service(&offer.purpose)
    }

    /// The holdout that withholds the offer. Depends on the offer's purpose, and on the offer fields that holdout rules read.
    pub fn applicable_holdout(&self, offer: &Offer) -> Option<&'a Holdout> {
        let DecisionInputs { customer, playbook, now, .. } = self.inputs;
        let marketing = self.is_in_control.then(|| MarketingAction::from_offer(offer, playbook, now))?;
        let id = &marketing.applicable_holdout(customer.id())?.id;
        playbook.holdouts.iter().find(|holdout| holdout.id == *id)
    }

    /// Whether to log the offer as the one that a control customer would have received: always for a universal holdout, and otherwise only
    /// if a control group withheld it.
    pub fn is_counterfactual(&self, offer: &Offer) -> bool {
        self.holdout.is_some() || self.is_held_out(offer)
    }

    /// L = 1 + (the offer's lever + the levers of the customer's arm) / 100. Never negative.
    pub fn lever(&self, offer: &Offer) -> f64 {
        let levers = self.levers();
        if levers.is_empty() {
            return offer.lever_factor();
        }
        let added = levers.iter().filter(|lever| includes(&lever.scope, offer));
        (1.0 + (offer.lever + added.map(|lever| lever.percent).sum::<f64>()) / 100.0).max(0.0)
    }

    /// The lever adjustments of the customer's experiment arm.
    pub fn levers(&self) -> &'a [ArmLever] {
        self.assignment.map_or(&[], |assignment| &assignment.arm.levers)
    }

    /// The indices in `caps` of the full caps that match the offer.
    pub fn matching_full_caps<'b>(&'b self, offer: &'b Offer) -> impl Iterator<Item = usize> + use<'a, 'b> {
        let inputs = self.inputs.with_offer(offer);
        let is_blocking = move |ix: &usize| {
            let (cap, usage) = &self.caps[*ix];
            usage.used >= usage.limit
                && is_capped(&offer.purpose)
                && protective_rule_applies(&cap.matches, &inputs)
        };
        (0..self.caps.len()).filter(is_blocking)
    }

    /// The units that a contact for this offer consumes, of global caps and of the customer's experiment.
    pub fn units_to_take(&self, offer: &Offer) -> Vec<TakenUnit> {
        if !is_capped(&offer.purpose) {
            return Vec::new();
        }
        let inputs = self.inputs.with_offer(offer);
        // An offer passes a full quota only if the customer holds a unit of it already.
        let is_full =
            |cap: &Cap| self.caps.iter().any(|(_, usage)| usage.id == cap.id && usage.used >= usage.limit);
        let matching = self.units.iter().filter(|(cap, _)| {
            cap.counts != CountedContacts::Accepted
                && protective_rule_applies(&cap.matches, &inputs)
                && !is_full(cap)
        });
        let to_taken = |cap: &Cap, unit: &Unit| TakenUnit { unit: unit.clone(), limit: cap.limit };
        let channel = &self.inputs.request.channel;
        let experiment_units = self
            .assignment
            .map(|assignment| {
                open_experiment::taken_by_contact(assignment.experiment, self.budget_phase, channel)
            })
            .unwrap_or_default();
        matching
            .flat_map(|(cap, units)| units.iter().map(|unit| to_taken(cap, unit)))
            .chain(experiment_units)
            .collect()
    }

    /// The end of the offer's current quiet hours, if any.
    pub fn current_quiet_end(&self, offer: &Offer) -> Option<Timestamp> {
        let inputs = self.inputs.with_offer(offer);
        let is_quiet = self.quiet.iter().any(|(hours, _)| protective_rule_applies(&hours.matches, &inputs));
        if is_quiet { self.quiet_end_at(offer, self.inputs.now) } else { None }
    }

    /// The end of this offer's quiet hours around `at`, if any. Inbound requests have no quiet hours.
    pub fn quiet_end_at(&self, offer: &Offer, at: Timestamp) -> Option<Timestamp> {
        if self.inputs.request.direction == Direction::Inbound {
            return None;
        }
        let inputs = self.inputs.with_offer(offer);
        let applies = |hours: &&QuietHours| protective_rule_applies(&hours.matches, &inputs);
        let applicable: Vec<&QuietHours> = self.inputs.playbook.quiet_hours.iter().filter(applies).collect();
        quiet_until_all(&applicable, at, &self.zone)
    }

    /// The quiet hours that delay this request, taken from the first valid, requested offer that is subject to any.
    pub fn quiet_hold(&self) -> Option<QuietHold> {
        if self.quiet.is_empty() {
            return None;
        }
        let hold_for_offer = |offer: &Offer| {
            self.passes_validity(offer).and_then(|()| self.passes_request_filter(offer)).ok()?;
            let inputs = self.inputs.with_offer(offer);
            let applicable =
                self.quiet.iter().filter(|(hours, _)| protective_rule_applies(&hours.matches, &inputs));
            let (hours, until) = applicable.max_by_key(|(_, until)| *until)?;
            let until = self.quiet_end_at(offer, self.inputs.now).unwrap_or(*until);
            Some(QuietHold { on_hit: hours.on_hit, until, expire_ms: hours.expire_ms })
        };
        self.inputs.playbook.offers.iter().find_map(hold_for_offer)
    }

    fn passes_validity(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        self.passes_request_and_dates(offer)?;
        let is_journey_only = offer.extras.as_ref().is_some_and(|extras| extras.journey_only);
        if is_journey_only && !self.inputs.customer.journeys.offers(&offer.id) {
            return Err(ExclusionReason::NotInJourney);
        }
        if !self.assumes_full_rollout
            && offer.use_case().is_some_and(|use_case| !use_case.is_rolled_out_to(self.inputs.customer.id()))
        {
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

    /// Cached per purpose, since offers share a few purposes.
    pub(crate) fn has_consent(&self, offer: &'a Offer) -> bool {
        let mut cache = self.consents.borrow_mut();
        if let Some((_, permitted)) = cache.iter().find(|(purpose, _)| *purpose == &*offer.purpose) {
            return *permitted;
        }
        let channel = &self.inputs.request.channel;
        let permitted = self.inputs.customer.consents.permits(
            &offer.purpose,
            channel,
            &self.inputs.playbook.default_bases,
            self.inputs.now,
        );
        cache.push((&offer.purpose, permitted));
        permitted
    }
}

fn rules_for(model: &EffectModel, basis: Basis) -> &Rules {
    match basis {
        Basis::Full => &model.rules,
        Basis::ContextOnly => &model.without_tags,
    }
}

/// The offers that are held directly, or through a journey that currently offers them to the customer.
fn offers_held<'a>(holds: &Holds, customer: &'a Customer, playbook: &'a Playbook) -> Vec<&'a Name> {
    let named = holds.iter().filter(|hold| hold.scope == HoldScope::Offer);
    let named = named.filter_map(|hold| playbook.offer(&hold.subject)).map(|offer| &offer.id);
    let is_held = |journey: &Name| {
        holds.iter().any(|hold| hold.scope == HoldScope::Journey && hold.subject == *journey)
    };
    let instances = customer.journeys.running().filter(|instance| is_held(&instance.journey));
    named.chain(instances.filter_map(|instance| instance.offer.as_ref())).collect()
}

/// Whether a cap's last slot is reserved for an offer with a higher priority.
pub fn reserves_last_slot(cap: &Cap, remaining: u32, priority: f64) -> bool {
    remaining == 1 && cap.reserve.is_some_and(|reserve| priority < reserve)
}
