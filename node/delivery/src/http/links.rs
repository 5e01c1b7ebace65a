//! What happens when a customer follows a link of a message: a click counts, and marketing ends where the customer says so.
//!
//! The link itself is the proof of who asks, so no token is needed. A mail program that ends a subscription by itself (RFC 8058) posts to the
//! same address that people open. Leaves out how links are written ([`crate::gateway::links`]).

mod page;
mod words;
mod scanners;

use crate::gateway::Gateway;
use crate::gateway::links::PATH;
use crate::gateway::links::token::{LinkPurpose, SignedLink};
use actix_web::http::header::{
    ACCEPT_LANGUAGE, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY,
};
use actix_web::{HttpRequest, HttpResponse, rt, web};
use actors::Name;
use actors::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, MARKETING};
use actors::base::response::ResponseKind;
use actors::command::Command;
use actors::command::respond::Response;
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::customer::{load_view, record_consents};
use node_web::error::Problem;
use page::Preferences;
use scanners::{OpenedLinks, SCANNED_WITHIN_MS};
use serde::Deserialize;
use std::sync::LazyLock;
use tokio::time::Instant;
use words::Words;

/// What one link can say at most: a form of a few fields.
const FORM_BYTES_MAX: usize = 4_096;
/// Nothing is loaded, no script runs, and the form leads back here.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Shared by all threads that answer.
static OPENED: LazyLock<OpenedLinks> = LazyLock::new(OpenedLinks::default);

/// Registers the address that links begin with.
pub fn configure(app: &mut web::ServiceConfig) {
    let links = web::resource(format!("{PATH}{{link}}"))
        .app_data(web::FormConfig::default().limit(FORM_BYTES_MAX))
        .route(web::get().to(open))
        .route(web::post().to(change));
    app.service(links);
}

/// What somebody, or a mail program, chose.
#[derive(Debug, Default, Deserialize)]
struct Choice {
    /// `One-Click`: a mail program ends the subscription.
    #[serde(rename = "List-Unsubscribe")]
    one_click: Option<String>,
    /// Which channel, or `any`.
    channel: Option<String>,
    /// `yes` or `no`.
    may: Option<String>,
}

async fn open(
    request: HttpRequest,
    core: web::Data<Core>,
    path: web::Path<String>,
) -> Result<HttpResponse, Problem> {
    let link = read(&core, &path).await?;
    let opened_at = OPENED.note(&link);
    let LinkPurpose::Click { to } = link.purpose else {
        return show(&request, &core, &link, false).await;
    };
    let Some(target) = core.state::<Gateway>().links.target(to).await? else { return Err(no_link()) };
    // Nobody waits for us to count. The same click comes to nothing the second time.
    rt::spawn(async move {
        if let Err(error) = count_click(&core, &link, opened_at).await {
            tracing::warn!(%error, customer = link.customer.pseudonym(), "a click was not counted");
        }
    });
    Ok(HttpResponse::Found()
        .insert_header((LOCATION, &*target))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((REFERRER_POLICY, "no-referrer"))
        .finish())
}

/// Counts a click, unless it is a scanner's.
async fn count_click(core: &Core, link: &SignedLink, opened_at: Instant) -> Result<(), Problem> {
    let (id, now) = (link.contact_id(), (core.clock)());
    let (_, view) = load_view(core, &link.customer).await?;
    let contact = view.contacts.iter().find(|contact| contact.contact_id == id);
    let is_new =
        contact.is_some_and(|one| one.sent_at.is_none_or(|at| now.since_ms(at) <= SCANNED_WITHIN_MS));
    if !(is_new && OPENED.is_scan(link, opened_at).await) {
        let click = Response::to_contact(&id, ResponseKind::Clicked, now);
        core.router.call(&link.customer, Command::Respond(click), Priority::Event).await?;
    }
    Ok(())
}

async fn change(
    request: HttpRequest,
    core: web::Data<Core>,
    path: web::Path<String>,
    choice: Option<web::Form<Choice>>,
) -> Result<HttpResponse, Problem> {
    let link = read(&core, &path).await?;
    if link.purpose != LinkPurpose::Preferences {
        return Err(no_link());
    }
    let choice = choice.map(web::Form::into_inner).unwrap_or_default();
    let channel: Name = match (&choice.one_click, &choice.channel) {
        (None, Some(channel)) => known_channel(&core, channel)?,
        _ => {
            let (_, view) = load_view(&core, &link.customer).await?;
            let id = link.contact_id();
            let contact = view.contacts.iter().find(|contact| *contact.contact_id == *id);
            contact.map_or_else(|| ANY_CHANNEL.into(), |contact| contact.channel.clone())
        }
    };
    let state = match choice.may.as_deref() {
        Some("yes") if choice.one_click.is_none() => ConsentState::Granted,
        _ => ConsentState::Withdrawn,
    };
    let record = ConsentRecord {
        purpose: MARKETING.into(),
        channel,
        state,
        basis: None,
        source: Some("link in a message".to_owned()),
        text_version: None,
        at: (core.clock)(),
        expires_at: None,
    };
    record_consents(&core, &link.customer, vec![record], Priority::Care).await?;
    show(&request, &core, &link, true).await
}

async fn read(core: &Core, text: &str) -> Result<SignedLink, Problem> {
    core.state::<Gateway>().links.read(text).await?.ok_or_else(no_link)
}

fn no_link() -> Problem {
    Problem::missing("unknown_link", "this link is not whole; open it from the message once more")
}

fn known_channel(core: &Core, channel: &str) -> Result<Name, Problem> {
    if channel == ANY_CHANNEL {
        return Ok(ANY_CHANNEL.into());
    }
    Ok(core.node.require_playbook()?.playbook.vocabulary.channel(&channel.into())?)
}

async fn show(
    request: &HttpRequest,
    core: &Core,
    link: &SignedLink,
    is_saved: bool,
) -> Result<HttpResponse, Problem> {
    let (_, view) = load_view(core, &link.customer).await?;
    let playbook = core.node.require_playbook()?.playbook;
    let wanted = request.headers().get(ACCEPT_LANGUAGE).and_then(|languages| languages.to_str().ok());
    let own = playbook.languages.tag.and_then(|tag| playbook.dictionary.id(tag));
    let own = own.and_then(|tag| view.tags.iter().find(|known| known.id == *tag));
    let own = own.and_then(|known| known.value.as_text());
    let words = Words::of(own.into_iter().chain(wanted));
    let page = Preferences::of(&view, &playbook, (core.clock)()).page(words, is_saved);
    Ok(HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/html; charset=utf-8"))
        .insert_header((CONTENT_SECURITY_POLICY, POLICY))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((REFERRER_POLICY, "no-referrer"))
        .body(page.into_string()))
}
