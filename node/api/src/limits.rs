//! Length limits for strings stored with a customer or decision, so that one oversized value can't permanently bloat the state.
//!
//! Customer ids have their own limit ([`playbook::base::customer_id::CustomerId`]).

use playbook::base::value_map::ValueMap;
use std::fmt::Display;

/// The maximum length of channel, placement and purpose names, as in playbooks.
pub const NAME_BYTES_MAX: usize = 128;
/// The maximum length of the source of a tag, consent or contact.
pub const SOURCE_BYTES_MAX: usize = 64;
/// The maximum length of a note on a consent: enough for a reference, but not for the consent text.
pub const NOTE_BYTES_MAX: usize = 512;
/// The maximum JSON size of a request's context, which is logged with every decision.
pub const CONTEXT_BYTES_MAX: usize = 64 << 10;

/// The maximum length of caller-supplied request, response and event ids, which are stored with the customer.
pub const ID_BYTES_MAX: usize = 256;

/// Maximum JSON values per event or request: far more than a customer can store, and as many as fit into one line of a stream. Each takes
/// many times its own size in memory.
pub const VALUES_MAX: usize = 256 << 10;

/// The maximum length of an error message that quotes input.
const MESSAGE_BYTES_MAX: usize = 1024;

/// Elides the middle of a long message, so that oversized input is not echoed.
pub fn elide_middle(mut message: String) -> String {
    if message.len() > MESSAGE_BYTES_MAX {
        let start = message.floor_char_boundary(MESSAGE_BYTES_MAX / 2);
        let end = message.ceil_char_boundary(message.len() - MESSAGE_BYTES_MAX / 2);
        message.replace_range(start..end, " ... ");
        message.shrink_to_fit();
    }
    message
}

/// An invalid request field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    /// A machine-readable code from a fixed list.
    pub code: &'static str,
    /// The error message, which names the field.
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
            if text.chars().any(char::is_control) {
                Err(FieldError::new("bad_text", format!("{field} holds a control character")))
            } else {
                Ok(())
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

/// Checks the length of free text.
pub fn check_text(field: &str, text: &str, bytes_max: usize) -> Result<(), FieldError> {
    match text.len() {
        length if length > bytes_max => Err(FieldError::new(
            "text_too_long",
            format!("{field} is {length} bytes long; at most {bytes_max} are kept"),
        )),
        _ => Ok(()),
    }
}

/// Checks a request's `limit`, and returns it in the type of its maximum.
pub(crate) fn check_limit<T>(limit: i64, limit_max: T) -> Result<T, FieldError>
where
    T: TryFrom<i64> + Copy + PartialOrd + Display,
{
    let valid = T::try_from(limit).ok().filter(|converted| limit > 0 && *converted <= limit_max);
    valid.ok_or_else(|| FieldError::new("bad_limit", format!("limit must be 1 to {limit_max}")))
}

/// Checks the size of a decision's context.
pub fn check_context(context: &ValueMap) -> Result<(), FieldError> {
    let bytes = serde_json::to_vec(context).map_or(usize::MAX, |bytes| bytes.len());
    if bytes > CONTEXT_BYTES_MAX {
        let detail = format!("context is {bytes} bytes of JSON; at most {CONTEXT_BYTES_MAX} are kept");
        Err(FieldError::new("context_too_large", detail))
    } else {
        Ok(())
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
    fn long_message_keeps_its_beginning_and_end() {
        assert_eq!(elide_middle("unknown tag x".into()), "unknown tag x");
        let long = elide_middle(format!("unknown tag {}; keep one", "ü".repeat(1 << 20)));
        assert!(long.len() <= MESSAGE_BYTES_MAX + 5, "{}", long.len());
        assert!(
            long.starts_with("unknown tag ü") && long.ends_with("ü; keep one") && long.contains("ü ... ü")
        );
    }

    #[test]
    fn name_must_be_non_empty_without_control_characters() {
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
