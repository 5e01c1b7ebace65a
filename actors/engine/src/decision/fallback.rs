//! The fallback decision when the owner or the store times out: the last recommendation, and service offers.
//!
//! It is not stored, so it contains no capped offers, does not explore and accepts no responses. For how the customer is read,
//! see `actors::serving::region`.

use crate::customer::Customer;
use crate::decision::arbitration::Lead;
use crate::decision::full_scan::{FullScan, rank};
use crate::decision::item::ItemWriter;
use crate::decision::localiser::Voice;
use crate::decision::offer_checks::Case;
use crate::decision::presented::present_again;
use crate::decision::protection::is_service;
use crate::decision::{
    Arm, Decision, DecisionEnv, Item, LeadingOffer, ListedOffer, Withheld, ends_at, lineage,
    recommendation_key,
};
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::limits::FALLBACK_STANDS_MS;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::layers::Layer;
use playbook::offer::Offer;

/// How the id of such a decision begins; those of turns begin with `d-`.
pub const FALLBACK_ID_PREFIX: &str = "f-";
/// Under this code the answer counts the offers that were not considered.
const CODE: &str = "fallback";

/// Decides for a customer as it was saved last; `None`: not even that could be read, so only what holds for anybody is shown.
pub fn decide_without_turn(
    id: &CustomerId,
    saved: Option<&Customer>,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &DecisionEnv,
) -> Decision {
    let stranger = Customer::new(id);
    let case = Case::new(saved.unwrap_or(&stranger), playbook, request, moment);
    let leading = find_presented(&case);
    let told = leading.as_ref().and_then(|leading| leading.repeated);
    let kept = leading.as_ref().and_then(|leading| leading.presented);
    let is_considered = |offer: &Offer| {
        let is_reported = told.is_some_and(|told| told.offer == offer.id);
        let is_help = is_service(&offer.purpose) && offer.price_plan().is_none();
        is_reported || (is_help && (saved.is_some() || holds_for_anybody(offer, playbook)))
    };
    let considered: Vec<usize> =
        (0..playbook.offers.len()).filter(|ix| is_considered(&playbook.offers[*ix])).collect();
    let may_be_shown = |ix: &usize| {
        let offer = &playbook.offers[*ix];
        case.caps_about(offer).next().is_none() && case.screen(offer).is_ok()
    };
    let shown: Vec<usize> = considered.iter().copied().filter(may_be_shown).collect();
    let lead = leading.as_ref().and_then(|leading| match leading.lead {
        Some(Lead::Presented(one)) => Some(Lead::Presented(one)),
        _ => leading.repeated.map(|one| Lead::Chosen(&one.offer)),
    });
    let ranking = rank(&case, &shown, request.limit, lead);
    let repeated = told.filter(|_| ranking.lead.is_some());
    let writer = ItemWriter { case: &case, way: &FullScan, voice: Voice::of(&case.facts) };
    let item = |(place, scored)| {
        let repeated = repeated.filter(|_| place == 0);
        let shown_probability = repeated.map_or(1.0, |told| told.shown_probability);
        let listed = ListedOffer { scored, shown_probability };
        let mut item = writer.item(&listed, place, repeated.and_then(|told| told.plan.as_ref()));
        present_again(kept.filter(|_| place == 0), &writer.voice, &case.facts, &mut item);
        item
    };
    let list: Vec<_> = ranking.lead.into_iter().chain(ranking.list).collect();
    let ends = list.iter().filter_map(|one| ends_at(&case, &playbook.offers[one.ix]));
    let ends = ends.chain(repeated.map(|told| told.expires_at));
    let expires_at = ends.fold(moment.now.plus_ms(FALLBACK_STANDS_MS), Timestamp::min);
    let items: Vec<Item> = list.into_iter().enumerate().map(item).collect();
    let passed_over = playbook.offers.len() - considered.len();
    let withheld = Withheld { code: CODE.into(), offers: passed_over, cap: None, next_free_at: None };
    Decision {
        decision_id: moment.decision_id.clone(),
        at: moment.now,
        expires_at,
        playbook: Name::clone(&playbook.id),
        channel: Name::clone(&request.channel),
        direction: request.direction,
        arm: match case.holdout {
            Some(_) => Arm::Control,
            None => repeated.map_or(Arm::Optimised, |told| told.arm),
        },
        basis: case.facts.basis,
        items,
        withheld: if passed_over > 0 { vec![withheld] } else { Vec::new() },
        next_free_at: None,
        lineage: repeated.map(|told| lineage(&case, told, kept)),
        counterfactual: None,
        line: request.line.clone(),
        experiment: None,
        pinned: None,
        holds: Vec::new(),
    }
}

/// The top recommendation that stands and may be shown here. What we send needs a slot, which nobody takes now; a plan made now
/// could not be accepted, as nobody would remember its terms.
fn find_presented<'a>(case: &Case<'a>) -> Option<LeadingOffer<'a>> {
    if case.facts.request.direction == Direction::Outbound {
        return None;
    }
    let leading = LeadingOffer::new(case, &recommendation_key(case));
    let told = leading.repeated?;
    let offer = case.facts.playbook.offer(&told.offer)?;
    (told.plan.is_some() || offer.price_plan().is_none()).then_some(leading)
}

/// Whether an offer that passes all stages for a customer without a past passes them for any other as well: it does not ask
/// what the customer lacks, and no pause may be on that keeps it away.
fn holds_for_anybody(offer: &Offer, playbook: &Playbook) -> bool {
    let tests_for_absence = |layer: &Layer| layer.rule(offer).is_some_and(|rule| rule.tests_for_absence());
    let asks_what_is_owned = offer.extras.as_ref().is_some_and(|extras| {
        let relations = &extras.relations;
        [&relations.excludes, &relations.components, &relations.bundles].iter().any(|ids| !ids.is_empty())
    });
    !Layer::ALL.iter().any(tests_for_absence)
        && !asks_what_is_owned
        && !playbook.pauses.iter().any(|pause| pause.rests(&offer.purpose))
}
