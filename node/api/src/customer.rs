//! Customers: the 360-degree view, tags, erasure.

use crate::consent::ConsentAnswer;
use crate::decision::EarlierContactAnswer;
use crate::enums::{AnswerWord, ContactStateWord, EnumStr, RefusalScopeWord};
use crate::explanation::CapAnswer;
use crate::identity::{LinkAnswer, MergedAnswer, active_aliases};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, SOURCE_BYTES_MAX};
use crate::order::OrderAnswer;
use crate::outbound::OutboxAnswer;
use crate::overrides::OverrideAnswer;
use crate::prediction::CustomerPrediction;
use crate::purchase::{HoldingAnswer, PurchaseAnswer};
use crate::response::{ByWord, ResponseWord};
use crate::time::Time;
use crate::{strict, value};
use engine::profile::tags::{PatchOutcome, TagPatch};
use engine::state::policy::contact_history::ContactView;
use engine::state::sending::feedback::AgentFeedback;
use engine::turn::Receipt;
use engine::turn::view::{CustomerView, JourneyView, OfferResponseView, OpenDecision, RefusalView, TagView};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::{Name, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The 360-degree view of a customer.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CustomerAnswer {
    /// The customer's id.
    pub customer: String,
    /// Saved turns so far; 0 for a customer never seen.
    pub revision: u64,
    /// The customer's tags, by id.
    pub tags: BTreeMap<Name, TagAnswer>,
    /// Current consents.
    pub consents: Vec<ConsentAnswer>,
    /// Active journeys.
    pub journeys: Vec<JourneyAnswer>,
    /// The last journey that was not entered because the customer was in too many others; omitted when there
    /// was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub journey_turned_away: Option<RefusedJourneyAnswer>,
    /// Contacts inside the longest cap window, oldest first.
    pub contacts: Vec<ContactAnswer>,
    /// Responses to offers and messages in the last 30 days, oldest first.
    pub answers: Vec<GivenAnswer>,
    /// Frequency caps and their usage.
    pub caps: Vec<CapAnswer>,
    /// Active suppressions.
    pub refusals: Vec<RefusalAnswer>,
    /// Active overrides.
    pub overrides: Vec<OverrideAnswer>,
    /// Agents' feedback on offers, oldest first.
    pub feedback: Vec<FeedbackAnswer>,
    /// Decisions that are still valid.
    pub open_decisions: Vec<OpenDecisionAnswer>,
    /// The customer's other active ids.
    pub aliases: Vec<String>,
    /// All other ids, with their lines and link states.
    pub links: Vec<LinkAnswer>,
    /// Customers that were merged in, oldest first.
    pub merges: Vec<MergedAnswer>,
    /// Owned products.
    pub products: Vec<Name>,
    /// Current and past holdings, sorted by product and start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holdings: Vec<HoldingAnswer>,
    /// The latest 256 distinct products that were bought, owned or not, sorted by product.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purchases: Vec<PurchaseAnswer>,
    /// The list audiences that the customer is in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub audiences: Vec<Name>,
    /// Queued and abandoned messages.
    pub outbox: OutboxAnswer,
    /// Orders to other systems without a result, and those of the last 90 days, oldest first.
    pub orders: Vec<OrderAnswer>,
    /// The scores of the models that predict an outcome, if the customer consents to profiling.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predictions: Vec<CustomerPrediction>,
}

/// A tag.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TagAnswer {
    /// Its value.
    pub value: Json,
    /// The time at which the value was observed.
    pub as_of: Time,
    /// The source.
    pub source: Name,
    /// Older than its `max_age`: counts as missing.
    pub stale: bool,
    /// The lawful basis that it is kept on, such as `consent to enrichment`; omitted where the playbook names
    /// none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub basis: Option<String>,
    /// True for a private tag whose value the caller may not see; omitted otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hidden: Option<bool>,
}

/// An active journey.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JourneyAnswer {
    /// Its id.
    pub journey: Name,
    /// The customer's current step.
    pub step: Name,
    /// When the customer came to this step.
    pub since: Time,
    /// The version of the journey that the customer is in: a hash of its definition.
    pub version: Name,
    /// The offer that the step makes; null: none.
    pub offer: Option<Name>,
    /// The offer's title; null: the active playbook has no such offer.
    pub title: Option<Name>,
    /// When the journey advances automatically; null if it waits for an event.
    pub next_at: Option<Time>,
}

