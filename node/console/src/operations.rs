//! The operator's page: is everything well, what waits, what runs, who changed what, and the switch that stops sending.

mod nodes;
mod messages;
mod changes;
mod switch;

use crate::layout;
use crate::layout::{Place, lead_to, refusal};
use crate::live::refusals;
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use futures_util::future::join5;
use maud::{Markup, html};
use node_api::audit::AuditQuery;
use node_api::hold::{HoldBody, HoldsAnswer};
use node_api::node_status::ClusterAnswer;
use node_api::recent_event::RecentEventsQuery;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::PAGES;
use serde::Deserialize;

/// How often the page looks again by itself, in seconds.
const EVERY_S: u32 = 10;

/// Registers the page and its parts.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/tonight", web::get().to(show))
        .route("/tonight/now", web::get().to(show_now))
        .route("/tonight/messages", web::get().to(messages::show))
        .route("/tonight/hold", web::post().to(hold))
        .route("/tonight/release", web::post().to(release));
}

/// What has just been done.
#[derive(Debug, Deserialize)]
struct TonightQuery {
    done: Option<String>,
}

async fn show(visit: Visit, query: web::Query<TonightQuery>) -> HttpResponse {
    let text = html! {
        h1 { "Tonight" }
        @match query.done.as_deref() {
            Some("held") => div.notice.warn role="status" { "Sending is stopped. What gateways had already been handed can't be called back." },
            Some("started") => div.notice.good role="status" { "The campaign is started. It is listed below as long as it runs." },
            Some("released") => div.notice.good role="status" { "Sending goes on." },
            _ => {}
        }
        (switch::form(&visit))
        div data-load={ (PAGES) "/tonight/now" } data-every=(EVERY_S) data-ready { (now(&visit).await) }
        @if visit.may(Right::SeeMessages) {
            section.card {
                h2 { "Messages that wait" }
                div data-load={ (PAGES) "/tonight/messages" } aria-busy="true" {
                    p { a href={ (PAGES) "/tonight/messages" } { "Look through the customers for messages that wait" } }
                }
            }
        }
    };
    visit.page("Tonight", Place::Tonight, &text)
}

/// The part of the page that goes with the time.
async fn show_now(visit: Visit) -> HttpResponse {
    layout::response(&now(&visit).await)
}

async fn now(visit: &Visit) -> Markup {
    let api = &visit.api;
    let (cluster, holds, campaigns, audit, refused) = join5(
        api.get("/v1/cluster"),
        api.get("/v1/holds"),
        api.get("/v1/campaigns"),
        api.query("/v1/audit", &AuditQuery { limit: Some(200), ..AuditQuery::default() }),
        api.query("/v1/events/recent", &RecentEventsQuery { limit: Some(1), ..RecentEventsQuery::default() }),
    )
    .await;
    html! {
        (verdict(cluster.as_ref().ok(), holds.as_ref().ok()))
        @match &holds {
            Ok(holds) => (switch::held(visit, holds)),
            Err(why) => (refusal("What is stopped", why)),
        }
        div.columns {
            div {
                @match &cluster {
                    Ok(cluster) => { (nodes::gateways(visit, cluster)) (nodes::nodes(visit, cluster)) }
                    Err(why) => section.card { h2 { "Nodes and gateways" } (refusal("The cluster", why)) }
                }
            }
            div {
                @match &campaigns {
                    Ok(campaigns) => (messages::campaigns(visit, campaigns)),
                    Err(why) => section.card { h2 { "Campaigns" } (refusal("Campaigns", why)) }
                }
                @match &audit {
                    Ok(audit) => (changes::section(visit, audit)),
                    Err(why) => section.card { h2 { "What changed last" } (refusal("Changes", why)) }
                }
                @if let Ok(refused) = &refused { (refusals(refused)) }
            }
        }
    }
}

/// The answer to "is anything wrong?", in one line.
fn verdict(cluster: Option<&ClusterAnswer>, holds: Option<&HoldsAnswer>) -> Markup {
    let mut wrong: Vec<String> = Vec::new();
    if let Some(cluster) = cluster {
        if !cluster.ready {
            wrong.push(format!(
                "this node does not serve: {}",
                cluster.not_ready.as_deref().unwrap_or_default()
            ));
        }
        let agreed = &cluster.agreed;
        if !agreed.majority {
            wrong.push("the nodes have no majority, so nothing can be changed in the cluster".to_owned());
        }
        let down = agreed.members.iter().filter(|one| one.down);
        wrong.extend(down.map(|one| format!("node {} is down", one.node)));
        wrong.extend(cluster.token_warnings.iter().cloned());
        let gateways = cluster.gateways.iter().filter(|one| !one.up);
        wrong.extend(gateways.map(|one| format!("the gateway of {} does not answer", one.channel)));
        wrong.extend(cluster.access_warning.as_deref().map(str::to_owned));
    }
    let is_held = holds.is_some_and(|holds| !holds.holds.is_empty());
    html! {
        @if !wrong.is_empty() {
            div.notice.bad role="status" { strong { "Look at this: " } (wrong.join("; ")) "." }
        } @else if cluster.is_some() && !is_held {
            div.notice.good role="status" { "All is well: every node and every gateway answers." }
        }
    }
}

/// `POST /console/tonight/hold`
async fn hold(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let (scope, id) = form.text("what").split_once(':').unwrap_or((form.text("what"), ""));
    if form.text("reason").is_empty() {
        return Err(Problem::bad("bad_text", "say why: whoever comes next has to know").into());
    }
    let scope = serde_json::from_value(scope.into())
        .map_err(|_| Problem::bad("bad_hold", "the form does not say what to stop; load the page again"))?;
    let id = (!id.is_empty()).then(|| id.into());
    let wanted =
        HoldBody { scope, id, reason: form.text("reason").into(), by: Some(visit.caller.name().into()) };
    visit.api.send(Method::POST, "/v1/holds", &wanted).await?;
    Ok(lead_to(&format!("{PAGES}/tonight?done=held")))
}

/// `POST /console/tonight/release`
async fn release(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let path = format!("/v1/holds/{}", encode(form.text("hold")));
    visit.api.send(Method::DELETE, &path, &()).await?;
    Ok(lead_to(&format!("{PAGES}/tonight?done=released")))
}
