//! Renders a decision's items in the customer's language.

use crate::decision::context::DecisionContext;
use crate::decision::objectives::incremental;
use crate::decision::{ListedOffer, Ranker, price_plan, script};
use crate::effects::Item;
use crate::rendering::localiser::Localiser;
use crate::state::encoding::compact::round_to_short;
use crate::state::{PlanTerms, Revision};
use playbook::Name;
use playbook::base::decision_request::Direction;
use std::sync::LazyLock;

pub(crate) struct ItemWriter<'a, 'b, W> {
    pub(crate) cx: &'a DecisionContext<'b>,
    pub(crate) ranker: &'a W,
    pub(crate) localiser: Localiser<'a>,
}

impl<W: Ranker> ItemWriter<'_, '_, W> {
    pub(crate) fn render(
        &self,
        listed: &ListedOffer,
        position: usize,
        presented_terms: Option<&PlanTerms>,
        presented_price: Option<f64>,
    ) -> Item {
        let ItemWriter { cx, ranker, localiser } = self;
        let offer = &cx.inputs.playbook.offers[listed.scored.ix];
        let request = cx.inputs.request;
        let mut reasons = script::reasons(cx, listed.scored.ix, *ranker, localiser);
        let mut shown_probability = listed.shown_probability;
        // A model changes these numbers with every decision, and nothing computes with them, so all their digits would only fill the log.
        if cx.revision >= Revision::R3 {
            reasons.iter_mut().for_each(|reason| reason.contribution = round_to_short(reason.contribution));
            if position > 0 && cx.learned_model().is_some() {
                shown_probability = round_to_short(shown_probability);
            }
        }

        let new_terms = || price_plan::terms(offer, &cx.inputs.with_offer(offer), cx.decision_id());
        let plan = presented_terms.cloned().or_else(new_terms);
        let price = presented_price.map(|price| offer.price_after_presenting(price)).or(offer.price);
        let rendered = script::content(cx, offer, plan.as_ref(), price, localiser);
        Item {
            rank: position + 1,
            offer: Name::clone(&offer.id),
            kind: offer.kind.name(),
            action: action(request.direction, &request.channel),
            contact_id: None,
            propensity: listed.scored.propensity,
            context_weight: listed.scored.context_weight,
            value: listed.scored.value,
            lever: listed.scored.lever,
            priority: listed.scored.priority,
            shown_probability,
            price: plan.as_ref().map(PlanTerms::price).or(offer.price),
            content: rendered.content,
            reference: rendered.reference.map(Box::new),
            script: script::script(cx, offer, plan.as_ref(), price, &reasons, localiser),
            reasons,
            partner_pays: offer.extras.as_ref().and_then(|extras| extras.partner_pays),
            plan,
            effect: incremental::effect(cx, &listed.scored),
        }
    }
}

/// The names that [`action`] returns, allocated once instead of per item.
pub(crate) static ACTIONS: LazyLock<[Name; 3]> = LazyLock::new(|| ["say", "send", "show"].map(Name::from));

/// The channel's action for an item: say, send or show.
pub(crate) fn action(direction: Direction, channel: &str) -> Name {
    let [say, send, show] = &*ACTIONS;
    Name::clone(match (direction, channel) {
        (_, "desk" | "ivr") => say,
        (Direction::Outbound, _) => send,
        (Direction::Inbound, _) => show,
    })
}
