//! Signing in with a token or at the provider of single sign-on, and out again.

use crate::api_client::ApiError;
use crate::layout;
use crate::layout::MenuItem;
use crate::page_context::Visit;
use crate::ui::{self, Tone};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Markup, html};
use node_api::limits::elide_middle;
use node_api::url::encode;
use node_web::access::sign_on::code_flow::{AuthorizationCode, Session, TOKEN_BYTES_MAX, describe_error};
use node_web::access::token::new_secret;
use node_web::access::token_registry::TokenError;
use node_web::admission::{identify, refuse_token};
use node_web::page_session::{self, CONSOLE_PREFIX, cookie, is_page};
use node_web::request::percent_decoded;
use serde::Deserialize;

/// The cookie that binds a sign-on attempt to the browser that started it.
const UNDER_WAY: &str = "rapport_sign_on";

/// What the provider says through the browser.
#[derive(Debug, Deserialize)]
pub struct BackQuery {
    code: Option<String>,
    state: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// Where to go afterwards.
#[derive(Debug, Deserialize)]
pub struct SignInQuery {
    to: Option<String>,
}

/// `GET /console/sign-in`
pub async fn ask(request: HttpRequest, query: web::Query<SignInQuery>) -> Result<HttpResponse, ApiError> {
    let visit = Visit::of_anybody(&request)?;
    let error = visit.notice().filter(|_| visit.query().has("failed"));
    let mut page = visit.answer(&form(&visit, query.to.as_deref().unwrap_or_default(), error.as_deref()));
    if error.is_some() {
        page = visit.with_notice("", page);
        *page.status_mut() = StatusCode::UNAUTHORIZED;
    }
    Ok(page)
}

/// `POST /console/sign-in`
pub async fn sign_in(request: HttpRequest, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let visit = Visit::of_anybody(&request)?;
    let form_sent = visit.read_form(payload).await?;
    let (token, to) = (form_sent.text("token"), form_sent.text("to"));
    let why = match token.len() {
        0 => "Paste your token first.",
        TOKEN_BYTES_MAX.. => {
            "This token is too long for a browser to keep. Ask an admin for one of the node's own."
        }
        _ => match identify(&visit.core, token).await {
            Ok(_) => {
                return Ok(signed_in(&visit, Session { token: token.to_owned(), ..Session::default() }, to));
            }
            Err(why @ (TokenError::Refused(_) | TokenError::Unavailable(_))) => {
                refuse_token(&why).await;
                return Ok(failed(&visit, to, why));
            }
            Err(why) => {
                refuse_token(&why).await;
                "This token is unknown or has expired. Ask an administrator for a new one."
            }
        },
    };
    Ok(ask_again(&visit, to, why))
}

/// The error travels in a cookie, because nothing is stored for somebody who has not signed in.
fn ask_again(visit: &Visit, to: &str, error: &str) -> HttpResponse {
    visit.done(&format!("{CONSOLE_PREFIX}/sign-in?failed=true&to={}", encode(to)), error)
}

/// `POST /console/sign-out`
pub async fn sign_out(request: HttpRequest, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let visit = Visit::of_anybody(&request)?;
    visit.read_form(payload).await?;
    if let Some((sign_on, session)) = visit.core.sign_on.as_ref().zip(page_session::refreshable(&request)) {
        sign_on.revoke(&session.refresh_token).await;
    }
    page_session::replace(&request, Session::default());
    Ok(layout::redirect_to(&format!("{CONSOLE_PREFIX}/sign-in")))
}

/// `GET /console/sign-in/provider`: sends the browser to the provider of single sign-on.
pub async fn depart(request: HttpRequest, query: web::Query<SignInQuery>) -> Result<HttpResponse, ApiError> {
    let visit = Visit::of_anybody(&request)?;
    let to = query.to.as_deref().unwrap_or_default();
    let Some(sign_on) = &visit.core.sign_on else {
        return Ok(layout::redirect_to(&format!("{CONSOLE_PREFIX}/sign-in")));
    };
    let secret = || new_secret().map_err(|why| ApiError::internal(&why));
    let (state, proof) = (secret()?, secret()?);
    let response = match sign_on.sign_in_url(&back_to(&visit), &state, &proof).await {
        Ok(url) => layout::redirect_to(&url),
        Err(why) => return Ok(failed(&visit, to, TokenError::Unavailable(why))),
    };
    Ok(visit.with_cookie(UNDER_WAY, &format!("{state}.{proof}.{}", encode(to)), response))
}

/// `GET /console/sign-in/back`: the browser comes from the provider.
pub async fn arrive(request: HttpRequest, query: web::Query<BackQuery>) -> Result<HttpResponse, ApiError> {
    let visit = Visit::of_anybody(&request)?;
    let under_way = cookie(request.headers(), UNDER_WAY).unwrap_or_default().to_owned();
    let mut parts = under_way.splitn(3, '.');
    let (state, proof) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let to = parts.next().and_then(percent_decoded).unwrap_or_default();
    let BackQuery { code, state: brought, error, error_description } = query.into_inner();
    let session = match (code, &visit.core.sign_on, error) {
        (Some(code), Some(sign_on), _) if !state.is_empty() && brought.as_deref() == Some(state) => {
            sign_on
                .exchange_code(&AuthorizationCode {
                    code,
                    verifier: proof.to_owned(),
                    redirect_uri: back_to(&visit),
                })
                .await
        }
        (.., Some(error)) => Err(TokenError::Refused(describe_error(&error, error_description.as_deref()))),
        _ => Err(TokenError::Refused("it was begun in another browser, or too long ago".to_owned())),
    };
    Ok(match session {
        Ok(session) => visit.with_cookie(UNDER_WAY, "", signed_in(&visit, session, &to)),
        Err(why) => failed(&visit, &to, why),
    })
}

/// The sign-in page with the reason why single sign-on failed.
fn failed(visit: &Visit, to: &str, why: TokenError) -> HttpResponse {
    let (status, text) = match why {
        TokenError::Unavailable(why) => (StatusCode::SERVICE_UNAVAILABLE, outage_text(&why)),
        TokenError::Refused(why) => (StatusCode::UNAUTHORIZED, format!("Single sign-on failed: {why}.")),
        TokenError::Unknown | TokenError::Expired(_) => {
            (StatusCode::UNAUTHORIZED, "Single sign-on failed.".to_owned())
        }
    };
    if visit.request.method() == Method::POST {
        return ask_again(visit, to, &text);
    }
    let mut response = visit.answer(&form(visit, to, Some(&elide_middle(text))));
    *response.status_mut() = status;
    response
}

/// What a page says while the provider is down.
pub(crate) fn outage_text(why: &str) -> String {
    format!("The provider of single sign-on is unavailable: {why}. Try again in a moment.")
}

/// Where the provider sends browsers, as they know this node.
fn back_to(visit: &Visit) -> String {
    let scheme = if visit.is_encrypted() { "https" } else { "http" };
    format!("{scheme}://{}{CONSOLE_PREFIX}/sign-in/back", visit.request.connection_info().host())
}

fn signed_in(visit: &Visit, session: Session, to: &str) -> HttpResponse {
    // Never to another site.
    let to = if is_page(to.split('?').next().unwrap_or_default()) { to } else { CONSOLE_PREFIX };
    page_session::replace(&visit.request, session);
    layout::redirect_to(to)
}

fn form(visit: &Visit, to: &str, error: Option<&str>) -> Markup {
    let body = html! {
        div.sign-in {
            (layout::brand())
            section.card {
                h1 { "Sign in" }
                @if let Some(error) = error { (ui::notice(Tone::Bad, error)) }
                @if let Some(sign_on) = &visit.core.sign_on {
                    a.button.primary href={ (CONSOLE_PREFIX) "/sign-in/provider?to=" (encode(to)) } { "Sign in with " (sign_on.host()) }
                    p.quiet { "Or use an access token." }
                }
                form method="post" action={ (CONSOLE_PREFIX) "/sign-in" } data-transient {
                    (visit.form_fields())
                    input type="hidden" name="to" value=(to);
                    div.field {
                        label for="token" { "Your token" }
                        input #token type="password" name="token" required autocomplete="current-password" autofocus;
                        p.hint { "An administrator creates it for you. Its role decides what you can see and do." }
                    }
                    button.primary[visit.core.sign_on.is_none()] { "Sign in" }
                }
            }
        }
    };
    layout::page(visit, "Sign in", MenuItem::NoItem, &body)
}
