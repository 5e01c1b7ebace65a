//! The human-readable view of a customer. The node serialises it as JSON.

use crate::decision::script::external_value;
use crate::effects::CapUse;
use crate::measurement::predictions::ScoreView;
use crate::policy::caps::{RequestedSlot, SendingSpan, cap_use};
use crate::policy::totals::is_quota;
use crate::state::journey::MissedJourney;
use crate::state::offers::recommendations::ChannelPresentation;
use crate::state::policy::contact_history::ContactView;
use crate::state::policy::suppression::OfferSuppression;
use crate::state::profile::holdings::Holding;
use crate::state::profile::tags::TagEntry;
use crate::state::sending::feedback::AgentFeedback;
use crate::state::sending::trace::TraceStep;
use crate::state::{
    Contact, Customer, JourneyInstance, Order, Outbox, Override, TopRecommendation, TraceEvent, UsedAddresses,
};
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::Link;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::response::ResponseKind;
use playbook::base::sort::SharedSort;
use playbook::base::word::InternedStr;
use playbook::contact_rules::SuppressScope;
use playbook::{Name, Playbook, Timestamp, Value};

/// The 360-degree view.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct CustomerView {
    pub customer: CustomerId,
    /// Tags sorted by id, with values in their external representation.
    pub tags: Vec<TagView>,
    /// Whether anything but opt-outs is known.
    pub is_known: bool,
    /// The addresses that messages went to.
    pub addresses: UsedAddresses,
    /// Current consents.
    pub consents: Vec<ConsentRecord>,
    /// All consents ever recorded, oldest first.
    pub consent_history: Vec<ConsentRecord>,
    /// Contacts inside the longest cap window, oldest first.
    pub contacts: Vec<ContactView>,
    /// The usage of each per-customer cap.
    pub caps: Vec<CapUse>,
    /// Permanent and temporary suppressions.
    pub refusals: Vec<RefusalView>,
    /// Active overrides, by offer.
    pub overrides: Vec<Override>,
    /// Agents' feedback on offers, oldest first.
    pub feedback: Vec<AgentFeedback>,
    /// The decisions whose top recommendation is still current.
    pub open_decisions: Vec<OpenDecision>,
    /// Owned products, sorted.
    pub products: Vec<Name>,
    /// The list audiences that the customer is in, sorted.
    pub audiences: Vec<Name>,
    /// Other ids of the same customer, sorted.
    pub links: Vec<Link>,
    /// Merged customers, oldest first.
    pub merges: Vec<MergeView>,
    /// Queued and abandoned messages.
    pub outbox: Outbox,
    /// Running journeys, in order of entry.
    pub journeys: Vec<JourneyView>,
    /// The last journey not entered because too many were running.
    #[serde(rename = "turned_away", default)]
    pub missed_journey: Option<MissedJourney>,
    /// Responses to offers and messages in recent weeks, oldest first.
    #[serde(rename = "answers", default)]
    pub responses: Vec<OfferResponseView>,
    /// Orders to other systems, oldest first.
    #[serde(default)]
    pub orders: Vec<Order>,
    /// The latest purchases, sorted by product.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purchases: Vec<PurchaseView>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holdings: Vec<Holding>,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predictions: Vec<ScoreView>,
}

#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct PurchaseView {
    pub product: Name,
    /// Since 1970; ascending.
    pub days: Vec<i32>,
}

/// A response to an offer or a message.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OfferResponseView {
    /// The offer's id, or the journey's id for a journey message.
    pub offer: Name,
    /// `None`: the offer is not in the active playbook.
    pub title: Option<Name>,
    /// Where it was offered; `None`: several channels showed it, or none is remembered.
    pub channel: Option<Name>,
    /// The contact responded to, or `None` for an inbound impression.
    pub contact_id: Option<String>,
    /// accepted, accepted_late, rejected, ignored or stopped.
    #[serde(rename = "answer", deserialize_with = "playbook::base::word::deserialize_interned")]
    pub response: InternedStr,
    pub at: Timestamp,
}

/// A running journey.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct JourneyView {
    pub journey: Name,
    /// The current step.
    pub step: Name,
    pub since: Timestamp,
    /// The journey version that the customer follows.
    pub version: Name,
    /// The offer that the step makes.
    #[serde(default)]
    pub offer: Option<Name>,
    /// The offer's title; `None`: there is no offer, or it is not in the active playbook.
    #[serde(default)]
    pub title: Option<Name>,
    /// When the step's timer fires, or `None` if it only waits for input.
    #[serde(default)]
    pub next_at: Option<Timestamp>,
}

