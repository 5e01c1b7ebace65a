//! Post/Redirect/Get for every form, so that Back, Forward and Reload never repeat an action or lose a page.
//!
//! The response to a `POST` is stored where all nodes can read it, and the browser is redirected to the stored copy. A copy may show
//! a customer or a new token, so it is encrypted with a key that only the browser has, and that customer's erasure deletes it. While the store is unavailable, forms are
//! answered directly, because operators need the console most during an outage.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout;
use crate::page_context::{NOTICE_COOKIE, PageContext};
use crate::shown_customers::ShownCustomers;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::error::ErrorInternalServerError;
use actix_web::http::header::SET_COOKIE;
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpResponse};
use node_api::url::encode;
use node_runtime::store::kv::Document;
use node_web::access::token::new_secret;
use node_web::error::Problem;
use node_web::sealed_row::{RETENTION_MS, STORE_TIMEOUT, SealedRow};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use storage::{StoreError, Ttl};
use tokio::time::{sleep, timeout};

/// The query parameter that names a stored response.
pub const PARAMETER: &str = "submitted";
/// The same limit as for a form's body. CQL servers reject much larger rows.
const PAGE_BYTES_MAX: usize = 8 << 20;
/// A duplicate submission waits up to 20 seconds for the result of the first.
const POLLS_MAX: u32 = 80;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Appended to the first submission's message when a form is submitted again.
const REPEATED_SUFFIX: &str = " (This form was already submitted, and was not applied again.)";

/// The latest submission of one rendered form.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Claim {
    /// A keyed hash of the submitted values.
    digest: String,
    response_id: String,
}

/// The request extension that [`claim`] sets for [`redirect`].
enum Submission {
    First { key: String, response_id: String },
    Repeated { response_id: String },
}

#[derive(Serialize, Deserialize)]
struct StoredResponse {
    status: u16,
    headers: Vec<(String, String)>,
    body: String,
}

/// Middleware. Fragments and files pass through, because they make no entry in the browser's history.
pub async fn redirect(
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    if request.method() == Method::GET
        && let Some(id) = Form::from_query(request.query_string()).raw(PARAMETER)
    {
        let response = Box::pin(serve_stored(PageContext::new(request.request())?, &id)).await;
        return Ok(request.into_response(response));
    }
    let (request, mut response) = next.call(request).await?.map_into_boxed_body().into_parts();
    if request.method() == Method::POST {
        response = Box::pin(finish(PageContext::new(&request)?, response)).await?;
    }
    Ok(ServiceResponse::new(request, response))
}

/// Fails if this form has been submitted with the same values before, which [`redirect`] turns into the first result.
pub async fn claim(context: &PageContext, form: &Form) -> Result<(), ApiError> {
    if form.has_file() {
        ShownCustomers::add_file(&context.request);
    }
    if form.idempotency_key().is_empty() || !context.has_session() {
        return Ok(());
    }
    // A confirmation carries the idempotency key of the form that it confirms.
    let name = format!("{} {} {}", context.request.path(), form.idempotency_key(), form.is_confirmed());
    let key = format!("console-form:{}", hex::encode(context.sign([name.as_bytes()])));
    let new_claim = Claim { digest: hex::encode(context.sign(form.contents())), response_id: new_id()? };
    for _ in 0..POLLS_MAX {
        let update = claim_record(context, &key).update(|latest| {
            if latest.digest != new_claim.digest {
                latest.clone_from(&new_claim);
            }
            latest.response_id.clone()
        });
        let Ok(Ok(response_id)) = timeout(STORE_TIMEOUT, update).await else { return Ok(()) };
        if response_id == new_claim.response_id {
            context.request.extensions_mut().insert(Submission::First { key, response_id });
            return Ok(());
        }
        if load(context, &response_id).await.map_err(Problem::from)?.is_some() {
            context.request.extensions_mut().insert(Submission::Repeated { response_id });
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    let detail = "this form was already submitted and has no result yet; check whether it took effect before you fill in a new one";
    Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail).into())
}

