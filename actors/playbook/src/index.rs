//! An inverted index of the offers, so that a decision's cost depends on what the customer matches, not on the catalogue's size.
//!
//! Built once per playbook and read by `engine::decision::ranking::kernel`. It adds no semantics: whatever it can't resolve is evaluated
//! by the same functions as in the linear scan.

pub mod bits;
mod classes;
pub mod slots;
mod limits;
pub mod columns;
pub mod rules;
pub mod quantised;
pub mod affinity;
pub mod rows;
pub mod values;
pub mod ties;

use crate::base::msgpack;
use crate::base::value::Name;
use crate::offer::{Offer, OfferKind};
use crate::{Affinity, Contents, Playbook};
use affinity::AffinityIndex;
use bits::Bits;
use classes::{ById, ByName, Classes, OfferProjection, Scopes};
use rules::RuleIndex;
use slots::TagSlots;
use std::sync::Arc;
use ties::{TieKey, tie_keys};
use values::ValueIndex;

/// All offers of a playbook, indexed.
#[derive(Debug, Default)]
pub struct OfferIndex {
    pub offer_count: usize,
    /// Classes by channels, purpose, validity, campaign and the fields that pauses and the calendar read. Excludes offers that are
    /// evaluated individually.
    pub validity_classes: Classes,
    /// Classes of offers that caps, quiet hours and holdouts treat alike.
    pub contact_classes: Classes,
    /// Whether caps or quiet hours read a contact's origin, by which an offer of a customer's journey differs from its class.
    pub reads_origin: bool,
    pub scopes: Scopes,
    /// Tags that offers read.
    pub slots: TagSlots,
    pub rules: RuleIndex,
    pub affinity: AffinityIndex,
    /// Values and levers.
    pub values: ValueIndex,
    /// By offer.
    pub tie_keys: Box<[TieKey]>,
    /// Offers with texts that may have placeholders, except those in `shared_templates`.
    pub templates: Bits,
    /// A catalogue's offers, classed by the placeholders that they have from its defaults.
    pub shared_templates: Classes,
    /// The offers without placeholders, classed by the channels, languages and tones for which they have a text.
    pub plain_texts: Classes,
    /// Offers with a personal price plan.
    pub with_plans: Bits,
    /// Offers that events accept, and that place an order.
    pub with_rewards: Bits,
    /// Offers of the kind `nothing`.
    pub nothing_offers: Bits,
    pub ids: ById,
    pub families: ByName,
    pub groups: ByName,
    pub owners: ByName,
    /// By [`order_key`].
    pub orders: ByName,
}

impl OfferIndex {
    /// Indexes the offers of a playbook and the affinities of each.
    pub fn new(playbook: &Playbook, affinities: &[Vec<Affinity>]) -> OfferIndex {
        let offers = playbook.offers.as_slice();
        let caps = playbook.caps.iter().map(|cap| &cap.matches);
        let protective_rules = caps.chain(playbook.quiet_hours.iter().map(|hours| &hours.matches));
        let reads_origin = protective_rules.clone().any(crate::Rule::reads_origin);
        let holdout_rules = playbook.holdouts.iter().filter_map(|holdout| holdout.matches.as_ref());
        let projection =
            OfferProjection::from_rules(&protective_rules.chain(holdout_rules).collect::<Vec<_>>());

        let segments = playbook.calendar.iter().filter_map(|entry| entry.segment.as_ref());
        let calendar_rules: Vec<_> =
            segments.chain(playbook.pauses.iter().map(|pause| &pause.when)).collect();
        let calendar_projection = OfferProjection::from_rules(&calendar_rules);

        let mut slots = TagSlots::default();
        let rules = RuleIndex::new(offers, &mut slots);
        let affinity = AffinityIndex::new(affinities, &mut slots);
        slots.load_max_ages(&playbook.tags);
        let templates = select_offers(offers, may_have_placeholders);
        let scopes = Scopes::new(playbook);
        let values = ValueIndex::new(offers, &affinity);
        OfferIndex {
            offer_count: offers.len(),
            validity_classes: Classes::from_key(offers, &rules.unindexed, |offer| {
                (validity_key(offer), calendar_projection.key(offer))
            }),
            contact_classes: Classes::from_key(offers, &Bits::empty(offers.len()), |offer| {
                projection.key(offer)
            }),
            reads_origin,
            tie_keys: tie_keys(offers, &values, &affinity, scopes.class_of()),
            scopes,
            slots,
            rules,
            values,
            affinity,
            plain_texts: Classes::from_key(offers, &templates, text_shape),
            templates: select_offers(offers, |offer| {
                may_have_placeholders(offer) && !shares_templates(offer)
            }),
            shared_templates: Classes::from_key(
                offers,
                &select_offers(offers, |offer| !shares_templates(offer)),
                template_shape,
            ),
            with_rewards: select_offers(offers, |offer| offer.accepted_by().and(offer.order()).is_some()),
            with_plans: select_offers(offers, |offer| offer.price_plan().is_some()),
            nothing_offers: select_offers(offers, |offer| offer.kind == OfferKind::Nothing),
            ids: ById::new(offers),
            families: ByName::new(offers, |offer| &offer.family),
            groups: ByName::new(offers, |offer| &offer.group),
            owners: ByName::new(offers, |offer| &offer.owner),
            orders: ByName::new(offers, order_key),
        }
    }
}

