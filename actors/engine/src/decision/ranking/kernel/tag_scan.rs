//! One pass over the customer's tags.

use super::{ActiveFeature, Scratch};
use crate::decision::context::DecisionContext;
use crate::effects::Basis;
use crate::state::is_stale;
use fearless_simd::dispatch;
use playbook::index::OfferIndex;
use playbook::index::rules::apply_shared;

/// Finds the offers that fail each rule layer, and the strength of every feature.
pub fn scan_tags(cx: &DecisionContext<'_>, index: &OfferIndex, scratch: &mut Scratch) {
    scratch.reset(index);
    let inputs = &cx.inputs;
    if inputs.basis == Basis::Full {
        let is_read = |numbers| index.slots.reads_any(numbers);
        inputs.customer.tags.for_each_wanted(is_read, |entry| {
            let Some(slot) = index.slots.get(entry.number) else { return };
            let age_max_ms = index.slots.age_max_ms(entry.number);
            if is_stale(age_max_ms, entry.as_of, inputs.now) || cx.lacks_lawful_basis(entry.number) {
                return;
            }
            for number in slot.groups.clone() {
                scratch.has_value[number as usize] = true;
                let group = &index.rules.groups[number as usize];
                let layer = group.layer as usize;
                let fail = &mut scratch.fail[layer];
                let unknown = &mut scratch.unknown[layer];
                dispatch!(scratch.level.0, _ => group.apply(&entry.value, fail, unknown, index.offer_count));
            }
            for feature in slot.features.clone() {
                if let Some(strength) = index.affinity.strength(feature, &entry.value) {
                    scratch.strengths[feature as usize] = strength;
                    scratch.active.push(ActiveFeature { feature, strength: strength as f32 });
                }
            }
        });
    }
    if inputs.basis == Basis::Full && index.affinity.reads_purchases() {
        let purchases = inputs.customer.purchases.iter();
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
    for product in inputs.customer.products.iter() {
        for (layer, members) in index.rules.failed_by_owning(product).into_iter().flatten().enumerate() {
            members.add_to(&mut scratch.fail[layer], index.offer_count);
        }
    }
    apply_shared(&index.rules.shared, inputs, &mut scratch.fail, &mut scratch.unknown, index.offer_count);
}
