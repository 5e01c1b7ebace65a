//! Rechecks a reserved contact at dispatch. Since the decision, consent, refusals, quiet hours, caps or the playbook may have
//! changed.
//!
//! Invariant I5: no contact is dispatched without valid consent.

use crate::effects::TakenUnit;
use crate::policy::candidate::{Candidate, Occasion};
use crate::policy::caps::{SendingSpan, is_capped};
use crate::policy::checks::ContactPolicy;
use crate::policy::quiet_hours::{Delay, QuietPeriods};
use crate::policy::totals::required_quota_units;
use crate::policy::windows::next_quiet_start;
use crate::profile::segment::{CampaignSegment, compile_run_audience};
use crate::state::policy::contact_history::is_journey_subject;
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use crate::state::profile::consent::PROFILING;
use crate::state::{Contact, ContactState, Customer, NotSentCode};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::word::InternedStr;
use playbook::contact_rules::{CapSubject, CountedContacts, OnQuiet};
use playbook::offer::Offer;
use playbook::{Name, Playbook, Rule, Timestamp};

/// The customer is outside a campaign run's audience.
pub const NOT_IN_AUDIENCE: InternedStr = "not_in_audience";

/// A reason why a contact may not be sent now.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Objection {
    /// expired, not_reserved, offer_gone, journey_gone, not_rolled_out, not_yet_valid, no_longer_valid, channel, not_eligible,
    /// not_applicable, not_in_audience, profiling, consent, a code of [`super::blocklists`], calendar, paused, refused, suppressed, blocked,
    /// holdout, cap or quiet_hours.
    #[serde(deserialize_with = "playbook::base::word::deserialize_interned")]
    pub code: InternedStr,
    pub detail: String,
    /// When the objection expires, if it does.
    pub until: Option<Timestamp>,
    /// For quiet hours: how to handle the contact.
    pub on_hit: Option<OnQuiet>,
}

impl Objection {
    /// One that does not end by itself.
    pub(crate) fn new(code: NotSentCode<'static>, detail: impl Into<String>) -> Self {
        Objection { code: code.as_str(), detail: detail.into(), until: None, on_hit: None }
    }
}

