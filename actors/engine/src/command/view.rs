//! The human-readable view of a customer. The node serialises it as JSON.

use crate::customer::Customer;
use crate::customer::addresses::UsedAddresses;
use crate::customer::contact_history::{Contact, ContactView};
use crate::customer::feedback::AgentFeedback;
use crate::customer::journey::{JourneyInstance, MissedJourney};
use crate::customer::orders::Order;
use crate::customer::outbox::Outbox;
use crate::customer::overrides::Override;
use crate::customer::standing::{ChannelPresentation, StandingOffer};
use crate::customer::suppression::Suppressed;
use crate::customer::tags::TagEntry;
use crate::customer::trace::{TraceEvent, TraceStep};
use crate::decision::CapUse;
use crate::decision::contact_policy::{RequestedSlot, SendingSpan, cap_use};
use crate::decision::script::outside_value;
use crate::decision::totals::is_total;
use playbook::Playbook;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::Link;
use playbook::base::limits::CONTACT_LIVES_MS;
use playbook::base::response::ResponseKind;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::base::word::Word;
use playbook::contact_rules::SuppressScope;

/// The 360-degree view.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct CustomerView {
    pub customer: CustomerId,
    /// Tags by id, sorted, with values as the outside writes them.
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
    /// Caps of the customer and how far they are used.
    pub caps: Vec<CapUse>,
    /// What is suppressed, for ever or for a time.
    pub refusals: Vec<RefusalView>,
    /// Active overrides, by offer.
    pub overrides: Vec<Override>,
    /// What agents said of offers, oldest first.
    pub feedback: Vec<AgentFeedback>,
    /// The decisions that stand.
    pub open_decisions: Vec<OpenDecision>,
    /// Owned products, sorted.
    pub products: Vec<Name>,
    /// The list audiences that the customer is in, sorted.
    pub audiences: Vec<Name>,
    /// Other ids of the same customer, sorted.
    pub links: Vec<Link>,
    /// Merged customers, oldest first.
    pub merges: Vec<MergeView>,
    /// What waits to be sent, and what was not sent after all.
    pub outbox: Outbox,
    /// Journeys under way, in the order of their entry.
    pub journeys: Vec<JourneyView>,
    /// The last journey that found no room beside them.
    #[serde(default)]
    pub turned_away: Option<MissedJourney>,
    /// What was answered to offers and messages in the last weeks, oldest first.
    #[serde(default)]
    pub answers: Vec<AnswerView>,
    /// Orders to other systems, oldest first.
    #[serde(default)]
    pub orders: Vec<Order>,
}

/// An answer to an offer or a message.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct AnswerView {
    /// Which offer; the journey for its own message.
    pub offer: Name,
    /// `None`: the offer is not in the active playbook.
    pub title: Option<Name>,
    /// Where it was offered; `None`: several channels showed it, or none is remembered.
    pub channel: Option<Name>,
    /// The contact that was answered; `None`: it was shown when the customer came to us.
    pub contact_id: Option<String>,
    /// accepted, accepted_late, rejected, ignored or stopped.
    #[serde(deserialize_with = "playbook::base::word::known")]
    pub answer: Word,
    pub at: Timestamp,
}

/// A journey under way.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct JourneyView {
    pub journey: Name,
    /// The step it stands at.
    pub step: Name,
    pub since: Timestamp,
    /// The version of its definition that the customer goes by.
    pub version: Name,
    /// The offer that the step makes.
    #[serde(default)]
    pub offer: Option<Name>,
    /// The offer's title; `None`: there is no offer, or it is not in the active playbook.
    #[serde(default)]
    pub title: Option<Name>,
    /// When it goes on by itself; `None`: not before something happens.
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

/// A tag as read by a person.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TagView {
    pub id: Name,
    pub value: Value,
    /// When it was true.
    pub as_of: Timestamp,
    pub source: Name,
    /// Older than its `max_age`: counts as missing.
    pub stale: bool,
    /// The lawful basis that it is kept on, such as `consent to enrichment`; `None`: the playbook names none.
    #[serde(default)]
    pub basis: Option<String>,
}

