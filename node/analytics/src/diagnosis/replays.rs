//! Replays an offer's earlier first places under later playbooks and models, and finds by bisection the changes that took them.

use super::samples::Sample;
use super::{Diagnosis, FirstPlaces, Loss};
use crate::results::backtest_run::{ModelIds, load_model, model_ids_of};
use crate::results::changes::Publication;
use engine::decision::Revision;
use engine::effects::logged_decision::LoggedDecision;
use engine::forecast::backtest::with_model;
use engine::forecast::placing::Placing;
use learning::active::PlaybookState;
use node_api::diagnosis::CauseKind;
use node_playbooks::Playbooks;
use node_playbooks::versions::catalogue_versions::authored_id;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Each may compile a playbook and read a model.
const REPLAYS_MAX: usize = 16;
/// A change that takes a smaller share of the first places is not named.
const SHARE_MIN: f64 = 0.05;

/// A playbook with models, from the time at which they were first seen together. Each differs from the one before in one respect.
#[derive(Clone)]
struct Version {
    at: Timestamp,
    playbook: String,
    models: ModelIds,
    change: Change,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Models,
    Catalogue,
    /// By its position among the publications of both periods.
    Publication(usize),
}

/// The placing in each sampled decision, by the position of the version.
type Replays = BTreeMap<usize, Vec<Placing>>;

/// What the steps of one change have cost together.
#[derive(Default)]
struct Effect {
    /// Decisions, weighted by the share of the later period in which the change was in effect.
    weighted: f64,
    /// What the lost decisions got.
    placings: Vec<Placing>,
    /// The largest step's decisions, and its time.
    largest: Option<(usize, Timestamp)>,
}

impl Diagnosis<'_> {
    /// Adds the causes, and deducts them from `places`. Returns for each sampled decision whether the offer would still come first.
    pub(super) async fn replay(
        &mut self,
        sample: &Sample,
        places: &mut FirstPlaces,
    ) -> Result<Vec<bool>, Problem> {
        let publications = Vec::from_iter(self.publications().cloned());
        let later = self.witnesses(self.after).await?;
        let versions = versions(sample.witnesses.iter().chain(&later), &publications);
        let replays = self.bisect(&versions, sample).await?;

        let total = sample.led.len();
        for (change, effect) in self.effects(&versions, &replays) {
            let share = self.share(effect.placings.len(), total);
            let Some((_, at)) = effect.largest.filter(|_| share.rate() >= SHARE_MIN) else { continue };
            let duration = effect.weighted / effect.placings.len() as f64;
            let loss = Loss::with_interval(share.rate(), share.interval())
                .times(duration * places.expected)
                .at_most(places.lost);
            places.lost -= loss.count;

            let publication =
                if let Change::Publication(index) = change { publications.get(index) } else { None };
            let (kind, subject) = match publication {
                Some(publication) => (CauseKind::Publication, format!("The {}", self.describe(publication))),
                None if change == Change::Models => {
                    (CauseKind::Training, format!("The training of models until {}", self.day(at)))
                }
                None => (
                    CauseKind::Publication,
                    format!("A change of the product catalogue until {}", self.day(at)),
                ),
            };
            let placing = most_frequent(&effect.placings);
            let text = format!(
                "{subject} took {:.0} % of its first places: {}.",
                100.0 * share.rate(),
                self.describe_placing(&placing)
            );

            let cause = self.add_placing(kind, text, &placing, loss, places.rate);
            cause.subject = publication.map(|publication| publication.id.clone());
            cause.by = publication.and_then(|publication| publication.by.clone());
        }

        let last = replays.values().next_back();
        Ok((0..total).map(|index| last.is_none_or(|placings| placings[index] == Placing::First)).collect())
    }

    async fn bisect(&mut self, versions: &[Version], sample: &Sample) -> Result<Replays, Problem> {
        let Some(last) = versions.len().checked_sub(1) else { return Ok(Replays::new()) };
        // Versions in between, since a change that was rolled back does not show in the last one.
        let first_later =
            versions.iter().position(|version| version.at >= self.span(self.after)[0]).unwrap_or(last);
        let mut pending = vec![0, first_later, first_later.midpoint(last), last];
        pending.dedup();

        let (mut replays, mut failed) = (Replays::new(), Vec::new());
        let lost_min = (SHARE_MIN * sample.led.len() as f64).ceil() as usize;
        for _ in 0..REPLAYS_MAX {
            let Some(index) = pending.pop().or_else(|| next_split(&replays, &failed, lost_min)) else {
                break;
            };
            match self.replay_under(&versions[index], sample).await? {
                Some(placings) => drop(replays.insert(index, placings)),
                None => failed.push(index),
            }
        }

        if !failed.is_empty() {
            self.note("Some playbooks or models of these days are no longer stored, so their changes could not be told apart.");
        } else if next_split(&replays, &failed, lost_min).is_some() {
            self.note("There were too many changes to try each. A shorter period tells them apart.");
        }
        Ok(replays)
    }

    /// `None` if the version is no longer stored.
    async fn replay_under(
        &self,
        version: &Version,
        sample: &Sample,
    ) -> Result<Option<Vec<Placing>>, Problem> {
        let playbooks = self.core.state::<Playbooks>();
        let playbook = match version.playbook.strip_suffix(WITH_CATALOGUE) {
            Some(id) => playbooks.with_catalogue(id).await,
            None => playbooks.by_id(&version.playbook).await,
        };
        let active = self.core.node.require_playbook()?;
        let (counts, table) = load_model(&*self.core.store, &version.models, active.history()).await?;
        let has_models =
            counts.is_some() == version.models.0.is_some() && table.is_some() == version.models.1.is_some();
        let Some(playbook) = playbook.ok().filter(|_| has_models) else { return Ok(None) };

        let (led, offer) = (Arc::clone(&sample.led), self.offer.id.clone());
        let replay = move || {
            let state = with_model(
                &PlaybookState::new(playbook, active.learning_since),
                counts.as_ref(),
                table.as_ref(),
            );
            let revision = Revision::for_version(ClusterVersion::active());
            let placings = led
                .iter()
                .map(|sampled| sampled.logged.placing_under(&sampled.customer, &offer, &state, revision));
            // One that can't be read is then lost by no change.
            Vec::from_iter(placings.map(|placing| placing.unwrap_or(Placing::First)))
        };
        Ok(Some(self.core.blocking_pool.run(replay).await?))
    }

    fn effects(&self, versions: &[Version], replays: &Replays) -> BTreeMap<Change, Effect> {
        let [start, end] = self.span(self.after);
        let mut effects = BTreeMap::<Change, Effect>::new();

        for ((from, before), (to, after)) in replays.iter().zip(replays.iter().skip(1)) {
            let count = lost(after).saturating_sub(lost(before));
            // Of several steps that were not told apart, a publication is the likeliest.
            let Some(version) = versions[from + 1..=*to].iter().max_by_key(|version| version.change) else {
                continue;
            };
            let recovery =
                replays.range(to + 1..).find(|(_, placings)| lost(placings) <= lost(before) + count / 2);
            let until = recovery.map_or(end, |(index, _)| versions[*index].at);
            let duration = until.since_ms(version.at.max(start)).max(0) as f64 / end.since_ms(start) as f64;
            if count == 0 || duration == 0.0 {
                continue;
            }

            let effect = effects.entry(version.change).or_default();
            let taken = before
                .iter()
                .zip(after)
                .filter(|(before, after)| **before == Placing::First && **after != Placing::First);
            effect.placings.extend(taken.map(|(_, after)| after.clone()).take(count));
            effect.weighted += count as f64 * duration;
            effect.largest = effect.largest.max(Some((count, version.at)));
        }
        effects
    }
}

