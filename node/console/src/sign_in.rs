//! Sign-in with a token or through single sign-on, and sign-out.

use crate::api_client::ApiError;
use crate::layout;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Html, html};
use node_api::limits::elide_middle;
use node_api::url::encode;
use node_web::access::sign_on::code_flow::{AuthorizationCode, Session, describe_error};
use node_web::access::token::new_secret;
use node_web::access::token_registry::TokenError;
use node_web::admission::{identify, refuse_token};
use node_web::page_session::{self, CONSOLE_PREFIX, cookie, is_page};
use node_web::request::percent_decoded;
use serde::Deserialize;

/// The cookie that binds a sign-on attempt to the browser that started it.
const SIGN_ON_COOKIE: &str = "rapport_sign_on";

/// The query of the identity provider's redirect to the callback URL.
#[derive(Debug, Deserialize)]
pub struct CallbackQuery {
    code: Option<String>,
    state: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// `to` is the page to return to after signing in.
#[derive(Debug, Deserialize)]
pub struct SignInQuery {
    to: Option<String>,
}

/// `GET /console/sign-in`
pub async fn show(request: HttpRequest, query: web::Query<SignInQuery>) -> Result<HttpResponse, ApiError> {
    let context = PageContext::new(&request)?;
    let error = context.notice().filter(|_| context.query().has("failed"));
    let mut page =
        context.respond(&form(&context, query.to.as_deref().unwrap_or_default(), error.as_deref()));
    if error.is_some() {
        page = context.with_notice("", page);
        *page.status_mut() = StatusCode::UNAUTHORIZED;
    }
    Ok(page)
}

/// `POST /console/sign-in`
pub async fn sign_in(request: HttpRequest, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let context = PageContext::new(&request)?;
    let submitted = context.read_form(payload).await?;
    let token = submitted.text("token");
    let return_path = submitted.text("to");
    if token.is_empty() {
        return Ok(redirect_with_error(&context, return_path, "Paste your token first."));
    }

    let Err(error) = identify(&context.core, token).await else {
        let session = Session { token: token.to_owned(), ..Session::default() };
        return Ok(start_session(&context, session, return_path).await);
    };

    refuse_token(&error).await;
    if matches!(error, TokenError::Refused(_) | TokenError::Unavailable(_)) {
        return Ok(failure_response(&context, return_path, error));
    }
    let message = "This token is unknown or has expired. Ask an administrator for a new one.";
    Ok(redirect_with_error(&context, return_path, message))
}

/// Redirects to the sign-in page. The error travels in a cookie, because nothing is stored for a user who has not signed in.
fn redirect_with_error(context: &PageContext, return_path: &str, error: &str) -> HttpResponse {
    context.redirect_with_notice(
        &format!("{CONSOLE_PREFIX}/sign-in?failed=true&to={}", encode(return_path)),
        error,
    )
}

/// `POST /console/sign-out`
pub async fn sign_out(request: HttpRequest, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let context = PageContext::new(&request)?;
    context.read_form(payload).await?;
    if let Some(sign_on) = &context.core.sign_on
        && let Some(session) = page_session::current(&context.core, &request).await
        && !session.refresh_token.is_empty()
    {
        sign_on.revoke(&session.refresh_token).await;
    }
    if page_session::end(&context.core, &request).await.is_err() {
        let text = "This browser is signed out. The store is unavailable, so a copy of its session would stay valid.";
        return Ok(redirect_with_error(&context, "", text));
    }
    Ok(layout::redirect_to(&format!("{CONSOLE_PREFIX}/sign-in")))
}

/// `GET /console/sign-in/provider`: redirects to the identity provider.
pub async fn start_login(
    request: HttpRequest,
    query: web::Query<SignInQuery>,
) -> Result<HttpResponse, ApiError> {
    let context = PageContext::new(&request)?;
    let return_path = query.to.as_deref().unwrap_or_default();
    let Some(sign_on) = &context.core.sign_on else {
        return Ok(layout::redirect_to(&format!("{CONSOLE_PREFIX}/sign-in")));
    };
    let secret = || new_secret().map_err(|error| ApiError::internal(&error));
    let state = secret()?;
    let code_verifier = secret()?;
    let response = match sign_on.sign_in_url(&redirect_uri(&context), &state, &code_verifier).await {
        Ok(url) => layout::redirect_to(&url),
        Err(error) => return Ok(failure_response(&context, return_path, TokenError::Unavailable(error))),
    };
    Ok(context.with_cookie(
        SIGN_ON_COOKIE,
        &format!("{state}.{code_verifier}.{}", encode(return_path)),
        response,
    ))
}

/// `GET /console/sign-in/back`: the identity provider's callback.
pub async fn handle_callback(
    request: HttpRequest,
    query: web::Query<CallbackQuery>,
) -> Result<HttpResponse, ApiError> {
    let context = PageContext::new(&request)?;
    let login_cookie = cookie(request.headers(), SIGN_ON_COOKIE).unwrap_or_default().to_owned();
    let mut parts = login_cookie.splitn(3, '.');
    let state = parts.next().unwrap_or_default();
    let code_verifier = parts.next().unwrap_or_default();
    let return_path = parts.next().and_then(percent_decoded).unwrap_or_default();
    let CallbackQuery { code, state: returned_state, error, error_description } = query.into_inner();
    let session = match (code, &context.core.sign_on, error) {
        (Some(code), Some(sign_on), _) if !state.is_empty() && returned_state.as_deref() == Some(state) => {
            sign_on
                .exchange_code(&AuthorizationCode {
                    code,
                    verifier: code_verifier.to_owned(),
                    redirect_uri: redirect_uri(&context),
                })
                .await
        }
        (.., Some(error)) => Err(TokenError::Refused(describe_error(&error, error_description.as_deref()))),
        _ => Err(TokenError::Refused("it was begun in another browser, or too long ago".to_owned())),
    };
    Ok(match session {
        Ok(session) => {
            context.with_cookie(SIGN_ON_COOKIE, "", start_session(&context, session, &return_path).await)
        }
        Err(error) => failure_response(&context, &return_path, error),
    })
}

/// The sign-in page with the reason why single sign-on failed.
fn failure_response(context: &PageContext, return_path: &str, error: TokenError) -> HttpResponse {
    let (status, text) = match error {
        TokenError::Unavailable(reason) => (StatusCode::SERVICE_UNAVAILABLE, outage_text(&reason)),
        TokenError::Refused(reason) => {
            (StatusCode::UNAUTHORIZED, format!("Single sign-on failed: {reason}."))
        }
        TokenError::Unknown | TokenError::Expired(_) => {
            (StatusCode::UNAUTHORIZED, "Single sign-on failed.".to_owned())
        }
    };
    if context.request.method() == Method::POST {
        return redirect_with_error(context, return_path, &text);
    }
    let mut response = context.respond(&form(context, return_path, Some(&elide_middle(text))));
    *response.status_mut() = status;
    response
}

/// The message shown while the identity provider is down.
pub(crate) fn outage_text(reason: &str) -> String {
    format!("The provider of single sign-on is unavailable: {reason}. Try again in a moment.")
}

/// The OAuth redirect URI, with the host name that the browser used.
fn redirect_uri(context: &PageContext) -> String {
    let scheme = if context.is_encrypted() { "https" } else { "http" };
    format!("{scheme}://{}{CONSOLE_PREFIX}/sign-in/back", context.request.connection_info().host())
}

async fn start_session(context: &PageContext, session: Session, return_path: &str) -> HttpResponse {
    // Prevent an open redirect to another site.
    let return_path =
        if is_page(return_path.split('?').next().unwrap_or_default()) { return_path } else { CONSOLE_PREFIX };
    match page_session::begin(&context.core, &context.request, session).await {
        Ok(()) => layout::redirect_to(return_path),
        Err(error) => failure_response(context, return_path, error),
    }
}

fn form(context: &PageContext, return_path: &str, error: Option<&str>) -> Html {
    let body = html! {
        div.sign-in {
            (layout::brand())
            section.card {
                h1 { "Sign in" }
                @if let Some(error) = error { (ui::notice(Tone::Bad, error)) }
                @if let Some(sign_on) = &context.core.sign_on {
                    a.button.primary href={ (CONSOLE_PREFIX) "/sign-in/provider?to=" (encode(return_path)) } { "Sign in with " (sign_on.host()) }
                    p.quiet { "Or use an access token." }
                }
                form method="post" action={ (CONSOLE_PREFIX) "/sign-in" } data-transient {
                    (context.form_fields())
                    input type="hidden" name="to" value=(return_path);
                    div.field {
                        label for="token" { "Your token" }
                        input #token type="password" name="token" required autocomplete="current-password" autofocus;
                        p.hint { "An administrator creates it for you. Its role decides what you can see and do." }
                    }
                    button.primary[context.core.sign_on.is_none()] { "Sign in" }
                }
            }
        }
    };
    layout::page(context, "Sign in", MenuItem::NoItem, &body)
}
