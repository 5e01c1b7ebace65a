//! A response to an offer or a message, and what it refers to.

use crate::state::{PresentedPrice, ResponseSubject};
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::{Name, Timestamp};

/// A delivery receipt for a contact, or a reaction to an offer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Response {
    pub contact_id: Option<String>,
    pub decision_id: Option<String>,
    /// Defaults to the contact's offer.
    pub offer: Option<String>,
    pub kind: ResponseKind,
    /// Defaults to the time of arrival.
    pub at: Option<Timestamp>,
    /// The idempotency key.
    pub response_id: Option<String>,
    /// The reason given by the customer or agent.
    pub reason: Option<String>,
    pub by: ResponseBy,
    /// The decision's offers from the log, best first; `None`: not looked up yet.
    pub shown: Option<Vec<Name>>,
    /// When and where they were shown, from the log.
    #[serde(default)]
    pub presentation: Option<Presentation>,
}

impl Response {
    /// A response to a contact that the node itself observed.
    pub fn to_contact(contact_id: &str, kind: ResponseKind, at: Timestamp) -> Response {
        Response {
            contact_id: Some(contact_id.to_owned()),
            decision_id: None,
            offer: None,
            kind,
            at: Some(at),
            response_id: None,
            reason: None,
            by: ResponseBy::Customer,
            shown: None,
            presentation: None,
        }
    }
}

/// The contact and offer that a response refers to.
pub(crate) struct ResponseTarget {
    /// The contact's id, if there is one.
    pub contact: Option<String>,
    pub subject: ResponseSubject,
}

/// When and where a decision was shown.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Presentation {
    /// When the decision was made.
    pub at: Timestamp,
    pub channel: Name,
    pub direction: Direction,
    /// The response deadline of a decision that was made ahead of its display.
    pub ends_at: Option<Timestamp>,
    /// The offers with their prices.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown: Option<Vec<(Name, PresentedPrice)>>,
}

/// A customer's text reply to a message.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TextReply {
    /// The gateway's id for the reply, used for deduplication.
    pub reply_id: String,
    /// The channel on which the reply arrived.
    pub channel: Name,
    /// The sender's normalised address. Defaults to the customer's address on that channel.
    pub address: Option<String>,
    /// The verbatim text.
    pub text: String,
    /// Defaults to the time of arrival.
    pub at: Option<Timestamp>,
    /// The contact being replied to. Defaults to the channel's latest.
    pub contact_id: Option<String>,
    /// Defaults to the customer's language.
    pub language: Option<Name>,
    /// The sending line, or `None` for any line.
    pub line: Option<Name>,
}

/// Whether the response gives the customer's verdict, so that the top recommendation may change. Receipts only report delivery,
/// and a customer who clicks expects the same offer behind the link.
pub(crate) fn is_verdict(kind: ResponseKind) -> bool {
    matches!(kind, ResponseKind::Accepted | ResponseKind::Rejected | ResponseKind::Ignored)
}
