//! The filter stages over sets of offers, in the same order as the full scan.

use super::{Scratch, ValueBound};
use crate::decision::context::DecisionContext;
use crate::decision::ranking::arbitration::own_value;
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::reasons::withheld::WithheldCounts;
use crate::decision::script::check_text;
use crate::decision::stages::replacement::{OwnedPlans, owned_offers};
use crate::rendering::localiser::Localiser;
use fearless_simd::dispatch;
use playbook::base::decision_request::OfferFilter;
use playbook::contact_rules::SuppressScope;
use playbook::index::OfferIndex;
use playbook::index::bits::{Bits, OfferSet};
use playbook::layers::Layer;
use playbook::offer::Offer;
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// The offers that a stage excludes, unless an earlier one has.
#[derive(Clone, Copy)]
pub enum Excluded<'a> {
    Class(&'a OfferSet),
    Set(&'a Bits),
    Offer(u32),
}

/// Receives each exclusion. A decision needs only their counts, and passes one that does nothing.
pub trait Observer: FnMut(ExclusionReason, Excluded<'_>) {}

impl<T: FnMut(ExclusionReason, Excluded<'_>)> Observer for T {}

/// Fills `survivors` with the offers that pass and `held_out` with those that only a holdout excludes. Records each exclusion in
/// `withheld`.
pub fn screen(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    withheld: &mut WithheldCounts,
    observe: &mut impl Observer,
) {
    let offers = &cx.inputs.playbook.offers;
    for class in index.validity_classes.iter() {
        let representative = &offers[class.representative as usize];
        match cx.passes_validity_and_consent(representative) {
            Ok(()) => class.members.add_to(&mut scratch.survivors, index.offer_count),
            Err(reason) => {
                observe(reason, Excluded::Class(&class.members));
                withheld.record(cx, representative, reason, class.size);
            }
        }
    }
    if let Some(OfferFilter::Offers(ids)) = &cx.inputs.request.offer_filter {
        scratch.marked.copy_from(&scratch.survivors);
        ids.iter()
            .filter_map(|id| cx.inputs.playbook.offer_ix(id))
            .for_each(|ix| scratch.marked.remove(ix as u32));
        observe(ExclusionReason::NotRequested, Excluded::Set(&scratch.marked));
        withheld
            .record_indefinite(ExclusionReason::NotRequested, scratch.survivors.subtract(&scratch.marked));
    }
    if cx.inputs.request.offer_filter.is_some() {
        scratch.marked.fill(index.offer_count);
        check_marked(cx, scratch, withheld, observe, |offer| cx.passes_request_filter(offer).err());
    }
    if cx.inputs.request.is_notice() {
        // The tag scan feeds the scores too, so it skips customers without consent to profiling.
        scratch.marked.fill(index.offer_count);
        check_marked(cx, scratch, withheld, observe, |offer| cx.passes_rules(offer).err());
    } else {
        for layer in Layer::ALL.into_iter().filter(|layer| index.rules.used_layers[*layer as usize]) {
            let [failed, unknown] = [&scratch.fail, &scratch.unknown]
                .map(|excluded| dispatch!(scratch.level.0, _ => scratch.survivors.subtract(&excluded[layer as usize])));
            observe(ExclusionReason::Rule(layer), Excluded::Set(&scratch.fail[layer as usize]));
            observe(ExclusionReason::MissingTag(layer), Excluded::Set(&scratch.unknown[layer as usize]));
            withheld.record_indefinite(ExclusionReason::Rule(layer), failed);
            withheld.record_indefinite(ExclusionReason::MissingTag(layer), unknown);
        }
    }
    for ix in index.rules.unindexed.iter() {
        let offer = &offers[ix as usize];
        let precheck = cx.passes_validity_and_consent(offer).and_then(|()| cx.passes_request_filter(offer));
        match precheck.and_then(|()| cx.passes_rules(offer)) {
            Ok(()) => scratch.survivors.insert(ix),
            Err(reason) => {
                observe(reason, Excluded::Offer(ix));
                withheld.record(cx, offer, reason, 1);
            }
        }
    }

    let localiser = LazyCell::new(|| Localiser::new(&cx.inputs, cx.revision));
    let passes_text = |offer: &Offer| check_text(cx, offer, &localiser).map_err(|_| ExclusionReason::NoText);
    if cx.inputs.request.delivery.uses_outbox() {
        for class in index.plain_texts.iter() {
            if let Err(reason) = passes_text(&offers[class.representative as usize]) {
                observe(reason, Excluded::Class(&class.members));
                withheld.record_indefinite(reason, class.members.remove_from(&mut scratch.survivors));
            }
        }
    }
    for class in index.shared_templates.iter() {
        let offer = &offers[class.representative as usize];
        if let Err(reason) = passes_text(offer) {
            observe(reason, Excluded::Class(&class.members));
            withheld.record_indefinite(reason, class.members.remove_from(&mut scratch.survivors));
        }
    }
    scratch.marked.copy_from(&index.templates);
    check_marked(cx, scratch, withheld, observe, |offer| passes_text(offer).err());
    mark_refused(cx, index, scratch);
    check_marked(cx, scratch, withheld, observe, |offer| cx.find_refusal_or_block(offer));
    if cx.has_contact_limits() {
        remove_by_contact_class(
            cx,
            index,
            &mut scratch.survivors,
            |offer| cx.find_full_cap_or_quiet_hours(offer),
            |offer, reason, count, excluded| {
                observe(reason, excluded);
                withheld.record(cx, offer, reason, count);
            },
        );
    }
    if cx.is_in_control() {
        scratch.held_out.copy_from(&scratch.survivors);
        let mut excluded = 0;
        for class in index.contact_classes.iter() {
            if cx.is_held_out(&offers[class.representative as usize]) {
                observe(ExclusionReason::Holdout, Excluded::Class(&class.members));
                excluded += class.members.remove_from(&mut scratch.survivors);
            }
        }
        withheld.record_indefinite(ExclusionReason::Holdout, excluded);
        scratch.held_out.subtract(&scratch.survivors);
    }
}

/// Drops offers without a positive value. Held-out offers were already recorded as withheld, so they are not recorded again.
pub fn drop_without_value(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    withheld: &mut WithheldCounts,
    observe: &mut impl Observer,
) {
    observe(ExclusionReason::NoValue, Excluded::Set(&index.values.non_positive));
    let dropped = scratch.survivors.subtract(&index.values.non_positive);
    withheld.record_indefinite(ExclusionReason::NoValue, dropped);
    scratch.held_out.subtract(&index.values.non_positive);
    if !index.values.varying.is_empty() {
        scratch.marked.copy_from(&index.values.varying);
        scratch.marked.intersect_with_union(&scratch.survivors, &scratch.held_out);
        for offer in scratch.marked.iter() {
            let bound = &mut scratch.values[index.values.formula_of[&offer] as usize];
            if *bound == ValueBound::Unevaluated {
                let offer = &cx.inputs.playbook.offers[offer as usize];
                *bound = ValueBound::from_result(own_value(&cx.inputs.with_offer(offer), offer));
            }
            if let ValueBound::Excluded(reason) = *bound {
                exclude(offer, reason, [&mut scratch.survivors, &mut scratch.held_out], withheld, observe);
            }
        }
    }
    if index.values.has_replacements {
        find_upgrades(cx, index, scratch, withheld, observe);
    }
}

/// Drops the offers that would replace an owned product and add nothing, and lists the others in `upgrades`.
fn find_upgrades(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    scratch: &mut Scratch,
    withheld: &mut WithheldCounts,
    observe: &mut impl Observer,
) {
    let offers = &cx.inputs.playbook.offers;
    let families = match cx.inputs.customer.unknown_plan_tag(cx.inputs.playbook) {
        Some(_) => BTreeSet::from_iter(cx.inputs.playbook.plan_families.names()),
        None => BTreeSet::from_iter(owned_offers(&cx.inputs).map(|ix| &offers[ix].family)),
    };
    for family in families.into_iter().filter(|family| cx.inputs.playbook.plan_families.contains(family)) {
        let mut owned = None;
        for &ix in index.families.find_all(offers, |offer| &offer.family, family) {
            let offer = &offers[ix as usize];
            if !(scratch.survivors.contains(ix) || scratch.held_out.contains(ix)) || !offer.replaces_family()
            {
                continue;
            }

            let owned = owned.get_or_insert_with(|| OwnedPlans::in_family(family, &cx.inputs));
            match own_value(&cx.inputs.with_offer(offer), offer)
                .and_then(|value| owned.added_value(offer, value))
            {
                Ok(_) => scratch.upgrades.push(ix),
                Err(reason) => {
                    exclude(ix, reason, [&mut scratch.survivors, &mut scratch.held_out], withheld, observe);
                }
            }
        }
    }
}

fn exclude(
    offer: u32,
    reason: ExclusionReason,
    [survivors, held_out]: [&mut Bits; 2],
    withheld: &mut WithheldCounts,
    observe: &mut impl Observer,
) {
    withheld.record_indefinite(reason, usize::from(survivors.contains(offer)));
    observe(reason, Excluded::Offer(offer));
    survivors.remove(offer);
    held_out.remove(offer);
}

/// Applies a check of caps or quiet hours to one offer of each class, and removes the classes that fail from `remaining`. `on_removed`
/// gets that offer, the reason, the number of offers removed, and their class, which includes those that are set aside.
pub(super) fn remove_by_contact_class<R>(
    cx: &DecisionContext<'_>,
    index: &OfferIndex,
    remaining: &mut Bits,
    check: impl Fn(&Offer) -> Option<R>,
    mut on_removed: impl FnMut(&Offer, R, usize, Excluded<'_>),
) {
    let playbook = cx.inputs.playbook;

    // The offers of the customer's journeys have an origin of their own, so they are set aside and checked individually.
    let mut journey_offers = Vec::new();
    if index.reads_origin {
        let ids = cx.inputs.customer.journeys.running.iter().filter_map(|instance| instance.offer.as_ref());
        journey_offers.extend(ids.filter_map(|id| playbook.offer_ix(id)).map(|ix| ix as u32));
    }
    let mut set_aside = Vec::new();
    for &ix in &journey_offers {
        if remaining.contains(ix) {
            remaining.remove(ix);
            set_aside.push(ix);
        }
    }

    for class in index.contact_classes.iter() {
        let mut representative = class.representative;
        if journey_offers.contains(&representative) {
            let Some(member) = remaining.iter().find(|ix| class.members.contains(*ix)) else { continue };
            representative = member;
        }

        let offer = &playbook.offers[representative as usize];
        if let Some(reason) = check(offer) {
            let count = class.members.remove_from(remaining);
            if count > 0 {
                on_removed(offer, reason, count, Excluded::Class(&class.members));
            }
        }
    }

    for ix in set_aside {
        let offer = &playbook.offers[ix as usize];
        match check(offer) {
            Some(reason) => on_removed(offer, reason, 1, Excluded::Offer(ix)),
            None => remaining.insert(ix),
        }
    }
}

/// Checks each marked survivor individually, and drops those that fail.
fn check_marked(
    cx: &DecisionContext<'_>,
    scratch: &mut Scratch,
    withheld: &mut WithheldCounts,
    observe: &mut impl Observer,
    check: impl Fn(&Offer) -> Option<ExclusionReason>,
) {
    scratch.marked.intersect(&scratch.survivors);
    for ix in scratch.marked.iter() {
        let offer = &cx.inputs.playbook.offers[ix as usize];
        if let Some(reason) = check(offer) {
            withheld.record(cx, offer, reason, 1);
            observe(reason, Excluded::Offer(ix));
            scratch.survivors.remove(ix);
        }
    }
}

/// Marks every offer that an active refusal, suppression or override could match.
fn mark_refused(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    let inputs = &cx.inputs;
    let offers = &inputs.playbook.offers;
    scratch.marked.reset(index.offer_count);
    for offer in cx.blocked_offers().filter_map(|id| inputs.playbook.offer_ix(id)) {
        scratch.marked.insert(offer as u32);
    }
    for refused in &cx.refused_purchases {
        refused.for_each_offer(inputs.playbook, |offer| scratch.marked.insert(offer));
    }
    index.with_rewards.iter().for_each(|offer| scratch.marked.insert(offer));
    let suppressions = inputs.customer.refusals.in_effect(&inputs.request.channel, inputs.now);
    for suppression in suppressions {
        let id = &*suppression.id;
        let matching = match suppression.scope {
            SuppressScope::Offer => {
                let Some(ix) = inputs.playbook.offer_ix(id) else { continue };
                scratch.marked.insert(ix as u32);
                let same_plan = |other: &u32| offers[*other as usize].shares_price_plan(&offers[ix]);
                if offers[ix].price_plan().is_some() {
                    index.with_plans.iter().filter(same_plan).for_each(|other| scratch.marked.insert(other));
                }
                continue;
            }
            SuppressScope::All => {
                scratch.marked.fill(index.offer_count);
                continue;
            }
            SuppressScope::Family => index.families.find_all(offers, |offer| &offer.family, id),
            SuppressScope::Group => index.groups.find_all(offers, |offer| &offer.group, id),
            SuppressScope::Partner => {
                let owner = inputs.playbook.vocabulary.owners.find(id).map_or(id, |owner| &**owner);
                index.owners.find_all(offers, |offer| &offer.owner, owner)
            }
        };
        matching.iter().for_each(|ix| scratch.marked.insert(*ix));
    }
}
