//! Temporary suppressions and permanent refusals of offers.
//!
//! I6: a refused offer never returns. Only erasing the customer removes a permanent refusal.

use crate::customer::contact_history::Contact;
use playbook::Playbook;
use playbook::base::limits::{RESPONSE_KEPT_MS, RESPONSES_MAX};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::sort::SharedSort;
use playbook::base::spelling::is_same_word;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use playbook::contact_rules::{Suppress, SuppressScope};
use playbook::offer::Offer;
use playbook::rules::expr::{ANY_OFFER, PastResponse};
use serde::{Deserialize, Serialize};

/// The scope id of a suppression that reaches everything.
const EVERYTHING: &str = "*";

/// What is suppressed, and the responses that may yet add up to a suppression, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Refusals {
    suppressed: Vec<Suppressed>,
    responses: Vec<CountedResponse>,
}

/// Something that is not offered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Suppressed {
    pub scope: SuppressScope,
    /// The offer, family, group or owner; `*` for everything.
    pub id: Name,
    /// Only in these channels; empty: all.
    pub channels: Vec<Name>,
    /// Since when.
    pub at: Timestamp,
    /// Until when; `None`: for ever.
    pub until: Option<Timestamp>,
}

/// What a response was about.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Subject {
    pub offer: Name,
    pub family: Name,
    pub group: Name,
    pub owner: Name,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct CountedResponse {
    kind: ResponseKind,
    subject: Subject,
    at: Timestamp,
    #[serde(default)]
    by: ResponseBy,
}

/// A response as suppression sees it.
#[derive(Clone, Copy, Debug)]
pub struct SuppressionInput {
    pub kind: ResponseKind,
    pub by: ResponseBy,
    pub at: Timestamp,
}

impl Subject {
    /// The subject for an offer of which only the id is still known. It shares no family, group or owner.
    pub fn gone(offer: &Name) -> Self {
        let id = || Name::clone(offer);
        Subject { offer: id(), family: id(), group: id(), owner: id() }
    }

    fn id(&self, scope: SuppressScope) -> Name {
        match scope {
            SuppressScope::Offer => Name::clone(&self.offer),
            SuppressScope::Family => Name::clone(&self.family),
            SuppressScope::Group => Name::clone(&self.group),
            SuppressScope::Partner => Name::clone(&self.owner),
            SuppressScope::All => EVERYTHING.into(),
        }
    }
}

impl From<&Offer> for Subject {
    fn from(offer: &Offer) -> Self {
        Subject {
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            group: Name::clone(&offer.group),
            owner: Name::clone(&offer.owner),
        }
    }
}

impl From<&Contact> for Subject {
    fn from(contact: &Contact) -> Self {
        Subject {
            offer: Name::clone(&contact.offer),
            family: Name::clone(&contact.family),
            group: Name::clone(&contact.group),
            owner: Name::clone(&contact.owner),
        }
    }
}

impl Suppressed {
    /// Whether it has not ended yet.
    pub fn lasts_at(&self, now: Timestamp) -> bool {
        self.until.is_none_or(|until| now < until)
    }

    /// A refusal of an offer holds for every offer that makes the same plan.
    fn reaches(&self, offer: &Offer, playbook: &Playbook) -> bool {
        let id: &str = match self.scope {
            SuppressScope::Offer => &offer.id,
            SuppressScope::Family => &offer.family,
            SuppressScope::Group => &offer.group,
            SuppressScope::Partner => &offer.owner,
            SuppressScope::All => EVERYTHING,
        };
        let makes_same_plan = || {
            let refused = || playbook.offer(&self.id).is_some_and(|refused| refused.makes_same_plan(offer));
            self.scope == SuppressScope::Offer && offer.price_plan().is_some() && refused()
        };
        is_same_id(self.scope, &self.id, id) || makes_same_plan()
    }

    fn is_in_effect(&self, channel: &str, now: Timestamp) -> bool {
        let is_here = || self.channels.iter().any(|one| is_same_word(one, channel));
        self.lasts_at(now) && (self.channels.is_empty() || is_here())
    }
}

/// Owners match in any spelling; offers, families and groups must match exactly.
fn is_same_id(scope: SuppressScope, one: &str, other: &str) -> bool {
    one == other || scope == SuppressScope::Partner && is_same_word(one, other)
}

impl Refusals {
    /// Everything suppressed now or later.
    pub fn iter(&self) -> impl Iterator<Item = &Suppressed> {
        self.suppressed.iter()
    }

    /// The suppressions active in this channel.
    pub fn in_effect(&self, channel: &str, now: Timestamp) -> impl Iterator<Item = &Suppressed> {
        self.suppressed.iter().filter(move |one| one.is_in_effect(channel, now))
    }

    /// The suppression that blocks this offer in this channel, preferring a permanent one.
    pub fn against(
        &self,
        offer: &Offer,
        playbook: &Playbook,
        channel: &str,
        now: Timestamp,
    ) -> Option<&Suppressed> {
        let reaching = self.in_effect(channel, now).filter(|one| one.reaches(offer, playbook));
        reaching.max_by_key(|one| one.until.map_or(i64::MAX, Timestamp::ms))
    }

    /// The response that caused it, preferring a rejection. `None` if it is past retention.
    pub fn cause(&self, one: &Suppressed) -> Option<ResponseKind> {
        let led = |heard: &&CountedResponse| {
            heard.at >= one.at && is_same_id(one.scope, &heard.subject.id(one.scope), &one.id)
        };
        let kinds = || self.responses.iter().filter(led).map(|heard| heard.kind);
        kinds().find(|kind| *kind == ResponseKind::Rejected).or_else(|| kinds().next())
    }

