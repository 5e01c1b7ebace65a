//! Where one offer ends up in a logged decision, without explaining all the others.

use crate::decision::context::DecisionContext;
use crate::decision::ranking::full_scan::rank;
use crate::decision::reasons::explanation::DecisionStage;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::{DecisionEnv, decide};
use crate::effects::{Decision, LoggedDecision};
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Playbook, Verdict};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Placing {
    First,
    /// It passed all stages, and this offer came first instead, if any did.
    Outranked(Option<Name>),
    Withheld(Exclusion),
    /// The playbook lacks the offer.
    Removed,
}

/// Why an offer is withheld. It contains nothing about the customer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Exclusion {
    pub stage: DecisionStage,
    pub code: &'static str,
    /// The failing predicate, the missing tag or the cap. `None` for a rule that reads a private tag.
    pub rule: Option<String>,
    pub source: ExclusionSource,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExclusionSource {
    /// What the customer has seen, answered or bought.
    History,
    /// A stock or budget that all customers share.
    Quota,
    Hold,
    Other,
}

impl LoggedDecision {
    /// The offer's placing as it was decided. `active` must have the decision's playbook, and needs no models.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn placing(
        &self,
        id: &CustomerId,
        offer: &str,
        active: &PlaybookState,
    ) -> Result<Placing, Unreadable> {
        let (customer, env) = self.restore_inputs(id, &active.playbook, &active.priors)?;
        Ok(place(offer, &self.decision, (&customer, &active.playbook, &self.request, &env)))
    }

    /// The offer's placing under another playbook and other models, without exploration.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn placing_under(
        &self,
        id: &CustomerId,
        offer: &str,
        active: &PlaybookState,
        revision: Revision,
    ) -> Result<Placing, Unreadable> {
        let (customer, env) = self.inputs_under(id, active, revision)?;
        let request = DecisionRequest { limit: 1, skips_exploration: true, ..self.request.clone() };
        let decision = decide(&customer, &active.playbook, &request, &env).decision;
        Ok(place(offer, &decision, (&customer, &active.playbook, &request, &env)))
    }
}

fn place(
    id: &str,
    decision: &Decision,
    (customer, playbook, request, env): (&Customer, &Playbook, &DecisionRequest, &DecisionEnv),
) -> Placing {
    let first = decision.items.first().map(|item| Name::clone(&item.offer));
    if first.as_deref() == Some(id) {
        return Placing::First;
    }
    let Some(ix) = playbook.offer_ix(id) else { return Placing::Removed };

    let cx = DecisionContext::new(customer, playbook, request, env);
    let unscored = || rank(&cx, &[ix], 1, None).unscored.first().map(|(_, reason)| *reason);
    match cx.screen(&playbook.offers[ix]).err().or_else(unscored) {
        Some(reason) => Placing::Withheld(describe(&cx, ix, reason, env)),
        None => Placing::Outranked(first),
    }
}

fn describe(cx: &DecisionContext<'_>, ix: usize, reason: ExclusionReason, env: &DecisionEnv) -> Exclusion {
    let playbook = cx.inputs.playbook;
    let offer = &playbook.offers[ix];

    let (rule, source) = match reason {
        ExclusionReason::Rule(layer) | ExclusionReason::MissingTag(layer) => {
            let inputs = cx.inputs.with_offer(offer).for_rules_and_texts();
            let rule = layer.rule(offer).filter(|rule| !rule.reads_private_tag());
            let failed = rule.and_then(|rule| match rule.check(&inputs, &playbook.dictionary) {
                Verdict::Fail { needed, .. } => Some(needed),
                Verdict::Missing { name } => Some(name),
                Verdict::Pass => None,
            });
            let is_ownership = failed.as_ref().is_some_and(|predicate| predicate.contains("owns("));
            (failed, if is_ownership { ExclusionSource::History } else { ExclusionSource::Other })
        }
        ExclusionReason::Cap(cap) => {
            let id = &*cx.full_cap(cap).id;
            let mut exhausted = env.units_left.iter().filter(|quota| quota.units == 0);
            let is_quota =
                exhausted.any(|quota| quota.name.rsplit_once('@').is_some_and(|(cap, _)| cap == id));
            (Some(id.to_owned()), if is_quota { ExclusionSource::Quota } else { ExclusionSource::History })
        }
        ExclusionReason::OrderBudget => (None, ExclusionSource::Quota),
        ExclusionReason::Held | ExclusionReason::Stopped => (None, ExclusionSource::Hold),
        ExclusionReason::Refused
        | ExclusionReason::Suppressed(_)
        | ExclusionReason::NotPurchasable
        | ExclusionReason::NotDearer(_)
        | ExclusionReason::NothingAdded(_)
        | ExclusionReason::ComponentOwned(_)
        | ExclusionReason::InOwnedBundle(_) => (None, ExclusionSource::History),
        _ => (None, ExclusionSource::Other),
    };

    let (stage, code) = reason.code();
    Exclusion { stage, code, rule, source }
}
