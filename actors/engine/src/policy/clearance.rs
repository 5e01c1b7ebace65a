//! Rechecks a reserved contact at dispatch. Since the decision, consent, refusals, quiet hours, caps or the playbook may have
//! changed.
//!
//! Invariant I5: no contact is dispatched without valid consent.

use crate::effects::units::TakenUnit;
use crate::policy::contact_policy::{
    QuietHold, RequestedSlot, SendingSpan, find_cap_filled_by_others, is_capped, is_evaluated_on_reservation,
};
use crate::policy::holdout;
use crate::policy::off_limits::off_limits_until;
use crate::policy::protection::{active_pauses, blocking_campaign, exclusive_campaigns};
use crate::policy::totals::{is_quota, required_quota_units};
use crate::policy::windows::{next_quiet_start, quiet_until, quiet_until_all};
use crate::profile::context::ContactInputs;
use crate::state::Customer;
use crate::state::policy::contact_history::{Contact, EXTERNAL, MESSAGE};
use crate::state::policy::overrides::OverrideAction;
use crate::state::profile::consent::is_service;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::InternedStr;
use playbook::contact_rules::{Cap, CapSubject, CountedContacts, OnQuiet, QuietHours};
use playbook::fields::STORED_CONTACT_FIELDS;
use playbook::offer::Offer;
use playbook::replies::REFUSAL_SUBJECT;
use playbook::rules::PastResponse;
use playbook::{Playbook, Rule, RuleInputs, Scalar, TagNumber, TagValue};

/// A reason why a contact may not be sent now.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Objection {
    /// expired, not_reserved, offer_gone, journey_gone, not_rolled_out, not_yet_valid, no_longer_valid, channel, not_eligible,
    /// not_applicable, consent, a code of [`super::blocklists`], calendar, paused, refused, suppressed, blocked, holdout, cap or quiet_hours.
    #[serde(deserialize_with = "playbook::base::word::deserialize_interned")]
    pub code: InternedStr,
    pub detail: String,
    /// When the objection expires, if it does.
    pub until: Option<Timestamp>,
    /// For quiet hours: how to handle the contact.
    pub on_hit: Option<OnQuiet>,
}

