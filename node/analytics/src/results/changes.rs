//! The log of publications and pauses, which charts mark and diagnoses name.
//!
//! Comparing two large playbooks takes seconds, and a released hold leaves no record. So a job notes both as they happen.

use crate::results::item::{Item, journeys_with, offers_of};
use node_api::report::ChangeAnswer;
use node_playbooks::Playbooks;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::error::Problem;
use playbook::base::day::{Day, TimeZone};
use playbook::base::hold::{Hold, HoldCause, HoldScope};
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use storage::{Store, StoreError};

/// Since `ClusterVersion::V6`.
const KEY: &str = "report-changes";
/// Of each kind. The oldest are dropped.
const CHANGES_MAX: usize = 400;
/// A section with more changed items counts as changed as a whole.
const IDS_MAX: usize = 50;
/// The most publications that one update compares. After an upgrade, older ones are left out.
const COMPARISONS_MAX: usize = 20;
/// The sections that decide which offers anybody gets. Those of offers and journeys concern only their own items.
const RANKING_SECTIONS: [&str; 12] = [
    "kpi",
    "context_weights",
    "family_max",
    "caps",
    "suppress",
    "quiet_hours",
    "pauses",
    "holdouts",
    "use_cases",
    "learning",
    "models",
    "trained_models",
];

/// Since `ClusterVersion::V6`.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    /// The number of activations that have been looked at.
    activations: usize,
    pub publications: Vec<Publication>,
    pub pauses: Vec<Pause>,
}

/// Since `ClusterVersion::V6`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Publication {
    pub id: String,
    pub previous: String,
    pub at: Timestamp,
    pub by: Option<String>,
    summary: Option<String>,
    /// The changed sections, with the ids of their changed items.
    sections: BTreeMap<String, Vec<String>>,
}

/// Since `ClusterVersion::V6`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Pause {
    pub hold: Hold,
    /// When the release was noticed.
    pub until: Option<Timestamp>,
}

impl Changes {
    pub async fn read(store: &dyn Store) -> Result<Changes, StoreError> {
        Document::new(store, KEY).peek_or_default().await
    }

    /// Notes what has been published, paused or resumed since the last update.
    pub async fn update(core: &Core) -> Result<Changes, Problem> {
        let stored = Changes::read(&*core.store).await?;
        let mut changes = stored.clone();
        changes.add_publications(core).await?;
        changes.add_pauses(core.node.holds().iter(), (core.clock)());

        if changes != stored {
            // After a concurrent update, the next one notes what that has missed.
            let replace = |current: &mut Changes| {
                if *current == stored {
                    current.clone_from(&changes);
                }
            };
            Document::new(&*core.store, KEY).update(replace).await?;
        }
        Ok(changes)
    }

    async fn add_publications(&mut self, core: &Core) -> Result<(), Problem> {
        let activations = core.store.activations().await?;
        let first = self.activations.max(activations.len().saturating_sub(COMPARISONS_MAX)).max(1);
        self.activations = activations.len();
        if first >= activations.len() {
            return Ok(());
        }

        let playbooks = core.state::<Playbooks>();
        for entry in playbooks.publications(&activations).await?.into_iter().skip(first) {
            let previous = entry.replaced.unwrap_or_default();
            // One unreadable playbook must not keep all later ones out of the log.
            let mut sections = playbooks.changed_sections([&previous, &entry.id]).await.unwrap_or_default();
            sections.values_mut().filter(|ids| ids.len() > IDS_MAX).for_each(Vec::clear);

            self.publications.push(Publication {
                id: entry.id,
                previous,
                at: entry.at.0,
                by: entry.authors.last().or(entry.published_by.as_ref()).map(ToString::to_string),
                summary: entry.summary.or_else(|| entry.is_rollback.then(|| "Rollback".to_owned())),
                sections,
            });
        }
        self.publications.drain(..self.publications.len().saturating_sub(CHANGES_MAX));
        Ok(())
    }

