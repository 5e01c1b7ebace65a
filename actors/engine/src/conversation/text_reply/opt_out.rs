//! STOP and START, on every channel that reaches the address they came from.
//!
//! Other customers at that address are left to the suppression list, which the node updates after the turn.

use super::TextOutcome;
use crate::conversation::ConversationMut;
use crate::effects::Effects;
use crate::inputs::{TextReply, Turn};
use crate::profile::unsubscribes::in_reply_to;
use crate::state::profile::consent::REPLY_SOURCE;
use crate::state::{Contact, Customer};
use playbook::base::consent::{ConsentRecord, ConsentState, Dating, MARKETING};
use playbook::lawful::needs_consent;
use playbook::replies::ReplyIntent;
use playbook::{Destination, Name, Timestamp};

impl ConversationMut<'_> {
    /// Withdraws consent on one channel, for the purpose of the contact being replied to. The record quotes the text.
    pub(super) fn apply_stop(
        &mut self,
        text: &TextReply,
        (channel, contact): (&Name, Option<&Contact>),
        at: Timestamp,
        turn: Turn<'_>,
        result: &mut TextOutcome,
        effects: &mut Effects,
    ) {
        let contact_purpose =
            contact.map(|contact| &contact.purpose).filter(|purpose| needs_consent(purpose));
        let playbook = &turn.active.playbook;
        // If the message needed no consent or is unknown, STOP withdraws every purpose permitted on the channel.
        let purpose = contact_purpose.cloned().unwrap_or_else(|| MARKETING.into());
        // A grant that a fast clock has dated is not in effect yet. A sibling's opt-out does not replace this channel's record.
        let is_permitted = |purpose: &Name| {
            let opt_out = ConsentRecord::withdrawal(purpose, channel, REPLY_SOURCE, turn.now);
            self.consents.permits(purpose, channel, &playbook.default_bases, turn.now)
                || self.consents.latest_grant_after(&opt_out, turn.now, playbook).is_some()
        };
        let is_also_withdrawn =
            |other: &&Name| contact_purpose.is_none() && **other != purpose && is_permitted(other);
        let reply_suffix = contact.map_or_else(String::new, |contact| in_reply_to(&contact.id));
        let source = format!("{REPLY_SOURCE}{}", text.reply_id);
        let record = |purpose: &Name| ConsentRecord {
            basis: Some(format!("wrote {:?} by {}{reply_suffix}", text.text, text.channel)),
            ..ConsentRecord::withdrawal(purpose, channel, &source, at)
        };
        let purposes =
            playbook.vocabulary.messaging_purposes.iter().filter(is_also_withdrawn).chain([&purpose]);
        let withdrawals: Vec<ConsentRecord> = purposes.map(record).collect();

        let mut changes = Effects::default();
        if self
            .as_profile()
            .on_consents(&withdrawals, turn, &mut changes)
            .is_ok_and(|outcome| outcome.is_superseded)
        {
            result.detail = Some("a consent that was granted after this STOP supersedes it".into());
        }
        result.applied |= changes.changed;
        result.withdrawn = Some((purpose, Name::clone(channel)));
        effects.absorb(changes);
    }

    /// Restores each consent that a STOP withdrew on the text's channel or the others. Grants none that did not exist before.
    pub(super) fn apply_start(
        &mut self,
        text: &TextReply,
        other_channels: &[Name],
        at: Timestamp,
        turn: Turn<'_>,
        result: &mut TextOutcome,
        effects: &mut Effects,
    ) {
        let grant = |previous: &ConsentRecord, channel: &Name| ConsentRecord {
            purpose: Name::clone(&previous.purpose),
            channel: Name::clone(channel),
            state: ConsentState::Granted,
            basis: Some(format!("wrote {:?} by {}", text.text, text.channel)),
            source: Some(format!("{REPLY_SOURCE}{}", text.reply_id)),
            text_version: previous.text_version.clone(),
            at,
            expires_at: previous.expires_at,
            zone_shift_ms: 0,
            dating: Dating::Stated,
        };
        let mut grants: Vec<ConsentRecord> = Vec::new();
        for channel in [&text.channel].into_iter().chain(other_channels) {
            let revoked = self.consents.revoked_by_stop(channel, &turn.active.playbook, at);
            grants.extend(revoked.into_iter().map(|previous| grant(previous, channel)));
        }
        if grants.is_empty() {
            result.detail =
                Some("START has nothing to restore: no STOP on this channel withdrew a consent".into());
            return;
        }

        let mut changes = Effects::default();
        match self.as_profile().on_consents(&grants, turn, &mut changes) {
            Err(refusal) => result.detail = Some(refusal.detail),
            Ok(_) => {
                result.applied = changes.changed;
                let restored = grants.into_iter().map(|grant| (grant.purpose, grant.channel));
                result.restored = Some(restored.collect());
            }
        }
        effects.absorb(changes);
    }
}

