//! The route table, combined from all features. Both the router and the OpenAPI document are built from it, so they cannot diverge.

use crate::Core;
use crate::access::rights::Right;
use crate::admission::authorize_and_handle;
use crate::error::Problem;
use crate::extract::{Input, Source};
use crate::feature::Feature;
use crate::handler::{Handler, IntoResponse, ResponseFuture};
use crate::limits::Limits;
use crate::metrics::RouteMetrics;
use crate::openapi;
use crate::reply::INCOMPLETE;
use actix_web::dev::{RequestHead, ServiceRequest, ServiceResponse, fn_service};
use actix_web::guard::{self, GuardContext};
use actix_web::http::StatusCode;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::{HttpRequest, HttpResponse, web};
use node_runtime::effects;
use node_runtime::store::partial;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

/// The start of the path of each route for one customer.
pub(crate) const CUSTOMER_PATH: &str = "/v1/customers/{id}";

playbook::string_enum! {
    /// An HTTP method.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Method {
        Get = "GET",
        Post = "POST",
        Put = "PUT",
        Patch = "PATCH",
        Delete = "DELETE",
        Options = "OPTIONS",
    }
}

/// Generates the schema of a type.
pub type SchemaWriter = fn(&mut SchemaGenerator) -> Schema;

/// One route.
#[must_use]
pub struct Route {
    pub method: Method,
    /// The path pattern, in which `{name}` matches one segment.
    pub path: &'static str,
    /// The OpenAPI operation id.
    pub operation: &'static str,
    /// The right that the caller needs.
    pub right: Right,
    /// The OpenAPI summary.
    pub summary: &'static str,
    /// The schema of the query parameters.
    pub query: Option<SchemaWriter>,
    /// The request body schemas, by content type.
    pub request_bodies: &'static [(&'static str, SchemaWriter)],
    /// The content type and schema of a successful response.
    pub response_body: Option<(&'static str, SchemaWriter)>,
    /// Route-specific error statuses, in addition to the common ones.
    pub errors: &'static [u16],
    pub limits: Limits,
    /// See [`Route::partial`].
    pub is_partial: bool,
    /// See [`route!`](crate::route).
    pub is_hot: bool,
    /// See [`Route::unless`].
    is_disabled: Option<fn(&Core) -> bool>,
    handler: fn(&mut Input) -> Result<ResponseFuture, Problem>,
}

/// One JSON document.
pub const JSON: &str = "application/json";
/// A stream of lines.
pub const NDJSON: &str = "application/x-ndjson";
/// A stream of lines, for clients that don't support the NDJSON media type.
pub const OCTET_STREAM: &str = "application/octet-stream";

/// The [`SchemaWriter`] for `T`.
pub fn schema_of<T: JsonSchema + ?Sized>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<T>()
}

/// A free-form JSON object.
pub type JsonObject = serde_json::Map<String, serde_json::Value>;

/// A [`Route`] with its method, path, operation id, the right that it needs, and its handler.
///
/// A handler is compiled in the crate that joins the route tables, which the release profile does not optimise. One that is marked
/// `hot` is compiled in its own crate instead, and its path is matched first.
#[macro_export]
macro_rules! route {
    ($method:ident, $path:expr, $operation:literal, $right:ident, $handler:path, hot) => {{
        #[inline(never)]
        fn start(
            input: &mut $crate::extract::Input,
        ) -> Result<$crate::handler::ResponseFuture, $crate::error::Problem> {
            $crate::handler::Handler::start($handler, input)
        }
        let method = $crate::routes::Method::$method;
        let right = $crate::access::rights::Right::$right;
        $crate::routes::Route::new(method, $path, $operation, right, &$handler, start).hot()
    }};
    ($method:ident, $path:expr, $operation:literal, $right:ident, $handler:path) => {{
        let method = $crate::routes::Method::$method;
        let right = $crate::access::rights::Right::$right;
        $crate::routes::Route::new(method, $path, $operation, right, &$handler, |input| {
            $crate::handler::Handler::start($handler, input)
        })
    }};
}

