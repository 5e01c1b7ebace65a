//! Tags that require a specific consent. Without it they are rejected, ignored and deleted.
//!
//! Consent to profiling is separate and covers all tags in a decision. For lawful bases, see [`playbook::lawful`].

use crate::profile::ProfileMut;
use crate::state::Customer;
use playbook::base::command_error::CommandError;
use playbook::{Playbook, Tag, TagNumber, Timestamp};

impl ProfileMut<'_> {
    /// Deletes tags whose consent has ended, regardless of their source.
    pub(crate) fn purge_tags_without_basis(&mut self, playbook: &Playbook, now: Timestamp) {
        for number in &playbook.consent_tags {
            let Some(tag) = playbook.tags.get(number) else { continue };
            let is_stored =
                self.tags.get(*number).is_some() || self.derivations.tags().any(|stored| stored == *number);
            if !is_stored || self.may_use(tag, now) {
                continue;
            }
            self.remove_int_value(tag);
            self.derivations_mut().remove(*number);
            self.tags_mut().remove(*number, Timestamp::from_ms(i64::MAX));
            self.record_tag_change(*number, playbook);
            self.rescore(playbook, now);
        }
    }
}

impl Customer {
    /// Rejects a direct write to a tag that lacks its lawful basis.
    pub(crate) fn check_lawful_basis(&self, tag: &Tag, now: Timestamp) -> Result<(), CommandError> {
        match &tag.basis {
            Some(basis) if !self.may_use(tag, now) => Err(CommandError::new(
                "no_lawful_basis",
                format!("tag {} requires {basis}, which is not in effect", tag.id),
            )),
            _ => Ok(()),
        }
    }

    /// Tags that currently lack their lawful basis.
    pub fn tags_without_basis(&self, playbook: &Playbook, now: Timestamp) -> Vec<TagNumber> {
        let lacks_basis =
            |number: &&TagNumber| playbook.tags.get(number).is_some_and(|tag| !self.may_use(tag, now));
        playbook.consent_tags.iter().filter(lacks_basis).copied().collect()
    }

    /// Whether events may write to the tag.
    pub(crate) fn may_write_tag(&self, number: TagNumber, playbook: &Playbook, now: Timestamp) -> bool {
        let needs_consent = playbook.consent_tags.binary_search(&number).is_ok();
        !needs_consent || playbook.tags.get(&number).is_none_or(|tag| self.may_use(tag, now))
    }
}
