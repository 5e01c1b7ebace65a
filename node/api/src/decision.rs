//! Decision requests and responses.

use crate::enums::{ArmWord, BasisWord, EnumStr, OfferKindWord};
use crate::hold::HoldAnswer;
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::normalisation::UnderstoodWord;
use crate::overrides::OverrideAnswer;
use crate::plan::PlanAnswer;
use crate::time::Time;
use crate::{strict, value};
use engine::decision::{Decision, Item, Lineage, ReasonText, Treatment, Withheld};
use engine::policy::holds;
use engine::state::offers::recommendations::ChannelPresentation;
use engine::turn::decision_request::DRY_RUN_ID_PREFIX;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter};
use playbook::base::hold::{Hold, HoldScope};
use playbook::base::limits::ITEMS_MAX;
use playbook::base::value_map::ValueMap;
use playbook::{Name, Playbook, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A decision request for the next best action.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DecisionQuestion {
    /// The channel in which the decision will be shown or sent.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// The place within the channel.
    #[schemars(length(min = 1, max = 128))]
    pub placement: Option<Name>,
    /// Who initiated the interaction; default: inbound.
    pub direction: Option<DirectionWord>,
    /// Only offers of this purpose.
    #[schemars(length(min = 1, max = 128))]
    pub purpose: Option<Name>,
    /// Only these offers, at most 13. For a caller who has previewed the list with `look` and presents only a part of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offers: Option<Vec<Name>>,
    /// The context of the interaction.
    #[serde(default, deserialize_with = "strict::map_or_null")]
    #[schemars(with = "Option<serde_json::Map<String, Json>>")]
    pub context: Option<ValueMap>,
    /// The maximum number of items, 1 to 13; default: 13.
    #[schemars(range(min = 1, max = 13))]
    #[serde(default, deserialize_with = "strict::integer")]
    pub limit: Option<i64>,
    /// An idempotency key: the same id returns the same decision.
    #[schemars(length(min = 1, max = 256))]
    pub request_id: Option<String>,
    /// The customer's line or device that the decision is for; default: `line` of the context.
    #[schemars(length(min = 1, max = 128))]
    pub line: Option<Name>,
    /// Whether the top recommendation of an outbound decision is sent by the channel's adapter; if omitted,
    /// the caller sends it.
    pub deliver: Option<bool>,
    /// Whether the caller caches the decision and presents it later, until `expires_at`. It counts as an
    /// impression only once a response reports it. Inbound only.
    pub precomputed: Option<bool>,
    /// Whether a request that times out still gets a response, with `basis: fallback`: the last presented
    /// offers, or service messages only. Nothing is reserved then.
    pub fallback: Option<bool>,
    /// The request's deadline in milliseconds, if it is shorter than the node's. With `fallback` there is a response by then;
    /// without, the request fails unless its decision has begun.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub deadline_ms: Option<u32>,
    /// Whether this is a preview: nothing is reserved or stored, and it accepts no responses.
    pub look: Option<bool>,
    /// `false`: a preview does not explore, so that repeating it gives the same list. Only with `look`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub explore: Option<bool>,
}

/// Who initiated an interaction.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DirectionWord {
    /// The customer initiated it.
    Inbound,
    /// The operator initiated it.
    Outbound,
}

impl DecisionQuestion {
    /// Validates the body and converts it to the engine's request.
    pub fn into_request(mut self) -> Result<DecisionRequest, FieldError> {
        let limit = limits::check_limit(self.limit.unwrap_or(ITEMS_MAX as i64), ITEMS_MAX)?;
        self.check_names()?;

        let context = self.context.take().unwrap_or_default();
        let context_line = match context.get("line") {
            None | Some(Value::Null) => None,
            Some(Value::Text(line)) => {
                limits::check_name("context.line", line, NAME_BYTES_MAX)?;
                Some(Name::from(line.as_str()))
            }
            Some(_) => return Err(FieldError::new("bad_request", "context.line must be a line's name")),
        };
        self.check_options()?;
        limits::check_context(&context)?;

        Ok(DecisionRequest {
            channel: self.channel,
            placement: self.placement,
            direction: match self.direction {
                Some(DirectionWord::Outbound) => Direction::Outbound,
                Some(DirectionWord::Inbound) | None => Direction::Inbound,
            },
            purpose: self.purpose,
            context: Value::Map(context),
            limit,
            request_id: self.request_id,
            line: self.line.or(context_line),
            delivery: match (self.deliver == Some(true), self.precomputed == Some(true)) {
                (true, _) => Delivery::Outbox,
                (false, true) => Delivery::Prefetch,
                (false, false) => Delivery::Caller,
            },
            offer_filter: self.offers.map(OfferFilter::Offers),
            contact_key: None,
            run: None,
            explicit_origin: None,
            skips_exploration: self.explore == Some(false),
        })
    }

