//! Operations: the health of nodes and gateways, sending pauses, recent changes, live events and queued messages.

mod nodes;
mod messages;
mod changes;
mod traffic;
mod events;
pub mod pauses;

use crate::api_client::ApiError;
use crate::formatting::capitalize;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::settings::first_run;
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use futures_util::future::join5;
use maud::{Html, html};
use node_api::load::ClusterLoadAnswer;
use node_api::node_status::ClusterAnswer;
use node_web::access::rights::Right;
use serde::de::DeserializeOwned;

const PATH: &str = "/console/operations";
const REFRESH_S: u32 = 10;

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/operations", web::get().to(show))
        .route("/operations/events", web::get().to(events::show))
        .route("/operations/messages", web::get().to(messages::show))
        .route("/operations/pause", web::get().to(pauses::show_form))
        .route("/operations/pause", web::post().to(pauses::pause))
        .route("/operations/resume", web::post().to(pauses::resume));
}

/// Renders an operations page with its tabs.
fn page(context: &PageContext, tab: &str, body: &Html) -> HttpResponse {
    let mut tabs = vec![("Overview", PATH)];
    tabs.extend(context.may(Right::Metrics).then_some(("Live events", "/console/operations/events")));
    tabs.extend(
        context.may(Right::SeeMessages).then_some(("Queued messages", "/console/operations/messages")),
    );
    let pause =
        html! { @if context.may(Right::Hold) { (ui::link_button(pauses::PATH, "Pause sending", "danger")) } };
    let body = html! {
        (Header::new("Operations").description("What is being sent and received right now.").actions(pause))
        @if tabs.len() > 1 { (ui::tabs(&tabs, tab)) }
        (body)
    };
    context.page("Operations", MenuItem::Operations, &body)
}

async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Metrics).or_else(|_| context.require(Right::Hold))?;
    let (cluster, load, holds, campaigns, audit) = join5(
        read::<ClusterAnswer>(&context, Right::Operate, "/v1/cluster"),
        read::<ClusterLoadAnswer>(&context, Right::Operate, "/v1/cluster/load"),
        read(&context, Right::Hold, "/v1/holds"),
        read(&context, Right::Report, "/v1/campaigns"),
        read(&context, Right::Audit, "/v1/audit?changes=true&imports=false&limit=10"),
    )
    .await;
    let load = load.and_then(Result::ok);
    let is_empty = first_run::needs_setup(&context);
    let body = html! {
        div #live data-refresh=(REFRESH_S) {
            @if is_empty { (first_run::no_playbook(&context)) } @else { (section("The cluster", &cluster, health)) }
            (section("Sending pauses", &holds, |holds| pauses::list(&context, holds)))
            @if context.may(Right::Metrics) { (traffic::charts(&context)) }
            @if let Some(Ok(cluster)) = &cluster { (nodes::show(&context, cluster, load.as_ref())) }
            @if !is_empty { (section("Campaigns", &campaigns, |campaigns| messages::campaigns(&context, campaigns))) }
            (section("Recent changes", &audit, |audit| changes::table(&context, audit)))
        }
    };
    Ok(page(&context, "Overview", &body))
}

/// Calls the API. Returns `None` if the user lacks `right`.
async fn read<T: DeserializeOwned>(
    context: &PageContext,
    right: Right,
    path: &str,
) -> Option<Result<T, ApiError>> {
    if context.may(right) { Some(context.api.get(path).await) } else { None }
}

fn section<T>(subject: &str, result: &Option<Result<T, ApiError>>, show: impl Fn(&T) -> Html) -> Html {
    match result {
        Some(Ok(response)) => show(response),
        Some(Err(error)) => error_notice(subject, error),
        None => html! {},
    }
}

fn health(cluster: &ClusterAnswer) -> Html {
    let mut problems = Vec::new();
    if !cluster.ready {
        problems
            .push(format!("This node is not ready: {}", cluster.not_ready.as_deref().unwrap_or_default()));
    }
    if !cluster.agreed.majority {
        problems.push("The nodes have no quorum, so the cluster can't be changed".to_owned());
    }
    let down = cluster.agreed.members.iter().filter(|member| member.down);
    problems.extend(down.map(|member| format!("Node {} is down", member.node)));
    let unhealthy = cluster.agreed.members.iter().filter_map(|member| member.health.as_ref());
    problems.extend(unhealthy.map(|health| format!("Node {}", health.warning)));
    let gateways = cluster.gateways.iter().filter(|gateway| !gateway.up);
    problems.extend(gateways.map(|gateway| format!("The gateway of {} does not respond", gateway.channel)));
    let untried = || cluster.gateways.iter().filter(|gateway| gateway.up && gateway.answered_at.is_none());
    problems.extend(untried().filter(|gateway| gateway.waiting > 0).map(|gateway| {
        format!(
            "Messages wait for the gateway of {}, which has not responded since this node started",
            gateway.channel
        )
    }));
    problems.extend(cluster.token_warnings.iter().cloned());
    problems.extend(cluster.configuration_warnings.iter().map(|warning| capitalize(warning)));
    problems.extend(cluster.access_warning.as_deref().map(capitalize));
    if problems.is_empty() {
        let text = match untried().next() {
            Some(_) => {
                "All nodes are healthy. No gateway has failed, but some were not used since this node started."
            }
            None => "All nodes and gateways are healthy.",
        };
        return ui::notice(Tone::Good, text);
    }
    ui::notice(
        Tone::Bad,
        html! { strong { "Needs attention" } ul { @for problem in problems { li { (problem) } } } },
    )
}
