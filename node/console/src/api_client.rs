//! In-process calls to the node's API on behalf of the console user.
//!
//! Each thread has a second copy of the route table without authentication, which the user has already passed. The routes'
//! permissions, masking and auditing still apply.

use actix_http::{Payload, Request};
use actix_service::{IntoServiceFactory, Service, ServiceFactory};
use actix_web::body::{BoxBody, to_bytes_limited};
use actix_web::dev::{AppConfig, ServiceResponse};
use actix_web::http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode, Uri};
use actix_web::{App, HttpMessage, HttpRequest, ResponseError, web};
use bytes::Bytes;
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

/// An answer larger than this is none for a page.
const ANSWER_BYTES_MAX: usize = 32 << 20;
/// What the audit keeps of where a request came from.
const OF_THE_READER: [HeaderName; 2] =
    [HeaderName::from_static("x-forwarded-for"), HeaderName::from_static("forwarded")];

type ApiResult = Result<ServiceResponse<BoxBody>, actix_web::Error>;
type ApiService = dyn Fn(Request) -> Pin<Box<dyn Future<Output = ApiResult>>>;

/// The routes as one thread has them, made when a page asks first.
#[derive(Default)]
pub struct OwnApi {
    service: OnceCell<Rc<ApiService>>,
}

impl OwnApi {
    async fn service(&self, core: &web::Data<Core>) -> Result<Rc<ApiService>, ApiRefusal> {
        if let Some(service) = self.service.get() {
            return Ok(Rc::clone(service));
        }
        let app = App::new().app_data(core.clone()).configure(|app| core.routes.register(app));
        let made = app.into_factory().new_service(AppConfig::default()).await;
        let made = Rc::new(made.map_err(|()| ApiRefusal::ours("the routes can't be opened for pages"))?);
        let service: Rc<ApiService> = Rc::new(move |request| {
            let made = Rc::clone(&made);
            Box::pin(async move { made.call(request).await })
        });
        Ok(Rc::clone(self.service.get_or_init(|| service)))
    }
}

/// Asks the API for one reader.
pub struct PageClient {
    api: Rc<OwnApi>,
    core: web::Data<Core>,
    caller: Caller,
    page: HttpRequest,
    is_incomplete: Cell<bool>,
}

impl PageClient {
    /// A client that acts as the user who requested `page`.
    pub fn new(api: Rc<OwnApi>, core: web::Data<Core>, caller: Caller, page: HttpRequest) -> Self {
        PageClient { api, core, caller, page, is_incomplete: Cell::new(false) }
    }

    /// Whether any response so far has omitted unreadable records.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete.get()
    }

    /// What `GET` answers. The path is written with [`encode`](node_api::url::encode) where it holds words of people.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiRefusal> {
        parse(&self.ask(Method::GET, path, None).await?)
    }

    /// The same with a query.
    pub async fn query<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &impl Serialize,
    ) -> Result<T, ApiRefusal> {
        self.get(&with_query(path, query)).await
    }

    /// What `POST` answers.
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ApiRefusal> {
        parse(&self.ask(Method::POST, path, Some(serde_json::to_vec(body)?)).await?)
    }

    /// The same with a CSV file as the body.
    pub async fn post_table<T: DeserializeOwned>(&self, path: &str, table: &[u8]) -> Result<T, ApiRefusal> {
        parse(&self.ask_as(Method::POST, path, "text/csv", Some(table.to_vec())).await?)
    }

    /// Requests a change whose answer is not needed.
    pub async fn send(&self, method: Method, path: &str, body: &impl Serialize) -> Result<(), ApiRefusal> {
        self.ask(method, path, Some(serde_json::to_vec(body)?)).await.map(|_| ())
    }

    async fn ask(&self, method: Method, path: &str, body: Option<Vec<u8>>) -> Result<Bytes, ApiRefusal> {
        self.ask_as(method, path, "application/json", body).await
    }

    async fn ask_as(
        &self,
        method: Method,
        path: &str,
        kind: &'static str,
        body: Option<Vec<u8>>,
    ) -> Result<Bytes, ApiRefusal> {
        let service = self.api.service(&self.core).await?;
        let uri: Uri = path.parse().map_err(|_| ApiRefusal::ours(&format!("{path} is no path")))?;
        let payload = body.map_or(Payload::None, |body| Payload::from(Bytes::from(body)));
        let mut request = Request::with_payload(payload);
        let head = request.head_mut();
        (head.method, head.uri, head.peer_addr) = (method, uri, self.page.peer_addr());
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        for name in OF_THE_READER {
            if let Some(value) = self.page.headers().get(&name) {
                head.headers.insert(name, value.clone());
            }
        }
        request.extensions_mut().insert(self.caller.clone());
        let response = service(request).await.map_err(|error| ApiRefusal::ours(&error.to_string()))?;
        if response.headers().contains_key(INCOMPLETE) {
            self.is_incomplete.set(true);
        }
        let status = response.status();
        let body = to_bytes_limited(response.into_body(), ANSWER_BYTES_MAX).await;
        let body = body.ok().and_then(Result::ok);
        let body = body.ok_or_else(|| ApiRefusal::ours("the answer is too large for a page"))?;
        if status.is_success() {
            Ok(body)
        } else {
            Err(ApiRefusal { status, answer: Box::new(parse(&body).unwrap_or_default()) })
        }
    }
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiRefusal> {
    Ok(serde_json::from_slice(body)?)
}

/// What the API said instead of an answer.
#[derive(Clone, Debug)]
pub struct ApiRefusal {
    pub status: StatusCode,
    /// The problem, as clients get it.
    pub answer: Box<ProblemAnswer>,
}

impl ApiRefusal {
    /// A fault of this program.
    pub fn ours(detail: &str) -> Self {
        Problem::internal("internal", detail).into()
    }

    /// What is wrong, and what to do.
    pub fn detail(&self) -> &str {
        &self.answer.detail
    }

    /// Whether the reader's role may not ask this.
    pub fn is_forbidden(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }
}

impl From<Problem> for ApiRefusal {
    fn from(problem: Problem) -> Self {
        ApiRefusal { status: problem.status(), answer: Box::new(problem.to_document()) }
    }
}

impl From<serde_json::Error> for ApiRefusal {
    fn from(error: serde_json::Error) -> Self {
        ApiRefusal::ours(&error.to_string())
    }
}

impl fmt::Display for ApiRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.detail())
    }
}

impl ResponseError for ApiRefusal {
    fn status_code(&self) -> StatusCode {
        self.status
    }
}
