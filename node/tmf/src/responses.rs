//! Builds TMF responses: single resources, lists, pages, and errors with `code` and `reason`.

use super::ids::ROOT;
use super::query::ResourceQuery;
use super::{filter, ids};
use actix_web::HttpRequest;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::ServiceResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue, LINK, LOCATION};
use bytes::Bytes;
use engine::inputs::event::check_timestamp;
use node_api::limits::ID_BYTES_MAX;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult, JsonResponse};
use playbook::Timestamp;
use serde_json::{Map, Value as Json, json};
use std::collections::HashSet;

const TOTAL_COUNT: HeaderName = HeaderName::from_static("x-total-count");
const RESULT_COUNT: HeaderName = HeaderName::from_static("x-result-count");
/// Maximum length of a page URL in a response.
const URL_BYTES_MAX: usize = 2_000;

pub fn single(resource: &Json, query: &ResourceQuery) -> JsonResponse<Json> {
    reply::json(&filter::select_fields(resource, query))
}

/// Responds with the selected fields of the resource, or with 404 if it is `None`.
pub fn single_or_not_found(
    resource: Option<&Json>,
    query: &ResourceQuery,
    (kind, id): (&str, &str),
) -> ApiResult<Json> {
    resource.map(|resource| single(resource, query)).ok_or_else(|| not_found(kind, id))
}

/// Responds with 201 and the resource's location.
pub fn created(resource: &Json) -> JsonResponse<Json> {
    created_with_location(resource, resource["href"].as_str())
}

/// Responds with 201 and a location that the resource need not contain.
pub fn created_with_location(resource: &Json, href: Option<&str>) -> JsonResponse<Json> {
    let mut response = reply::json(resource);
    *response.http.status_mut() = StatusCode::CREATED;
    if let Some(location) = href.and_then(|href| HeaderValue::from_str(href).ok()) {
        response.http.headers_mut().insert(LOCATION, location);
    }
    response
}

/// The response to a change: the whole resource if the caller may read it, else only what the caller sent.
pub fn changed(resource: &Json, patch: &Map<String, Json>, may_read: bool) -> JsonResponse<Json> {
    let is_visible = |name: &String| may_read || name == "id" || name == "href" || patch.contains_key(name);
    let attributes = resource.as_object().into_iter().flatten().filter(|(name, _)| is_visible(name));
    let visible: Map<String, Json> = attributes.map(|(name, value)| (name.clone(), value.clone())).collect();
    reply::json(&Json::Object(visible))
}

/// Deduplicates the resources by id, and responds with those that the query selects.
pub fn list(request: &HttpRequest, query: &ResourceQuery, mut resources: Vec<Json>) -> JsonResponse<[Json]> {
    let mut ids = HashSet::new();
    resources.retain(|resource| ids.insert(resource["id"].to_string()));
    let (selected, total) = filter::page(resources, query);
    page(request, query, &selected, total)
}

/// Responds with one page of `total` resources. The status is 206 if the client requested paging and there are more.
pub fn page(
    request: &HttpRequest,
    query: &ResourceQuery,
    page: &[Json],
    total: usize,
) -> JsonResponse<[Json]> {
    let mut response = reply::json(page);
    let headers = response.http.headers_mut();
    headers.insert(TOTAL_COUNT, total.into());
    headers.insert(RESULT_COUNT, page.len().into());
    if query.is_paged && page.len() < total {
        if let Some(links) = links(request, query, total) {
            headers.insert(LINK, links);
        }
        *response.http.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    response
}

/// Builds the `Link` header for the other pages.
fn links(request: &HttpRequest, query: &ResourceQuery, total: usize) -> Option<HeaderValue> {
    let other_params = request.query_string().split('&');
    let other_params: Vec<&str> =
        other_params.filter(|part| !part.starts_with("offset=") && !part.starts_with("limit=")).collect();
    let limit = query.limit.max(1);
    let page = |relation: &str, offset: usize| {
        let paging = [format!("offset={offset}"), format!("limit={limit}")];
        let parts = other_params
            .iter()
            .copied()
            .chain(paging.iter().map(String::as_str))
            .filter(|part| !part.is_empty());
        let url =
            format!("{}{}?{}", ids::origin(request), request.path(), parts.collect::<Vec<_>>().join("&"));
        format!("<{url}>; rel=\"{relation}\"")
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
    HeaderValue::from_str(&text).ok().filter(|_| text.len() < URL_BYTES_MAX * links.len())
}

/// Parses the id and time of a notification.
///
/// # Errors
/// 400 `bad_request` without an id, since a redelivery would count twice.
pub fn parse_event(notification: &Map<String, Json>) -> Result<(String, Option<Timestamp>), Problem> {
    let text = |name: &str| notification.get(name).and_then(Json::as_str);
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

/// Like [`parse_event`], but also returns the event's resource of type `kind`. The time defaults to `now`.
///
/// # Errors
/// 400 `bad_request`; 422 `time_in_future`, since all later events would count as stale.
pub fn parse_resource_event(
    notification: &Map<String, Json>,
    kind: &str,
    now: Timestamp,
) -> Result<(String, Timestamp, Map<String, Json>), Problem> {
    let (id, at) = parse_event(notification)?;
    let at = at.unwrap_or(now);
    check_timestamp("eventTime", at.max(now), now)?;
    match notification.get("event").and_then(|event| event.get(kind)?.as_object()) {
        Some(resource) => Ok((id, at, resource.clone())),
        None => Err(Problem::bad_request("bad_request", format!("event.{kind} is missing: an object"))),
    }
}

/// Acknowledges a notification.
pub fn acknowledge(event_id: &str) -> JsonResponse<Json> {
    created(&json!({"id": event_id, "callback": ""}))
}

/// Converts error responses of TMF routes to the format that TMF clients expect.
pub fn convert_error_response(response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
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
    let error =
        serde_json::from_slice(&body).ok().and_then(|problem: Json| tmf_error(&problem, head.status()));
    let body = match error {
        Some(error) => {
            head.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            head.headers_mut().remove(CONTENT_LENGTH);
            Bytes::from(error.to_string())
        }
        None => body,
    };
    ServiceResponse::new(request, head.set_body(BoxBody::new(body)))
}

fn tmf_error(problem: &Json, status: StatusCode) -> Option<Json> {
    let code = problem.get("code")?;
    let detail = problem.get("detail")?;
    Some(json!({"code": code, "reason": detail, "status": status.as_u16().to_string(), "@type": "Error"}))
}

pub fn not_found(kind: &str, id: &str) -> Problem {
    Problem::not_found("unknown_resource", format!("there is no {kind} {id}"))
}