impl Route {
    /// See [`route!`](crate::route).
    pub const fn new<H: Handler<Arguments>, Arguments>(
        method: Method,
        path: &'static str,
        operation: &'static str,
        right: Right,
        _signature: &H,
        handler: fn(&mut Input) -> Result<ResponseFuture, Problem>,
    ) -> Route {
        let route = Route {
            method,
            path,
            operation,
            right,
            summary: "",
            query: None,
            request_bodies: &[],
            response_body: <H::Response as IntoResponse>::CONTENT,
            errors: &[],
            limits: match method {
                Method::Get | Method::Delete | Method::Options => Limits::NO_BODY,
                Method::Post | Method::Put | Method::Patch => Limits::DOCUMENT,
            },
            is_partial: false,
            is_hot: false,
            is_disabled: None,
            handler,
        };
        route.with_sources(H::SOURCES)
    }

    const fn with_sources(mut self, mut sources: &[Source]) -> Route {
        while let [source, rest @ ..] = sources {
            match *source {
                Source::Context => {}
                Source::Path(name) => {
                    assert!(has_parameter(self.path, name), "the path lacks a parameter of its handler");
                }
                Source::Query(schema) => self.query = Some(schema),
                Source::Body(request_bodies) => self.request_bodies = request_bodies,
            }
            sources = rest;
        }
        self
    }

    /// Runs its handler.
    pub(crate) async fn handle(&self, request: ServiceRequest) -> ServiceResponse {
        let (request, payload) = request.into_parts();
        let mut input = Input { request, payload, pattern: self.path };
        let response = match (self.handler)(&mut input) {
            // Boxed to keep the future of the other routes small.
            Ok(call) if self.is_partial => Box::pin(respond_partially(call)).await,
            Ok(call) if matches!(self.method, Method::Get) => call.await,
            Ok(call) => effects::track(call).await,
            Err(problem) => HttpResponse::from_error(problem),
        };
        ServiceResponse::new(input.request, response)
    }

    /// Sets the OpenAPI summary.
    pub const fn summary(self, summary: &'static str) -> Route {
        Route { summary, ..self }
    }

    /// Accepts a free-form query, which the handler parses itself.
    pub const fn raw_query<T: JsonSchema>(self) -> Route {
        Route { query: Some(schema_of::<T>), ..self }
    }

    /// Takes a body of one of these content types. With [`NDJSON`] among them, its limits are [`Limits::RECORDS`].
    pub const fn accepts(self, request_bodies: &'static [(&'static str, SchemaWriter)]) -> Route {
        let mut limits = self.limits;
        let mut rest = request_bodies;
        while let [(content_type, _), tail @ ..] = rest {
            if content_type.as_bytes().eq_ignore_ascii_case(NDJSON.as_bytes()) {
                limits = Limits::RECORDS;
            }
            rest = tail;
        }
        Route { request_bodies, limits, ..self }
    }

    /// Replaces its default limits.
    pub const fn limits(self, limits: Limits) -> Route {
        Route { limits, ..self }
    }

    /// Describes a raw or streamed response.
    pub const fn responds_with<T: JsonSchema>(self, content_type: &'static str) -> Route {
        Route { response_body: Some((content_type, schema_of::<T>)), ..self }
    }

    /// Omits unreadable records from the lists that it reads, and then sets the header [`INCOMPLETE`].
    pub const fn partial(self) -> Route {
        Route { is_partial: true, ..self }
    }

    /// For a new path that a released pattern also matches. It is tried first, but not while `is_disabled` returns true.
    pub const fn unless(self, is_disabled: fn(&Core) -> bool) -> Route {
        Route { is_disabled: Some(is_disabled), ..self }
    }

    #[doc(hidden)]
    pub const fn hot(self) -> Route {
        Route { is_hot: true, ..self }
    }

    /// Lists the statuses of its own errors.
    pub const fn errors(self, errors: &'static [u16]) -> Route {
        Route { errors, ..self }
    }
}

