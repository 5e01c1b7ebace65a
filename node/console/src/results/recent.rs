//! The figures that lists show beside each item: of a campaign since its start, and of anything else in the last 30 days.

use super::period::Period;
use super::{load_kpis, load_report};
use crate::api_client::ApiError;
use crate::page_context::Visit;
use engine::customer::results::{OPTIMISED, UNCOMPARED};
use futures_util::{StreamExt, stream};
use node_api::campaign::CampaignAnswer;
use node_api::report::{GroupAnswer, KpiAnswer, ResultsAnswer};
use std::collections::BTreeMap;

/// Reports that one page reads, at most, and at once.
pub(super) const REPORTS_MAX: usize = 100;
const REPORTS_AT_ONCE: usize = 16;

#[derive(Clone, Copy, Debug)]
pub enum Listed {
    Offers,
    Journeys,
    Audiences,
}

#[derive(Clone, Debug, Default)]
pub struct Figures {
    /// Impressions of an offer or in an audience; customers of a campaign or journey, without its control group.
    pub reached: u64,
    pub sent: u64,
    pub accepted: u64,
    /// Acceptances per offer presented.
    pub rate: Option<f64>,
    pub cost: f64,
}

impl Figures {
    pub(super) fn of_report(report: &ResultsAnswer) -> Self {
        Figures {
            reached: treated(report).map(|group| group.customers).sum(),
            sent: events(report, "sent"),
            accepted: events(report, "accepted"),
            rate: None,
            cost: report.groups.iter().fold(0.0, |cost, group| cost + group.cost),
        }
    }
}

/// The figures of each run that has evaluated somebody. Only its report has those of a legacy run.
pub async fn of_runs(visit: &Visit, runs: &[CampaignAnswer]) -> BTreeMap<String, Figures> {
    let legacy = Vec::from_iter(runs.iter().filter(|run| run.legacy).map(|run| &*run.run));
    let reports = reports(visit, "campaign", &legacy, &Period::default()).await.unwrap_or_default();
    let own = |CampaignAnswer { counts, messages, .. }: &CampaignAnswer| Figures {
        reached: counts.delivered + counts.deferred + counts.entered,
        sent: messages.sent,
        accepted: messages.accepted,
        rate: messages.acceptance_rate().map(|share| share.rate),
        cost: messages.cost,
    };
    let figures = |run: &CampaignAnswer| reports.get(&run.run).map_or_else(|| own(run), Figures::of_report);
    runs.iter().filter(|run| run.counts.asked > 0).map(|run| (run.run.clone(), figures(run))).collect()
}

/// The figures by id. An id is missing if nothing is known of it, or if the reader may not read reports. Journeys
/// are read one by one, so only the first hundred `ids`; the other lists need none.
pub async fn figures(visit: &Visit, listed: Listed, ids: &[&str]) -> BTreeMap<String, Figures> {
    let period = Period::of("last-30-days", visit.formatter.now().date());
    let word = match listed {
        Listed::Offers => "offer",
        Listed::Audiences => "segment",
        Listed::Journeys => "journey",
    };
    if matches!(listed, Listed::Journeys) {
        let reports = reports(visit, word, ids, &period).await.unwrap_or_default();
        return reports.into_iter().map(|(id, report)| (id, Figures::of_report(&report))).collect();
    }
    let items = load_kpis(visit, &period, word).await.map(|kpis| kpis.items).unwrap_or_default();
    let of = |one: KpiAnswer| {
        let rate = (one.offered > 0).then_some(one.acceptance_rate.rate);
        (
            one.id,
            Figures {
                reached: one.offered,
                sent: one.sent,
                accepted: one.accepted,
                rate,
                cost: one.cost.unwrap_or(0.0),
            },
        )
    };
    items.into_iter().map(of).collect()
}

/// The reports of the first ids, without those of which nothing was counted.
pub(super) async fn reports(
    visit: &Visit,
    kind: &str,
    ids: &[&str],
    period: &Period,
) -> Result<BTreeMap<String, ResultsAnswer>, ApiError> {
    let calls = ids.iter().take(REPORTS_MAX).map(|id| load_report(visit, kind, id, period));
    let answers: Vec<_> = stream::iter(calls).buffer_unordered(REPORTS_AT_ONCE).collect().await;
    let is_known = |answer: &Result<ResultsAnswer, ApiError>| match answer {
        Ok(report) => !report.groups.is_empty(),
        Err(refusal) => refusal.status != 404,
    };
    answers
        .into_iter()
        .filter(is_known)
        .map(|answer| answer.map(|report| (report.id.clone(), report)))
        .collect()
}

/// How often a stage or a response occurred. A merge can move a customer's messages into a control group, so all groups count.
pub(super) fn events(report: &ResultsAnswer, what: &str) -> u64 {
    report.groups.iter().filter_map(|group| group.responses.get(what)).map(|one| one.events).sum()
}

/// The groups that are no control group.
pub(super) fn treated(report: &ResultsAnswer) -> impl Iterator<Item = &GroupAnswer> {
    report.groups.iter().filter(|group| group.id == OPTIMISED || UNCOMPARED.contains(&group.id.as_str()))
}
