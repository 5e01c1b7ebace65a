//! Contacts reported by other tools. They count in caps at their own time and suspend our marketing for a while. Conversely, this
//! module computes how long our own contacts keep a customer engaged.

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::inputs::event::check_timestamp;
use crate::policy::PolicyMut;
use crate::policy::clearance::caps_matched;
use crate::state::policy::contact_history::{ContactSubject, EXTERNAL};
use crate::state::{Charge, Contact, Customer, JourneyInstance, Reservation, contact_retention_ms};
use playbook::base::case_folding::is_same_name;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::Direction;
use playbook::base::limits::REPORTED_CONTACTS_FACTOR;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::lawful::is_service;
use playbook::{Name, Playbook, Timestamp};

impl PolicyMut<'_> {
    /// Records an external contact at its own time, however late it is reported. Deduplicated by source and id.
    /// Returns false for a duplicate, or a contact too old for any window.
    pub(crate) fn on_external(
        &mut self,
        report: &ExternalContact,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<bool, CommandError> {
        let playbook = &turn.active.playbook;
        check_timestamp("at", report.at, turn.now)?;
        let id = external_contact_id(&report.source, &report.id);

        // A contact older than every window has no effect.
        let is_too_old = turn.now.since_ms(report.at) > contact_retention_ms(playbook);
        if let Some(existing) = self.contacts.get(&id).filter(|existing| !is_same_contact(existing, report)) {
            let detail = format!(
                "{} already reported a contact {} of campaign {} by {}; use a new id for this one",
                report.source, report.id, existing.offer, existing.channel
            );
            return Err(CommandError::new("id_taken", detail));
        }
        if is_too_old || self.contacts.get(&id).is_some() {
            return Ok(false);
        }
        self.free_contact_capacity(turn);
        let contacts_max = REPORTED_CONTACTS_FACTOR * turn.active.contacts_max;
        if self.contacts.len() >= contacts_max {
            let detail =
                format!("at most {contacts_max} contacts are kept for one customer, and all are needed");
            return Err(CommandError::new("too_many_contacts", detail));
        }
        let mut contact = to_contact(id, report, playbook);
        contact.origin = Some(Origin::External);
        contact.charge = Some(Charge::new(1, &contact.channel, playbook));
        contact.matched_caps = caps_matched(&contact, self, playbook, turn.now);
        contact.record(ResponseKind::Sent, report.at);
        self.contacts_mut().insert_by_time(contact.clone());
        self.invalidate_recommendations();

        effects.emit(facts::from_contact(&contact, "sent", report.at));
        effects.contacts.push(contact);
        Ok(true)
    }
}

impl Customer {
    /// Until when our own contacts keep the customer engaged, or `None` if not engaged. Service messages do not count.
    pub fn engaged_until(&self, playbook: &Playbook, now: Timestamp) -> Option<Timestamp> {
        let engaged_for_ms = playbook.off_limits.as_ref()?.engaged_for_ms;
        let own_contacts = self.contacts.filter_by_subject(|contact| {
            let engages = *contact.kind != *EXTERNAL && !is_service(&contact.purpose);
            engages && contact.direction == Direction::Outbound
        });
        let sent_times = own_contacts
            .filter(|contact| contact.progress.holds_slot())
            .map(|contact| contact.progress.span().1);
        let after_contact = sent_times.max().map(|last| last.plus_ms(engaged_for_ms));
        // A journey's offer that awaits a response also counts as engagement.
        let has_open_offer = |instance: &&JourneyInstance| {
            instance.offer.as_deref().is_some_and(|offer| engages(playbook, offer))
        };
        let response_deadline =
            self.journeys.running().filter(has_open_offer).filter_map(|instance| instance.due_at).max();
        let until = after_contact.max(response_deadline)?;
        (until > now).then_some(until)
    }
}

/// Derives the internal contact id from an external source and id.
pub fn external_contact_id(source: &str, id: &str) -> String {
    format!("x-{:032x}", xxhash_rust::xxh3::xxh3_128(format!("{source}\n{id}").as_bytes()))
}

/// Whether an offer has a purpose other than service or regulatory. Assumed true for an offer removed from the playbook.
fn engages(playbook: &Playbook, offer: &str) -> bool {
    playbook.offer(offer).is_none_or(|offer| !is_service(&offer.purpose))
}

/// Whether the report repeats this contact, ignoring its time.
fn is_same_contact(existing: &Contact, report: &ExternalContact) -> bool {
    existing.offer == report.campaign
        && is_same_name(&existing.channel, &report.channel)
        && is_same_name(&existing.purpose, &report.purpose)
        && existing.line == report.line
}

/// Normalises the contact to the playbook's vocabulary. Unknown terms are kept, and count in every cap that they might match.
fn to_contact(id: String, report: &ExternalContact, playbook: &Playbook) -> Contact {
    let channel = playbook.vocabulary.channels.canonical(&report.channel);
    let reservation = Reservation {
        id,
        decision_id: String::new(),
        line: report.line.clone(),
        provider: playbook.provider(&channel).cloned(),
        channel,
        direction: Direction::Outbound,
        at: report.at,
        expires_at: report.at.plus_ms(1),
        matched_caps: Vec::new(),
        units: Vec::new(),
        response_window_ms: None,
    };
    let subject = ContactSubject {
        offer: Name::clone(&report.campaign),
        family: "".into(),
        group: "".into(),
        owner: Name::clone(&report.source),
        kind: EXTERNAL.into(),
        purpose: playbook.vocabulary.purposes.canonical(&report.purpose),
    };
    Contact::reserve(reservation, subject)
}

/// A contact that another tool made.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ExternalContact {
    /// The tool that made the contact.
    pub source: Name,
    /// The contact's id in that tool.
    pub id: String,
    /// The campaign it belongs to.
    pub campaign: Name,
    pub channel: Name,
    pub purpose: Name,
    /// When it was sent.
    pub at: Timestamp,
    /// The line contacted, or `None` for any line.
    pub line: Option<Name>,
}
