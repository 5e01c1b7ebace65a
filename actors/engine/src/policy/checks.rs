//! The checks of the contact policy. A decision's stages apply them to each offer, and [`super::clearance`] to a contact before it is sent.
//!
//! Sending pauses ([`super::holds`]) and addresses ([`super::blocklists`]) are inputs of the turn, so its callers match those.

use crate::effects::{CapUse, TakenUnit};
use crate::inputs::UnitsLeft;
use crate::policy::candidate::{Candidate, Occasion};
use crate::policy::caps::{RequestedSlot, SendingSpan, cap_use};
use crate::policy::holdout::MarketingAction;
use crate::policy::off_limits::off_limits_until;
use crate::policy::protection::{active_pauses, blocking_campaign, blocking_pause, exclusive_campaigns};
use crate::policy::quiet_hours::QuietPeriods;
use crate::policy::totals::{is_quota, required_quota_units, total_use};
use crate::state::policy::overrides::OverrideAction;
use crate::state::policy::suppression::OfferSuppression;
use crate::state::profile::consent::ConsentRules;
use crate::state::{Override, Unit};
use playbook::arms::is_in_holdout;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::contact_rules::{CalendarEntry, Cap, CountedContacts};
use playbook::experiments::Holdout;
use playbook::lawful::is_service;
use playbook::{Pause, Timestamp};
use std::cell::RefCell;

