//! Handlers that create, list, rotate and revoke tokens.

use crate::access::caller::Caller;
use crate::access::rights::Role;
use crate::access::token::StoredToken;
use crate::access::token_registry::{AccessError, NewToken, ROTATION_OVERLAP_MS};
use crate::access::write_key::SiteSecret;
use crate::admission::audit_change;
use crate::error::Problem;
use crate::reply::{self, ApiResult};
use crate::request::Body;
use crate::{Core, journal, path_parameter};
use actix_web::{HttpRequest, web};
use node_api::access::{MadeTokenAnswer, TokenAnswer, TokenBody, TokensAnswer};
use node_api::time::Time;
use playbook::Timestamp;

path_parameter!(TokenPath, "id", "the token's id");

/// `GET /v1/access/tokens`
pub async fn list(core: web::Data<Core>) -> ApiResult<TokensAnswer> {
    let tokens = core.access.list().await?;
    let tokens = tokens.into_iter().map(|(token, used_at)| token_response(token, used_at)).collect();
    Ok(reply::json(&TokensAnswer { tokens }))
}

/// `POST /v1/access/tokens`
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<TokenBody>,
) -> ApiResult<MadeTokenAnswer> {
    let body = body.read(&core).await?;
    let mut spec = body.into_spec((core.clock)())?;
    if let Err(detail) = Role::parse(&spec.role) {
        return Err(Problem::invalid("unknown_role", detail));
    }
    if let (Some(channels), Some(active)) = (&mut spec.channels, core.node.playbook()) {
        for channel in channels {
            *channel = active.playbook.vocabulary.normalize_channel(channel)?;
        }
    }
    created_response(&request, core.access.create(spec, caller.name()).await?)
}

/// `POST /v1/access/tokens/{id}/rotate`
pub async fn rotate(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    TokenPath(id): TokenPath,
) -> ApiResult<MadeTokenAnswer> {
    let successor = core.access.rotate(&id, caller.name()).await?;
    journal::record_revocation(&core, &id, (core.clock)().plus_ms(ROTATION_OVERLAP_MS)).await?;
    created_response(&request, successor)
}

fn created_response(
    request: &HttpRequest,
    NewToken { stored, secret }: NewToken,
) -> ApiResult<MadeTokenAnswer> {
    audit_change(request, None, Some(format!("{}: {} of {}", stored.id, stored.role, stored.name)));
    let site_secret = stored.site_secret.map(SiteSecret::into_string);
    Ok(reply::json(&MadeTokenAnswer { id: stored.id, token: secret, site_secret }))
}

/// `DELETE /v1/access/tokens/{id}`
pub async fn revoke(
    request: HttpRequest,
    core: web::Data<Core>,
    TokenPath(id): TokenPath,
) -> ApiResult<TokenAnswer> {
    let revoked = core.access.revoke(&id).await?;
    audit_change(&request, Some(format!("{} of {}", revoked.role, revoked.name)), None);
    journal::record_revocation(&core, &id, (core.clock)()).await?;
    Ok(reply::json(&token_response(revoked, None)))
}

fn token_response(token: StoredToken, used_at: Option<Timestamp>) -> TokenAnswer {
    TokenAnswer {
        id: token.id,
        name: token.name,
        role: token.role,
        channels: token.channels,
        events: token.events,
        team: token.team,
        rate: token.rate,
        created_at: Time(token.created_at),
        created_by: token.created_by,
        expires_at: token.expires_at.map(Time),
        revoked_at: token.revoked_at.map(Time),
        used_at: used_at.map(Time),
    }
}

impl From<AccessError> for Problem {
    fn from(error: AccessError) -> Self {
        let text = error.to_string();
        match error {
            AccessError::Unknown(_) => Problem::not_found("unknown_token", text),
            AccessError::TooMany => Problem::conflict("too_many_tokens", text),
            AccessError::LastAdmin(_) => Problem::conflict("last_admin", text),
            AccessError::NoRandomness(_) => Problem::internal("internal", text),
            AccessError::Store(error) => error.into(),
        }
    }
}
