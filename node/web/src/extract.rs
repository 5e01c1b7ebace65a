//! Extractors for the arguments of a [handler](crate::handler). Each also contributes to its route's description.
//!
//! Arguments are extracted from left to right, and the first error is the response. List the query before the path
//! parameters. A [`Body`] is parsed only when the handler reads it.

use crate::Core;
use crate::access::caller::Caller;
use crate::error::Problem;
use crate::request::{self, Body};
use crate::routes::{JSON, SchemaWriter, schema_of};
use actix_web::{FromRequest, HttpMessage, HttpRequest, dev, web};
use node_api::limits::ID_BYTES_MAX;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;

/// A type that a handler can take as an argument.
pub trait Extract: Sized {
    const SOURCE: Source = Source::Context;

    fn extract(input: &mut Input) -> Result<Self, Problem>;
}

/// The part of a request that an argument comes from.
#[derive(Clone, Copy)]
pub enum Source {
    /// Request context, which the route does not describe.
    Context,
    /// The path parameter with this name.
    Path(&'static str),
    Query(SchemaWriter),
    /// The body, with its schema by content type.
    Body(&'static [(&'static str, SchemaWriter)]),
}

/// A request that has matched a route.
pub struct Input {
    pub request: HttpRequest,
    pub(crate) payload: dev::Payload,
    /// The route's path.
    pub(crate) pattern: &'static str,
}

impl Input {
    /// See [`path_parameter!`](crate::path_parameter).
    pub fn path_id(&self, name: &str, description: &str) -> Result<String, Problem> {
        let is_valid =
            |id: &String| (1..=ID_BYTES_MAX).contains(&id.len()) && !id.chars().any(char::is_control);
        request::segment(&self.request, self.pattern, name).filter(is_valid).ok_or_else(|| {
            let detail = format!(
                "{description} must be 1 to {ID_BYTES_MAX} bytes of UTF-8 without control characters"
            );
            Problem::bad_request("bad_id", detail)
        })
    }
}

/// Declares the extractor of a named path parameter. A route whose path lacks that name does not compile.
///
/// `path_parameter!(JobPath, "id", "the job's id")` rejects an invalid id with 400 `bad_id`, and uses the last argument in
/// the message. Without that argument, validation is left to the handler.
#[macro_export]
macro_rules! path_parameter {
    ($type:ident, $name:literal) => {
        $crate::path_parameter!(@ $type, $name, input => input.request.match_info().query($name).to_owned());
    };
    ($type:ident, $name:literal, $description:literal) => {
        $crate::path_parameter!(@ $type, $name, input => input.path_id($name, $description)?);
    };
    (@ $type:ident, $name:literal, $input:ident => $value:expr) => {
        pub struct $type(pub String);

        impl $crate::extract::Extract for $type {
            const SOURCE: $crate::extract::Source = $crate::extract::Source::Path($name);

            fn extract($input: &mut $crate::extract::Input) -> Result<Self, $crate::error::Problem> {
                Ok(Self($value))
            }
        }
    };
}

impl Extract for CustomerId {
    const SOURCE: Source = Source::Path("id");

    fn extract(input: &mut Input) -> Result<Self, Problem> {
        request::customer_id(&input.request, input.pattern)
    }
}

/// The alias in `/v1/customers/{id}/aliases/{alias}`, validated like a customer id.
pub struct AliasPath(pub CustomerId);

impl Extract for AliasPath {
    const SOURCE: Source = Source::Path("alias");

    fn extract(input: &mut Input) -> Result<Self, Problem> {
        let alias = request::segment(&input.request, input.pattern, "alias");
        alias.and_then(|id| CustomerId::new(&id)).map(AliasPath).ok_or_else(|| {
            Problem::bad_request(
                "bad_alias",
                "an alias must be 1 to 128 bytes of UTF-8 without control characters",
            )
        })
    }
}

impl<T: DeserializeOwned + JsonSchema> Extract for web::Query<T> {
    const SOURCE: Source = Source::Query(schema_of::<T>);

    fn extract(input: &mut Input) -> Result<Self, Problem> {
        Self::from_query(input.request.query_string())
            .map_err(|error| Problem::bad_request("bad_query", error.to_string()))
    }
}

impl<T: JsonSchema> Extract for Body<T> {
    const SOURCE: Source = Source::Body(&[(JSON, schema_of::<T>)]);

    fn extract(input: &mut Input) -> Result<Self, Problem> {
        Ok(Body::new(input.request.clone(), Extract::extract(input)?))
    }
}

/// A raw or streamed body. Its route describes it with [`accepts`](crate::routes::Route::accepts).
impl Extract for web::Payload {
    fn extract(input: &mut Input) -> Result<Self, Problem> {
        let payload = Self::from_request(&input.request, &mut input.payload).into_inner();
        payload.map_err(|error| Problem::internal("internal", error.to_string()))
    }
}

/// Defers an argument's error, for a handler that has to report another one first.
impl<T: Extract> Extract for Result<T, Problem> {
    const SOURCE: Source = T::SOURCE;

    fn extract(input: &mut Input) -> Result<Self, Problem> {
        Ok(T::extract(input))
    }
}

impl Extract for web::Data<Core> {
    fn extract(input: &mut Input) -> Result<Self, Problem> {
        Ok(input.request.app_data::<Self>().cloned().expect("the server registers the core"))
    }
}

/// For handlers that make their own authorisation checks.
impl Extract for Caller {
    fn extract(input: &mut Input) -> Result<Self, Problem> {
        Ok(input.request.extensions().get::<Caller>().cloned().unwrap_or(Caller::Unauthenticated))
    }
}

impl Extract for HttpRequest {
    fn extract(input: &mut Input) -> Result<Self, Problem> {
        Ok(input.request.clone())
    }
}