/// A journey that was not entered because the customer was in too many others.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TurnedAwayAnswer")]
pub struct RefusedJourneyAnswer {
    /// Its id.
    pub journey: Name,
    /// When the customer would have entered it.
    pub at: Time,
}

/// A contact.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ContactAnswer {
    /// Its id.
    pub contact_id: String,
    /// The offer's id.
    pub offer: Name,
    /// The channel.
    pub channel: Name,
    /// The purpose.
    pub purpose: Name,
    /// The customer's line; null: any.
    pub line: Option<Name>,
    /// reserved, sent, delivered, seen, clicked, failed, expired or cancelled.
    #[schemars(with = "ContactStateWord")]
    pub state: EnumStr,
    /// When it was reserved.
    pub at: Time,
    /// The customer's response: accepted, accepted_late, rejected or ignored; null: none yet.
    #[schemars(with = "Option<AnswerWord>")]
    pub answer: Option<EnumStr>,
    /// The offer's title; null: the active playbook has no such offer.
    pub title: Option<Name>,
    /// The journey that sent this as its own message; null for an offer.
    pub journey: Option<Name>,
    /// The first 480 bytes of a journey's message; null for an offer, or if the text is no longer known.
    pub text: Option<Name>,
    /// The time by which the message is known to have been sent.
    pub sent_at: Option<Time>,
    /// outbound: sent to the customer; inbound: presented during the customer's own visit.
    pub direction: Option<EnumStr>,
}

/// A customer's response to an offer or a message.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GivenAnswer {
    /// The offer's id, or the journey's id for a journey's own message.
    pub offer: Name,
    /// The offer's title; null: the active playbook has no such offer.
    pub title: Option<Name>,
    /// Where it was offered; null if in several channels, or no longer known.
    pub channel: Option<Name>,
    /// The contact that was answered; null: the offer was shown in an inbound interaction.
    pub contact_id: Option<String>,
    /// accepted, accepted_late, rejected, ignored, or stopped for a customer who wrote STOP.
    pub answer: EnumStr,
    /// The time of the response.
    pub at: Time,
}

/// A suppression of one or more offers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RefusalAnswer {
    /// offer, family, group, partner or all.
    #[schemars(with = "RefusalScopeWord")]
    pub scope: EnumStr,
    /// The id of the suppressed offer, family, group or partner; `*` for all.
    pub id: Name,
    /// Only in these channels; empty: all.
    pub channels: Vec<Name>,
    /// When the refusal began.
    pub at: Time,
    /// The expiry time; null if permanent.
    pub until: Option<Time>,
    /// The offer's title; null if the scope is wider than one offer, or the active playbook has no such offer.
    pub title: Option<Name>,
    /// The response that caused the suppression: accepted, rejected, ignored or clicked; seen for `on: shown`; null if no longer known.
    pub after: Option<EnumStr>,
}

/// An agent's feedback on an offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FeedbackAnswer {
    /// The offer.
    pub offer: Name,
    /// The response that the agent reported.
    #[schemars(with = "ResponseWord")]
    pub response: EnumStr,
    /// The agent's reason.
    pub reason: Option<Name>,
    /// The reporter: `agent`.
    #[schemars(with = "ByWord")]
    pub by: EnumStr,
    /// The time of the feedback.
    pub at: Time,
}

/// A decision that is still valid.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OpenDecisionAnswer {
    /// Its id.
    pub decision_id: String,
    /// Its top recommendation.
    pub offer: Name,
    /// The time of the decision.
    pub at: Time,
    /// When it expires.
    pub expires_at: Time,
    /// The channel for which the decision was first made.
    pub channel: Name,
    /// The title of its top recommendation; null: the active playbook has no such offer.
    pub title: Option<Name>,
    /// When it was last presented in each channel; empty: it was only shown.
    pub told: Vec<EarlierContactAnswer>,
}

