//! The causes that the daily counts show.

use super::{Days, Diagnosis, FirstPlaces, Loss, has_fallen, is_lower};
use crate::results::changes::related_items;
use crate::results::counts::{Activity, ActivityCounts, ENTERED};
use crate::results::funnel::to_funnel;
use crate::results::item::{Item, journeys_with};
use crate::results::offer_day::{BySource, OfferDay, Source, read_day, sum};
use crate::results::rows::Additive;
use engine::inputs::Turn;
use engine::state::Customer;
use learning::active::PlaybookState;
use node_api::code_labels::not_sent;
use node_api::diagnosis::{CauseKind, OfferFigures};
use node_delivery::gateway::holds::run_key;
use node_playbooks::Playbooks;
use node_web::error::Problem;
use node_web::sample::{SAMPLE_TIME, fold_for};
use playbook::base::day::Day;
use playbook::base::version::ClusterVersion;
use playbook::statistics::shares::Share;
use playbook::{Name, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// Of the customers who fit a journey, so many must have had their turn.
const USED_UP_SHARE_MIN: f64 = 0.8;
const AUDIENCE_SAMPLE: u64 = 200;
/// The latest publications of an offer that are checked for a change of its price.
const PRICE_CHECKS_MAX: usize = 3;

/// What one period has counted about the offer.
#[derive(Default)]
struct Totals {
    sources: BySource,
    /// All requests, by channel.
    requests: BTreeMap<String, u64>,
    /// By journey.
    entries: BTreeMap<Name, u64>,
    /// The messages of its journeys that were not sent, by code.
    unsent: BTreeMap<String, i64>,
}

#[derive(Clone, Copy)]
struct Flow {
    impressions: f64,
    sales: f64,
}

impl Totals {
    fn add(&mut self, other: &Totals) {
        self.sources.add_all(&other.sources);
        self.requests.add_all(&other.requests);
        self.entries.add_all(&other.entries);
        self.unsent.add_all(&other.unsent);
    }

    fn flow(&self, is_included: impl Fn(Source<'_>) -> bool) -> Flow {
        let sources = self.sources.iter().filter(|(key, _)| is_included(Source::parse(key)));
        Flow::new(&sum(sources.map(|(_, counts)| counts)))
    }

    fn figures(&self, days: Days) -> OfferFigures {
        let Flow { impressions, sales } = self.flow(|_| true);
        OfferFigures {
            from: days.from.to_string(),
            to: days.to.to_string(),
            impressions: impressions as u64,
            sales: sales as u64,
        }
    }
}

impl Flow {
    fn new(counts: &ActivityCounts) -> Flow {
        Flow { impressions: to_funnel(counts).impressions as f64, sales: counts.accepted as f64 }
    }

    fn rate(self) -> f64 {
        self.sales / self.impressions.max(1.0)
    }
}

impl Diagnosis<'_> {
    /// Returns the first places that were lost beyond these causes, if any.
    pub(super) async fn examine_counts(&mut self) -> Result<Option<FirstPlaces>, Problem> {
        let totals = self.read_totals().await?;
        self.report.before = totals[0].figures(self.after.previous());
        self.report.after = totals[1].figures(self.after);
        if !has_fallen(&self.report.before, &self.report.after) {
            return Ok(None);
        }

        self.examine_runs(&totals).await?;
        self.examine_acceptance(&totals).await?;
        self.examine_journeys(&totals).await?;
        Ok(self.examine_requests(&totals))
    }

    async fn read_totals(&mut self) -> Result<[Totals; 2], Problem> {
        let mut days = Vec::new();
        for offset in 0..self.after.count() {
            let earlier = self.read_day(self.after.previous().from.plus(offset)).await?;
            days.push(earlier.zip(self.read_day(self.after.from.plus(offset)).await?));
        }
        let all_days = days.iter().flatten().flat_map(|(earlier, later)| [earlier, later]);
        let delay = sum(all_days.flat_map(|day| day.sources.values())).sales_delay_days();
        days.truncate(self.leave_out_incomplete_days(delay));

        let mut totals = [Totals::default(), Totals::default()];
        for (earlier, later) in days.iter().flatten() {
            totals[0].add(earlier);
            totals[1].add(later);
        }

        let unknown = days.iter().filter(|day| day.is_none()).count();
        if unknown > 0 {
            self.note(format!(
                "{unknown} days of each period are left out. On them, the offer was not among the largest, or this release was not yet finalised."
            ));
        }
        Ok(totals)
    }

    /// Ends both periods with the last day whose sales have usually arrived. Returns the number of days that are left.
    fn leave_out_incomplete_days(&mut self, delay: i32) -> usize {
        let last = self.day((self.core.clock)()).plus(-1 - delay);
        if last < self.after.to {
            self.note(format!(
                "Its sales arrive up to {delay} days late, so the days after {last} are left out."
            ));
            self.has_complete_days = last >= self.after.from;
        }
        if !self.has_complete_days {
            return 0;
        }
        self.after.to = self.after.to.min(last);
        self.after.count() as usize
    }

    /// `None` if the offer's counts on that day are unknown.
    async fn read_day(&self, day: Day) -> Result<Option<Totals>, Problem> {
        let stored = read_day(&*self.core.store, day).await?;
        let (activity, offers) = stored.unwrap_or_else(|| (Activity::default(), Some(OfferDay::default())));
        let Some(offers) = offers.filter(|offers| offers.knows(&self.offer.id)) else { return Ok(None) };

        let mut totals = Totals::default();
        for (source, counts) in offers.of_offer(&self.offer.id) {
            totals.sources.entry(source.key()).or_default().merge(counts);
        }
        for (_, source, counts) in offers.all().filter(|(_, source, _)| source.is_request()) {
            *totals.requests.entry(source.channel.to_owned()).or_default() += counts.decisions;
        }

        for journey in journeys_with(self.playbook, &self.offer.id) {
            let entered = activity.entries.get(&*journey.id).and_then(|counts| counts.get(ENTERED));
            *totals.entries.entry(Name::clone(&journey.id)).or_default() += entered.unwrap_or(&0);

            let is_step = |origin: &str| Source { origin, ..Source::OTHER }.journey() == Some(&journey.id);
            let unsent = activity.unsent.iter().filter(|(origin, _)| is_step(origin));
            for (code, count) in unsent.flat_map(|(_, codes)| codes) {
                *totals.unsent.entry(code.clone()).or_default() += count;
            }
        }
        Ok(Some(totals))
    }

    /// One run often replaces another, so all are one cause, named after the largest loss.
    async fn examine_runs(&mut self, totals: &[Totals; 2]) -> Result<(), Problem> {
        let sources = totals.iter().flat_map(|totals| totals.sources.keys());
        let runs =
            BTreeSet::from_iter(sources.map(|key| Source::parse(key).run).filter(|run| !run.is_empty()));

        let mut lost = Flow { impressions: 0.0, sales: 0.0 };
        let mut largest = (0.0, "", [0.0; 2]);
        for run in runs {
            let rounding = self.mask.rounding_for_stored_run(&*self.core.store, &run_key(run)).await?;
            let [before, after] = totals.each_ref().map(|totals| totals.flow(|source| source.run == run));
            let round = |count: f64| rounding.apply(count as u64) as f64;
            let impressions = [before.impressions, after.impressions].map(round);

            lost.impressions += impressions[0] - impressions[1];
            lost.sales += round(before.sales) - round(after.sales);
            if impressions[0] - impressions[1] > largest.0 {
                largest = (impressions[0] - impressions[1], run, impressions);
            }
        }

        let (_, run, [before, after]) = largest;
        if lost.impressions > 0.0 {
            let text = format!(
                "The campaign {run} made the offer {before} times in the earlier period, and {after} times since."
            );
            self.add(CauseKind::FinishedRun, text, Loss::exact(lost.impressions), lost.rate()).subject =
                Some(run.to_owned());
        }
        Ok(())
    }

    /// Each source is compared with itself, so that a shift between channels is no change of acceptance.
    async fn examine_acceptance(&mut self, totals: &[Totals; 2]) -> Result<(), Problem> {
        let (mut lost, mut variance) = (0.0, 0.0);
        for (key, counts) in totals[0].sources.iter().filter(|(key, _)| Source::parse(key).is_regular()) {
            let before = Flow::new(counts);
            let after = Flow::new(&totals[1].sources.get(key).copied().unwrap_or_default());
            let ratio = after.impressions / before.impressions.max(1.0);
            let expected = before.sales * ratio;
            lost += expected - after.sales;
            variance += expected * (1.0 + ratio) * (1.0 - before.rate().min(0.9));
        }
        let sales = Loss::with_variance(lost, variance);
        if sales.low <= 0.0 {
            return Ok(());
        }

        let [before, after] =
            totals.each_ref().map(|totals| 100.0 * totals.flow(|source| source.is_regular()).rate());
        let mut text = format!("Its acceptance fell from {before:.1} % to {after:.1} %");
        let edits =
            self.publications().rev().filter(|publication| publication.edits(Item::Offer(&self.offer.id)));
        let mut culprit = None;
        for publication in edits.take(PRICE_CHECKS_MAX) {
            let mut prices = Vec::new();
            for id in [&publication.previous, &publication.id] {
                let playbook = self.core.state::<Playbooks>().by_id(id).await.ok();
                prices.extend(playbook.and_then(|playbook| playbook.offer(&self.offer.id)?.price));
            }
            if let [old, new] = prices[..]
                && new > old
            {
                text += &format!(
                    ", after the {} raised its price from {old} to {new}",
                    self.describe(publication)
                );
                culprit = Some((publication.id.clone(), publication.by.clone()));
                break;
            }
        }

        let cause = self.add(CauseKind::LowerAcceptance, text + ".", Loss::exact(0.0), 0.0);
        cause.sales = sales.to_estimate();
        (cause.subject, cause.by) = culprit.map_or((None, None), |(id, by)| (Some(id), by));
        Ok(())
    }

    fn is_journey_only(&self) -> bool {
        self.offer.extras.as_ref().is_some_and(|extras| extras.journey_only)
    }

    async fn examine_journeys(&mut self, totals: &[Totals; 2]) -> Result<(), Problem> {
        let is_journey_only = self.is_journey_only();
        let is_included =
            |source: Source<'_>| source.is_regular() && (is_journey_only || source.journey().is_some());
        let [before, after] = totals.each_ref().map(|totals| totals.flow(is_included));
        if !is_lower(before.impressions, after.impressions) {
            return Ok(());
        }
        let mut lost = before.impressions - after.impressions;

        let entries = totals.each_ref().map(|totals| totals.entries.values().sum::<u64>() as f64);
        let fewer = |id: &Name| totals[0].entries[id].saturating_sub(totals[1].entries[id]);
        if let Some(journey) = totals[0].entries.keys().max_by_key(|id| fewer(id))
            && (is_lower(entries[0], entries[1]) || entries[1] == 0.0)
        {
            let loss = lost_share(entries).times(before.impressions).at_most(lost);
            let (kind, text) = self
                .explain_entries(journey, totals.each_ref().map(|totals| totals.entries[journey]))
                .await?;
            self.add(kind, text, loss, before.rate()).subject = Some(journey.to_string());
            lost -= loss.count;
        }

        let unsent =
            |code: &String| totals.each_ref().map(|totals| *totals.unsent.get(code).unwrap_or(&0) as f64);
        for code in totals[1].unsent.keys() {
            let [earlier, later] = unsent(code);
            if is_lower(later, earlier) {
                let is_budget = code.ends_with("budget");
                let kind = if is_budget { CauseKind::Exhausted } else { CauseKind::Withheld };
                let text = format!(
                    "{later} messages of its journeys were not sent, after {earlier} before: {}.",
                    not_sent(code)
                );
                let loss = Loss::with_variance(later - earlier, later + earlier).at_most(lost);
                self.add(kind, text, loss, before.rate()).code = Some(code.clone());
                lost -= loss.count;
            }
        }

        let sending = totals[0].sources.iter().filter(|(_, counts)| counts.sent > 0);
        let channels = sending.map(|(key, _)| Source::parse(key).channel).collect();
        self.add_pause(&channels, Loss::exact(lost), before.rate());
        Ok(())
    }

    /// Blames the latest pause of the later period that stops the offer on these channels. Returns whether there is one.
    pub(super) fn add_pause(&mut self, channels: &BTreeSet<&str>, loss: Loss, rate: f64) -> bool {
        let items = related_items(Item::Offer(&self.offer.id), self.playbook);
        let span = self.span(self.after);
        let pause =
            self.changes.pauses.iter().rfind(|pause| pause.overlaps(span) && pause.stops(&items, channels));
        let Some(hold) = pause.map(|pause| pause.hold.clone()) else { return false };

        let text = format!(
            "It was paused on {}, by {} ({}): {}.",
            self.day(hold.at),
            hold.by,
            hold.id(),
            hold.reason
        );
        let cause = self.add(CauseKind::Pause, text, loss, rate);
        (cause.subject, cause.by) = (Some(hold.id()), Some(hold.by.to_string()));
        true
    }

    async fn explain_entries(
        &self,
        id: &Name,
        [before, after]: [u64; 2],
    ) -> Result<(CauseKind, String), Problem> {
        let entries = format!("{after} customers entered the journey {id}, after {before} before");
        if let Some(publication) =
            self.publications().rfind(|publication| publication.edits(Item::Journey(id)))
        {
            return Ok((
                CauseKind::FewerEntries,
                format!("{entries}. The {} changed it.", self.describe(publication)),
            ));
        }

        let empty = Audience {
            active: self.core.node.require_playbook()?,
            journey: Name::clone(id),
            used_up: Share { count: 0, total: 0 },
        };
        let is_full = |audience: &Audience| audience.used_up.total >= AUDIENCE_SAMPLE;
        let (Audience { used_up, .. }, _) =
            fold_for(self.core, SAMPLE_TIME, self.playbook, empty, Audience::add, is_full).await?;

        // No figure is given, since the entry rule may read private tags.
        Ok(if used_up.total >= super::SAMPLE_MIN as u64 && used_up.rate() >= USED_UP_SHARE_MIN {
            let text = format!(
                "Its audience is used up: {entries}, and most of those who fit it have had their turn."
            );
            (CauseKind::AudienceUsedUp, text)
        } else {
            (CauseKind::FewerEntries, entries + ".")
        })
    }

    fn examine_requests(&mut self, totals: &[Totals; 2]) -> Option<FirstPlaces> {
        if self.is_journey_only() {
            return None;
        }

        let mut expected = 0.0;
        for channel in totals[0].requests.keys() {
            let before = totals[0].flow(|source| source.is_request() && source.channel == channel);
            let requests = totals.each_ref().map(|totals| *totals.requests.get(channel).unwrap_or(&0) as f64);
            expected += before.impressions * requests[1] / requests[0].max(1.0);

            if is_lower(requests[0], requests[1]) {
                let text = format!(
                    "The channel {channel} asked for {} decisions, after {} before.",
                    requests[1], requests[0]
                );
                let loss = lost_share(requests).times(before.impressions);
                self.add(CauseKind::FewerRequests, text, loss, before.rate()).subject = Some(channel.clone());
            }
        }

        let [before, after] = totals.each_ref().map(|totals| totals.flow(|source| source.is_request()));
        is_lower(expected, after.impressions).then(|| FirstPlaces {
            expected,
            lost: expected - after.impressions,
            rate: before.rate(),
        })
    }
}

/// The share of the first count that the second lacks.
fn lost_share([before, after]: [f64; 2]) -> Loss {
    let before = before.max(1.0);
    let ratio = after / before;
    Loss::with_variance(1.0 - ratio, (after + before * ratio.powi(2)) / before.powi(2)).at_most(1.0)
}

/// The sampled customers who fit a journey, or have been in it.
struct Audience {
    active: PlaybookState,
    journey: Name,
    used_up: Share,
}

impl Audience {
    fn add(&mut self, customer: &Customer, now: Timestamp) {
        let turn = Turn::new(&self.active, now, ClusterVersion::active());
        let journey = self.active.playbook.journeys.get(&self.journey);
        if let Some(is_used_up) = journey.and_then(|journey| customer.has_used_up_entry(journey, turn)) {
            self.used_up.total += 1;
            self.used_up.count += u64::from(is_used_up);
        }
    }
}
