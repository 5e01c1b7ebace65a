//! Temporary suppressions and permanent refusals of offers.
//!
//! A refused offer is never made again. Only erasing the customer removes a permanent refusal.

use crate::state::encoding::records::{record, variants};
use crate::state::policy::contact_history::{Contact, MESSAGE};
use crate::state::revision::Revision;
use playbook::base::case_folding::is_same_name;
use playbook::base::limits::{RESPONSE_RETENTION_MS, RESPONSES_MAX};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::contact_rules::{SuppressScope, SuppressionRule};
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::rules::expr::{ANY_OFFER, PastResponse};
use playbook::{Name, Playbook};
use serde::{Deserialize, Serialize};

/// The scope id of a suppression that covers all offers.
const EVERYTHING: &str = "*";
/// Marks a response to a journey that has the same id as an offer.
pub(crate) const JOURNEY_PREFIX: &str = "journey:";

/// Takes the place of a sale's id in a suppression that first places caused.
const AFTER_FIRST_PLACES: Option<u64> = Some(0);

/// The suppressions, and the responses that may yet trigger one, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Refusals {
    suppressed: Vec<OfferSuppression>,
    responses: Vec<CountedResponse>,
}

/// A suppression of one or more offers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OfferSuppression {
    pub scope: SuppressScope,
    /// The offer, family, group or owner; `*` for everything.
    pub id: Name,
    /// Only in these channels; empty: all.
    pub channels: Vec<Name>,
    /// The start of the suppression.
    pub at: Timestamp,
    /// The end of the suppression, or `None` if it is permanent.
    pub until: Option<Timestamp>,
    /// The sale whose failure lifts it, or 0 if a click or an acceptance does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sale: Option<u64>,
}

/// The offer that a response refers to, with the ids of its wider scopes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResponseSubject {
    pub offer: Name,
    pub family: Name,
    pub group: Name,
    pub owner: Name,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct CountedResponse {
    kind: ResponseKind,
    subject: ResponseSubject,
    at: Timestamp,
    #[serde(default)]
    by: ResponseBy,
}

record!(Refusals {} optional { suppressed, responses });
record!(OfferSuppression { scope, id, at } optional { channels, until, sale });
record!(ResponseSubject { offer, family, group, owner } optional {});
record!(CountedResponse { kind, subject, at } optional { by });
variants!(SuppressScope { Offer = 0, Family = 1, Group = 2, Partner = 3, All = 4 });
variants!(ResponseBy { Customer = 0, Agent = 1 });
variants!(ResponseKind {
    Sent = 0, Delivered = 1, Seen = 2, Clicked = 3, Accepted = 4, Rejected = 5, Ignored = 6, Failed = 7, Expired = 8, Cancelled = 9,
});

/// The fields of a response that suppression rules read.
#[derive(Clone, Copy, Debug)]
pub struct SuppressionInput {
    pub kind: ResponseKind,
    pub by: ResponseBy,
    pub at: Timestamp,
}

impl ResponseSubject {
    /// The subject for an offer of which only the id is still known. It shares no family, group or owner.
    pub fn from_removed_offer(offer: &Name) -> Self {
        let id = || Name::clone(offer);
        ResponseSubject { offer: id(), family: id(), group: id(), owner: id() }
    }

    pub(crate) fn id(&self, scope: SuppressScope) -> Name {
        match scope {
            SuppressScope::Offer => Name::clone(&self.offer),
            SuppressScope::Family => Name::clone(&self.family),
            SuppressScope::Group => Name::clone(&self.group),
            SuppressScope::Partner => Name::clone(&self.owner),
            SuppressScope::All => EVERYTHING.into(),
        }
    }
}

impl From<&Offer> for ResponseSubject {
    fn from(offer: &Offer) -> Self {
        ResponseSubject {
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            group: Name::clone(&offer.group),
            owner: Name::clone(&offer.owner),
        }
    }
}

impl From<&Contact> for ResponseSubject {
    fn from(contact: &Contact) -> Self {
        ResponseSubject {
            offer: Name::clone(&contact.offer),
            family: Name::clone(&contact.family),
            group: Name::clone(&contact.group),
            owner: Name::clone(&contact.owner),
        }
    }
}

impl OfferSuppression {
    pub fn is_active_at(&self, now: Timestamp) -> bool {
        self.until.is_none_or(|until| now < until)
    }

    /// Whether the suppression covers this offer. Refusing an offer also covers every offer with the same price plan.
    fn covers(&self, offer: &Offer, playbook: &Playbook) -> bool {
        let id: &str = match self.scope {
            SuppressScope::Offer => &offer.id,
            SuppressScope::Family => &offer.family,
            SuppressScope::Group => &offer.group,
            SuppressScope::Partner => &offer.owner,
            SuppressScope::All => EVERYTHING,
        };
        let makes_same_plan = || {
            let refused = || playbook.offer(&self.id).is_some_and(|refused| refused.shares_price_plan(offer));
            self.scope == SuppressScope::Offer && offer.price_plan().is_some() && refused()
        };
        is_same_id(self.scope, &self.id, id) || makes_same_plan()
    }

