//! Anonymous visitors, and the anonymous ids of known customers.
//!
//! A record created by an anonymous id is a visitor until a `userId` or an entry point other than Segment's names it. Records
//! stored by earlier releases count as known. For the order of steps, see `actors::serving::identity`.

use crate::command::identity::identity_outcome;
use crate::command::outcome::{Outcome, Turn};
use crate::command::{Command, Reply};
use crate::customer::Customer;
use crate::customer::identity::ANONYMOUS_IDS_MAX;
use crate::customer::merges::MergeStage;
use crate::customer::section::Section;
use playbook::base::command_error::CommandError;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::decision_request::Direction;
use playbook::base::identity::{IdKind, IdentityReply, IdentityStep, LinkState, SEGMENT_SOURCE};
use playbook::base::spelling::is_same_word;
use std::borrow::Cow;

/// A visitor has no links, so its identity section is smaller than this. Larger ones need not be decoded in every turn.
const VISITOR_IDENTITY_BYTES_MAX: usize = 16;

impl Customer {
    pub(super) fn on_named(&mut self, kind: IdKind, turn: Turn<'_>) -> Outcome {
        let is_new = turn.before.is_empty();
        let anonymous = kind == IdKind::Anonymous && (is_new || self.is_visitor());
        let changed = is_new || anonymous != self.is_visitor();
        if changed {
            self.identity.anonymous = anonymous;
        }
        let kind = if anonymous { IdKind::Anonymous } else { IdKind::Known };
        Outcome { changed, ..identity_outcome(IdentityReply::Kind(kind)) }
    }

    /// Makes a visitor a known customer once another entry point has named it.
    pub(crate) fn note_naming(&mut self, command: &Command, outcome: &mut Outcome) {
        if self.is_visitor() && names_a_person(command) && !matches!(outcome.reply, Reply::Refused(_)) {
            self.identity.anonymous = false;
            outcome.changed = true;
        }
    }

    /// Prepares a frozen record for its merge at a sign-in. A visitor's grants stay behind: anybody may have used the browser, and
    /// they could outdate the customer's withdrawal.
    pub(super) fn prepare_sign_in(&mut self) -> Result<(), CommandError> {
        if !self.is_visitor() {
            let detail = "the anonymous id is a known customer's; a sign-in never merges two customers";
            return Err(CommandError { code: "alias_is_customer", detail: detail.to_owned() });
        }
        let grants = self.consents.history().iter().filter(|record| record.state == ConsentState::Granted);
        let grants: Vec<ConsentRecord> = grants.cloned().collect();
        self.consents.give_back(&grants);
        Ok(())
    }

    /// Lists the oldest anonymous ids beyond the limit, to be ended. What was merged from them stays.
    pub(super) fn retire_surplus_ids(&mut self) -> Outcome {
        // Only a sealed merge can be dropped.
        let mut unsealed = self.identity.merges.iter().filter(|merge| merge.stage == MergeStage::Absorbed);
        if let Some(unfinished) = unsealed.find_map(|merge| merge.elsewhere(&self.id)) {
            return Outcome::unchanged(Reply::Redirect(unfinished));
        }
        let aliases = self.identity.aliases.iter().filter(|listed| listed.anonymous);
        let merges = self.identity.merges.iter();
        let merged = merges.filter(|merge| merge.anonymous && merge.stage == MergeStage::Joined);
        let mut proofs: Vec<u64> =
            aliases.map(|listed| listed.proof).chain(merged.map(|merge| merge.proof)).collect();
        proofs.sort_unstable();
        proofs.truncate(proofs.len().saturating_sub(ANONYMOUS_IDS_MAX));
        if proofs.is_empty() {
            return identity_outcome(IdentityReply::Linked(Vec::new()));
        }
        let mut surplus = Vec::new();
        for listed in &mut self.identity.aliases {
            if listed.anonymous && proofs.contains(&listed.proof) {
                listed.state = LinkState::Ending;
                surplus.push(listed.link());
            }
        }
        let merged = self.identity.merges.iter().filter(|merge| proofs.contains(&merge.proof));
        surplus.extend(merged.map(|merge| merge.link(&self.id)));
        Outcome { changed: true, ..identity_outcome(IdentityReply::Linked(surplus)) }
    }

    /// The records without those from an SDK that only repeat its newest ones. SDKs put the same consents on every call, and a record
    /// for each would fill the customer.
    pub(crate) fn without_sdk_repeats<'a>(&self, records: &'a [ConsentRecord]) -> Cow<'a, [ConsentRecord]> {
        if !records.iter().any(is_from_segment) {
            return Cow::Borrowed(records);
        }
        let repeats = |record: &ConsentRecord| {
            let history = self.consents.history().iter().rev();
            let of_purpose = history.filter(|known| is_same_word(&known.purpose, &record.purpose));
            let mut newest = of_purpose.take_while(|known| is_from_segment(known));
            let last = newest.find(|known| known.channel == record.channel || known.state != record.state);
            is_from_segment(record) && last.is_some_and(|known| known.state == record.state)
        };
        records.iter().filter(|record| !repeats(record)).cloned().collect()
    }

    pub(crate) fn is_visitor(&self) -> bool {
        Section::stored_bytes(&self.identity) <= VISITOR_IDENTITY_BYTES_MAX && self.identity.anonymous
    }
}

fn is_from_segment(record: &ConsentRecord) -> bool {
    record.source.as_deref() == Some(SEGMENT_SOURCE)
}

/// Whether a caller other than an SDK writes to the record by its id. Reads, timers, receipts and the scans of campaigns do not.
fn names_a_person(command: &Command) -> bool {
    match command {
        Command::Events(events) => events.iter().any(|event| event.source != SEGMENT_SOURCE),
        Command::PatchTags(patch) => patch.source != SEGMENT_SOURCE,
        Command::ImportRow(row) => row.columns.source != SEGMENT_SOURCE,
        Command::PutConsents(records) => !records.iter().all(is_from_segment),
        Command::Decide(request) => request.direction == Direction::Inbound,
        Command::ReceiveText(_) | Command::PutOverride(_) | Command::RecordExternalContact(_) => true,
        Command::Identity(step) => {
            matches!(**step, IdentityStep::NoteAlias { .. } | IdentityStep::OpenMerge { .. })
        }
        _ => false,
    }
}
