//! An inverted index of the offers, so that a decision's cost depends on what the customer matches, not on the catalogue's size.
//!
//! Built once per playbook and read by `engine::decision::kernel`. It adds no semantics: whatever it can't resolve is evaluated
//! by the same functions as in the linear scan.

pub mod bits;
mod classes;
mod slots;
mod limits;
pub mod rules;
pub mod quantised;
pub mod affinity;
pub mod worth;

use crate::base::value::Name;
use crate::offer::{Offer, OfferKind};
use crate::{Affinity, Contents, Playbook};
use affinity::AffinityIndex;
use bits::Bits;
use classes::{ById, ByName, Classes, OfferProjection, Scopes};
use rules::RuleIndex;
use slots::TagSlots;
use std::sync::Arc;
use worth::OfferWorth;

/// All offers of a playbook, indexed.
#[derive(Debug, Default)]
pub struct OfferIndex {
    /// How many offers there are.
    pub offers: usize,
    /// Classes by channels, purpose, validity and campaign. Excludes offers that are evaluated individually.
    pub frames: Classes,
    /// Offers alike to caps, quiet hours and control groups.
    pub contacts: Classes,
    /// Offers alike to context weights.
    pub scopes: Scopes,
    /// Tags that offers read.
    pub slots: TagSlots,
    pub rules: RuleIndex,
    pub affinity: AffinityIndex,
    /// Values and levers.
    pub worth: OfferWorth,
    /// Offers with texts that may have placeholders.
    pub templates: Bits,
    /// All others, alike in where and for whom they have a text to send.
    pub plain_texts: Classes,
    /// Offers that make a plan for each customer.
    pub with_plans: Bits,
    /// Offers of the kind `nothing`.
    pub silences: Bits,
    pub ids: ById,
    pub families: ByName,
    pub groups: ByName,
    pub owners: ByName,
}

impl OfferIndex {
    /// Indexes the offers of a playbook and the affinities of each.
    pub fn of(playbook: &Playbook, affinities: &[Vec<Affinity>]) -> OfferIndex {
        let offers = playbook.offers.as_slice();
        let caps = playbook.caps.iter().map(|cap| &cap.matches);
        let protecting = caps.chain(playbook.quiet_hours.iter().map(|hours| &hours.matches));
        let held_out = playbook.holdouts.iter().filter_map(|holdout| holdout.matches.as_ref());
        let sight = OfferProjection::of(&protecting.chain(held_out).collect::<Vec<_>>());
        let mut slots = TagSlots::default();
        let rules = RuleIndex::of(offers, &mut slots);
        let affinity = AffinityIndex::of(affinities, &mut slots);
        slots.learn_ages(&playbook.tags);
        let templates = those(offers, may_have_placeholders);
        OfferIndex {
            offers: offers.len(),
            frames: Classes::by(offers, &rules.unindexed, frame),
            contacts: Classes::by(offers, &Bits::none(offers.len()), |offer| sight.key(offer)),
            scopes: Scopes::of(offers, &playbook.context_weights),
            slots,
            rules,
            worth: OfferWorth::of(offers, &affinity.slack),
            affinity,
            plain_texts: Classes::by(offers, &templates, text_shape),
            templates,
            with_plans: those(offers, |offer| offer.price_plan().is_some()),
            silences: those(offers, |offer| offer.kind == OfferKind::Nothing),
            ids: ById::of(offers),
            families: ByName::of(offers, |offer| &offer.family),
            groups: ByName::of(offers, |offer| &offer.group),
            owners: ByName::of(offers, |offer| &offer.owner),
        }
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.frames.bytes()
            + self.contacts.bytes()
            + self.scopes.bytes()
            + self.slots.bytes()
            + self.rules.bytes()
            + self.affinity.bytes()
            + size_of_val(self.templates.words())
            + self.plain_texts.bytes()
            + self.worth.bytes()
            + self.ids.bytes()
            + [&self.families, &self.groups, &self.owners].map(ByName::bytes).iter().sum::<usize>()
    }
}

fn may_have_placeholders(offer: &Offer) -> bool {
    let variants = || offer.extras.iter().flat_map(|extras| &extras.variants);
    let mut contents = variants().map(|variant| &variant.content).chain([&offer.content]);
    let mut titles = variants().filter_map(|variant| variant.title.as_ref()).chain([&offer.title]);
    contents.any(Contents::may_have_placeholders) || titles.any(|title| title.contains("{{"))
}

fn those(offers: &[Offer], are_meant: impl Fn(&Offer) -> bool) -> Bits {
    let mut found = Bits::none(offers.len());
    let meant = offers.iter().enumerate().filter(|(_, offer)| are_meant(offer));
    meant.for_each(|(ix, _)| found.insert(ix as u32));
    found
}

/// Everything that decides whether an offer without placeholders has a text to send.
fn text_shape(offer: &Offer) -> impl std::hash::Hash + Eq + use<> {
    let blanks = |contents: &Contents| -> Vec<(String, Option<bool>)> {
        contents
            .keys()
            .map(|key| (key.to_owned(), contents.get(key).map(|it| it.value().is_blank())))
            .collect()
    };
    let variants = offer.extras.iter().flat_map(|extras| &extras.variants).map(|one| {
        let is_untitled = one.title.as_ref().map(|title| *title == offer.id);
        (one.language.clone(), one.tone.clone(), is_untitled, blanks(&one.content))
    });
    (offer.title == offer.id, blanks(&offer.content), variants.collect::<Vec<_>>())
}

/// Everything that the stages before the rules read of an offer.
fn frame(offer: &Offer) -> impl std::hash::Hash + Eq + use<> {
    let channels: Arc<[Name]> = Arc::clone(&offer.channels);
    (channels, Name::clone(&offer.purpose), offer.valid, offer.campaign().cloned())
}