/// The id of the offer's order, or else its own.
pub fn order_key(offer: &Offer) -> &Name {
    offer.order().unwrap_or(&offer.id)
}

fn may_have_placeholders(offer: &Offer) -> bool {
    let variants = || offer.variants().iter();
    let mut contents = variants().map(|variant| &variant.content).chain([&offer.content]);
    let mut titles = variants().filter_map(|variant| variant.title.as_ref()).chain([&offer.title]);
    contents.any(Contents::may_have_placeholders) || titles.any(|title| title.contains("{{"))
}

fn select_offers(offers: &[Offer], predicate: impl Fn(&Offer) -> bool) -> Bits {
    let mut selected = Bits::empty(offers.len());
    let matching = offers.iter().enumerate().filter(|(_, offer)| predicate(offer));
    matching.for_each(|(ix, _)| selected.insert(ix as u32));
    selected
}

/// Everything that decides whether an offer without placeholders has a text to send.
fn text_shape(offer: &Offer) -> impl std::hash::Hash + Eq + use<> {
    let blanks = |contents: &Contents| -> Vec<(String, Option<bool>)> {
        contents
            .keys()
            .map(|key| (key.to_owned(), contents.get(key).map(|content| content.value().is_blank())))
            .collect()
    };
    let variants = offer.variants().iter().map(|variant| {
        let is_untitled = variant.title.as_ref().map(|title| *title == offer.id);
        (variant.language.clone(), variant.tone.clone(), is_untitled, blanks(&variant.content))
    });
    (offer.title == offer.id, blanks(&offer.content), variants.collect::<Vec<_>>())
}

/// Whether [`template_shape`] decides if the offer's texts can be rendered. A condition or a target may read more of the offer.
fn shares_templates(offer: &Offer) -> bool {
    if offer.catalogue().is_none() || !offer.variants().is_empty() || offer.accepted_by().is_some() {
        return false;
    }

    let mut has_conditions = false;
    offer.content.for_each_template(|text| has_conditions |= text.contains("{%"));
    offer.content.may_have_placeholders() && !has_conditions && !offer.title.contains("{{")
}

fn template_shape(offer: &Offer) -> impl std::hash::Hash + Eq + use<> {
    let mut texts = Vec::new();
    for key in offer.content.keys() {
        let content = offer.content.get(key).map(|content| {
            content.map_strings(&mut |_, text| {
                if text.contains("{{") || text.trim().is_empty() {
                    text.to_owned()
                } else {
                    "literal".to_owned()
                }
            })
        });
        texts.push((key.to_owned(), msgpack::to_vec(&content)));
    }
    let specs = Vec::from_iter(offer.extras.iter().flat_map(|extras| extras.specs.keys().cloned()));
    (texts, specs, offer.title == offer.id, offer.price.is_some(), offer.purpose.clone(), offer.owner.clone())
}

/// The offer fields that the stages before the rules depend on.
fn validity_key(offer: &Offer) -> impl std::hash::Hash + Eq + use<> {
    let channels: Arc<[Name]> = Arc::clone(&offer.channels);
    (channels, offer.valid, offer.campaign().cloned())
}