    fn check_names(&self) -> Result<(), FieldError> {
        if self.channel.is_empty() {
            return Err(FieldError::new("bad_channel", "channel is empty"));
        }
        limits::check_optional_id("request_id", self.request_id.as_deref())?;
        for (field, name) in [
            ("channel", Some(&self.channel)),
            ("placement", self.placement.as_ref()),
            ("purpose", self.purpose.as_ref()),
            ("line", self.line.as_ref()),
        ] {
            limits::check_optional_name(field, name.map(|name| &**name), NAME_BYTES_MAX)?;
        }

        if self.offers.as_ref().is_some_and(|ids| !(1..=ITEMS_MAX).contains(&ids.len())) {
            let detail = format!("offers must name 1 to {ITEMS_MAX}; omit it for all");
            return Err(FieldError::new("bad_request", detail));
        }
        for (ix, id) in self.offers.iter().flatten().enumerate() {
            limits::check_name(&format!("offers[{ix}]"), id, NAME_BYTES_MAX)?;
        }
        Ok(())
    }

    /// Refuses options that contradict each other, and a deadline that no decision can meet.
    fn check_options(&self) -> Result<(), FieldError> {
        let deliver = self.deliver == Some(true);
        let is_precomputed = self.precomputed == Some(true);
        if is_precomputed && (deliver || matches!(self.direction, Some(DirectionWord::Outbound))) {
            let detail = "precomputed applies only to inbound requests without deliver";
            return Err(FieldError::new("bad_request", detail));
        }
        if self.fallback == Some(true) && deliver {
            let detail = "fallback applies only to decisions that the caller presents: omit deliver, or try again later";
            return Err(FieldError::new("bad_request", detail));
        }
        if self.explore == Some(false) && self.look != Some(true) {
            return Err(FieldError::new(
                "bad_request",
                "only a preview can skip exploration: omit explore, or add look",
            ));
        }
        if self.deadline_ms == Some(0) {
            let detail = "deadline_ms must be at least 1; omit it for the node's deadline";
            return Err(FieldError::new("bad_request", detail));
        }

        let dry_run_conflicts = [
            ("deliver", deliver),
            ("precomputed", is_precomputed),
            ("fallback", self.fallback == Some(true)),
            ("deadline_ms", self.deadline_ms.is_some()),
        ];
        if self.look == Some(true)
            && let Some((field, _)) = dry_run_conflicts.iter().find(|(_, is_set)| *is_set)
        {
            let detail = format!("{field} can't be combined with look, which is a preview: omit one of them");
            return Err(FieldError::new("bad_request", detail));
        }
        Ok(())
    }
}

/// A decision.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DecisionAnswer {
    /// The unique id. A fallback's begins with `f-` and a preview's with `look-`; responses can't refer to either.
    pub decision_id: String,
    /// The customer's id.
    pub customer: String,
    /// The time of the decision.
    pub at: Time,
    /// When it expires.
    pub expires_at: Time,
    /// The playbook it was taken with; after a dot the catalogue version, if that had offers on sale.
    pub playbook: Name,
    /// The channel in which the decision is shown or sent.
    pub channel: Name,
    /// inbound or outbound.
    #[schemars(with = "DirectionWord")]
    pub direction: EnumStr,
    /// optimised, test or control.
    #[schemars(with = "ArmWord")]
    pub arm: EnumStr,
    /// The exclusive experiment that the customer takes part in, and the arm assigned to them.
    pub experiment: Option<TreatmentAnswer>,
    /// All of the customer's experiments and arms. Omitted unless one of them overlaps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub experiments: Vec<TreatmentAnswer>,
    /// full, context_only, or fallback.
    #[schemars(with = "BasisWord")]
    pub basis: EnumStr,
    /// The selected offers, best first.
    pub items: Vec<ItemAnswer>,
    /// Why other offers were held back.
    pub withheld: Vec<WithheldAnswer>,
    /// The earliest time at which an offer blocked only by a cap or quiet hours becomes available.
    pub next_free_at: Option<Time>,
    /// The decision whose top recommendation this one repeats.
    pub lineage: Option<LineageAnswer>,
    /// The customer's line that the decision is for.
    pub line: Option<Name>,
    /// The override that pinned the first item.
    pub pinned: Option<OverrideAnswer>,
    /// Names in the decision request that were normalised to the playbook's spelling.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub understood: Vec<UnderstoodWord>,
}

