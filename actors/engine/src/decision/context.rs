//! What all offers of one decision share: the rule inputs, the contact policy, the customer's groups and the models.
//!
//! The stages that filter offers are in [`super::stages::offer_checks`].

use crate::decision::DecisionEnv;
use crate::decision::experiments::open_experiment;
use crate::decision::ranking::propensity::{
    AffinityModel, History, LearnedModel, PropensityInput, TopTier, history_features,
};
use crate::decision::stages::purchasable::RefusedPurchase;
use crate::effects::{Basis, CapUse};
use crate::inputs::{AddressCheck, UnitsLeft};
use crate::policy::candidate::Candidate;
use crate::policy::checks::ContactPolicy;
use crate::policy::holdout::withholding_run;
use crate::policy::holds::offers_held;
use crate::policy::totals::CONTACT_CAPACITY;
use crate::profile::context::{DecisionInputs, KnownTerms};
use crate::state::policy::overrides::OverrideAction;
use crate::state::profile::consent::ConsentRules;
use crate::state::{Customer, Override, Revision};
use learning::history::HistoryFeatures;
use learning::offer_model::CustomerFeatures;
use learning::ranking::LinearRanking;
use learning::tiers::Scorer;
use learning::uplift::{EffectModel, Rules};
use learning::{OfferModel, PriorTable};
use playbook::arms::{AssignedArm, find_global_holdout};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::hold::{Hold, Holds};
use playbook::base::sort::SharedSort;
use playbook::contact_rules::OnQuiet;
use playbook::experiments::{ArmLever, Holdout};
use playbook::offer::{Offer, OfferKind, OfferScope};
use playbook::{LawfulBasis, Name, Playbook, Rule, TagNumber};
use std::cell::OnceCell;
use std::sync::Arc;

/// The context of one decision: its rule inputs, and precomputed state shared by all offers.
pub struct DecisionContext<'a> {
    /// The rule inputs, with no offer set.
    pub inputs: DecisionInputs<'a>,
    pub policy: ContactPolicy<'a>,
    /// The customer's universal holdout, which withholds everything but service messages.
    pub holdout: Option<&'a Holdout>,
    /// The requesting campaign run, if the customer is in its own control group.
    pub withholding_run: Option<&'a Name>,
    /// The exclusive experiment that the customer takes part in.
    pub assignment: Option<AssignedArm<'a>>,
    /// The customer's arms in overlapping tests of texts, each with the phase whose budget the test uses.
    pub overlapping: Vec<(AssignedArm<'a>, u32)>,
    /// The phase whose budget and contact limit the experiment uses.
    pub(super) budget_phase: u32,
    /// Pinned offers, newest first.
    pub pins: Vec<&'a Override>,
    /// `None` if no hold applies to this request.
    pub(super) holds: Option<Arc<Holds>>,
    /// The stops of offers. Unlike other holds, they apply to inbound requests too.
    pub(super) stops: Vec<Hold>,
    /// The offers that holds stop individually.
    pub(super) held_offers: Vec<&'a Name>,
    /// The offers whose acceptance would be refused.
    pub(super) refused_purchases: Vec<RefusedPurchase>,
    /// The logged quotas, if some offer may reserve from a budget.
    pub(super) low_budgets: Vec<UnitsLeft>,
    /// The scopes of the context weights with `first` that apply.
    pub(super) first_scopes: Vec<&'a OfferScope>,
    /// Whether the customer has room for another contact.
    pub(super) has_contact_room: bool,
    /// The customer's address, for an outbound request on a channel with `to`.
    pub(super) address: Option<AddressCheck>,
    priors: Arc<PriorTable>,
    /// The customer's active features for the learned model.
    features: CustomerFeatures,
    /// The same for the linear model that finds the candidates of trees.
    ranking_features: Option<CustomerFeatures>,
    /// On first use, since a screening needs none.
    history: OnceCell<HistoryFeatures>,
    /// The rules of the incremental model that this customer meets.
    matching_rules: u128,
    decision_id: String,
    /// Tags whose lawful basis does not apply.
    tags_without_basis: Vec<TagNumber>,
    /// Whether to treat every use case as fully rolled out.
    pub(super) assumes_full_rollout: bool,
    pub(crate) revision: Revision,
}