/// All objections to sending a contact now; empty if it may be sent. Quiet hours come last, since the first objection is the one recorded.
pub fn send_objections(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<Objection> {
    let candidate = &Candidate::from_contact(contact, customer, playbook, now);
    let policy = ContactPolicy::new(candidate, &[]);
    let mut objections = Vec::new();
    let mut object = |code, detail, until| objections.push(Objection { code, detail, until, on_hit: None });

    match contact.state(now) {
        ContactState::Reserved => {}
        ContactState::Expired => {
            object(
                NotSentCode::Expired.as_str(),
                format!("it had to be sent before {}", contact.expires_at),
                None,
            );
        }
        state => object("not_reserved", format!("it is {} already", state.as_str()), None),
    }
    if let Some((code, detail)) = check_playbook(contact, candidate) {
        object(code, detail, None);
    }
    if let Occasion::Sending { request: Some(request), .. } = candidate.occasion
        && let Some((code, detail)) = check_audience(request, customer, playbook, now)
    {
        object(code, detail.to_owned(), None);
    }

    if !policy.has_consent(candidate) {
        object("consent", format!("no valid consent to {} by {}", contact.purpose, contact.channel), None);
    }
    if let Some(campaign) = policy.exclusive_campaign(candidate) {
        let detail = format!("campaign {} has exclusive use of the customer", campaign.id);
        object("calendar", detail, Some(campaign.to));
    }
    if let Some(until) = policy.off_limits_until(candidate) {
        object("off_limits", "another campaign has just contacted the customer".to_owned(), Some(until));
    }
    if let Some(pause) = policy.pause(candidate) {
        object("paused", format!("pause {} is active", pause.id), None);
    }

    if let Some(refusal) = policy.refusal(candidate) {
        let code = if refusal.until.is_some() { "suppressed" } else { "refused" };
        object(
            code,
            format!("the customer refused {} {}", refusal.scope.as_str(), refusal.id),
            refusal.until,
        );
    }
    if let Some(block) = policy.block(candidate) {
        object("blocked", format!("blocked by {}: {}", block.by, block.reason), Some(block.expires_at));
    }
    if let Some(holdout) = policy.holdout(candidate) {
        object("holdout", format!("the customer is in control group {}", holdout.id), None);
    }

    for cap_ix in policy.full_caps(candidate) {
        let (_, usage) = &policy.caps[cap_ix];
        let detail = format!("cap {} is used {} of {} times", usage.id, usage.used, usage.limit);
        object("cap", detail, usage.next_free_at);
    }
    if let Some(hold) = policy.quiet.delay(candidate) {
        let detail = "contacts of this kind are suppressed".to_owned();
        objections.push(Objection {
            code: "quiet_hours",
            detail,
            until: Some(hold.until),
            on_hit: Some(hold.on_hit),
        });
    }
    objections
}

/// The code and detail of an objection, if the run that made this request would no longer select the customer. A regulatory message is
/// owed to those who were selected.
pub(crate) fn check_audience(
    request: &DecisionRequest,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Option<(InternedStr, &'static str)> {
    let text = request.run.as_ref()?.audience.as_ref()?;
    if request.purpose.as_deref() == Some("regulatory") {
        return None;
    }
    let Some(rule) = compile_run_audience(text, playbook) else {
        return Some((
            NOT_IN_AUDIENCE,
            "the playbook has lost a tag or an audience that its campaign selects by",
        ));
    };

    let segment =
        CampaignSegment { rule: Some(&rule), channel: &request.channel, is_notice: request.is_notice() };
    match segment.contains(customer, playbook, now) {
        Some(true) => None,
        Some(false) => Some((NOT_IN_AUDIENCE, "the customer left its campaign's audience while it waited")),
        None => Some((PROFILING, "its campaign's audience needs consent to profiling, which has ended")),
    }
}

/// The latest time at which a contact sent now may arrive: its expiry, or the start of its next quiet hours.
pub fn arrival_deadline(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Timestamp {
    let candidate = Candidate::from_contact(contact, customer, playbook, now);
    let zone = customer.zone(playbook, now);
    let matching = playbook.quiet_hours.iter().filter(|hours| candidate.is_subject_to(&hours.matches));
    matching.filter_map(|hours| next_quiet_start(hours, now, &zone)).fold(contact.expires_at, Timestamp::min)
}

/// See [`Candidate::matched_caps`].
pub fn caps_matched(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Vec<Name> {
    Candidate::from_contact(contact, customer, playbook, now).matched_caps()
}

/// The quiet hours that now stop a contact.
pub fn quiet_delay(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    now: Timestamp,
) -> Option<Delay> {
    let candidate = Candidate::from_contact(contact, customer, playbook, now);
    QuietPeriods::new(&candidate, customer.zone(playbook, now)).delay(&candidate)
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

    // An offer's stock is not for the messages of a journey with the same id.
    let unnamed = playbook.offer(&contact.offer).map(|_| {
        let mut unnamed = contact.clone();
        unnamed.offer = Name::default();
        unnamed
    });
    let for_shared = Candidate::from_contact(contact, customer, playbook, now);
    let for_total = Candidate::from_contact(unnamed.as_ref().unwrap_or(contact), customer, playbook, now);

    let sending = SendingSpan { from: now, until: contact.expires_at };
    let mut taken = Vec::new();
    for cap in playbook.caps.iter().filter(|cap| cap.counts != CountedContacts::Accepted) {
        let applies = match cap.subject {
            CapSubject::Shared(_) => for_shared.is_subject_to(&cap.matches),
            CapSubject::OfferTotal => for_total.is_subject_to(&cap.matches),
            CapSubject::Customer | CapSubject::Line => false,
        };
        if applies {
            let units = required_quota_units(cap, customer, sending, &playbook.tenant.zone);
            taken.extend(units.into_iter().map(|unit| TakenUnit { unit, limit: cap.limit }));
        }
    }
    taken
}

/// The code and detail of an objection, if the active playbook no longer allows the contact.
fn check_playbook(contact: &Contact, candidate: &Candidate<'_>) -> Option<(InternedStr, String)> {
    let id = &contact.offer;
    match (&*contact.kind, candidate.offer) {
        (EXTERNAL, _) => None,
        (MESSAGE, _) => match candidate.playbook.journeys.get(id) {
            Some(journey) if journey.is_rolled_out_to(candidate.customer.id()) => None,
            Some(_) => Some(("not_rolled_out", format!("the use case of journey {id} was rolled back"))),
            None if !is_journey_subject(id) => None,
            None => Some(("journey_gone", format!("the playbook has no journey {id} any more"))),
        },
        (_, Some(offer)) => check_offer(offer, candidate),
        (_, None) => Some(("offer_gone", format!("the playbook has no offer {id} any more"))),
    }
}

/// Rechecks the offer's rollout, validity period, channels, eligibility and applicability, but not whether it still ranks first.
fn check_offer(offer: &Offer, candidate: &Candidate<'_>) -> Option<(InternedStr, String)> {
    let id = &offer.id;
    if !offer.is_rolled_out_to(candidate.customer.id()) {
        return Some(("not_rolled_out", format!("the use case of offer {id} was rolled back")));
    }
    if let Some(from) = offer.valid.from().filter(|from| candidate.now < *from) {
        return Some(("not_yet_valid", format!("offer {id} is valid from {from}")));
    }
    if let Some(ended) = offer.valid.to().filter(|to| *to <= candidate.now) {
        return Some(("no_longer_valid", format!("offer {id} was valid until {ended}")));
    }
    if !offer.channels.is_empty() && !offer.channels.contains(candidate.channel) {
        return Some(("channel", format!("offer {id} is not for {} any more", candidate.channel)));
    }

    if is_now_false(offer.eligible.as_ref(), candidate) {
        return Some(("not_eligible", format!("the customer is no longer eligible for offer {id}")));
    }
    if is_now_false(offer.applicable.as_ref(), candidate) {
        return Some(("not_applicable", format!("offer {id} is no longer applicable to the customer")));
    }
    None
}

/// Whether a rule that was true at decision time is now definitely false. Unavailable inputs never make it so.
fn is_now_false(rule: Option<&Rule>, candidate: &Candidate<'_>) -> bool {
    let Some(rule) = rule else { return false };
    let has_inputs = (candidate.may_profile || !rule.is_profiling()) && !rule.reads_request();
    has_inputs && rule.holds(candidate) == Some(false)
}
