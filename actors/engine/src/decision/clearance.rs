//! Rechecks a reserved contact at dispatch. Since the decision, consent, refusals, quiet hours, caps or the playbook may have
//! changed.
//!
//! I5: no contact without a valid consent at its dispatch.

use crate::customer::Customer;
use crate::customer::contact_history::{Contact, EXTERNAL, MESSAGE};
use crate::customer::overrides::OverrideAction;
use crate::customer::suppression::ResponseSubject;
use crate::decision::contact_policy::{
    RequestedSlot, SendingSpan, find_cap_filled_by_others, is_capped, is_evaluated_on_reservation,
};
use crate::decision::context::ContactFacts;
use crate::decision::holdout;
use crate::decision::off_limits::off_limits_until;
use crate::decision::protection::{exclusive_campaigns, is_service, kept_away_by, pauses_on};
use crate::decision::totals::{TakenUnit, is_total, units_of};
use crate::decision::windows::{next_quiet_start, quiet_until, quiet_until_all};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::Word;
use playbook::contact_rules::{Cap, CapSubject, CountedContacts, OnQuiet, QuietHours};
use playbook::fields::REMEMBERED;
use playbook::offer::Offer;
use playbook::rules::PastResponse;
use playbook::{Facts, Playbook, Rule, Scalar, TagNumber, TagValue};

/// Why a contact may not leave now.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Objection {
    /// expired, not_reserved, offer_gone, journey_gone, not_rolled_out, not_yet_valid, no_longer_valid, channel, not_eligible,
    /// not_applicable, consent, a code of [`super::blocklists`], calendar, paused, refused, suppressed, blocked, holdout, cap or quiet_hours.
    #[serde(deserialize_with = "playbook::base::word::known")]
    pub code: Word,
    pub detail: String,
    /// When it ends, if it does by itself.
    pub until: Option<Timestamp>,
    /// For quiet hours: what is to become of the contact.
    pub on_hit: Option<OnQuiet>,
}