    /// Nothing withholds a regulatory offer, and only a response to a service offer itself withholds that.
    fn applies_to_purpose(&self, purpose: &str) -> bool {
        match purpose {
            "regulatory" => false,
            "service" => self.scope == SuppressScope::Offer,
            _ => true,
        }
    }

    /// Whether the suppression covers a journey's message, whose contact has the journey's id in place of an offer's.
    fn covers_message(&self, subject: &ResponseSubject, playbook: &Playbook) -> bool {
        if self.scope != SuppressScope::Offer {
            return self.covers_subject(subject);
        }
        self.id.strip_prefix(JOURNEY_PREFIX) == Some(&*subject.offer)
            || (self.id == subject.offer && playbook.offer(&self.id).is_none())
    }

    fn covers_subject(&self, subject: &ResponseSubject) -> bool {
        is_same_id(self.scope, &self.id, &subject.id(self.scope))
    }

    fn is_in_effect(&self, channel: &str, now: Timestamp) -> bool {
        let covers_channel = || self.channels.iter().any(|other| is_same_name(other, channel));
        self.is_active_at(now) && (self.channels.is_empty() || covers_channel())
    }
}

/// Owners match in any spelling; offers, families and groups must match exactly.
fn is_same_id(scope: SuppressScope, id: &str, other: &str) -> bool {
    id == other || scope == SuppressScope::Partner && is_same_name(id, other)
}

impl Refusals {
    /// All stored suppressions.
    pub fn iter(&self) -> impl Iterator<Item = &OfferSuppression> {
        self.suppressed.iter()
    }

    /// The suppressions active in this channel.
    pub fn in_effect(&self, channel: &str, now: Timestamp) -> impl Iterator<Item = &OfferSuppression> {
        self.suppressed.iter().filter(move |suppression| suppression.is_in_effect(channel, now))
    }

    /// The suppression that blocks this offer in this channel, preferring a permanent one.
    pub fn find_for_offer(
        &self,
        offer: &Offer,
        playbook: &Playbook,
        channel: &str,
        now: Timestamp,
    ) -> Option<&OfferSuppression> {
        let matching = self.in_effect(channel, now).filter(|suppression| {
            suppression.covers(offer, playbook) && suppression.applies_to_purpose(&offer.purpose)
        });
        matching.max_by_key(|suppression| suppression.until.map_or(i64::MAX, Timestamp::ms))
    }

    /// Like [`Self::find_for_offer`], for a decision, which may be a replay.
    pub fn find_in_revision(
        &self,
        offer: &Offer,
        playbook: &Playbook,
        channel: &str,
        now: Timestamp,
        revision: Revision,
    ) -> Option<&OfferSuppression> {
        if revision >= Revision::R2 {
            return self.find_for_offer(offer, playbook, channel, now);
        }

        // Earlier revisions spare no purpose.
        let matching = self.in_effect(channel, now).filter(|suppression| suppression.covers(offer, playbook));
        matching.max_by_key(|suppression| suppression.until.map_or(i64::MAX, Timestamp::ms))
    }

    /// The kind of response that caused a suppression, preferring a rejection. `None` if it is past retention.
    pub fn cause(&self, suppression: &OfferSuppression) -> Option<ResponseKind> {
        if suppression.sale == AFTER_FIRST_PLACES {
            return Some(ResponseKind::Seen);
        }

        let contributed = |response: &&CountedResponse| {
            response.at >= suppression.at
                && is_same_id(suppression.scope, &response.subject.id(suppression.scope), &suppression.id)
        };
        let kinds = || self.responses.iter().filter(contributed).map(|response| response.kind);
        kinds().find(|kind| *kind == ResponseKind::Rejected).or_else(|| kinds().next())
    }

