//! Decision requests.

use crate::base::limits::{INBOUND_RESPONSE_WINDOW_MS, ITEMS_MAX, OUTBOUND_RESPONSE_WINDOW_MS};
use crate::base::origin::{Origin, RunRound};
use crate::base::value::{Name, Value};
use crate::base::value_map::ValueMap;
use serde::ser::{Serialize, SerializeStruct, Serializer};

/// A request for the next best action.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
pub struct DecisionRequest {
    /// Where the answer will be shown or sent.
    pub channel: Name,
    /// The place within the channel.
    pub placement: Option<Name>,
    pub direction: Direction,
    /// Only offers of this purpose; `None`: any.
    pub purpose: Option<Name>,
    /// The request context, such as location and session.
    pub context: Value,
    /// How many items at most, 1 to 13.
    pub limit: usize,
    /// The idempotency key.
    pub request_id: Option<String>,
    /// The customer's line or device that the answer is for; `None`: whichever.
    #[serde(default)]
    pub line: Option<Name>,
    /// Who sends what is decided.
    #[serde(default)]
    pub delivery: Delivery,
    /// Only these offers; `None`: all.
    #[serde(default)]
    pub about: Option<OfferChoice>,
    /// Determines the id of an outbound decision's contact, so that a restored store repeats it; `None`: the decision's id does.
    #[serde(default)]
    pub contact_key: Option<u64>,
    /// The campaign run that makes the request. It stays with what is deferred or waits in the outbox.
    #[serde(default)]
    pub run: Option<Box<RunTerms>>,
    /// What makes the request; `None`: a caller of the API. Read it with [`DecisionRequest::origin`].
    #[serde(default)]
    pub made_by: Option<Box<Origin>>,
}

/// What a campaign run adds to its decision requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RunTerms {
    pub run: Name,
    /// The length of a short link to this customer; 0: links stay as they are.
    pub link_chars: u16,
    /// The totals that pay for the message, each with its limit in parts.
    pub budgets: Vec<(Name, u32)>,
    /// The parts that were charged for it so far.
    pub parts_paid: u32,
    /// The size of the run's own control group, in hash buckets.
    #[serde(default)]
    pub control_buckets: u16,
    /// Whether the run has several rounds.
    #[serde(default)]
    pub is_recurring: bool,
}

/// Rows are positional. Unset fields at the end are left out, so a request without them is encoded as the releases did.
impl Serialize for DecisionRequest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_origin = self.made_by.is_some();
        let has_run = has_origin || self.run.is_some();
        let has_key = has_run || self.contact_key.is_some();
        let has_about = has_key || self.about.is_some();
        let count = 9 + [has_about, has_key, has_run, has_origin].into_iter().filter(|has| *has).count();
        let mut fields = serializer.serialize_struct("DecisionRequest", count)?;
        fields.serialize_field("channel", &self.channel)?;
        fields.serialize_field("placement", &self.placement)?;
        fields.serialize_field("direction", &self.direction)?;
        fields.serialize_field("purpose", &self.purpose)?;
        fields.serialize_field("context", &self.context)?;
        fields.serialize_field("limit", &self.limit)?;
        fields.serialize_field("request_id", &self.request_id)?;
        fields.serialize_field("line", &self.line)?;
        fields.serialize_field("delivery", &self.delivery)?;
        if has_about {
            fields.serialize_field("about", &self.about)?;
        }
        if has_key {
            fields.serialize_field("contact_key", &self.contact_key)?;
        }
        if has_run {
            fields.serialize_field("run", &self.run)?;
        }
        if has_origin {
            fields.serialize_field("made_by", &self.made_by)?;
        }
        fields.end()
    }
}

/// Restricts a request to some offers.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum OfferChoice {
    /// These, by their ids.
    Offers(Vec<Name>),
    /// Those of a use case.
    UseCase(Name),
}

impl DecisionRequest {
    /// A request for offers of any purpose, with the maximum limit.
    pub fn plain(channel: impl Into<Name>, direction: Direction) -> Self {
        DecisionRequest {
            channel: channel.into(),
            placement: None,
            direction,
            purpose: None,
            context: Value::Map(ValueMap::default()),
            limit: ITEMS_MAX,
            request_id: None,
            line: None,
            delivery: Delivery::Caller,
            about: None,
            contact_key: None,
            run: None,
            made_by: None,
        }
    }

    /// Its origin, before an offer is selected.
    pub fn origin(&self) -> Origin {
        match (&self.made_by, &self.run, self.direction) {
            (Some(origin), ..) => Origin::clone(origin),
            (None, Some(terms), _) => Origin::Campaign(RunRound { run: Name::clone(&terms.run), round: 0 }),
            (None, None, Direction::Outbound) => Origin::Request,
            (None, None, Direction::Inbound) => Origin::Inbound,
        }
    }
}

impl OfferChoice {
    /// Whether an offer of this id, rolled out with this use case, is meant.
    #[inline]
    pub fn includes(&self, offer: &Name, use_case: Option<&Name>) -> bool {
        match self {
            OfferChoice::Offers(ids) => ids.contains(offer),
            OfferChoice::UseCase(id) => use_case == Some(id),
        }
    }
}

/// Who sends the top recommendation of an outbound decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Delivery {
    #[default]
    Caller,
    /// The customer's outbox, by the channel's adapter; where the playbook says so, at the customer's best hour.
    Outbox,
    /// A system that prefetches the decision, and may or may not show it before it expires.
    Later,
    /// The outbox, ignoring the best hour: the message has already waited, or is time-critical.
    OutboxNow,
}

impl Delivery {
    /// Whether the customer's outbox sends it.
    pub fn leaves(self) -> bool {
        matches!(self, Delivery::Outbox | Delivery::OutboxNow)
    }
}

crate::word_enum! {
    /// Who began a conversation.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum Direction {
        /// The customer came to us.
        Inbound = "inbound",
        /// We go to the customer: a contact is reserved.
        Outbound = "outbound",
    }
}

impl Direction {
    /// How long an offer can be answered when the playbook does not say.
    pub fn answer_within_ms(self) -> i64 {
        match self {
            Direction::Inbound => INBOUND_RESPONSE_WINDOW_MS,
            Direction::Outbound => OUTBOUND_RESPONSE_WINDOW_MS,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_without_an_offer_filter_keeps_its_encoding() {
        let plain = DecisionRequest::plain("sms", Direction::Outbound);
        let about = Some(OfferChoice::Offers(vec!["a".into()]));
        let chosen = DecisionRequest { about, ..plain.clone() };
        let written = |question: &DecisionRequest| rmp_serde::to_vec(question).expect("plain data");
        // A list's first byte says how long it is.
        assert_eq!((written(&plain)[0], written(&chosen)[0]), (0x99, 0x9a));
        let keyed = DecisionRequest { contact_key: Some(u64::MAX), ..plain.clone() };
        let of_run = DecisionRequest { run: Some(Box::default()), ..plain.clone() };
        let resent = DecisionRequest { made_by: Some(Box::new(Origin::Resend)), ..plain.clone() };
        for question in [plain, chosen, keyed, of_run, resent] {
            let read: DecisionRequest = rmp_serde::from_slice(&written(&question)).expect("readable");
            assert_eq!(read, question);
        }
    }
}
