//! Fulfilment orders to other systems: requests, result reports and status.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, NOTE_BYTES_MAX};
use crate::time::Time;
use crate::value;
use crate::words::{OrderStateWord, Word};
use engine::command::orders::{OrderReceipt, OrderReport};
use engine::command::send_and_retry::OutboundMessage;
use engine::customer::orders::Order;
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
    /// What is ordered, as the playbook names it.
    pub order: Name,
    /// The customer's id.
    pub customer: String,
    /// The customer's address, if the channel has `to`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The customer's line that it is for; null: all of them.
    pub line: Option<Name>,
    /// The offer that was accepted; null: a journey orders.
    pub offer: Option<Name>,
    /// The journey that orders, or waits for the result; null: none does.
    pub journey: Option<Name>,
    /// What the playbook adds. What is not known of the customer is left out.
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
    /// As JSON.
    pub fn of(message: &OutboundMessage, order: &Order) -> Self {
        let field = |(name, value): &(Name, _)| (name.clone(), value::to_json(value));
        OrderBody {
            to: message.to.clone(),
            order_id: order.key.clone(),
            order: order.order.clone(),
            customer: message.customer.as_str().to_owned(),
            line: order.line.clone(),
            offer: order.offer.clone(),
            journey: order.journey.as_ref().map(|way| way.journey.clone()),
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
    /// When. Of several results the latest counts. Omitted: now, and only the first result counts.
    pub at: Option<Time>,
    /// What the customer gets by it and needs to know: an activation key, a voucher. Texts of journeys name it `order.code`.
    #[schemars(length(min = 1, max = 128))]
    pub code: Option<String>,
}

/// How an order ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OrderResultWord {
    /// The system did it.
    Done,
    /// The system did not do it, and will not.
    Failed,
}

impl OrderResult {
    /// The report as the actors know it.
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

    /// The answer of a pool of vouchers.
    pub fn gives(code: &str) -> Vec<u8> {
        serde_json::json!({ "state": "done", "code": code }).to_string().into_bytes()
    }

    /// What a system says in its very answer; `None`: only that it has taken the order. Whatever else the answer holds is its own.
    pub fn in_answer(answer: &[u8], order_id: &str) -> Option<OrderReport> {
        #[derive(Deserialize)]
        struct Answer {
            state: OrderResultWord,
            #[serde(default)]
            reason: Option<String>,
            #[serde(default)]
            code: Option<Json>,
        }
        let Answer { state, reason, code } = serde_json::from_slice(answer).ok()?;
        let is_done = state == OrderResultWord::Done;
        let reason = reason.map(|reason| reason.replace(char::is_control, " "));
        // Systems that answered before there were codes may mean something else by the word.
        let code = code.as_ref().and_then(Json::as_str).map(str::to_owned);
        let code =
            code.filter(|code| limits::check_optional_name("code", Some(code), NAME_BYTES_MAX).is_ok());
        Some(OrderReport { order_id: order_id.to_owned(), is_done, reason, at: None, code })
    }
}

/// What a reported result did.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct OrderResultAnswer {
    /// False when it said nothing new.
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
    /// What was ordered, as the playbook names it.
    pub order: Name,
    /// waiting (for the system to take it), taken, done or failed.
    #[schemars(with = "OrderStateWord")]
    pub state: Word,
    /// Why it failed, or why it still waits; null: nothing went wrong.
    pub reason: Option<Name>,
    /// What the customer gets by it and needs to know, such as a voucher's code; null: nothing, or not yet.
    pub code: Option<Name>,
}

impl From<OrderReceipt> for OrderReceiptAnswer {
    fn from(order: OrderReceipt) -> Self {
        let OrderReceipt { order_id, order, state, reason, code } = order;
        OrderReceiptAnswer { order_id, order, state: state.as_str().into(), reason, code }
    }
}

/// An order to another system, and how far it has come.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OrderAnswer {
    /// Its key.
    pub order_id: Name,
    /// What was ordered, as the playbook names it.
    pub order: Name,
    /// The channel that leads to the system.
    pub to: Name,
    /// waiting (for the system to take it), taken, done or failed.
    #[schemars(with = "OrderStateWord")]
    pub state: Word,
    /// Why it failed, or why it still waits; null: nothing went wrong.
    pub reason: Option<Name>,
    /// What the customer gets by it and needs to know, such as a voucher's code; null: nothing, or not yet.
    pub code: Option<Name>,
    /// The offer whose acceptance ordered it; null: a journey did.
    pub offer: Option<Name>,
    /// The journey that ordered it, or waits for its result; null: none.
    pub journey: Option<Name>,
    /// When it was ordered.
    pub ordered_at: Time,
    /// Since when it is in this state.
    pub since: Time,
    /// How often it was dispatched.
    pub attempts: u32,
    /// When it is dispatched again, or abandoned; null: it is over.
    pub next_at: Option<Time>,
    /// Whether an attempt ended without an answer, so that the system may have carried it out though it failed here.
    pub doubtful: bool,
}

impl OrderAnswer {
    /// As JSON.
    pub fn of(order: &Order) -> Self {
        OrderAnswer {
            order_id: order.key.clone(),
            order: order.order.clone(),
            to: order.channel.clone(),
            state: order.state.as_str().into(),
            reason: order.reason.clone(),
            code: order.code.clone(),
            offer: order.offer.clone(),
            journey: order.journey.as_ref().map(|way| way.journey.clone()),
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
    fn an_answer_holds_a_result_or_only_says_that_the_order_was_taken() {
        let check = |answer: &str, expected: Option<(bool, Option<&str>)>| {
            let told = OrderResult::in_answer(answer.as_bytes(), "o-1");
            let told = told
                .as_ref()
                .map(|report| (report.is_done, report.reason.as_deref().or(report.code.as_deref())));
            assert_eq!(told, expected, "{answer}");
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
