//! Tags with `owns`, whose value is a product that the customer holds.
//!
//! Ownership is read from the tag itself, so it holds for values that were stored before the key, and follows merges and unmerges.
//! It needs no consent to profiling and never goes stale, since either would offer customers their own plan. The holdings keep only what
//! the tag forgets: when a value first appeared, and the end of the one before it.

use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::state::profile::holdings::{Report, ReportKind};
use crate::state::{Customer, TagWrite};
use playbook::{Name, Playbook, Tag, TagNumber, TagValue, Timestamp};

/// The value of a tag with `owns`.
#[derive(Clone, Copy)]
pub(crate) struct TaggedProduct<'a> {
    pub tag: TagNumber,
    /// The id of the offer, or else the value itself.
    pub product: &'a str,
    /// The index of the offer; `None` if the playbook has none by that name.
    pub offer: Option<usize>,
    pub as_of: Timestamp,
}

impl Customer {
    pub(crate) fn tagged_products<'a>(
        &'a self,
        playbook: &'a Playbook,
    ) -> impl Iterator<Item = TaggedProduct<'a>> {
        playbook.plan_families.owning_tags.iter().filter_map(|tag| self.tagged_product(*tag, playbook))
    }

    pub(crate) fn is_tagged_owner(&self, product: &str, playbook: &Playbook) -> bool {
        self.tagged_products(playbook).any(|tagged| tagged.product == product)
    }

    /// The first tag that names something other than an offer.
    pub(crate) fn unknown_plan_tag(&self, playbook: &Playbook) -> Option<TagNumber> {
        self.tagged_products(playbook).find(|tagged| tagged.offer.is_none()).map(|tagged| tagged.tag)
    }

    /// Since when a tag is known to have had its value.
    pub(super) fn tagged_since(&self, tagged: TaggedProduct<'_>) -> Timestamp {
        self.holdings.tagged_since(tagged.product).unwrap_or(tagged.as_of)
    }

    fn tagged_product<'a>(&'a self, tag: TagNumber, playbook: &'a Playbook) -> Option<TaggedProduct<'a>> {
        let entry = self.tags.get(tag)?;
        let TagValue::Text(value) = &entry.value else { return None };
        let offer = playbook.find_named_offer(value);
        let product = offer.map_or(value.trim(), |ix| &playbook.offers[ix].id);
        (!product.is_empty()).then_some(TaggedProduct { tag, product, offer, as_of: entry.as_of })
    }
}

impl ProfileMut<'_> {
    /// Runs a write of a tag, and records in the holdings what it has changed if the tag has `owns`.
    pub(in crate::profile) fn track_ownership(
        &mut self,
        tag: &Tag,
        event: &AppliedEvent<'_>,
        write: impl FnOnce(&mut Self) -> TagWrite,
    ) -> TagWrite {
        if !tag.owns {
            return write(self);
        }

        let AppliedEvent { playbook, at, .. } = *event;
        let now = event.local_now.now;
        let read = |customer: &Customer| {
            let tagged = customer.tagged_product(tag.number, playbook)?;
            Some((Name::from(tagged.product), customer.tagged_since(tagged)))
        };
        let before = read(self);
        let result = write(self);
        if result == TagWrite::Ignored {
            return result;
        }

        let after = read(self).map(|(product, _)| product);
        let is_changed = before.as_ref().map(|(product, _)| product) != after.as_ref();
        let mut record = |product: &Name, kind, at| {
            let report = Report::new(kind, at, None, playbook);
            self.change_holding(product, now, &|holdings| holdings.record(product, report, now));
        };
        if let Some((product, since)) = &before {
            record(product, ReportKind::Tag, (*since).min(at));
            if is_changed {
                record(product, ReportKind::Disown, at);
            }
        }
        if let Some(product) = after.filter(|_| is_changed) {
            record(&product, ReportKind::Tag, at);
        }
        self.pending_changes_mut().products |= is_changed;
        result
    }
}
