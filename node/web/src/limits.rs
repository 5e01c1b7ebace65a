//! The limits of a route: bytes of its body, values and nesting in it, and items in its query.
//!
//! They are enforced after decompression and before the handler runs, so a handler never parses an oversized body. For receiving bodies,
//! see [`crate::request`]; for the limits of single fields, [`node_api::limits`].

use crate::Core;
use crate::error::Problem;
use crate::request::{BufferedBody, parse_body, receive};
use crate::slow_clients::playbook_body_bytes_max;
use actix_web::HttpMessage;
use actix_web::dev::{Payload, ServiceRequest};
use actix_web::{FromRequest, web};
use node_api::limits::VALUES_MAX;
use node_runtime::options::NodeOptions;

/// Maximum nesting depth, equal to the JSON parser's limit.
const DEPTH_MAX: usize = 128;
/// Maximum nesting depth of a batch, whose handler rejects a single event that is too deep and applies the others.
const BATCH_DEPTH_MAX: usize = 1_024;
/// Maximum fields per form, far more than any page has.
const FORM_FIELDS_MAX: usize = 10_000;

/// A route's request limits. Every [`Route`](crate::routes::Route) has a default, which [`Route::limits`](crate::routes::Route::limits)
/// overrides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The size and shape of the body.
    pub body: BodyLimit,
    /// Maximum query parameters and list items, combined.
    pub query_items_max: usize,
}

/// The size and shape of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyLimit {
    /// One JSON document.
    Json {
        /// Maximum size.
        bytes: ByteLimit,
        /// Maximum number of values, at any depth.
        values_max: usize,
        /// Maximum items per list or object.
        items_max: usize,
    },
    /// One JSON document with up to `batch_events_max` events.
    Batch,
    /// A form of at most this many bytes.
    Form(usize),
    /// Events or rows that succeed or fail one by one. The handler limits each of them, by `line_bytes_max` and [`VALUES_MAX`].
    Records,
}

/// The size of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByteLimit {
    /// This many bytes.
    Fixed(usize),
    /// The option `body_bytes_max`.
    Body,
    /// The size of a playbook of `playbook_bytes_max`, encoded as JSON.
    Playbook,
}

impl Limits {
    /// For routes that read no body, and the default of `GET`, `DELETE` and `OPTIONS`. Some clients send `{}` all the same.
    pub const NO_BODY: Limits = Limits::json(ByteLimit::Fixed(64 << 10), VALUES_MAX);
    /// The default of the other methods.
    pub const DOCUMENT: Limits = Limits::json(ByteLimit::Body, VALUES_MAX);
    /// For a body that carries a playbook's files.
    pub const PLAYBOOK_FILES: Limits = Limits::json(ByteLimit::Playbook, VALUES_MAX);
    /// For a body that may be the playbook itself. A file of 32 MiB has at most about this many values.
    pub const PLAYBOOK: Limits = Limits::json(ByteLimit::Playbook, 4 << 20);
    /// See [`BodyLimit::Batch`].
    pub const BATCH: Limits = Limits::new(BodyLimit::Batch);
    /// See [`BodyLimit::Records`]. The default of routes that take lines.
    pub const RECORDS: Limits = Limits::new(BodyLimit::Records);
    /// For pages that need no token.
    pub const PUBLIC_FORM: Limits = Limits::new(BodyLimit::Form(64 << 10));
    /// For the console's other pages.
    pub const FORM: Limits = Limits::new(BodyLimit::Form(8 << 20));

    const fn json(bytes: ByteLimit, values_max: usize) -> Limits {
        Limits::new(BodyLimit::Json { bytes, values_max, items_max: VALUES_MAX })
    }

    /// A query may hold a rule of 4,096 bytes with a list in it.
    const fn new(body: BodyLimit) -> Limits {
        Limits { body, query_items_max: 4_096 }
    }

    /// Checks the query, and receives and checks the body. The handler then reads the body as if it had not been touched.
    pub(crate) async fn enforce(self, core: &Core, request: &mut ServiceRequest) -> Result<(), Problem> {
        self.check_query(request.query_string())?;
        let Some((bytes_max, mut shape)) = self.body.resolve(&core.options) else { return Ok(()) };
        // Authentication may have read the body for its key.
        let received = request.extensions().get::<BufferedBody>().map(|body| body.bytes.clone());
        if let Some(bytes) = received.filter(|bytes| bytes.len() <= bytes_max) {
            return parse_body(core, bytes, move |bytes| shape.scan(bytes)).await;
        }
        let (head, payload) = request.parts_mut();
        if matches!(payload, Payload::None) {
            return Ok(());
        }
        let payload = web::Payload::from_request(head, payload).into_inner();
        let payload = payload.map_err(|error| Problem::internal("internal", error.to_string()))?;
        let body: BufferedBody = receive(head, core, payload, bytes_max, Some(shape)).await?;
        request.set_payload(Payload::from(body.bytes.clone()));
        request.extensions_mut().insert(body);
        Ok(())
    }

    fn check_query(self, query: &str) -> Result<(), Problem> {
        if query.len() < self.query_items_max {
            return Ok(());
        }
        let query = query.to_ascii_uppercase();
        let separators: usize =
            ["&", ",", ";", "%2C", "%3B"].iter().map(|separator| query.matches(separator).count()).sum();
        if separators < self.query_items_max {
            return Ok(());
        }
        let detail =
            format!("the query has more than {} items; split it into several requests", self.query_items_max);
        Err(Problem::bad_request("bad_query", detail))
    }
}

