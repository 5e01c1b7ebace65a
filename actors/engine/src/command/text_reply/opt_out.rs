//! STOP and START, on every channel that reaches the address they came from.
//!
//! Other customers at that address are left to the suppression list, which the node updates after the turn.

use super::{TextOutcome, TextReply};
use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::consent::REPLY_SOURCE;
use crate::customer::contact_history::Contact;
use playbook::address_forms::comparison_key;
use playbook::base::consent::{ConsentRecord, ConsentState, MARKETING};
use playbook::lawful::needs_consent;
use playbook::replies::Meaning;
use playbook::{Destination, Name, Timestamp};

impl Customer {
    /// Withdraws the consent on one channel for the purpose of the contact that the text answers there. The record quotes the text.
    pub(super) fn stop(
        &mut self,
        text: &TextReply,
        (channel, contact): (&Name, Option<&Contact>),
        at: Timestamp,
        turn: Turn<'_>,
        heard: &mut TextOutcome,
        outcome: &mut Outcome,
    ) {
        let of_contact = contact.map(|contact| &contact.purpose).filter(|purpose| needs_consent(purpose));
        let playbook = &turn.active.playbook;
        // Where the message needed no consent, or nobody knows which one was meant, STOP ends all that the channel may bring.
        let purpose = of_contact.cloned().unwrap_or_else(|| MARKETING.into());
        let is_meant = |other: &&Name| {
            of_contact.is_none()
                && **other != purpose
                && self.consents.permits(other, channel, &playbook.default_bases, turn.now)
        };
        let about = contact.map_or_else(String::new, |contact| format!(" in reply to {}", contact.id));
        let record = |purpose: &Name| ConsentRecord {
            purpose: Name::clone(purpose),
            channel: Name::clone(channel),
            state: ConsentState::Withdrawn,
            basis: Some(format!("wrote {:?} by {}{about}", text.text, text.channel)),
            source: Some(format!("{REPLY_SOURCE}{}", text.reply_id)),
            text_version: None,
            at,
            expires_at: None,
            zone_shift_ms: 0,
        };
        let purposes = playbook.vocabulary.of_messages.iter().filter(is_meant).chain([&purpose]);
        let noted = self.on_consents(&purposes.map(record).collect::<Vec<_>>(), turn);
        heard.applied |= noted.changed;
        heard.withdrawn = Some((purpose, Name::clone(channel)));
        outcome.absorb(noted);
    }

    /// Restores each consent that a STOP withdrew on the text's channel or the others. Grants none that did not exist before.
    pub(super) fn start(
        &mut self,
        text: &TextReply,
        other_channels: &[Name],
        at: Timestamp,
        turn: Turn<'_>,
        heard: &mut TextOutcome,
        outcome: &mut Outcome,
    ) {
        let grant = |before: &ConsentRecord, channel: &Name| ConsentRecord {
            purpose: Name::clone(&before.purpose),
            channel: Name::clone(channel),
            state: ConsentState::Granted,
            basis: Some(format!("wrote {:?} by {}", text.text, text.channel)),
            source: Some(format!("{REPLY_SOURCE}{}", text.reply_id)),
            text_version: before.text_version.clone(),
            at,
            expires_at: before.expires_at,
            zone_shift_ms: 0,
        };
        let mut grants: Vec<ConsentRecord> = Vec::new();
        for channel in [&text.channel].into_iter().chain(other_channels) {
            let taken = self.consents.taken_by_stop(channel, &turn.active.playbook.default_bases, at);
            grants.extend(taken.into_iter().map(|before| grant(before, channel)));
        }
        if grants.is_empty() {
            heard.detail =
                Some("START has nothing to restore: no STOP on this channel withdrew a consent".into());
            return;
        }
        let noted = self.on_consents(&grants, turn);
        match &noted.reply {
            Reply::Refused(refusal) => heard.detail = Some(refusal.detail.clone()),
            _ => {
                heard.applied = noted.changed;
                let given_back = grants.into_iter().map(|grant| (grant.purpose, grant.channel));
                heard.given_back = Some(given_back.collect());
            }
        }
        outcome.absorb(noted);
    }

    /// When the text with this id withdrew a consent, if it did.
    pub(super) fn stopped_at(&self, text: &TextReply) -> Option<Timestamp> {
        let source = format!("{REPLY_SOURCE}{}", text.reply_id);
        let is_its_withdrawal = |record: &&ConsentRecord| {
            record.state == ConsentState::Withdrawn && record.source.as_ref() == Some(&source)
        };
        self.consents.history().iter().rfind(is_its_withdrawal).map(|record| record.at)
    }

    /// The address that the gateway reported, else that of the answered contact, else the customer's current one.
    pub(super) fn sender_address(
        &self,
        text: &TextReply,
        answered: Option<&Contact>,
        turn: Turn<'_>,
    ) -> Option<String> {
        let used =
            answered.and_then(|contact| self.addresses.of_contact(&contact.channel, contact.reserved_at));
        text.address.as_deref().or(used).map(str::to_owned).or_else(|| self.destination(&text.channel, turn))
    }

    /// The channels besides `own` whose messages to this customer go to the address.
    pub(super) fn other_channels_to(&self, address: Option<&str>, own: &Name, turn: Turn<'_>) -> Vec<Name> {
        let channels = turn.active.playbook.channels.iter();
        let key = address.map(comparison_key);
        channels
            .filter(|(name, channel)| *name != own && !channel.orders_only && !channel.inbound_only)
            .filter(|(name, _)| {
                key.is_some() && self.destination(name, turn).as_deref().map(comparison_key) == key
            })
            .map(|(name, _)| Name::clone(name))
            .collect()
    }

    /// The id of the latest contact on these channels that a STOP may answer.
    pub(super) fn last_contact_on(
        &self,
        channels: &[Name],
        text: &TextReply,
        at: Timestamp,
    ) -> Option<String> {
        let answered = |channel: &Name| {
            self.answered(&TextReply { channel: Name::clone(channel), ..text.clone() }, Meaning::Stop, at)
        };
        channels
            .iter()
            .filter_map(answered)
            .max_by_key(|contact| contact.reserved_at)
            .map(|contact| contact.id)
    }

    /// The normalised address to which a channel sends. Without `to`, SMPP and SMTP use the customer's id.
    fn destination(&self, channel: &Name, turn: Turn<'_>) -> Option<String> {
        let playbook = &turn.active.playbook;
        if playbook.address_source(channel).is_some() {
            return self.address(channel, playbook, turn.now).map(|address| address.normalized);
        }
        let uses_id =
            matches!(playbook.adapter(channel)?.reach, Some(Destination::Smpp(_) | Destination::Smtp(_)));
        uses_id.then(|| playbook.normalize_address(self.id()).0)
    }
}
