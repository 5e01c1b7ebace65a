//! Decision requests.

use crate::base::limits::{INBOUND_RESPONSE_WINDOW_MS, ITEMS_MAX, OUTBOUND_RESPONSE_WINDOW_MS};
use crate::base::origin::{Origin, RunRound};
use crate::base::value::{Name, Value};
use crate::base::value_map::ValueMap;
use serde::ser::{Serialize, SerializeStruct, Serializer};

/// A request for the next best action.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
pub struct DecisionRequest {
    /// The channel in which the result is shown or sent.
    pub channel: Name,
    /// The position within the channel, such as a banner.
    pub placement: Option<Name>,
    pub direction: Direction,
    /// Only offers of this purpose; `None`: any.
    pub purpose: Option<Name>,
    /// The request context, such as location and session.
    pub context: Value,
    /// The maximum number of items, 1 to 13.
    pub limit: usize,
    /// The idempotency key.
    pub request_id: Option<String>,
    /// The customer's line or device that the decision is for; `None` for any.
    #[serde(default)]
    pub line: Option<Name>,
    #[serde(default)]
    pub delivery: Delivery,
    /// Restricts the decision to these offers; `None` allows all.
    #[serde(rename = "about", default)]
    pub offer_filter: Option<OfferFilter>,
    /// Determines the id of an outbound decision's contact, so that a restored store repeats it; `None`: the decision's id does.
    #[serde(default)]
    pub contact_key: Option<u64>,
    /// The campaign run that makes the request. It is retained with deferred requests and outbox messages.
    #[serde(default)]
    pub run: Option<Box<RunParams>>,
    /// The request's origin; `None` for an API caller. Read it with [`DecisionRequest::origin`].
    #[serde(rename = "made_by", default)]
    pub explicit_origin: Option<Box<Origin>>,
    /// Whether a preview leads with the best offer, without exploring. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_exploration: bool,
}

/// The parameters that a campaign run adds to its decision requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
pub struct RunParams {
    pub run: Name,
    /// The length of a short link to this customer; 0: links stay as they are.
    pub link_chars: u16,
    /// The budgets that the message is charged to, each with its limit in message parts.
    pub budgets: Vec<(Name, u32)>,
    /// The message parts charged so far.
    #[serde(rename = "parts_paid")]
    pub parts_charged: u32,
    /// The size of the run's own control group, in hash buckets.
    #[serde(default)]
    pub control_buckets: u16,
    /// Whether the run has several rounds.
    #[serde(default)]
    pub is_recurring: bool,
    /// Whether rules and texts read tags without consent to profiling.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_notice: bool,
    /// The run's rate, at which its deferred messages are spread; 0: they are not.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub per_second: u32,
    /// The rule of the run's audience and segment, which a message that has waited must still meet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Name>,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// Rows are positional, so only trailing fields may be omitted.
impl Serialize for RunParams {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_audience = self.audience.is_some();
        let has_rate = has_audience || !is_zero(&self.per_second);
        let has_flag = has_rate || self.is_notice;
        let count = 6 + usize::from(has_flag) + usize::from(has_rate) + usize::from(has_audience);
        let mut fields = serializer.serialize_struct("RunParams", count)?;
        fields.serialize_field("run", &self.run)?;
        fields.serialize_field("link_chars", &self.link_chars)?;
        fields.serialize_field("budgets", &self.budgets)?;
        fields.serialize_field("parts_paid", &self.parts_charged)?;
        fields.serialize_field("control_buckets", &self.control_buckets)?;
        fields.serialize_field("is_recurring", &self.is_recurring)?;
        if has_flag {
            fields.serialize_field("is_notice", &self.is_notice)?;
        }
        if has_rate {
            fields.serialize_field("per_second", &self.per_second)?;
        }
        if has_audience {
            fields.serialize_field("audience", &self.audience)?;
        }
        fields.end()
    }
}

/// Rows are positional. Unset trailing fields are omitted, so a request without them is encoded as in earlier releases.
impl Serialize for DecisionRequest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_origin = self.skips_exploration || self.explicit_origin.is_some();
        let has_run = has_origin || self.run.is_some();
        let has_key = has_run || self.contact_key.is_some();
        let has_filter = has_key || self.offer_filter.is_some();
        let trailing = [has_filter, has_key, has_run, has_origin, self.skips_exploration];
        let count = 9 + trailing.into_iter().filter(|has| *has).count();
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
        if has_filter {
            fields.serialize_field("about", &self.offer_filter)?;
        }
        if has_key {
            fields.serialize_field("contact_key", &self.contact_key)?;
        }
        if has_run {
            fields.serialize_field("run", &self.run)?;
        }
        if has_origin {
            fields.serialize_field("made_by", &self.explicit_origin)?;
        }
        if self.skips_exploration {
            fields.serialize_field("skips_exploration", &true)?;
        }
        fields.end()
    }
}

