//! The context of a page request: the user and their form submissions.

use crate::api_client::{ApiError, LocalApi, PageClient};
use crate::form::{CONFIRMED_FIELD, Form, IDEMPOTENCY_FIELD, TOKEN_FIELD};
use crate::formatting::Formatter;
use crate::layout;
use crate::layout::MenuItem;
use crate::playbook::working_draft;
use crate::sign_in::outage_text;
use crate::submission;
use crate::table::download::{self, CsvFile};
use crate::ui::{self, Confirm, Tone};
use actix_web::dev::Payload;
use actix_web::error::InternalError;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, SET_COOKIE};
use actix_web::{FromRequest, HttpMessage, HttpRequest, HttpResponse, web};
use aws_lc_rs::hmac;
use maud::{Html, html};
use node_api::url::encode;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::access::token::new_secret;
use node_web::admission::require;
use node_web::error::Problem;
use node_web::page_session::{CONSOLE_PREFIX, ProviderOutage, cookie, is_encrypted, set_cookie};
use node_web::{Core, request};
use playbook::base::customer_id::CustomerId;
use std::cell::RefCell;
use std::future::{Ready, ready};
use std::rc::Rc;
use subtle::ConstantTimeEq;

/// The cookie with the CSRF token, which every form repeats. Other sites can't read it, so they can't forge a form.
const CSRF_COOKIE: &str = "rapport_form";
/// The cookie that carries a message across a redirect. Unlike a query, another site can't write it.
pub const NOTICE_COOKIE: &str = "rapport_notice";
/// A message of this length still fits into a cookie after percent-encoding.
const NOTICE_CHARS_MAX: usize = 300;

/// The request, user and services that a page handler works with.
pub struct PageContext {
    pub request: HttpRequest,
    pub core: web::Data<Core>,
    pub caller: Caller,
    /// Calls the API on behalf of the user.
    pub api: PageClient,
    pub formatter: Formatter,
    csrf_token: String,
    is_new_csrf_token: bool,
    csv_files: RefCell<Vec<CsvFile>>,
}

/// The decoded `{id}` of a page's path.
#[derive(serde::Deserialize)]
pub struct IdPath {
    pub id: String,
}

#[derive(serde::Deserialize)]
pub struct ActionPath {
    pub id: String,
    pub verb: String,
}

impl PageContext {
    /// Unlike the extractor, this also accepts a user who has not signed in.
    pub fn new(request: &HttpRequest) -> Result<PageContext, ApiError> {
        let core = request.app_data::<web::Data<Core>>().expect("Core is registered as app data").clone();
        let api = Rc::clone(
            request.app_data::<Rc<LocalApi>>().expect("the API client is registered with the pages"),
        );
        let caller = request.extensions().get::<Caller>().cloned().unwrap_or(Caller::Unauthenticated);
        let existing_token = cookie(request.headers(), CSRF_COOKIE).map(str::to_owned);
        let is_new_csrf_token = existing_token.is_none();
        let csrf_token =
            existing_token.map_or_else(|| new_secret().map_err(|error| ApiError::internal(&error)), Ok)?;
        let playbook = working_draft::playbook(request).or_else(|| Some(core.node.playbook()?.playbook));
        Ok(PageContext {
            api: PageClient::new(api, core.clone(), caller.clone(), request.clone()),
            formatter: Formatter::new((core.clock)().ms(), playbook),
            request: request.clone(),
            core,
            caller,
            csrf_token,
            is_new_csrf_token,
            csv_files: RefCell::default(),
        })
    }

    /// Whether the user has a right.
    pub fn may(&self, right: Right) -> bool {
        self.caller.has_right(right)
    }

    /// Rejects a user who lacks a right, as the API would. For pages that read the node's state without calling the API.
    pub fn require(&self, right: Right) -> Result<(), ApiError> {
        Ok(require(&self.caller, right)?)
    }

    /// Renders `body` in the page layout, below any message left by [`Self::redirect_with_notice`].
    pub fn page(&self, title: &str, menu_item: MenuItem, body: &Html) -> HttpResponse {
        let message = self.notice();
        let body = html! {
            @if let Some(message) = &message { (ui::notice(Tone::Good, message)) }
            @if self.api.is_incomplete() {
                (ui::notice(Tone::Warn, "Some items can't be read and are not shown. Ask an operator to check the node's log."))
            }
            (body)
        };
        let response = self.respond(&layout::page(self, title, menu_item, &body));
        if message.is_some() { self.with_notice("", response) } else { response }
    }

    /// Like [`Self::page`], but with status 422 if the form has errors.
    pub fn form_page(&self, title: &str, menu_item: MenuItem, body: &Html, form: &Form) -> HttpResponse {
        let mut response = self.page(title, menu_item, body);
        if !form.is_valid() {
            *response.status_mut() = StatusCode::UNPROCESSABLE_ENTITY;
        }
        response
    }

    /// Renders a confirmation page. Its button posts the same form to the same URL, with [`Form::is_confirmed`] true.
    pub fn confirm(&self, form: &Form, menu_item: MenuItem, prompt: &Confirm<'_>) -> HttpResponse {
        let body = html! {
            form.card.dialog method="post" action=(self.request.uri().path_and_query().map_or("", |target| target.as_str())) {
                h1 { (prompt.title) }
                (prompt.body)
                @if form.has(IDEMPOTENCY_FIELD) { input type="hidden" name=(IDEMPOTENCY_FIELD) value=(form.idempotency_key()); }
                (self.form_fields())
                (form.hidden(&[]))
                input type="hidden" name=(CONFIRMED_FIELD) value="true";
                div.actions {
                    button.primary.danger[prompt.tone == Tone::Bad] { (prompt.button) }
                    (ui::link_button(prompt.back, "Go back", ""))
                }
            }
        };
        self.page(prompt.title, menu_item, &body)
    }

