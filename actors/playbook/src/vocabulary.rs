//! A playbook's channels, purposes and owners, with their canonical spellings.
//!
//! Decision requests, consents, contacts and replies are all normalised here. An unknown name is rejected in a request or a
//! grant. Opt-outs and past contacts are never dropped: they apply to everything that the name could mean.

use crate::base::case_folding::{fold_name, is_same_name};
use crate::base::command_error::CommandError;
use crate::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState};
use crate::base::decision_request::DecisionRequest;
use crate::base::nearest::{nearest, typo_of};
use crate::base::value::Name;
use crate::channels::PREFERRED;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Purposes with a meaning in consent and contact policy.
pub const PURPOSES: [&str; 6] = ["marketing", "service", "regulatory", "telesales", "location", "profiling"];
/// The owner of offers that belong to no partner.
pub const OWN: &str = "own";
/// No channel is called so, whether channels are declared or not.
const EVERY_CHANNEL: [&str; 3] = ["*", "all", "every"];
/// Words listed in a message at most.
const LISTED_MAX: usize = 12;

/// The words of a playbook.
#[derive(Debug, Default)]
pub struct Vocabulary {
    /// Channels: those that are declared, else those that offers name.
    pub channels: WordList,
    /// Purposes: those with a meaning of their own, and those that offers, journeys and tags name.
    pub purposes: WordList,
    /// `own`, and partners.
    pub owners: WordList,
    /// Whether each offer names its channels: then nothing can be shown in another one.
    pub is_bound_to_channels: bool,
    /// Purposes that messages need consent for.
    pub of_messages: BTreeSet<Name>,
}

/// Words of one kind, found in any spelling.
#[derive(Debug, Default)]
pub struct WordList {
    /// By the form that all spellings share.
    words: BTreeMap<Box<str>, Vec<Name>>,
    /// Whether there are no others.
    pub is_closed: bool,
}

impl WordList {
    /// These words, each in the spelling that comes first.
    pub fn of<'a>(words: impl IntoIterator<Item = &'a str>) -> Self {
        let mut list = WordList { words: BTreeMap::new(), is_closed: true };
        for word in words {
            list.words.entry(fold_name(word).into()).or_insert_with(|| vec![word.into()]);
        }
        list
    }

    /// Names that are declared: two that differ in spelling alone are two things.
    pub fn of_declared<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut list = WordList { words: BTreeMap::new(), is_closed: true };
        for name in names {
            list.words.entry(fold_name(name).into()).or_default().push(name.into());
        }
        list
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.words.values().flatten().map(|word| &**word)
    }

    /// The word as the playbook writes it.
    #[inline]
    pub fn find(&self, written: &str) -> Option<&Name> {
        let spellings = self.words.get(&*fold_name(written))?;
        spellings.iter().find(|known| ***known == *written).or_else(|| spellings.first())
    }

    /// The word as the playbook writes it; as it was written, where the playbook has no such word.
    #[inline]
    pub fn spelt(&self, written: &Name) -> Name {
        Name::clone(self.find(written).unwrap_or(written))
    }

    /// Whether the name is unknown.
    #[inline]
    pub fn lacks(&self, written: &str) -> bool {
        self.is_closed && self.find(written).is_none()
    }

    /// A suggested replacement for an unknown name.
    pub fn suggestion(&self, written: &str) -> String {
        let words = || self.iter().filter(|word| !word.is_empty());
        match nearest(written, words()) {
            Some(near) => format!("did you mean {near}?"),
            None => format!("known values are {}", words().take(LISTED_MAX).collect::<Vec<_>>().join(", ")),
        }
    }
}