impl CustomerAnswer {
    /// Converts the engine's view of a customer.
    pub fn from_view(view: &CustomerView, revision: u64) -> Self {
        CustomerAnswer {
            customer: view.customer.as_str().to_owned(),
            revision,
            tags: view.tags.iter().map(|tag| (tag.id.clone(), TagAnswer::from_view(tag))).collect(),
            consents: view.consents.iter().map(ConsentAnswer::from_record).collect(),
            journeys: view.journeys.iter().map(JourneyAnswer::from_view).collect(),
            journey_turned_away: view.missed_journey.as_ref().map(|refused| RefusedJourneyAnswer {
                journey: refused.journey.clone(),
                at: Time(refused.at),
            }),
            contacts: view.contacts.iter().map(ContactAnswer::from_view).collect(),
            answers: view.responses.iter().map(GivenAnswer::from_view).collect(),
            caps: view.caps.iter().map(CapAnswer::from_usage).collect(),
            refusals: view.refusals.iter().map(RefusalAnswer::from_view).collect(),
            overrides: view.overrides.iter().map(OverrideAnswer::from_override).collect(),
            feedback: view.feedback.iter().map(FeedbackAnswer::from_feedback).collect(),
            open_decisions: view.open_decisions.iter().map(OpenDecisionAnswer::from_view).collect(),
            aliases: active_aliases(&view.links),
            links: view.links.iter().map(LinkAnswer::from_link).collect(),
            merges: view.merges.iter().map(MergedAnswer::from_view).collect(),
            products: view.products.clone(),
            predictions: view.predictions.iter().map(CustomerPrediction::from_view).collect(),
            holdings: view.holdings.iter().map(HoldingAnswer::from).collect(),
            purchases: view.purchases.iter().map(PurchaseAnswer::from_view).collect(),
            audiences: view.audiences.clone(),
            outbox: OutboxAnswer::from_outbox(&view.outbox),
            orders: view.orders.iter().map(OrderAnswer::from_order).collect(),
        }
    }
}

impl JourneyAnswer {
    fn from_view(view: &JourneyView) -> Self {
        JourneyAnswer {
            journey: view.journey.clone(),
            step: view.step.clone(),
            since: Time(view.since),
            version: view.version.clone(),
            offer: view.offer.clone(),
            title: view.title.clone(),
            next_at: view.next_at.map(Time),
        }
    }
}

impl TagAnswer {
    fn from_view(tag: &TagView) -> Self {
        TagAnswer {
            value: value::to_json(&tag.value),
            as_of: Time(tag.as_of),
            source: tag.source.clone(),
            stale: tag.stale,
            basis: tag.basis.clone(),
            hidden: None,
        }
    }
}

impl ContactAnswer {
    /// Whether the offer was presented in an inbound interaction, rather than sent.
    pub fn is_inbound(&self) -> bool {
        self.direction.as_deref() == Some(Direction::Inbound.as_str())
    }

    /// The response to this contact, or else the last later response to the same offer.
    pub fn response<'a>(&'a self, responses: &'a [GivenAnswer]) -> Option<&'a str> {
        let later = responses.iter().rfind(|response| response.offer == self.offer && response.at >= self.at);
        self.answer.as_deref().or(later.map(|response| &*response.answer))
    }

    /// Converts the engine's view of a contact.
    pub fn from_view(contact: &ContactView) -> Self {
        ContactAnswer {
            contact_id: contact.contact_id.clone(),
            offer: contact.offer.clone(),
            channel: contact.channel.clone(),
            purpose: contact.purpose.clone(),
            line: contact.line.clone(),
            state: contact.state.into(),
            at: Time(contact.at),
            answer: contact.response.map(Into::into),
            title: contact.title.clone(),
            journey: contact.journey.clone(),
            text: contact.text.clone(),
            sent_at: contact.sent_at.map(Time),
            direction: contact.direction.map(Direction::as_str).map(Into::into),
        }
    }
}

impl GivenAnswer {
    fn from_view(view: &OfferResponseView) -> Self {
        GivenAnswer {
            offer: view.offer.clone(),
            title: view.title.clone(),
            channel: view.channel.clone(),
            contact_id: view.contact_id.clone(),
            answer: view.response.into(),
            at: Time(view.at),
        }
    }
}

impl FeedbackAnswer {
    fn from_feedback(feedback: &AgentFeedback) -> Self {
        FeedbackAnswer {
            offer: feedback.offer.clone(),
            response: feedback.kind.as_str().into(),
            reason: feedback.reason.clone(),
            by: "agent".into(),
            at: Time(feedback.at),
        }
    }
}

impl RefusalAnswer {
    fn from_view(refusal: &RefusalView) -> Self {
        RefusalAnswer {
            scope: refusal.scope.as_str().into(),
            id: refusal.id.clone(),
            channels: refusal.channels.clone(),
            at: Time(refusal.at),
            until: refusal.until.map(Time),
            title: refusal.title.clone(),
            after: refusal.cause.map(ResponseKind::as_str).map(Into::into),
        }
    }
}