/// An experiment and an arm.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TreatmentAnswer {
    /// The experiment's id.
    pub id: Name,
    /// The arm's id.
    pub arm: Name,
}

impl TreatmentAnswer {
    fn from_treatment(treatment: &Treatment) -> Self {
        TreatmentAnswer { id: treatment.experiment.clone(), arm: treatment.arm.clone() }
    }
}

/// One chosen offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ItemAnswer {
    /// 1 is the best.
    pub rank: usize,
    /// The offer's id.
    pub offer: Name,
    /// offer, service, retention, info or survey.
    #[schemars(with = "OfferKindWord")]
    pub kind: Name,
    /// The action that the channel performs.
    pub action: Name,
    /// The reserved contact.
    pub contact_id: Option<String>,
    /// P, the propensity.
    pub propensity: f64,
    /// C, the context weight.
    pub context_weight: f64,
    /// V, the value in units of the active KPI.
    pub value: f64,
    /// L, the lever.
    pub lever: f64,
    /// P x C x V x L, or `effect` x C x L.
    pub priority: f64,
    /// Under the incremental objective: the expected incremental value less the cost of the contact, in the
    /// tenant's currency. Omitted where the offer was ranked by P x V, and where a factor is `hidden`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<f64>,
    /// The probability with which this item was put at this rank.
    pub shown_probability: f64,
    /// In the tenant's currency.
    pub price: Option<f64>,
    /// Content for the channel.
    pub content: Json,
    /// A script for agents.
    pub script: String,
    /// The strongest reasons.
    pub reasons: Vec<ReasonAnswer>,
    /// The amount that the partner pays; null for the operator's own offer.
    pub partner_pays: Option<f64>,
    /// The customer's personal price plan, at the item's price; null for an offer without one.
    pub plan: Option<PlanAnswer>,
    /// The offer's title; omitted when the playbook has no such offer any more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<Name>,
    /// The factors that depend on a private tag which the caller may not see, and are replaced: `propensity` (without private tags),
    /// `context_weight` (1) and `value` (0). `priority` is the product of what is shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden: Vec<EnumStr>,
}

/// A reason in plain words.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReasonAnswer {
    /// The text, for an agent or the customer.
    pub text: String,
    /// The tag on which the reason is based.
    pub tag: Option<Name>,
    /// Its share of the log-odds.
    pub contribution: f64,
}

/// Why some offers were held back.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WithheldAnswer {
    /// The reason's code.
    pub code: Name,
    /// How many offers it held back.
    pub offers: usize,
    /// For code `cap`: the cap's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cap: Option<Name>,
    /// For code `cap`: the number of contacts counted against it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub used: Option<u32>,
    /// For code `cap`: the maximum number of contacts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// For the codes `held` and `offer_stopped`: the holds that apply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<HoldAnswer>,
    /// When the restriction ends, if it expires automatically.
    pub next_free_at: Option<Time>,
}

/// The origin of a repeated top recommendation.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LineageAnswer {
    /// The earliest decision that ranked this offer first.
    pub decision_id: String,
    /// When that decision was taken.
    pub at: Time,
    /// The channel.
    pub channel: Name,
    /// The earlier presentation of the offer to the customer, if any.
    pub told: Option<EarlierContactAnswer>,
}

