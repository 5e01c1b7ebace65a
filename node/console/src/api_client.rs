//! In-process calls to the node's API on behalf of the console user.
//!
//! Each thread has a second copy of the route table without authentication, which the user has already passed. The routes'
//! permissions, masking and auditing still apply.

use crate::shown_customers::ShownCustomers;
use actix_http::{Payload, Request};
use actix_service::{IntoServiceFactory, Service, ServiceFactory};
use actix_web::body::{BoxBody, to_bytes_limited};
use actix_web::dev::{AppConfig, ServiceResponse};
use actix_web::http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode, Uri};
use actix_web::{App, HttpMessage, HttpRequest, ResponseError, web};
use bytes::Bytes;
use node_api::playbook::MistakeAnswer;
use node_api::problem::ProblemAnswer;
use node_api::url::with_query;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::reply::INCOMPLETE;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::{Cell, OnceCell};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

/// The largest API response that a page reads.
const RESPONSE_BYTES_MAX: usize = 32 << 20;
/// Headers copied from the page request, so that the audit log records the client's address.
const FORWARDED_HEADERS: [HeaderName; 2] =
    [HeaderName::from_static("x-forwarded-for"), HeaderName::from_static("forwarded")];

type ApiResult = Result<ServiceResponse<BoxBody>, actix_web::Error>;
type ApiService = dyn Fn(Request) -> Pin<Box<dyn Future<Output = ApiResult>>>;

/// One thread's copy of the API routes, built on first use.
#[derive(Default)]
pub struct LocalApi {
    service: OnceCell<Rc<ApiService>>,
}

impl LocalApi {
    async fn service(&self, core: &web::Data<Core>) -> Result<Rc<ApiService>, ApiError> {
        if let Some(service) = self.service.get() {
            return Ok(Rc::clone(service));
        }
        let app = App::new().app_data(core.clone()).configure(|app| core.routes.register(app));
        let routes = app.into_factory().new_service(AppConfig::default()).await;
        let routes = Rc::new(
            routes.map_err(|()| ApiError::internal("could not initialise the console's API routes"))?,
        );
        let service: Rc<ApiService> = Rc::new(move |request| {
            let routes = Rc::clone(&routes);
            Box::pin(async move { routes.call(request).await })
        });
        Ok(Rc::clone(self.service.get_or_init(|| service)))
    }
}

/// An API client that acts as one console user.
pub struct PageClient {
    api: Rc<LocalApi>,
    core: web::Data<Core>,
    caller: Caller,
    page: HttpRequest,
    is_incomplete: Cell<bool>,
}

impl PageClient {
    /// A client that acts as the user who requested `page`.
    pub fn new(api: Rc<LocalApi>, core: web::Data<Core>, caller: Caller, page: HttpRequest) -> Self {
        PageClient { api, core, caller, page, is_incomplete: Cell::new(false) }
    }

    /// Whether any response so far has omitted unreadable records.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete.get()
    }

    /// Sends a `GET` request. User input in `path` must be escaped with [`encode`](node_api::url::encode).
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        parse(&self.call_json(Method::GET, path, None).await?)
    }

    /// Sends a `GET` request with query parameters.
    pub async fn query<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &impl Serialize,
    ) -> Result<T, ApiError> {
        self.get(&with_query(path, query)).await
    }

    /// Sends a `POST` request with a JSON body.
    pub async fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, ApiError> {
        parse(&self.call_json(Method::POST, path, Some(serde_json::to_vec(body)?)).await?)
    }

    /// Sends a `POST` request with a CSV body.
    pub async fn post_table<T: DeserializeOwned>(&self, path: &str, table: &[u8]) -> Result<T, ApiError> {
        parse(&self.call(Method::POST, path, "text/csv", Some(table.to_vec())).await?)
    }

    /// Sends a `DELETE` request.
    pub async fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        parse(&self.call_json(Method::DELETE, path, None).await?)
    }

    /// Sends a request and discards the response body.
    pub async fn send(&self, method: Method, path: &str, body: &impl Serialize) -> Result<(), ApiError> {
        self.call_json(method, path, Some(serde_json::to_vec(body)?)).await.map(|_| ())
    }

    async fn call_json(&self, method: Method, path: &str, body: Option<Vec<u8>>) -> Result<Bytes, ApiError> {
        self.call(method, path, "application/json", body).await
    }

    async fn call(
        &self,
        method: Method,
        path: &str,
        content_type: &'static str,
        body: Option<Vec<u8>>,
    ) -> Result<Bytes, ApiError> {
        let service = self.api.service(&self.core).await?;
        let uri: Uri =
            path.parse().map_err(|_| ApiError::internal(&format!("{path} is not a valid path")))?;
        let payload = body.map_or(Payload::None, |body| Payload::from(Bytes::from(body)));
        let mut request = Request::with_payload(payload);
        let head = request.head_mut();
        (head.method, head.uri, head.peer_addr) = (method.clone(), uri, self.page.peer_addr());
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        for name in FORWARDED_HEADERS {
            if let Some(value) = self.page.headers().get(&name) {
                head.headers.insert(name, value.clone());
            }
        }
        request.extensions_mut().insert(self.caller.clone());
        let response = service(request).await.map_err(|error| ApiError::internal(&error.to_string()))?;
        if response.headers().contains_key(INCOMPLETE) {
            self.is_incomplete.set(true);
        }
        let status = response.status();
        let body = to_bytes_limited(response.into_body(), RESPONSE_BYTES_MAX).await;
        let body = body.ok().and_then(Result::ok);
        let body = body.ok_or_else(|| ApiError::internal("the response is too large for a page"))?;
        if status.is_success() {
            ShownCustomers::add_call(&self.page, &method, path, &body);
            Ok(body)
        } else {
            Err(ApiError { status, problem: Box::new(parse(&body).unwrap_or_default()) })
        }
    }
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    Ok(serde_json::from_slice(body)?)
}

/// An error response from the API.
#[derive(Clone, Debug)]
pub struct ApiError {
    pub status: StatusCode,
    /// The response body.
    pub problem: Box<ProblemAnswer>,
}

impl ApiError {
    /// An internal error.
    pub fn internal(detail: &str) -> Self {
        Problem::internal("internal", detail).into()
    }

    /// A form that can't be acted on.
    pub fn bad_request(detail: &str) -> Self {
        Problem::bad_request("bad_request", detail).into()
    }

    /// The error message for the user.
    pub fn detail(&self) -> &str {
        &self.problem.detail
    }

    /// The compiler's errors, without its warnings.
    pub fn errors(&self) -> impl Iterator<Item = &MistakeAnswer> {
        self.problem.mistakes.iter().filter(|diagnostic| &*diagnostic.severity == "error")
    }

    pub fn is_forbidden(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }
}

impl From<Problem> for ApiError {
    fn from(problem: Problem) -> Self {
        ApiError { status: problem.status(), problem: Box::new(problem.to_document()) }
    }
}

impl From<serde_json::Error> for ApiError {
    fn from(error: serde_json::Error) -> Self {
        ApiError::internal(&error.to_string())
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.detail())
    }
}

impl ResponseError for ApiError {
    fn status_code(&self) -> StatusCode {
        self.status
    }
}
