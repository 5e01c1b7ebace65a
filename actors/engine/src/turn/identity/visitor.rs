//! Anonymous visitors, and the anonymous ids of known customers.
//!
//! A record created by an anonymous id is a visitor until it is addressed by a `userId` or through an entry point other than Segment's.
//! Records stored by earlier releases count as known. For the order of steps, see `actors::serving::identity`.

use crate::inputs::Turn;
use crate::state::profile::identity::ANONYMOUS_IDS_MAX;
use crate::state::{Customer, MergeStage};
use crate::turn::identity::identity_outcome;
use crate::turn::outcome::Outcome;
use crate::turn::{Command, Reply};
use playbook::base::case_folding::is_same_name;
use playbook::base::command_error::CommandError;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::decision_request::Direction;
use playbook::base::identity::{IdKind, IdentityReply, IdentityStep, LinkState, SEGMENT_SOURCE};
use std::borrow::Cow;

impl Customer {
    pub(super) fn record_id_kind(&mut self, kind: IdKind, turn: Turn<'_>) -> Outcome {
        let is_new = turn.before.is_empty();
        let anonymous = kind == IdKind::Anonymous && (is_new || self.is_visitor());
        let changed = is_new || anonymous != self.is_visitor();
        if changed {
            self.identity.anonymous = anonymous;
        }
        let kind = if anonymous { IdKind::Anonymous } else { IdKind::Known };
        identity_outcome(IdentityReply::Kind(kind)).with_change(changed)
    }

    /// Promotes a visitor to a known customer once another entry point addresses it.
    pub(crate) fn promote_visitor(&mut self, command: &Command, outcome: &mut Outcome) {
        if self.is_visitor() && identifies_person(command) && !matches!(outcome.reply, Reply::Refused(_)) {
            self.identity.anonymous = false;
            outcome.effects.changed = true;
        }
    }

    /// Prepares a frozen record for merging at sign-in. A visitor's grants are dropped: anyone may have used the browser, and they could
    /// supersede the customer's withdrawal.
    pub(super) fn prepare_sign_in(&mut self) -> Result<(), CommandError> {
        if !self.is_visitor() {
            let detail = "the anonymous id is a known customer's; a sign-in never merges two customers";
            return Err(CommandError { code: "alias_is_customer", detail: detail.to_owned() });
        }
        let grants = self.consents.history().iter().filter(|record| record.state == ConsentState::Granted);
        let grants: Vec<ConsentRecord> = grants.cloned().collect();
        self.consents.deactivate(&grants);
        Ok(())
    }

    /// Marks the oldest anonymous ids beyond the limit for removal, and returns them. Their merged data stays.
    pub(super) fn retire_surplus_ids(&mut self) -> Outcome {
        // Only a sealed merge can be dropped.
        let mut unsealed = self.identity.merges.iter().filter(|merge| merge.stage == MergeStage::Absorbed);
        if let Some(unfinished) = unsealed.find_map(|merge| merge.redirect(&self.id)) {
            return Outcome::unchanged(Reply::Redirect(unfinished));
        }
        let aliases = self.identity.aliases.iter().filter(|alias_link| alias_link.anonymous);
        let merges = self.identity.merges.iter();
        let merged = merges.filter(|merge| merge.anonymous && merge.stage == MergeStage::Joined);
        let mut link_numbers: Vec<u64> = aliases
            .map(|alias_link| alias_link.link_number)
            .chain(merged.map(|merge| merge.link_number))
            .collect();
        link_numbers.sort_unstable();
        link_numbers.truncate(link_numbers.len().saturating_sub(ANONYMOUS_IDS_MAX));
        if link_numbers.is_empty() {
            return identity_outcome(IdentityReply::LinksToEnd(Vec::new()));
        }
        let mut surplus = Vec::new();
        for alias_link in &mut self.identity.aliases {
            if alias_link.anonymous && link_numbers.contains(&alias_link.link_number) {
                alias_link.state = LinkState::Ending;
                surplus.push(alias_link.link());
            }
        }
        let merged = self.identity.merges.iter().filter(|merge| link_numbers.contains(&merge.link_number));
        surplus.extend(merged.map(|merge| merge.link(&self.id)));
        identity_outcome(IdentityReply::LinksToEnd(surplus)).with_change(true)
    }

    /// Drops SDK consent records that only repeat the SDK's latest ones. SDKs attach the same consents to every call, which would fill the
    /// history.
    pub(crate) fn without_sdk_repeats<'a>(&self, records: &'a [ConsentRecord]) -> Cow<'a, [ConsentRecord]> {
        if !records.iter().any(is_from_segment) {
            return Cow::Borrowed(records);
        }
        let is_repeat = |record: &ConsentRecord| {
            let history = self.consents.history().iter().rev();
            let same_purpose = history.filter(|existing| is_same_name(&existing.purpose, &record.purpose));
            let mut newest = same_purpose.take_while(|existing| is_from_segment(existing));
            let last =
                newest.find(|existing| existing.channel == record.channel || existing.state != record.state);
            is_from_segment(record) && last.is_some_and(|existing| existing.state == record.state)
        };
        records.iter().filter(|record| !is_repeat(record)).cloned().collect()
    }
}

fn is_from_segment(record: &ConsentRecord) -> bool {
    record.source.as_deref() == Some(SEGMENT_SOURCE)
}

/// Whether a caller other than an SDK writes to the record by its id. Reads, timers, receipts and the scans of campaigns do not.
fn identifies_person(command: &Command) -> bool {
    match command {
        Command::Events(events) => events.iter().any(|event| event.source != SEGMENT_SOURCE),
        Command::ImportHistory(_, history) => history.only.is_empty(),
        Command::PatchTags(patch) => patch.source != SEGMENT_SOURCE,
        Command::ImportRow(row) => row.columns.source != SEGMENT_SOURCE,
        Command::PutConsents(records) => !records.iter().all(is_from_segment),
        Command::Decide(request) => request.direction == Direction::Inbound,
        Command::ReceiveText(_)
        | Command::PutOverride(_)
        | Command::RecordExternalContact(_)
        | Command::ImportResponse(_)
        | Command::ImportPurchases(_) => true,
        Command::Identity(step) => {
            matches!(
                **step,
                IdentityStep::RecordAlias { .. }
                    | IdentityStep::ImportAlias { .. }
                    | IdentityStep::OpenMerge { .. }
            )
        }
        _ => false,
    }
}
