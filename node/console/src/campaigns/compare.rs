//! Two campaigns side by side.

use super::steps::options;
use super::{all_runs, header, load_results, path, plan, status, title};
use crate::api_client::ApiError;
use crate::formatting::{format_count, percent};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::results::goal::ListResults;
use crate::results::recent;
use crate::ui;
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;

/// `GET /console/campaigns/compare?first=RUN&second=RUN`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let runs = all_runs(&context).await?;
    let query = context.query();
    let comparison = match ["first", "second"].map(|name| runs.iter().find(|run| run.run == query.text(name)))
    {
        [Some(first), Some(second)] => {
            let results = load_results(&context, [first, second].into_iter()).await;
            let columns = [
                Box::pin(column(&context, first, &results)).await,
                Box::pin(column(&context, second, &results)).await,
            ];
            ui::card("", table([first, second], &columns, &results))
        }
        _ => ui::card(
            "",
            ui::empty("Choose two campaigns", "Their results and settings appear side by side.", ""),
        ),
    };
    let choices = || options("Choose a campaign", "", runs.iter().map(|run| (run.run.clone(), title(run))));
    let body = html! {
        (header(&context, "Compare", "Figures are since each campaign's start."))
        form.with-button.narrow {
            (query.field("first", "First campaign").select(choices()))
            (query.field("second", "Second campaign").select(choices()))
            button { "Show" }
        }
        (comparison)
    };
    Ok(context.page("Compare campaigns", MenuItem::Campaigns, &body))
}

type Column = Vec<(&'static str, Html)>;

async fn column(context: &PageContext, run: &CampaignAnswer, results: &ListResults) -> Column {
    let figures =
        recent::run_figures(context, std::slice::from_ref(run)).await.remove(&run.run).unwrap_or_default();
    let nonzero = |count: u64| (count > 0).then(|| format_count(count));
    let cost_per_acceptance = (figures.accepted > 0).then(|| figures.cost / figures.accepted as f64);
    let (state, tone) = status(context, run);
    let mut rows = vec![
        (
            "Status",
            html! { (ui::badge(state, tone)) @if run.rounded { " Rounded figures" } @if run.legacy { " Legacy counts" } },
        ),
        ("Goal", html! { (results.goal_cell(&run.run, Some(figures))) }),
    ];
    rows.extend(results.uplift_cell(context, &run.run).map(|cell| ("Uplift", html! { (cell) })));

    let counts = [
        ("Evaluated", Some(format_count(run.counts.asked))),
        ("Sent", Some(format_count(figures.sent))),
        ("Clicked", nonzero(figures.clicked)),
        ("Accepted", nonzero(figures.accepted)),
        ("Unsubscribed", figures.unsubscribed.map(format_count)),
        ("Cost", Some(context.formatter.money(figures.cost))),
        ("Cost per acceptance", cost_per_acceptance.map(|cost| context.formatter.money(cost))),
    ];
    rows.extend(counts.map(|(label, text)| (label, html! { (text.unwrap_or_default()) })));
    rows.extend(
        plan::settings(context, &plan::to_body(run)).into_iter().filter(|(label, _)| *label != "Goal"),
    );
    rows
}

fn table(runs: [&CampaignAnswer; 2], columns: &[Column; 2], results: &ListResults) -> Html {
    let value = |column: &Column, label: &str| {
        column.iter().find(|row| row.0 == label && !ui::is_empty(&row.1)).map(|row| row.1.clone())
    };
    let only_second = columns[1].iter().filter(|row| columns[0].iter().all(|other| other.0 != row.0));
    let labels = columns[0].iter().chain(only_second).map(|row| row.0);
    let labels = labels.filter(|label| columns.iter().any(|column| value(column, label).is_some()));

    html! {
        h2 { (conclusion(runs, results)) }
        p.quiet { "Their audiences and dates may differ, so only an experiment shows what causes a difference." }
        table.comparison {
            thead { tr { td {} @for run in runs { th scope="col" { a href=(path(&run.run)) { bdi { (title(run)) } } } } } }
            tbody { @for label in labels { tr {
                th scope="row" { (label) }
                @for column in columns {
                    td { @if let Some(value) = value(column, label) { (value) } @else { "–" } }
                }
            } } }
        }
    }
}

/// Compares the rates of a common goal, or else of acceptances. Names a leader only if the two intervals do not overlap.
fn conclusion(runs: [&CampaignAnswer; 2], results: &ListResults) -> Html {
    let acceptances = runs.map(|run| run.messages.acceptance_rate().filter(|_| !run.legacy));
    let (first, second, lead, tie) = match (runs.map(|run| results.share(&run.run)), acceptances) {
        ([Some((goal, first)), Some((other_goal, second))], _) if goal == other_goal => {
            (first, second, "reaches the goal more often", "Neither clearly reaches the goal more often.")
        }
        (_, [Some(first), Some(second)]) => {
            (first, second, "is accepted more often", "Neither is clearly accepted more often.")
        }
        _ => return html! { "One of them has no acceptance rate yet." },
    };

    let (leader, high, low) =
        if first.rate > second.rate { (runs[0], first, second) } else { (runs[1], second, first) };
    html! {
        @if high.low > low.high {
            bdi { (title(leader)) } " " (lead) ": " (percent(high.rate)) " against " (percent(low.rate)) "."
        } @else { (tie) }
    }
}
