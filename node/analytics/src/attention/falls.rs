//! Finds the offers and journeys whose last seven days are far below their previous four weeks.
//!
//! Real counts vary more than Poisson's, so the [test](FallTest)'s variance is scaled by what the four weeks show. An item's sales are
//! judged only on the days whose sales have usually arrived.

use crate::counting::progress::Progress;
use crate::results::counts::ActivityCounts;
use crate::results::fall::FallTest;
use crate::results::funnel::to_funnel;
use crate::results::item::offers_of;
use crate::results::offer_day::{OfferDay, read_day};
use node_api::attention::{AttentionItem, FELL, FallAnswer, LossAnswer};
use playbook::base::day::Day;
use playbook::base::timestamp::DAY_MS;
use playbook::offer::Offer;
use playbook::statistics::shares::Share;
use playbook::{Name, Playbook, Timestamp};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use storage::{Store, StoreError};

/// The four weeks of the baseline, and the one that is tested.
const WEEKS: usize = 5;
const DAYS: usize = 7 * WEEKS;
/// The weekdays that must be known in all weeks.
const WEEKDAYS_MIN: usize = 4;
/// With less in a usual week, not even a halving would be beyond chance.
const USUAL_MIN: f64 = 30.0;
/// In large counts, any holiday is beyond chance.
const FALL_MIN: f64 = 0.25;
/// The probability of any false alarm in a week of daily searches.
const FALSE_ALARMS: f64 = 0.05;
/// The variance of a week less the second lowest of four, in units of one week's.
const DIFFERENCE_VARIANCE: f64 = 1.36;
/// The offers whose own control groups are checked for losses.
const BUSIEST_MAX: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Offer,
    Journey,
}

/// An item's counts by day, the latest first.
#[derive(Default)]
struct Series {
    /// `None` for a day on which it had none.
    days: Vec<Option<DayCounts>>,
    total: ActivityCounts,
}

#[derive(Clone, Copy, Default)]
struct DayCounts {
    impressions: u64,
    sales: u64,
}

/// The counts of regular sources in the last five weeks until yesterday, and in as many more days as sales are late.
pub(super) struct Weeks {
    last_day: Day,
    series: BTreeMap<(Kind, String), Series>,
    /// For each day that is counted, the latest first: whether an offer's absence means zero.
    is_whole: Vec<Option<bool>>,
}

/// One metric of one item, on the weekdays that are known in all weeks.
struct Comparison {
    /// The second lowest week of the baseline, so that neither a launch nor one low week hides or fakes a fall.
    usual: f64,
    previous: f64,
    last: f64,
    /// Seven, divided by the number of weekdays.
    scale: f64,
    /// The baseline's variance beside its weekly pattern, as a multiple of Poisson's.
    dispersion: f64,
}

impl Weeks {
    fn new(last_day: Day) -> Self {
        Weeks { last_day, series: BTreeMap::new(), is_whole: Vec::new() }
    }

    pub async fn read(store: &dyn Store, playbook: &Playbook, now: Timestamp) -> Result<Self, StoreError> {
        let zone = &playbook.tenant.zone;
        let mut weeks = Weeks::new(Day::from_timestamp(now, zone).plus(-1));
        let counted_until = Progress::read_for_totals(store).await?.counted_until(store).await?;

        while weeks.is_whole.len() < DAYS || weeks.is_whole.len() < DAYS + weeks.longest_delay() {
            let day = weeks.last_day.plus(-(weeks.is_whole.len() as i32));
            // While counting lags, a day would look like a fall.
            let is_counted = counted_until.is_some_and(|until| until.0 >= day.plus(1).start(zone));
            let stored = if is_counted { read_day(store, day).await? } else { None };
            weeks.add_earlier(stored.and_then(|(_, offers)| offers).as_ref());
        }
        Ok(weeks)
    }

    fn longest_delay(&self) -> usize {
        self.series.values().map(Series::sales_delay).max().unwrap_or(0)
    }