    /// The suppression that now blocks an existing contact.
    pub fn against_subject(&self, subject: &Subject, channel: &str, now: Timestamp) -> Option<&Suppressed> {
        let reaching =
            self.in_effect(channel, now).filter(|one| is_same_id(one.scope, &one.id, &subject.id(one.scope)));
        reaching.max_by_key(|one| one.until.map_or(i64::MAX, Timestamp::ms))
    }

    /// Records a response and applies the suppression rules. Returns what became suppressed, as `scope:id`.
    pub fn record(&mut self, said: SuppressionInput, subject: &Subject, rules: &[Suppress]) -> Vec<String> {
        let SuppressionInput { kind, by, at } = said;
        if !kind.may_suppress() {
            return Vec::new();
        }
        self.responses.push(CountedResponse { kind, subject: subject.clone(), at, by });
        self.put_in_order();
        let mut news = Vec::new();
        for rule in rules.iter().filter(|rule| rule.on == kind && rule.counts_responses_by(by)) {
            let Some((first, last)) = self.reached(said, subject, rule) else { continue };
            let id = subject.id(rule.scope);
            let until = rule.for_ms.map(|for_ms| last.plus_ms(for_ms));
            let added =
                Suppressed { scope: rule.scope, id, channels: rule.channels.clone(), at: first, until };
            news.push(format!("{}:{}", rule.scope.word(), added.id));
            self.suppress(added);
        }
        self.forget_surplus();
        news
    }

    /// Whether the offer got this response from the same party later than `after`.
    pub fn received_after(
        &self,
        after: Timestamp,
        (kind, by): (ResponseKind, ResponseBy),
        offer: &str,
    ) -> bool {
        let same =
            |heard: &&CountedResponse| heard.kind == kind && heard.by == by && *heard.subject.offer == *offer;
        self.responses.iter().filter(same).any(|heard| heard.at > after)
    }

    /// Whether there is a response that a rule's `responded()` looks for.
    pub fn has(&self, past: &PastResponse, now: Timestamp) -> bool {
        let recent = self.responses.iter().filter(|one| now.since_ms(one.at) < past.days * DAY_MS);
        let mut of_kind = recent.filter(|one| one.kind == past.kind);
        of_kind.any(|one| *past.offer == *ANY_OFFER || one.subject.offer == past.offer)
    }

    /// Merges another customer's state. Whatever either refused stays refused.
    pub fn absorb(&mut self, other: &Refusals) {
        for one in &other.suppressed {
            self.suppress(one.clone());
        }
        for heard in &other.responses {
            if !self.responses.contains(heard) {
                self.responses.push(heard.clone());
            }
        }
        self.put_in_order();
        self.forget_surplus();
    }

    /// Drops suppressions that have ended and responses too old to count. Refusals for ever stay.
    pub fn forget_old(&mut self, now: Timestamp) {
        self.suppressed.retain(|one| one.lasts_at(now));
        self.responses.retain(|heard| now.since_ms(heard.at) <= RESPONSE_KEPT_MS);
    }

    /// Adds a suppression or extends the existing one, keeping the earlier start.
    fn suppress(&mut self, added: Suppressed) {
        let same = |one: &&mut Suppressed| {
            one.scope == added.scope && one.id == added.id && one.channels == added.channels
        };
        match self.suppressed.iter_mut().find(same) {
            Some(there) => {
                there.at = there.at.min(added.at);
                there.until = match (there.until, added.until) {
                    (Some(one), Some(other)) => Some(one.max(other)),
                    _ => None,
                };
            }
            None => self.suppressed.push(added),
        }
    }

    /// The first and the last moment at which this response completes the number that a rule asks for. A late response may
    /// complete an earlier count.
    fn reached(
        &self,
        said: SuppressionInput,
        subject: &Subject,
        rule: &Suppress,
    ) -> Option<(Timestamp, Timestamp)> {
        let id = subject.id(rule.scope);
        let counts = |heard: &&CountedResponse| {
            let is_it = || is_same_id(rule.scope, &heard.subject.id(rule.scope), &id);
            heard.kind == said.kind && rule.counts_responses_by(heard.by) && is_it()
        };
        let times: Vec<Timestamp> = self.responses.iter().filter(counts).map(|heard| heard.at).collect();
        let reaching = times.windows(rule.count as usize).filter_map(|run| {
            let (first, last) = (*run.first()?, *run.last()?);
            let counted = first <= said.at && said.at <= last;
            let near = rule.within_ms.is_none_or(|within_ms| last.since_ms(first) <= within_ms);
            (counted && near).then_some(last)
        });
        reaching.fold(None, |span, at| Some((span.map_or(at, |(first, _)| first), at)))
    }

    /// Earlier builds also stored receipts, and stored everything in arrival order.
    fn put_in_order(&mut self) {
        self.responses.retain(|heard| heard.kind.may_suppress());
        self.responses.shared_sort_by_key(|heard| heard.at);
    }

    /// The limit is per kind, so that clicks cannot evict a rejection.
    fn forget_surplus(&mut self) {
        for kind in ResponseKind::MAY_SUPPRESS {
            let is_it = |heard: &CountedResponse| heard.kind == kind;
            let of_kind = self.responses.iter().filter(|heard| is_it(heard)).count();
            for _ in RESPONSES_MAX..of_kind {
                if let Some(oldest) = self.responses.iter().position(is_it) {
                    self.responses.remove(oldest);
                }
            }
        }
    }
}