    /// The suppression that now blocks an existing contact.
    pub fn find_for_contact(
        &self,
        contact: &Contact,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Option<&OfferSuppression> {
        let subject = ResponseSubject::from(contact);
        let matching = self.in_effect(&contact.channel, now).filter(|suppression| {
            if *contact.kind == *MESSAGE {
                return !is_service(&contact.purpose) && suppression.covers_message(&subject, playbook);
            }
            // The offer may have changed its family, group or owner since the contact was reserved.
            let offer = playbook.offer(&contact.offer);
            let is_covered = suppression.covers_subject(&subject)
                || offer.is_some_and(|offer| suppression.covers(offer, playbook));
            is_covered && suppression.applies_to_purpose(&contact.purpose)
        });
        matching.max_by_key(|suppression| suppression.until.map_or(i64::MAX, Timestamp::ms))
    }

    /// Records a response and applies the suppression rules. Returns what became suppressed, as `scope:id`.
    pub fn record(
        &mut self,
        input: SuppressionInput,
        subject: &ResponseSubject,
        rules: &[SuppressionRule],
        is_counted: &dyn Fn(&SuppressionRule, &ResponseSubject) -> bool,
    ) -> Vec<String> {
        let SuppressionInput { kind, by, at } = input;
        if !kind.may_suppress() {
            return Vec::new();
        }
        self.responses.push(CountedResponse { kind, subject: subject.clone(), at, by });
        self.normalize_responses();
        let mut newly_suppressed = Vec::new();
        for rule in rules
            .iter()
            .filter(|rule| rule.on == kind && rule.counts_responses_by(by) && is_counted(rule, subject))
        {
            let Some((first, last)) = self.threshold_times(input, subject, rule, is_counted) else {
                continue;
            };
            let id = subject.id(rule.scope);
            let until = rule.duration_ms.map(|for_ms| last.plus_ms(for_ms));
            let added = OfferSuppression {
                scope: rule.scope,
                id,
                channels: rule.channels.clone(),
                at: first,
                until,
                sale: None,
            };
            newly_suppressed.push(format!("{}:{}", rule.scope.as_str(), added.id));
            self.suppress(added);
        }
        self.evict_surplus();
        newly_suppressed
    }

    /// Applies a rule with `on: shown` whose count is complete.
    pub(crate) fn suppress_after_first_places(
        &mut self,
        rule: &SuppressionRule,
        subject: &ResponseSubject,
        now: Timestamp,
    ) {
        self.suppress(OfferSuppression {
            scope: rule.scope,
            id: subject.id(rule.scope),
            channels: rule.channels.clone(),
            at: now,
            until: rule.duration_ms.map(|duration_ms| now.plus_ms(duration_ms)),
            sale: AFTER_FIRST_PLACES,
        });
    }

    /// Withholds a partner's offer from a customer who has become its lead.
    pub(crate) fn suppress_after_lead(&mut self, offer: &Name, at: Timestamp, repeat_after_ms: Option<i64>) {
        let until = repeat_after_ms.map(|after_ms| at.plus_ms(after_ms));
        let id = Name::clone(offer);
        self.suppress(OfferSuppression {
            scope: SuppressScope::Offer,
            id,
            channels: Vec::new(),
            at,
            until,
            sale: None,
        });
    }

    /// Whether another acceptance of the offer is recorded too close to the one at this time for both to be leads.
    pub(crate) fn is_repeated_lead(&self, offer: &Name, at: Timestamp, repeat_after_ms: Option<i64>) -> bool {
        let is_close = |response: &&CountedResponse| {
            (response.kind, &response.subject.offer) == (ResponseKind::Accepted, offer)
                && repeat_after_ms.is_none_or(|after_ms| at.since_ms(response.at).abs() < after_ms)
        };
        self.responses.iter().filter(is_close).count() > 1
    }

    /// Ends the suppressions of an offer that first places caused. Returns whether there were any.
    pub(crate) fn lift_after_first_places(&mut self, subject: &ResponseSubject) -> bool {
        let count = self.suppressed.len();
        self.suppressed.retain(|suppression| {
            suppression.sale != AFTER_FIRST_PLACES || !suppression.covers_subject(subject)
        });
        self.suppressed.len() < count
    }

    /// Sets the suppressions aside while a sale's acceptance is recorded, so that its own are not merged into them.
    pub(crate) fn begin_sale(&mut self) -> Vec<OfferSuppression> {
        std::mem::take(&mut self.suppressed)
    }

    /// Marks the suppressions since [`Refusals::begin_sale`] as the sale's, and puts the earlier ones back.
    pub(crate) fn end_sale(&mut self, sale: u64, earlier: Vec<OfferSuppression>) {
        for added in std::mem::replace(&mut self.suppressed, earlier) {
            self.suppress(OfferSuppression { sale: Some(sale), ..added });
        }
    }

    /// Removes a sale's acceptance and its suppressions. [`Refusals::absorb`] puts the result back.
    pub(crate) fn lift(&mut self, sale: u64, offer: &Name, accepted_at: Timestamp) -> Refusals {
        let is_acceptance = |response: &mut CountedResponse| {
            response.kind == ResponseKind::Accepted
                && response.subject.offer == *offer
                && response.at == accepted_at
        };
        Refusals {
            suppressed: self
                .suppressed
                .extract_if(.., |suppression| suppression.sale == Some(sale))
                .collect(),
            responses: self.responses.extract_if(.., is_acceptance).collect(),
        }
    }

    /// Whether the offer got this response from the same party later than `after`.
    pub fn received_after(
        &self,
        after: Timestamp,
        (kind, by): (ResponseKind, ResponseBy),
        offer: &str,
    ) -> bool {
        let is_same = |response: &&CountedResponse| {
            response.kind == kind && response.by == by && *response.subject.offer == *offer
        };
        self.responses.iter().filter(is_same).any(|response| response.at > after)
    }

    /// Whether exactly this response is recorded.
    pub fn contains(&self, input: SuppressionInput, offer: &str) -> bool {
        self.responses.iter().any(|response| {
            (response.kind, response.by, response.at) == (input.kind, input.by, input.at)
                && *response.subject.offer == *offer
        })
    }

    /// Whether there is a response that a rule's `responded()` looks for.
    pub fn has_response(&self, past: &PastResponse, now: Timestamp) -> bool {
        let recent = self.responses.iter().filter(|response| now.since_ms(response.at) < past.days * DAY_MS);
        let mut same_kind = recent.filter(|response| response.kind == past.kind);
        same_kind.any(|response| *past.offer == *ANY_OFFER || response.subject.offer == past.offer)
    }

    /// Merges another customer's state. Whatever either refused stays refused.
    pub fn absorb(&mut self, other: &Refusals) {
        for suppression in &other.suppressed {
            self.suppress(suppression.clone());
        }
        for response in &other.responses {
            if !self.responses.contains(response) {
                self.responses.push(response.clone());
            }
        }
        self.normalize_responses();
        self.evict_surplus();
    }

    /// Drops ended suppressions and responses too old to count. Permanent refusals stay.
    pub fn remove_expired(&mut self, now: Timestamp) {
        self.suppressed.retain(|suppression| suppression.is_active_at(now));
        self.responses.retain(|response| now.since_ms(response.at) <= RESPONSE_RETENTION_MS);
    }

    /// Whether [`Refusals::remove_expired`] would drop something.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.suppressed.iter().any(|suppression| !suppression.is_active_at(now))
            || self.responses.iter().any(|response| now.since_ms(response.at) > RESPONSE_RETENTION_MS)
    }

