//! Explains why an offer's impressions or sales in one period are lower than in the period before.
//!
//! 1. The daily [`counts`] show finished runs, fewer entries or requests, and a lower acceptance.
//! 2. For first places that were lost beyond that, [`replays`] of earlier decisions find the publication or the models.
//! 3. A replay keeps the old customer. So [`recent`] looks at what has become of these customers since.
//!
//! Each step reads a fixed number of rows, however many customers there are.

mod counts;
mod recent;
mod replays;
mod samples;

use crate::attention::unprivileged_mask;
use crate::results::changes::{Changes, Publication};
use crate::results::fall::FallTest;
use node_api::diagnosis::{CauseAnswer, CauseKind, CountEstimate, DiagnosisReport, OfferFigures};
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use playbook::base::day::Day;
use playbook::offer::Offer;
use playbook::statistics::shares::Share;
use playbook::statistics::{Interval, Z_95};
use playbook::{Playbook, Timestamp};
use std::cmp::Reverse;
use std::sync::Arc;

/// With fewer sampled decisions, no share means much.
const SAMPLE_MIN: usize = 10;
/// Lost first places are examined until less than this share of them is left.
const REMAINDER_MAX: f64 = 0.2;

/// The question, and the answer so far.
struct Diagnosis<'a> {
    core: &'a Core,
    playbook: &'a Arc<Playbook>,
    offer: &'a Offer,
    /// The requested period.
    after: Days,
    /// False if the sales of none of these days have usually arrived.
    has_complete_days: bool,
    changes: Changes,
    /// Anybody with the right to read reports may read the result.
    mask: TagMask,
    /// For counts of sampled decisions.
    rounding: Rounding,
    report: DiagnosisReport,
}

/// Both ends are inclusive.
#[derive(Clone, Copy)]
pub(crate) struct Days {
    pub from: Day,
    pub to: Day,
    /// The days from the start of the earlier period to `from`.
    pub lag: i32,
}

/// A count that was lost, with its 95 % confidence interval.
#[derive(Clone, Copy)]
struct Loss {
    count: f64,
    low: f64,
    high: f64,
}

/// The first places in channels' requests.
#[derive(Clone, Copy)]
struct FirstPlaces {
    /// As many as the later requests would have brought at the earlier share.
    expected: f64,
    /// How many of these are missing, and have no cause yet.
    lost: f64,
    /// The earlier acceptance rate.
    rate: f64,
}

pub(crate) async fn diagnose(
    core: &Core,
    playbook: &Arc<Playbook>,
    offer: &Offer,
    after: Days,
) -> Result<DiagnosisReport, Problem> {
    let mask = unprivileged_mask(core);
    let mut diagnosis = Diagnosis {
        core,
        playbook,
        offer,
        after,
        has_complete_days: true,
        changes: Changes::update(core).await?,
        rounding: mask.rounding_for_offer(offer, &playbook.id),
        mask,
        report: DiagnosisReport::default(),
    };

    if let Some(places) = Box::pin(diagnosis.examine_counts()).await? {
        Box::pin(diagnosis.examine_first_places(places)).await?;
    }
    Ok(diagnosis.finish())
}

