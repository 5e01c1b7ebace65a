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
use actix_web::{HttpMessage, HttpRequest, HttpResponse, rt, web};
use engine::command::Command;
use engine::command::respond::Response;
use engine::command::view::CustomerView;
use node_runtime::routing::Priority;
use node_web::customer::{load_view, record_consents};
use node_web::error::Problem;
use node_web::{Core, HeadRequest};
use page::Preferences;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, MARKETING};
use playbook::base::response::ResponseKind;
use playbook::lawful::needs_consent;
use playbook::{Name, Playbook, Timestamp};
use scanners::{OpenedLinks, SCANNED_WITHIN_MS};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use tokio::time::Instant;
use words::Words;

/// What one link can say at most: a form of a few fields.
const FORM_BYTES_MAX: usize = 4_096;
/// The source of the consents that are changed here.
const SOURCE: &str = "link in a message";
/// Nothing is loaded, no script runs, and the form leads back here.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// What a browser encodes of an `href`, beside all that is not ASCII.
const NOT_IN_URLS: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>');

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
    /// Which purpose. Left out: that of the message, or for `any` channel all.
    purpose: Option<String>,
    /// `yes` or `no`.
    may: Option<String>,
}

async fn open(
    request: HttpRequest,
    core: web::Data<Core>,
    path: web::Path<String>,
) -> Result<HttpResponse, Problem> {
    let link = read(&core, &path).await?;
    // Previews and scanners ask by HEAD.
    let opened_at = (!request.extensions().contains::<HeadRequest>()).then(|| OPENED.note(&link));
    if link.purpose == LinkPurpose::Preferences {
        return show(&request, &core, &link, false).await;
    }
    let target = core.state::<Gateway>().links.targets.get(&link.customer, link.purpose, (core.clock)());
    let target = target.await?.ok_or_else(|| Problem::not_found("unknown_link", "this link has expired"))?;
    if let Some(opened_at) = opened_at {
        // Nobody waits for us to count. The same click comes to nothing the second time.
        rt::spawn(async move {
            if let Err(error) = count_click(&core, &link, opened_at).await {
                tracing::warn!(%error, customer = link.customer.pseudonym(), "a click was not counted");
            }
        });
    }
    Ok(HttpResponse::Found()
        .insert_header((LOCATION, utf8_percent_encode(&target, NOT_IN_URLS).to_string()))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((REFERRER_POLICY, "no-referrer"))
        .finish())
}

/// Counts a click, unless it is a scanner's.
async fn count_click(core: &Core, link: &SignedLink, opened_at: Instant) -> Result<(), Problem> {
    let now = (core.clock)();
    let (_, view) = load_view(core, &link.customer).await?;
    let Some(contact) = view.contacts.iter().find(|contact| link.belongs_to(&contact.contact_id)) else {
        return Ok(());
    };
    let is_new = contact.sent_at.is_none_or(|at| now.since_ms(at) <= SCANNED_WITHIN_MS);
    if !(is_new && OPENED.is_scan(link, opened_at).await) {
        let click = Response::to_contact(&contact.contact_id, ResponseKind::Clicked, now);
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
    let choice = if choice.one_click.is_some() { Choice::default() } else { choice };
    let (origin, view) = load_view(&core, &link.customer).await?;
    // Without a revision the customer was erased, and a consent record would bring the id back.
    if origin.revision() > 0 {
        let playbook = core.node.require_playbook()?.playbook;
        let records = records_of(&choice, &link, &view, &playbook, (core.clock)())?;
        record_consents(&core, &link.customer, records, Priority::Care).await?;
    }
    show(&request, &core, &link, true).await
}

async fn read(core: &Core, text: &str) -> Result<SignedLink, Problem> {
    core.state::<Gateway>().links.verify(text).await?.ok_or_else(no_link)
}

fn no_link() -> Problem {
    Problem::not_found("unknown_link", "this link is incomplete; open it from the message again")
}

/// What a choice means. What it leaves open is taken from the message; if that is forgotten, an opt-out is about everything.
fn records_of(
    choice: &Choice,
    link: &SignedLink,
    view: &CustomerView,
    playbook: &Playbook,
    now: Timestamp,
) -> Result<Vec<ConsentRecord>, Problem> {
    let contact = view.contacts.iter().find(|contact| link.belongs_to(&contact.contact_id));
    let of_message = contact.map(|contact| &contact.purpose).filter(|purpose| needs_consent(purpose));
    let channel = match choice.channel.as_deref() {
        Some(ANY_CHANNEL) => ANY_CHANNEL.into(),
        Some(channel) => playbook.vocabulary.normalize_channel(&channel.into())?,
        None => contact.map_or_else(|| ANY_CHANNEL.into(), |contact| contact.channel.clone()),
    };
    let all: BTreeSet<&Name> = playbook.vocabulary.messaging_purposes.iter().chain(of_message).collect();
    let named =
        choice.purpose.as_deref().and_then(|named| all.iter().copied().find(|purpose| ***purpose == *named));
    let record = |purpose: &str| ConsentRecord::withdrawal(purpose, &channel, SOURCE, now);
    if choice.may.as_deref() == Some("yes") {
        if choice.purpose.is_some() && named.is_none() {
            return Err(Problem::bad_request(
                "bad_request",
                "this link can allow only the messages that its page lists",
            ));
        }
        let purpose = named.or(of_message).map_or(MARKETING, |purpose| purpose);
        return Ok(vec![ConsentRecord { state: ConsentState::Granted, ..record(purpose) }]);
    }
    let is_of_message = choice.purpose.is_none() && *channel != *ANY_CHANNEL;
    Ok(match named.or(of_message.filter(|_| is_of_message)) {
        Some(purpose) => vec![record(purpose)],
        None => all.into_iter().map(|purpose| record(purpose)).collect(),
    })
}

async fn show(
    request: &HttpRequest,
    core: &Core,
    link: &SignedLink,
    is_saved: bool,
) -> Result<HttpResponse, Problem> {
    let (origin, view) = load_view(core, &link.customer).await?;
    let playbook = core.node.require_playbook()?.playbook;
    let wanted = request.headers().get(ACCEPT_LANGUAGE).and_then(|languages| languages.to_str().ok());
    let own = playbook.languages.tag.and_then(|tag| playbook.dictionary.id(tag));
    let own = own.and_then(|tag| view.tags.iter().find(|known| known.id == *tag));
    let own = own.and_then(|known| known.value.as_text());
    let words = Words::of(own.into_iter().chain(wanted));
    let contact = view.contacts.iter().find(|contact| link.belongs_to(&contact.contact_id));
    let page = match origin.revision() {
        0 => page::of_nobody(words),
        _ => Preferences::of(&view, contact.map(|contact| &contact.purpose), &playbook, (core.clock)())
            .page(words, is_saved),
    };
    Ok(HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/html; charset=utf-8"))
        .insert_header((CONTENT_SECURITY_POLICY, POLICY))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((REFERRER_POLICY, "no-referrer"))
        .body(page.into_string()))
}
