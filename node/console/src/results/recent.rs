//! The figures of the last 30 days that lists show beside each item.

use super::period::Period;
use super::{kpis, report_of};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use engine::customer::results::{OPTIMISED, UNCOMPARED};
use futures_util::{StreamExt, stream};
use node_api::report::{GroupAnswer, KpiAnswer, ResultsAnswer};
use std::collections::BTreeMap;

/// Reports that one page reads, at most, and at once.
pub(super) const REPORTS_MAX: usize = 100;
const REPORTS_AT_ONCE: usize = 16;

#[derive(Clone, Copy, Debug)]
pub enum Listed {
    Offers,
    Campaigns,
    Journeys,
    Audiences,
}

#[derive(Clone, Debug, Default)]
pub struct Figures {
    /// Impressions of an offer or in an audience; customers of a campaign or journey, without its control group.
    pub reached: u64,
    pub sent: u64,
    pub accepted: u64,
    /// Accepted per reached.
    pub rate: Option<f64>,
    pub cost: f64,
}

impl Figures {
    fn new(reached: u64, sent: u64, accepted: u64, cost: f64) -> Self {
        let rate = (reached > 0).then(|| accepted.min(reached) as f64 / reached as f64);
        Figures { reached, sent, accepted, rate, cost }
    }

    pub(super) fn of_report(report: &ResultsAnswer) -> Self {
        let sum = |count: &dyn Fn(&GroupAnswer) -> u64| treated(report).map(count).sum();
        let sent = sum(&|group| group.responses.get("sent").map_or(0, |sent| sent.events));
        let cost = treated(report).fold(0.0, |cost, group| cost + group.cost);
        Figures::new(sum(&|group| group.customers), sent, sum(&|group| group.accepted), cost)
    }
}

/// The figures by id. An id is missing if nothing is known of it, or if the reader may not read reports. Campaigns and journeys
/// are read one by one, so only the first hundred `ids`; the other lists need none.
pub async fn figures(visit: &Visit, listed: Listed, ids: &[&str]) -> BTreeMap<String, Figures> {
    let period = Period::of("last-30-days", visit.formatter.now().date());
    let word = match listed {
        Listed::Offers => "offer",
        Listed::Audiences => "segment",
        Listed::Campaigns => "campaign",
        Listed::Journeys => "journey",
    };
    if matches!(listed, Listed::Campaigns | Listed::Journeys) {
        let reports = reports(visit, word, ids, &period).await.unwrap_or_default();
        return reports.into_iter().map(|(id, report)| (id, Figures::of_report(&report))).collect();
    }
    let items = kpis(visit, &period, word).await.map(|kpis| kpis.items).unwrap_or_default();
    let of =
        |one: KpiAnswer| (one.id, Figures::new(one.offered, one.sent, one.accepted, one.cost.unwrap_or(0.0)));
    items.into_iter().map(of).collect()
}

/// The reports of the first ids, without those of which nothing was counted.
pub(super) async fn reports(
    visit: &Visit,
    kind: &str,
    ids: &[&str],
    period: &Period,
) -> Result<BTreeMap<String, ResultsAnswer>, ApiRefusal> {
    let calls = ids.iter().take(REPORTS_MAX).map(|id| report_of(visit, kind, id, period));
    let answers: Vec<_> = stream::iter(calls).buffer_unordered(REPORTS_AT_ONCE).collect().await;
    let is_known = |answer: &Result<ResultsAnswer, ApiRefusal>| match answer {
        Ok(report) => !report.groups.is_empty(),
        Err(refusal) => refusal.status != 404,
    };
    answers
        .into_iter()
        .filter(is_known)
        .map(|answer| answer.map(|report| (report.id.clone(), report)))
        .collect()
}

/// The groups that are no control group.
pub(super) fn treated(report: &ResultsAnswer) -> impl Iterator<Item = &GroupAnswer> {
    report.groups.iter().filter(|group| group.id == OPTIMISED || UNCOMPARED.contains(&group.id.as_str()))
}
