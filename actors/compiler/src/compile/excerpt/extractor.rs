//! Cuts excerpts out of a playbook's source.

use super::Excerpt;
use super::mentions::find_mentions;
use crate::compile::journeys::advancing_events;
use crate::compile::orders::leading_events;
use crate::compile::vocabulary::vocabulary;
use crate::source::catalogues::Membership;
use crate::source::extras::Languages;
use crate::source::{Event, Extras, Located, Offer, Order, Source, Text};
use crate::text::FilePosition;
use playbook::Vocabulary;
use std::collections::{BTreeMap, BTreeSet};

/// A playbook's source, prepared for cutting many excerpts.
pub struct Extractor {
    /// Sorted, so that declarations are found by binary search.
    source: Source,
    vocabulary: Vocabulary,
    order_events: BTreeMap<String, Vec<Text>>,
}

impl Extractor {
    /// `source` is that of a valid playbook.
    pub fn new(mut source: Source) -> Self {
        source.sort();
        let events_by_order = |order: &Order| {
            // Of two fields with one name the last counts, so the last duplicate stays.
            let mut seen = BTreeSet::new();
            let newest_first = leading_events(order, &source).into_iter().rev();
            let mut events: Vec<Text> =
                newest_first.filter(|event| seen.insert(event.value.clone())).collect();
            events.reverse();
            (order.id.value.clone(), events)
        };
        let order_events = source.orders.iter().map(events_by_order).collect();
        Extractor { vocabulary: vocabulary(&source), order_events, source }
    }

    /// `None` if the playbook does not have the journey.
    pub fn extract_journey(&self, id: &str) -> Option<Excerpt> {
        let journey = find(&self.source.journeys, id, |journey| &journey.id)?;
        let offer_ids = journey.path.iter().filter_map(|step| step.offer.clone());
        let default_language = self.source.languages.as_ref().and_then(|languages| languages.default.clone());
        Some(self.add_declarations(Source {
            journeys: vec![journey.clone()],
            offers: offer_ids.map(|id| Offer { id, ..Offer::default() }.into()).collect(),
            tenant: self.source.tenant.clone(),
            languages: Some(Languages { default: default_language, ..Languages::default() }),
            ..Source::default()
        }))
    }

    /// `None` if the playbook does not have the offer, or if its acceptance has no terms.
    pub fn extract_offer(&self, id: &str) -> Option<Excerpt> {
        self.extract_terms(find(&self.source.offers, id, |offer| &offer.id)?)
    }

    /// The same for an offer that a product catalogue added. It has no source, and never has `accepted_by`.
    pub fn extract_added_offer(&self, offer: &playbook::offer::Offer) -> Option<Excerpt> {
        let extras = offer.extras.as_ref()?;
        let text = |text: &str| without_position(text.to_owned());
        self.extract_terms(&Offer {
            id: text(&offer.id),
            owner: Some(text(&offer.owner)),
            family: Some(text(&offer.family)),
            group: Some(text(&offer.group)),
            price: offer.price.map(without_position),
            extras: Some(Box::new(Extras {
                order: extras.order.as_deref().map(text),
                cost: extras.cost.map(without_position),
                partner_pays: extras.partner_pays.map(without_position),
                catalogue: extras
                    .catalogue
                    .as_ref()
                    .map(|id| Membership { id: id.to_string(), is_table: false }),
                ..Extras::default()
            })),
            ..Offer::default()
        })
    }

    fn extract_terms(&self, offer: &Offer) -> Option<Excerpt> {
        let Extras {
            order,
            cost,
            partner_pays,
            accepted_by,
            on_done,
            on_failed,
            lasts,
            catalogue,
            volume,
            specs,
            ..
        } = *offer.extras.clone()?;
        let has_texts = on_done.is_some() || on_failed.is_some();
        if order.is_none()
            && cost.is_none()
            && partner_pays.is_none()
            && accepted_by.is_none()
            && lasts.is_none()
            && catalogue.is_none()
            && !has_texts
        {
            return None;
        }
        let Offer { id, mut owner, family, group, kind, purpose, price, .. } = offer.clone();
        if let Some(owner) = &mut owner {
            owner.value = self.vocabulary.owners.canonical(&owner.value.as_str().into()).to_string();
        }
        let extras = Some(Box::new(Extras {
            order,
            cost,
            partner_pays,
            accepted_by,
            on_done,
            on_failed,
            lasts,
            catalogue,
            volume,
            specs,
            ..Extras::default()
        }));
        let terms = Offer { id, owner, family, group, kind, purpose, price, extras, ..Offer::default() };
        Some(self.add_declarations(Source { offers: vec![terms.into()], ..Source::default() }))
    }

    /// Adds every declaration that `part` mentions, directly or through other declarations.
    fn add_declarations(&self, mut part: Source) -> Excerpt {
        let mut order_events = BTreeMap::new();
        let mut visited = BTreeSet::new();
        let journey_events = Vec::from_iter(part.journeys.iter().flat_map(advancing_events));
        loop {
            let mut names = find_mentions(&(&part, &order_events, &journey_events));
            names.retain(|name| !visited.contains(name));
            if names.is_empty() {
                break;
            }
            for name in names {
                self.copy_declarations(&name, &mut part);
                order_events
                    .extend(self.order_events.get(&name).map(|events| (name.clone(), events.clone())));
                visited.insert(name);
            }
        }
        Excerpt {
            source: part,
            channels: self.vocabulary.channels.iter().map(str::to_owned).collect(),
            purposes: self.vocabulary.purposes.iter().map(str::to_owned).collect(),
            order_events,
        }
    }

    fn copy_declarations(&self, id: &str, part: &mut Source) {
        let source = &self.source;
        part.tags.extend(find(&source.tags, id, |tag| &tag.id).cloned());
        part.audiences.extend(find(&source.audiences, id, |audience| &audience.id).cloned());
        part.orders.extend(find(&source.orders, id, |order| &order.id).cloned());
        part.texts.extend(find(&source.texts, id, |text| &text.id).cloned());
        part.layouts.extend(find(&source.layouts, id, |layout| &layout.id).cloned());
        part.use_cases.extend(find(&source.use_cases, id, |use_case| &use_case.id).cloned());
        if let Some(event) = find(&source.events, id, |event| &event.id) {
            part.events.push(Event { updates: Vec::new(), ..event.clone() });
        }
    }
}

fn find<'a, T>(sorted: &'a [T], id: &str, get_id: fn(&T) -> &Text) -> Option<&'a T> {
    sorted.get(sorted.binary_search_by(|item| get_id(item).value.as_str().cmp(id)).ok()?)
}

fn without_position<T>(value: T) -> Located<T> {
    Located { value, at: FilePosition::default() }
}