    /// Redirects after a change. The next page shows the message, once.
    pub fn redirect_with_notice(&self, path: &str, message: &str) -> HttpResponse {
        self.with_notice(message, layout::redirect_to(path))
    }

    /// Leaves a message for the next page. An empty one removes it.
    pub fn with_notice(&self, message: &str, response: HttpResponse) -> HttpResponse {
        let message: String = message.chars().take(NOTICE_CHARS_MAX).collect();
        self.with_cookie(NOTICE_COOKIE, &encode(&message), response)
    }

    /// The message that the previous request has left.
    pub fn notice(&self) -> Option<String> {
        cookie(self.request.headers(), NOTICE_COOKIE).and_then(request::percent_decoded)
    }

    pub fn is_signed_in(&self) -> bool {
        !matches!(self.caller, Caller::Unauthenticated)
    }

    /// Whether the next request will come from the same user with the same anti-forgery token.
    pub fn has_session(&self) -> bool {
        self.is_signed_in() && !self.is_new_csrf_token && !self.request.path().starts_with("/console/sign-")
    }

    /// Redirects to the sign-in page, which returns to this page afterwards.
    pub fn redirect_to_sign_in(&self) -> HttpResponse {
        layout::redirect_to(&format!(
            "{CONSOLE_PREFIX}/sign-in?to={}",
            encode(&self.request.uri().to_string())
        ))
    }

    /// A signature that can be computed only for this user in this browser.
    pub fn sign<'a>(&'a self, parts: impl IntoIterator<Item = &'a [u8]>) -> hmac::Tag {
        let mut context =
            hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, self.csrf_token.as_bytes()));
        for part in [self.caller.name(), self.caller.role()].map(str::as_bytes).into_iter().chain(parts) {
            context.update(&(part.len() as u64).to_le_bytes());
            context.update(part);
        }
        context.sign()
    }

    /// Responds with a page or fragment, or with a CSV file if the user requested a table's download.
    pub fn respond(&self, page: &Html) -> HttpResponse {
        let mut files = self.csv_files.take();
        if self.query().text("csv") == download::ALL && !files.is_empty() {
            return download::archive(&files);
        }
        if let Some(file) = files.pop() {
            return download::single(file);
        }
        let response = layout::response(page);
        if self.is_new_csrf_token {
            self.with_cookie(CSRF_COOKIE, &self.csrf_token, response)
        } else {
            response
        }
    }

    /// Makes [`Self::respond`] send this file.
    pub fn attach_csv(&self, name: &str, csv: String) {
        self.csv_files.borrow_mut().push((name.to_owned(), csv));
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

    /// The customer id in the page's path.
    pub fn customer_id(&self) -> Result<CustomerId, Problem> {
        request::customer_id(&self.request, "/console/customers/{id}")
    }

    /// A form of one button, which posts `fields`.
    pub fn button(&self, action: &str, label: &str, class: &str, fields: &[(&str, &str)]) -> Html {
        html! {
            form.inline method="post" action=(action) {
                (self.form_fields())
                @for (name, value) in fields { input type="hidden" name=(name) value=(value); }
                button.(class) { (label) }
            }
        }
    }

    /// Whether the browser's connection uses TLS.
    pub fn is_encrypted(&self) -> bool {
        is_encrypted(self.request.head(), self.core.options.http_tls_certificate.is_some())
    }

    /// The hidden fields that every form needs: the CSRF token and an idempotency key.
    pub fn form_fields(&self) -> Html {
        let idempotency_key = new_secret().unwrap_or_default();
        html! {
            input type="hidden" name=(TOKEN_FIELD) value=(self.csrf_token);
            input type="hidden" name=(IDEMPOTENCY_FIELD) value=(idempotency_key.trim_start_matches("rapport_"));
        }
    }

    /// Reads a submitted form and verifies its CSRF token.
    ///
    /// # Errors
    /// The token does not match, the body can't be read, or the form repeats an earlier submission.
    pub async fn read_form(&self, payload: web::Payload) -> Result<Form, ApiError> {
        // The body size limit for pages has already been enforced.
        let body = request::read_body(&self.request, &self.core, payload, usize::MAX).await?;
        let content_type =
            self.request.headers().get(CONTENT_TYPE).and_then(|content_type| content_type.to_str().ok());
        let form = Form::from_body(content_type.unwrap_or_default(), &body);
        let has_valid_token: bool =
            form.text(TOKEN_FIELD).as_bytes().ct_eq(self.csrf_token.as_bytes()).into();
        if has_valid_token && !self.is_new_csrf_token {
            Box::pin(submission::claim(self, &form)).await?;
            return Ok(form);
        }
        let detail = "this form has expired or comes from another browser; go back, reload the page, and send it again";
        Err(Problem::forbidden("foreign_origin", detail).into())
    }
}

/// Redirects a user who has not signed in to the sign-in page.
impl FromRequest for PageContext {
    type Error = actix_web::Error;
    type Future = Ready<Result<PageContext, actix_web::Error>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(match PageContext::new(request) {
            Ok(context) if !context.is_signed_in() => {
                if let Some(ProviderOutage(reason)) = request.extensions().get() {
                    let outage =
                        Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", outage_text(reason));
                    return ready(Err(ApiError::from(outage).into()));
                }
                Err(InternalError::from_response("not signed in", context.redirect_to_sign_in()).into())
            }
            context => context.map_err(Into::into),
        })
    }
}