/// A customer that was merged into this one.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct MergeView {
    pub merge_id: Name,
    pub from: CustomerId,
    pub at: Timestamp,
}

/// A tag in human-readable form.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TagView {
    pub id: Name,
    pub value: Value,
    /// The time at which the value was valid.
    pub as_of: Timestamp,
    pub source: Name,
    /// Older than its `max_age`: counts as missing.
    pub stale: bool,
    /// The lawful basis that it is kept on, such as `consent to enrichment`; `None`: the playbook names none.
    #[serde(default)]
    pub basis: Option<String>,
}

/// A suppression of one or more offers.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct RefusalView {
    pub scope: SuppressScope,
    /// The id of the offer, family, group or partner; `*` for all.
    pub id: Name,
    /// Only in these channels; empty: all.
    pub channels: Vec<Name>,
    pub at: Timestamp,
    /// `None` if permanent.
    pub until: Option<Timestamp>,
    /// The title of a single offer; `None`: the scope is wider, or the offer is not in the active playbook.
    #[serde(default)]
    pub title: Option<Name>,
    /// The response that caused the suppression, if still recorded.
    #[serde(rename = "after", default)]
    pub cause: Option<ResponseKind>,
}

/// A decision whose top recommendation is still current.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OpenDecision {
    pub decision_id: String,
    /// Its top recommendation.
    pub offer: Name,
    /// When the decision was made.
    pub at: Timestamp,
    pub expires_at: Timestamp,
    /// The channel of the original decision.
    pub channel: Name,
    /// `None`: the offer is not in the active playbook.
    #[serde(default)]
    pub title: Option<Name>,
    /// When each channel last presented it; empty: it was only listed.
    #[serde(rename = "told", default)]
    pub presentations: Vec<ChannelPresentation>,
}

impl Customer {
    /// Builds the customer's view as of `now`.
    pub fn view(&self, playbook: &Playbook, now: Timestamp) -> CustomerView {
        let zone = self.zone(playbook, now);
        let sending = SendingSpan { from: now, until: now.plus_ms(CONTACT_TTL_MS) };
        let slot = RequestedSlot { sending, line: None, zone: &zone, vocabulary: &playbook.vocabulary };
        let mut tags: Vec<TagView> =
            self.tags.iter().filter_map(|entry| self.tag_view(entry, playbook, now)).collect();
        tags.shared_sort_by(|a, b| a.id.cmp(&b.id));
        let mut links: Vec<Link> = self.identity.links(&self.id).collect();
        links.shared_sort_by(|a, b| a.alias.cmp(&b.alias));
        let title = |offer: &str| playbook.offer(offer).map(|offer| Name::clone(&offer.title));
        let contact = |contact: &Contact| ContactView {
            // A journey or an external campaign may have the same id as an offer.
            title: title(&contact.offer).filter(|_| !contact.decision_id.is_empty()),
            text: self.feedback.trace.presented_text(&contact.id).cloned(),
            ..contact.view(now)
        };
        let mut contacts: Vec<ContactView> = self.contacts.iter().map(contact).collect();
        contacts.shared_sort_by_key(|contact| contact.at);
        let refusal = |suppression: &OfferSuppression| RefusalView {
            title: title(&suppression.id).filter(|_| suppression.scope == SuppressScope::Offer),
            cause: self.refusals.cause(suppression),
            scope: suppression.scope,
            id: Name::clone(&suppression.id),
            channels: suppression.channels.clone(),
            at: suppression.at,
            until: suppression.until,
        };
        let journey = |instance: &JourneyInstance| JourneyView {
            journey: Name::clone(&instance.journey),
            step: Name::clone(&instance.step),
            since: instance.since,
            version: Name::clone(&instance.version),
            offer: instance.offer.clone(),
            title: instance.offer.as_deref().and_then(title),
            next_at: instance.next_at(),
        };
        let merge =
            |(id, from, at)| MergeView { merge_id: Name::clone(id), from: CustomerId::clone(from), at };
        CustomerView {
            predictions: self.scores(playbook, now),
            customer: self.id.clone(),
            tags,
            is_known: self.is_known(),
            addresses: (*self.addresses).clone(),
            consents: self.consents.current(),
            consent_history: self.consents.history().to_vec(),
            responses: self.response_views(&contacts, title),
            contacts,
            caps: playbook
                .caps
                .iter()
                .filter(|cap| !is_quota(cap))
                .map(|cap| cap_use(cap, self, slot, None))
                .collect(),
            refusals: self
                .refusals
                .iter()
                .filter(|suppression| suppression.is_active_at(now))
                .map(refusal)
                .collect(),
            overrides: self.overrides.in_effect(now).cloned().collect(),
            feedback: self.feedback.all().to_vec(),
            open_decisions: self.open_decisions(now, title),
            products: self.owned_product_names(playbook, now),
            holdings: self.list_holdings(playbook, now),
            audiences: self.lists(playbook),
            links,
            merges: self.identity.merges().map(merge).collect(),
            outbox: Outbox::clone(&self.outbox),
            journeys: self.journeys.running().map(journey).collect(),
            missed_journey: self.journeys.missed().cloned(),
            orders: self.orders().all().to_vec(),
            purchases: self
                .new_purchases(playbook, now)
                .iter()
                .map(|(product, purchase)| PurchaseView {
                    product: Name::clone(product),
                    days: purchase.days().to_vec(),
                })
                .collect(),
        }
    }

