//! States that a source has sent in words that no mapping explains.
//!
//! Such a word may be an opt-out. Its record therefore withholds marketing, whatever its time and whatever other sources say, until
//! its own source sends another record for that purpose and channel.

use super::Consents;
use playbook::base::case_folding::is_same_name;
use playbook::base::consent::{ConsentRecord, MARKETING};

impl Consents {
    /// Whether an unreadable state withholds this purpose.
    pub(super) fn is_in_doubt(&self, purpose: &str) -> bool {
        self.unreadable()
            .any(|record| is_same_name(purpose, MARKETING) || is_same_name(purpose, &record.purpose))
    }

    /// The records with an [unreadable word](ConsentRecord::unreadable_word).
    pub fn unreadable(&self) -> impl Iterator<Item = &ConsentRecord> {
        self.records.iter().filter(|record| record.unreadable_word().is_some())
    }

    /// The unreadable record that this one replaces.
    pub(crate) fn unreadable_before(&self, record: &ConsentRecord) -> Option<&ConsentRecord> {
        self.unreadable().find(|earlier| {
            earlier.source == record.source
                && is_same_name(&earlier.purpose, &record.purpose)
                && is_same_name(&earlier.channel, &record.channel)
        })
    }

    pub(crate) fn remove_unreadable(&mut self, record: &ConsentRecord) {
        self.records.retain(|other| other != record);
    }
}
