//! The records of a simulation, and their descriptions.

mod index;

pub use index::{Timeline, Topic};

use engine::decision::reasons::main_reason::main_reason;
use engine::effects::logged_decision::LoggedDecision;
use engine::state::orders::order::Order;
use node_api::code_labels;
use node_api::value::to_json;
use playbook::base::customer_id::CustomerId;
use playbook::base::origin::Origin;
use playbook::{Name, Timestamp};
use serde_json::Value as Json;
use std::fmt;

pub struct Record {
    pub at: Timestamp,
    /// `None` for an input that concerns everybody.
    pub customer: Option<CustomerId>,
    pub kind: RecordKind,
}

pub enum RecordKind {
    /// An entry of a scenario's timeline.
    Input(String),
    /// A gateway has accepted a message.
    Message(Box<SentMessage>),
    /// An order has reached its system for the first time.
    Order(Box<Order>),
    OrderState(Box<Order>),
    Decision(Box<LoggedDecision>),
    /// A journey fact. `detail` is its step, goal or reason.
    Journey {
        journey: Name,
        event: Name,
        detail: Name,
    },
    /// A message or order is not sent, or an input has no effect.
    Withheld {
        subject: String,
        code: String,
        detail: String,
    },
    Waiting {
        subject: String,
        code: &'static str,
    },
}

pub struct SentMessage {
    pub contact_id: String,
    pub channel: Name,
    /// For a message step, the journey's id.
    pub offer: Name,
    pub origin: Option<Origin>,
    pub to: Option<String>,
    pub content: Json,
}

impl RecordKind {
    pub(crate) fn withheld(subject: &str, code: &str, detail: Option<&str>) -> Self {
        let detail = detail.map_or_else(|| code_labels::not_sent(code), str::to_owned);
        RecordKind::Withheld { subject: subject.to_owned(), code: code.to_owned(), detail }
    }

    /// The `kind` in JSON output.
    pub fn name(&self) -> &'static str {
        match self {
            RecordKind::Input(_) => "input",
            RecordKind::Message(_) => "message",
            RecordKind::Order(_) => "order",
            RecordKind::OrderState(_) => "order_state",
            RecordKind::Decision(_) => "decision",
            RecordKind::Journey { .. } => "journey",
            RecordKind::Withheld { .. } => "withheld",
            RecordKind::Waiting { .. } => "waiting",
        }
    }

    /// The reason why something was withheld or delayed.
    pub fn code(&self) -> Option<&str> {
        match self {
            RecordKind::Withheld { code, .. } => Some(code.as_str()),
            RecordKind::Waiting { code, .. } => Some(*code),
            RecordKind::Journey { event, detail, .. } if **event == *"missed" => Some(&**detail),
            RecordKind::Decision(logged) if logged.decision.items.is_empty() => {
                Some(main_reason(&logged.decision.withheld, logged.decision.basis))
            }
            _ => None,
        }
    }
}

impl fmt::Display for RecordKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordKind::Input(text) => f.write_str(text),
            RecordKind::Message(message) => {
                let text = message.content.get("text").unwrap_or(&message.content);
                let to = message.to.as_ref().map(|to| format!(" to {to}")).unwrap_or_default();
                write!(f, "{}{to}, {}: {text}", message.channel, message.offer)
            }
            RecordKind::Order(order) => write!(f, "{} {}", order.order, order_data(order)),
            RecordKind::OrderState(order) => {
                let reason = order.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
                write!(f, "{} {}{reason}", order.order, order.state.as_str())
            }
            RecordKind::Decision(logged) => {
                write!(f, "{} on {}: ", logged.request.origin(), logged.decision.channel)?;
                match self.code() {
                    Some(code) => write!(f, "no offer: {code} ({})", code_labels::reason(code)),
                    None => f.write_str(&decided_offers(logged).join(", ")),
                }
            }
            RecordKind::Journey { journey, event, detail } => write!(f, "{journey} {event}: {detail}"),
            RecordKind::Withheld { subject, code, detail } => write!(f, "{subject}: {code} ({detail})"),
            RecordKind::Waiting { subject, code } => write!(f, "{subject}: {code}"),
        }
    }
}

/// An order's data, as its system receives it.
pub fn order_data(order: &Order) -> Json {
    Json::Object(order.data.iter().map(|(name, value)| (name.to_string(), to_json(value))).collect())
}

pub(crate) fn decided_offers(logged: &LoggedDecision) -> Vec<Name> {
    logged.decision.items.iter().map(|item| Name::clone(&item.offer)).collect()
}
