//! A playbook's channels, purposes and owners, with their canonical spellings.
//!
//! Decision requests, consents, contacts and replies are all normalised here. An unknown name is rejected in a request or a
//! grant. Opt-outs and past contacts are never dropped: they apply to everything that the name could mean.

use crate::base::case_folding::{fold_name, is_same_name};
use crate::base::command_error::CommandError;
use crate::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState};
use crate::base::decision_request::DecisionRequest;
use crate::base::nearest::{nearest, typo_correction};
use crate::base::value::Name;
use crate::channels::PREFERRED;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Purposes with a meaning in consent and contact policy.
pub const PURPOSES: [&str; 6] = ["marketing", "service", "regulatory", "telesales", "location", "profiling"];
/// The owner of offers that belong to no partner.
pub const OWN: &str = "own";
/// Names that mean "all channels" in an opt-out, whether or not the playbook declares its channels.
const EVERY_CHANNEL: [&str; 3] = ["*", "all", "every"];
/// The maximum number of names listed in an error message.
const LISTED_MAX: usize = 12;

/// A playbook's channels, purposes and owners.
#[derive(Debug, Default)]
pub struct Vocabulary {
    /// The declared channels, or else those that offers name.
    pub channels: NameSet,
    /// The built-in purposes, and those that offers, journeys and tags name.
    pub purposes: NameSet,
    /// `own`, and partners.
    pub owners: NameSet,
    /// Whether every offer lists its channels, so that no other channel can show anything.
    pub is_bound_to_channels: bool,
    /// Purposes that messages need consent for.
    pub messaging_purposes: BTreeSet<Name>,
}

/// A set of names, looked up ignoring case and whitespace.
#[derive(Debug, Default)]
pub struct NameSet {
    /// The spellings of each case-folded name.
    names: BTreeMap<Box<str>, Vec<Name>>,
    /// Whether names outside the set are invalid.
    pub is_closed: bool,
}

impl NameSet {
    /// Keeps the first spelling of each name.
    pub fn from_names<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut list = NameSet { names: BTreeMap::new(), is_closed: true };
        for name in names {
            list.names.entry(fold_name(name).into()).or_insert_with(|| vec![name.into()]);
        }
        list
    }

    /// Keeps all spellings: declared names that differ only in case or whitespace are distinct.
    pub fn from_declared<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut list = NameSet { names: BTreeMap::new(), is_closed: true };
        for name in names {
            list.names.entry(fold_name(name).into()).or_default().push(name.into());
        }
        list
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.names.values().flatten().map(|name| &**name)
    }

    /// The playbook's spelling of a name.
    #[inline]
    pub fn find(&self, input: &str) -> Option<&Name> {
        let spellings = self.names.get(&*fold_name(input))?;
        spellings.iter().find(|spelling| ***spelling == *input).or_else(|| spellings.first())
    }

    /// The playbook's spelling of a name, or the input if the name is unknown.
    #[inline]
    pub fn canonical(&self, input: &Name) -> Name {
        Name::clone(self.find(input).unwrap_or(input))
    }

    /// Whether the name is unknown.
    #[inline]
    pub fn is_unknown(&self, input: &str) -> bool {
        self.is_closed && self.find(input).is_none()
    }

    /// A suggested replacement for an unknown name.
    pub fn suggestion(&self, input: &str) -> String {
        let names = || self.iter().filter(|name| !name.is_empty());
        match nearest(input, names()) {
            Some(suggestion) => format!("did you mean {suggestion}?"),
            None => format!("known values are {}", names().take(LISTED_MAX).collect::<Vec<_>>().join(", ")),
        }
    }
}

