//! One pass over the customer's tags.

use super::{ActiveFeature, Scratch, columns};
use crate::decision::context::DecisionContext;
use crate::effects::Basis;
use crate::state::is_stale;
use crate::state::profile::tags::TagEntry;
use fearless_simd::dispatch;
use playbook::TagValue;
use playbook::index::OfferIndex;
use playbook::index::rules::apply_shared;
use playbook::index::slots::TagSlot;
use smallvec::SmallVec;

/// Tags that go through each step together, so that their cache misses overlap.
const BATCH_SIZE: usize = 64;

/// Finds the offers that fail each rule layer, and the strength of every feature.
pub fn scan_tags(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    scratch.reset(index);
    let inputs = &cx.inputs;
    if inputs.basis == Basis::Full {
        let is_read = |numbers| index.slots.reads_any(numbers);
        let mut batch = SmallVec::<&TagEntry, BATCH_SIZE>::new();
        inputs.customer.tags.for_each_wanted(is_read, |entry| {
            batch.push(entry);
            if batch.len() == BATCH_SIZE {
                scan_batch(cx, index, scratch, &batch);
                batch.clear();
            }
        });
        scan_batch(cx, index, scratch, &batch);

        for (layer, rules) in index.rules.columns.iter().enumerate() {
            columns::add_failing(scratch.level, rules, &scratch.exceeded[layer], &mut scratch.fail[layer]);
        }
    }
    if inputs.basis == Basis::Full && index.affinity.reads_purchases() {
        let purchases = inputs.customer.latest_purchases().iter();
        for feature in purchases.filter_map(|(product, _)| index.affinity.purchase_feature(product)) {
            scratch.strengths[feature as usize] = 1.0;
            scratch.active.push(ActiveFeature { feature, strength: 1.0 });
        }
    }

    for (group, _) in index.rules.groups.iter().zip(&scratch.has_value).filter(|(_, has_value)| !**has_value)
    {
        group.unknown_if_missing.add_to(&mut scratch.unknown[group.layer as usize], index.offer_count);
        group.fail_if_missing.add_to(&mut scratch.fail[group.layer as usize], index.offer_count);
    }
    for product in inputs.customer.owned_products(inputs.playbook, inputs.now) {
        for (layer, members) in index.rules.failed_by_owning(product).into_iter().flatten().enumerate() {
            members.add_to(&mut scratch.fail[layer], index.offer_count);
        }
    }
    apply_shared(&index.rules.shared, inputs, &mut scratch.fail, &mut scratch.unknown, index.offer_count);
}

fn scan_batch(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch, entries: &[&TagEntry]) {
    let level = scratch.level;
    for slot in entries.iter().filter_map(|entry| index.slots.get(entry.number)) {
        level.prefetch(&slot.groups.start);
    }

    let mut read = SmallVec::<(&TagSlot, &TagValue), BATCH_SIZE>::new();
    for entry in entries {
        let Some(slot) = index.slots.get(entry.number).filter(|slot| !slot.is_empty()) else { continue };
        let age_max_ms = index.slots.age_max_ms(entry.number);
        if is_stale(age_max_ms, entry.as_of, cx.inputs.now) || cx.lacks_lawful_basis(entry.number) {
            continue;
        }

        if let Some(feature) = slot.features.clone().next() {
            level.prefetch(index.affinity.transform_number(feature));
            level.prefetch(&scratch.strengths[feature as usize]);
        }
        read.push((slot, &entry.value));
    }

    dispatch!(level.0, _ => {
        for (slot, value) in &read {
            for number in slot.groups.clone() {
                scratch.has_value[number as usize] = true;
                let group = &index.rules.groups[number as usize];
                let layer = group.layer as usize;
                let unknown = &mut scratch.unknown[layer];

                group.apply(value, &mut scratch.fail[layer], unknown, index.offer_count);
                if let Some(sides) = &group.sides {
                    sides.apply(value, &mut scratch.exceeded[layer], unknown, index.offer_count);
                }
            }
        }
    });

    for (slot, value) in &read {
        for feature in slot.features.clone() {
            if let Some(strength) = index.affinity.strength(feature, value) {
                scratch.strengths[feature as usize] = strength;
                scratch.active.push(ActiveFeature { feature, strength: strength as f32 });
            }
        }
    }
}
