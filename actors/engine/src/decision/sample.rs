//! Renders a sample of an offer's message for a customer, regardless of eligibility. Nothing is recorded.

use crate::customer::Customer;
use crate::decision::answer::Item;
use crate::decision::arbitration::ScoredOffer;
use crate::decision::full_scan::FullScan;
use crate::decision::item::ItemWriter;
use crate::decision::offer_checks::Case;
use crate::decision::voice::Voice;
use crate::decision::{ListedOffer, Moment, script};
use playbook::Playbook;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::value::Name;

/// What a decision would send of an offer, were it the first. Its scores say nothing. Values that are not known read `[label]`, and
/// their placeholders are returned beside it. `None`: the playbook has no such offer.
pub fn write_sample(
    customer: &Customer,
    playbook: &Playbook,
    request: &DecisionRequest,
    moment: &Moment,
    offer: &Name,
) -> Option<(Item, Vec<String>)> {
    let ix = playbook.offer_ix(offer)?;
    let case = Case::new(customer, playbook, request, moment);
    let writer = ItemWriter { case: &case, way: &FullScan, voice: Voice::of(&case.facts) };
    let scored =
        ScoredOffer { ix, propensity: 0.0, context_weight: 1.0, value: 0.0, lever: 1.0, priority: 0.0 };
    let item = writer.item(&ListedOffer { scored, shown_probability: 1.0 }, 0, None);
    Some(match script::content_with_gaps(&case, &playbook.offers[ix], item.plan.as_ref(), &writer.voice) {
        Some((content, gaps)) if !gaps.is_empty() => (Item { content, ..item }, gaps),
        _ => (item, Vec::new()),
    })
}