    fn add_pauses<'a>(&mut self, holds: impl Iterator<Item = &'a Hold>, now: Timestamp) {
        let mut active = Vec::from_iter(
            holds.filter(|hold| !matches!(hold.cause(), HoldCause::Experiment | HoldCause::ConsentImport)),
        );
        for pause in self.pauses.iter_mut().filter(|pause| pause.until.is_none()) {
            match active.iter().position(|hold| hold.id() == pause.hold.id() && hold.at == pause.hold.at) {
                Some(index) => drop(active.remove(index)),
                None => pause.until = Some(now),
            }
        }
        self.pauses.extend(active.into_iter().map(|hold| Pause { hold: hold.clone(), until: None }));

        let mut excess = self.pauses.len().saturating_sub(CHANGES_MAX);
        self.pauses.retain(|pause| {
            let is_dropped = excess > 0 && pause.until.is_some();
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }

    /// Those of some days that concern an item, which has sent messages on `channels`.
    pub fn concerning(
        &self,
        item: Item<'_>,
        channels: &BTreeSet<&str>,
        playbook: &Playbook,
        [from, to]: [Day; 2],
    ) -> Vec<ChangeAnswer> {
        let related = related_items(item, playbook);
        let zone = &playbook.tenant.zone;
        let span = [from.start(zone), to.plus(1).start(zone)];

        let publications = self.publications.iter().filter(|publication| {
            (span[0]..span[1]).contains(&publication.at)
                && (publication.changes_ranking() || related.iter().any(|item| publication.edits(*item)))
        });
        let pauses =
            self.pauses.iter().filter(|pause| pause.overlaps(span) && pause.stops(&related, channels));

        let mut changes = Vec::from_iter(publications.map(|publication| publication.to_answer(zone)));
        changes.extend(pauses.map(|pause| pause.to_answer(zone)));
        changes.sort_by(|a, b| a.day.cmp(&b.day));
        changes
    }
}

impl<'a> Item<'a> {
    /// The target of a hold; `None` if that is a channel, or everything.
    pub fn held_by(hold: &'a Hold) -> Option<Item<'a>> {
        match hold.scope {
            HoldScope::All | HoldScope::Channel => None,
            HoldScope::Offer | HoldScope::Stop => Some(Item::Offer(&hold.subject)),
            HoldScope::Journey => Some(Item::Journey(&hold.subject)),
            HoldScope::Campaign | HoldScope::Run => Some(Item::Campaign(&hold.subject)),
        }
    }
}

/// An item, with the offers that it makes or the journeys that make it.
pub fn related_items<'a>(item: Item<'a>, playbook: &'a Playbook) -> Vec<Item<'a>> {
    let mut items = vec![item];
    match item {
        Item::Offer(id) => {
            items.extend(journeys_with(playbook, id).map(|journey| Item::Journey(&journey.id)));
        }
        Item::Journey(id) => {
            let offers = playbook.journeys.get(id).into_iter().flat_map(|journey| offers_of(journey));
            items.extend(offers.map(|id| Item::Offer(id)));
        }
        Item::Campaign(_) => {}
    }
    items
}

impl Publication {
    pub fn edits(&self, item: Item<'_>) -> bool {
        let (section, id) = match item {
            Item::Offer(id) => ("offers", id),
            Item::Journey(id) => ("journeys", id),
            Item::Campaign(id) => ("calendar", id),
        };
        self.sections.get(section).is_some_and(|ids| ids.is_empty() || ids.iter().any(|edited| edited == id))
    }

    /// Whether both have changed one item, as an undo does.
    pub fn edits_the_same_as(&self, other: &Publication) -> bool {
        self.sections.iter().any(|(section, ids)| {
            let overlaps = |others: &Vec<String>| {
                ids.is_empty() || others.is_empty() || ids.iter().any(|id| others.contains(id))
            };
            other.sections.get(section).is_some_and(overlaps)
        })
    }

    fn changes_ranking(&self) -> bool {
        RANKING_SECTIONS.iter().any(|section| self.sections.contains_key(*section))
    }

    /// Its summary, or else what it changed.
    pub fn description(&self) -> String {
        let section = |(name, ids): (&String, &Vec<String>)| match ids.len() {
            0 => name.clone(),
            1..=3 => format!("{name}: {}", ids.join(", ")),
            count => format!("{count} {name}"),
        };
        self.summary.clone().unwrap_or_else(|| Vec::from_iter(self.sections.iter().map(section)).join("; "))
    }

    fn to_answer(&self, zone: &TimeZone) -> ChangeAnswer {
        ChangeAnswer {
            kind: "publication".into(),
            id: self.id.clone(),
            day: Day::from_timestamp(self.at, zone).to_string(),
            until: None,
            by: self.by.clone(),
            description: self.description(),
        }
    }
}

impl Pause {
    pub fn overlaps(&self, [from, to]: [Timestamp; 2]) -> bool {
        self.hold.at < to && self.until.is_none_or(|until| until >= from)
    }

    /// Whether it stops messages of these items, which are sent on `channels`.
    pub fn stops(&self, items: &[Item<'_>], channels: &BTreeSet<&str>) -> bool {
        match Item::held_by(&self.hold) {
            Some(item) => items.contains(&item),
            None => self.hold.scope == HoldScope::All || channels.contains(&*self.hold.subject),
        }
    }

    fn to_answer(&self, zone: &TimeZone) -> ChangeAnswer {
        let day = |at| Day::from_timestamp(at, zone).to_string();
        ChangeAnswer {
            kind: "pause".into(),
            id: self.hold.id(),
            day: day(self.hold.at),
            until: self.until.map(day),
            by: Some(self.hold.by.to_string()),
            description: self.hold.reason.to_string(),
        }
    }
}
