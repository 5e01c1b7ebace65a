//! Somebody who reads a page, and what their forms send back.

use crate::formatting::Formatter;
use crate::layout;
use crate::layout::Place;
use crate::own_api::{ApiRefusal, OwnApi, PageClient};
use crate::sign_in::outage_text;
use actix_web::dev::Payload;
use actix_web::error::InternalError;
use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderValue, SET_COOKIE};
use actix_web::{FromRequest, HttpMessage, HttpRequest, HttpResponse, web};
use maud::{Markup, html};
use node_api::url::encode;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::access::token::new_secret;
use node_web::admission::require;
use node_web::error::Problem;
use node_web::page_session::{PAGES, ProviderOutage, cookie, is_encrypted, set_cookie};
use node_web::{Core, request};
use std::future::{Ready, ready};
use std::rc::Rc;
use subtle::ConstantTimeEq;

/// The cookie whose value every form of this browser carries. Pages of other sites can't read it, so they can't make such a form.
const FORM: &str = "rapport_form";
/// Where a form carries it.
const FORM_FIELD: &str = "form";
/// Where a form carries its own id: a second click on it is the same click.
const ONCE_FIELD: &str = "once";

/// Somebody who reads a page.
pub struct Visit {
    /// The request for the page.
    pub request: HttpRequest,
    /// What the node has.
    pub core: web::Data<Core>,
    /// Who reads.
    pub caller: Caller,
    /// Asks the API for the reader.
    pub api: PageClient,
    /// Tells what it answers.
    pub teller: Formatter,
    form: String,
    is_new: bool,
}

impl Visit {
    /// Also for somebody who has not signed in.
    ///
    /// # Errors
    /// The system has no chance to give.
    pub fn of_anybody(request: &HttpRequest) -> Result<Visit, ApiRefusal> {
        let core = request.app_data::<web::Data<Core>>().expect("a node that answers has them").clone();
        let api = Rc::clone(request.app_data::<Rc<OwnApi>>().expect("pages are registered with it"));
        let caller = request.extensions().get::<Caller>().cloned().unwrap_or(Caller::Nobody);
        let known = cookie(request.headers(), FORM).map(str::to_owned);
        let is_new = known.is_none();
        let form = known.map_or_else(|| new_secret().map_err(|why| ApiRefusal::ours(&why)), Ok)?;
        let playbook = core.node.playbook().map(|active| active.playbook);
        Ok(Visit {
            api: PageClient::new(api, core.clone(), caller.clone(), request.clone()),
            teller: Formatter::new((core.clock)().ms(), playbook),
            request: request.clone(),
            core,
            caller,
            form,
            is_new,
        })
    }

    /// Whether the reader has a right.
    #[must_use]
    pub fn may(&self, right: Right) -> bool {
        self.caller.may(right)
    }

    /// Refuses a reader who lacks a right, as the API would: for pages that show what the node knows without asking it.
    ///
    /// # Errors
    /// 403 `forbidden`.
    pub fn require(&self, right: Right) -> Result<(), ApiRefusal> {
        Ok(require(&self.caller, right)?)
    }

    /// A page with the way to all others.
    #[must_use]
    pub fn page(&self, title: &str, place: Place, text: &Markup) -> HttpResponse {
        self.answer(&layout::page(self, title, place, text))
    }

    /// A page as it is.
    #[must_use]
    pub fn answer(&self, page: &Markup) -> HttpResponse {
        let mut response = layout::response(page);
        if self.is_new {
            let cookie = set_cookie(FORM, &self.form, self.is_encrypted());
            if let Ok(cookie) = HeaderValue::from_str(&cookie) {
                response.headers_mut().append(SET_COOKIE, cookie);
            }
        }
        response
    }

    /// Whether the reader's browser speaks TLS.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        is_encrypted(self.request.head(), self.core.options.http_tls_certificate.is_some())
    }

    /// What every form of ours holds beside its own fields.
    #[must_use]
    pub fn form_fields(&self) -> Markup {
        let once = new_secret().unwrap_or_default();
        html! {
            input type="hidden" name=(FORM_FIELD) value=(self.form);
            input type="hidden" name=(ONCE_FIELD) value=(once.trim_start_matches("rapport_"));
        }
    }

    /// Reads a form that one of our pages made.
    ///
    /// # Errors
    /// It comes from elsewhere or can't be read.
    pub async fn read_form(&self, payload: web::Payload) -> Result<Form, ApiRefusal> {
        // The limits of pages are enforced already.
        let body = request::read_body(&self.request, &self.core, payload, usize::MAX).await?;
        let text = std::str::from_utf8(&body).unwrap_or_default();
        let fields = web::Query::<Vec<(String, String)>>::from_query(text).map(web::Query::into_inner);
        let form = Form { fields: fields.unwrap_or_default() };
        let is_ours: bool = form.text(FORM_FIELD).as_bytes().ct_eq(self.form.as_bytes()).into();
        if is_ours && !self.is_new {
            return Ok(form);
        }
        let detail = "this form was made for another browser or another day; go back, load the page anew, and send it again";
        Err(Problem::new(StatusCode::FORBIDDEN, "foreign_origin", detail).into())
    }
}

/// Who has not signed in is asked to, and comes back to the page.
impl FromRequest for Visit {
    type Error = actix_web::Error;
    type Future = Ready<Result<Visit, actix_web::Error>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(match Visit::of_anybody(request) {
            Ok(visit) if matches!(visit.caller, Caller::Nobody) => {
                if let Some(ProviderOutage(why)) = request.extensions().get() {
                    let outage =
                        Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", outage_text(why));
                    return ready(Err(ApiRefusal::from(outage).into()));
                }
                let to = encode(&request.uri().to_string());
                let asked = layout::lead_to(&format!("{PAGES}/sign-in?to={to}"));
                Err(InternalError::from_response("not signed in", asked).into())
            }
            visit => visit.map_err(Into::into),
        })
    }
}

/// What somebody has filled in.
pub struct Form {
    fields: Vec<(String, String)>,
}

impl Form {
    /// A field without the space around it; empty when it was not filled in.
    #[must_use]
    pub fn text(&self, name: &str) -> &str {
        self.fields.iter().find(|(own, _)| own == name).map_or("", |(_, value)| value.trim())
    }

    /// A field as it was filled in, line ends as files have them; `None`: the form has no such field.
    #[must_use]
    pub fn written(&self, name: &str) -> Option<String> {
        let (_, value) = self.fields.iter().find(|(own, _)| own == name)?;
        Some(value.replace("\r\n", "\n"))
    }

    /// The id of the form: the same for every click on it.
    #[must_use]
    pub fn once(&self) -> &str {
        self.text(ONCE_FIELD)
    }
}
