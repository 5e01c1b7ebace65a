//! Responses to contacts and offers.

use crate::enums::{ContactStateWord, EnumStr, NotAppliedWord, NotIssuedWord};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, NOTE_BYTES_MAX};
use crate::order::OrderReceiptAnswer;
use crate::time::Time;
use engine::conversation::respond::ResponseOutcome;
use engine::inputs::response::Response;
use engine::policy::clearance::Objection;
use engine::state::offers::plans::Acceptance;
use playbook::Name;
use playbook::addresses::ADDRESS_BYTES_MAX;
use playbook::base::response::{ResponseBy, ResponseKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A response to a contact or an offer. One of `contact_id`, `decision_id` and `address` is needed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResponseReport {
    /// The contact it is about.
    #[schemars(length(min = 1, max = 256))]
    pub contact_id: Option<String>,
    /// The decision it is about.
    #[schemars(length(min = 1, max = 256))]
    pub decision_id: Option<String>,
    /// The offer it is about; default: the contact's.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Option<String>,
    /// The phone number or e-mail address that the message went to. Required by `POST /v1/responses`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 254))]
    pub address: Option<String>,
    /// With `address` alone: the channel, if several send to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
    /// The kind of response. A hard bounce and a complaint put the address on the blocklist `suppression`.
    pub response: ResponseWord,
    /// With `bounced`: false for a soft bounce. True if omitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub permanent: Option<bool>,
    /// The time of the response; default: the time of arrival.
    pub at: Option<Time>,
    /// An idempotency key.
    #[schemars(length(min = 1, max = 256))]
    pub response_id: Option<String>,
    /// The customer's or agent's reason.
    #[schemars(length(max = 512))]
    pub reason: Option<String>,
    /// The responding party; default: the customer.
    pub by: Option<ByWord>,
}

/// The kinds of response to a contact or an offer.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the variants are the wire names")]
pub enum ResponseWord {
    Sent,
    Delivered,
    Seen,
    Clicked,
    Accepted,
    Rejected,
    Ignored,
    Failed,
    Expired,
    Cancelled,
    Bounced,
    Complained,
}

/// The responding party.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ByWord {
    /// The customer.
    Customer,
    /// An agent, by their own judgement.
    Agent,
}

impl ResponseReport {
    /// Creates a response that does not yet refer to a contact, decision or address.
    pub fn new(response: ResponseWord) -> Self {
        let base = ResponseReport::for_offer("", "", response, String::new());
        ResponseReport { decision_id: None, offer: None, response_id: None, ..base }
    }

    /// A response to one offer of a decision. `response_id` makes it safe to repeat.
    pub fn for_offer(decision_id: &str, offer: &str, response: ResponseWord, response_id: String) -> Self {
        ResponseReport {
            contact_id: None,
            decision_id: Some(decision_id.to_owned()),
            offer: Some(offer.to_owned()),
            address: None,
            channel: None,
            response,
            permanent: None,
            at: None,
            response_id: Some(response_id),
            reason: None,
            by: None,
        }
    }

    /// Validates the report and converts it to the engine's response.
    ///
    /// # Errors
    /// `bad_request` if it has no contact, decision or address; `bad_text`, `id_too_long`, `text_too_long`.
    pub fn into_response(self) -> Result<Response, FieldError> {
        if self.contact_id.is_none() && self.decision_id.is_none() && self.address.is_none() {
            return Err(FieldError::new("bad_request", "contact_id or decision_id is needed, or an address"));
        }
        if self.permanent.is_some() && self.response != ResponseWord::Bounced {
            return Err(FieldError::new(
                "bad_request",
                "permanent applies only to the response bounced; omit it",
            ));
        }
        limits::check_optional_name("address", self.address.as_deref(), ADDRESS_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)?;
        let default_reason = match self.response {
            ResponseWord::Bounced if self.permanent == Some(false) => Some("soft bounce"),
            ResponseWord::Bounced => Some("bounced"),
            ResponseWord::Complained => Some("complained"),
            _ => None,
        };
        for (field, id) in [
            ("contact_id", &self.contact_id),
            ("decision_id", &self.decision_id),
            ("response_id", &self.response_id),
        ] {
            limits::check_optional_id(field, id.as_deref())?;
        }
        limits::check_optional_name("offer", self.offer.as_deref(), NAME_BYTES_MAX)?;
        limits::check_text("reason", self.reason.as_deref().unwrap_or_default(), NOTE_BYTES_MAX)?;
        Ok(Response {
            contact_id: self.contact_id,
            decision_id: self.decision_id,
            offer: self.offer,
            kind: self.response.into(),
            at: self.at.map(|at| at.0),
            response_id: self.response_id,
            reason: self.reason.or(default_reason.map(str::to_owned)),
            by: self.by.map_or(ResponseBy::Customer, ResponseBy::from),
            shown: None,
            presentation: None,
        })
    }
}

