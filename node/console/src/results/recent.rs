//! Loads the figures that lists and item pages show: those of a campaign's whole lifetime, and of the selected period for anything else.

use super::activity::dates;
use super::counted::Figures;
use super::period::{Period, RECENT};
use super::trend::first_incomplete_day;
use super::{load_kpis, load_previous, load_report, relative_change, signed};
use crate::api_client::ApiError;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::Cell;
use futures_util::{StreamExt, stream};
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;
use node_api::report::{KpiAnswer, KpisAnswer, ResultsAnswer};
use node_web::access::rights::Right;
use playbook::base::origin::Programme;
use std::collections::BTreeMap;

/// The maximum number of reports that one page loads.
pub(super) const REPORTS_MAX: usize = 100;
pub(super) const REPORT_CONCURRENCY: usize = 16;

#[derive(Clone, Copy, Debug)]
pub enum ListKind {
    Offers,
    Journeys,
    Audiences,
}

/// The figures of the period in the page's query, by default the last 30 days.
#[derive(Default)]
pub struct PeriodFigures {
    /// By id. An item without activity is missing.
    pub figures: BTreeMap<String, Figures>,
    /// The choice of the period, and any error. Empty for a user who may not read reports.
    pub picker: Html,
    /// The period as a query string, for links to items.
    pub query: String,
    pub is_loaded: bool,
    /// The period, and what was loaded for it.
    source: Option<(Period, KpisAnswer)>,
}

/// Each offer's acceptances in a period and in the one before.
#[derive(Default)]
pub struct SalesChanges {
    /// `None` for an offer that lacks some days, or whose sales have yet to arrive.
    sales: BTreeMap<String, Option<[u64; 2]>>,
}

impl SalesChanges {
    pub async fn load(context: &PageContext, offers: &PeriodFigures) -> Self {
        let Some((period, current)) = &offers.source else { return SalesChanges::default() };
        let Some(previous) = load_previous(context, None, period, current).await else {
            return SalesChanges::default();
        };

        // Without a tenth of the days, steady sales would look like a fall.
        let days = dates(current);
        let is_nearly_complete = |row: &KpiAnswer| {
            row.sales_delay_days == 0 || days[days.len() * 9 / 10] < first_incomplete_day(context, [row])
        };

        let mut sales = BTreeMap::<String, Option<[u64; 2]>>::new();
        for (index, kpis) in [&previous, current].into_iter().enumerate() {
            for row in &kpis.items {
                let counts = sales.entry(row.id.clone()).or_insert(Some([0, 0]));
                *counts = counts.filter(|_| !row.is_partial && is_nearly_complete(row));
                counts.iter_mut().for_each(|counts| counts[index] = row.accepted);
            }
        }
        SalesChanges { sales }
    }

    pub fn cell(&self, id: &str) -> Cell {
        let Some([before, now]) = self.sales.get(id).copied().flatten().filter(|counts| *counts != [0, 0])
        else {
            return Cell::none();
        };
        let difference = now as f64 - before as f64;
        Cell::number(difference, signed(difference, 0))
            .note(relative_change(now as f64, before as f64).unwrap_or_default())
    }
}

impl PeriodFigures {
    pub async fn load(context: &PageContext, kind: ListKind) -> Self {
        if !context.may(Right::Report) {
            return PeriodFigures::default();
        }
        let period = Period::from_query(context, RECENT);
        let dimension = match kind {
            ListKind::Offers => "offer",
            ListKind::Audiences => "segment",
            ListKind::Journeys => "origin",
        };
        let kpis = load_kpis(context, &period, dimension).await;
        let mut figures = BTreeMap::<String, Figures>::new();
        for row in kpis.iter().flat_map(|kpis| &kpis.items) {
            if !matches!(kind, ListKind::Journeys) {
                figures.insert(row.id.clone(), Figures::from_kpis(row));
            } else if let Some(Programme::Journey(journey)) = Programme::from_origin_key(&row.id) {
                let sum = figures.entry(journey.to_owned()).or_default();
                *sum = sum.plus(Figures::from_kpis(row));
            }
        }
        let picker = html! {
            (period.picker(context, RECENT))
            @if let Err(error) = &kpis { (error_notice("The figures", error)) }
        };
        PeriodFigures {
            figures,
            picker,
            query: Period::query(context),
            is_loaded: kpis.is_ok(),
            source: kpis.ok().map(|kpis| (period, kpis)),
        }
    }

    /// An item's figures, which are 0 without activity. `None` if they could not be loaded.
    pub fn get(&self, id: &str) -> Option<Figures> {
        let zero = Figures { unsubscribed: Some(0), ..Figures::default() };
        self.is_loaded.then(|| self.figures.get(id).copied().unwrap_or(zero))
    }
}

/// The figures of each run that has evaluated a customer. A legacy run's figures exist only in its report.
pub async fn run_figures(context: &PageContext, runs: &[CampaignAnswer]) -> BTreeMap<String, Figures> {
    let legacy = Vec::from_iter(runs.iter().filter(|run| run.legacy).map(|run| &*run.run));
    let reports = reports(context, "campaign", &legacy, &Period::default()).await.unwrap_or_default();
    let figures = |run: &CampaignAnswer| {
        reports.get(&run.run).map_or_else(|| Figures::from_messages(&run.messages), Figures::from_report)
    };
    runs.iter().filter(|run| run.counts.asked > 0).map(|run| (run.run.clone(), figures(run))).collect()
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