    /// Adds the day before the earliest so far.
    fn add_earlier(&mut self, day: Option<&OfferDay>) {
        let age = self.is_whole.len();
        self.is_whole.push(day.map(OfferDay::is_whole));

        for (offer, source, counts) in day.into_iter().flat_map(OfferDay::all) {
            let counts = if source.is_regular() { *counts } else { ActivityCounts::default() };
            let funnel = to_funnel(&counts);
            let offer = (!offer.is_empty()).then_some((Kind::Offer, offer));

            for (kind, id) in offer.into_iter().chain(source.journey().map(|id| (Kind::Journey, id))) {
                let series = self.series.entry((kind, id.to_owned())).or_default();
                series.total.merge(&counts);
                series.days.resize(age + 1, None);
                let day = series.days[age].get_or_insert_default();
                // A journey's plain messages have no impression.
                day.impressions += funnel.impressions.max(funnel.sent);
                day.sales += counts.accepted;
            }
        }
    }

    pub fn busiest_offers(&self) -> Vec<&str> {
        let offers = self.series.iter().filter(|((kind, _), _)| *kind == Kind::Offer);
        let mut offers =
            Vec::from_iter(offers.map(|((_, id), series)| (Reverse(series.total.offered), &**id)));
        offers.sort_unstable();
        offers.into_iter().take(BUSIEST_MAX).map(|(_, id)| id).collect()
    }

    pub fn falls(&self, playbook: &Playbook, now: Timestamp) -> Vec<AttentionItem> {
        let fallen = self.fallen();
        let offers =
            BTreeSet::from_iter(fallen.iter().filter(|fall| fall.kind == Kind::Offer).map(|fall| fall.id));
        let has_ended = |offer: &Offer| offer.valid.to().is_some_and(|end| end <= now.plus_ms(DAY_MS));

        let to_item = |fall: &Fall<'_>| match fall.kind {
            Kind::Offer => {
                let offer = playbook.offer(fall.id).filter(|offer| !has_ended(offer))?;
                Some(Self::to_item(fall, Some(offer), playbook))
            }
            Kind::Journey => {
                let journey = playbook.journeys.get(fall.id).filter(|journey| !journey.is_archived)?;
                let own = Vec::from_iter(offers_of(journey).filter_map(|id| playbook.offer(id)));
                let is_explained = own.iter().any(|offer| offers.contains(&*offer.id) || has_ended(offer));
                (!is_explained).then(|| Self::to_item(fall, own.first().copied(), playbook))
            }
        };
        fallen.iter().filter_map(to_item).collect()
    }

    fn fallen(&self) -> Vec<Fall<'_>> {
        let mut tests = Vec::new();
        for ((kind, id), series) in &self.series {
            let compare = |delay: usize, count: fn(DayCounts) -> u64| {
                let day = |index: usize| self.counts_on(*kind, series, delay + DAYS - 1 - index).map(count);
                Comparison::new(&std::array::from_fn(day))
            };
            let delay = series.sales_delay();
            let sales = compare(delay, |day| day.sales);
            let impressions = compare(0, |day| day.impressions);
            let usual_sales = sales.as_ref().map_or(0.0, |sales| sales.usual * sales.scale);

            for (metric, delay, comparison) in [("sales", delay, sales), ("impressions", 0, impressions)] {
                let comparison =
                    comparison.filter(|comparison| comparison.usual * comparison.scale >= USUAL_MIN);
                tests.extend(comparison.map(|comparison| Fall {
                    kind: *kind,
                    id,
                    metric,
                    last_day: self.last_day.plus(-(delay as i32)),
                    usual_sales,
                    comparison,
                }));
            }
        }

        // One item's dispersion has few degrees of freedom, and one that is low by chance would raise an alarm.
        let mut dispersions = Vec::from_iter(tests.iter().map(|test| test.comparison.dispersion));
        dispersions.sort_by(f64::total_cmp);
        let dispersion_min = dispersions.get(dispersions.len() / 2).map_or(1.0, |median| median.max(1.0));
        let threshold = normal_quantile(FALSE_ALARMS / (7 * tests.len().max(1)) as f64);

        tests.retain(|test| {
            let Comparison { usual, last, dispersion, .. } = test.comparison;
            let variance = DIFFERENCE_VARIANCE * dispersion.max(dispersion_min);
            last <= (1.0 - FALL_MIN) * usual && FallTest { variance, threshold }.has_fallen(usual, last)
        });
        tests.dedup_by_key(|test| (test.kind, test.id));
        tests
    }

    /// An item's counts so many days before the last; `None` if they are unknown.
    fn counts_on(&self, kind: Kind, series: &Series, age: usize) -> Option<DayCounts> {
        let is_whole = (*self.is_whole.get(age)?)?;
        let counts = series.days.get(age).copied().flatten();
        counts.or((is_whole || kind == Kind::Journey).then(DayCounts::default))
    }

    fn to_item(fall: &Fall<'_>, offer: Option<&Offer>, playbook: &Playbook) -> AttentionItem {
        let Comparison { usual, previous, last, scale, .. } = fall.comparison;
        let [total, count] = [usual, last].map(|count| (count * scale).round() as u64);
        let price = offer.and_then(|offer| offer.price.or_else(|| offer.value.as_ref()?.constant()));
        let amount = (fall.usual_sales * (1.0 - last / usual) * price.unwrap_or(0.0)).round() as u64;

        // A diagnosis compares with the days just before, which must be from before the fall.
        let days = if previous <= (1.0 - FALL_MIN) * usual { 14 } else { 7 };
        let [from, to] = [1 - days, 0].map(|offset| fall.last_day.plus(offset).to_string());
        let kind = if fall.kind == Kind::Offer { "offer" } else { "journey" };
        AttentionItem {
            fall: Some(FallAnswer { metric: fall.metric.into(), from, to }),
            loss: (amount > 0)
                .then(|| LossAnswer { amount, currency: Name::clone(&playbook.tenant.currency) }),
            offer: offer.map(|offer| Name::clone(&offer.id)),
            ..AttentionItem::new(kind, fall.id, FELL, Share { count: total - count, total })
        }
    }
}

