//! Finds the references to offers, audiences, journeys and channels, for the "Used by" lists.

use node_api::uses::{ItemUser, ItemUses, UsedSection};
use node_web::dependents::Dependent;
use playbook::audiences::{TAG_PREFIX, referenced_audiences};
use playbook::channels::PREFERRED;
use playbook::contents::ANY_CHANNEL;
use playbook::journeys::{Action, Wait, WaitCondition};
use playbook::offer::Offer;
use playbook::orders::OrderTexts;
use playbook::{Journey, Name, Playbook, Rule};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum references listed per item. A whole catalogue may use one channel.
const REFERENCES_MAX: usize = 100;

/// The items of a section that are in use, sorted by id.
pub(crate) fn find_uses(
    section: UsedSection,
    playbook: &Playbook,
    dependents: &[Box<dyn Dependent>],
) -> Vec<ItemUses> {
    let mut uses = BTreeMap::<Name, ItemUses>::new();
    let mut add = |user: ItemUser, ids: Vec<Name>| {
        for id in BTreeSet::from_iter(ids) {
            let item = uses.entry(id.clone()).or_insert_with(|| ItemUses { id, ..ItemUses::default() });
            item.count += 1;
            if item.used_by.len() < REFERENCES_MAX {
                item.used_by.push(user.clone());
            }
        }
    };
    for dependent in dependents {
        add(dependent.user(), dependent.references(section, playbook));
    }
    for journey in playbook.journeys.iter() {
        add(ItemUser::new("journey", &journey.id, None), journey_references(journey, section, playbook));
    }
    for experiment in &playbook.experiments {
        let ids = match section {
            UsedSection::Offers => experiment
                .arms
                .iter()
                .flat_map(|arm| arm.list.iter().chain(arm.content.keys()))
                .filter(|id| playbook.offer(id).is_some())
                .cloned()
                .collect(),
            UsedSection::Audiences => audiences_in(&experiment.segment),
            UsedSection::Journeys => {
                let keys = experiment.arms.iter().flat_map(|arm| arm.content.keys());
                keys.filter_map(|key| Some(playbook.message_step(key)?.0.id.clone())).collect()
            }
            UsedSection::Channels => break,
        };
        add(ItemUser::new("experiment", &experiment.id, None), ids);
    }
    if section == UsedSection::Audiences {
        for (id, label) in &playbook.audience_labels {
            add(ItemUser::new("audience", id, label.title.as_deref()), label.uses.iter().cloned().collect());
        }
        for cap in &playbook.caps {
            add(ItemUser::new("cap", &cap.id, None), audiences_in([&cap.matches]));
        }
        for entry in &playbook.calendar {
            add(ItemUser::new("calendar_entry", &entry.id, None), audiences_in(&entry.segment));
        }
    }
    if section == UsedSection::Channels {
        for (id, order) in &playbook.orders {
            let channels = text_channels(&order.texts, playbook).chain([order.to.clone()]);
            add(ItemUser::new("order", id, None), channels.collect());
        }
    }
    for offer in &playbook.offers {
        let mut ids = offer_references(offer, section, playbook);
        if let (UsedSection::Channels, Some(texts)) = (section, offer.order_texts()) {
            ids.extend(text_channels(texts, playbook));
        }
        add(ItemUser::new("offer", &offer.id, Some(&*offer.title)), ids);
    }
    uses.into_values().collect()
}