impl Vocabulary {
    /// Normalises the names in a decision request.
    #[inline]
    pub fn normalize_request<'a>(
        &self,
        request: &'a DecisionRequest,
    ) -> Result<Cow<'a, DecisionRequest>, CommandError> {
        let channel = self.normalize_channel(&request.channel)?;
        let purpose = match &request.purpose {
            Some(purpose) if self.purposes.is_unknown(purpose) => return Err(self.unknown_purpose(purpose)),
            purpose => purpose.as_ref().map(|purpose| self.purposes.canonical(purpose)),
        };
        Ok(if channel == request.channel && purpose == request.purpose {
            Cow::Borrowed(request)
        } else {
            Cow::Owned(DecisionRequest { channel, purpose, ..request.clone() })
        })
    }

    /// Normalises a request's channel, which may be the pseudo-channel `preferred`.
    pub fn normalize_channel(&self, input: &Name) -> Result<Name, CommandError> {
        if is_same_name(input, PREFERRED) {
            return Ok(PREFERRED.into());
        }
        let is_known = self.channels.find(input).is_some();
        if is_known || !self.channels.is_closed && !self.is_bound_to_channels {
            Ok(self.channels.canonical(input))
        } else {
            Err(self.unknown_channel(input))
        }
    }

    /// Normalises the known names in a consent record.
    pub fn normalize_consent(&self, record: &ConsentRecord) -> ConsentRecord {
        let channel = if is_same_name(&record.channel, ANY_CHANNEL) {
            ANY_CHANNEL.into()
        } else {
            self.channels.canonical(&record.channel)
        };
        ConsentRecord { purpose: self.purposes.canonical(&record.purpose), channel, ..record.clone() }
    }

    /// The error for a grant with an unknown purpose or channel.
    pub fn grant_error(&self, record: &ConsentRecord) -> Option<CommandError> {
        if record.state != ConsentState::Granted {
            None
        } else if self.purposes.is_unknown(&record.purpose) {
            Some(self.unknown_purpose(&record.purpose))
        } else {
            self.lacks_channel(&record.channel).then(|| self.unknown_channel(&record.channel))
        }
    }

    /// Expands an opt-out with an unknown purpose or channel to all that it could mean, except purposes that records in `siblings` name
    /// explicitly.
    pub fn expand_opt_out(&self, record: &ConsentRecord, siblings: &[ConsentRecord]) -> Vec<ConsentRecord> {
        let is_wildcard = EVERY_CHANNEL.contains(&&*fold_name(&record.channel));
        let lacks_purpose = self.purposes.is_unknown(&record.purpose);
        let lacks_channel = self.lacks_channel(&record.channel)
            || is_wildcard && self.channels.find(&record.channel).is_none();
        if !record.state.is_opt_out() || !lacks_purpose && !lacks_channel {
            return Vec::new();
        }
        let purposes = if lacks_purpose {
            self.candidate_purposes(&record.purpose, siblings)
        } else {
            vec![self.purposes.canonical(&record.purpose)]
        };
        let channel = if lacks_channel { ANY_CHANNEL.into() } else { self.normalize_consent(record).channel };
        let basis = format!("said of {} by {}", record.purpose, record.channel);
        let to_record = |purpose| ConsentRecord {
            purpose,
            channel: Name::clone(&channel),
            basis: Some(basis.clone()),
            ..record.clone()
        };
        purposes.into_iter().map(to_record).collect()
    }

    /// A typo resolves to one purpose. Any other unknown name could mean every messaging purpose.
    fn candidate_purposes(&self, input: &str, siblings: &[ConsentRecord]) -> Vec<Name> {
        if let Some(corrected) = typo_correction(input, PURPOSES) {
            return vec![corrected.into()];
        }
        let is_named = |purpose: &&Name| siblings.iter().any(|other| is_same_name(&other.purpose, purpose));
        self.messaging_purposes.iter().filter(|purpose| !is_named(purpose)).cloned().collect()
    }

    /// Whether the playbook declares its channels, and not this one.
    #[inline]
    pub fn lacks_channel(&self, channel: &str) -> bool {
        !is_same_name(channel, ANY_CHANNEL) && self.channels.is_unknown(channel)
    }

    fn unknown_channel(&self, input: &str) -> CommandError {
        let detail = format!("the playbook has no channel {input}; {}", self.channels.suggestion(input));
        CommandError { code: "unknown_channel", detail }
    }

    fn unknown_purpose(&self, input: &str) -> CommandError {
        let detail = format!("the playbook has no purpose {input}; {}", self.purposes.suggestion(input));
        CommandError { code: "unknown_purpose", detail }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_ignores_case_and_declared_names_stay_distinct() {
        let names = NameSet::from_names(["marketing", "Marketing", "service"]);
        let find = |list: &NameSet, input: &str| list.find(input).map(|name| name.to_string());
        assert_eq!(find(&names, "Marketing").as_deref(), Some("marketing"));
        assert_eq!(find(&names, "market"), None);
        let channels = NameSet::from_declared(["SMS", "app", "sms"]);
        for (input, expected) in [("SMS", "SMS"), ("sms", "sms"), ("Sms", "SMS"), ("App", "app")] {
            assert_eq!(find(&channels, input).as_deref(), Some(expected), "{input}");
        }
    }

    #[test]
    fn an_unknown_name_gets_the_nearest_as_a_suggestion() {
        let names = NameSet::from_names(["sms", "app", ""]);
        assert_eq!(names.suggestion("SMSS"), "did you mean sms?");
        assert_eq!(names.suggestion("letter"), "known values are app, sms");
        assert!(names.is_unknown("letter") && !names.is_unknown("App"));
    }
}