async fn respond_partially(call: ResponseFuture) -> HttpResponse {
    let (mut response, is_incomplete) = partial::allow(call).await;
    if is_incomplete {
        response.headers_mut().insert(INCOMPLETE, HeaderValue::from_static("true"));
    }
    response
}

/// Whether `path` contains `{name}`. Written out, because `str::contains` is not `const`.
const fn has_parameter(path: &str, name: &str) -> bool {
    let mut path = path.as_bytes();
    let name = name.as_bytes();
    while let [first, rest @ ..] = path {
        let mut matched = 0;
        while matched < name.len() && matched < rest.len() && rest[matched] == name[matched] {
            matched += 1;
        }
        if *first == b'{' && matched == name.len() && matched < rest.len() && rest[matched] == b'}' {
            return true;
        }
        path = rest;
    }
    false
}

/// The routes of all features of a node.
pub struct RouteTable {
    features: &'static [Feature],
    /// Keyed by path, which is also the name under which a route is registered.
    metrics: HashMap<&'static str, RouteMetrics>,
    health_paths: Vec<&'static str>,
    /// The hot routes whose path has no parameter but the customer, which is read without the router.
    direct_routes: Vec<&'static Route>,
    description: OnceLock<serde_json::Value>,
}

impl RouteTable {
    /// Joins the routes of these features, in their order.
    pub fn new(features: &'static [Feature]) -> RouteTable {
        let routes = || features.iter().flat_map(|feature| feature.routes);
        RouteTable {
            features,
            metrics: routes().map(|route| (route.path, RouteMetrics::new(route.path))).collect(),
            health_paths: routes()
                .filter(|route| route.right == Right::Health)
                .map(|route| route.path)
                .collect(),
            direct_routes: routes()
                .filter(|route| route.is_hot && route.is_disabled.is_none())
                .filter(|route| !route.path.trim_start_matches(CUSTOMER_PATH).contains('{'))
                .collect(),
            description: OnceLock::new(),
        }
    }

    pub fn features(&self) -> &'static [Feature] {
        self.features
    }

    /// All routes.
    pub fn iter(&self) -> impl Iterator<Item = &'static Route> + use<> {
        self.features.iter().flat_map(|feature| feature.routes)
    }

    /// The routes that the OpenAPI document describes.
    pub fn described(&self) -> impl Iterator<Item = &'static Route> + use<> {
        self.features.iter().filter(|feature| feature.is_described).flat_map(|feature| feature.routes)
    }

    /// The OpenAPI document.
    pub fn description(&self) -> &serde_json::Value {
        self.description.get_or_init(|| openapi::document(self))
    }

    /// Registers every route. An unsupported method on a known path gets 405, and an unexpected query 400.
    pub fn register(&self, app: &mut web::ServiceConfig) {
        // For pages, which are actix handlers.
        app.app_data(
            web::QueryConfig::default()
                .error_handler(|error, _| Problem::bad_request("bad_query", error.to_string()).into()),
        );
        let mut registered = HashSet::new();
        // Paths are tried in order, and each one with a parameter costs a regular expression.
        let hot = self.iter().filter(|route| route.is_hot);
        let hot_first = hot.chain(self.iter().filter(|route| route.is_disabled.is_some())).chain(self.iter());
        for path in hot_first.map(|route| route.path).filter(|path| registered.insert(*path)) {
            let routes = || self.iter().filter(move |route| route.path == path);
            let mut resource = web::resource(pattern(path)).name(path);
            if let Some(is_disabled) = routes().find_map(|route| route.is_disabled) {
                resource = resource.guard(guard::fn_guard(move |request| {
                    !request.app_data::<web::Data<Core>>().is_some_and(|core| is_disabled(core))
                }));
            }
            let resource = routes().fold(resource, |resource, route| {
                let method = route.method.as_str().parse().expect("an HTTP method");
                let handler = web::method(method);
                let handler = match route.query {
                    None => handler.guard(guard::fn_guard(no_query)),
                    Some(_) => handler,
                };
                resource
                    .route(handler.service(fn_service(move |request| authorize_and_handle(route, request))))
            });
            let methods = routes().flat_map(|route| match route.method {
                // HEAD is read as GET (see `observe_request`).
                Method::Get => vec!["GET", "HEAD"],
                other => vec![other.as_str()],
            });
            let allowed = methods.collect::<Vec<_>>().join(", ");
            app.service(
                resource.default_service(web::to(move |request| {
                    reject_method_or_query(request, allowed.clone())
                })),
            );
        }
        app.default_service(web::to(no_such_route));
    }

    /// The direct route of a request. It skips the router, which would run a regular expression, and allocate a future at each of its levels.
    pub(crate) fn find_direct(&self, request: &RequestHead) -> Option<&'static Route> {
        let is_named = |route: &&Route| {
            route.method.as_str() == request.method.as_str() && matches_path(route.path, request.uri.path())
        };
        self.direct_routes.iter().copied().find(is_named).filter(|_| request.uri.query().is_none())
    }

    /// Whether a path is served without a token.
    pub(crate) fn is_public(&self, path: &str) -> bool {
        self.health_paths.contains(&path) || self.is_signed(path)
    }

    /// Whether a feature authenticates the path itself.
    pub(crate) fn is_signed(&self, path: &str) -> bool {
        self.features
            .iter()
            .filter_map(|feature| feature.public_prefix)
            .any(|prefix| path.starts_with(prefix))
    }

    /// The metrics of the route with this name.
    pub(crate) fn metrics_of(&self, name: Option<&str>) -> &RouteMetrics {
        static UNMATCHED: RouteMetrics = RouteMetrics::new("unmatched");
        name.and_then(|name| self.metrics.get(name)).unwrap_or(&UNMATCHED)
    }
}