/// Something that is not offered.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct RefusalView {
    /// How far it reaches.
    pub scope: SuppressScope,
    /// What: an offer's, family's, group's or partner's id; `*` for all.
    pub id: Name,
    /// Only in these channels; empty: all.
    pub channels: Vec<Name>,
    pub at: Timestamp,
    /// Until when; `None`: for ever.
    pub until: Option<Timestamp>,
    /// The title of a single offer; `None`: the scope is wider, or the offer is not in the active playbook.
    #[serde(default)]
    pub title: Option<Name>,
    /// The answer that led to it; `None`: nobody knows any more.
    #[serde(default)]
    pub after: Option<ResponseKind>,
}

/// A decision whose top recommendation is still current.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OpenDecision {
    pub decision_id: String,
    /// Its top recommendation.
    pub offer: Name,
    /// When it was taken.
    pub at: Timestamp,
    /// Until when it stands.
    pub expires_at: Timestamp,
    /// The channel it was first given in.
    pub channel: Name,
    /// `None`: the offer is not in the active playbook.
    #[serde(default)]
    pub title: Option<Name>,
    /// When each channel last presented it; empty: it was only listed.
    #[serde(default)]
    pub told: Vec<ChannelPresentation>,
}

impl Customer {
    /// Everything known, as it stands at `now`.
    pub fn view(&self, playbook: &Playbook, now: Timestamp) -> CustomerView {
        let zone = self.zone(playbook, now);
        let sending = SendingSpan { from: now, until: now.plus_ms(CONTACT_LIVES_MS) };
        let slot = RequestedSlot { sending, line: None, zone: &zone, words: &playbook.vocabulary };
        let mut tags: Vec<TagView> =
            self.tags.iter().filter_map(|entry| self.tag_view(entry, playbook, now)).collect();
        tags.shared_sort_by(|a, b| a.id.cmp(&b.id));
        let mut links: Vec<Link> = self.identity.links(&self.id).collect();
        links.shared_sort_by(|a, b| a.alias.cmp(&b.alias));
        let title = |offer: &str| playbook.offer(offer).map(|offer| Name::clone(&offer.title));
        let contact = |contact: &Contact| ContactView {
            // A journey or another tool's campaign may be called like an offer.
            title: title(&contact.offer).filter(|_| !contact.decision_id.is_empty()),
            text: self.feedback.trace.presented_text(&contact.id).cloned(),
            ..contact.view(now)
        };
        let mut contacts: Vec<ContactView> = self.contacts.iter().map(contact).collect();
        contacts.shared_sort_by_key(|contact| contact.at);
        let refusal = |one: &Suppressed| RefusalView {
            title: title(&one.id).filter(|_| one.scope == SuppressScope::Offer),
            after: self.refusals.cause(one),
            scope: one.scope,
            id: Name::clone(&one.id),
            channels: one.channels.clone(),
            at: one.at,
            until: one.until,
        };
        let journey = |one: &JourneyInstance| JourneyView {
            journey: Name::clone(&one.journey),
            step: Name::clone(&one.step),
            since: one.since,
            version: Name::clone(&one.version),
            offer: one.offer.clone(),
            title: one.offer.as_deref().and_then(title),
            next_at: [one.due_at, one.asks_at].into_iter().flatten().min(),
        };
        let merge =
            |(id, from, at)| MergeView { merge_id: Name::clone(id), from: CustomerId::clone(from), at };
        CustomerView {
            customer: self.id.clone(),
            tags,
            is_known: self.is_known(),
            addresses: (*self.addresses).clone(),
            consents: self.consents.current(),
            consent_history: self.consents.history().to_vec(),
            answers: self.answers(&contacts, title),
            contacts,
            caps: playbook
                .caps
                .iter()
                .filter(|cap| !is_total(cap))
                .map(|cap| cap_use(cap, &self.contacts, slot))
                .collect(),
            refusals: self.refusals.iter().filter(|one| one.lasts_at(now)).map(refusal).collect(),
            overrides: self.overrides.in_effect(now).cloned().collect(),
            feedback: self.feedback.all().to_vec(),
            open_decisions: self.open_decisions(now, title),
            products: self.products.iter().cloned().collect(),
            audiences: self.lists(playbook),
            links,
            merges: self.identity.merges().map(merge).collect(),
            outbox: Outbox::clone(&self.outbox),
            journeys: self.journeys.under_way().map(journey).collect(),
            turned_away: self.journeys.turned_away().cloned(),
            orders: self.orders().all().to_vec(),
        }
    }