/// All objections to sending a contact now; empty if it may be sent.
pub fn may_send(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<Objection> {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let facts = SendingFacts { contact, customer, playbook, tags_may_be_used, now };
    let zone = customer.zone(playbook, now);
    let sending = SendingSpan { from: now, until: contact.expires_at.max(now.plus_ms(1)) };
    let slot =
        RequestedSlot { sending, line: contact.line.as_ref(), zone: &zone, words: &playbook.vocabulary };
    let full = playbook
        .caps
        .iter()
        .filter_map(|cap| find_cap_filled_by_others(cap, &customer.contacts, contact, slot));
    let caps = full.map(|used| Objection {
        code: "cap",
        detail: format!("cap {} is used {} of {} times", used.id, used.used, used.limit),
        until: used.next_free_at,
        on_hit: None,
    });
    let bound: Vec<&QuietHours> =
        playbook.quiet_hours.iter().filter(|hours| facts.bound_by(&hours.matches)).collect();
    let until = quiet_until_all(&bound, now, &zone);
    let on = bound.iter().filter(|hours| quiet_until(hours, now, &zone).is_some());
    let quiet = on.map(|hours| Objection {
        code: "quiet_hours",
        detail: "contacts of this kind are suppressed".to_owned(),
        until,
        on_hit: Some(hours.on_hit),
    });
    let first = [
        gone(contact, now),
        withdrawn(&facts),
        consent(&facts),
        calendar(&facts),
        off_limits(&facts),
        paused(&facts),
        refusal(&facts),
        block(&facts),
        holdout::objection(contact, customer.id(), playbook, now),
    ];
    first.into_iter().flatten().chain(caps).chain(quiet).collect()
}

/// The latest time at which a contact that leaves now may arrive: its expiry, or the start of its next quiet hours.
pub fn arrives_by(contact: &Contact, customer: &Customer, playbook: &Playbook, now: Timestamp) -> Timestamp {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let facts = SendingFacts { contact, customer, playbook, tags_may_be_used, now };
    let zone = customer.zone(playbook, now);
    let bound = playbook.quiet_hours.iter().filter(|hours| facts.bound_by(&hours.matches));
    bound.filter_map(|hours| next_quiet_start(hours, now, &zone)).fold(contact.expires_at, Timestamp::min)
}

/// The caps about a contact that read more than it will remember, as they are now.
pub fn caps_matched(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<Name> {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let facts = SendingFacts { contact, customer, playbook, tags_may_be_used, now };
    let asked = playbook.caps.iter().filter(|cap| !is_total(cap) && is_evaluated_on_reservation(cap));
    asked.filter(|cap| facts.bound_by(&cap.matches)).map(|cap| Name::clone(&cap.id)).collect()
}

/// The units that a message takes of what customers share. Totals over all customers are for offers.
pub fn units_shared(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<TakenUnit> {
    if !is_capped(&contact.purpose) {
        return Vec::new();
    }
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let facts = SendingFacts { contact, customer, playbook, tags_may_be_used, now };
    let sending = SendingSpan { from: now, until: contact.expires_at };
    let shared = playbook.caps.iter().filter(|cap| matches!(cap.subject, CapSubject::Shared(_)));
    let about = shared.filter(|cap| cap.counts != CountedContacts::Accepted && facts.bound_by(&cap.matches));
    let taken = |cap: &Cap| {
        let units = units_of(cap, customer, sending, &playbook.tenant.zone).into_iter();
        units.map(|unit| TakenUnit { unit, limit: cap.limit }).collect::<Vec<_>>()
    };
    about.flat_map(taken).collect()
}

/// It was sent, given up, or is too late.
fn gone(contact: &Contact, now: Timestamp) -> Option<Objection> {
    let (code, detail) = match contact.state(now) {
        "reserved" => return None,
        "expired" => ("expired", format!("it had to be sent before {}", contact.expires_at)),
        state => ("not_reserved", format!("it is {state} already")),
    };
    Some(Objection { code, detail, until: None, on_hit: None })
}

/// Objects if the active playbook no longer allows the contact.
fn withdrawn(facts: &SendingFacts<'_>) -> Option<Objection> {
    let (contact, playbook) = (facts.contact, facts.playbook);
    let (code, detail) = match &*contact.kind {
        EXTERNAL => return None,
        MESSAGE => match playbook.journeys.get(&contact.offer) {
            Some(journey) if journey.lets_in(facts.customer.id()) => return None,
            Some(journey) => {
                ("not_rolled_out", format!("the use case of journey {} was rolled back", journey.id))
            }
            None => ("journey_gone", format!("the playbook has no journey {} any more", contact.offer)),
        },
        _ => match playbook.offer(&contact.offer) {
            Some(offer) => offer_withdrawn(facts, offer)?,
            None => ("offer_gone", format!("the playbook has no offer {} any more", contact.offer)),
        },
    };
    Some(Objection { code, detail, until: None, on_hit: None })
}

/// Whether the offer has not begun or has ended, its use case does not reach the customer, it is for other channels, or the
/// customer may not have it any more. Not whether it still is the best one.
fn offer_withdrawn(facts: &SendingFacts<'_>, offer: &Offer) -> Option<(Word, String)> {
    let (now, id) = (facts.now, &offer.id);
    let use_case = offer.extras.as_ref().and_then(|extras| extras.use_case.as_ref());
    if use_case.is_some_and(|use_case| !use_case.lets_in(facts.customer.id())) {
        return Some(("not_rolled_out", format!("the use case of offer {id} was rolled back")));
    }
    if let Some(from) = offer.valid.from().filter(|from| now < *from) {
        return Some(("not_yet_valid", format!("offer {id} is valid from {from}")));
    }
    if let Some(ended) = offer.valid.to().filter(|to| *to <= now) {
        return Some(("no_longer_valid", format!("offer {id} was valid until {ended}")));
    }
    if !offer.channels.is_empty() && !offer.channels.contains(&facts.contact.channel) {
        return Some(("channel", format!("offer {id} is not for {} any more", facts.contact.channel)));
    }
    if facts.refute(offer.eligible.as_ref()) {
        return Some(("not_eligible", format!("the customer is no longer eligible for offer {id}")));
    }
    let gone = facts.refute(offer.applicable.as_ref());
    gone.then(|| ("not_applicable", format!("offer {id} is no longer applicable to the customer")))
}

fn consent(facts: &SendingFacts<'_>) -> Option<Objection> {
    let (contact, consents) = (facts.contact, &facts.customer.consents);
    let permitted =
        consents.permits(&contact.purpose, &contact.channel, &facts.playbook.default_bases, facts.now);
    let detail = || format!("no valid consent to {} by {}", contact.purpose, contact.channel);
    (!permitted).then(|| Objection { code: "consent", detail: detail(), until: None, on_hit: None })
}

/// Other campaigns that have the customer to themselves now, as at the decision.
fn calendar(facts: &SendingFacts<'_>) -> Option<Objection> {
    let (contact, playbook) = (facts.contact, facts.playbook);
    let campaign = playbook.offer(&contact.offer).and_then(|offer| offer.campaign());
    let exclusive = exclusive_campaigns(playbook, facts, facts.now);
    let last = kept_away_by(&exclusive, &contact.purpose, campaign)?;
    let detail = format!("campaign {} has exclusive use of the customer", last.id);
    Some(Objection { code: "calendar", detail, until: Some(last.to), on_hit: None })
}

/// Another campaign has contacted the customer since.
fn off_limits(facts: &SendingFacts<'_>) -> Option<Objection> {
    if is_service(&facts.contact.purpose) {
        return None;
    }
    let until = off_limits_until(facts.playbook, &facts.customer.contacts, facts.now)?;
    let detail = "another campaign has just contacted the customer".to_owned();
    Some(Objection { code: "off_limits", detail, until: Some(until), on_hit: None })
}

/// Sales are paused regardless of consent, for example during an open complaint or care case.
fn paused(facts: &SendingFacts<'_>) -> Option<Objection> {
    let known = SendingFacts { tags_may_be_used: true, ..*facts };
    let pause = pauses_on(facts.playbook, &known).find(|pause| pause.rests(&facts.contact.purpose))?;
    let detail = format!("pause {} is active", pause.id);
    Some(Objection { code: "paused", detail, until: None, on_hit: None })
}

fn refusal(facts: &SendingFacts<'_>) -> Option<Objection> {
    let contact = facts.contact;
    let subject = ResponseSubject::from(contact);
    let (refusals, channel) = (&facts.customer.refusals, &contact.channel);
    let of_plan = || {
        let offer = facts.playbook.offer(&contact.offer).filter(|offer| offer.price_plan().is_some())?;
        refusals.find_for_offer(offer, facts.playbook, channel, facts.now)
    };
    let found = refusals.find_for_subject(&subject, channel, facts.now).or_else(of_plan)?;
    let code = if found.until.is_some() { "suppressed" } else { "refused" };
    let detail = format!("the customer refused {} {}", found.scope.word(), found.id);
    Some(Objection { code, detail, until: found.until, on_hit: None })
}

/// An override blocks the offer.
fn block(facts: &SendingFacts<'_>) -> Option<Objection> {
    let mut words = facts.customer.overrides.in_effect(facts.now);
    let block = words.find(|one| one.action == OverrideAction::Block && one.offer == facts.contact.offer)?;
    let detail = format!("blocked by {}: {}", block.by, block.reason);
    Some(Objection { code: "blocked", detail, until: Some(block.expires_at), on_hit: None })
}

/// What rules may read when a contact is sent: the customer as it is now, and of the moment of the decision only what the
/// contact remembers.
struct SendingFacts<'a> {
    contact: &'a Contact,
    customer: &'a Customer,
    playbook: &'a Playbook,
    tags_may_be_used: bool,
    now: Timestamp,
}

impl<'a> SendingFacts<'a> {
    fn of_contact(&self) -> ContactFacts<'a> {
        ContactFacts::of(self.contact, &self.playbook.vocabulary)
    }

    /// Whether a rule that held at the decision certainly does not hold any more. What it can't read now speaks against nothing.
    fn refute(&self, rule: Option<&Rule>) -> bool {
        let knows = |rule: &&Rule| {
            (self.tags_may_be_used || !rule.is_profiling())
                && rule.reads_context().iter().all(|path| REMEMBERED.contains(&&**path))
        };
        rule.filter(knows).is_some_and(|rule| rule.holds(self) == Some(false))
    }

    /// A protective rule applies if its inputs are unavailable or may not be used.
    fn bound_by(&self, rule: &Rule) -> bool {
        let forgotten = || rule.reads_context().iter().any(|path| !REMEMBERED.contains(&&**path));
        let blind = || !self.tags_may_be_used && rule.is_profiling();
        rule.holds(self).unwrap_or_else(|| blind() || forgotten() || self.of_contact().is_unclear())
    }
}

impl Facts for SendingFacts<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.customer.fresh_tag(tag, self.playbook, self.now).filter(|_| self.tags_may_be_used)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.of_contact().field(path)
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.tags_may_be_used.then(|| self.customer.refusals.has_response(past, self.now))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
