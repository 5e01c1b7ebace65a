//! The content modes of the CloudEvents 1.0.2 HTTP binding (in the body, or with attributes as headers), and our own NDJSON
//! stream.

use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use bytes::Bytes;
use node_api::event::{CloudEvent, EventData, is_json};
use node_api::strict;
use node_web::error::Problem;
use node_web::{Core, request};
use playbook::Value;
use playbook::base::value_map::ShortText;

/// How events are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContentMode {
    /// One event in JSON.
    Structured,
    /// One event, its attributes as headers.
    Binary,
    /// Several events in JSON.
    Batch,
    /// A line for each event.
    Stream,
}

impl ContentMode {
    /// Detects the mode leniently, accepting plain JSON and NDJSON too.
    ///
    /// # Errors
    /// 415 for an unsupported content type.
    pub fn from_headers(headers: &HeaderMap) -> Result<ContentMode, Problem> {
        match content_type(headers).as_str() {
            "application/cloudevents+json" => Ok(ContentMode::Structured),
            "application/cloudevents-batch+json" => Ok(ContentMode::Batch),
            "application/x-ndjson" | "application/ndjson" => Ok(ContentMode::Stream),
            _ if headers.contains_key("ce-specversion") || headers.contains_key("ce-id") => {
                Ok(ContentMode::Binary)
            }
            "application/json" | "" => Ok(ContentMode::Structured),
            other => Err(unsupported_media_type(
                other,
                "application/cloudevents+json, application/cloudevents-batch+json, application/x-ndjson, or ce-* headers",
            )),
        }
    }

    /// Detects the mode as the specification requires: any content type outside `application/cloudevents` means binary mode.
    ///
    /// # Errors
    /// 415 for an event format other than JSON, 400 if the request is not a CloudEvent.
    pub fn from_headers_strict(headers: &HeaderMap) -> Result<ContentMode, Problem> {
        let kind = content_type(headers);
        match &*kind {
            "application/cloudevents+json" => Ok(ContentMode::Structured),
            "application/cloudevents-batch+json" => Ok(ContentMode::Batch),
            other if other.starts_with("application/cloudevents") => Err(unsupported_media_type(
                other,
                "application/cloudevents+json or application/cloudevents-batch+json",
            )),
            _ if headers.contains_key("ce-datacontenttype") => {
                let detail = "ce-datacontenttype is not allowed in addition to content-type; omit it";
                Err(Problem::bad_request("bad_request", detail))
            }
            _ if headers.keys().any(|name| name.as_str().starts_with("ce-")) => Ok(ContentMode::Binary),
            _ => {
                let detail = "the request holds no CloudEvent: send one as application/cloudevents+json, or its attributes as ce-* headers";
                Err(Problem::bad_request("bad_request", detail))
            }
        }
    }
}

fn unsupported_media_type(kind: &str, supported: &str) -> Problem {
    let detail = format!("{kind} is not supported; send {supported}");
    Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type", detail)
}