    /// The unanswered top recommendations, with when and where they were presented.
    fn open_decisions(&self, now: Timestamp, title: impl Fn(&str) -> Option<Name>) -> Vec<OpenDecision> {
        let is_shown =
            |one: &&StandingOffer| now < one.expires_at && !self.standing.has_presented(&one.offer);
        let shown = self.standing.iter().filter(is_shown).map(|one| (one, Vec::new()));
        let told = self.standing.presented(now).map(|one| (&one.first, one.presentations.clone()));
        let open = |(standing, told): (&StandingOffer, Vec<ChannelPresentation>)| OpenDecision {
            title: title(&standing.offer),
            told,
            decision_id: standing.decision_id.clone(),
            offer: Name::clone(&standing.offer),
            at: standing.at,
            expires_at: standing.expires_at,
            channel: Name::clone(&standing.channel),
        };
        shown.chain(told).map(open).collect()
    }

    /// Answers have their time in the trace. One to a decision without a contact names its offer there.
    fn answers(&self, contacts: &[ContactView], title: impl Fn(&str) -> Option<Name>) -> Vec<AnswerView> {
        let trace = &self.feedback.trace;
        let to_contact = |contact: &ContactView, step: &TraceStep| AnswerView {
            offer: Name::clone(&contact.offer),
            title: contact.title.clone(),
            channel: Some(Name::clone(&contact.channel)),
            contact_id: Some(contact.contact_id.clone()),
            answer: step.event.word(),
            at: step.at,
        };
        let of_contacts = contacts.iter().flat_map(|contact| {
            let steps = trace.of(&contact.contact_id).filter(|step| is_answer(step.event));
            steps.map(move |step| to_contact(contact, step))
        });
        let to_decision = |step: &TraceStep| {
            let offer = step.note.as_ref().filter(|_| is_answer(step.event))?;
            Some(AnswerView {
                offer: Name::clone(offer),
                title: title(offer),
                channel: self.exposures.only_channel(offer).cloned(),
                contact_id: None,
                answer: step.event.word(),
                at: step.at,
            })
        };
        let mut answers: Vec<AnswerView> = of_contacts.collect();
        answers.extend(trace.steps().iter().filter_map(to_decision));
        answers.shared_sort_by_key(|answer| answer.at);
        answers
    }

    /// Tags of earlier playbooks that are declared no longer are kept, and not shown.
    fn tag_view(&self, entry: &TagEntry, playbook: &Playbook, now: Timestamp) -> Option<TagView> {
        let tag = playbook.tags.get(&entry.number)?;
        Some(TagView {
            id: Name::clone(&tag.id),
            value: outside_value(playbook, entry.number, &entry.value),
            as_of: entry.as_of,
            source: Name::clone(self.tags.source(entry)),
            stale: self.fresh_tag(entry.number, playbook, now).is_none(),
            basis: tag.basis.as_ref().map(ToString::to_string),
        })
    }
}

fn is_answer(event: TraceEvent) -> bool {
    use ResponseKind::{Accepted, Ignored, Rejected};
    matches!(
        event,
        TraceEvent::Response(Accepted | Rejected | Ignored) | TraceEvent::AcceptedLate | TraceEvent::Stopped
    )
}