impl From<ByWord> for ResponseBy {
    fn from(by: ByWord) -> Self {
        match by {
            ByWord::Agent => ResponseBy::Agent,
            ByWord::Customer => ResponseBy::Customer,
        }
    }
}

impl From<ResponseWord> for ResponseKind {
    fn from(response: ResponseWord) -> Self {
        match response {
            ResponseWord::Sent => ResponseKind::Sent,
            ResponseWord::Delivered | ResponseWord::Complained => ResponseKind::Delivered,
            ResponseWord::Seen => ResponseKind::Seen,
            ResponseWord::Clicked => ResponseKind::Clicked,
            ResponseWord::Accepted => ResponseKind::Accepted,
            ResponseWord::Rejected => ResponseKind::Rejected,
            ResponseWord::Ignored => ResponseKind::Ignored,
            ResponseWord::Failed | ResponseWord::Bounced => ResponseKind::Failed,
            ResponseWord::Expired => ResponseKind::Expired,
            ResponseWord::Cancelled => ResponseKind::Cancelled,
        }
    }
}

/// The result of recording a response.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ResponseAnswer {
    /// False when it had been received before, or came after the response window closed.
    pub applied: bool,
    /// For a complaint, a hard bounce and a response by address: whether it is about a known customer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matched: Option<bool>,
    /// For a complaint or a hard bounce: whether an address is now on the blocklist `suppression`. False if the channel has no `to`, so
    /// that no address is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocklisted: Option<bool>,
    /// The contact's state afterwards.
    #[schemars(with = "Option<ContactStateWord>")]
    pub contact_state: Option<EnumStr>,
    /// The new suppressions, as `scope:id`.
    pub suppressed: Vec<String>,
    /// Why it was not applied, such as repeated, expired or out_of_stock.
    #[schemars(with = "Option<NotAppliedWord>")]
    pub code: Option<EnumStr>,
    /// A human-readable explanation of `code`.
    pub detail: Option<String>,
    /// For an acceptance: the result of issuing the offered plan; null if there was none.
    pub plan: Option<AcceptanceAnswer>,
    /// For an acceptance: the resulting fulfilment order; null if the offer has none.
    pub order: Option<OrderReceiptAnswer>,
}

impl From<ResponseOutcome> for ResponseAnswer {
    fn from(outcome: ResponseOutcome) -> Self {
        ResponseAnswer {
            applied: outcome.applied,
            matched: None,
            blocklisted: None,
            contact_state: outcome.contact_state.map(Into::into),
            suppressed: outcome.suppressed,
            code: outcome.code.map(Into::into),
            detail: outcome.detail,
            plan: outcome.plan.map(AcceptanceAnswer::from),
            order: outcome.order.map(OrderReceiptAnswer::from),
        }
    }
}

/// The outcome of the plan that an accepted offer came with.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AcceptanceAnswer {
    /// The plan's id; null if no plan is known for the offer.
    pub instance: Option<Name>,
    /// Whether it is issued, now or before.
    pub issued: bool,
    /// The reason that the plan was not issued: `too_late`, `not_told` (no offered plan is stored), `too_many_plans` or `billing_behind`.
    #[schemars(with = "Option<NotIssuedWord>")]
    pub reason: Option<EnumStr>,
}

impl From<Acceptance> for AcceptanceAnswer {
    fn from(acceptance: Acceptance) -> Self {
        let Acceptance { instance, issued, reason } = acceptance;
        AcceptanceAnswer { instance, issued, reason: reason.map(Into::into) }
    }
}

/// Whether a contact may be sent now.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ClearanceAnswer {
    /// The contact's id.
    pub contact_id: String,
    /// Whether it may be sent.
    pub allowed: bool,
    /// All reasons that block sending.
    pub reasons: Vec<ObjectionAnswer>,
}

/// Why a contact may not be sent now.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ObjectionAnswer {
    /// expired, not_reserved, offer_gone, journey_gone, not_rolled_out, not_yet_valid, no_longer_valid, channel,
    /// not_eligible, not_applicable, consent, no_address, blocklisted, blocklist_stale,
    /// blocklist_unavailable, calendar, off_limits, paused, refused, suppressed, blocked, holdout, cap or
    /// quiet_hours.
    pub code: &'static str,
    /// A human-readable description.
    pub detail: String,
    /// When the restriction ends, if it expires automatically.
    pub until: Option<Time>,
}

impl ClearanceAnswer {
    /// Builds the response. Sending is allowed if there are no objections.
    pub fn new(contact_id: String, objections: &[Objection]) -> Self {
        let reason = |objection: &Objection| ObjectionAnswer {
            code: objection.code,
            detail: objection.detail.clone(),
            until: objection.until.map(Time),
        };
        let reasons = objections.iter().map(reason).collect();
        ClearanceAnswer { contact_id, allowed: objections.is_empty(), reasons }
    }
}