/// The policy for one customer in one channel at one moment. What all offers share is evaluated once.
pub struct ContactPolicy<'a> {
    /// The result for each purpose so far, since offers share a few.
    pub(crate) consents: RefCell<Vec<(&'a str, bool)>>,
    exclusive: Vec<&'a CalendarEntry>,
    /// The time until which another campaign's contact suspends our marketing.
    pub off_limits: Option<Timestamp>,
    pauses: Vec<&'a Pause>,
    pub blocks: Vec<&'a Override>,
    /// The caps that may apply, with their usage.
    pub caps: Vec<(&'a Cap, CapUse)>,
    /// The units that a contact takes of each quota in `caps`, by its index there.
    units: Vec<(usize, Vec<Unit>)>,
    pub quiet: QuietPeriods<'a>,
    /// Whether the customer is in any holdout.
    pub is_in_holdout: bool,
}

impl<'a> ContactPolicy<'a> {
    /// A decision passes its candidate without an offer.
    pub fn new(candidate: &Candidate<'a>, units_left: &[UnitsLeft]) -> Self {
        let Candidate { customer, playbook, now, .. } = *candidate;
        let is_inbound = candidate.is_inbound();

        // An inbound offer is shown immediately; an outbound contact may be sent until it expires.
        let (until, line, contact) = match candidate.occasion {
            Occasion::Deciding { request, .. } if is_inbound => (now.plus_ms(1), &request.line, None),
            Occasion::Deciding { request, .. } => (now.plus_ms(CONTACT_TTL_MS), &request.line, None),
            Occasion::Sending { contact, .. } => {
                (contact.expires_at.max(now.plus_ms(1)), &contact.line, Some(contact))
            }
        };
        let sending = SendingSpan { from: now, until };
        let zone = customer.zone(playbook, now);
        let slot =
            RequestedSlot { sending, line: line.as_ref(), zone: &zone, vocabulary: &playbook.vocabulary };

        let mut caps = Vec::new();
        let mut units = Vec::new();
        for cap in &playbook.caps {
            let applies = match candidate.occasion {
                Occasion::Deciding { .. } => !is_inbound || cap.counts != CountedContacts::Reserved,
                // A contact takes its units of quotas when it is reserved.
                Occasion::Sending { .. } => !is_quota(cap) && candidate.counts_in(cap),
            };
            if applies && is_quota(cap) {
                let required = required_quota_units(cap, customer, sending, &playbook.tenant.zone);
                caps.push((cap, total_use(cap, &required, units_left)));
                units.push((caps.len() - 1, required));
            } else if applies {
                caps.push((cap, cap_use(cap, customer, slot, contact)));
            }
        }

        let overrides = customer.overrides.in_effect(now);
        ContactPolicy {
            consents: RefCell::default(),
            exclusive: exclusive_campaigns(candidate, now),
            off_limits: if is_inbound { None } else { off_limits_until(playbook, &customer.contacts, now) },
            pauses: active_pauses(candidate),
            blocks: overrides.filter(|block| block.action == OverrideAction::Block).collect(),
            caps,
            units,
            quiet: QuietPeriods::new(candidate, zone),
            is_in_holdout: playbook.holdouts.iter().any(|holdout| is_in_holdout(holdout, customer.id())),
        }
    }

    pub fn has_consent(&self, candidate: &Candidate<'a>) -> bool {
        let Candidate { customer, playbook, now, channel, purpose, .. } = *candidate;
        let mut cache = self.consents.borrow_mut();
        if let Some((_, is_permitted)) = cache.iter().find(|(cached, _)| *cached == purpose) {
            return *is_permitted;
        }

        let rules = match candidate.occasion {
            Occasion::Deciding { revision, .. } => ConsentRules::for_revision(playbook, revision),
            Occasion::Sending { .. } => playbook.into(),
        };
        let is_permitted = customer.consents.permits(purpose, channel, rules, now);
        cache.push((purpose, is_permitted));
        is_permitted
    }

    /// The campaign whose exclusive use of the customer blocks the candidate.
    pub fn exclusive_campaign(&self, candidate: &Candidate<'_>) -> Option<&'a CalendarEntry> {
        blocking_campaign(&self.exclusive, candidate)
    }

    /// The time until which another campaign's contact blocks the candidate.
    pub fn off_limits_until(&self, candidate: &Candidate<'_>) -> Option<Timestamp> {
        if is_service(candidate.purpose) { None } else { self.off_limits }
    }

    /// The pause of sales that covers the candidate, such as an open complaint.
    pub fn pause(&self, candidate: &Candidate<'_>) -> Option<&'a Pause> {
        blocking_pause(&self.pauses, candidate)
    }

    /// The refusal or suppression that covers the candidate.
    pub fn refusal<'b>(&self, candidate: &Candidate<'b>) -> Option<&'b OfferSuppression> {
        let Candidate { customer, playbook, now, channel, offer, .. } = *candidate;
        match candidate.occasion {
            Occasion::Deciding { revision, .. } => {
                customer.refusals.find_in_revision(offer?, playbook, channel, now, revision)
            }
            Occasion::Sending { contact, .. } => customer.refusals.find_for_contact(contact, playbook, now),
        }
    }

    /// The override that blocks the candidate's offer.
    pub fn block(&self, candidate: &Candidate<'_>) -> Option<&'a Override> {
        let offer = candidate.offer?;
        self.blocks.iter().copied().find(|block| block.offer == offer.id)
    }

    /// The indices in `caps` of the full caps that count the candidate.
    pub fn full_caps(&self, candidate: &Candidate<'_>) -> impl Iterator<Item = usize> {
        (0..self.caps.len()).filter(|ix| self.is_full(*ix) && candidate.counts_in(self.caps[*ix].0))
    }

    pub fn is_full(&self, cap_ix: usize) -> bool {
        let (_, usage) = &self.caps[cap_ix];
        usage.used >= usage.limit
    }

    /// The earliest time outside quiet hours at which all caps have room for the candidate; `None` if one never has.
    pub fn free_at(&self, candidate: &Candidate<'_>) -> Option<Timestamp> {
        let mut free_at = candidate.now;
        for cap_ix in self.full_caps(candidate) {
            free_at = free_at.max(self.caps[cap_ix].1.next_free_at?);
        }
        Some(self.quiet.end_at(candidate, free_at).unwrap_or(free_at))
    }

    /// The units of quotas that a contact for the candidate takes.
    pub fn quota_units(&self, candidate: &Candidate<'_>) -> Vec<TakenUnit> {
        let mut taken = Vec::new();
        for (cap_ix, units) in &self.units {
            let (cap, _) = self.caps[*cap_ix];
            // An offer passes a full quota only if the customer holds a unit of it already.
            if cap.counts != CountedContacts::Accepted && !self.is_full(*cap_ix) && candidate.counts_in(cap) {
                taken.extend(units.iter().map(|unit| TakenUnit { unit: unit.clone(), limit: cap.limit }));
            }
        }
        taken
    }

    /// The holdout that withholds the candidate.
    pub fn holdout<'b>(&self, candidate: &Candidate<'b>) -> Option<&'b Holdout> {
        if !self.is_in_holdout {
            return None;
        }

        let Candidate { customer, playbook, now, offer, .. } = *candidate;
        let action = match candidate.occasion {
            Occasion::Deciding { .. } => MarketingAction::from_offer(offer?, playbook, now),
            Occasion::Sending { contact, .. } => MarketingAction::from_contact(contact, playbook, now)?,
        };
        action.applicable_holdout(customer.id())
    }
}