    /// Adds a suppression or extends the existing one, keeping the earlier start.
    fn suppress(&mut self, added: OfferSuppression) {
        let is_same = |suppression: &&mut OfferSuppression| {
            suppression.scope == added.scope
                && suppression.id == added.id
                && suppression.channels == added.channels
                && suppression.sale == added.sale
        };
        match self.suppressed.iter_mut().find(is_same) {
            Some(existing) => {
                existing.at = existing.at.min(added.at);
                existing.until = match (existing.until, added.until) {
                    (Some(ours), Some(theirs)) => Some(ours.max(theirs)),
                    _ => None,
                };
            }
            None => self.suppressed.push(added),
        }
    }

    /// The first and last time at which this response helps to reach the rule's required count. A late response may complete an earlier
    /// count.
    fn threshold_times(
        &self,
        input: SuppressionInput,
        subject: &ResponseSubject,
        rule: &SuppressionRule,
        is_counted: &dyn Fn(&SuppressionRule, &ResponseSubject) -> bool,
    ) -> Option<(Timestamp, Timestamp)> {
        let id = subject.id(rule.scope);
        let counts = |response: &&CountedResponse| {
            let is_match = || is_same_id(rule.scope, &response.subject.id(rule.scope), &id);
            response.kind == input.kind
                && rule.counts_responses_by(response.by)
                && is_match()
                && is_counted(rule, &response.subject)
        };
        let times: Vec<Timestamp> =
            self.responses.iter().filter(counts).map(|response| response.at).collect();
        let matching = times.windows(rule.count as usize).filter_map(|run| {
            let first = *run.first()?;
            let last = *run.last()?;
            let includes_input = first <= input.at && input.at <= last;
            let is_within_window = rule.within_ms.is_none_or(|within_ms| last.since_ms(first) <= within_ms);
            (includes_input && is_within_window).then_some(last)
        });
        matching.fold(None, |span, at| Some((span.map_or(at, |(first, _)| first), at)))
    }

    /// Earlier builds also stored receipts, and stored everything in arrival order.
    fn normalize_responses(&mut self) {
        self.responses.retain(|response| response.kind.may_suppress());
        self.responses.shared_sort_by_key(|response| response.at);
    }

    /// The limit is per kind, so that clicks cannot evict a rejection.
    fn evict_surplus(&mut self) {
        for kind in ResponseKind::MAY_SUPPRESS {
            let is_match = |response: &CountedResponse| response.kind == kind;
            let count = self.responses.iter().filter(|response| is_match(response)).count();
            for _ in RESPONSES_MAX..count {
                if let Some(oldest) = self.responses.iter().position(is_match) {
                    self.responses.remove(oldest);
                }
            }
        }
    }
}