impl Series {
    fn sales_delay(&self) -> usize {
        self.total.sales_delay_days() as usize
    }
}

struct Fall<'a> {
    kind: Kind,
    id: &'a str,
    metric: &'static str,
    /// The last day that was judged.
    last_day: Day,
    usual_sales: f64,
    comparison: Comparison,
}

impl Comparison {
    /// Compares the counts of the days that are known, the oldest first.
    fn new(counts: &[Option<u64>; DAYS]) -> Option<Self> {
        let is_known = |index: usize| counts[index].is_some();
        let weekdays =
            Vec::from_iter((0..7).filter(|weekday| (0..WEEKS).all(|week| is_known(7 * week + weekday))));
        if weekdays.len() < WEEKDAYS_MIN {
            return None;
        }

        let week = |week: usize| {
            Vec::from_iter(weekdays.iter().filter_map(|weekday| Some(counts[7 * week + weekday]? as f64)))
        };
        let weeks: [Vec<f64>; WEEKS] = std::array::from_fn(week);
        let [mut baseline @ .., last] = weeks.each_ref().map(|days| days.iter().sum::<f64>());
        let previous = baseline[WEEKS - 2];
        baseline.sort_by(f64::total_cmp);

        let scale = 7.0 / weekdays.len() as f64;
        Some(Comparison {
            usual: baseline[1],
            previous,
            last,
            scale,
            dispersion: dispersion(&weeks[..WEEKS - 1]),
        })
    }
}

/// The residual variance of twice the square roots, after the effects of weeks and weekdays.
fn dispersion(weeks: &[Vec<f64>]) -> f64 {
    let roots =
        Vec::from_iter(weeks.iter().map(|days| Vec::from_iter(days.iter().map(|count| 2.0 * count.sqrt()))));
    let (rows, columns) = (roots.len() as f64, roots[0].len() as f64);
    let mean = roots.iter().flatten().sum::<f64>() / (rows * columns);

    let mut squares = 0.0;
    for week in &roots {
        let week_mean = week.iter().sum::<f64>() / columns;
        for (weekday, root) in week.iter().enumerate() {
            let weekday_mean = roots.iter().map(|week| week[weekday]).sum::<f64>() / rows;
            squares += (root - week_mean - weekday_mean + mean).powi(2);
        }
    }
    squares / ((rows - 1.0) * (columns - 1.0))
}

