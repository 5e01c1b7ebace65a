//! Fulfilment orders to other systems: requests, result reports and status.

use crate::enums::{EnumStr, OrderStateWord};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, NOTE_BYTES_MAX};
use crate::time::Time;
use crate::value;
use engine::effects::outbound::OutboundMessage;
use engine::orders::{OrderReceipt, OrderReport};
use engine::state::orders::order::Order;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// An order, as sent to the system that fulfils it.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct OrderBody {
    /// The idempotency key: fulfil each key once, however often it is delivered.
    pub order_id: Name,
    /// The order's name in the playbook.
    pub order: Name,
    /// The customer's id.
    pub customer: String,
    /// The customer's address, if the channel has `to`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The customer's line that it is for; null: all of them.
    pub line: Option<Name>,
    /// The offer that was accepted; null if no acceptance led to the order.
    pub offer: Option<Name>,
    /// The journey that placed the order or awaits its result, if any.
    pub journey: Option<Name>,
    /// Extra data defined by the playbook. Values that are unknown for the customer are omitted.
    pub data: BTreeMap<Name, Json>,
    /// When it was ordered.
    pub ordered_at: Time,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// When it was dispatched.
    pub at: Time,
    /// When it expires: a system that receives it later does nothing.
    pub expires_at: Time,
}

impl OrderBody {
    /// Builds the body for one dispatch of an order.
    pub fn new(message: &OutboundMessage, order: &Order) -> Self {
        let field = |(name, value): &(Name, _)| (name.clone(), value::to_json(value));
        OrderBody {
            to: message.to.clone(),
            order_id: order.key.clone(),
            order: order.order.clone(),
            customer: message.customer.as_str().to_owned(),
            line: order.line.clone(),
            offer: order.offer.clone(),
            journey: order.journey.as_ref().map(|origin| origin.journey.clone()),
            data: order.data.iter().map(field).collect(),
            ordered_at: Time(order.created_at),
            attempt: message.attempt,
            at: Time(message.dispatched_at),
            expires_at: Time(message.expires_at),
        }
    }
}

/// The outcome of an order.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderResult {
    /// Whether it is done or failed.
    pub state: OrderResultWord,
    /// Why it failed. The first 200 bytes are kept.
    #[schemars(length(min = 1, max = 512))]
    pub reason: Option<String>,
    /// The time of the result; the latest result wins. Default: now, in which case only the first result counts.
    pub at: Option<Time>,
    /// A code for the customer, such as an activation key or a voucher. Journey texts read it as `order.code`.
    #[schemars(length(min = 1, max = 128))]
    pub code: Option<String>,
}

/// How an order ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OrderResultWord {
    /// The order was fulfilled.
    Done,
    /// The order failed permanently.
    Failed,
}

impl OrderResult {
    /// Validates the result and converts it to the engine's report.
    pub fn into_report(self, order_id: String) -> Result<OrderReport, FieldError> {
        limits::check_optional_name("reason", self.reason.as_deref(), NOTE_BYTES_MAX)?;
        limits::check_optional_name("code", self.code.as_deref(), NAME_BYTES_MAX)?;
        let is_done = self.state == OrderResultWord::Done;
        Ok(OrderReport {
            order_id,
            is_done,
            reason: self.reason,
            at: self.at.map(|at| at.0),
            code: self.code,
        })
    }

    /// The response body with which a voucher pool issues `code`.
    pub fn voucher_response(code: &str) -> Vec<u8> {
        serde_json::json!({ "state": "done", "code": code }).to_string().into_bytes()
    }

    /// Parses a result from the immediate response to an order, ignoring other fields. `None` means that the order was only acknowledged.
    pub fn parse_response(body: &[u8], order_id: &str) -> Option<OrderReport> {
        #[derive(Deserialize)]
        struct ResponseFields {
            state: OrderResultWord,
            #[serde(default)]
            reason: Option<String>,
            #[serde(default)]
            code: Option<Json>,
        }
        let ResponseFields { state, reason, code } = serde_json::from_slice(body).ok()?;
        let is_done = state == OrderResultWord::Done;
        let reason = reason.map(|reason| reason.replace(char::is_control, " "));
        // Ignore invalid codes: systems that predate this field may use `code` for something else.
        let code = code.as_ref().and_then(Json::as_str).map(str::to_owned);
        let code =
            code.filter(|code| limits::check_optional_name("code", Some(code), NAME_BYTES_MAX).is_ok());
        Some(OrderReport { order_id: order_id.to_owned(), is_done, reason, at: None, code })
    }
}

