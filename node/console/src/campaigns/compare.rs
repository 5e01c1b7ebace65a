//! Two campaigns side by side.

use super::steps::options;
use super::{all_runs, header, path, plan, status, title};
use crate::api_client::ApiError;
use crate::formatting::{format_count, percent};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::results::recent;
use crate::results::uplift::Uplift;
use crate::ui;
use actix_web::HttpResponse;
use maud::{Markup, html};
use node_api::campaign::CampaignAnswer;

/// `GET /console/campaigns/compare?first=RUN&second=RUN`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let runs = all_runs(&context).await?;
    let query = context.query();
    let comparison = match ["first", "second"].map(|name| runs.iter().find(|run| run.run == query.text(name)))
    {
        [Some(first), Some(second)] => {
            let columns = [Box::pin(column(&context, first)).await, Box::pin(column(&context, second)).await];
            ui::card("", table([first, second], &columns))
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

type Column = Vec<(&'static str, Markup)>;

async fn column(context: &PageContext, run: &CampaignAnswer) -> Column {
    let figures =
        recent::run_figures(context, std::slice::from_ref(run)).await.remove(&run.run).unwrap_or_default();
    let text = |text: Option<String>| html! { (text.as_deref().unwrap_or("–")) };
    let cost_per_acceptance = (figures.bought > 0).then(|| figures.cost / figures.bought as f64);
    let uplift = Uplift::load_all(context, "campaign", &[&run.run]).await.remove(&run.run);
    let (state, tone) = status(context, run);
    let mut rows = vec![
        (
            "Status",
            html! { (ui::badge(state, tone)) @if run.rounded { " Rounded figures" } @if run.legacy { " Legacy counts" } },
        ),
        ("Evaluated", html! { (format_count(run.counts.asked)) }),
        ("Sent", html! { (format_count(figures.sent)) }),
        ("Clicked", html! { (format_count(figures.clicked)) }),
        ("Bought", html! { (format_count(figures.bought)) }),
        ("Unsubscribed", text(figures.unsubscribed.map(format_count))),
        ("Acceptance rate", text(figures.rate.map(percent))),
        ("Cost", html! { (context.formatter.money(figures.cost)) }),
        ("Cost per acceptance", text(cost_per_acceptance.map(|cost| context.formatter.money(cost)))),
        (
            "Uplift",
            html! { @if let Some(uplift) = uplift { (uplift.cell(context)) } @else { "Not measured" } },
        ),
    ];
    rows.extend(plan::settings(context, &plan::to_body(run)));
    rows
}

fn table(runs: [&CampaignAnswer; 2], columns: &[Column; 2]) -> Markup {
    let only_second = columns[1].iter().filter(|row| columns[0].iter().all(|other| other.0 != row.0));
    html! {
        h2 { (conclusion(runs)) }
        p.quiet { "Their audiences and dates may differ, so only an experiment shows what causes a difference." }
        table.comparison {
            thead { tr { td {} @for run in runs { th scope="col" { a href=(path(&run.run)) { bdi { (title(run)) } } } } } }
            tbody { @for (label, _) in columns[0].iter().chain(only_second) { tr {
                th scope="row" { (label) }
                @for column in columns {
                    td { @if let Some((_, value)) = column.iter().find(|row| row.0 == *label) { (value) } @else { "–" } }
                }
            } } }
        }
    }
}

/// Names a leader only if the intervals of the two rates do not overlap.
fn conclusion(runs: [&CampaignAnswer; 2]) -> Markup {
    let [Some(first), Some(second)] = runs.map(|run| run.messages.acceptance_rate().filter(|_| !run.legacy))
    else {
        return html! { "One of them has no acceptance rate yet." };
    };
    let (leader, high, low) =
        if first.rate > second.rate { (runs[0], first, second) } else { (runs[1], second, first) };
    html! {
        @if high.low > low.high {
            bdi { (title(leader)) } " is accepted more often: " (percent(high.rate)) " against " (percent(low.rate)) "."
        } @else { "Neither is clearly accepted more often." }
    }
}