/// Restricts a request to some offers.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum OfferFilter {
    /// The offers with these ids.
    Offers(Vec<Name>),
    /// The offers of this use case.
    UseCase(Name),
}

impl DecisionRequest {
    /// A request for offers of any purpose, with the maximum limit.
    pub fn new(channel: impl Into<Name>, direction: Direction) -> Self {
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
            offer_filter: None,
            contact_key: None,
            run: None,
            explicit_origin: None,
            skips_exploration: false,
        }
    }

    /// See [`RunParams::is_notice`].
    #[inline]
    pub fn is_notice(&self) -> bool {
        self.run.as_ref().is_some_and(|params| params.is_notice)
    }

    /// The request's origin, before an offer is selected.
    pub fn origin(&self) -> Origin {
        match (&self.explicit_origin, &self.run, self.direction) {
            (Some(origin), ..) => Origin::clone(origin),
            (None, Some(params), _) => Origin::Campaign(RunRound { run: Name::clone(&params.run), round: 0 }),
            (None, None, Direction::Outbound) => Origin::Request,
            (None, None, Direction::Inbound) => Origin::Inbound,
        }
    }
}

impl OfferFilter {
    /// Whether the filter includes the offer with this id. Its use case is looked up only if it matters.
    #[inline]
    pub fn includes<'a>(&self, offer: &Name, use_case: impl FnOnce() -> Option<&'a Name>) -> bool {
        match self {
            OfferFilter::Offers(ids) => ids.contains(offer),
            OfferFilter::UseCase(id) => use_case() == Some(id),
        }
    }
}

/// The party that sends the top recommendation of an outbound decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Delivery {
    #[default]
    Caller,
    /// The customer's outbox, through the channel's adapter, and at the customer's best hour if the playbook enables that.
    Outbox,
    /// A system that prefetches the decision, and may or may not show it before it expires.
    #[serde(rename = "Later")]
    Prefetch,
    /// The outbox, ignoring the best hour: the message has already waited, or is time-critical.
    OutboxNow,
}

impl Delivery {
    pub fn uses_outbox(self) -> bool {
        matches!(self, Delivery::Outbox | Delivery::OutboxNow)
    }
}

crate::string_enum! {
    /// The side that initiated an interaction.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum Direction {
        /// Initiated by the customer.
        Inbound = "inbound",
        /// Initiated by us, which reserves a contact.
        Outbound = "outbound",
    }
}

impl Direction {
    /// The response window to use if the playbook sets none.
    pub fn default_response_window_ms(self) -> i64 {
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
        let plain = DecisionRequest::new("sms", Direction::Outbound);
        let filter = Some(OfferFilter::Offers(vec!["a".into()]));
        let filtered = DecisionRequest { offer_filter: filter, ..plain.clone() };
        let encode = |request: &DecisionRequest| rmp_serde::to_vec(request).expect("serialisable");
        // The first byte of a MessagePack array encodes its length.
        assert_eq!((encode(&plain)[0], encode(&filtered)[0]), (0x99, 0x9a));
        let keyed = DecisionRequest { contact_key: Some(u64::MAX), ..plain.clone() };
        let with_run = DecisionRequest { run: Some(Box::default()), ..plain.clone() };
        let resent = DecisionRequest { explicit_origin: Some(Box::new(Origin::Resend)), ..plain.clone() };
        let params = RunParams { per_second: 20, ..RunParams::default() };
        let with_rate = DecisionRequest { run: Some(Box::new(params)), ..plain.clone() };
        let params = RunParams { audience: Some("t.debt > 0".into()), ..RunParams::default() };
        let with_audience = DecisionRequest { run: Some(Box::new(params)), ..plain.clone() };
        for request in [plain, filtered, keyed, with_run, resent, with_rate, with_audience] {
            let decoded: DecisionRequest = rmp_serde::from_slice(&encode(&request)).expect("readable");
            assert_eq!(decoded, request);
        }
    }
}