/// The effect of reporting a result.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct OrderResultAnswer {
    /// False if the report changed nothing.
    pub applied: bool,
    /// The order afterwards.
    #[serde(flatten)]
    pub order: OrderReceiptAnswer,
}

/// An order, summarised.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OrderReceiptAnswer {
    /// Its key.
    pub order_id: Name,
    /// The order's name in the playbook.
    pub order: Name,
    /// waiting (for the system to take it), taken, done or failed.
    #[schemars(with = "OrderStateWord")]
    pub state: EnumStr,
    /// Why it failed, or why it still waits; null: nothing went wrong.
    pub reason: Option<Name>,
    /// A code for the customer, such as a voucher; null if there is none, or none yet.
    pub code: Option<Name>,
}

impl From<OrderReceipt> for OrderReceiptAnswer {
    fn from(order: OrderReceipt) -> Self {
        let OrderReceipt { order_id, order, state, reason, code } = order;
        OrderReceiptAnswer { order_id, order, state: state.as_str().into(), reason, code }
    }
}

/// An order to another system, and its status.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OrderAnswer {
    /// Its key.
    pub order_id: Name,
    /// The order's name in the playbook.
    pub order: Name,
    /// The channel of the fulfilling system.
    pub to: Name,
    /// waiting (for the system to take it), taken, done or failed.
    #[schemars(with = "OrderStateWord")]
    pub state: EnumStr,
    /// Why it failed, or why it still waits; null: nothing went wrong.
    pub reason: Option<Name>,
    /// A code for the customer, such as a voucher; null if there is none, or none yet.
    pub code: Option<Name>,
    /// The offer whose acceptance led to the order, if any.
    pub offer: Option<Name>,
    /// The journey that ordered it, or waits for its result; null: none.
    pub journey: Option<Name>,
    /// When it was ordered.
    pub ordered_at: Time,
    /// When the order entered this state.
    pub since: Time,
    /// How often it was dispatched.
    pub attempts: u32,
    /// When the order is dispatched again or abandoned; null if it is finished.
    pub next_at: Option<Time>,
    /// Whether an attempt or the result timed out, so that the order may have been fulfilled even if it failed here.
    pub doubtful: bool,
}

impl OrderAnswer {
    /// Converts an order to its API form.
    pub fn from_order(order: &Order) -> Self {
        OrderAnswer {
            order_id: order.key.clone(),
            order: order.order.clone(),
            to: order.channel.clone(),
            state: order.state.as_str().into(),
            reason: order.description(),
            code: order.code.clone(),
            offer: order.offer.clone(),
            journey: order.journey.as_ref().map(|origin| origin.journey.clone()),
            ordered_at: Time(order.created_at),
            since: Time(order.changed_at),
            attempts: order.attempts,
            next_at: order.next_at.map(Time),
            doubtful: order.is_doubtful,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_contains_a_result_or_only_acknowledges_the_order() {
        let check = |body: &str, expected: Option<(bool, Option<&str>)>| {
            let report = OrderResult::parse_response(body.as_bytes(), "o-1");
            let report = report
                .as_ref()
                .map(|report| (report.is_done, report.reason.as_deref().or(report.code.as_deref())));
            assert_eq!(report, expected, "{body}");
        };
        check("", None);
        check("OK", None);
        check(r#"{"state": "queued"}"#, None);
        check(r#"{"ticket": 7}"#, None);
        check(r#"{"state": "done", "ticket": 7}"#, Some((true, None)));
        check(r#"{"state": "done", "code": "CINEMA-7"}"#, Some((true, Some("CINEMA-7"))));
        check(r#"{"state": "done", "code": 7}"#, Some((true, None)));
        check(r#"{"state": "failed", "reason": "no credit"}"#, Some((false, Some("no credit"))));
    }
}
