//! How resources are answered: one, a new one, a list or a page of it, and errors with `code` and `reason`.

use super::ids::ROOT;
use super::query::ResourceQuery;
use super::{filter, ids};
use actix_web::HttpRequest;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::ServiceResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue, LINK, LOCATION};
use bytes::Bytes;
use engine::command::tags::check_timestamp;
use node_api::limits::ID_BYTES_MAX;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult, JsonResponse};
use playbook::Timestamp;
use serde_json::{Map, Value as Json, json};
use std::collections::HashSet;

const TOTAL: HeaderName = HeaderName::from_static("x-total-count");
const OF_PAGE: HeaderName = HeaderName::from_static("x-result-count");
/// Maximum length of a page URL in a response.
const ADDRESS_BYTES_MAX: usize = 2_000;

pub fn one(resource: &Json, query: &ResourceQuery) -> JsonResponse<Json> {
    reply::json(&filter::select_fields(resource, query))
}

/// A resource in full or in part, if there is one of this kind and id.
pub fn found(resource: Option<&Json>, query: &ResourceQuery, (kind, id): (&str, &str)) -> ApiResult<Json> {
    resource.map(|resource| one(resource, query)).ok_or_else(|| missing(kind, id))
}

/// A resource that was made.
pub fn created(resource: &Json) -> JsonResponse<Json> {
    let mut response = reply::json(resource);
    *response.http.status_mut() = StatusCode::CREATED;
    if let Some(place) = resource["href"].as_str().and_then(|href| HeaderValue::from_str(href).ok()) {
        response.http.headers_mut().insert(LOCATION, place);
    }
    response
}

/// The response to a change: the whole resource if the caller may read it, else only what the caller sent.
pub fn changed(resource: &Json, patch: &Map<String, Json>, may_read: bool) -> JsonResponse<Json> {
    let is_visible = |name: &String| may_read || name == "id" || name == "href" || patch.contains_key(name);
    let attributes = resource.as_object().into_iter().flatten().filter(|(name, _)| is_visible(name));
    let returned: Map<String, Json> = attributes.map(|(name, value)| (name.clone(), value.clone())).collect();
    reply::json(&Json::Object(returned))
}

/// Those of the resources that the query asks for, each once.
pub fn list(request: &HttpRequest, query: &ResourceQuery, mut resources: Vec<Json>) -> JsonResponse<[Json]> {
    let mut ids = HashSet::new();
    resources.retain(|one| ids.insert(one["id"].to_string()));
    let (returned, total) = filter::page(resources, query);
    page(request, query, &returned, total)
}

