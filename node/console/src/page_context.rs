//! The context of a page request: the user and their form submissions.

use crate::api_client::{ApiError, LocalApi, PageClient};
use crate::form::{CONFIRMED_FIELD, Form, IDEMPOTENCY_FIELD, TOKEN_FIELD};
use crate::formatting::Formatter;
use crate::layout;
use crate::layout::MenuItem;
use crate::playbook::working_draft;
use crate::sign_in::outage_text;
use crate::submission;
use crate::ui::{self, Confirm, Tone};
use actix_web::dev::Payload;
use actix_web::error::InternalError;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, SET_COOKIE};
use actix_web::{FromRequest, HttpMessage, HttpRequest, HttpResponse, web};
use maud::{Markup, html};
use node_api::url::encode;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::access::token::new_secret;
use node_web::admission::require;
use node_web::error::Problem;
use node_web::page_session::{CONSOLE_PREFIX, ProviderOutage, cookie, is_encrypted, set_cookie};
use node_web::{Core, request};
use playbook::base::customer_id::CustomerId;
use ring::hmac;
use std::cell::Cell;
use std::future::{Ready, ready};
use std::rc::Rc;
use subtle::ConstantTimeEq;

/// The cookie whose value every form of this browser carries. Pages of other sites can't read it, so they can't make such a form.
const FORM: &str = "rapport_form";
/// The cookie that carries a message across a redirect. Unlike a query, another site can't write it.
pub const NOTICE: &str = "rapport_notice";
/// Percent-encoded, so many still fit into a cookie.
const NOTICE_CHARS_MAX: usize = 300;

/// Somebody who reads a page.
pub struct Visit {
    /// The request for the page.
    pub request: HttpRequest,
    pub core: web::Data<Core>,
    /// Who reads.
    pub caller: Caller,
    /// Asks the API for the reader.
    pub api: PageClient,
    pub formatter: Formatter,
    form: String,
    is_new: bool,
    csv: Cell<Option<(String, String)>>,
}

/// The decoded `{id}` of a page's path.
#[derive(serde::Deserialize)]
pub struct IdPath {
    pub id: String,
}

impl Visit {
    /// Also for somebody who has not signed in.
    pub fn of_anybody(request: &HttpRequest) -> Result<Visit, ApiError> {
        let core = request.app_data::<web::Data<Core>>().expect("a node that answers has them").clone();
        let api = Rc::clone(request.app_data::<Rc<LocalApi>>().expect("pages are registered with it"));
        let caller = request.extensions().get::<Caller>().cloned().unwrap_or(Caller::Unauthenticated);
        let known = cookie(request.headers(), FORM).map(str::to_owned);
        let is_new = known.is_none();
        let form = known.map_or_else(|| new_secret().map_err(|why| ApiError::internal(&why)), Ok)?;
        let playbook = working_draft::playbook(request).or_else(|| Some(core.node.playbook()?.playbook));
        Ok(Visit {
            api: PageClient::new(api, core.clone(), caller.clone(), request.clone()),
            formatter: Formatter::new((core.clock)().ms(), playbook),
            request: request.clone(),
            core,
            caller,
            form,
            is_new,
            csv: Cell::default(),
        })
    }

    /// Whether the reader has a right.
    pub fn may(&self, right: Right) -> bool {
        self.caller.has_right(right)
    }

    /// Refuses a reader who lacks a right, as the API would: for pages that show what the node knows without asking it.
    pub fn require(&self, right: Right) -> Result<(), ApiError> {
        Ok(require(&self.caller, right)?)
    }

    /// A page within the frame, below the message that [`Visit::done`] has left.
    pub fn page(&self, title: &str, place: MenuItem, body: &Markup) -> HttpResponse {
        let message = self.notice();
        let body = html! {
            @if let Some(message) = &message { (ui::notice(Tone::Good, message)) }
            @if self.api.is_incomplete() {
                (ui::notice(Tone::Warn, "Some items can't be read and are not shown. Ask an operator to check the node's log."))
            }
            (body)
        };
        let response = self.answer(&layout::page(self, title, place, &body));
        if message.is_some() { self.with_notice("", response) } else { response }
    }

    /// The same with the status 422 if the form has errors.
    pub fn form_page(&self, title: &str, place: MenuItem, body: &Markup, form: &Form) -> HttpResponse {
        let mut response = self.page(title, place, body);
        if !form.is_valid() {
            *response.status_mut() = StatusCode::UNPROCESSABLE_ENTITY;
        }
        response
    }

    /// Asks before an action. The answer posts the same form to the same address, and then [`Form::is_confirmed`].
    pub fn confirm(&self, form: &Form, place: MenuItem, step: &Confirm<'_>) -> HttpResponse {
        let body = html! {
            form.card.dialog method="post" action=(self.request.uri().path_and_query().map_or("", |own| own.as_str())) {
                h1 { (step.title) }
                (step.body)
                @if form.has(IDEMPOTENCY_FIELD) { input type="hidden" name=(IDEMPOTENCY_FIELD) value=(form.idempotency_key()); }
                (self.form_fields())
                (form.hidden(&[]))
                input type="hidden" name=(CONFIRMED_FIELD) value="true";
                div.actions {
                    button.primary.danger[step.tone == Tone::Bad] { (step.button) }
                    (ui::link_button(step.back, "Go back", ""))
                }
            }
        };
        self.page(step.title, place, &body)
    }

    /// Redirects after a change. The next page shows the message, once.
    pub fn done(&self, path: &str, message: &str) -> HttpResponse {
        self.with_notice(message, layout::redirect_to(path))
    }

