//! The reports that count this customer: each offer, campaign, use case, journey and experiment that it was exposed to, with its
//! group and later outcomes. Each such membership is a *place*.
//!
//! A customer counts once, from its exposure. Tracking that here makes a report a sum over facts, without customer lookups. For
//! exposure, see `command::assignment`; for attribution, see [`crate::command::results`].

mod open_trials;
mod place;
mod programme;

pub use open_trials::{LATE_OUTCOME_MS, OpenTrials};
pub(crate) use place::CountedPlace;
pub use programme::period_id;

use crate::customer::experiments::Trials;
use crate::customer::fact::FactFields;
use crate::customer::section::{SectionBytes, SectionFormat, read_with_addition};
use playbook::base::day::TimeZone;
use playbook::base::msgpack;
use playbook::base::origin::RunRound;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// Maximum places per customer, about 70 bytes each. The least recently decided is evicted, those in uncompared groups first.
pub const PLACES_MAX: usize = 64;
/// Rounds of one run that are remembered, for late events.
const ROUNDS_MAX: usize = 3;
/// Credited events kept for deduplication regardless of age, eight bytes each.
const EVENTS_MAX: usize = 64;

/// The group that is compared with a control group.
pub const OPTIMISED: &str = "optimised";
/// The group of an offer that exploration ranked first.
pub const TEST: &str = "test";
/// The group of an offer that was accepted or clicked although another ranked first.
pub const LISTED: &str = "listed";
/// The group of an offer that led only because of earlier marketing, which a control group never gets.
pub const FOLLOW_UP: &str = "follow_up";
/// A campaign run's own control group.
pub const RUN_CONTROL: &str = "campaign_control";
/// The groups that have no counterpart in a control group.
pub const UNCOMPARED: [&str; 3] = [TEST, LISTED, FOLLOW_UP];

playbook::word_enum! {
    /// What a report is about.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum ReportKind {
        /// An entry of `use_cases`.
        #[serde(rename = "u")]
        UseCase = "use_case",
        #[serde(rename = "o")]
        Offer = "offer",
        /// An entry of the calendar that offers belong to.
        #[serde(rename = "c")]
        Campaign = "campaign",
        #[serde(rename = "j")]
        Journey = "journey",
        /// An experiment, or a control group.
        #[serde(rename = "e")]
        Experiment = "experiment",
    }
}

/// The group to which a customer was assigned in a report.
#[derive(Clone, Debug, PartialEq)]
pub struct AssignedGroup {
    pub kind: ReportKind,
    pub id: Name,
    pub group: Name,
    /// The assignment probability; 0 if unknown.
    pub chance: f64,
    /// The round of a recurring run; 0 for the first one, and for everything else.
    pub round: u32,
}

impl AssignedGroup {
    /// A group outside any campaign run.
    pub fn new(kind: ReportKind, id: &Name, group: Name, chance: f64) -> Self {
        AssignedGroup { kind, id: Name::clone(id), group, chance, round: 0 }
    }
}

/// A customer's report memberships.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Results {
    #[serde(rename = "p", default, skip_serializing_if = "Vec::is_empty")]
    places: Vec<CountedPlace>,
    /// Hashes of events that counted, oldest first.
    #[serde(rename = "e", default, skip_serializing_if = "Vec::is_empty")]
    events: Vec<u64>,
    /// For each universal holdout the whole time since the assignment, and the open calendar periods.
    #[serde(rename = "w", default, skip_serializing_if = "Vec::is_empty")]
    programme: Vec<CountedPlace>,
    /// Holdouts under which the customer has been treated or held out. Until then both of their groups have the same history.
    #[serde(rename = "h", default, skip_serializing_if = "Vec::is_empty")]
    diverged: Vec<Name>,
    /// What the customer owned before that.
    #[serde(rename = "b", default, skip_serializing_if = "Vec::is_empty")]
    baseline_products: Vec<Name>,
    #[serde(rename = "o", default, skip_serializing_if = "OpenTrials::is_empty")]
    pub(crate) open_trials: OpenTrials,
}

