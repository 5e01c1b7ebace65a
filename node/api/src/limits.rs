//! Length limits for strings stored with a customer or decision, so that one oversized value can't permanently bloat the state.
//!
//! Customer ids have their own limit ([`playbook::base::customer_id::CustomerId`]).

use playbook::base::value_map::ValueMap;

/// Names of channels, placements and purposes, in bytes: no playbook has longer ones.
pub const NAME_BYTES_MAX: usize = 128;
/// Sources of tags, consents and contacts, in bytes.
pub const SOURCE_BYTES_MAX: usize = 64;
/// Remarks that go with a consent, in bytes: a citation, not the text that was consented to.
pub const NOTE_BYTES_MAX: usize = 512;
/// The context of a question as JSON, in bytes: it is logged with every decision.
pub const CONTEXT_BYTES_MAX: usize = 64 << 10;

/// Ids that callers give their questions, responses and events, in bytes: they are stored with the customer.
pub const ID_BYTES_MAX: usize = 256;

/// Values in one event or request: far above what a customer can keep, and as many as fit into a line of a stream.
/// Each takes many times its own size in memory.
pub const VALUES_MAX: usize = 256 << 10;

/// Bytes of a message that repeats what was sent.
const MESSAGE_BYTES_MAX: usize = 1024;

/// Elides the middle of a long message, so that oversized input is not echoed.
pub fn shortened(mut message: String) -> String {
    if message.len() > MESSAGE_BYTES_MAX {
        let start = message.floor_char_boundary(MESSAGE_BYTES_MAX / 2);
        let end = message.ceil_char_boundary(message.len() - MESSAGE_BYTES_MAX / 2);
        message.replace_range(start..end, " ... ");
        message.shrink_to_fit();
    }
    message
}

/// A field of a request that can't be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    /// For programs: one of a closed list.
    pub code: &'static str,
    /// What is wrong, naming the field.
    pub detail: String,
}

impl FieldError {
    /// `detail` names the field.
    pub fn new(code: &'static str, detail: impl Into<String>) -> Self {
        FieldError { code, detail: detail.into() }
    }
}

/// Checks a name: not empty, no control characters, not too long.
pub fn check_name(field: &str, text: &str, bytes_max: usize) -> Result<(), FieldError> {
    match text {
        "" => Err(FieldError::new("bad_text", format!("{field} is empty"))),
        _ => {
            check_text(field, text, bytes_max)?;
            match text.chars().any(char::is_control) {
                true => Err(FieldError::new("bad_text", format!("{field} holds a control character"))),
                false => Ok(()),
            }
        }
    }
}

/// Checks a name that may be left out.
pub fn check_optional_name(field: &str, text: Option<&str>, bytes_max: usize) -> Result<(), FieldError> {
    text.map_or(Ok(()), |text| check_name(field, text, bytes_max))
}

/// Checks an id that may be left out.
pub fn check_optional_id(field: &str, text: Option<&str>) -> Result<(), FieldError> {
    match text {
        Some(text) if text.len() > ID_BYTES_MAX => {
            Err(FieldError::new("id_too_long", format!("{field} is longer than {ID_BYTES_MAX} bytes")))
        }
        text => check_optional_name(field, text, ID_BYTES_MAX),
    }
}

/// Checks a text that may hold anything: not too long.
pub fn check_text(field: &str, text: &str, bytes_max: usize) -> Result<(), FieldError> {
    match text.len() {
        length if length > bytes_max => Err(FieldError::new(
            "text_too_long",
            format!("{field} is {length} bytes long; at most {bytes_max} are kept"),
        )),
        _ => Ok(()),
    }
}

/// Checks the size of a decision's context.
pub fn check_context(context: &ValueMap) -> Result<(), FieldError> {
    let bytes = serde_json::to_vec(context).map_or(usize::MAX, |bytes| bytes.len());
    match bytes > CONTEXT_BYTES_MAX {
        true => {
            let detail = format!("context is {bytes} bytes of JSON; at most {CONTEXT_BYTES_MAX} are kept");
            Err(FieldError::new("context_too_large", detail))
        }
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::Value;

    #[test]
    fn a_text_may_have_exactly_the_bytes_allowed() {
        let check = |content: &str, expected: Option<&str>| {
            assert_eq!(
                check_text("source", content, 4).err().map(|error| error.detail).as_deref(),
                expected,
                "{content}"
            );
        };
        check("", None);
        check("four", None);
        check("fives", Some("source is 5 bytes long; at most 4 are kept"));
        check("üüü", Some("source is 6 bytes long; at most 4 are kept"));
    }

    #[test]
    fn a_message_that_repeats_a_book_keeps_its_beginning_and_its_end() {
        assert_eq!(shortened("unknown tag x".into()), "unknown tag x");
        let long = shortened(format!("unknown tag {}; keep one", "ü".repeat(1 << 20)));
        assert!(long.len() <= MESSAGE_BYTES_MAX + 5, "{}", long.len());
        assert!(
            long.starts_with("unknown tag ü") && long.ends_with("ü; keep one") && long.contains("ü ... ü")
        );
    }

    #[test]
    fn a_name_has_something_in_it_and_no_control_characters() {
        let check = |content: &str, expected: Option<&str>| {
            assert_eq!(
                check_name("source", content, 4).err().map(|error| error.code),
                expected,
                "{content:?}"
            );
        };
        check("ü a", None);
        check("", Some("bad_text"));
        check("a\0", Some("bad_text"));
        check("a\u{85}", Some("bad_text"));
        check("fives", Some("text_too_long"));
        assert_eq!(
            check_optional_id("id", Some(&"x".repeat(257))).err().map(|error| error.code),
            Some("id_too_long")
        );
        assert!(
            check_optional_id("id", Some(&"x".repeat(256))).is_ok() && check_optional_id("id", None).is_ok()
        );
    }

    #[test]
    fn a_context_is_measured_as_json() {
        let check = |bytes: usize, expected: bool| {
            let filler = "x".repeat(bytes - "{\"a\":\"\"}".len());
            let wrapped = ValueMap::from([("a".to_owned(), Value::Text(filler))]);
            assert_eq!(check_context(&wrapped).is_ok(), expected, "{bytes}");
        };
        check(100, true);
        check(CONTEXT_BYTES_MAX, true);
        check(CONTEXT_BYTES_MAX + 1, false);
    }
}