impl Customer {
    /// When the text with this id withdrew a consent, if it did.
    pub(super) fn stopped_at(&self, text: &TextReply) -> Option<Timestamp> {
        let source = format!("{REPLY_SOURCE}{}", text.reply_id);
        let is_from_reply = |record: &&ConsentRecord| {
            record.state == ConsentState::Withdrawn && record.source.as_ref() == Some(&source)
        };
        self.consents.history().iter().rfind(is_from_reply).map(|record| record.at)
    }

    /// Whether a START came after this STOP. One that is dated in the future came before it, from a fast clock.
    pub(super) fn is_followed_by_start(&self, stopped_at: Timestamp, now: Timestamp) -> bool {
        self.consents.starts().any(|at| stopped_at < at && at <= now)
    }

    /// The address that the gateway reported, else that of the answered contact unless it is retired, else the customer's current one.
    pub(super) fn sender_address(
        &self,
        text: &TextReply,
        replied_contact: Option<&Contact>,
        turn: Turn<'_>,
    ) -> Option<String> {
        let used = replied_contact
            .and_then(|contact| self.addresses.for_contact(&contact.channel, contact.reserved_at))
            .filter(|address| self.retired_at(address, &turn.active.playbook).is_none());
        text.address.as_deref().or(used).map(str::to_owned).or_else(|| self.destination(&text.channel, turn))
    }

    /// The channels other than `reply_channel` that send to this address for this customer.
    pub(super) fn other_channels_to(
        &self,
        address: Option<&str>,
        reply_channel: &Name,
        turn: Turn<'_>,
    ) -> Vec<Name> {
        let Some(address) = address else { return Vec::new() };
        let playbook = &turn.active.playbook;
        playbook
            .channels
            .iter()
            .filter(|(name, channel)| *name != reply_channel && !channel.orders_only && !channel.inbound_only)
            .filter(|(name, _)| {
                self.destination(name, turn).is_some_and(|destination| {
                    playbook.is_same_address(&destination, address)
                        || playbook.is_same_address(address, &destination)
                })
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
        let replied_contact = |channel: &Name| {
            self.find_replied_contact(
                &TextReply { channel: Name::clone(channel), ..text.clone() },
                ReplyIntent::Stop,
                at,
            )
        };
        channels
            .iter()
            .filter_map(replied_contact)
            .max_by_key(|contact| contact.reserved_at)
            .map(|contact| contact.id)
    }

    /// The normalised address to which a channel sends. Without `to`, SMPP and SMTP use the customer's id.
    fn destination(&self, channel: &Name, turn: Turn<'_>) -> Option<String> {
        let playbook = &turn.active.playbook;
        if playbook.address_source(channel).is_some() {
            return self.address(channel, playbook, turn.now).map(|address| address.normalized);
        }
        let uses_id = matches!(
            playbook.adapter(channel)?.destination,
            Some(Destination::Smpp(_) | Destination::Smtp(_))
        );
        uses_id.then(|| playbook.normalize_address(self.id()).0)
    }
}
