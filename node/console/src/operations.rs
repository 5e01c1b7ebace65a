//! Operations: the health of nodes and gateways, sending pauses, recent changes, live events and queued messages.

mod nodes;
mod messages;
mod changes;
mod events;
pub mod pauses;

use crate::formatting::sentence;
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::settings::first_run;
use crate::ui::{self, Header, Tone};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use futures_util::future::join4;
use maud::{Markup, html};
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
        .route("/operations/pause", web::get().to(pauses::ask))
        .route("/operations/pause", web::post().to(pauses::pause))
        .route("/operations/resume", web::post().to(pauses::resume));
}

/// A page below the tabs.
fn page(visit: &Visit, tab: &str, body: &Markup) -> HttpResponse {
    let mut tabs = vec![("Overview", PATH)];
    tabs.extend(visit.may(Right::Metrics).then_some(("Live events", "/console/operations/events")));
    tabs.extend(visit.may(Right::SeeMessages).then_some(("Queued messages", "/console/operations/messages")));
    let pause =
        html! { @if visit.may(Right::Hold) { (ui::link_button(pauses::PATH, "Pause sending", "danger")) } };
    let body = html! {
        (Header::new("Operations").about("What is being sent and received right now.").actions(pause))
        @if tabs.len() > 1 { (ui::tabs(&tabs, tab)) }
        (body)
    };
    visit.page("Operations", Place::Operations, &body)
}

async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Metrics).or_else(|_| visit.require(Right::Hold))?;
    let (cluster, holds, campaigns, audit) = join4(
        read::<ClusterAnswer>(&visit, Right::Operate, "/v1/cluster"),
        read(&visit, Right::Hold, "/v1/holds"),
        read(&visit, Right::Report, "/v1/campaigns"),
        read(&visit, Right::Audit, "/v1/audit?changes=true&limit=10"),
    )
    .await;
    let is_empty = first_run::is_empty(&visit);
    let body = html! {
        div #live data-refresh=(REFRESH_S) {
            @if is_empty { (first_run::no_playbook(&visit)) } @else { (part("The cluster", &cluster, health)) }
            (part("Sending pauses", &holds, |holds| pauses::list(&visit, holds)))
            @if let Some(Ok(cluster)) = &cluster { (nodes::show(&visit, cluster)) }
            @if !is_empty { (part("Campaigns", &campaigns, |campaigns| messages::campaigns(&visit, campaigns))) }
            (part("Recent changes", &audit, |audit| changes::table(&visit, audit)))
        }
    };
    Ok(page(&visit, "Overview", &body))
}

/// `None`: the reader's role may not see it.
async fn read<T: DeserializeOwned>(visit: &Visit, right: Right, path: &str) -> Option<Result<T, ApiRefusal>> {
    if visit.may(right) { Some(visit.api.get(path).await) } else { None }
}

fn part<T>(what: &str, answer: &Option<Result<T, ApiRefusal>>, show: impl Fn(&T) -> Markup) -> Markup {
    match answer {
        Some(Ok(answer)) => show(answer),
        Some(Err(why)) => refusal(what, why),
        None => html! {},
    }
}

fn health(cluster: &ClusterAnswer) -> Markup {
    let mut problems = Vec::new();
    if !cluster.ready {
        problems
            .push(format!("This node is not ready: {}", cluster.not_ready.as_deref().unwrap_or_default()));
    }
    if !cluster.agreed.majority {
        problems.push("The nodes have no quorum, so the cluster can't be changed".to_owned());
    }
    let down = cluster.agreed.members.iter().filter(|one| one.down);
    problems.extend(down.map(|one| format!("Node {} is down", one.node)));
    let gateways = cluster.gateways.iter().filter(|one| !one.up);
    problems.extend(gateways.map(|one| format!("The gateway of {} does not respond", one.channel)));
    problems.extend(cluster.token_warnings.iter().cloned());
    problems.extend(cluster.configuration_warnings.iter().map(|warning| sentence(warning)));
    problems.extend(cluster.access_warning.as_deref().map(sentence));
    if problems.is_empty() {
        return ui::notice(Tone::Good, "All nodes and gateways are healthy.");
    }
    ui::notice(Tone::Bad, html! { strong { "Needs attention" } ul { @for one in problems { li { (one) } } } })
}