/// Marks a published playbook whose version of the catalogue is unknown. Today's stands in for it.
const WITH_CATALOGUE: &str = ".";

fn versions<'a>(
    witnesses: impl Iterator<Item = &'a LoggedDecision>,
    publications: &[Publication],
) -> Vec<Version> {
    let mut versions: Vec<Version> = Vec::new();
    let mut publications = publications.iter().enumerate().peekable();

    for witness in witnesses {
        let (at, playbook, models) =
            (witness.decision.at, &*witness.decision.playbook, model_ids_of(witness));
        let published = Vec::from_iter(std::iter::from_fn(|| {
            publications.next_if(|(_, publication)| publication.at <= at)
        }));
        let Some(mut last) = versions.last().cloned() else {
            versions.push(Version { at, playbook: playbook.to_owned(), models, change: Change::Models });
            continue;
        };

        for (index, publication) in published {
            let id = match authored_id(playbook) {
                authored if authored == publication.id => playbook.to_owned(),
                authored if authored == playbook => publication.id.clone(),
                _ => format!("{}{WITH_CATALOGUE}", publication.id),
            };
            last = Version { at: publication.at, playbook: id, change: Change::Publication(index), ..last };
            versions.push(last.clone());
        }
        if last.playbook != playbook && authored_id(playbook) != playbook {
            last = Version { at, playbook: playbook.to_owned(), change: Change::Catalogue, ..last };
            versions.push(last.clone());
        }
        if last.models != models {
            versions.push(Version { at, models, change: Change::Models, ..last });
        }
    }
    versions
}

fn lost(placings: &[Placing]) -> usize {
    placings.iter().filter(|placing| **placing != Placing::First).count()
}

/// The middle of the untried versions between which the most first places are lost or regained.
fn next_split(replays: &Replays, failed: &[usize], lost_min: usize) -> Option<usize> {
    let splits = replays.iter().zip(replays.iter().skip(1)).filter_map(|((from, before), (to, after))| {
        let untried = Vec::from_iter((from + 1..*to).filter(|index| !failed.contains(index)));
        Some((lost(after).abs_diff(lost(before)), *untried.get(untried.len() / 2)?))
    });
    splits.max().filter(|(count, _)| *count >= lost_min).map(|(_, index)| index)
}

pub(super) fn most_frequent(placings: &[Placing]) -> Placing {
    let mut counts = BTreeMap::<&Placing, usize>::new();
    placings.iter().for_each(|placing| *counts.entry(placing).or_default() += 1);
    counts
        .into_iter()
        .max_by_key(|(_, count)| *count)
        .map_or(Placing::Removed, |(placing, _)| placing.clone())
}
