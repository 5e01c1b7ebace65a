//! The daily figures of one offer, journey or campaign run.

use crate::results::counts::{Activity, ActivityCounts};
use crate::results::kpis::PeriodActivity;
use crate::results::offer_day::{OfferDay, Source, read_day, read_day_of_offer, sum};
use node_web::error::Problem;
use playbook::base::day::Day;
use playbook::base::origin::Programme;
use playbook::journeys::Action;
use playbook::{Journey, Name, Playbook};
use storage::{Store, StoreError};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Item<'a> {
    Offer(&'a str),
    Journey(&'a str),
    Campaign(&'a str),
}

/// The days on which an item had activity, and those on which that is unknown.
#[derive(Default)]
pub struct ItemDays {
    pub days: PeriodActivity,
    pub unknown: Vec<String>,
}

impl<'a> Item<'a> {
    pub fn parse(text: &'a str) -> Result<Self, Problem> {
        match text.split_once(':').filter(|(_, id)| !id.is_empty()) {
            Some(("offer", id)) => Ok(Item::Offer(id)),
            Some(("journey", id)) => Ok(Item::Journey(id)),
            Some(("campaign", id)) => Ok(Item::Campaign(id)),
            _ => {
                let detail = format!("of must be offer:ID, journey:ID or campaign:RUN, not {text:?}");
                Err(Problem::bad_request("bad_query", detail))
            }
        }
    }

    pub async fn read_days(self, store: &dyn Store, from: Day, to: Day) -> Result<ItemDays, StoreError> {
        let mut result = ItemDays::default();
        for day in (0..=to.since(from)).map(|offset| from.plus(offset)) {
            let rows = match self {
                Item::Offer(id) => read_day_of_offer(store, day, id).await?,
                Item::Journey(_) | Item::Campaign(_) => read_day(store, day).await?,
            };
            let Some((activity, offers)) = rows else { continue };
            match self.select(&activity, offers.as_ref()) {
                Some(own) if own == Activity::default() => {}
                Some(own) => result.days.add(day.to_string(), own),
                None => result.unknown.push(day.to_string()),
            }
        }
        Ok(result)
    }

    /// Its part of a day. Without `offers`, that has no breakdown.
    fn select(self, day: &Activity, offers: Option<&OfferDay>) -> Option<Activity> {
        let mut own = Activity::default();
        match offers.filter(|offers| !matches!(self, Item::Offer(id) if !offers.knows(id))) {
            Some(offers) => {
                for (offer, source, counts) in
                    offers.all().filter(|(offer, source, _)| self.has(offer, *source))
                {
                    own.all.merge(counts);
                    let keys = [("offer", offer), ("channel", source.channel), ("origin", source.origin)];
                    for (dimension, id) in keys.into_iter().filter(|(_, id)| !id.is_empty()) {
                        own.breakdown.entry(format!("{dimension}:{id}")).or_default().merge(counts);
                    }
                }
            }
            None => own.all = self.total(day)?,
        }

        if let Item::Offer(id) = self {
            own.feedback.extend(day.feedback.get(id).map(|count| (id.to_owned(), count.clone())));
        }
        Some(own)
    }

    fn total(self, day: &Activity) -> Option<ActivityCounts> {
        if let Item::Offer(id) = self {
            return day.offer(id);
        }
        let is_own = |key: &str| {
            let origin = key.strip_prefix("origin:").unwrap_or_default();
            let run = Programme::from_origin_key(origin).and_then(Programme::run).unwrap_or_default();
            self.has("", Source { channel: "", origin, run })
        };
        Some(sum(day.breakdown.iter().filter(|(key, _)| is_own(key)).map(|(_, counts)| counts)))
    }

    fn has(self, offer: &str, source: Source<'_>) -> bool {
        match self {
            Item::Offer(id) => offer == id,
            Item::Journey(id) => source.journey() == Some(id),
            Item::Campaign(id) => source.run == id,
        }
    }
}

/// The offers of a journey's steps.
pub fn offers_of(journey: &Journey) -> impl Iterator<Item = &Name> {
    journey.steps.iter().filter_map(|step| match &step.action {
        Action::Offer(step) => Some(&step.offer),
        _ => None,
    })
}

/// The journeys that have a step with this offer.
pub fn journeys_with<'a>(playbook: &'a Playbook, offer: &'a str) -> impl Iterator<Item = &'a Journey> {
    let journeys = playbook.journeys.iter().map(|journey| &**journey);
    journeys.filter(move |journey| offers_of(journey).any(|id| **id == *offer))
}