/// The lowercase content type without parameters; empty if the header is missing.
fn content_type(headers: &HeaderMap) -> String {
    let text = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    text.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

/// Reads a binary-mode event: attributes from the headers, data from the body.
///
/// # Errors
/// 400 for a malformed header, 415 for data that is not JSON.
pub async fn read_binary(core: &Core, headers: &HeaderMap, body: Bytes) -> Result<CloudEvent, Problem> {
    let attributes = read_attributes(headers)?;
    let data = request::parse_body(core, body, |body| read_data(body)).await?;
    Ok(CloudEvent { data, ..attributes })
}

fn read_attributes(headers: &HeaderMap) -> Result<CloudEvent, Problem> {
    let attribute = |name: &str| -> Result<Option<ShortText>, Problem> {
        let Some(value) = headers.get(name) else { return Ok(None) };
        let error = || Problem::bad_request("bad_request", format!("{name} is not percent-encoded UTF-8"));
        attribute_text(value).map(|text| Some(text.into())).ok_or_else(error)
    };
    let kind = content_type(headers);
    if !(kind.is_empty() || is_json(&kind)) {
        return Err(unsupported_media_type(&format!("data of {kind}"), "JSON"));
    }
    Ok(CloudEvent {
        specversion: attribute("ce-specversion")?,
        id: attribute("ce-id")?,
        source: attribute("ce-source")?,
        kind: attribute("ce-type")?,
        subject: attribute("ce-subject")?,
        time: attribute("ce-time")?,
        ..CloudEvent::default()
    })
}

/// Unquotes a header value, then percent-decodes it once. Returns `None` if the result is not UTF-8.
fn attribute_text(value: &HeaderValue) -> Option<String> {
    let text = value.to_str().ok()?.trim();
    match text.strip_prefix('"') {
        None => request::percent_decoded(text),
        Some(quoted) => request::percent_decoded(&unquote(quoted)?),
    }
}

/// Unescapes the text up to the closing quote, which must be the last character.
fn unquote(quoted: &str) -> Option<String> {
    let mut text = String::new();
    let mut chars = quoted.chars();
    loop {
        match chars.next()? {
            '"' => return chars.next().is_none().then_some(text),
            '\\' => text.push(chars.next()?),
            ch => text.push(ch),
        }
    }
}

/// Parses the data of a binary-mode event.
fn read_data(body: &[u8]) -> Result<Value, Problem> {
    if body.is_empty() {
        return Ok(Value::Null);
    }
    strict::check_values(body)?;
    Ok(strict::read::<EventData>(body)?.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::HeaderName;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect()
    }

    #[test]
    fn content_type_selects_the_lenient_mode() {
        let check = |pairs: &[(&'static str, &'static str)], expected: Option<ContentMode>| {
            assert_eq!(ContentMode::from_headers(&headers(pairs)).ok(), expected, "{pairs:?}");
        };
        check(&[], Some(ContentMode::Structured));
        check(&[("content-type", "application/json; charset=utf-8")], Some(ContentMode::Structured));
        check(&[("content-type", "Application/CloudEvents+JSON")], Some(ContentMode::Structured));
        check(&[("content-type", "application/cloudevents-batch+json")], Some(ContentMode::Batch));
        check(&[("content-type", "application/x-ndjson")], Some(ContentMode::Stream));
        check(&[("content-type", "application/json"), ("ce-id", "1")], Some(ContentMode::Binary));
        check(
            &[("content-type", "application/cloudevents+json"), ("ce-id", "1")],
            Some(ContentMode::Structured),
        );
        check(&[("content-type", "text/xml")], None);
    }

    #[test]
    fn the_content_type_prefix_selects_the_mode() {
        let check = |kind: &'static str, expected: Result<ContentMode, u16>| {
            let mode = ContentMode::from_headers_strict(&headers(&[("content-type", kind), ("ce-id", "1")]));
            assert_eq!(mode.map_err(|problem| problem.status().as_u16()), expected, "{kind}");
        };
        check("application/cloudevents+json; charset=UTF-8", Ok(ContentMode::Structured));
        check("Application/CloudEvents-Batch+JSON", Ok(ContentMode::Batch));
        check("application/json", Ok(ContentMode::Binary));
        check("application/cloudevents+avro", Err(415));
        check("application/cloudevents", Err(415));
        check("application/cloudevents-batch+xml", Err(415));
        assert!(ContentMode::from_headers_strict(&headers(&[("content-type", "application/json")])).is_err());
        assert!(
            ContentMode::from_headers_strict(&headers(&[("ce-id", "1"), ("ce-datacontenttype", "text/xml")]))
                .is_err()
        );
    }

    #[test]
    fn header_is_unquoted_and_decoded_once() {
        let check = |raw: &str, expected: Option<&str>| {
            let value = HeaderValue::from_str(raw).unwrap();
            assert_eq!(attribute_text(&value).as_deref(), expected, "{raw}");
        };
        check("c-1", Some("c-1"));
        check("\"c 1\"", Some("c 1"));
        check("\"a \\\"b\\\" \\\\ c\"", Some("a \"b\" \\ c"));
        check("Euro%20%E2%82%AC%20%f0%9f%98%80", Some("Euro € 😀"));
        check("\"50%25\"", Some("50%"));
        check("%2525", Some("%25"));
        check("%41", Some("A"));
        for invalid in ["%C0%A0", "50%", "%zz", "\"open", "\"a\" b"] {
            check(invalid, None);
        }
    }

    #[test]
    fn attributes_of_a_binary_event_are_percent_decoded() {
        let event = read_attributes(&headers(&[("ce-id", "a%20b"), ("ce-subject", "c-1")])).unwrap();
        assert_eq!((event.id.as_deref(), event.subject.as_deref()), (Some("a b"), Some("c-1")));
        assert_eq!(read_data(b"{\"mb\": 1}").unwrap().at("mb"), Some(&Value::Int(1)));
        assert!(read_attributes(&headers(&[("ce-id", "%F")])).is_err());
        assert!(read_attributes(&headers(&[("content-type", "text/plain")])).is_err());
    }
}