/// The items of a section that a journey version looks up in the active playbook while a customer is in it.
pub(crate) fn names_after_entry(journey: &Journey, section: &str, playbook: &Playbook) -> Vec<Name> {
    let mut events = Vec::from_iter(journey.exits.iter().filter_map(|exit| exit.on.clone()));
    let mut tags =
        Vec::from_iter(journey.exits.iter().flat_map(|exit| &exit.when).flat_map(Rule::reads_tags));
    let mut orders = Vec::new();
    for step in &journey.steps {
        tags.extend(rules_of(&step.action).into_iter().flat_map(Rule::reads_tags));
        match &step.action {
            Action::Wait(Wait { condition: WaitCondition::Event { kind, .. }, .. }) => {
                events.push(kind.clone());
            }
            Action::Wait(Wait { condition: WaitCondition::TimeInTag(tag), .. }) => tags.push(*tag),
            Action::SetTag { tags: values, .. } => tags.extend(values.iter().map(|(tag, _)| *tag)),
            Action::Order(step) => orders.push(step.order.clone()),
            Action::Offer(step) => {
                let offer = playbook.offer(&step.offer);
                orders.extend(offer.and_then(|offer| offer.extras.as_ref()?.order.clone()));
            }
            _ => {}
        }
    }

    let tag_ids = tags.into_iter().filter_map(|tag| playbook.dictionary.id(tag));
    match section {
        "events" => events,
        "tags" => tag_ids.cloned().collect(),
        "audiences" => tag_ids.filter_map(|id| id.strip_prefix(TAG_PREFIX)).map(Name::from).collect(),
        "orders" => orders,
        "offers" => journey_references(journey, UsedSection::Offers, playbook),
        "channels" => journey_references(journey, UsedSection::Channels, playbook),
        _ => Vec::new(),
    }
}

/// The channel by which a step sends, or `preferred`.
pub(crate) fn channel_of(action: &Action) -> Option<Name> {
    match action {
        Action::Offer(step) => step.send.clone(),
        Action::Message(step) => Some(step.channel.clone().unwrap_or_else(|| PREFERRED.into())),
        _ => None,
    }
}

fn text_channels<'a>(texts: &'a OrderTexts, playbook: &'a Playbook) -> impl Iterator<Item = Name> {
    texts
        .iter()
        .flat_map(|(_, text)| {
            text.channel.as_ref().map_or(&playbook.preferred_channel.order[..], std::slice::from_ref)
        })
        .cloned()
}

fn journey_references(journey: &Journey, section: UsedSection, playbook: &Playbook) -> Vec<Name> {
    let actions = journey.steps.iter().map(|step| &step.action);
    let offer_of =
        |action: &Action| if let Action::Offer(step) = action { Some(step.offer.clone()) } else { None };
    match section {
        UsedSection::Offers => actions.filter_map(offer_of).collect(),
        UsedSection::Audiences => {
            let exit_rules = journey.exits.iter().flat_map(|exit| &exit.when);
            audiences_in(actions.flat_map(rules_of).chain(&journey.entry.when).chain(exit_rules))
        }
        UsedSection::Channels => {
            let channels = Vec::from_iter(actions.filter_map(channel_of));
            channels.iter().flat_map(|channel| playbook.sending_channels(channel)).cloned().collect()
        }
        UsedSection::Journeys => Vec::new(),
    }
}

fn rules_of(action: &Action) -> Vec<&Rule> {
    match action {
        Action::Branch(branches) => branches.iter().filter_map(|(rule, _)| rule.as_ref()).collect(),
        Action::Message(step) => step.only_while.iter().chain(step.conditions.values()).collect(),
        Action::Wait(Wait {
            condition: WaitCondition::Condition(rule) | WaitCondition::Event { when: Some(rule), .. },
            ..
        }) => vec![rule],
        _ => Vec::new(),
    }
}

fn offer_references(offer: &Offer, section: UsedSection, playbook: &Playbook) -> Vec<Name> {
    match section {
        UsedSection::Offers => {
            let relations = offer.extras.iter().map(|extras| &extras.relations);
            let related = relations
                .flat_map(|relations| {
                    [&relations.requires, &relations.excludes, &relations.follows, &relations.components]
                })
                .flatten();
            related.filter(|id| playbook.offer(id).is_some()).cloned().collect()
        }
        UsedSection::Audiences => {
            audiences_in([&offer.eligible, &offer.applicable, &offer.suitable].into_iter().flatten())
        }
        UsedSection::Channels if offer.channels.is_empty() => {
            let has_content = |key: &str| offer.content.get(key).is_some();
            let channels = playbook.channels.iter().filter(|(id, channel)| {
                !channel.orders_only && (has_content(id) || has_content(ANY_CHANNEL))
            });
            channels.map(|(id, _)| id.clone()).collect()
        }
        UsedSection::Channels => offer.channels.to_vec(),
        UsedSection::Journeys => Vec::new(),
    }
}

fn audiences_in<'a>(rules: impl IntoIterator<Item = &'a Rule>) -> Vec<Name> {
    rules.into_iter().flat_map(|rule| referenced_audiences(rule.text())).collect()
}
