//! The filter stages over sets of offers, in the same order as the full scan.

use super::{Scratch, WorthBound};
use crate::decision::arbitration::value;
use crate::decision::offer_checks::Case;
use crate::decision::reason::ExclusionReason;
use crate::decision::withheld::Withholding;
use playbook::contact_rules::SuppressScope;
use playbook::index::OfferIndex;
use playbook::layers::Layer;

/// Leaves in `survivors` the offers that pass, in `held_out` those that only a control group holds back, and notes why the
/// others left.
pub fn screen(case: &Case<'_>, index: &OfferIndex, scratch: &mut Scratch, withheld: &mut Withholding) {
    let offers = &case.facts.playbook.offers;
    for class in index.frames.iter() {
        let example = &offers[class.example as usize];
        match case.passes_validity_and_consent(example) {
            Ok(()) => class.members.add_to(&mut scratch.survivors, index.offers),
            Err(reason) => withheld.note(case, example, reason, class.size),
        }
    }
    if case.facts.request.about.is_some() {
        scratch.marked.fill(index.offers);
        one_by_one(case, scratch, withheld, |offer| case.passes_choice(offer).err());
    }
    for layer in Layer::ALL.into_iter().filter(|layer| index.rules.asked[*layer as usize]) {
        let failed = scratch.survivors.subtract(&scratch.fail[layer as usize]);
        withheld.record_lasting(ExclusionReason::Rule(layer), failed);
        let unknown = scratch.survivors.subtract(&scratch.unknown[layer as usize]);
        withheld.record_lasting(ExclusionReason::MissingTag(layer), unknown);
    }
    for ix in index.rules.unindexed.iter() {
        let offer = &offers[ix as usize];
        let meant = case.passes_validity_and_consent(offer).and_then(|()| case.passes_choice(offer));
        match meant.and_then(|()| case.passes_rules(offer)) {
            Ok(()) => scratch.survivors.insert(ix),
            Err(reason) => withheld.note(case, offer, reason, 1),
        }
    }
    if case.facts.request.delivery.leaves() {
        for class in index.plain_texts.iter() {
            if let Err(reason) = case.passes_text(&offers[class.example as usize]) {
                withheld.record_lasting(reason, class.members.take_from(&mut scratch.survivors));
            }
        }
    }
    scratch.marked.copy_from(&index.templates);
    one_by_one(case, scratch, withheld, |offer| case.passes_text(offer).err());
    mark_refused(case, index, scratch);
    one_by_one(case, scratch, withheld, |offer| case.refused(offer));
    if case.has_obstacles() {
        for class in index.contacts.iter() {
            let example = &offers[class.example as usize];
            if let Some(reason) = case.find_full_cap_or_quiet_hours(example) {
                let held = class.members.take_from(&mut scratch.survivors);
                if held > 0 {
                    withheld.note(case, example, reason, held);
                }
            }
        }
    }
    if case.is_in_control() {
        scratch.held_out.copy_from(&scratch.survivors);
        let mut held = 0;
        for class in index.contacts.iter() {
            if case.held_out(&offers[class.example as usize]) {
                held += class.members.take_from(&mut scratch.survivors);
            }
        }
        withheld.record_lasting(ExclusionReason::Holdout, held);
        scratch.held_out.subtract(&scratch.survivors);
    }
}

/// Drops offers that are worth nothing. Those of a control group are dropped without a note: they were noted already.
pub fn drop_worthless(
    case: &Case<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    withheld: &mut Withholding,
) {
    let worthless = scratch.survivors.subtract(&index.worth.worthless);
    withheld.record_lasting(ExclusionReason::NoValue, worthless);
    scratch.held_out.subtract(&index.worth.worthless);
    if !index.worth.varying.is_empty() {
        scratch.marked.copy_from(&index.worth.varying);
        scratch.marked.keep_either(&scratch.survivors, &scratch.held_out);
        for offer in scratch.marked.iter() {
            let worth = &mut scratch.values[index.worth.formula_of[&offer] as usize];
            if *worth == WorthBound::Unasked {
                *worth = WorthBound::of(value(case, &case.facts.playbook.offers[offer as usize]));
            }
            if let WorthBound::None(reason) = *worth {
                if scratch.survivors.contains(offer) {
                    withheld.record_lasting(reason, 1);
                }
                scratch.survivors.remove(offer);
                scratch.held_out.remove(offer);
            }
        }
    }
}

/// Asks each marked survivor by itself.
fn one_by_one(
    case: &Case<'_>,
    scratch: &mut Scratch,
    withheld: &mut Withholding,
    asked: impl Fn(&playbook::offer::Offer) -> Option<ExclusionReason>,
) {
    scratch.marked.intersect(&scratch.survivors);
    for ix in scratch.marked.iter() {
        let offer = &case.facts.playbook.offers[ix as usize];
        if let Some(reason) = asked(offer) {
            withheld.note(case, offer, reason, 1);
            scratch.survivors.remove(ix);
        }
    }
}

/// Marks every offer that an active refusal, suppression or override could match.
fn mark_refused(case: &Case<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    let facts = &case.facts;
    let offers = &facts.playbook.offers;
    scratch.marked.reset(index.offers);
    for offer in case.blocked().filter_map(|id| facts.playbook.offer_ix(id)) {
        scratch.marked.insert(offer as u32);
    }
    let in_effect = facts.customer.refusals.in_effect(&facts.request.channel, facts.now);
    for suppressed in in_effect {
        let id = &*suppressed.id;
        let reached = match suppressed.scope {
            SuppressScope::Offer => {
                let Some(ix) = facts.playbook.offer_ix(id) else { continue };
                scratch.marked.insert(ix as u32);
                let same_plan = |other: &u32| offers[*other as usize].makes_same_plan(&offers[ix]);
                if offers[ix].price_plan().is_some() {
                    index.with_plans.iter().filter(same_plan).for_each(|other| scratch.marked.insert(other));
                }
                continue;
            }
            SuppressScope::All => {
                scratch.marked.fill(index.offers);
                continue;
            }
            SuppressScope::Family => index.families.all(offers, |offer| &offer.family, id),
            SuppressScope::Group => index.groups.all(offers, |offer| &offer.group, id),
            SuppressScope::Partner => {
                let owner = facts.playbook.vocabulary.owners.find(id).map_or(id, |owner| &**owner);
                index.owners.all(offers, |offer| &offer.owner, owner)
            }
        };
        reached.iter().for_each(|ix| scratch.marked.insert(*ix));
    }
}