/// An earlier presentation of an offer to a customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ToldAnswer")]
pub struct EarlierContactAnswer {
    /// The channel.
    pub channel: Name,
    /// The time of the presentation.
    pub at: Time,
}

impl DecisionAnswer {
    /// Converts a decision to its API form.
    pub fn new(customer: &CustomerId, decision: &Decision) -> Self {
        let items = decision.items.iter().map(ItemAnswer::from_item).collect();
        DecisionAnswer { items, ..DecisionAnswer::without_items(customer, decision) }
    }

    /// For a caller that writes the items itself.
    pub fn without_items(customer: &CustomerId, decision: &Decision) -> Self {
        DecisionAnswer {
            decision_id: decision.decision_id.clone(),
            customer: customer.as_str().to_string(),
            at: Time(decision.at),
            expires_at: Time(decision.expires_at),
            playbook: decision.playbook.clone(),
            channel: decision.channel.clone(),
            direction: decision.direction.as_str().into(),
            arm: decision.arm.as_str().into(),
            experiment: decision.experiment.as_ref().map(TreatmentAnswer::from_treatment),
            experiments: decision.listed_arms().map(TreatmentAnswer::from_treatment).collect(),
            basis: decision.basis.as_str().into(),
            items: Vec::new(),
            withheld: decision
                .withheld
                .iter()
                .map(|withheld| WithheldAnswer::new(withheld, &decision.holds))
                .collect(),
            next_free_at: decision.next_free_at.map(Time),
            lineage: decision.lineage.as_ref().map(LineageAnswer::from_lineage),
            line: decision.line.clone(),
            pinned: decision.pinned.as_ref().map(OverrideAnswer::from_override),
            understood: Vec::new(),
        }
    }
}

impl DecisionAnswer {
    /// Adds the offers' titles from `playbook`.
    #[must_use]
    pub fn with_titles(mut self, playbook: &Playbook) -> Self {
        for item in &mut self.items {
            item.title = playbook.offer(&item.offer).map(|offer| offer.title.clone());
        }
        self
    }
}

/// The `basis` of a decision made without the customer's turn.
const FALLBACK: &str = "fallback";

impl DecisionAnswer {
    /// Converts a fallback decision, which is not stored.
    pub fn from_fallback(customer: &CustomerId, decision: &Decision) -> Self {
        DecisionAnswer { basis: FALLBACK.into(), ..DecisionAnswer::new(customer, decision) }
    }

    /// Marks the decision as a dry run, leaving no id to which a response could refer.
    #[must_use]
    pub fn into_dry_run(mut self) -> Self {
        self.decision_id = format!("{DRY_RUN_ID_PREFIX}{}", self.decision_id.trim_start_matches("d-"));
        self.items.iter_mut().for_each(|item| item.contact_id = None);
        self
    }
}

impl ItemAnswer {
    fn from_item(item: &Item) -> Self {
        ItemAnswer {
            rank: item.rank,
            offer: item.offer.clone(),
            kind: item.kind.clone(),
            action: item.action.clone(),
            contact_id: item.contact_id.clone(),
            propensity: item.propensity,
            context_weight: item.context_weight,
            value: item.value,
            lever: item.lever,
            priority: item.priority,
            effect: item.effect,
            shown_probability: item.shown_probability,
            price: item.price,
            content: value::to_json(&item.content),
            script: item.script.clone(),
            reasons: item.reasons.iter().map(ReasonAnswer::from_reason).collect(),
            partner_pays: item.partner_pays,
            plan: item.plan.as_ref().map(PlanAnswer::from_terms),
            title: None,
            hidden: Vec::new(),
        }
    }
}

impl ReasonAnswer {
    fn from_reason(reason: &ReasonText) -> Self {
        ReasonAnswer { text: reason.text.clone(), tag: reason.tag.clone(), contribution: reason.contribution }
    }
}

