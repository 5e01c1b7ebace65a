//! A form's values and errors. A handler checks the values, and shows the same form again if any check has failed.

mod field;
mod multipart;

use crate::api_client::ApiError;
use crate::formatting::{capitalize, with_code_spans};
use crate::numbers;
use actix_web::http::StatusCode;
use actix_web::web::Query;
use bytes::Bytes;
pub use field::Field;
use maud::{Html, html};
use node_api::playbook::MistakeAnswer;
use node_web::error::Problem;
use std::cell::RefCell;

/// The field that carries the browser's anti-forgery token.
pub const TOKEN_FIELD: &str = "form";
/// The field that carries the form's idempotency key, which makes a double click harmless.
pub const IDEMPOTENCY_FIELD: &str = "once";
/// The field that the confirmation step adds.
pub const CONFIRMED_FIELD: &str = "confirmed";
/// With more offers than this, a text field for the id replaces the drop-down list.
pub const OFFERS_MAX: usize = 500;
const REQUIRED: &str = "This field is required.";

/// Words the refusal of a form that is too large for its user.
pub fn explain_refusal(problem: Problem) -> Problem {
    if problem.code() != "body_too_large" {
        return problem;
    }
    let detail = "a form takes up to 8 MB, and nothing of this one was used. Split the file, or load it with `rapport import`";
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "body_too_large", detail)
}

/// Derives an unused id from a name in any script.
pub fn unique_slug(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    // German umlauts are spelled out, which a general transliteration does not do.
    node_tables::ids::unique_slug(&deunicode::deunicode(&node_tables::ids::spell_out(name)), is_taken)
}

/// A compiler's error and its fix, as the message of a field.
pub fn describe_error(diagnostic: &MistakeAnswer) -> String {
    format!("{}. {}", capitalize(&diagnostic.what), capitalize(&diagnostic.fix))
}

/// Submitted or default values, with validation errors.
#[derive(Clone, Debug, Default)]
pub struct Form {
    fields: Vec<(String, String)>,
    /// The contents of uploads by field. The field's value is the file's name.
    files: Vec<(String, Bytes)>,
    /// Pairs of field name and message. The name is empty for an error of the whole form.
    errors: RefCell<Vec<(String, String)>>,
}

impl Form {
    pub fn from_pairs(pairs: &[(&str, &str)]) -> Form {
        let fields = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        Form { fields: fields.collect(), ..Form::default() }
    }

    pub fn from_query(query: &str) -> Form {
        Form {
            fields: Query::from_query(query).map(Query::into_inner).unwrap_or_default(),
            ..Form::default()
        }
    }

    pub fn from_body(content_type: &str, body: &Bytes) -> Form {
        match content_type.split_once("boundary=") {
            Some((_, boundary)) => multipart::read(boundary.trim_matches('"'), body),
            None => Form::from_query(std::str::from_utf8(body).unwrap_or_default()),
        }
    }

    /// Replaces all values of a field.
    #[allow(clippy::needless_pass_by_value, reason = "takes numbers and temporary strings")]
    pub fn set(&mut self, name: &str, value: impl ToString) {
        self.remove(name);
        self.add(name, value);
    }

    pub fn remove(&mut self, name: &str) {
        self.fields.retain(|(key, _)| key != name);
    }

    #[allow(clippy::needless_pass_by_value, reason = "takes numbers and temporary strings")]
    pub fn add(&mut self, name: &str, value: impl ToString) {
        self.fields.push((name.to_owned(), value.to_string()));
    }

    pub fn pairs(&self) -> &[(String, String)] {
        &self.fields
    }

