//! Renders a decision's items in the customer's language.

use crate::customer::plans::PlanTerms;
use crate::decision::localiser::Voice;
use crate::decision::offer_checks::Case;
use crate::decision::result::Item;
use crate::decision::{ListedOffer, Ranker, incremental, price_plan, script};
use playbook::base::decision_request::Direction;
use playbook::base::value::Name;
use std::sync::LazyLock;

pub(crate) struct ItemWriter<'a, 'b, W> {
    pub(crate) case: &'a Case<'b>,
    pub(crate) way: &'a W,
    pub(crate) voice: Voice<'a>,
}

impl<W: Ranker> ItemWriter<'_, '_, W> {
    pub(crate) fn item(&self, listed: &ListedOffer, place: usize, told: Option<&PlanTerms>) -> Item {
        let ItemWriter { case, way, voice } = self;
        let offer = &case.facts.playbook.offers[listed.scored.ix];
        let request = case.facts.request;
        let reasons = script::reasons(case, listed.scored.ix, *way, voice);
        let fresh = || price_plan::terms(offer, &case.facts.with(offer), case.decision_id());
        let plan = told.cloned().or_else(fresh);
        let rendered = script::content(case, offer, plan.as_ref(), voice);
        Item {
            rank: place + 1,
            offer: Name::clone(&offer.id),
            kind: offer.kind.name(),
            action: action(request.direction, &request.channel),
            contact_id: None,
            propensity: listed.scored.propensity,
            context_weight: listed.scored.context_weight,
            value: listed.scored.value,
            lever: listed.scored.lever,
            priority: listed.scored.priority,
            shown_probability: listed.shown_probability,
            price: plan.as_ref().map(PlanTerms::price).or(offer.price),
            content: rendered.content,
            reference: rendered.reference.map(Box::new),
            script: script::script(case, offer, plan.as_ref(), &reasons, voice),
            reasons,
            partner_pays: offer.extras.as_ref().and_then(|extras| extras.partner_pays),
            plan,
            effect: incremental::effect(case, &listed.scored),
        }
    }
}

/// The words of [`action`]: made once, not an item.
pub(crate) static ACTIONS: LazyLock<[Name; 3]> = LazyLock::new(|| ["say", "send", "show"].map(Name::from));

/// What the channel does with an item.
pub(crate) fn action(direction: Direction, channel: &str) -> Name {
    let [say, send, show] = &*ACTIONS;
    Name::clone(match (direction, channel) {
        (_, "desk" | "ivr") => say,
        (Direction::Outbound, _) => send,
        (Direction::Inbound, _) => show,
    })
}