async fn no_such_route(request: HttpRequest) -> Problem {
    let detail = format!("no route {} {}; /openapi.json lists all routes", request.method(), request.path());
    Problem::not_found("not_found", detail)
}

/// Whether the paths are equal, but for the value of `{id}`.
fn matches_path(route: &str, requested: &str) -> bool {
    let mut requested = requested.split('/');
    route.split('/').all(|part| requested.next().is_some_and(|text| part == text || part == "{id}"))
        && requested.next().is_none()
}

/// The router's pattern for a path. It matches an empty id, so that the error is a bad id rather than an unknown route.
fn pattern(path: &str) -> String {
    path.replace("/{id}", "/{id:[^/]*}")
}

/// Rejects a query on a route that would ignore it: an erasure with `?dry_run=true` must not erase.
fn no_query(request: &GuardContext<'_>) -> bool {
    request.head().uri.query().is_none_or(str::is_empty)
}

async fn reject_method_or_query(request: HttpRequest, allowed: String) -> HttpResponse {
    if allowed.split(", ").any(|method| method == request.method().as_str()) {
        let detail = format!("{} takes no query; omit ?{}", request.path(), request.query_string());
        return Problem::bad_request("bad_query", detail).response();
    }
    let detail = format!("{} does not take {}; it takes {allowed}", request.path(), request.method());
    let mut response = Problem::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", detail).response();
    if let Ok(allowed) = HeaderValue::from_str(&allowed) {
        response.headers_mut().insert(ALLOW, allowed);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_parameter_matches_only_by_its_whole_name() {
        let has = |name| has_parameter("/v1/{contact_id}/id/{verb}", name);
        assert!(has("contact_id") && has("verb"));
        assert!(!has("id") && !has("contact") && !has("verbs"));
    }

    #[test]
    fn a_direct_route_takes_any_id_but_no_other_path() {
        let matches = |path| matches_path("/v1/customers/{id}/decisions", &format!("/v1/customers/{path}"));
        assert!(["a/decisions", "a%2Fb/decisions", "/decisions"].into_iter().all(matches));
        assert!(
            !["a", "a/decisions/", "a/decisions/d1", "a/b/decisions", "a/decision"].into_iter().any(matches)
        );
    }
}
