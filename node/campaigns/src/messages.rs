//! The offers and journey messages that a run can send, with their texts as templates.

use crate::audience::offers_of;
use crate::run::RunSpec;
use playbook::channels::PREFERRED;
use playbook::contents::{ANY_CHANNEL, Contents};
use playbook::experiments::step_key;
use playbook::extras::Variant;
use playbook::journeys::{Action, Journey, JourneyStep};
use playbook::offer::Offer;
use playbook::{Name, Playbook, Value};
use std::collections::BTreeMap;

/// An offer, or a journey's message.
pub struct Message<'a> {
    /// The offer's id, or `JOURNEY/STEP`.
    pub key: Name,
    pub offer: Option<&'a Offer>,
    pub purpose: &'a Name,
    /// The channels by which the run can send it.
    pub channels: Vec<Name>,
    /// The original, then its translations and the texts of experiments.
    pub texts: Vec<Text>,
}

/// One version of a message.
pub struct Text {
    pub language: Option<Name>,
    pub by_channel: BTreeMap<String, Value>,
}

impl Text {
    pub fn for_channel(&self, channel: &str) -> Option<&Value> {
        self.by_channel.get(channel).or_else(|| self.by_channel.get(ANY_CHANNEL))
    }

    fn new(language: Option<&Name>, contents: &Contents) -> Text {
        let entries = contents.keys().filter_map(|key| Some((key.to_owned(), contents.get(key)?.value())));
        Text { language: language.cloned(), by_channel: entries.collect() }
    }
}

/// Lazy, because a run may choose from a whole catalogue.
pub fn messages<'a>(spec: &'a RunSpec, playbook: &'a Playbook) -> Box<dyn Iterator<Item = Message<'a>> + 'a> {
    match &spec.journey {
        Some(id) => {
            let journey = playbook.journeys.get(id).into_iter();
            Box::new(journey.flat_map(|journey| journey_messages(journey, playbook)))
        }
        None => {
            let offers = offers_of(spec, playbook).filter(|offer| offer.purpose == spec.purpose);
            Box::new(offers.map(|offer| from_offer(offer, &spec.channel, playbook)))
        }
    }
}

pub fn journey_messages<'a>(
    journey: &'a Journey,
    playbook: &'a Playbook,
) -> impl Iterator<Item = Message<'a>> {
    journey.steps.iter().filter_map(move |step| from_step(&journey.id, step, playbook))
}

fn from_offer<'a>(offer: &'a Offer, channel: &Name, playbook: &Playbook) -> Message<'a> {
    let allows = |channel: &&Name| offer.channels.is_empty() || offer.channels.contains(channel);
    Message {
        key: offer.id.clone(),
        offer: Some(offer),
        purpose: &offer.purpose,
        channels: playbook.sending_channels(channel).filter(allows).cloned().collect(),
        texts: texts(&offer.id, Text::new(None, &offer.content), offer.variants(), playbook),
    }
}

fn from_step<'a>(journey: &str, step: &'a JourneyStep, playbook: &'a Playbook) -> Option<Message<'a>> {
    match &step.action {
        Action::Offer(action) => {
            Some(from_offer(playbook.offer(&action.offer)?, action.send.as_ref()?, playbook))
        }
        Action::Message(action) => {
            let key = Name::from(step_key(journey, &step.id));
            let channel = action.channel.clone().unwrap_or_else(|| PREFERRED.into());
            let original = Text {
                language: None,
                by_channel: [(ANY_CHANNEL.to_owned(), action.content.clone())].into(),
            };
            Some(Message {
                offer: None,
                purpose: &action.purpose,
                channels: playbook.sending_channels(&channel).cloned().collect(),
                texts: texts(&key, original, &action.variants, playbook),
                key,
            })
        }
        _ => None,
    }
}

fn texts(key: &str, original: Text, variants: &[Variant], playbook: &Playbook) -> Vec<Text> {
    let translate = |variant: &Variant| Text::new(variant.language.as_ref(), &variant.content);
    let mut texts = vec![original];
    texts.extend(variants.iter().map(translate));
    for arm in playbook.experiments.iter().flat_map(|experiment| &experiment.arms) {
        texts.extend(arm.content.get(key).map(|contents| Text::new(None, contents)));
        texts.extend(arm.variants.get(key).into_iter().flatten().map(translate));
    }
    texts
}