    /// All names, values and uploads.
    pub fn contents(&self) -> impl Iterator<Item = &[u8]> {
        let fields = self.fields.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]);
        fields.chain(self.files.iter().map(|(_, contents)| &contents[..]))
    }

    /// A field's trimmed value; empty if it was not filled in.
    pub fn text(&self, name: &str) -> &str {
        self.fields.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.trim())
    }

    /// A field's untrimmed value with LF line endings; `None` if the form has no such field.
    pub fn raw(&self, name: &str) -> Option<String> {
        let (_, value) = self.fields.iter().find(|(key, _)| key == name)?;
        Some(value.replace("\r\n", "\n"))
    }

    /// Every value of a repeated field.
    pub fn all(&self, name: &str) -> Vec<&str> {
        self.fields.iter().filter(|(key, _)| key == name).map(|(_, value)| value.trim()).collect()
    }

    /// Whether a field is filled in or ticked.
    pub fn has(&self, name: &str) -> bool {
        !self.text(name).is_empty()
    }

    /// A field's trimmed value; `None` if it was not filled in.
    pub fn optional<'a, T: From<&'a str>>(&'a self, name: &str) -> Option<T> {
        self.has(name).then(|| self.text(name).into())
    }

    /// The name and the contents of an upload.
    pub fn file(&self, name: &str) -> Option<(&str, &[u8])> {
        let (_, contents) = self.files.iter().find(|(key, _)| key == name)?;
        Some((self.text(name), &contents[..]))
    }

    /// Whether it uploads a file, or carries one from an earlier step.
    pub fn has_file(&self) -> bool {
        self.pairs().iter().any(|(name, _)| name.ends_with("contents") || self.file(name).is_some())
    }

    pub fn idempotency_key(&self) -> &str {
        self.text(IDEMPOTENCY_FIELD)
    }

    pub fn is_confirmed(&self) -> bool {
        self.has(CONFIRMED_FIELD)
    }

    /// Like [`Form::text`], but records an error if the field is empty.
    pub fn required(&self, name: &str) -> &str {
        if !self.has(name) {
            self.fail(name, REQUIRED);
        }
        self.text(name)
    }

    /// `None` if the field is empty or invalid. An invalid value also records an error.
    pub fn number(&self, name: &str) -> Option<f64> {
        self.has(name).then(|| numbers::parse(self.text(name)))?.map_err(|error| self.fail(name, error)).ok()
    }

    /// Like [`Form::number`], for a non-negative integer.
    pub fn whole_number(&self, name: &str) -> Option<u64> {
        let number = self.has(name).then(|| numbers::parse_whole(self.text(name)))?;
        let count = |number| u64::try_from(number).map_err(|_| "Enter 0 or more.".to_owned());
        number.and_then(count).map_err(|error| self.fail(name, error)).ok()
    }

    /// Records an error of a field, or of the whole form if `name` is empty.
    #[allow(clippy::needless_pass_by_value, reason = "takes literals and temporary strings")]
    pub fn fail(&self, name: &str, message: impl ToString) {
        let error = (name.to_owned(), message.to_string());
        let mut errors = self.errors.borrow_mut();
        if !errors.contains(&error) {
            errors.push(error);
        }
    }

    /// Records each message of an API error at the one of `fields` that its path ends with, or else whose keyword it contains.
    pub fn add_api_error(&self, error: &ApiError, fields: &[(&str, &str)]) {
        let mut messages =
            Vec::from_iter(error.errors().map(|error| (error.path.as_deref(), describe_error(error))));
        if messages.is_empty() {
            messages.push((None, capitalize(error.detail())));
        }

        for (path, message) in messages {
            let path = format!(".{}", path.unwrap_or_default());
            let lower = message.to_lowercase();
            let by_path = fields
                .iter()
                .filter(|(_, field)| path.ends_with(&format!(".{field}")))
                .max_by_key(|(_, field)| field.len());
            let field = by_path
                .or_else(|| fields.iter().find(|(keyword, _)| lower.contains(&keyword.to_lowercase())));
            self.fail(field.map_or("", |(_, field)| field), message);
        }
    }

    pub fn is_valid(&self) -> bool {
        self.errors.borrow().is_empty()
    }

    /// The first error of a field.
    pub fn error(&self, name: &str) -> Option<String> {
        self.errors.borrow().iter().find(|(key, _)| key == name).map(|(_, message)| message.clone())
    }

    /// The summary of all errors, for the top of the form.
    pub fn errors(&self) -> Html {
        let mut errors = self.errors.borrow().clone();
        errors.dedup_by(|next, previous| next.1 == previous.1);
        html! {
            @if !errors.is_empty() {
                div.notice.bad.errors role="alert" {
                    strong { "Please correct the following" }
                    ul {
                        @for (name, message) in &errors {
                            @let message = if message == REQUIRED { "Fill in the required fields." } else { message.as_str() };
                            li { @if name.is_empty() { (with_code_spans(message)) } @else { a href={ "#f-" (name) } { (with_code_spans(message)) } } }
                        }
                    }
                }
            }
        }
    }

    /// The other fields as hidden inputs. A name in `except` that ends in `*` is a prefix.
    pub fn hidden(&self, except: &[&str]) -> Html {
        let is_excluded = |name: &str| {
            let matches = |pattern: &&str| {
                pattern.strip_suffix('*').map_or(*pattern == name, |prefix| name.starts_with(prefix))
            };
            [TOKEN_FIELD, IDEMPOTENCY_FIELD, CONFIRMED_FIELD].contains(&name) || except.iter().any(matches)
        };
        html! {
            @for (name, value) in &self.fields {
                @if !is_excluded(name) { input type="hidden" name=(name) value=(value); }
            }
        }
    }

    /// An input with its label, and with this form's value and error.
    pub fn field<'a>(&'a self, name: &'a str, label: &'a str) -> Field<'a> {
        Field::new(self, name, label)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_keeps_its_value_and_shows_its_error() {
        let form = Form::from_query("price=%22a+lot%22&budget=-1&rate=19%2C90");
        assert_eq!((form.number("rate"), form.number("none"), form.is_valid()), (Some(19.9), None, true));
        assert_eq!((form.number("price"), form.whole_number("budget")), (None, None));
        let field = form.field("price", "Price").number().into_string();
        assert!(field.contains("value=\"&quot;a lot&quot;\"") && field.contains("aria-invalid"), "{field}");
        assert!(form.errors().into_string().contains("href=\"#f-budget\""));
    }

    #[test]
    fn an_upload_is_read_beside_the_other_fields() {
        let body = "--b\r\nContent-Disposition: form-data; name=\"title\"\r\n\r\nVIP\r\n\
                    --b\r\nContent-Disposition: form-data; name=\"list\"; filename=\"a.csv\"\r\n\r\nid\r\nc-1\r\n\r\n\
                    --b\r\nContent-Disposition: form-data; name=\"none\"; filename=\"\"\r\n\r\n\r\n--b--\r\n";
        let read = |body: &'static str| Form::from_body("multipart/form-data; boundary=b", &body.into());
        let form = read(body);
        assert_eq!((form.text("title"), form.file("none")), ("VIP", None));
        assert_eq!(form.file("list"), Some(("a.csv", &b"id\r\nc-1\r\n"[..])));
        assert_eq!(read(&body[..130]).file("list"), None, "a truncated upload is ignored");
    }
}
