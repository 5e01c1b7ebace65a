//! The filter stages before scoring. Each excludes an offer with one reason.
//!
//! The order is fixed: validity, consent, calendar, eligible, applicable, suitable, refusals, caps, quiet hours, holdout. Reasons
//! are small values without text, so that scanning all offers is cheap.

use crate::customer::Customer;
use crate::customer::contact_history::Unit;
use crate::customer::overrides::{Override, OverrideAction};
use crate::decision::arbitration::includes;
use crate::decision::blocklists::{AddressCheck, AddressExclusion};
use crate::decision::contact_policy::{
    RequestedSlot, SendingSpan, cap_use, is_capped, protective_rule_applies,
};
use crate::decision::context::DecisionInputs;
use crate::decision::holdout::{MarketingAction, withholding_run};
use crate::decision::holds::offer_hold_attributes;
use crate::decision::localiser::Voice;
use crate::decision::off_limits::off_limits_until;
use crate::decision::propensity::{AffinityModel, LearnedModel, OfferAtMoment, TopTier};
use crate::decision::protection::{exclusive_campaigns, is_service, kept_away_by, pauses_on};
use crate::decision::reason::ExclusionReason;
use crate::decision::script::check_text;
use crate::decision::totals::{CONTACT_CAPACITY, TakenUnit, is_total, total_use, units_of};
use crate::decision::windows::{quiet_until, quiet_until_all};
use crate::decision::{Basis, CapUse, DecisionEnv, QuietHold, Revision, extras, open_experiment, trigger};
use jiff::tz::TimeZone;
use learning::PriorTable;
use learning::offer_model::CustomerFeatures;
use learning::uplift::{EffectModel, Rules};
use playbook::arms::{AssignedArm, held_out, is_in};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::hold::{Hold, HoldMarks, HoldScope, Holds};
use playbook::base::limits::CONTACT_LIVES_MS;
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
pub struct Case<'a> {
    /// The facts, without an offer at hand.
    pub facts: DecisionInputs<'a>,
    /// When a contact reserved now may be sent.
    pub sending: SendingSpan,
    /// The customer's control group for everything but service.
    pub holdout: Option<&'a Holdout>,
    /// The requesting campaign run, if the customer is in its own control group.
    pub withholding_run: Option<&'a Name>,
    /// Whether the customer is in any control group.
    is_in_control: bool,
    /// The experiment the customer takes part in.
    pub dealt: Option<AssignedArm<'a>>,
    /// The phase whose totals that experiment spends.
    budget_phase: u32,
    /// Pinned offers, newest first.
    pub pins: Vec<&'a Override>,
    blocks: Vec<&'a Override>,
    /// `None`: no hold concerns this request.
    holds: Option<Arc<Holds>>,
    /// The offers that holds name one by one.
    held_offers: Vec<&'a Name>,
    exclusive: Vec<&'a CalendarEntry>,
    /// Until when another campaign's contact keeps our marketing away.
    pub off_limits: Option<Timestamp>,
    pauses: Vec<&'a Pause>,
    /// Caps that bind this decision, and how far each is used.
    pub caps: Vec<(&'a Cap, CapUse)>,
    /// Whether the customer has room for another contact.
    has_contact_room: bool,
    /// The units that a contact takes of each total that binds.
    units: Vec<(&'a Cap, Vec<Unit>)>,
    quiet: Vec<(&'a QuietHours, Timestamp)>,
    zone: TimeZone,
    consents: RefCell<Vec<(&'a str, bool)>>,
    /// The customer's address, for an outbound request on a channel with `to`.
    address: Option<AddressCheck>,
    priors: Arc<PriorTable>,
    /// The customer's active features for the learned model.
    held_answers: CustomerFeatures,
    /// The rules of the incremental model that this customer meets.
    matching_rules: u128,
    decision_id: String,
    /// Tags whose lawful basis does not apply.
    barred: Vec<TagNumber>,
    /// Whether use cases are taken as if they had reached everybody.
    lets_all_in: bool,
    pub(crate) revision: Revision,
}

impl<'a> Case<'a> {
    /// Works out what is the same for all offers.
    pub fn new(
        customer: &'a Customer,
        playbook: &'a Playbook,
        request: &'a DecisionRequest,
        moment: &DecisionEnv,
    ) -> Case<'a> {
        let now = moment.now;
        let basis = match customer.consents.permits_profiling(&request.channel, &playbook.default_bases, now)
        {
            true => Basis::Full,
            false => Basis::ContextOnly,
        };
        let facts = DecisionInputs { customer, playbook, request, basis, now, offer: None };
        let outbound = request.direction == Direction::Outbound;
        // What is shown is shown now; what is sent may be sent until it expires.
        let sending =
            SendingSpan { from: now, until: now.plus_ms(if outbound { CONTACT_LIVES_MS } else { 1 }) };
        let zone = customer.zone(playbook, now);
        let slot = RequestedSlot {
            sending,
            line: request.line.as_ref(),
            zone: &zone,
            vocabulary: &playbook.vocabulary,
        };
        let binding = |cap: &&Cap| outbound || cap.counts != CountedContacts::Reserved;
        let binding: Vec<&Cap> = playbook.caps.iter().filter(binding).collect();
        let totals = binding.iter().filter(|cap| is_total(cap));
        let units: Vec<(&Cap, Vec<Unit>)> =
            totals.map(|cap| (*cap, units_of(cap, customer, sending, &playbook.tenant.zone))).collect();
        let use_of = |cap: &Cap| match units.iter().find(|(total, _)| std::ptr::eq(*total, cap)) {
            Some((_, units)) => total_use(cap, units, &moment.units_left),
            None => cap_use(cap, &customer.contacts, slot),
        };
        let caps = binding.iter().map(|cap| (*cap, use_of(cap))).collect();
        let withholding_run = withholding_run(request, customer.id());
        // A run's control group gets nothing, so it is not deferred, which would charge the budget.
        let quiet = playbook
            .quiet_hours
            .iter()
            .filter(|_| outbound && withholding_run.is_none())
            .filter_map(|hours| Some((hours, quiet_until(hours, now, &zone)?)))
            .collect();
        let known = DecisionInputs { basis: Basis::Full, ..facts };
        let holdout = held_out(&playbook.holdouts, customer.id());
        let by_hand = |action| customer.overrides.in_effect(now).filter(move |one| one.action == action);
        let mut pins: Vec<&Override> = by_hand(OverrideAction::Pin).collect();
        pins.shared_sort_by_key(|pin| std::cmp::Reverse(pin.at));
        let blocks = by_hand(OverrideAction::Block).collect();
        let holds = Some(&moment.holds).filter(|holds| outbound && !holds.is_empty());
        let holds = holds.map(|holds| match request.delivery.leaves() {
            true => Arc::new(holds.blocking_selection()),
            false => Arc::clone(holds),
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
        let dealt = open_experiment::assign(&facts, &moment.units_left);
        let case = Case {
            address: moment.address.clone().filter(|_| outbound).or_else(lacks_address),
            facts,
            sending,
            withholding_run,
            holdout,
            dealt,
            budget_phase: dealt
                .map_or(1, |dealt| open_experiment::budget_phase(dealt.experiment, &moment.units_left)),
            is_in_control: playbook.holdouts.iter().any(|one| is_in(one, customer.id())),
            pins,
            blocks,
            holds,
            held_offers,
            exclusive: exclusive_campaigns(playbook, &facts, now),
            off_limits: outbound.then(|| off_limits_until(playbook, &customer.contacts, now)).flatten(),
            pauses: pauses_on(playbook, &known).collect(),
            caps,
            has_contact_room: !moment.units_left.iter().any(|told| *told.name == *CONTACT_CAPACITY),
            units,
            quiet,
            consents: RefCell::default(),
            held_answers: moment.priors.model().map_or_else(CustomerFeatures::default, |model| {
                model.held(&request.channel, |tag| facts.training_tag(tag))
            }),
            matching_rules: moment.priors.effects().map_or(0, |model| {
                rules_for(model, basis).matching(&request.channel, &|tag| facts.training_tag(tag))
            }),
            priors: Arc::clone(&moment.priors),
            decision_id: moment.decision_id.clone(),
            barred: customer.tags_without_basis(playbook, now),
            zone,
            lets_all_in: false,
            revision: moment.revision,
        };
        // Nor is a holdout that covers all offers of the run.
        let is_held_out = request.run.is_some() && !case.quiet.is_empty() && case.holds_out_all();
        if is_held_out && case.revision >= Revision::R1 { case.undeferred() } else { case }
    }

    /// The same case, without the quiet hours that would only defer a campaign run's message.
    #[must_use]
    pub(crate) fn undeferred(mut self) -> Self {
        if self.facts.request.run.is_some() {
            self.quiet.retain(|(hours, _)| hours.on_hit != OnQuiet::Defer);
        }
        self
    }

    fn holds_out_all(&self) -> bool {
        let is_requested = |offer: &&Offer| self.passes_choice(offer).is_ok() && self.valid(offer).is_ok();
        self.is_in_control
            && self.facts.playbook.offers.iter().filter(is_requested).all(|offer| self.held_out(offer))
    }

    /// The same case, if every use case had reached everybody already.
    #[must_use]
    pub fn rolled_out(self) -> Self {
        Case { lets_all_in: true, ..self }
    }

    /// The same case, if the customer were in no control group and no arm.
    #[must_use]
    pub(crate) fn unassigned(self) -> Self {
        Case { holdout: None, withholding_run: None, is_in_control: false, dealt: None, ..self }
    }

    /// The same case, if these purposes were consented to.
    pub(crate) fn consenting_to(self, purposes: impl Iterator<Item = &'a str>) -> Self {
        self.consents.borrow_mut().extend(purposes.map(|purpose| (purpose, true)));
        self
    }

    /// The unmet lawful basis of a tag that the rule reads.
    pub fn barred_in(&self, rule: Option<&Rule>) -> Option<&'a LawfulBasis> {
        let barred = rule?.reads_tags().find(|tag| self.is_barred(*tag))?;
        self.facts.playbook.tags.get(&barred)?.basis.as_deref()
    }

    /// Whether a tag's lawful basis is unmet, so that it counts as missing.
    pub fn is_barred(&self, tag: TagNumber) -> bool {
        !self.barred.is_empty() && self.barred.contains(&tag)
    }

    pub fn decision_id(&self) -> &str {
        &self.decision_id
    }

    /// The model that produces the reported propensities.
    pub fn model(&self) -> TopTier<'_> {
        self.learned().map_or_else(|| TopTier::First(self.base_tier()), TopTier::Learned)
    }

    /// The learned model, if it leads.
    pub fn learned(&self) -> Option<LearnedModel<'_>> {
        let affinity = &self.facts.playbook.index.affinity;
        self.priors.model().map(|model| LearnedModel { model, held: &self.held_answers, affinity })
    }

    /// The rules of the incremental model, if it leads, and those that the customer meets.
    #[inline]
    pub(crate) fn effect_rules(&self) -> Option<(&Rules, u128)> {
        Some((rules_for(self.priors.effects()?, self.facts.basis), self.matching_rules))
    }

    /// Whether exploration reaches beyond the best offers.
    pub(crate) fn explores_all_offers(&self) -> bool {
        self.priors.model().is_some()
            || self.facts.playbook.objective.window_ms().is_some() && self.revision >= Revision::R1
    }

    /// Whether a learned model scores the best offers again.
    #[inline]
    pub(crate) fn rescores(&self) -> bool {
        self.priors.model().is_some() || self.priors.effects().is_some()
    }

    /// The model by which all offers are put in order first.
    pub fn base_tier(&self) -> AffinityModel<'_> {
        AffinityModel { priors: &self.priors, affinity: &self.facts.playbook.index.affinity }
    }

    /// Log-odds of the priors in the channel asked for, by the offer's place in the playbook.
    pub fn priors(&self) -> &[f64] {
        self.priors.column(&self.facts.request.channel)
    }

    /// The offer at `offer_ix` as a model sees it; `facts` are the case's with that offer at hand.
    pub fn seen<'b>(
        &'b self,
        offer_ix: usize,
        facts: &'b DecisionInputs<'b>,
    ) -> OfferAtMoment<'b, DecisionInputs<'b>> {
        OfferAtMoment {
            offer: &self.facts.playbook.offers[offer_ix],
            offer_ix,
            channel: &self.facts.request.channel,
            facts,
            seed: &self.decision_id,
        }
    }

    /// The cap behind [`ExclusionReason::Cap`].
    pub fn full_cap(&self, ix: usize) -> &CapUse {
        &self.caps[ix].1
    }

    /// Takes one offer through the stages. Holdout comes last, so that a control group's ghost has passed all the others.
    pub fn screen(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        self.passes_validity_and_consent(offer)?;
        self.passes_choice(offer)?;
        self.passes_rules(offer)?;
        self.passes_text(offer)?;
        let held = self.refused(offer).or_else(|| self.find_full_cap_or_quiet_hours(offer));
        match held {
            Some(reason) => Err(reason),
            None if self.held_out(offer) => Err(ExclusionReason::Holdout),
            None => Ok(()),
        }
    }

    /// Validity, holds, consent, the address, calendar and pauses. Reads of the offer its channels, purpose, validity and campaign.
    pub fn passes_validity_and_consent(&self, offer: &'a Offer) -> Result<(), ExclusionReason> {
        self.valid(offer)?;
        if self.hold_of_many(offer).is_some() {
            return Err(ExclusionReason::Held);
        }
        if !self.consented(offer) {
            return Err(ExclusionReason::NoConsent);
        }
        if let Some(obstacle) = self.address_obstacle(offer) {
            return Err(ExclusionReason::Address(obstacle));
        }
        if self.campaign_against(offer).is_some() {
            return Err(ExclusionReason::Calendar);
        }
        if let Some(until) = self.off_limits.filter(|_| !is_service(&offer.purpose)) {
            return Err(ExclusionReason::OffLimits(until));
        }
        if self.pause_of(offer).is_some() {
            return Err(ExclusionReason::Paused);
        }
        Ok(())
    }

    /// What keeps the offer from the customer's address. Reads of the offer its purpose.
    pub fn address_obstacle(&self, offer: &Offer) -> Option<AddressExclusion> {
        self.address.as_ref()?.exclusion(&self.facts.request.channel, &offer.purpose, self.facts.playbook)
    }

    /// Whether the question is about the offer. Reads of the offer its id and use case, by which no class is made.
    pub fn passes_choice(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let use_case = offer.use_case().map(|it| &it.id);
        match self.facts.request.about.as_ref().is_none_or(|about| about.includes(&offer.id, use_case)) {
            true => Ok(()),
            false => Err(ExclusionReason::NotAskedFor),
        }
    }

    /// The campaign that has the customer to itself and keeps the offer away. Reads of the offer its purpose and campaign.
    pub fn campaign_against(&self, offer: &Offer) -> Option<&'a CalendarEntry> {
        kept_away_by(&self.exclusive, &offer.purpose, offer.campaign())
    }

    /// The pause that makes the offer rest. Reads of the offer its purpose.
    pub fn pause_of(&self, offer: &Offer) -> Option<&'a Pause> {
        self.pauses.iter().copied().find(|pause| pause.rests(&offer.purpose))
    }

    /// Eligible, applicable, suitable.
    ///
    /// # Errors
    /// The first layer that says no or can't say.
    pub fn passes_rules(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let facts = self.facts.with_offer(offer);
        for layer in Layer::ALL {
            match layer.rule(offer).map(|rule| rule.holds(&facts)) {
                None | Some(Some(true)) => {}
                Some(Some(false)) => return Err(ExclusionReason::Rule(layer)),
                Some(None) => return Err(ExclusionReason::MissingTag(layer)),
            }
            if let Some(extras) = &offer.extras {
                extras::check(layer, extras, &facts)?;
            }
        }
        Ok(())
    }

    /// Whether the offer's text can be rendered for the channel. Reads the offer's title, content and variants.
    pub fn passes_text(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        check_text(self, offer, &Voice::of(&self.facts)).map_err(|_| ExclusionReason::NoText)
    }

    /// How far each cap is used that is about this offer.
    pub fn caps_about<'b>(&'b self, offer: &'b Offer) -> impl Iterator<Item = &'b CapUse> + use<'a, 'b> {
        let facts = self.facts.with_offer(offer);
        let about = move |(cap, _): &&(&Cap, CapUse)| {
            is_capped(&offer.purpose) && protective_rule_applies(&cap.matches, &facts)
        };
        self.caps.iter().filter(about).map(|(_, used)| used)
    }

    /// Refusals, suppression, and what is kept away or held by hand. Reads of the offer its id, family, group and owner.
    pub fn refused(&self, offer: &Offer) -> Option<ExclusionReason> {
        let request = self.facts.request;
        let DecisionInputs { customer, playbook, now, .. } = self.facts;
        let suppressed = customer.refusals.find_for_offer(offer, playbook, &request.channel, now);
        let suppressed =
            suppressed.map(|one| one.until.map_or(ExclusionReason::Refused, ExclusionReason::Suppressed));
        let blocked = || self.block_of(offer).map(|block| ExclusionReason::Blocked(block.expires_at));
        let held = || self.held_offers.contains(&&offer.id).then_some(ExclusionReason::Held);
        suppressed.or_else(blocked).or_else(held)
    }

    /// The hold that stops the offer.
    pub fn hold_of(&self, offer: &Offer) -> Option<&Hold> {
        let facts = &self.facts;
        self.holds.as_ref()?.against(&offer_hold_attributes(offer, &facts.request.channel, facts.customer))
    }

    /// The hold that stops everything, the channel or the offer's campaign. Reads of the offer its campaign and purpose.
    fn hold_of_many(&self, offer: &Offer) -> Option<&Hold> {
        let holds = self.holds.as_ref()?;
        let of_channel = HoldMarks::of_channel(&self.facts.request.channel);
        let needs_consent = !is_service(&offer.purpose);
        holds.against(&HoldMarks { campaign: offer.campaign().cloned(), needs_consent, ..of_channel })
    }

    /// The holds to log, which suffice to replay the decision. A hold on the whole channel makes the others irrelevant.
    pub fn holds_to_log(&self) -> Vec<Hold> {
        let Some(holds) = &self.holds else { return Vec::new() };
        if let Some(hold) = holds.against(&HoldMarks::of_channel(&self.facts.request.channel)) {
            return vec![hold.clone()];
        }
        let stops = |hold: &&Hold| {
            let alone = Holds::of(vec![Hold::clone(hold)]);
            let is_meant = |offer: &Offer| {
                let marks = offer_hold_attributes(offer, &self.facts.request.channel, self.facts.customer);
                self.valid(offer).is_ok() && alone.against(&marks).is_some()
            };
            match hold.scope {
                HoldScope::Offer => self.facts.playbook.offer(&hold.subject).is_some_and(is_meant),
                HoldScope::Campaign | HoldScope::Journey => self.facts.playbook.offers.iter().any(is_meant),
                HoldScope::All => hold.of_marketing && self.facts.playbook.offers.iter().any(is_meant),
                HoldScope::Channel | HoldScope::Run => false,
            }
        };
        holds.iter().filter(stops).cloned().collect()
    }

    /// The override that keeps the offer away.
    pub fn block_of(&self, offer: &Offer) -> Option<&'a Override> {
        self.blocks.iter().copied().find(|block| block.offer == offer.id)
    }

    /// Offers that overrides and holds keep away one by one.
    pub fn blocked(&self) -> impl Iterator<Item = &'a Name> + use<'a, '_> {
        self.blocks.iter().map(|block| &block.offer).chain(self.held_offers.iter().copied())
    }

    /// Caps, room for a contact, and quiet hours. Reads of the offer its purpose, and what the rules of caps and quiet hours read
    /// of it.
    pub fn find_full_cap_or_quiet_hours(&self, offer: &Offer) -> Option<ExclusionReason> {
        if self.lacks_contact_capacity(offer) {
            return Some(ExclusionReason::ContactsFull);
        }
        let full = self.full_caps_against(offer).next().map(ExclusionReason::Cap);
        full.or_else(|| self.quiet_for(offer).map(ExclusionReason::QuietHours))
    }

    /// Whether the offer would take a contact and there is no room for one. One that we send takes one, and one that is shown
    /// where a cap counts it.
    pub(crate) fn lacks_contact_capacity(&self, offer: &Offer) -> bool {
        let is_sent = self.facts.request.direction == Direction::Outbound;
        let facts = self.facts.with_offer(offer);
        let counts = |(cap, _): &(&Cap, CapUse)| {
            cap.counts == CountedContacts::Shown
                && is_capped(&offer.purpose)
                && protective_rule_applies(&cap.matches, &facts)
        };
        !self.has_contact_room && (is_sent || self.caps.iter().any(counts))
    }

    /// The first moment at which every full cap about the offer has room again and no quiet time is on; `None`: not by itself.
    pub fn free_at(&self, offer: &Offer) -> Option<Timestamp> {
        let mut caps = self.full_caps_against(offer).map(|cap| self.full_cap(cap).next_free_at);
        let has_room = caps.try_fold(self.facts.now, |last, ends| Some(last.max(ends?)))?;
        Some(self.rests_until(offer, has_room).unwrap_or(has_room))
    }

    /// Whether some cap is full, some quiet time is on or there is no room: whether [`Case::find_full_cap_or_quiet_hours`] can hold
    /// anything.
    pub fn has_obstacles(&self) -> bool {
        !self.has_contact_room
            || !self.quiet.is_empty()
            || self.caps.iter().any(|(_, used)| used.used >= used.limit)
    }

    /// Whether the customer is in some control group.
    pub fn is_in_control(&self) -> bool {
        self.is_in_control || self.withholding_run.is_some()
    }

    /// Whether a control group of the customer's holds the offer back.
    pub fn held_out(&self, offer: &Offer) -> bool {
        self.holdout_of(offer).is_some() || self.withholding_run.is_some() && !is_service(&offer.purpose)
    }

    /// The control group that holds the offer back. Reads of the offer its purpose, and what the rules of control groups read
    /// of it.
    pub fn holdout_of(&self, offer: &Offer) -> Option<&'a Holdout> {
        let DecisionInputs { customer, playbook, now, .. } = self.facts;
        let marketing = self.is_in_control.then(|| MarketingAction::from_offer(offer, playbook, now))?;
        let id = &marketing.holdout_of(customer.id())?.id;
        playbook.holdouts.iter().find(|holdout| holdout.id == *id)
    }

    /// Whether what a control group would have got is worth logging: always in one for everything, else where the group
    /// held it back.
    pub fn is_ghost(&self, offer: &Offer) -> bool {
        self.holdout.is_some() || self.held_out(offer)
    }

    /// L = 1 + sum of lever weights / 100: the offer's own, and what the customer's arm adds; never below 0.
    pub fn lever(&self, offer: &Offer) -> f64 {
        let levers = self.levers();
        if levers.is_empty() {
            return offer.lever_factor();
        }
        let added = levers.iter().filter(|lever| includes(&lever.scope, offer));
        (1.0 + (offer.lever + added.map(|lever| lever.percent).sum::<f64>()) / 100.0).max(0.0)
    }

    /// What the customer's arm adds to levers.
    pub fn levers(&self) -> &'a [ArmLever] {
        self.dealt.map_or(&[], |dealt| &dealt.arm.levers)
    }

    /// The full caps that are about this offer, by their places among those that bind.
    pub fn full_caps_against<'b>(&'b self, offer: &'b Offer) -> impl Iterator<Item = usize> + use<'a, 'b> {
        let facts = self.facts.with_offer(offer);
        let about = move |ix: &usize| {
            let (cap, used) = &self.caps[*ix];
            used.used >= used.limit
                && is_capped(&offer.purpose)
                && protective_rule_applies(&cap.matches, &facts)
        };
        (0..self.caps.len()).filter(about)
    }

    /// The units that a contact with this offer takes, of totals and of the customer's experiment.
    pub fn takings(&self, offer: &Offer) -> Vec<TakenUnit> {
        if !is_capped(&offer.purpose) {
            return Vec::new();
        }
        let facts = self.facts.with_offer(offer);
        // An offer passes a full total only if the customer holds a unit of it already.
        let is_full =
            |cap: &Cap| self.caps.iter().any(|(_, used)| used.id == cap.id && used.used >= used.limit);
        let about = self.units.iter().filter(|(cap, _)| {
            cap.counts != CountedContacts::Accepted
                && protective_rule_applies(&cap.matches, &facts)
                && !is_full(cap)
        });
        let taking = |cap: &Cap, unit: &Unit| TakenUnit { unit: unit.clone(), limit: cap.limit };
        let channel = &self.facts.request.channel;
        let of_experiment = self
            .dealt
            .map(|dealt| open_experiment::taken_by_contact(dealt.experiment, self.budget_phase, channel))
            .unwrap_or_default();
        about
            .flat_map(|(cap, units)| units.iter().map(|unit| taking(cap, unit)))
            .chain(of_experiment)
            .collect()
    }

    /// When the quiet time for this offer ends; `None` when it is not quiet for it.
    pub fn quiet_for(&self, offer: &Offer) -> Option<Timestamp> {
        let facts = self.facts.with_offer(offer);
        let is_on = self.quiet.iter().any(|(hours, _)| protective_rule_applies(&hours.matches, &facts));
        if is_on { self.rests_until(offer, self.facts.now) } else { None }
    }

    /// The end of this offer's quiet hours around `at`, if any. Inbound requests have no quiet hours.
    pub fn rests_until(&self, offer: &Offer, at: Timestamp) -> Option<Timestamp> {
        if self.facts.request.direction == Direction::Inbound {
            return None;
        }
        let facts = self.facts.with_offer(offer);
        let is_bound = |hours: &&QuietHours| protective_rule_applies(&hours.matches, &facts);
        let bound: Vec<&QuietHours> = self.facts.playbook.quiet_hours.iter().filter(is_bound).collect();
        quiet_until_all(&bound, at, &self.zone)
    }

    /// The quiet time that holds back what this channel and purpose could send: that of the first such offer.
    pub fn rest(&self) -> Option<QuietHold> {
        if self.quiet.is_empty() {
            return None;
        }
        let of_offer = |offer: &Offer| {
            self.valid(offer).and_then(|()| self.passes_choice(offer)).ok()?;
            let facts = self.facts.with_offer(offer);
            let bound =
                self.quiet.iter().filter(|(hours, _)| protective_rule_applies(&hours.matches, &facts));
            let (hours, until) = bound.max_by_key(|(_, until)| *until)?;
            let until = self.rests_until(offer, self.facts.now).unwrap_or(*until);
            Some(QuietHold { on_hit: hours.on_hit, until, expire_ms: hours.expire_ms })
        };
        self.facts.playbook.offers.iter().find_map(of_offer)
    }

    fn valid(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        self.is_meant(offer)?;
        let only = offer.extras.as_ref().is_some_and(|extras| extras.journey_only);
        if only && !self.facts.customer.journeys.offers(&offer.id) {
            return Err(ExclusionReason::NotInJourney);
        }
        if !self.lets_all_in && offer.use_case().is_some_and(|it| !it.lets_in(self.facts.customer.id())) {
            return Err(ExclusionReason::NotRolledOut);
        }
        let trigger = offer.extras.as_ref().and_then(|extras| extras.trigger.as_ref());
        trigger.map_or(Ok(()), |it| trigger::check(it, &self.facts))
    }

    /// Whether the offer is for this question, and for this time.
    pub(crate) fn is_meant(&self, offer: &Offer) -> Result<(), ExclusionReason> {
        let request = self.facts.request;
        let now = self.facts.now;
        if !offer.channels.is_empty() && !offer.channels.contains(&request.channel) {
            return Err(ExclusionReason::Channel);
        }
        if request.purpose.as_ref().is_some_and(|purpose| *purpose != offer.purpose) {
            return Err(ExclusionReason::Purpose);
        }
        let channel = self.facts.playbook.channels.get(&request.channel);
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

    /// Offers have few purposes: each is asked once.
    pub(crate) fn consented(&self, offer: &'a Offer) -> bool {
        let mut known = self.consents.borrow_mut();
        if let Some((_, permitted)) = known.iter().find(|(purpose, _)| *purpose == &*offer.purpose) {
            return *permitted;
        }
        let channel = &self.facts.request.channel;
        let permitted = self.facts.customer.consents.permits(
            &offer.purpose,
            channel,
            &self.facts.playbook.default_bases,
            self.facts.now,
        );
        known.push((&offer.purpose, permitted));
        permitted
    }
}

fn rules_for(model: &EffectModel, basis: Basis) -> &Rules {
    match basis {
        Basis::Full => &model.rules,
        Basis::ContextOnly => &model.without_tags,
    }
}

/// The offers that holds stop by their own name, or by that of a journey in which the customer is offered them now.
fn offers_held<'a>(holds: &Holds, customer: &'a Customer, playbook: &'a Playbook) -> Vec<&'a Name> {
    let named = holds.iter().filter(|hold| hold.scope == HoldScope::Offer);
    let named = named.filter_map(|hold| playbook.offer(&hold.subject)).map(|offer| &offer.id);
    let is_held = |journey: &Name| {
        holds.iter().any(|hold| hold.scope == HoldScope::Journey && hold.subject == *journey)
    };
    let under_way = customer.journeys.running().filter(|one| is_held(&one.journey));
    named.chain(under_way.filter_map(|one| one.offer.as_ref())).collect()
}

/// Whether the last room in a cap is kept for something that is worth more.
pub fn reserves_last_slot(cap: &Cap, left: u32, priority: f64) -> bool {
    left == 1 && cap.reserve.is_some_and(|reserve| priority < reserve)
}