impl OpenDecisionAnswer {
    fn from_view(open: &OpenDecision) -> Self {
        OpenDecisionAnswer {
            decision_id: open.decision_id.clone(),
            offer: open.offer.clone(),
            at: Time(open.at),
            expires_at: Time(open.expires_at),
            channel: open.channel.clone(),
            title: open.title.clone(),
            told: open.presentations.iter().map(EarlierContactAnswer::from_presentation).collect(),
        }
    }
}

/// Tags to set and unset.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TagsPatch {
    /// The source, at most 64 bytes.
    #[schemars(length(min = 1, max = 64))]
    pub source: String,
    /// The time at which the values were observed; default: now.
    pub as_of: Option<Time>,
    /// Tags to set; null unsets one.
    #[serde(default, deserialize_with = "strict::map")]
    #[schemars(with = "serde_json::Map<String, Json>")]
    pub set: BTreeMap<String, Value>,
    /// Tags to remove.
    #[serde(default)]
    pub unset: Vec<String>,
}

impl TagsPatch {
    /// Validates the body and converts it to the engine's patch.
    ///
    /// # Errors
    /// `bad_text` or `text_too_long` for an invalid name; `bad_request` for a duplicate tag.
    pub fn into_patch(self) -> Result<TagPatch, FieldError> {
        limits::check_name("source", &self.source, SOURCE_BYTES_MAX)?;
        let mut seen = BTreeSet::new();
        for (ix, tag) in self.unset.iter().enumerate() {
            limits::check_name(&format!("unset[{ix}]"), tag, NAME_BYTES_MAX)?;
            if !seen.insert(tag) || self.set.contains_key(tag) {
                return Err(FieldError::new(
                    "bad_request",
                    format!("unset[{ix}]: tag {tag} is named twice; keep one"),
                ));
            }
        }
        let (nulls, set): (Vec<_>, Vec<_>) =
            self.set.into_iter().partition(|(_, value)| *value == Value::Null);
        let unset = self.unset.into_iter().chain(nulls.into_iter().map(|(tag, _)| tag)).collect();
        Ok(TagPatch { source: self.source, as_of: self.as_of.map(|at| at.0), set, unset })
    }
}

/// The result of a tag patch.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TagsAnswer {
    /// Tags changed.
    pub changed: usize,
    /// Tags left unchanged because they had a newer or identical value.
    pub kept: usize,
}

impl From<PatchOutcome> for TagsAnswer {
    fn from(outcome: PatchOutcome) -> Self {
        TagsAnswer { changed: outcome.changed, kept: outcome.unchanged }
    }
}

/// Proof of an erasure, which does not identify the customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReceiptAnswer {
    /// The erasure's id.
    pub receipt_id: String,
    /// When the customer was erased.
    pub at: Time,
    /// The number of rows removed, by kind.
    pub removed: RemovedRows,
    /// Members that have yet to erase the customer from their files. They do so by themselves, a stopped one when it returns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_nodes: Vec<String>,
    /// Members whose files were left unchanged, because the upgrade from 0.2 is not finalised. Only release 0.3 reports any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped_nodes: Vec<String>,
    /// The customer had opted out, so keyed hashes of their ids and addresses stay on the list `suppression`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_objection: bool,
}

/// The number of rows that an erasure removed, by kind.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Removed")]
pub struct RemovedRows {
    /// Snapshots.
    pub snapshots: u64,
    /// Contacts.
    pub contacts: u64,
    /// Decisions.
    pub decisions: u64,
    /// Entries of the ledger of plans.
    pub plans: u64,
}

impl From<Receipt> for ReceiptAnswer {
    fn from(receipt: Receipt) -> Self {
        let [snapshots, contacts, decisions, plans] = receipt.removed;
        ReceiptAnswer {
            receipt_id: receipt.receipt_id,
            at: Time(receipt.at),
            removed: RemovedRows { snapshots, contacts, decisions, plans },
            pending_nodes: Vec::new(),
            skipped_nodes: Vec::new(),
            keeps_objection: false,
        }
    }
}

impl ReceiptAnswer {
    /// What happens if another system still has the person.
    pub fn outlook(&self) -> String {
        let objection =
            "The opt-out is kept as keyed hashes of the ids and addresses, and still withholds marketing. ";
        format!(
            "{}An export that still lists this person creates them again.",
            if self.keeps_objection { objection } else { "" }
        )
    }

    /// A sentence about the files that may still name the customer, if there are any.
    pub fn remaining_files(&self) -> Option<String> {
        let nodes = self.pending_nodes.join(", ");
        (!nodes.is_empty())
            .then(|| format!("Pending in the files of {nodes}: a stopped node erases them when it returns."))
    }
}