/// When and where a customer is exposed.
#[derive(Clone, Copy, Debug)]
pub struct ExposureContext<'a> {
    pub at: Timestamp,
    /// Empty if there is no channel.
    pub channel: &'a Name,
    /// The tenant's time zone, which defines days.
    pub zone: &'a TimeZone,
    /// Decisions no farther apart are one stretch.
    pub gap_ms: i64,
    /// The segments that the customer is in.
    pub segments: &'a [Name],
}

/// Something that happened after an exposure.
#[derive(Clone, Copy, Debug)]
pub struct ReportOutcome<'a> {
    /// `accepted`, `clicked`, or the kind and name of something else: `outcome:purchase`.
    pub what: &'a Name,
    /// Its size, in any unit.
    pub amount: Option<f64>,
    /// Whether the amount is an answer to a survey: a customer's answers are averaged, not added.
    pub is_score: bool,
    /// What it gains in the tenant's currency; a cost is negative.
    pub worth: f64,
}

impl<'a> ReportOutcome<'a> {
    /// An outcome without an amount or worth.
    pub fn of(what: &'a Name) -> Self {
        ReportOutcome { what, amount: None, is_score: false, worth: 0.0 }
    }
}

impl Results {
    /// Whether [`Results::come`] would count the customer.
    pub fn is_new(&self, dealt: &AssignedGroup) -> bool {
        let known = self.places.iter().find(|place| place.is(dealt.kind, &dealt.id, dealt.round));
        known.is_none_or(|known| known.gives_way_to(dealt))
    }

    /// Whether the customer counts in a group that is compared.
    pub fn is_compared(&self, kind: ReportKind, id: &str) -> bool {
        self.places.iter().any(|place| place.is(kind, id, 0) && place.is_compared())
    }

    /// Exposes the customer, and returns what that changes in the counts. Only the first time counts, unless the customer moves from a
    /// group that is never compared to one that is.
    pub fn come(&mut self, dealt: &AssignedGroup, coming: ExposureContext<'_>) -> Vec<FactFields> {
        let known = self.places.iter().position(|place| place.is(dealt.kind, &dealt.id, dealt.round));
        if let Some(known) = known.filter(|ix| !self.places[*ix].gives_way_to(dealt)) {
            self.places[known].come_again(coming);
            return Vec::new();
        }
        let mut place = CountedPlace::new(dealt, coming);
        let mut counts = Vec::new();
        if let Some(former) = known.map(|ix| self.places.remove(ix)) {
            counts = former.retraction();
            place.take_tallies(&former, &|what| !is_outcome(what));
        }
        if dealt.round > 0 {
            self.end_rounds_before(&mut place);
        }
        counts.extend(place.entries());
        self.forget_beyond(PLACES_MAX - 1);
        self.places.push(place);
        counts
    }

    /// A new round ends the outcome window of the one before, so that no outcome counts twice.
    fn end_rounds_before(&mut self, next: &mut CountedPlace) {
        let (kind, id) = (next.kind, Name::clone(&next.id));
        let is_of_run = |place: &CountedPlace| place.kind == kind && place.id == id;
        if let Some(last) =
            self.places.iter_mut().filter(|place| is_of_run(place)).max_by_key(|place| place.since)
        {
            next.follow(last);
        }
        let repeats = next.repeats as usize;
        self.places.retain(|place| !is_of_run(place) || place.repeats as usize + ROUNDS_MAX > repeats);
    }

    fn forget_beyond(&mut self, places_max: usize) {
        while self.places.len() > places_max {
            let rank = |place: &CountedPlace| (place.is_compared(), place.last_decided_at());
            let first = (0..self.places.len()).min_by_key(|ix| rank(&self.places[*ix]));
            first.map(|ix| self.places.remove(ix));
        }
    }