impl BodyLimit {
    /// The size limit and the check of a body that is received whole.
    fn resolve(self, options: &NodeOptions) -> Option<(usize, ShapeCheck)> {
        match self {
            BodyLimit::Json { bytes, values_max, items_max } => {
                let bytes_max = match bytes {
                    ByteLimit::Fixed(bytes) => bytes,
                    ByteLimit::Body => options.body_bytes_max,
                    ByteLimit::Playbook => playbook_body_bytes_max(options),
                };
                Some((bytes_max, ShapeCheck::json(values_max, items_max, DEPTH_MAX)))
            }
            BodyLimit::Batch => {
                // A batch of that many events has room for about three fields in each.
                let items_max = options.batch_events_max.max(VALUES_MAX);
                Some((
                    options.body_bytes_max,
                    ShapeCheck::json(items_max.saturating_mul(4), items_max, BATCH_DEPTH_MAX),
                ))
            }
            BodyLimit::Form(bytes_max) => Some((bytes_max, ShapeCheck::Form { fields: 1 })),
            BodyLimit::Records => None,
        }
    }
}

/// Counts a body's values chunk by chunk, without parsing them. Syntax errors are left to the parser.
pub(crate) enum ShapeCheck {
    Json(JsonCounts),
    Form { fields: usize },
}

#[derive(Default)]
pub(crate) struct JsonCounts {
    values_max: usize,
    items_max: usize,
    depth_max: usize,
    values: usize,
    /// Commas so far in each list or object that is open.
    comma_counts: Vec<usize>,
    is_in_string: bool,
    is_escaped: bool,
}

impl ShapeCheck {
    fn json(values_max: usize, items_max: usize, depth_max: usize) -> ShapeCheck {
        ShapeCheck::Json(JsonCounts { values_max, items_max, depth_max, ..JsonCounts::default() })
    }

    /// Scans the next chunk.
    ///
    /// # Errors
    /// 400 `bad_json` for too many levels, 400 `bad_request` for too many values, 413 `body_too_large` for too long a list.
    pub(crate) fn scan(&mut self, chunk: &[u8]) -> Result<(), Problem> {
        match self {
            ShapeCheck::Json(counts) => chunk.iter().try_for_each(|byte| counts.add(*byte)),
            ShapeCheck::Form { fields } => {
                *fields += chunk.iter().filter(|byte| **byte == b'&').count();
                if *fields <= FORM_FIELDS_MAX {
                    Ok(())
                } else {
                    Err(Problem::bad_request(
                        "bad_request",
                        format!("the form has more than {FORM_FIELDS_MAX} fields"),
                    ))
                }
            }
        }
    }
}

impl JsonCounts {
    #[inline]
    fn add(&mut self, byte: u8) -> Result<(), Problem> {
        if self.is_in_string {
            self.is_in_string = self.is_escaped || byte != b'"';
            self.is_escaped = !self.is_escaped && byte == b'\\';
            return Ok(());
        }
        match byte {
            b'"' => self.is_in_string = true,
            b']' | b'}' => drop(self.comma_counts.pop()),
            b'[' | b'{' => {
                self.comma_counts.push(0);
                return self.count_value();
            }
            b',' => {
                self.comma_counts.last_mut().into_iter().for_each(|commas| *commas += 1);
                return self.count_value();
            }
            _ => {}
        }
        Ok(())
    }

    /// A value begins after each opening bracket and each comma.
    fn count_value(&mut self) -> Result<(), Problem> {
        self.values += 1;
        if self.comma_counts.len() > self.depth_max {
            return Err(Problem::bad_request(
                "bad_json",
                format!("the body is nested deeper than {} levels", self.depth_max),
            ));
        }
        if self.values > self.values_max {
            return Err(Problem::bad_request(
                "bad_request",
                format!("more than {} values; send it in parts", self.values_max),
            ));
        }
        if self.comma_counts.last().is_some_and(|commas| *commas >= self.items_max) {
            let detail = format!("a list or object has more than {} items; send it in parts", self.items_max);
            return Err(Problem::too_large("body_too_large", detail));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_items_and_depth_are_counted_across_chunks() {
        let check = |body: &str, expected: Option<&str>| {
            for split in 0..body.len() {
                let mut shape = ShapeCheck::json(200, 3, DEPTH_MAX);
                let (first, second) = body.as_bytes().split_at(split);
                let scanned = shape.scan(first).and_then(|()| shape.scan(second));
                assert_eq!(scanned.err().map(|problem| problem.code()), expected, "{body} cut at {split}");
            }
        };
        check("[1,2,[3,4,5]]", None);
        check("[1,2,[3,4,5],6]", Some("body_too_large"));
        check(r#"["a,\",[,,,","\\",1]"#, None);
        check(r#"["\\",1,2,3]"#, Some("body_too_large"));
        check(&"[".repeat(128), None);
        check(&"[".repeat(129), Some("bad_json"));
        let nested = "[".repeat(100) + &"]".repeat(100);
        check(&format!("[{nested},{nested}]"), Some("bad_request"));
    }

    #[test]
    fn query_items_are_counted_in_any_encoding() {
        let limits = Limits { query_items_max: 3, ..Limits::NO_BODY };
        for (query, is_accepted) in
            [("id=a,b,c", true), ("id=a,b&id=c;d", false), ("id=a%2cb%2Cc%3Bd", false)]
        {
            assert_eq!(limits.check_query(query).is_ok(), is_accepted, "{query}");
        }
    }
}
