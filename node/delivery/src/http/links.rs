//! Handles the links in messages: counts clicks, and lets customers unsubscribe.
//!
//! The signed link authenticates the customer, so no token is needed. A mail client's one-click unsubscribe (RFC 8058) posts to the same
//! URL that people open. Links are created in [`crate::gateway::links`].

mod page;
mod translations;
pub(crate) mod scanners;

use crate::gateway::Gateway;
use crate::gateway::links::token::{LinkPurpose, SignedLink};
use actix_web::http::header::{
    ACCEPT_LANGUAGE, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY,
};
use actix_web::{HttpMessage, HttpRequest, HttpResponse, rt, web};
use engine::inputs::response::Response;
use engine::profile::unsubscribes::in_reply_to;
use engine::rendering::links::PATH;
use engine::turn::Command;
use engine::turn::view::CustomerView;
use node_runtime::effects;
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
use tokio::time::Instant;
use translations::PageTexts;

/// The body limit of the preferences form, which has only a few fields.
const FORM_BYTES_MAX: usize = 4_096;
/// The source of the consents that are changed here.
const SOURCE: &str = "link in a message";
/// The content security policy: no external resources, no scripts, and forms post only to this origin.
const CSP: &str = "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The ASCII characters that a browser percent-encodes in an `href`.
const URL_ENCODE_SET: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>');

/// Registers the route of links.
pub fn configure(app: &mut web::ServiceConfig) {
    let links = web::resource(format!("{PATH}{{link}}"))
        .app_data(web::FormConfig::default().limit(FORM_BYTES_MAX))
        .route(web::get().to(open))
        .route(web::post().to(change));
    app.service(links);
}

/// The form that a customer or a mail client submits.
#[derive(Debug, Default, Deserialize)]
struct PreferenceForm {
    /// `One-Click` when a mail client unsubscribes.
    #[serde(rename = "List-Unsubscribe")]
    one_click: Option<String>,
    /// A channel, or `any`.
    channel: Option<String>,
    /// Defaults to the message's purpose, or to all purposes for the channel `any`.
    purpose: Option<String>,
    /// `yes` grants consent, and `no` withdraws it.
    #[serde(rename = "may")]
    consent: Option<String>,
}

