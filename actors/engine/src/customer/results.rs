//! For what this customer counts in reports: each offer, campaign, use case, journey and experiment that it came to, the group in which
//! it did, and what has come of it since.
//!
//! A customer counts once, in the group and on the day of the first decision, whatever comes later. It remembers that itself, so that
//! a report is a sum of what turns told, and nobody has to be looked up. Stands behind what nodes of earlier releases read of trials.
//! Leaves out what counts ([`crate::command::results`]) and the sums.

use crate::customer::fact::FactFields;
use crate::customer::section::{SectionBytes, SectionFormat, read_with_addition};
use crate::customer::trials::Trials;
use playbook::base::day::{Day, TimeZone};
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// Places remembered for one customer, some 60 bytes each. Beyond them the one goes that was decided for longest ago.
pub const PLACES_MAX: usize = 64;
/// Events that counted, remembered so that none counts twice, however late it is sent again: eight bytes each.
const EVENTS_MAX: usize = 64;

/// What a report is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ReportKind {
    /// An entry of `use_cases`.
    #[serde(rename = "u")]
    UseCase,
    /// An offer.
    #[serde(rename = "o")]
    Offer,
    /// An entry of the calendar that offers belong to.
    #[serde(rename = "c")]
    Campaign,
    /// A journey.
    #[serde(rename = "j")]
    Journey,
    /// An experiment, or a control group.
    #[serde(rename = "e")]
    Experiment,
}

impl ReportKind {
    /// All kinds.
    pub const ALL: [ReportKind; 5] = [
        ReportKind::UseCase,
        ReportKind::Offer,
        ReportKind::Campaign,
        ReportKind::Journey,
        ReportKind::Experiment,
    ];

    /// The word of the API.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            ReportKind::UseCase => "use_case",
            ReportKind::Offer => "offer",
            ReportKind::Campaign => "campaign",
            ReportKind::Journey => "journey",
            ReportKind::Experiment => "experiment",
        }
    }
}

/// A group that a customer was dealt to, in something that is reported.
#[derive(Clone, Debug, PartialEq)]
pub struct AssignedGroup {
    /// What it is.
    pub kind: ReportKind,
    /// Its id.
    pub id: Name,
    /// The group.
    pub group: Name,
    /// The chance to be dealt to this group; 0: it is not known.
    pub chance: f64,
    /// The offer that a run of a campaign led to: what comes of that alone is the run's.
    pub offer: Option<Name>,
}

/// Everything for which a customer counts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Results {
    #[serde(rename = "p", default, skip_serializing_if = "Vec::is_empty")]
    places: Vec<CountedPlace>,
    /// Hashes of events that counted, oldest first.
    #[serde(rename = "e", default, skip_serializing_if = "Vec::is_empty")]
    events: Vec<u64>,
}

/// One thing for which a customer counts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct CountedPlace {
    #[serde(rename = "k")]
    kind: ReportKind,
    #[serde(rename = "i")]
    id: Name,
    #[serde(rename = "g")]
    group: Name,
    #[serde(rename = "c")]
    channel: Name,
    #[serde(rename = "o", default, skip_serializing_if = "Option::is_none")]
    offer: Option<Name>,
    /// The tenant's date of the first decision: 20260131.
    #[serde(rename = "d")]
    day: i32,
    /// The first decision.
    #[serde(rename = "s")]
    since: Timestamp,
    /// Where the last stretch of decisions began, and its last one: milliseconds after the first.
    #[serde(rename = "f", default, skip_serializing_if = "is_zero")]
    stretch_ms: i64,
    #[serde(rename = "l", default, skip_serializing_if = "is_zero")]
    last_ms: i64,
    #[serde(rename = "t", default, skip_serializing_if = "Vec::is_empty")]
    tallies: Vec<ResultTally>,
}

/// What has come of it, of one kind.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ResultTally {
    #[serde(rename = "k")]
    what: Name,
    #[serde(rename = "n")]
    count: u32,
    #[serde(rename = "a", default, skip_serializing_if = "is_nothing")]
    sum: f64,
}

fn is_zero(ms: &i64) -> bool {
    *ms == 0
}

fn is_nothing(sum: &f64) -> bool {
    *sum == 0.0
}

/// When and where a customer came to something.
#[derive(Clone, Copy, Debug)]
pub struct Coming<'a> {
    /// When.
    pub at: Timestamp,
    /// By which channel; empty: by none.
    pub channel: &'a Name,
    /// The tenant's, in which days are counted.
    pub zone: &'a TimeZone,
    /// Decisions no farther apart are one stretch.
    pub gap_ms: i64,
}