impl<'a> DecisionContext<'a> {
    pub fn new(
        customer: &'a Customer,
        playbook: &'a Playbook,
        request: &'a DecisionRequest,
        env: &DecisionEnv,
    ) -> Self {
        let now = env.now;
        let rules = ConsentRules::for_revision(playbook, env.revision);
        let may_profile = customer.consents.permits_profiling(&request.channel, rules, now);
        let basis = if may_profile { Basis::Full } else { Basis::ContextOnly };
        let terms = KnownTerms::for_revision(env.revision);
        let inputs = DecisionInputs { terms, ..DecisionInputs::new(customer, playbook, request, basis, now) };

        let mut policy = ContactPolicy::new(&Candidate::from_decision(inputs, env.revision), &env.units_left);
        // A run's control group gets nothing, so it is not deferred, which would charge the budget.
        let withholding_run = withholding_run(request, customer.id());
        if withholding_run.is_some() {
            policy.quiet.current.clear();
        }

        let overrides = customer.overrides.in_effect(now);
        let mut pins: Vec<&Override> = overrides.filter(|pin| pin.action == OverrideAction::Pin).collect();
        pins.shared_sort_by_key(|pin| std::cmp::Reverse(pin.at));

        let holds = holds_for_request(request, &env.holds);
        let assignment = open_experiment::assign(&inputs, &env.units_left);
        let with_phase =
            |test: AssignedArm<'a>| (test, open_experiment::budget_phase(test.experiment, &env.units_left));
        let overlapping = open_experiment::assign_overlapping(&inputs, &env.units_left)
            .into_iter()
            .map(with_phase)
            .collect();
        let features = |model: &Arc<OfferModel>| {
            model.customer_features(&request.channel, |tag| inputs.training_tag(tag))
        };
        let weights = playbook.context_weights.iter();
        let first_weights =
            weights.filter(|weight| weight.is_first && weight.when.holds(&inputs) == Some(true));
        let ranking = env.priors.ranking();
        let cx = DecisionContext {
            inputs,
            policy,
            holdout: find_global_holdout(&playbook.holdouts, customer.id()),
            withholding_run,
            assignment,
            overlapping,
            budget_phase: assignment.map_or(1, |assignment| {
                open_experiment::budget_phase(assignment.experiment, &env.units_left)
            }),
            pins,
            stops: env.holds.stops().cloned().collect(),
            held_offers: holds
                .as_ref()
                .map_or_else(Vec::new, |holds| offers_held(holds, customer, playbook, env.revision)),
            holds,
            refused_purchases: RefusedPurchase::from_env(env),
            low_budgets: if playbook.index.with_rewards.is_empty() {
                Vec::new()
            } else {
                env.units_left.clone()
            },
            first_scopes: first_weights.map(|weight| &weight.scope).collect(),
            has_contact_room: !env.units_left.iter().any(|total| *total.name == *CONTACT_CAPACITY),
            address: address_for_request(&inputs, env),
            features: env.priors.model().map(features).unwrap_or_default(),
            ranking_features: ranking.model.as_ref().filter(|_| has_trees(&env.priors)).map(features),
            history: OnceCell::new(),
            matching_rules: env.priors.effects().map_or(0, |model| {
                rules_for(model, basis).matching(&request.channel, &|tag| inputs.training_tag(tag))
            }),
            priors: Arc::clone(&env.priors),
            decision_id: env.decision_id.clone(),
            tags_without_basis: customer.tags_without_basis(playbook, now),
            assumes_full_rollout: env.assumes_full_rollout,
            revision: env.revision,
        };

        // A customer whose holdouts cover all offers of the run is not deferred either.
        let is_held_out = request.run.is_some() && !cx.policy.quiet.current.is_empty() && cx.holds_out_all();
        if is_held_out && cx.revision >= Revision::R1 { cx.without_deferral() } else { cx }
    }

    /// Drops the quiet hours that would only defer a campaign run's message.
    #[must_use]
    pub(crate) fn without_deferral(mut self) -> Self {
        if self.inputs.request.run.is_some() {
            self.policy.quiet.current.retain(|(hours, _)| hours.on_hit != OnQuiet::Defer);
        }
        self
    }

    /// Treats the customer as being in no control group and no experiment arm.
    #[must_use]
    pub(crate) fn without_assignments(mut self) -> Self {
        self.policy.is_in_holdout = false;
        DecisionContext {
            holdout: None,
            withholding_run: None,
            assignment: None,
            overlapping: Vec::new(),
            ..self
        }
    }

    /// Treats the customer as having consented to these purposes.
    pub(crate) fn with_consent_to(self, purposes: impl Iterator<Item = &'a str>) -> Self {
        self.policy.consents.borrow_mut().extend(purposes.map(|purpose| (purpose, true)));
        self
    }

