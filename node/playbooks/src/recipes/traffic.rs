//! What a sending channel carries. A playbook has no key for that, so it follows from the channel's kind, name and address.

use playbook::text_message::is_named_sms;
use serde_json::Value as Json;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    Sms,
    Email,
    Orders,
    /// Push notifications, call lists and the like.
    Other,
}

impl Traffic {
    /// `channel` is the entry in the playbook's files. Never `Orders`, which only the orders that name a channel show.
    pub fn from_channel(id: &str, channel: &Json) -> Traffic {
        let has_mail_address = channel["to"].to_string().to_ascii_lowercase().contains("mail");

        match channel["kind"].as_str() {
            Some("smpp") => Traffic::Sms,
            Some("smtp") => Traffic::Email,
            _ if channel["sms"].as_bool().unwrap_or_else(|| is_named_sms(id)) => Traffic::Sms,
            _ if has_mail_address || id.contains("mail") => Traffic::Email,
            _ => Traffic::Other,
        }
    }
}