/// Something that came of a decision.
#[derive(Clone, Copy, Debug)]
pub struct Happening<'a> {
    /// `accepted`, `clicked`, or the kind and name of something else: `outcome:purchase`.
    pub what: &'a Name,
    /// What it is worth.
    pub amount: Option<f64>,
}

impl Results {
    /// The customer comes to something. What that adds to the counts; nothing, unless it is the first time.
    pub fn come(&mut self, dealt: &AssignedGroup, coming: Coming<'_>) -> Option<FactFields> {
        if let Some(known) = self.place_mut(dealt.kind, &dealt.id) {
            known.come_again(coming);
            return None;
        }
        if self.places.len() >= PLACES_MAX {
            let last = |place: &CountedPlace| place.since.plus_ms(place.last_ms);
            let oldest = (0..self.places.len()).min_by_key(|ix| last(&self.places[*ix]));
            oldest.map(|ix| self.places.remove(ix));
        }
        let place = CountedPlace {
            kind: dealt.kind,
            id: Name::clone(&dealt.id),
            group: Name::clone(&dealt.group),
            channel: Name::clone(coming.channel),
            offer: dealt.offer.clone(),
            day: Day::of(coming.at, coming.zone).number(),
            since: coming.at,
            stretch_ms: 0,
            last_ms: 0,
            tallies: Vec::new(),
        };
        let chance = Some(dealt.chance).filter(|chance| *chance > 0.0);
        let told = place.told("customers").with("first", true).with_some("chance", chance);
        self.places.push(place);
        Some(told)
    }

    /// Something came of it. What that adds to the counts; nothing for somebody who never came there.
    pub fn credit(&mut self, kind: ReportKind, id: &str, happening: Happening<'_>) -> Option<FactFields> {
        self.place_mut(kind, id).map(|place| place.credit(happening))
    }

    /// Something came of everything that was decided within so long a time before.
    pub fn credit_all(&mut self, at: Timestamp, within_ms: i64, happening: Happening<'_>) -> Vec<FactFields> {
        let meant = self.places.iter_mut().filter(|place| place.is_followed_by(at, within_ms));
        meant.map(|place| place.credit(happening)).collect()
    }

    /// The experiments that still counted at this moment.
    #[must_use]
    pub fn experiments_at(&self, at: Timestamp, within_ms: i64) -> Vec<Name> {
        let of_experiment = |place: &&CountedPlace| {
            place.kind == ReportKind::Experiment && place.is_followed_by(at, within_ms)
        };
        self.places.iter().filter(of_experiment).map(|place| Name::clone(&place.id)).collect()
    }

    /// The experiment that still counted at this moment, and the customer's arm; of several the one that was decided in last.
    #[must_use]
    pub fn experiment_at(
        &self,
        at: Timestamp,
        within_ms: i64,
        is_meant: impl Fn(&str) -> bool,
    ) -> Option<(&Name, &Name)> {
        let meant = self.places.iter().filter(|place| {
            place.kind == ReportKind::Experiment && place.is_followed_by(at, within_ms) && is_meant(&place.id)
        });
        let last = meant.max_by_key(|place| place.since.plus_ms(place.last_ms))?;
        Some((&last.id, &last.group))
    }

    /// Runs of campaigns that led to this offer.
    #[must_use]
    pub fn runs_of(&self, offer: &str) -> Vec<Name> {
        let of_run = |place: &&CountedPlace| {
            place.kind == ReportKind::Campaign && place.offer.as_deref() == Some(offer)
        };
        self.places.iter().filter(of_run).map(|place| Name::clone(&place.id)).collect()
    }

    /// Notes an event; whether it is the first time.
    pub fn hear(&mut self, event: u64) -> bool {
        if self.events.contains(&event) {
            return false;
        }
        if self.events.len() >= EVENTS_MAX {
            self.events.remove(0);
        }
        self.events.push(event);
        true
    }

    /// The group in which the customer counts, and how often something came of it.
    #[must_use]
    pub fn group(&self, kind: ReportKind, id: &str) -> Option<&Name> {
        self.places.iter().find(|place| place.kind == kind && *place.id == *id).map(|place| &place.group)
    }

    /// How often this came of it.
    #[must_use]
    pub fn count(&self, kind: ReportKind, id: &str, what: &str) -> u32 {
        let place = self.places.iter().find(|place| place.kind == kind && *place.id == *id);
        let tally = place.and_then(|place| place.tallies.iter().find(|tally| *tally.what == *what));
        tally.map_or(0, |tally| tally.count)
    }

