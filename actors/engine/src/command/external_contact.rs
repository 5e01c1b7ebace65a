//! Contacts reported by other tools. They count in caps at their own time and suspend our marketing for a while. Conversely, this
//! module computes how long our own contacts keep a customer engaged.

use crate::command::outcome::{Outcome, Turn};
use crate::command::tags::plausible_time;
use crate::command::{Reply, facts};
use crate::customer::contact_history::{Charge, Contact, ContactSubject, EXTERNAL, Reservation};
use crate::customer::journey::JourneyInstance;
use crate::customer::{Customer, contact_kept_ms};
use crate::decision::clearance::caps_matched;
use playbook::Playbook;
use playbook::base::decision_request::Direction;
use playbook::base::limits::REPORTED_CONTACTS_FACTOR;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::spelling::is_same_word;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

impl Customer {
    /// Records an external contact at its own time, however late it is reported. Deduplicated by source and id.
    pub(super) fn on_external(&mut self, told: &ExternalContact, turn: Turn<'_>) -> Outcome {
        let playbook = &turn.active.playbook;
        if let Err(refusal) = plausible_time("at", told.at, turn.now) {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let id = external_contact_id(&told.source, &told.id);
        let reply = |applied| Reply::ContactRecorded { contact_id: id.clone(), applied };
        // One that no window reaches any more counts nowhere.
        let is_past = turn.now.since_ms(told.at) > contact_kept_ms(playbook);
        if let Some(known) = self.contacts.get(&id).filter(|known| !is_reported_by(known, told)) {
            let detail = format!(
                "{} already reported a contact {} of campaign {} by {}; use a new id for this one",
                told.source, told.id, known.offer, known.channel
            );
            return Outcome::refused("id_taken", detail);
        }
        if is_past || self.contacts.get(&id).is_some() {
            return Outcome::unchanged(reply(false));
        }
        self.free_contact_capacity(turn);
        let contacts_max = REPORTED_CONTACTS_FACTOR * turn.active.contacts_max;
        if self.contacts.len() >= contacts_max {
            let detail =
                format!("at most {contacts_max} contacts are kept for one customer, and all are needed");
            return Outcome::refused("too_many_contacts", detail);
        }
        let mut contact = external(id.clone(), told, playbook);
        contact.origin = Some(Origin::External);
        contact.charge = Some(Charge::new(1, &contact.channel, playbook));
        contact.matched_caps = caps_matched(&contact, self, playbook, turn.now);
        contact.record(ResponseKind::Sent, told.at);
        self.contacts.add_at_its_time(contact.clone());
        self.changed_for_decisions();
        let mut outcome = Outcome::changed(reply(true));
        outcome.emit(facts::of_contact(&contact, "sent", told.at));
        outcome.contacts.push(contact);
        outcome
    }

    /// Until when our own contacts keep the customer engaged; `None`: not now. Service messages engage nobody.
    pub fn engaged_until(&self, playbook: &Playbook, now: Timestamp) -> Option<Timestamp> {
        let engaged_for_ms = playbook.off_limits.as_ref()?.engaged_for_ms;
        let ours = self.contacts.about(|contact| {
            let engages =
                *contact.kind != *EXTERNAL && !matches!(&*contact.purpose, "service" | "regulatory");
            engages && contact.direction == Direction::Outbound
        });
        let sent = ours.filter(|one| one.progress.holds_slot()).map(|one| one.progress.span().1);
        let contacted = sent.max().map(|last| last.plus_ms(engaged_for_ms));
        // An offer of a journey that waits for its answer is a conversation under way.
        let offers =
            |one: &&JourneyInstance| one.offer.as_deref().is_some_and(|offer| engages(playbook, offer));
        let asked = self.journeys.under_way().filter(offers).filter_map(|one| one.due_at).max();
        let until = contacted.max(asked)?;
        (until > now).then_some(until)
    }
}

/// Our id for the contact that has this id in that tool.
pub fn external_contact_id(source: &str, id: &str) -> String {
    format!("x-{:032x}", xxhash_rust::xxh3::xxh3_128(format!("{source}\n{id}").as_bytes()))
}

/// Whether an offer is more than service. One that the playbook has no longer may have been.
fn engages(playbook: &Playbook, offer: &str) -> bool {
    let purpose = playbook.offer(offer).map(|offer| &*offer.purpose);
    !matches!(purpose, Some("service" | "regulatory"))
}

/// Whether the report repeats this contact, ignoring its time.
fn is_reported_by(known: &Contact, told: &ExternalContact) -> bool {
    known.offer == told.campaign
        && is_same_word(&known.channel, &told.channel)
        && is_same_word(&known.purpose, &told.purpose)
        && known.line == told.line
}

/// Normalises the contact to the playbook's vocabulary. Unknown terms are kept, and count in every cap that they might match.
fn external(id: String, told: &ExternalContact, playbook: &Playbook) -> Contact {
    let channel = playbook.vocabulary.channels.spelt(&told.channel);
    let reservation = Reservation {
        id,
        decision_id: String::new(),
        line: told.line.clone(),
        provider: playbook.provider(&channel).cloned(),
        channel,
        direction: Direction::Outbound,
        at: told.at,
        expires_at: told.at.plus_ms(1),
        matched_caps: Vec::new(),
        units: Vec::new(),
        answer_within_ms: None,
    };
    let about = ContactSubject {
        offer: Name::clone(&told.campaign),
        family: "".into(),
        group: "".into(),
        owner: Name::clone(&told.source),
        kind: EXTERNAL.into(),
        purpose: playbook.vocabulary.purposes.spelt(&told.purpose),
    };
    Contact::reserve(reservation, about)
}

/// A contact that another tool made.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ExternalContact {
    /// Which tool.
    pub source: Name,
    /// Its id there.
    pub id: String,
    /// The campaign it belongs to.
    pub campaign: Name,
    pub channel: Name,
    pub purpose: Name,
    /// When it was sent.
    pub at: Timestamp,
    /// To which line; `None`: whichever.
    pub line: Option<Name>,
}