async fn finish(context: PageContext, response: HttpResponse) -> Result<HttpResponse, actix_web::Error> {
    let submission = context.request.extensions_mut().remove::<Submission>();
    let (key, id) = match submission {
        Some(Submission::Repeated { response_id }) => return Ok(redirect_to_stored(&context, &response_id)),
        Some(Submission::First { key, response_id }) => (Some(key), response_id),
        None if context.has_session() && !response.status().is_redirection() => (None, new_id()?),
        None => return Ok(response),
    };
    let (head, body) = response.into_parts();
    let body = actix_web::body::to_bytes(body).await.map_err(ErrorInternalServerError)?;
    let is_page = body.starts_with(maud::DOCTYPE.into_string().as_bytes()) && body.len() <= PAGE_BYTES_MAX;
    let is_stored = (is_page || head.status().is_redirection()) && store(&context, &id, &head, &body).await;
    if let Some(key) = key.filter(|_| !is_stored || head.status().as_u16() >= 400) {
        // Release the claim so that a failed submission can be retried. If the release fails too, the claim expires.
        let _ = timeout(STORE_TIMEOUT, claim_record(&context, &key).delete()).await;
    }
    if !is_page || !is_stored {
        return Ok(head.set_body(BoxBody::new(body)));
    }
    let mut redirect = redirect_to_stored(&context, &id);
    for cookie in head.headers().get_all(SET_COOKIE) {
        redirect.headers_mut().append(SET_COOKIE, cookie.clone());
    }
    Ok(redirect)
}

async fn serve_stored(context: PageContext, id: &str) -> HttpResponse {
    if !context.is_signed_in() {
        return context.redirect_to_sign_in();
    }
    let stored = match load(&context, id).await {
        Ok(Some(stored)) => stored,
        Ok(None) => {
            let detail = "The result of a form is kept for 12 hours, for the browser that sent it, or until a customer in it is erased. \
                          One with a file is kept for 10 minutes. Nothing was sent again.";
            return layout::error_page(&context, StatusCode::GONE, detail);
        }
        Err(error) => {
            return layout::error_page(&context, StatusCode::SERVICE_UNAVAILABLE, &error.to_string());
        }
    };
    let status = StatusCode::from_u16(stored.status).unwrap_or_default();
    let mut response = HttpResponse::build(status);
    for (name, mut value) in stored.headers {
        // Only redirects replay their cookies: on a double click, the browser drops the first response and its cookies.
        if name == "set-cookie" && !status.is_redirection() {
            continue;
        }
        if value.starts_with(NOTICE_COOKIE) {
            value = value.replacen(';', &format!("{};", encode(REPEATED_SUFFIX)), 1);
        }
        response.append_header((name, value));
    }
    response.body(stored.body)
}

fn redirect_to_stored(context: &PageContext, id: &str) -> HttpResponse {
    let parameter = format!("{PARAMETER}={id}");
    let others = context.request.query_string().split('&');
    let others = others.filter(|pair| !pair.is_empty() && pair.split('=').next() != Some(PARAMETER));
    layout::redirect_to(&format!(
        "{}?{}",
        context.request.path(),
        Vec::from_iter(others.chain([&*parameter])).join("&")
    ))
}

/// Returns whether the response was stored.
async fn store(context: &PageContext, id: &str, head: &HttpResponse<()>, body: &[u8]) -> bool {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let headers = head.headers().iter().map(|(name, value)| (name.to_string(), text(value.as_bytes())));
    let response =
        StoredResponse { status: head.status().as_u16(), headers: headers.collect(), body: text(body) };
    let shown = ShownCustomers::of(&context.request);
    let row = response_row(context, id).naming(shown.customers());
    if shown.is_incomplete { row.brief() } else { row }.write(&response).await.is_ok()
}

/// Returns `None` if the response has expired, or belongs to another browser or user.
async fn load(context: &PageContext, id: &str) -> Result<Option<StoredResponse>, StoreError> {
    response_row(context, id).read().await
}

fn response_row<'a>(context: &'a PageContext, id: &str) -> SealedRow<'a> {
    SealedRow::new(&context.core, id, |partition| context.sign([partition]))
}

fn claim_record<'a>(context: &'a PageContext, key: &str) -> Document<'a, Claim> {
    let ttl = Ttl { now_ms: (context.core.clock)().ms(), duration_ms: RETENTION_MS };
    Document::new(&*context.core.store, key).with_ttl(ttl)
}

fn new_id() -> Result<String, ApiError> {
    Ok(new_secret().map_err(|error| ApiError::internal(&error))?.replacen("rapport_", "", 1))
}