    /// The customer's place in this round of a run, or in the nearest round that it still remembers.
    pub(crate) fn place_in_run(&mut self, of: &RunRound) -> Option<&mut CountedPlace> {
        let rounds =
            self.places.iter_mut().filter(|place| place.kind == ReportKind::Campaign && place.id == of.run);
        rounds.min_by_key(|place| place.round.max(1).abs_diff(of.round))
    }

    /// The places outside the programme.
    pub(crate) fn places_mut(&mut self) -> impl Iterator<Item = &mut CountedPlace> {
        self.places.iter_mut()
    }

    /// The experiment and arm with the latest decision in the `within_ms` before `at`.
    pub fn experiment_at(
        &self,
        at: Timestamp,
        within_ms: i64,
        is_meant: impl Fn(&str) -> bool,
    ) -> Option<(&Name, &Name)> {
        let meant = self.places.iter().filter(|place| {
            place.kind == ReportKind::Experiment && place.is_followed_by(at, within_ms) && is_meant(&place.id)
        });
        let last = meant.max_by_key(|place| place.last_decided_at())?;
        Some((&last.id, &last.group))
    }

    /// Records an event. Returns whether it is new.
    pub fn record_event(&mut self, event: u64) -> bool {
        if self.events.contains(&event) {
            return false;
        }
        if self.events.len() >= EVENTS_MAX {
            self.events.remove(0);
        }
        self.events.push(event);
        true
    }

    /// The group in which the customer counts.
    pub fn group(&self, kind: ReportKind, id: &str) -> Option<&Name> {
        self.places.iter().find(|place| place.is(kind, id, 0)).map(|place| &place.group)
    }

    /// How often this has happened there.
    pub fn count(&self, kind: ReportKind, id: &str, what: &str) -> u32 {
        self.places.iter().find(|place| place.is(kind, id, 0)).map_or(0, |place| place.count(what))
    }

    /// Whether the customer has been treated or held out under this holdout.
    pub fn has_diverged(&self, holdout: &str) -> bool {
        self.diverged.iter().any(|id| **id == *holdout)
    }

    /// Notes that the customer is treated or held out under this holdout from now on.
    pub fn diverge<'a>(&mut self, holdout: &Name, products: impl Iterator<Item = &'a Name>) {
        if self.diverged.is_empty() {
            self.baseline_products = products.cloned().collect();
        }
        if !self.has_diverged(holdout) {
            self.diverged.push(Name::clone(holdout));
        }
    }

    /// What the customer owned before the first treatment.
    pub fn baseline_products(&self) -> &[Name] {
        &self.baseline_products
    }

    /// Takes in the places of another id of the same customer, and returns the corrections that make the two count once. Of two places
    /// the earlier exposure stays. It takes over the other's outcomes if its window for them, `within_ms`, is still open.
    pub fn absorb(
        &mut self,
        other: &Results,
        now: Timestamp,
        within_ms: &dyn Fn(&str) -> i64,
    ) -> Vec<FactFields> {
        let mut counts = self.absorb_programme(other);
        for place in &other.places {
            let Some(kept) = self.places.iter_mut().find(|own| own.is(place.kind, &place.id, place.round))
            else {
                self.places.push(place.clone());
                continue;
            };
            let rank = |place: &CountedPlace| (!place.is_compared(), place.since);
            let dropped = if rank(kept) <= rank(place) {
                place.clone()
            } else {
                std::mem::replace(kept, place.clone())
            };
            let age_ms = now.since_ms(kept.since);
            counts.extend(kept.replace(&dropped, &|what| !is_outcome(what) || age_ms <= within_ms(what)));
        }
        self.forget_beyond(PLACES_MAX);
        for event in &other.events {
            self.record_event(*event);
        }
        for holdout in &other.diverged {
            self.diverge(holdout, other.baseline_products.iter());
        }
        counts
    }

    /// After an unmerge, the survivor keeps the places and this customer starts without any.
    pub fn leave_places(&mut self) {
        self.places.clear();
        self.programme.clear();
    }

    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
            && self.events.is_empty()
            && self.programme.is_empty()
            && self.diverged.is_empty()
            && self.open_trials.is_empty()
    }
}

