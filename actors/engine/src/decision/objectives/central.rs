//! Applies the central policy, which picks one of the best offers or sends nothing.
//!
//! It is opt-in and covers only outbound marketing: not service, journeys, pins or a marketer's own list. Half of the exploration
//! share inverts the policy's choice, so that the value of silence can be learned. For training, see `training::central`.

use crate::decision::context::DecisionContext;
use crate::decision::objectives::incremental;
use crate::decision::ranking::arbitration::{ScoredOffer, value};
use crate::decision::ranking::kernel::Kernel;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::{DecisionEnv, LeadingOffer, Ranker, Selection, explore_share, recommendation_key};
use crate::effects::{Basis, Decision, LoggedDecision};
use crate::state::policy::contact_history::ContactPressure;
use learning::active::PlaybookState;
use learning::binary_features::active_features;
use learning::central::{CONTEXT_TAG_BASE, OutboundDecision, PolicyOption};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{Delivery, Direction};
use playbook::base::timestamp::DAY_MS;
use playbook::base::unreadable::Unreadable;
use playbook::lawful::is_service;
use playbook::{ModelChoice, Name, Objective, TagNumber, TagValue, arms};

/// The lookback window for contact pressure.
const PRESSURE_DAYS: i64 = 30;

/// The policy's choice between sending and staying silent.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SendPolicyChoice {
    /// Send an offer. Holds the probability of sending.
    Send(f64),
    /// Send nothing. Holds the reason and the probability with which an offer would have been sent.
    Silent(ExclusionReason, f64),
}

/// Ranks the highest long-term value first and returns whether to send it; `None`: the policy does not apply.
pub(crate) fn steer(
    cx: &DecisionContext<'_>,
    selection: &mut Selection,
    env: &DecisionEnv,
) -> Option<SendPolicyChoice> {
    let options = options(cx, selection).filter(|options| !options.is_empty())?;
    let (without_policy, reason) = match env.priors.central() {
        Some(_) => (None, ExclusionReason::BetterLater),
        None => {
            let is_harmful = cx.effect_rules().is_some() && options[0].expected <= 0.0;
            ((!is_harmful).then_some(0), ExclusionReason::NegativeEffect)
        }
    };
    let chosen = env.priors.central().map_or(without_policy, |policy| {
        let extra_values = extra_features(cx, &options);
        let feature_value = |tag: TagNumber| match tag.0.checked_sub(CONTEXT_TAG_BASE) {
            Some(ix) => extra_values.get(ix as usize),
            None => cx.inputs.training_tag(tag),
        };
        policy.choose(
            &active_features(&policy.features, &cx.inputs.request.channel, feature_value)
                .into_iter()
                .collect(),
            &options,
        )
    });
    if let Some(ix @ 1..) = chosen {
        selection.list[..=ix].rotate_right(1);
    }
    let inverted_share = inversion_share(cx, env);
    Some(match (chosen, arms::is_inverted(&env.decision_id, inverted_share)) {
        (Some(_), false) => SendPolicyChoice::Send(1.0 - inverted_share),
        (None, true) => SendPolicyChoice::Send(inverted_share),
        (None, false) => SendPolicyChoice::Silent(reason, inverted_share),
        (Some(_), true) => SendPolicyChoice::Silent(ExclusionReason::SilenceExplored, 1.0 - inverted_share),
    })
}

/// The reason why the policy or the incremental model withheld marketing from a decision, if either did.
pub(crate) fn silence_reason(decision: &Decision) -> Option<ExclusionReason> {
    let is_reported = |reason: &ExclusionReason| {
        decision.withheld.iter().any(|withheld| *withheld.code == *reason.code().1)
    };
    [ExclusionReason::BetterLater, ExclusionReason::SilenceExplored, ExclusionReason::NegativeEffect]
        .into_iter()
        .find(is_reported)
}

/// Whether the policy applies to the request. Using a customer's history counts as profiling.
pub(crate) fn applies(cx: &DecisionContext<'_>) -> bool {
    let request = cx.inputs.request;
    cx.inputs.playbook.learning.model() == ModelChoice::Central
        && request.direction == Direction::Outbound
        && request.delivery != Delivery::Prefetch
        && !request.purpose.as_deref().is_some_and(is_service)
        && cx.inputs.basis == Basis::Full
        && cx.holdout.is_none()
        && cx.withholding_run.is_none()
        && cx.pins.is_empty()
        && cx.assignment.is_none_or(|assignment| assignment.arm.list.is_empty())
}

/// Measures the customer's recent marketing contacts, across all channels and tools.
pub(crate) fn pressure(cx: &DecisionContext<'_>) -> ContactPressure {
    let contacts = &cx.inputs.customer.contacts;
    if let Some(logged) = contacts.findings().and_then(|summary| summary.pressure) {
        return logged;
    }
    let mut pressure = ContactPressure { days_since: PRESSURE_DAYS, ..ContactPressure::default() };
    for contact in contacts.entries() {
        let days = cx.inputs.now.since_ms(contact.progress.reserved_at) / DAY_MS;
        let is_marketing =
            contact.subject.direction == Direction::Outbound && !is_service(&contact.subject.purpose);
        if is_marketing && days < PRESSURE_DAYS && contact.progress.holds_slot() {
            pressure.week += i64::from(days < 7);
            pressure.month += 1;
            pressure.accepted += i64::from(contact.progress.is_accepted());
            pressure.days_since = pressure.days_since.min(days);
        }
    }
    pressure
}