/// All objections to sending a contact now; empty if it may be sent.
pub fn send_objections(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<Objection> {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let inputs = SendingInputs { contact, customer, playbook, tags_may_be_used, now };
    let zone = customer.zone(playbook, now);
    let sending = SendingSpan { from: now, until: contact.expires_at.max(now.plus_ms(1)) };
    let slot =
        RequestedSlot { sending, line: contact.line.as_ref(), zone: &zone, vocabulary: &playbook.vocabulary };
    let full_caps = playbook
        .caps
        .iter()
        .filter_map(|cap| find_cap_filled_by_others(cap, &customer.contacts, contact, slot));
    let caps = full_caps.map(|usage| Objection {
        code: "cap",
        detail: format!("cap {} is used {} of {} times", usage.id, usage.used, usage.limit),
        until: usage.next_free_at,
        on_hit: None,
    });
    let applicable: Vec<&QuietHours> =
        playbook.quiet_hours.iter().filter(|hours| inputs.is_subject_to(&hours.matches)).collect();
    let until = quiet_until_all(&applicable, now, &zone);
    let active = applicable.iter().filter(|hours| quiet_until(hours, now, &zone).is_some());
    let quiet = active.map(|hours| Objection {
        code: "quiet_hours",
        detail: "contacts of this kind are suppressed".to_owned(),
        until,
        on_hit: Some(hours.on_hit),
    });
    let checks = [
        check_reserved(contact, now),
        check_playbook(&inputs),
        check_consent(&inputs),
        check_calendar(&inputs),
        check_off_limits(&inputs),
        check_pauses(&inputs),
        check_refusals(&inputs),
        check_overrides(&inputs),
        holdout::objection(contact, customer.id(), playbook, now),
    ];
    checks.into_iter().flatten().chain(caps).chain(quiet).collect()
}

/// The latest time at which a contact sent now may arrive: its expiry, or the start of its next quiet hours.
pub fn arrival_deadline(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Timestamp {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let inputs = SendingInputs { contact, customer, playbook, tags_may_be_used, now };
    let zone = customer.zone(playbook, now);
    let applicable = playbook.quiet_hours.iter().filter(|hours| inputs.is_subject_to(&hours.matches));
    applicable
        .filter_map(|hours| next_quiet_start(hours, now, &zone))
        .fold(contact.expires_at, Timestamp::min)
}

/// The caps that match a contact now, among those whose rules read data that the contact does not store.
pub fn caps_matched(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<Name> {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let inputs = SendingInputs { contact, customer, playbook, tags_may_be_used, now };
    let candidates = playbook.caps.iter().filter(|cap| !is_quota(cap) && is_evaluated_on_reservation(cap));
    candidates.filter(|cap| inputs.is_subject_to(&cap.matches)).map(|cap| Name::clone(&cap.id)).collect()
}

/// The quiet hours that now apply to a contact. As in a decision, those that end last set the expiry.
pub fn quiet_hold(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Option<QuietHold> {
    let tags_may_be_used =
        customer.consents.permits_profiling(&contact.channel, &playbook.default_bases, now);
    let inputs = SendingInputs { contact, customer, playbook, tags_may_be_used, now };
    let zone = customer.zone(playbook, now);
    let applicable: Vec<&QuietHours> =
        playbook.quiet_hours.iter().filter(|hours| inputs.is_subject_to(&hours.matches)).collect();
    let until = quiet_until_all(&applicable, now, &zone)?;
    let last = applicable.iter().max_by_key(|hours| quiet_until(hours, now, &zone))?;
    Some(QuietHold { on_hit: last.on_hit, until, expire_ms: last.expire_ms })
}

/// The units of quotas that a journey's message consumes.
pub fn message_quota_units(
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
    let inputs = SendingInputs { contact, customer, playbook, tags_may_be_used, now };
    let sending = SendingSpan { from: now, until: contact.expires_at };
    // An offer's stock is not for the messages of a journey with the same id.
    let unnamed = playbook.offer(&contact.offer).map(|_| {
        let mut unnamed = contact.clone();
        unnamed.offer = Name::default();
        unnamed
    });
    let total_inputs = SendingInputs { contact: unnamed.as_ref().unwrap_or(contact), ..inputs };
    let applies = |cap: &Cap| match cap.subject {
        CapSubject::Shared(_) => inputs.is_subject_to(&cap.matches),
        // A rule over fields that only offers have does not match.
        CapSubject::OfferTotal => {
            cap.matches.holds(&total_inputs).unwrap_or(!tags_may_be_used && cap.matches.is_profiling())
        }
        CapSubject::Customer | CapSubject::Line => false,
    };
    let matching = playbook.caps.iter().filter(|cap| cap.counts != CountedContacts::Accepted && applies(cap));
    let units_for_cap = |cap: &Cap| {
        let units = required_quota_units(cap, customer, sending, &playbook.tenant.zone).into_iter();
        units.map(|unit| TakenUnit { unit, limit: cap.limit }).collect::<Vec<_>>()
    };
    matching.flat_map(units_for_cap).collect()
}

/// Objects if the contact was already sent, was abandoned or has expired.
fn check_reserved(contact: &Contact, now: Timestamp) -> Option<Objection> {
    let (code, detail) = match contact.state(now) {
        "reserved" => return None,
        "expired" => ("expired", format!("it had to be sent before {}", contact.expires_at)),
        state => ("not_reserved", format!("it is {state} already")),
    };
    Some(Objection { code, detail, until: None, on_hit: None })
}

/// Objects if the active playbook no longer allows the contact.
fn check_playbook(inputs: &SendingInputs<'_>) -> Option<Objection> {
    let contact = inputs.contact;
    let playbook = inputs.playbook;
    let (code, detail) = match &*contact.kind {
        EXTERNAL => return None,
        MESSAGE => match playbook.journeys.get(&contact.offer) {
            Some(journey) if journey.is_rolled_out_to(inputs.customer.id()) => return None,
            Some(journey) => {
                ("not_rolled_out", format!("the use case of journey {} was rolled back", journey.id))
            }
            None if *contact.offer == *REFUSAL_SUBJECT => return None,
            None => ("journey_gone", format!("the playbook has no journey {} any more", contact.offer)),
        },
        _ => match playbook.offer(&contact.offer) {
            Some(offer) => check_offer(inputs, offer)?,
            None => ("offer_gone", format!("the playbook has no offer {} any more", contact.offer)),
        },
    };
    Some(Objection { code, detail, until: None, on_hit: None })
}

/// Rechecks the offer's rollout, validity period, channels, eligibility and applicability, but not whether it still ranks first.
fn check_offer(inputs: &SendingInputs<'_>, offer: &Offer) -> Option<(InternedStr, String)> {
    let now = inputs.now;
    let id = &offer.id;
    let use_case = offer.extras.as_ref().and_then(|extras| extras.use_case.as_ref());
    if use_case.is_some_and(|use_case| !use_case.is_rolled_out_to(inputs.customer.id())) {
        return Some(("not_rolled_out", format!("the use case of offer {id} was rolled back")));
    }
    if let Some(from) = offer.valid.from().filter(|from| now < *from) {
        return Some(("not_yet_valid", format!("offer {id} is valid from {from}")));
    }
    if let Some(ended) = offer.valid.to().filter(|to| *to <= now) {
        return Some(("no_longer_valid", format!("offer {id} was valid until {ended}")));
    }
    if !offer.channels.is_empty() && !offer.channels.contains(&inputs.contact.channel) {
        return Some(("channel", format!("offer {id} is not for {} any more", inputs.contact.channel)));
    }
    if inputs.is_now_false(offer.eligible.as_ref()) {
        return Some(("not_eligible", format!("the customer is no longer eligible for offer {id}")));
    }
    let is_inapplicable = inputs.is_now_false(offer.applicable.as_ref());
    is_inapplicable.then(|| ("not_applicable", format!("offer {id} is no longer applicable to the customer")))
}

fn check_consent(inputs: &SendingInputs<'_>) -> Option<Objection> {
    let contact = inputs.contact;
    let consents = &inputs.customer.consents;
    let permitted =
        consents.permits(&contact.purpose, &contact.channel, &inputs.playbook.default_bases, inputs.now);
    let detail = || format!("no valid consent to {} by {}", contact.purpose, contact.channel);
    (!permitted).then(|| Objection { code: "consent", detail: detail(), until: None, on_hit: None })
}

/// Objects if another campaign now has exclusive use of the customer. This is the same check as at decision time.
fn check_calendar(inputs: &SendingInputs<'_>) -> Option<Objection> {
    let contact = inputs.contact;
    let playbook = inputs.playbook;
    let campaign = playbook.offer(&contact.offer).and_then(|offer| offer.campaign());
    let exclusive = exclusive_campaigns(playbook, inputs, inputs.now);
    let blocking = blocking_campaign(&exclusive, &contact.purpose, campaign)?;
    let detail = format!("campaign {} has exclusive use of the customer", blocking.id);
    Some(Objection { code: "calendar", detail, until: Some(blocking.to), on_hit: None })
}

/// Objects if another campaign has contacted the customer since the decision.
fn check_off_limits(inputs: &SendingInputs<'_>) -> Option<Objection> {
    if is_service(&inputs.contact.purpose) {
        return None;
    }
    let until = off_limits_until(inputs.playbook, &inputs.customer.contacts, inputs.now)?;
    let detail = "another campaign has just contacted the customer".to_owned();
    Some(Objection { code: "off_limits", detail, until: Some(until), on_hit: None })
}

/// Sales are paused regardless of consent, for example during an open complaint or care case.
fn check_pauses(inputs: &SendingInputs<'_>) -> Option<Objection> {
    let with_tags = SendingInputs { tags_may_be_used: true, ..*inputs };
    let pause =
        active_pauses(inputs.playbook, &with_tags).find(|pause| pause.suspends(&inputs.contact.purpose))?;
    let detail = format!("pause {} is active", pause.id);
    Some(Objection { code: "paused", detail, until: None, on_hit: None })
}

fn check_refusals(inputs: &SendingInputs<'_>) -> Option<Objection> {
    let refusal = inputs.customer.refusals.find_for_contact(inputs.contact, inputs.playbook, inputs.now)?;
    let code = if refusal.until.is_some() { "suppressed" } else { "refused" };
    let detail = format!("the customer refused {} {}", refusal.scope.as_str(), refusal.id);
    Some(Objection { code, detail, until: refusal.until, on_hit: None })
}

/// Objects if an override blocks the offer.
fn check_overrides(inputs: &SendingInputs<'_>) -> Option<Objection> {
    if *inputs.contact.kind == *MESSAGE {
        return None;
    }
    let mut overrides = inputs.customer.overrides.in_effect(inputs.now);
    let block = overrides.find(|candidate| {
        candidate.action == OverrideAction::Block && candidate.offer == inputs.contact.offer
    })?;
    let detail = format!("blocked by {}: {}", block.by, block.reason);
    Some(Objection { code: "blocked", detail, until: Some(block.expires_at), on_hit: None })
}

/// The inputs to rules at send time: the customer's current state, and the part of the decision's context that the contact stores.
struct SendingInputs<'a> {
    contact: &'a Contact,
    customer: &'a Customer,
    playbook: &'a Playbook,
    tags_may_be_used: bool,
    now: Timestamp,
}

impl<'a> SendingInputs<'a> {
    fn contact_inputs(&self) -> ContactInputs<'a> {
        ContactInputs::new(self.contact, &self.playbook.vocabulary)
    }

    /// Whether a rule that was true at decision time is now definitely false. Unavailable inputs never make it so.
    fn is_now_false(&self, rule: Option<&Rule>) -> bool {
        let can_evaluate = |rule: &&Rule| {
            (self.tags_may_be_used || !rule.is_profiling())
                && rule.reads_context().iter().all(|path| STORED_CONTACT_FIELDS.contains(&&**path))
        };
        rule.filter(can_evaluate).is_some_and(|rule| rule.holds(self) == Some(false))
    }

    /// A protective rule applies if its inputs are unavailable or may not be used.
    fn is_subject_to(&self, rule: &Rule) -> bool {
        let lacks_context =
            || rule.reads_context().iter().any(|path| !STORED_CONTACT_FIELDS.contains(&&**path));
        let lacks_consent = || !self.tags_may_be_used && rule.is_profiling();
        rule.holds(self).unwrap_or_else(|| {
            lacks_consent() || lacks_context() || self.contact_inputs().has_unknown_fields()
        })
    }
}

impl RuleInputs for SendingInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.customer.fresh_tag(tag, self.playbook, self.now).filter(|_| self.tags_may_be_used)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.contact_inputs().field(path)
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.tags_may_be_used.then(|| self.customer.refusals.has_response(past, self.now))
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.playbook, self.now))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