async fn open(
    request: HttpRequest,
    core: web::Data<Core>,
    path: web::Path<String>,
) -> Result<HttpResponse, Problem> {
    let link = verify_link(&core, &path).await?;
    // Link previews and scanners use HEAD, which is not a click.
    let opened_at =
        (!request.extensions().contains::<HeadRequest>()).then(|| core.state::<OpenedLinks>().record(&link));
    if link.purpose == LinkPurpose::Preferences {
        return show(&request, &core, &link, false).await;
    }
    let target = core.state::<Gateway>().links.targets.get(&link.customer, link.purpose, (core.clock)());
    let target = target.await?.ok_or_else(|| Problem::not_found("unknown_link", "this link has expired"))?;
    if let Some(opened_at) = opened_at {
        // Count in the background, so that the redirect does not wait. A repeated click has no effect.
        rt::spawn(async move {
            if let Err(error) = count_click(&core, &link, opened_at).await {
                tracing::warn!(%error, customer = link.customer.pseudonym(), "a click was not counted");
            }
        });
    }
    Ok(HttpResponse::Found()
        .insert_header((LOCATION, utf8_percent_encode(&target, URL_ENCODE_SET).to_string()))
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
    let is_recent = contact.sent_at.is_none_or(|at| now.since_ms(at) <= SCANNED_WITHIN_MS);
    if !(is_recent && core.state::<OpenedLinks>().is_scan(link, opened_at).await) {
        let click = Response::to_contact(&contact.contact_id, ResponseKind::Clicked, now);
        core.router.call(&link.customer, Command::Respond(click), Priority::Event).await?;
    }
    Ok(())
}

async fn change(
    request: HttpRequest,
    core: web::Data<Core>,
    path: web::Path<String>,
    form: Option<web::Form<PreferenceForm>>,
) -> Result<HttpResponse, Problem> {
    let link = verify_link(&core, &path).await?;
    if link.purpose != LinkPurpose::Preferences {
        return Err(invalid_link());
    }
    let form = form.map(web::Form::into_inner).unwrap_or_default();
    let form = if form.one_click.is_some() { PreferenceForm::default() } else { form };
    effects::track(async {
        record_preferences(&core, &link, &form).await?;
        show(&request, &core, &link, true).await.map_err(Problem::after_effects)
    })
    .await
}

async fn record_preferences(core: &Core, link: &SignedLink, form: &PreferenceForm) -> Result<(), Problem> {
    let (origin, view) = load_view(core, &link.customer).await?;
    // Revision 0 means that the customer was erased, and a consent record would recreate them.
    if origin.revision() > 0 {
        let playbook = core.node.require_playbook()?.playbook;
        let records = consent_records(form, link, &view, &playbook, (core.clock)())?;
        record_consents(core, &link.customer, records, Priority::Care).await?;
    }
    Ok(())
}

async fn verify_link(core: &Core, text: &str) -> Result<SignedLink, Problem> {
    core.state::<Gateway>().links.verify(text).await?.ok_or_else(invalid_link)
}

fn invalid_link() -> Problem {
    Problem::not_found("unknown_link", "this link is incomplete; open it from the message again")
}

/// The consent records for a submitted form. Missing fields default to those of the message; if that has expired, an opt-out covers
/// everything.
fn consent_records(
    form: &PreferenceForm,
    link: &SignedLink,
    view: &CustomerView,
    playbook: &Playbook,
    now: Timestamp,
) -> Result<Vec<ConsentRecord>, Problem> {
    let contact = view.contacts.iter().find(|contact| link.belongs_to(&contact.contact_id));
    let message_purpose = contact.map(|contact| &contact.purpose).filter(|purpose| needs_consent(purpose));
    let channel = match form.channel.as_deref() {
        Some(ANY_CHANNEL) => ANY_CHANNEL.into(),
        Some(channel) => playbook.vocabulary.normalize_channel(&channel.into())?,
        None => contact.map_or_else(|| ANY_CHANNEL.into(), |contact| contact.channel.clone()),
    };
    let purposes: BTreeSet<&Name> =
        playbook.vocabulary.messaging_purposes.iter().chain(message_purpose).collect();
    let selected_purpose =
        form.purpose.as_deref().and_then(|name| purposes.iter().copied().find(|purpose| ***purpose == *name));
    let record =
        |purpose: &str| ConsentRecord::withdrawal(purpose, &channel, SOURCE, ConsentRecord::undated());
    if form.consent.as_deref() == Some("yes") {
        if form.purpose.is_some() && selected_purpose.is_none() {
            return Err(Problem::bad_request(
                "bad_request",
                "this link can allow only the messages that its page lists",
            ));
        }
        let purpose = selected_purpose.or(message_purpose).map_or(MARKETING, |purpose| purpose);
        return Ok(vec![ConsentRecord { state: ConsentState::Granted, at: now, ..record(purpose) }]);
    }
    let basis = contact.map(|contact| format!("used the link{}", in_reply_to(&contact.contact_id)));
    let record = |purpose: &str| ConsentRecord { basis: basis.clone(), ..record(purpose) };
    let uses_message_purpose = form.purpose.is_none() && *channel != *ANY_CHANNEL;
    Ok(match selected_purpose.or(message_purpose.filter(|_| uses_message_purpose)) {
        Some(purpose) => vec![record(purpose)],
        None => purposes.into_iter().map(|purpose| record(purpose)).collect(),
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
    let accept_language =
        request.headers().get(ACCEPT_LANGUAGE).and_then(|languages| languages.to_str().ok());
    let language_tag_id = playbook.languages.tag.and_then(|tag| playbook.dictionary.id(tag));
    let language_tag = language_tag_id.and_then(|tag| view.tags.iter().find(|stored| stored.id == *tag));
    let customer_language = language_tag.and_then(|stored| stored.value.as_text());
    let texts = PageTexts::for_languages(customer_language.into_iter().chain(accept_language));
    let contact = view.contacts.iter().find(|contact| link.belongs_to(&contact.contact_id));
    let page = match origin.revision() {
        0 => page::for_erased_customer(texts, &playbook),
        _ => Preferences::new(&view, contact.map(|contact| &contact.purpose), &playbook, (core.clock)())
            .page(texts, &playbook, is_saved),
    };
    Ok(HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/html; charset=utf-8"))
        .insert_header((CONTENT_SECURITY_POLICY, CSP))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((REFERRER_POLICY, "no-referrer"))
        .body(page.into_string()))
}