/// The value that a standard normal variable exceeds with this probability. Within 0.05 for probabilities below 0.01.
fn normal_quantile(probability: f64) -> f64 {
    let square = -2.0 * probability.ln();
    (square - (std::f64::consts::TAU * square).ln()).sqrt()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::offer_day::Source;
    use crate::results::rows::Additive;
    use playbook::base::splitmix::SplitMix64;

    const LARGE: usize = 200;
    const WEEKDAYS: [f64; 7] = [1.2, 1.1, 1.1, 1.1, 1.3, 0.7, 0.5];
    const APP: Source<'static> = Source { channel: "app", origin: "inbound", run: "" };

    fn poisson(mean: f64, rng: &mut SplitMix64) -> u64 {
        let mut time = 0.0;
        let arrivals = (0..).take_while(|_| {
            time -= (1.0 - rng.unit()).ln();
            time < mean
        });
        arrivals.count() as u64
    }

    /// Each large offer sells 200 a week, and a tenth more or less on each day. Every ninth day a run sells some of them.
    fn simulate(days: usize, small: usize, seed: u64, factor: impl Fn(usize, usize) -> f64) -> Vec<OfferDay> {
        let rng = &mut SplitMix64::new(seed);
        let day = |day: usize| {
            let mut counts = OfferDay::default();
            for offer in 0..LARGE + small {
                let weekly = if offer < LARGE { 200.0 } else { 1.0 };
                let mean = weekly / 7.0 * WEEKDAYS[day % 7] * factor(offer, day) * (0.9 + 0.2 * rng.unit());
                let unanswered = poisson(2.0 * mean, rng);
                let sales = |accepted| ActivityCounts {
                    offered: accepted + unanswered,
                    accepted,
                    ..ActivityCounts::default()
                };
                let regular = sales(poisson(mean, rng));
                if regular.offered > 0 {
                    counts.add_counts(&offer.to_string(), APP, &regular);
                }
                if day.is_multiple_of(9) && offer < 20 {
                    let run = Source { channel: "sms", origin: "campaign:once", run: "once" };
                    counts.add_counts(&offer.to_string(), run, &sales(2_000));
                }
            }
            let mut stored = OfferDay::default();
            stored.add_all(&counts);
            stored
        };
        (0..days).map(day).collect()
    }

    fn flagged(days: &[OfferDay]) -> Vec<String> {
        let mut weeks = Weeks::new(Day::parse("2031-01-01").unwrap());
        days.iter().rev().for_each(|day| weeks.add_earlier(Some(day)));
        weeks.fallen().iter().map(|fall| fall.id.to_owned()).collect()
    }

    #[test]
    fn nine_in_ten_halvings_are_flagged_after_a_week_among_20000_offers() {
        let is_halved = |offer: usize| offer < LARGE && offer.is_multiple_of(4);
        let days = simulate(
            DAYS,
            19_800,
            101,
            |offer, day| if is_halved(offer) && day >= DAYS - 7 { 0.5 } else { 1.0 },
        );

        let flagged = flagged(&days);
        assert!(flagged.iter().all(|id| is_halved(id.parse().unwrap())), "{flagged:?}");
        assert!(flagged.len() >= 45, "{} of 50", flagged.len());
    }

    #[test]
    fn at_most_one_week_in_ten_has_a_false_alarm() {
        let days = simulate(DAYS + 7 * 20 - 1, 0, 202, |_, _| 1.0);
        let alarms = Vec::from_iter(days.windows(DAYS).map(|days| flagged(days).len()));

        let weeks = alarms.chunks(7).filter(|week| week.iter().any(|count| *count > 0)).count();
        assert!(weeks <= 2, "{weeks} of 20 weeks");
    }

    #[test]
    fn a_launch_and_an_unknown_day_are_no_fall() {
        let launch = std::array::from_fn(|day| Some(if day < 7 { 900 } else { 30 }));
        let comparison = Comparison::new(&launch).unwrap();
        assert_eq!((comparison.usual, comparison.last), (210.0, 210.0));

        let without_last = |days: usize| std::array::from_fn(|day| (day < DAYS - days).then_some(30));
        let comparison = Comparison::new(&without_last(3)).unwrap();
        assert_eq!((comparison.usual, comparison.last), (120.0, 120.0));
        assert!(Comparison::new(&without_last(4)).is_none());
    }
}