fn is_outcome(what: &str) -> bool {
    what.starts_with("outcome:")
}

/// The section that holds experiment outcomes and report memberships.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TrialsWithResults {
    trials: Trials,
    pub results: Results,
}

impl Deref for TrialsWithResults {
    type Target = Trials;

    fn deref(&self) -> &Trials {
        &self.trials
    }
}

impl DerefMut for TrialsWithResults {
    fn deref_mut(&mut self) -> &mut Trials {
        &mut self.trials
    }
}

impl SectionFormat for TrialsWithResults {
    fn write_form(&self, out: &mut Vec<u8>) {
        self.trials.write_form(out);
        if !self.results.is_empty() {
            // Named fields, so that later releases can add some.
            msgpack::write_named(out, &self.results);
        }
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        let (trials, results) = read_with_addition(section, ["trials", "results"])?;
        Ok(TrialsWithResults { trials, results })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::timestamp::DAY_MS;
    use std::sync::Arc;

    fn day(day: i64) -> Timestamp {
        Timestamp::from_ms(1_766_404_800_000 + day * DAY_MS)
    }

    fn come(results: &mut Results, id: &str, at: Timestamp) -> bool {
        let dealt = AssignedGroup::new(ReportKind::Offer, &id.into(), OPTIMISED.into(), 0.9);
        let (channel, zone) = ("app".into(), TimeZone::UTC);
        let coming =
            ExposureContext { at, channel: &channel, zone: &zone, gap_ms: 30 * DAY_MS, segments: &[] };
        !results.come(&dealt, coming).is_empty()
    }

    #[test]
    fn later_decisions_do_not_extend_the_outcome_window() {
        let mut results = Results::default();
        assert!(come(&mut results, "xl", day(0)));
        assert!((1..60).all(|at| !come(&mut results, "xl", day(at))));
        let is_observed = |at| results.places[0].observes(day(at), 30 * DAY_MS);
        assert_eq!([-1, 0, 30, 31, 59].map(is_observed), [false, true, true, false, false]);
        assert!(
            results.places[0].is_followed_by(day(80), 30 * DAY_MS),
            "figures over time go by the last one"
        );
    }

    #[test]
    fn what_is_remembered_is_bounded_and_an_event_counts_once() {
        let mut results = Results::default();
        for place in 0..100 {
            assert!(come(&mut results, &format!("offer {place}"), day(place)));
        }
        assert_eq!(results.places.len(), PLACES_MAX);
        assert_eq!(results.group(ReportKind::Offer, "offer 99").map(|group| &**group), Some("optimised"));
        assert_eq!(results.group(ReportKind::Offer, "offer 35"), None);
        assert!(results.record_event(7) && !results.record_event(7));
    }

    #[test]
    fn nodes_of_two_releases_read_each_others_trials() {
        let read = |bytes: &[u8]| {
            let snapshot: Arc<[u8]> = bytes.into();
            TrialsWithResults::read_form(&SectionBytes::new(&snapshot, 0..bytes.len()))
        };
        let (mut earlier, mut written) = (Vec::new(), Vec::new());
        Trials::default().write_form(&mut earlier);
        let mut both = TrialsWithResults::default();
        both.write_form(&mut written);
        assert_eq!(written, earlier, "a customer without results has the bytes that it had");
        come(&mut both.results, "xl", day(0));
        let what = "outcome:purchase".into();
        both.results.places[0].credit(ReportOutcome { amount: Some(5.0), ..ReportOutcome::of(&what) });
        written.clear();
        both.write_form(&mut written);
        assert_eq!(read(&written), Ok(both));
        assert_eq!(rmp_serde::from_slice::<Trials>(&written).ok(), Some(Trials::default()));
        assert!(written.len() < 160, "{}", written.len());
    }
}