impl Vocabulary {
    /// Normalises the names in a decision request.
    #[inline]
    pub fn question<'a>(&self, asked: &'a DecisionRequest) -> Result<Cow<'a, DecisionRequest>, CommandError> {
        let channel = self.channel(&asked.channel)?;
        let purpose = match &asked.purpose {
            Some(purpose) if self.purposes.lacks(purpose) => return Err(self.unknown_purpose(purpose)),
            purpose => purpose.as_ref().map(|purpose| self.purposes.spelt(purpose)),
        };
        Ok(match channel == asked.channel && purpose == asked.purpose {
            true => Cow::Borrowed(asked),
            false => Cow::Owned(DecisionRequest { channel, purpose, ..asked.clone() }),
        })
    }

    /// A channel in which something can be shown, as the playbook writes it; the preferred one has no name of its own.
    pub fn channel(&self, written: &Name) -> Result<Name, CommandError> {
        if is_same_name(written, PREFERRED) {
            return Ok(PREFERRED.into());
        }
        let is_known = self.channels.find(written).is_some();
        match is_known || !self.channels.is_closed && !self.is_bound_to_channels {
            true => Ok(self.channels.spelt(written)),
            false => Err(self.unknown_channel(written)),
        }
    }

    /// Normalises the known names in a consent record.
    pub fn consent(&self, said: &ConsentRecord) -> ConsentRecord {
        let channel = match is_same_name(&said.channel, ANY_CHANNEL) {
            true => ANY_CHANNEL.into(),
            false => self.channels.spelt(&said.channel),
        };
        ConsentRecord { purpose: self.purposes.spelt(&said.purpose), channel, ..said.clone() }
    }

    /// The error for a grant with an unknown purpose or channel.
    pub fn grant_error(&self, said: &ConsentRecord) -> Option<CommandError> {
        if said.state != ConsentState::Granted {
            None
        } else if self.purposes.lacks(&said.purpose) {
            Some(self.unknown_purpose(&said.purpose))
        } else {
            self.lacks_channel(&said.channel).then(|| self.unknown_channel(&said.channel))
        }
    }

    /// Expands an opt-out with an unknown purpose or channel to all that it could mean, except purposes that records in `beside`
    /// name explicitly.
    pub fn meanings(&self, said: &ConsentRecord, beside: &[ConsentRecord]) -> Vec<ConsentRecord> {
        let means_every = EVERY_CHANNEL.contains(&&*fold_name(&said.channel));
        let lacks_purpose = self.purposes.lacks(&said.purpose);
        let lacks_channel =
            self.lacks_channel(&said.channel) || means_every && self.channels.find(&said.channel).is_none();
        let is_no = matches!(said.state, ConsentState::Denied | ConsentState::Withdrawn);
        if !is_no || !lacks_purpose && !lacks_channel {
            return Vec::new();
        }
        let purposes = match lacks_purpose {
            false => vec![self.purposes.spelt(&said.purpose)],
            true => self.purposes_meant(&said.purpose, beside),
        };
        let channel = if lacks_channel { ANY_CHANNEL.into() } else { self.consent(said).channel };
        let basis = format!("said of {} by {}", said.purpose, said.channel);
        let meant = |purpose| ConsentRecord {
            purpose,
            channel: Name::clone(&channel),
            basis: Some(basis.clone()),
            ..said.clone()
        };
        purposes.into_iter().map(meant).collect()
    }

    /// A typo resolves to one purpose. Any other unknown name could mean every messaging purpose.
    fn purposes_meant(&self, written: &str, beside: &[ConsentRecord]) -> Vec<Name> {
        if let Some(slip) = typo_of(written, PURPOSES) {
            return vec![slip.into()];
        }
        let is_named = |one: &&Name| beside.iter().any(|other| is_same_name(&other.purpose, one));
        self.of_messages.iter().filter(|one| !is_named(one)).cloned().collect()
    }

    #[inline]
    fn lacks_channel(&self, channel: &str) -> bool {
        !is_same_name(channel, ANY_CHANNEL) && self.channels.lacks(channel)
    }

    fn unknown_channel(&self, written: &str) -> CommandError {
        let detail = format!("the playbook has no channel {written}; {}", self.channels.suggestion(written));
        CommandError { code: "unknown_channel", detail }
    }

    fn unknown_purpose(&self, written: &str) -> CommandError {
        let detail = format!("the playbook has no purpose {written}; {}", self.purposes.suggestion(written));
        CommandError { code: "unknown_purpose", detail }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_found_in_any_spelling_and_declared_names_stay_apart() {
        let words = WordList::of(["marketing", "Marketing", "service"]);
        let found = |list: &WordList, written: &str| list.find(written).map(|word| word.to_string());
        assert_eq!(found(&words, "Marketing").as_deref(), Some("marketing"));
        assert_eq!(found(&words, "market"), None);
        let channels = WordList::of_declared(["SMS", "app", "sms"]);
        for (written, expected) in [("SMS", "SMS"), ("sms", "sms"), ("Sms", "SMS"), ("App", "app")] {
            assert_eq!(found(&channels, written).as_deref(), Some(expected), "{written}");
        }
    }

    #[test]
    fn an_unknown_word_gets_the_nearest_as_a_suggestion() {
        let words = WordList::of(["sms", "app", ""]);
        assert_eq!(words.suggestion("SMSS"), "did you mean sms?");
        assert_eq!(words.suggestion("letter"), "known values are app, sms");
        assert!(words.lacks("letter") && !words.lacks("App"));
    }
}
