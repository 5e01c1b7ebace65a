//! The fallback decision when the owner or the store times out: the last recommendation, and service offers.
//!
//! It is not stored, so it contains no capped offers, does not explore and accepts no responses. For how the customer is read,
//! see `actors::serving::region`.

use crate::decision::context::DecisionContext;
use crate::decision::item::ItemWriter;
use crate::decision::ranking::arbitration::Lead;
use crate::decision::ranking::full_scan::{FullScan, rank};
use crate::decision::ranking::presented::{present_again, price_in_texts};
use crate::decision::{Arm, DecisionEnv, LeadingOffer, ListedOffer, ends_at, lineage, recommendation_key};
use crate::effects::{Decision, Item, Withheld};
use crate::rendering::localiser::Localiser;
use crate::state::Customer;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::limits::FALLBACK_TTL_MS;
use playbook::lawful::is_service;
use playbook::layers::Layer;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};

/// The prefix of a fallback decision's id. Regular decisions use `d-`.
pub const FALLBACK_ID_PREFIX: &str = "f-";
/// The withholding code for offers that were not considered.
const CODE: &str = "fallback";

/// Decides from the customer's last saved state. If that could not be read, `saved` is `None` and only offers that are valid for every
/// customer are shown.
pub fn decide_without_turn(
    id: &CustomerId,
    saved: Option<&Customer>,
    playbook: &Playbook,
    request: &DecisionRequest,
    env: &DecisionEnv,
) -> Decision {
    let blank_customer = Customer::new(id);
    let mut cx = DecisionContext::new(saved.unwrap_or(&blank_customer), playbook, request, env);
    // These offers may not be among those considered, so they displace nothing.
    cx.first_scopes.clear();
    let leading = find_presented(&cx);
    let recommendation = leading.as_ref().and_then(|leading| leading.repeated);
    let presented = leading.as_ref().and_then(|leading| leading.presented);

    let is_considered = |offer: &Offer| {
        let is_recommended = recommendation.is_some_and(|recommendation| recommendation.offer == offer.id);
        let is_service_offer = is_service(&offer.purpose) && offer.price_plan().is_none();
        is_recommended || (is_service_offer && (saved.is_some() || is_valid_for_everyone(offer, playbook)))
    };
    let considered: Vec<usize> =
        (0..playbook.offers.len()).filter(|ix| is_considered(&playbook.offers[*ix])).collect();

    let may_be_shown = |ix: &usize| {
        let offer = &playbook.offers[*ix];
        cx.matching_caps(offer).next().is_none() && cx.screen(offer).is_ok()
    };
    let shown: Vec<usize> = considered.iter().copied().filter(may_be_shown).collect();

    let lead = leading.as_ref().and_then(|leading| match leading.lead {
        Some(Lead::Presented(scored)) => Some(Lead::Presented(scored)),
        _ => leading.repeated.map(|repeated| Lead::Chosen(&repeated.offer)),
    });
    let ranking = rank(&cx, &shown, request.limit, lead);
    let repeated = ranking.lead.and(recommendation);

    let writer =
        ItemWriter { cx: &cx, ranker: &FullScan, localiser: Localiser::new(&cx.inputs, cx.revision) };
    let item = |(position, scored)| {
        let (repeated, presented) = if position == 0 { (repeated, presented) } else { (None, None) };
        let shown_probability = repeated.map_or(1.0, |recommendation| recommendation.shown_probability);
        let listed = ListedOffer { scored, shown_probability };
        let mut item = writer.render(
            &listed,
            position,
            repeated.and_then(|recommendation| recommendation.plan.as_ref()),
            price_in_texts(presented, env.revision),
        );
        present_again(presented, &writer.localiser, &cx.inputs, &mut item);
        item
    };

    let list: Vec<_> = ranking.lead.into_iter().chain(ranking.list).collect();
    let ends = list.iter().filter_map(|scored| ends_at(&cx, &playbook.offers[scored.ix]));
    let ends = ends.chain(repeated.map(|recommendation| recommendation.expires_at));
    let expires_at = ends.fold(env.now.plus_ms(FALLBACK_TTL_MS), Timestamp::min);

    let items: Vec<Item> = list.into_iter().enumerate().map(item).collect();
    let skipped = playbook.offers.len() - considered.len();
    let withheld = Withheld { code: CODE.into(), offers: skipped, cap: None, next_free_at: None };
    Decision {
        decision_id: env.decision_id.clone(),
        at: env.now,
        expires_at,
        playbook: Name::clone(&playbook.id),
        channel: Name::clone(&request.channel),
        direction: request.direction,
        arm: match cx.holdout {
            Some(_) => Arm::Control,
            None => repeated.map_or(Arm::Optimised, |recommendation| recommendation.arm),
        },
        basis: cx.inputs.basis,
        items,
        withheld: if skipped > 0 { vec![withheld] } else { Vec::new() },
        next_free_at: None,
        lineage: repeated.map(|recommendation| lineage(&cx, recommendation, presented)),
        counterfactual: None,
        line: request.line.clone(),
        experiment: None,
        overlapping: Vec::new(),
        pinned: None,
        holds: Vec::new(),
    }
}

/// The current top recommendation, if a fallback may show it. Outbound messages are excluded because no slot can be reserved. New price
/// plans are excluded because their terms would not be stored, so they could not be accepted.
fn find_presented<'a>(cx: &DecisionContext<'a>) -> Option<LeadingOffer<'a>> {
    if cx.inputs.request.direction == Direction::Outbound {
        return None;
    }
    let leading = LeadingOffer::new(cx, &recommendation_key(cx), &mut FullScan);
    let recommendation = leading.repeated?;
    let offer = cx.inputs.playbook.offer(&recommendation.offer)?;
    (recommendation.plan.is_some() || offer.price_plan().is_none()).then_some(leading)
}

/// Whether an offer that passes all stages for a blank customer passes them for every customer: it does not test for absent data or
/// products, and no pause can apply to it.
fn is_valid_for_everyone(offer: &Offer, playbook: &Playbook) -> bool {
    let tests_for_absence = |layer: &Layer| layer.rule(offer).is_some_and(|rule| rule.tests_for_absence());
    let depends_on_ownership = offer.extras.as_ref().is_some_and(|extras| {
        let relations = &extras.relations;
        [&relations.excludes, &relations.components, &relations.bundles].iter().any(|ids| !ids.is_empty())
    });
    !Layer::ALL.iter().any(tests_for_absence)
        && !depends_on_ownership
        && !playbook.pauses.iter().any(|pause| pause.suspends(&offer.purpose))
}