impl WithheldAnswer {
    fn new(withheld: &Withheld, active_holds: &[Hold]) -> Self {
        let cap = withheld.cap.as_ref();
        let code_of =
            |hold: &Hold| if hold.scope == HoldScope::Stop { holds::OFFER_STOPPED } else { holds::CODE };
        let active_holds = active_holds.iter().filter(|hold| *withheld.code == *code_of(hold));
        WithheldAnswer {
            code: withheld.code.clone(),
            offers: withheld.offers,
            cap: cap.map(|cap| cap.id.clone()),
            used: cap.map(|cap| cap.used),
            limit: cap.map(|cap| cap.limit),
            holds: active_holds.map(HoldAnswer::from_hold).collect(),
            next_free_at: withheld.next_free_at.or(cap.and_then(|cap| cap.next_free_at)).map(Time),
        }
    }
}

impl EarlierContactAnswer {
    /// Converts a presentation to its API form.
    pub fn from_presentation(presentation: &ChannelPresentation) -> Self {
        EarlierContactAnswer { channel: presentation.channel.clone(), at: Time(presentation.at) }
    }
}

impl LineageAnswer {
    fn from_lineage(lineage: &Lineage) -> Self {
        let presented = lineage.last_presented.as_ref();
        LineageAnswer {
            decision_id: lineage.decision_id.clone(),
            at: Time(lineage.at),
            channel: lineage.channel.clone(),
            told: presented
                .map(|(channel, at)| EarlierContactAnswer { channel: channel.clone(), at: Time(*at) }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::decision::CapUse;
    use playbook::Timestamp;
    use serde_json::json;

    fn parse_request(json: Json) -> Result<DecisionRequest, FieldError> {
        serde_json::from_value::<DecisionQuestion>(json).unwrap().into_request()
    }

    #[test]
    fn omitted_request_fields_have_defaults() {
        let request = parse_request(json!({"channel": "app"})).unwrap();
        assert_eq!((request.limit, request.direction), (13, Direction::Inbound));
        assert_eq!((request.purpose, request.context), (None, playbook::Value::Map(Default::default())));
        let line = |request| parse_request(request).unwrap().line;
        assert_eq!(line(json!({"channel": "app"})), None);
        assert_eq!(line(json!({"channel": "app", "context": {"line": "fixed"}})), Some("fixed".into()));
        assert_eq!(
            line(json!({"channel": "app", "line": "m", "context": {"line": "fixed"}})),
            Some("m".into())
        );
        let request = parse_request(json!({"channel": "sms", "direction": "outbound", "limit": 1})).unwrap();
        assert_eq!((request.limit, request.direction), (1, Direction::Outbound));
    }

    #[test]
    fn invalid_request_field_is_rejected_by_name() {
        let check = |json: Json, code: &str| {
            assert_eq!(parse_request(json.clone()).unwrap_err().code, code, "{json}");
        };
        for limit in [0, 14, -1, i64::MAX] {
            check(json!({"channel": "app", "limit": limit}), "bad_limit");
        }
        check(json!({"channel": ""}), "bad_channel");
        check(json!({"channel": "sms", "deliver": true, "fallback": true}), "bad_request");
        for conflicting_field in ["deliver", "precomputed", "fallback"] {
            let request = json!({"channel": "app", "look": true, conflicting_field: true});
            check(request.clone(), "bad_request");
            assert!(parse_request(request).unwrap_err().detail.starts_with(conflicting_field));
        }
        check(json!({"channel": "app", "request_id": "x".repeat(257)}), "id_too_long");
        check(json!({"channel": "app", "line": "x".repeat(129)}), "text_too_long");
    }

    #[test]
    fn a_blocking_cap_is_reported_in_one_flat_entry() {
        let at = Timestamp::parse("2026-04-01T00:00:00Z").unwrap();
        let cap = CapUse { id: "month4".into(), used: 4, limit: 4, next_free_at: Some(at) };
        let check = |withheld: Withheld, expected: Json| {
            assert_eq!(serde_json::to_value(WithheldAnswer::new(&withheld, &[])).unwrap(), expected);
        };
        check(
            Withheld { code: "cap".into(), offers: 2, cap: Some(cap), next_free_at: None },
            json!({"code": "cap", "offers": 2, "cap": "month4", "used": 4, "limit": 4,
                   "next_free_at": "2026-04-01T00:00:00Z"}),
        );
        check(
            Withheld { code: "consent".into(), offers: 1, cap: None, next_free_at: None },
            json!({"code": "consent", "offers": 1, "next_free_at": null}),
        );
    }
}