/// A page of a list that has so many resources. 206 says that there are more, to a client that asks for pages.
pub fn page(
    request: &HttpRequest,
    query: &ResourceQuery,
    page: &[Json],
    total: usize,
) -> JsonResponse<[Json]> {
    let mut response = reply::json(page);
    let headers = response.http.headers_mut();
    headers.insert(TOTAL, total.into());
    headers.insert(OF_PAGE, page.len().into());
    if query.is_paged && page.len() < total {
        if let Some(links) = links(request, query, total) {
            headers.insert(LINK, links);
        }
        *response.http.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    response
}

/// Where the other pages are.
fn links(request: &HttpRequest, query: &ResourceQuery, total: usize) -> Option<HeaderValue> {
    let others = request.query_string().split('&');
    let others: Vec<&str> =
        others.filter(|part| !part.starts_with("offset=") && !part.starts_with("limit=")).collect();
    let limit = query.limit.max(1);
    let page = |relation: &str, offset: usize| {
        let paging = [format!("offset={offset}"), format!("limit={limit}")];
        let parts =
            others.iter().copied().chain(paging.iter().map(String::as_str)).filter(|part| !part.is_empty());
        let address =
            format!("{}{}?{}", ids::origin(request), request.path(), parts.collect::<Vec<_>>().join("&"));
        format!("<{address}>; rel=\"{relation}\"")
    };
    let last = total.saturating_sub(1) / limit * limit;
    let mut links = vec![page("first", 0), page("last", last)];
    if query.offset > 0 {
        links.push(page("prev", query.offset.saturating_sub(limit)));
    }
    if query.offset.saturating_add(limit) < total {
        links.push(page("next", query.offset + limit));
    }
    let text = links.join(", ");
    HeaderValue::from_str(&text).ok().filter(|_| text.len() < ADDRESS_BYTES_MAX * links.len())
}

/// The id of a notification, and when it happened.
///
/// # Errors
/// 400 `bad_request` without an id: the same notification again would count twice.
pub fn event_of(received: &Map<String, Json>) -> Result<(String, Option<Timestamp>), Problem> {
    let text = |name: &str| received.get(name).and_then(Json::as_str);
    let Some(id) =
        text("eventId").or_else(|| text("id")).filter(|id| !id.is_empty() && id.len() < ID_BYTES_MAX - 8)
    else {
        return Err(Problem::bad_request(
            "bad_request",
            "eventId is missing, or too long: it identifies the event for deduplication",
        ));
    };
    let at = match text("eventTime") {
        None => None,
        Some(time) => Some(Timestamp::parse(time).ok_or_else(|| {
            Problem::bad_request(
                "bad_request",
                "eventTime must be a time with its offset, such as 2026-03-01T09:00:00Z",
            )
        })?),
    };
    Ok((id.to_owned(), at))
}

/// The same of a notification about one resource of a kind, and that resource. Without a time it has happened now.
///
/// # Errors
/// 400 `bad_request`; 422 `time_in_future`, since all that follows would be late.
pub fn event_about(
    received: &Map<String, Json>,
    kind: &str,
    now: Timestamp,
) -> Result<(String, Timestamp, Map<String, Json>), Problem> {
    let (id, at) = event_of(received)?;
    let at = at.unwrap_or(now);
    check_timestamp("eventTime", at.max(now), now)?;
    match received.get("event").and_then(|event| event.get(kind)?.as_object()) {
        Some(resource) => Ok((id, at, resource.clone())),
        None => Err(Problem::bad_request("bad_request", format!("event.{kind} is missing: an object"))),
    }
}

/// A notification was taken.
pub fn received(event_id: &str) -> JsonResponse<Json> {
    let mut response = reply::json(&json!({"id": event_id, "callback": ""}));
    *response.http.status_mut() = StatusCode::CREATED;
    response
}

/// Errors to clients of these routes have the attributes that they look for, beside our own.
pub fn with_reason(response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
    let is_problem = response.status().is_client_error() || response.status().is_server_error();
    if !is_problem || !response.request().path().starts_with(ROOT) {
        return response;
    }
    let (request, response) = response.into_parts();
    let (mut head, body) = response.into_parts();
    let body = match body.try_into_bytes() {
        Ok(bytes) => bytes,
        Err(body) => return ServiceResponse::new(request, head.set_body(body)),
    };
    let returned =
        serde_json::from_slice(&body).ok().and_then(|problem: Json| tmf_error(&problem, head.status()));
    let body = match returned {
        Some(returned) => {
            head.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            head.headers_mut().remove(CONTENT_LENGTH);
            Bytes::from(returned.to_string())
        }
        None => body,
    };
    ServiceResponse::new(request, head.set_body(BoxBody::new(body)))
}

fn tmf_error(problem: &Json, status: StatusCode) -> Option<Json> {
    let (code, detail) = (problem.get("code")?, problem.get("detail")?);
    Some(json!({"code": code, "reason": detail, "status": status.as_u16().to_string(), "@type": "Error"}))
}

/// There is no such resource.
pub fn missing(what: &str, id: &str) -> Problem {
    Problem::not_found("unknown_resource", format!("there is no {what} {id}"))
}
