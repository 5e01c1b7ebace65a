//! The figures that lists show beside each item. They cover a campaign's whole lifetime, and the last 30 days for anything else.

use super::period::Period;
use super::{load_kpis, load_report};
use crate::api_client::ApiError;
use crate::page_context::PageContext;
use engine::customer::results::{OPTIMISED, UNCOMPARED};
use futures_util::{StreamExt, stream};
use node_api::campaign::CampaignAnswer;
use node_api::report::{GroupAnswer, KpiAnswer, ResultsAnswer};
use std::collections::BTreeMap;

/// The maximum number of reports that one page loads.
pub(super) const REPORTS_MAX: usize = 100;
const REPORT_CONCURRENCY: usize = 16;

#[derive(Clone, Copy, Debug)]
pub enum ListKind {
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
    pub(super) fn from_report(report: &ResultsAnswer) -> Self {
        Figures {
            reached: treated_groups(report).map(|group| group.customers).sum(),
            sent: event_count(report, "sent"),
            accepted: event_count(report, "accepted"),
            rate: None,
            cost: report.groups.iter().fold(0.0, |cost, group| cost + group.cost),
        }
    }
}

/// The figures of each run that has evaluated a customer. A legacy run's figures exist only in its report.
pub async fn run_figures(context: &PageContext, runs: &[CampaignAnswer]) -> BTreeMap<String, Figures> {
    let legacy = Vec::from_iter(runs.iter().filter(|run| run.legacy).map(|run| &*run.run));
    let reports = reports(context, "campaign", &legacy, &Period::default()).await.unwrap_or_default();
    let from_counts = |CampaignAnswer { counts, messages, .. }: &CampaignAnswer| Figures {
        reached: counts.delivered + counts.deferred + counts.entered,
        sent: messages.sent,
        accepted: messages.accepted,
        rate: messages.acceptance_rate().map(|share| share.rate),
        cost: messages.cost,
    };
    let figures =
        |run: &CampaignAnswer| reports.get(&run.run).map_or_else(|| from_counts(run), Figures::from_report);
    runs.iter().filter(|run| run.counts.asked > 0).map(|run| (run.run.clone(), figures(run))).collect()
}

/// The figures by id. An id is missing if it has no data, or if the user may not read reports. Journeys are loaded one by one, so only the
/// first hundred `ids` are; the other lists ignore `ids`.
pub async fn figures(context: &PageContext, list_kind: ListKind, ids: &[&str]) -> BTreeMap<String, Figures> {
    let period = Period::from_key("last-30-days", context.formatter.now().date());
    let kind = match list_kind {
        ListKind::Offers => "offer",
        ListKind::Audiences => "segment",
        ListKind::Journeys => "journey",
    };
    if matches!(list_kind, ListKind::Journeys) {
        let reports = reports(context, kind, ids, &period).await.unwrap_or_default();
        return reports.into_iter().map(|(id, report)| (id, Figures::from_report(&report))).collect();
    }
    let items = load_kpis(context, &period, kind).await.map(|kpis| kpis.items).unwrap_or_default();
    let to_figures = |row: KpiAnswer| {
        let rate = (row.funnel.impressions > 0).then_some(row.acceptance_rate.rate);
        (
            row.id,
            Figures {
                reached: row.funnel.impressions,
                sent: row.sent,
                accepted: row.accepted,
                rate,
                cost: row.cost.unwrap_or(0.0),
            },
        )
    };
    items.into_iter().map(to_figures).collect()
}

/// Loads the reports of the first `REPORTS_MAX` ids, omitting empty ones.
pub(super) async fn reports(
    context: &PageContext,
    kind: &str,
    ids: &[&str],
    period: &Period,
) -> Result<BTreeMap<String, ResultsAnswer>, ApiError> {
    let calls = ids.iter().take(REPORTS_MAX).map(|id| load_report(context, kind, id, period));
    let responses: Vec<_> = stream::iter(calls).buffer_unordered(REPORT_CONCURRENCY).collect().await;
    let should_keep = |response: &Result<ResultsAnswer, ApiError>| match response {
        Ok(report) => !report.groups.is_empty(),
        Err(error) => error.status != 404,
    };
    responses
        .into_iter()
        .filter(should_keep)
        .map(|response| response.map(|report| (report.id.clone(), report)))
        .collect()
}

/// How often a stage or a response occurred. A merge can move a customer's messages into a control group, so all groups count.
pub(super) fn event_count(report: &ResultsAnswer, status: &str) -> u64 {
    report.groups.iter().filter_map(|group| group.responses.get(status)).map(|outcome| outcome.events).sum()
}

/// All groups except control groups.
pub(super) fn treated_groups(report: &ResultsAnswer) -> impl Iterator<Item = &GroupAnswer> {
    report.groups.iter().filter(|group| group.id == OPTIMISED || UNCOMPARED.contains(&group.id.as_str()))
}