    /// The unanswered top recommendations, with when and where they were presented.
    fn open_decisions(&self, now: Timestamp, title: impl Fn(&str) -> Option<Name>) -> Vec<OpenDecision> {
        let is_shown = |recommendation: &&TopRecommendation| {
            now < recommendation.expires_at && !self.recommendations.has_presented(&recommendation.offer)
        };
        let shown =
            self.recommendations.iter().filter(is_shown).map(|recommendation| (recommendation, Vec::new()));
        let presented =
            self.recommendations.presented(now).map(|offer| (&offer.original, offer.presentations.clone()));
        let open =
            |(recommendation, presentations): (&TopRecommendation, Vec<ChannelPresentation>)| OpenDecision {
                title: title(&recommendation.offer),
                presentations,
                decision_id: recommendation.decision_id.clone(),
                offer: Name::clone(&recommendation.offer),
                at: recommendation.at,
                expires_at: recommendation.expires_at,
                channel: Name::clone(&recommendation.channel),
            };
        shown.chain(presented).map(open).collect()
    }

    /// Collects responses from the trace, which has their times. For a response without a contact, the step's note holds the offer.
    fn response_views(
        &self,
        contacts: &[ContactView],
        title: impl Fn(&str) -> Option<Name>,
    ) -> Vec<OfferResponseView> {
        let trace = &self.feedback.trace;
        let to_contact = |contact: &ContactView, step: &TraceStep| OfferResponseView {
            offer: Name::clone(&contact.offer),
            title: contact.title.clone(),
            channel: Some(Name::clone(&contact.channel)),
            contact_id: Some(contact.contact_id.clone()),
            response: step.event.as_str(),
            at: step.at,
        };
        let contact_responses = contacts.iter().flat_map(|contact| {
            let steps = trace.steps_for(&contact.contact_id).filter(|step| is_response(step.event));
            steps.map(move |step| to_contact(contact, step))
        });
        let to_decision = |step: &TraceStep| {
            let offer = step.note.as_ref().filter(|_| is_response(step.event))?;
            Some(OfferResponseView {
                offer: Name::clone(offer),
                title: title(offer),
                channel: self.impressions.only_channel(offer).cloned(),
                contact_id: None,
                response: step.event.as_str(),
                at: step.at,
            })
        };
        let mut responses: Vec<OfferResponseView> = contact_responses.collect();
        responses.extend(trace.steps().iter().filter_map(to_decision));
        responses.shared_sort_by_key(|response| response.at);
        responses
    }

    /// Returns `None` for a stored tag that the playbook no longer declares.
    fn tag_view(&self, entry: &TagEntry, playbook: &Playbook, now: Timestamp) -> Option<TagView> {
        let tag = playbook.tags.get(&entry.number)?;
        Some(TagView {
            id: Name::clone(&tag.id),
            value: external_value(playbook, entry.number, &entry.value),
            as_of: entry.as_of,
            source: Name::clone(self.tags.source(entry)),
            stale: self.fresh_tag(entry.number, playbook, now).is_none(),
            basis: tag.basis.as_ref().map(ToString::to_string),
        })
    }
}

fn is_response(event: TraceEvent) -> bool {
    use ResponseKind::{Accepted, Ignored, Rejected};
    matches!(
        event,
        TraceEvent::Response(Accepted | Rejected | Ignored) | TraceEvent::AcceptedLate | TraceEvent::Stopped
    )
}
