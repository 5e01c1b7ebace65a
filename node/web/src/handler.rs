//! Typed handlers: async functions from [extractors](crate::extract) to a response. A route takes its schemas from the signature.
//!
//! ```text
//! path_parameter!(FeedPath, "id", "the feed's id");
//!
//! async fn replay(core: web::Data<Core>, FeedPath(id): FeedPath, body: Body<ReplayBody>) -> ApiResult<FeedAnswer> {
//!     let body = body.read(&core).await?;
//!     Ok(reply::json(&rewind(&core, &id, body).await?))
//! }
//! ```
//!
//! These are not actix handlers: actix polls extractors concurrently, and compiles a whole service for each handler.

use crate::error::Problem;
use crate::extract::{Extract, Input, Source};
use crate::reply::JsonResponse;
use crate::routes::{JSON, SchemaWriter, schema_of};
use actix_web::HttpResponse;
use schemars::JsonSchema;
use std::pin::Pin;

/// A running handler, with its type erased.
pub type ResponseFuture = Pin<Box<dyn Future<Output = HttpResponse>>>;

/// An async function that [`route!`](crate::route) accepts.
pub trait Handler<Arguments> {
    const SOURCES: &'static [Source];
    type Response: IntoResponse;

    /// Extracts the arguments in order, and calls the function.
    fn start(self, input: &mut Input) -> Result<ResponseFuture, Problem>;
}

/// Implements [`Handler`] for this number of arguments and every smaller one.
macro_rules! handlers {
    ($($type:ident $value:ident)*) => {
        impl<Function, Call, $($type: Extract + 'static),*> Handler<($($type,)*)> for Function
        where
            Function: FnOnce($($type),*) -> Call + 'static,
            Call: Future<Output: IntoResponse> + 'static,
        {
            const SOURCES: &'static [Source] = &[$($type::SOURCE),*];
            type Response = Call::Output;

            fn start(self, _input: &mut Input) -> Result<ResponseFuture, Problem> {
                $(let $value = $type::extract(_input)?;)*
                // Called inside the block, which would otherwise hold the future twice.
                Ok(Box::pin(async move { self($($value),*).await.into_response() }))
            }
        }
        handlers!(@fewer $($type $value)*);
    };
    (@fewer) => {};
    (@fewer $type:ident $value:ident $($rest:ident)*) => { handlers!($($rest)*); };
}

handlers!(A a B b C c D d E e F f G g);

/// A type that a handler can return.
pub trait IntoResponse {
    /// The content type and schema on success.
    const CONTENT: Option<(&'static str, SchemaWriter)> = None;

    fn into_response(self) -> HttpResponse;
}

impl<T: JsonSchema + ?Sized> IntoResponse for JsonResponse<T> {
    const CONTENT: Option<(&'static str, SchemaWriter)> = Some((JSON, schema_of::<T>));

    fn into_response(self) -> HttpResponse {
        self.http
    }
}

impl IntoResponse for () {
    fn into_response(self) -> HttpResponse {
        HttpResponse::NoContent().finish()
    }
}

/// A raw or streamed response. Its route describes it with [`responds_with`](crate::routes::Route::responds_with).
impl IntoResponse for HttpResponse {
    fn into_response(self) -> HttpResponse {
        self
    }
}

impl<T: IntoResponse> IntoResponse for Result<T, Problem> {
    const CONTENT: Option<(&'static str, SchemaWriter)> = T::CONTENT;

    fn into_response(self) -> HttpResponse {
        match self {
            Ok(response) => response.into_response(),
            Err(problem) => HttpResponse::from_error(problem.after_effects()),
        }
    }
}