impl LoggedDecision {
    /// Converts the decision into a training example for the policy, given the accepted offers and the net value of the customer's
    /// outcomes. Returns `None` if the policy did not apply.
    ///
    /// # Errors
    /// [`Unreadable`] if the logged customer state cannot be decoded.
    pub fn policy_example(
        &self,
        id: &CustomerId,
        active: &PlaybookState,
        accepted: &[Name],
        net_value: f64,
    ) -> Result<Option<OutboundDecision>, Unreadable> {
        let playbook = &*active.playbook;
        let first = self.decision.items.first();
        let (customer, env) = self.restore_inputs(id, playbook, &active.priors)?;
        let cx = DecisionContext::new(&customer, playbook, &self.request, &env);
        let mut ranker = Kernel::for_current_thread();
        let leading = LeadingOffer::new(&cx, &recommendation_key(&cx), &mut ranker);
        let selection = ranker.rank(&cx, leading.lead);
        let has_pressure = customer.contacts.findings().is_none_or(|summary| summary.pressure.is_some());
        let Some(options) = options(&cx, &selection).filter(|_| has_pressure) else { return Ok(None) };
        // A service offer that replaced withheld marketing was not chosen by the policy.
        let first = first.filter(|item| {
            playbook.offer(&item.offer).is_none_or(|offer| !is_service(&offer.purpose))
                || silence_reason(&self.decision).is_none()
        });
        let probability = match (first, silence_reason(&self.decision)) {
            // A repeated offer was sampled by an earlier decision.
            (Some(item), _) => {
                item.shown_probability / leading.repeated.map_or(1.0, |repeated| repeated.shown_probability)
            }
            (None, Some(ExclusionReason::SilenceExplored)) => inversion_share(&cx, &env),
            (None, Some(_)) => 1.0 - inversion_share(&cx, &env),
            (None, None) if options.is_empty() => 1.0,
            // The message was deferred to a better hour and decided again then.
            (None, None) => return Ok(None),
        };
        let sent = first.map(|item| {
            // Use the lower tiers' current estimate, since the policy adds to it.
            options.iter().find(|option| option.offer == item.offer).cloned().unwrap_or_else(|| {
                PolicyOption {
                    offer: Name::clone(&item.offer),
                    family: Name::clone(
                        playbook.offer(&item.offer).map_or(&item.offer, |offer| &offer.family),
                    ),
                    expected: item.effect.unwrap_or(item.propensity * item.value),
                    priority: item.priority,
                }
            })
        });
        let reward = match playbook.objective {
            Objective::Acceptance => {
                accepted.iter().filter_map(|id| value(&cx, playbook.offer(id)?).ok()).sum()
            }
            Objective::Incremental { .. } => {
                let cost = playbook.results.contact_cost(&self.decision.channel, self.decision.direction);
                net_value - first.map_or(0.0, |_| cost)
            }
        };
        let mut features = self.tags_at_decision(&customer, playbook);
        features.extend((CONTEXT_TAG_BASE..).map(TagNumber).zip(extra_features(&cx, &options)));
        let at = self.decision.at;
        let channel = Name::clone(&self.decision.channel);
        Ok(Some(OutboundDecision { at, channel, inputs: features, options, sent, probability, reward }))
    }
}

/// The policy's options: the existing lead, or else the head of the list. `None` if the policy does not apply.
fn options(cx: &DecisionContext<'_>, selection: &Selection) -> Option<Vec<PolicyOption>> {
    if !applies(cx) {
        return None;
    }
    let listed = selection.lead.as_ref().map_or(&selection.list[..], std::slice::from_ref);
    let option = |scored: &ScoredOffer| {
        let offer = &cx.inputs.playbook.offers[scored.ix];
        let is_selectable = !is_service(&offer.purpose) && !cx.inputs.customer.journeys.offers(&offer.id);
        is_selectable.then(|| PolicyOption {
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            expected: incremental::effect(cx, scored).unwrap_or(scored.propensity * scored.value),
            priority: scored.priority,
        })
    };
    let options: Vec<PolicyOption> = listed.iter().map_while(option).collect();
    (listed.is_empty() || !options.is_empty()).then_some(options)
}

/// The features other than tags. Stored policies refer to them by index, so append new ones at the end.
fn extra_features(cx: &DecisionContext<'_>, options: &[PolicyOption]) -> [TagValue; 6] {
    let ContactPressure { week, month, accepted, days_since } = pressure(cx);
    let products = cx.inputs.customer.owned_products(cx.inputs.playbook, cx.inputs.now).count() as i64;
    [week, month, accepted, days_since, products, i64::from(options.is_empty())].map(TagValue::Int)
}

fn inversion_share(cx: &DecisionContext<'_>, env: &DecisionEnv) -> f64 {
    explore_share(cx, env) / 2.0
}