    /// Takes in what another counted for, who is the same customer. Both stay counted; what comes goes to the earlier one.
    pub fn absorb(&mut self, other: &Results) {
        for place in &other.places {
            match self.place_mut(place.kind, &place.id) {
                Some(known) if known.since <= place.since => {}
                Some(known) => *known = place.clone(),
                None => self.places.push(place.clone()),
            }
        }
        self.places.shared_sort_by_key(|place| place.since.plus_ms(place.last_ms));
        let surplus = self.places.len().saturating_sub(PLACES_MAX);
        self.places.drain(..surplus);
        for event in &other.events {
            self.hear(*event);
        }
    }

    /// Whether the customer counts for nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.places.is_empty() && self.events.is_empty()
    }

    fn place_mut(&mut self, kind: ReportKind, id: &str) -> Option<&mut CountedPlace> {
        self.places.iter_mut().find(|place| place.kind == kind && *place.id == *id)
    }
}

impl CountedPlace {
    fn come_again(&mut self, coming: Coming<'_>) {
        let ms = coming.at.since_ms(self.since);
        if ms - self.last_ms > coming.gap_ms {
            self.stretch_ms = ms;
        }
        self.last_ms = self.last_ms.max(ms);
    }

    /// Whether a decision was taken within so long a time before. Exact but for an event that comes later than a whole pause.
    fn is_followed_by(&self, at: Timestamp, within_ms: i64) -> bool {
        let ms = at.since_ms(self.since);
        let of_last = self.stretch_ms <= ms && ms <= self.last_ms.saturating_add(within_ms);
        ms >= 0 && (of_last || ms <= within_ms)
    }

    fn credit(&mut self, happening: Happening<'_>) -> FactFields {
        let place = self.tallies.iter().position(|tally| tally.what == *happening.what);
        let place = place.unwrap_or_else(|| {
            self.tallies.push(ResultTally { what: Name::clone(happening.what), count: 0, sum: 0.0 });
            self.tallies.len() - 1
        });
        let tally = &mut self.tallies[place];
        let is_first = tally.count == 0;
        tally.count = tally.count.saturating_add(1);
        tally.sum += happening.amount.unwrap_or(0.0);
        let total = happening.amount.map(|_| tally.sum);
        let told = self.told(happening.what).with("first", is_first);
        told.with_some("amount", happening.amount).with_some("total", total)
    }

    /// The count that something adds to.
    fn told(&self, what: &str) -> FactFields {
        let day = format!("{:04}-{:02}-{:02}", self.day / 10_000, self.day / 100 % 100, self.day % 100);
        FactFields::new()
            .with("kind", self.kind.word())
            .with("id", &self.id)
            .with("group", &self.group)
            .with_some("channel", Some(&self.channel))
            .with("day", &day)
            .with("what", what)
    }
}

/// What came of experiments, and for what the customer counts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TrialsWithResults {
    trials: Trials,
    /// For what it counts.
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
            // By name, so that nodes of the next release may add to it.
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
        let dealt = AssignedGroup {
            kind: ReportKind::Offer,
            id: id.into(),
            group: "optimised".into(),
            chance: 0.9,
            offer: None,
        };
        let (channel, zone) = ("app".into(), TimeZone::UTC);
        results.come(&dealt, Coming { at, channel: &channel, zone: &zone, gap_ms: 30 * DAY_MS }).is_some()
    }

    fn follows(results: &mut Results, at: Timestamp) -> bool {
        let what = "outcome:purchase".into();
        let happening = Happening { what: &what, amount: Some(5.0) };
        !results.credit_all(at, 30 * DAY_MS, happening).is_empty()
    }

    #[test]
    fn a_customer_counts_once_and_outcomes_in_their_time() {
        let mut results = Results::default();
        assert!(come(&mut results, "xl", day(0)));
        assert!(!come(&mut results, "xl", day(50)));
        let mut check = |at: i64, expected: bool| {
            assert_eq!(follows(&mut results, day(at)), expected, "day {at}");
        };
        check(-1, false);
        check(30, true);
        check(40, false);
        check(50, true);
        check(80, true);
        check(81, false);
        assert_eq!(results.count(ReportKind::Offer, "xl", "outcome:purchase"), 3);
    }

    #[test]
    fn a_stretch_of_decisions_has_no_holes() {
        let mut results = Results::default();
        for at in 0..60 {
            come(&mut results, "xl", day(at));
        }
        assert!(follows(&mut results, day(45)), "an event that came late");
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
        assert!(results.hear(7) && !results.hear(7));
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
        follows(&mut both.results, day(1));
        written.clear();
        both.write_form(&mut written);
        assert_eq!(read(&written), Ok(both));
        assert_eq!(rmp_serde::from_slice::<Trials>(&written).ok(), Some(Trials::default()));
        assert!(written.len() < 160, "{}", written.len());
    }
}
