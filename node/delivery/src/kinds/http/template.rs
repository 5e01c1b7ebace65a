//! Fills the templates of an HTTP channel. Each value is escaped for its context, so it never changes the structure of a request.

use engine::effects::outbound::OutboundMessage;
use node_api::value::{at_path, plain_text};
use node_outbound::oauth::percent_encoded;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::http_channel::{Escape, Segment, Template};
use playbook::phone::repair_id;
use playbook::text_message::{TextMessageLength, text_message};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Four weeks, the most that Firebase Cloud Messaging accepts.
const TTL_SECONDS_MAX: i64 = 28 * 86_400;

/// The values of a template's placeholders.
#[derive(Default)]
pub(super) struct PlaceholderValues {
    fields: Json,
    /// Keyed by placeholder name.
    pub secrets: BTreeMap<String, String>,
    /// The country of national phone numbers.
    pub country: Option<String>,
}

impl PlaceholderValues {
    /// `json` is the message as a webhook gets it.
    pub fn from_message(message: &OutboundMessage, json: &[u8], now: Timestamp) -> PlaceholderValues {
        let mut fields: Json = serde_json::from_slice(json).unwrap_or_default();
        let time = message.dispatched_at.to_string().replace('-', "");
        let text = text_message(&message.content, str::to_owned);
        fields["contact_id"] = message.contact_id.as_str().into();
        fields["channel"] = (&*message.channel).into();
        fields["test"] = (fields["test"] == true).into();
        fields["numeric_id"] = (CustomerId::hash_of(&message.contact_id) >> 1).into();
        fields["at_xmlrpc"] = format!("{}+0000", time.get(..17).unwrap_or_default()).into();
        // Some gateways take 0 for no limit.
        let ttl_seconds = (message.expires_at.since_ms(now) / 1_000).clamp(1, TTL_SECONDS_MAX);
        fields["ttl_seconds"] = ttl_seconds.into();
        fields["ttl_minutes"] = (ttl_seconds / 60).max(1).into();
        fields["expires_at_unix"] = (message.expires_at.ms() / 1_000).into();
        fields["sms_coding"] = TextMessageLength::from_text(&text).non_gsm_char.map_or(0, |_| 2).into();
        PlaceholderValues { fields, ..PlaceholderValues::default() }
    }

    /// Renders a template. Fails if a value is missing or not valid in its context.
    pub fn render(&self, template: &Template) -> Result<String, String> {
        let mut text = String::new();
        for segment in &template.0 {
            match segment {
                Segment::Literal(literal) => text.push_str(literal),
                Segment::Value { name, default, phone, escape } => {
                    let secret = self.secrets.get(&**name).map(|secret| Json::from(secret.as_str()));
                    let mut value = secret.or_else(|| at_path(&self.fields, name).cloned());
                    if let (Some(style), Some(number)) = (phone, &mut value) {
                        let written = plain_text(number);
                        let country = self.country.as_deref();
                        let repaired = country
                            .filter(|_| &**name == "customer")
                            .and_then(|country| repair_id(&written, country));
                        let formatted = style.format(&repaired.unwrap_or(written), country);
                        *number = formatted
                            .ok_or_else(|| format!("its {name} is no phone number, or is ambiguous"))?
                            .into();
                    }
                    let value = value.or_else(|| default.as_deref().map(Json::from)).ok_or_else(|| {
                        format!("it has no {name}; give the placeholder a default: {{{{ {name} | 'TEXT' }}}}")
                    })?;
                    let escaped = escaped(&value, *escape);
                    text +=
                        &escaped.ok_or_else(|| format!("its {name} is not valid in a path or a header"))?;
                }
            }
        }
        Ok(text)
    }
}

/// Returns `None` if no escaping makes the value safe in this context.
fn escaped(value: &Json, escape: Escape) -> Option<String> {
    let text = plain_text(value);
    // XML 1.0 has no way to write the other control characters.
    let xml = || {
        text.replace(
            |ch: char| ch < ' ' && !"\t\n\r".contains(ch) || matches!(ch, '\u{fffe}' | '\u{ffff}'),
            " ",
        )
    };
    Some(match escape {
        Escape::Path if matches!(&*text, "." | "..") => return None,
        Escape::Header if text.contains(char::is_control) => return None,
        Escape::Path | Escape::Query => percent_encoded(&text),
        Escape::NestedQuery => percent_encoded(&percent_encoded(&text)),
        Escape::Header | Escape::None => text,
        Escape::JsonValue => value.to_string(),
        Escape::JsonString => {
            let quoted = Json::String(text).to_string();
            quoted[1..quoted.len() - 1].to_owned()
        }
        Escape::Xml => [("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\"", "&quot;"), ("'", "&apos;")]
            .iter()
            .fold(xml(), |text, (ch, entity)| text.replace(ch, entity)),
        // Split at every `>`, since the brackets of an end marker may come from the text before the value.
        Escape::Cdata => xml().replace('>', "]]><![CDATA[>"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::http_channel::Syntax;

    #[test]
    fn a_phone_number_is_formatted_before_it_is_escaped() {
        let template =
            Template::parse("/?a={{ to | phone: 'e164' }}&b={{ to | phone: 'national' }}", Syntax::Url)
                .unwrap();
        let render = |to: &str| {
            PlaceholderValues { fields: serde_json::json!({"to": to}), ..PlaceholderValues::default() }
                .render(&template)
        };
        assert_eq!(render("491701234567").unwrap(), "/?a=%2B491701234567&b=01701234567");
        assert!(render("ann").is_err());
    }
}