    /// Leaves a message for the next page. An empty one removes it.
    pub fn with_notice(&self, message: &str, response: HttpResponse) -> HttpResponse {
        let message: String = message.chars().take(NOTICE_CHARS_MAX).collect();
        self.with_cookie(NOTICE, &encode(&message), response)
    }

    /// The message that the previous request has left.
    pub fn notice(&self) -> Option<String> {
        cookie(self.request.headers(), NOTICE).and_then(request::percent_decoded)
    }

    pub fn is_signed_in(&self) -> bool {
        !matches!(self.caller, Caller::Unauthenticated)
    }

    /// Whether the next request will come from the same user with the same anti-forgery token.
    pub fn has_session(&self) -> bool {
        self.is_signed_in() && !self.is_new && !self.request.path().starts_with("/console/sign-")
    }

    /// The user comes back to this page afterwards.
    pub fn lead_to_sign_in(&self) -> HttpResponse {
        layout::redirect_to(&format!(
            "{CONSOLE_PREFIX}/sign-in?to={}",
            encode(&self.request.uri().to_string())
        ))
    }

    /// A signature that can be computed only for this user in this browser.
    pub fn sign<'a>(&'a self, parts: impl IntoIterator<Item = &'a [u8]>) -> hmac::Tag {
        let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, self.form.as_bytes()));
        for part in [self.caller.name(), self.caller.role()].map(str::as_bytes).into_iter().chain(parts) {
            context.update(&(part.len() as u64).to_le_bytes());
            context.update(part);
        }
        context.sign()
    }

    /// A page or a part of one as it is, unless the reader has asked for one of its tables as a file.
    pub fn answer(&self, page: &Markup) -> HttpResponse {
        if let Some((name, csv)) = self.csv.take() {
            return HttpResponse::Ok()
                .content_type("text/csv; charset=utf-8")
                .insert_header((
                    CONTENT_DISPOSITION,
                    format!("attachment; filename=\"{}.csv\"", encode(&name)),
                ))
                .body(csv);
        }
        let response = layout::response(page);
        if self.is_new { self.with_cookie(FORM, &self.form, response) } else { response }
    }

    /// Has [`Visit::answer`] send this file.
    pub fn attach_csv(&self, name: &str, csv: String) {
        self.csv.set(Some((name.to_owned(), csv)));
    }

    /// An empty value removes the cookie.
    pub fn with_cookie(&self, name: &str, value: &str, mut response: HttpResponse) -> HttpResponse {
        if let Ok(cookie) = set_cookie(name, value, self.is_encrypted()).parse() {
            response.headers_mut().append(SET_COOKIE, cookie);
        }
        response
    }

    /// The query of the request.
    pub fn query(&self) -> Form {
        let mut query = Form::from_query(self.request.query_string());
        query.remove(submission::PARAMETER);
        query
    }

    /// The customer whose page this is.
    pub fn customer_id(&self) -> Result<CustomerId, Problem> {
        request::customer_id(&self.request, "/console/customers/{id}")
    }

    /// A form of one button, which posts `fields`.
    pub fn button(&self, action: &str, label: &str, class: &str, fields: &[(&str, &str)]) -> Markup {
        html! {
            form.inline method="post" action=(action) {
                (self.form_fields())
                @for (name, value) in fields { input type="hidden" name=(name) value=(value); }
                button.(class) { (label) }
            }
        }
    }

    /// Whether the reader's browser speaks TLS.
    pub fn is_encrypted(&self) -> bool {
        is_encrypted(self.request.head(), self.core.options.http_tls_certificate.is_some())
    }

    /// What every form of ours holds beside its own fields.
    pub fn form_fields(&self) -> Markup {
        let once = new_secret().unwrap_or_default();
        html! {
            input type="hidden" name=(TOKEN_FIELD) value=(self.form);
            input type="hidden" name=(IDEMPOTENCY_FIELD) value=(once.trim_start_matches("rapport_"));
        }
    }

    /// Reads a form that one of our pages made.
    ///
    /// # Errors
    /// It comes from elsewhere, can't be read, or repeats an earlier submission.
    pub async fn read_form(&self, payload: web::Payload) -> Result<Form, ApiError> {
        // The limits of pages are enforced already.
        let body = request::read_body(&self.request, &self.core, payload, usize::MAX).await?;
        let kind = self.request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let form = Form::from_body(kind.unwrap_or_default(), &body);
        let is_ours: bool = form.text(TOKEN_FIELD).as_bytes().ct_eq(self.form.as_bytes()).into();
        if is_ours && !self.is_new {
            Box::pin(submission::claim(self, &form)).await?;
            return Ok(form);
        }
        let detail = "this form has expired or comes from another browser; go back, reload the page, and send it again";
        Err(Problem::forbidden("foreign_origin", detail).into())
    }
}

/// Who has not signed in is asked to, and comes back to the page.
impl FromRequest for Visit {
    type Error = actix_web::Error;
    type Future = Ready<Result<Visit, actix_web::Error>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(match Visit::of_anybody(request) {
            Ok(visit) if !visit.is_signed_in() => {
                if let Some(ProviderOutage(why)) = request.extensions().get() {
                    let outage =
                        Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", outage_text(why));
                    return ready(Err(ApiError::from(outage).into()));
                }
                Err(InternalError::from_response("not signed in", visit.lead_to_sign_in()).into())
            }
            visit => visit.map_err(Into::into),
        })
    }
}