    /// An offer as the contact policy sees it.
    pub fn candidate<'b>(&self, offer: &'b Offer) -> Candidate<'b>
    where
        'a: 'b,
    {
        Candidate::from_decision(self.inputs.with_offer(offer), self.revision)
    }

    /// Whether a context weight with `first` applies to the offer.
    pub(crate) fn comes_first(&self, offer: &Offer) -> bool {
        self.first_scopes.iter().any(|scope| scope.includes(offer)) && offer.kind != OfferKind::Nothing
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
        let history = self.history();
        self.priors.model().map(|model| LearnedModel { model, features: &self.features, affinity, history })
    }

    /// The learned model that ranks all offers; `None`: the base tier does.
    pub(crate) fn ranking_model(&self) -> Option<LearnedModel<'_>> {
        let model = self.ranking().model.as_ref().filter(|_| self.revision >= Revision::R3)?;
        let features = self.ranking_features.as_ref().unwrap_or(&self.features);
        Some(LearnedModel { model, features, ..self.learned_model()? })
    }

    #[inline]
    pub(crate) fn ranking(&self) -> &LinearRanking {
        self.priors.ranking()
    }

    #[inline]
    pub(crate) fn history(&self) -> Option<History<'_>> {
        let model = self.ranking().history.as_deref()?;
        Some(History { model, features: self.history.get_or_init(|| history_features(model, &self.inputs)) })
    }

    /// The learned model, if it is not the one that ranks all offers.
    pub(crate) fn rescoring_model(&self) -> Option<LearnedModel<'_>> {
        self.learned_model().filter(|_| self.revision < Revision::R3 || has_trees(&self.priors))
    }

    /// The incremental model's rules, if it is in use, and a bit mask of those that the customer meets.
    #[inline]
    pub(crate) fn effect_rules(&self) -> Option<(&Rules, u128)> {
        Some((rules_for(self.priors.effects()?, self.inputs.basis), self.matching_rules))
    }

    /// Whether exploration reaches beyond the best offers.
    pub(crate) fn explores_all_offers(&self) -> bool {
        self.priors.model().is_some()
            || self.ranking().history.is_some()
            || self.inputs.playbook.objective.window_ms().is_some() && self.revision >= Revision::R1
    }

    /// Whether a learned model scores the best offers again.
    #[inline]
    pub(crate) fn rescores(&self) -> bool {
        self.rescoring_model().is_some() || self.priors.effects().is_some()
    }

    pub fn base_tier(&self) -> AffinityModel<'_> {
        AffinityModel {
            priors: &self.priors,
            affinity: &self.inputs.playbook.index.affinity,
            history: self.history(),
        }
    }

    /// The prior log-odds in the requested channel, by offer index.
    pub fn priors(&self) -> &[f64] {
        self.priors.column(&self.inputs.request.channel)
    }

    /// [`DecisionContext::priors`] rounded, by the position of the offer's row.
    pub(crate) fn row_priors(&self) -> &[f32] {
        self.priors.row_column(&self.inputs.request.channel)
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

    /// The cap behind an `ExclusionReason::Cap`.
    pub fn full_cap(&self, ix: usize) -> &CapUse {
        &self.policy.caps[ix].1
    }

    /// L = 1 + (the offer's lever + the levers of the customer's arm) / 100. Never negative.
    pub fn lever(&self, offer: &Offer) -> f64 {
        let levers = self.levers();
        if levers.is_empty() {
            return offer.lever_factor();
        }
        let added = levers.iter().filter(|lever| lever.scope.includes(offer));
        (1.0 + (offer.lever + added.map(|lever| lever.percent).sum::<f64>()) / 100.0).max(0.0)
    }

    /// The overlapping test of this offer's texts, with its budget's phase.
    pub fn overlapping_test(&self, offer: &str) -> Option<(AssignedArm<'a>, u32)> {
        self.overlapping.iter().copied().find(|(test, _)| test.experiment.varies(offer))
    }

    /// The arm that may have its own texts for this offer.
    pub fn arm_for_texts(&self, offer: &str) -> Option<AssignedArm<'a>> {
        self.overlapping_test(offer).map(|(test, _)| test).or(self.assignment)
    }

    /// The lever adjustments of the customer's experiment arm.
    pub fn levers(&self) -> &'a [ArmLever] {
        self.assignment.map_or(&[], |assignment| &assignment.arm.levers)
    }
}

/// The holds that withhold offers from a request. The outbox waits for some holds, so these withhold nothing that it sends.
fn holds_for_request(request: &DecisionRequest, holds: &Arc<Holds>) -> Option<Arc<Holds>> {
    if request.direction == Direction::Inbound || holds.is_empty() {
        return None;
    }
    if request.delivery.uses_outbox() {
        return Some(Arc::new(holds.blocking_selection())).filter(|holds| !holds.is_empty());
    }
    Some(Arc::clone(holds))
}

fn address_for_request(inputs: &DecisionInputs<'_>, env: &DecisionEnv) -> Option<AddressCheck> {
    let DecisionInputs { customer, playbook, request, now, .. } = *inputs;
    if request.direction == Direction::Inbound {
        return None;
    }

    // Estimates read no blocklist, but do detect a missing address.
    env.address.clone().or_else(|| AddressCheck::without_lookup(customer, &request.channel, playbook, now))
}

fn has_trees(priors: &PriorTable) -> bool {
    priors.model().is_some_and(|model| model.scorer() == Scorer::Trees)
}

fn rules_for(model: &EffectModel, basis: Basis) -> &Rules {
    match basis {
        Basis::Full => &model.rules,
        Basis::ContextOnly => &model.without_tags,
    }
}