impl Diagnosis<'_> {
    async fn examine_first_places(&mut self, mut places: FirstPlaces) -> Result<(), Problem> {
        let before = self.sample(self.after.previous()).await?;
        if before.unreplayable > 0 {
            let count = before.unreplayable;
            self.note(format!("{count} sampled decisions can no longer be replayed: their inputs have expired, or were erased."));
        }
        if before.led.len() < SAMPLE_MIN {
            self.note("Too few of its earlier first places could be sampled to say what took them.");
            return Ok(());
        }
        if self.rounding.is_rounded() {
            self.note("Its rules read private tags, so the sampled counts are rounded.");
        }

        let initially_lost = places.lost;
        let still_leading = self.replay(&before, &mut places).await?;
        if places.lost > REMAINDER_MAX * initially_lost {
            self.examine_customers(&before, &still_leading, places).await?;
        }
        Ok(())
    }

    /// Adds a cause that has cost these impressions, each of which sold at `rate`.
    fn add(&mut self, kind: CauseKind, text: String, impressions: Loss, rate: f64) -> &mut CauseAnswer {
        let index = self.report.causes.len();
        self.report.causes.push(CauseAnswer {
            kind,
            text,
            impressions: impressions.to_estimate(),
            sales: impressions.times(rate).to_estimate(),
            subject: None,
            by: None,
            winner: None,
            stage: None,
            code: None,
            rule: None,
        });
        &mut self.report.causes[index]
    }

    fn note(&mut self, note: impl Into<String>) {
        self.report.notes.push(note.into());
    }

    fn finish(self) -> DiagnosisReport {
        let mut report = self.report;
        report.causes.retain(|cause| cause.impressions.count + cause.sales.count > 0);
        report.causes.sort_by_key(|cause| Reverse((cause.sales.count, cause.impressions.count)));

        let explained: u64 = report.causes.iter().map(|cause| cause.impressions.count).sum();
        report.unexplained = report.before.impressions.saturating_sub(report.after.impressions + explained);

        let conclusion = match report.causes.first() {
            Some(cause) => &cause.text,
            None if !self.has_complete_days => "These days can't be judged yet.",
            None if has_fallen(&report.before, &report.after) => "No cause was found.",
            None => "That is no fall beyond chance.",
        };
        let [before, after] = [&report.before, &report.after];
        report.summary = format!(
            "Sales of “{}” went from {} to {}, and its impressions from {} to {}. {conclusion}",
            self.offer.title, before.sales, after.sales, before.impressions, after.impressions,
        );
        report
    }

    /// The start and the exclusive end.
    fn span(&self, days: Days) -> [Timestamp; 2] {
        [days.from, days.to.plus(1)].map(|day| day.start(&self.playbook.tenant.zone))
    }

    fn day(&self, at: Timestamp) -> Day {
        Day::from_timestamp(at, &self.playbook.tenant.zone)
    }

    /// The publications of both periods, the oldest first.
    fn publications(&self) -> impl DoubleEndedIterator<Item = &Publication> {
        let [start, end] = self.span(Days { from: self.after.previous().from, ..self.after });
        self.changes.publications.iter().filter(move |publication| (start..end).contains(&publication.at))
    }

    /// Such as `publication of 2026-03-02 by Ada (Boost the TV)`.
    fn describe(&self, publication: &Publication) -> String {
        let by = publication.by.as_ref().map(|name| format!(" by {name}")).unwrap_or_default();
        format!("publication of {}{by} ({})", self.day(publication.at), publication.description())
    }

    fn title_of(&self, offer: &str) -> String {
        format!("“{}”", self.playbook.offer(offer).map_or(offer, |offer| &offer.title))
    }

    /// A share of sampled decisions, as the reader may see it.
    fn share(&self, count: usize, total: usize) -> Share {
        Share { count: self.rounding.apply(count as u64).min(total as u64), total: total as u64 }
    }
}

impl Days {
    pub fn count(self) -> i32 {
        self.to.since(self.from) + 1
    }

    fn previous(self) -> Days {
        Days { from: self.from.plus(-self.lag), to: self.to.plus(-self.lag), ..self }
    }
}

impl Loss {
    fn exact(count: f64) -> Loss {
        Loss { count, low: count, high: count }
    }

    fn with_variance(count: f64, variance: f64) -> Loss {
        let margin = Z_95 * variance.sqrt();
        Loss { count, low: count - margin, high: count + margin }
    }

    fn with_interval(count: f64, Interval { low, high }: Interval) -> Loss {
        Loss { count, low, high }
    }

    fn times(self, factor: f64) -> Loss {
        Loss { count: self.count * factor, low: self.low * factor, high: self.high * factor }
    }

    fn at_most(self, max: f64) -> Loss {
        Loss { count: self.count.min(max), low: self.low.min(max), high: self.high.min(max) }
    }

    fn to_estimate(self) -> CountEstimate {
        let [count, low, high] = [self.count, self.low, self.high].map(|count| count.round() as u64);
        CountEstimate { count, low, high }
    }
}

fn has_fallen(before: &OfferFigures, after: &OfferFigures) -> bool {
    is_lower(before.sales as f64, after.sales as f64)
        || is_lower(before.impressions as f64, after.impressions as f64)
}

fn is_lower(before: f64, after: f64) -> bool {
    FallTest::TWO_PERIODS.has_fallen(before, after)
}
