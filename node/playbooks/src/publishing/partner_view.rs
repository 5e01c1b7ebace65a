//! Restricts a partner's view of the playbook to some keys of its own offers, and redacts diagnostics accordingly.

use node_api::playbook::MistakeAnswer;
use node_api::proposal::PARTNER_KEYS;
use playbook::offer::Offer;
use playbook::{Partner, Playbook, Rule, Tag};
use serde_json::Value as Json;
use std::collections::HashSet;

/// The part of the playbook that one partner may see.
#[derive(Clone, Copy)]
pub(crate) struct PartnerView<'a> {
    pub(crate) playbook: &'a Playbook,
    pub(crate) partner: &'a Partner,
}

impl PartnerView<'_> {
    pub(crate) fn owner(self) -> String {
        format!("partner:{}", self.partner.id)
    }

    /// Whether the playbook's files define this offer with the partner as its owner.
    pub(crate) fn owns(self, id: &str) -> bool {
        self.playbook.declares_offer(id)
            && self.playbook.offer(id).is_some_and(|offer| *offer.owner == *self.owner())
    }

    /// Whether an offer's rules read a private tag. The partner then neither sees nor changes them.
    pub(crate) fn has_private_rules(self, offer: &Offer) -> bool {
        let rules = offer.rules();
        rules
            .flat_map(Rule::reads_tags)
            .any(|tag| self.playbook.tags.get(&tag).is_some_and(|tag| tag.private))
    }

    /// The keys of an offer that the partner sees and sets.
    pub(crate) fn keys(self, id: &str) -> Vec<&'static str> {
        let is_locked = self.playbook.offer(id).is_some_and(|offer| self.has_private_rules(offer));
        PARTNER_KEYS.into_iter().filter(|key| !is_locked || *key != "rules").collect()
    }

    /// Applies the partner's proposed keys to the published offer, or to an empty one if the offer is new.
    pub(crate) fn merge(self, id: &str, published: Option<&Json>, proposed: &Json) -> Json {
        let mut item = published.and_then(Json::as_object).cloned().unwrap_or_default();
        for key in self.keys(id) {
            match proposed.get(key) {
                Some(value) => item.insert(key.to_owned(), value.clone()),
                None => item.remove(key),
            };
        }
        item.insert("owner".to_owned(), self.owner().into());
        item.into()
    }

    /// The message and fix for an unknown or private tag. Both cases read the same, so that names can't be guessed.
    pub(crate) fn unreadable_tag(self) -> (String, String) {
        let tags = self.partner.tags.iter().filter_map(|number| self.playbook.tags.get(number));
        let ids = Vec::from_iter(tags.filter(|tag| !tag.private).map(|tag| &*tag.id));
        let fix =
            if ids.is_empty() { "leave it out".to_owned() } else { format!("use one of {}", ids.join(", ")) };
        (format!("partner {} may not read this tag, or it does not exist", self.partner.id), fix)
    }

    /// Rewrites a diagnostic that would reveal a private tag, a tag's values, or another partner. `input_words` are the words that the
    /// partner sent, and `tag` is [`MistakeAnswer::tag`]. The result depends on the names in the diagnostic, not on its wording.
    pub(crate) fn redact(
        self,
        message: &mut String,
        fix: &mut String,
        tag: Option<&str>,
        input_words: &HashSet<&str>,
    ) {
        let is_granted = |tag: &Tag| self.partner.tags.contains(&tag.number);
        let is_unreadable = |id: &str| !self.playbook.tag(id).is_some_and(is_granted);
        let is_hidden = |tag: &Tag| tag.private && !(is_granted(tag) && input_words.contains(&*tag.id));
        let is_other_partner = |word: &str| {
            let owner = self.playbook.offer(word).and_then(|offer| offer.owner.strip_prefix("partner:"));
            let name = owner.unwrap_or(word);
            *name != *self.partner.id && self.playbook.partners.iter().any(|other| *other.id == *name)
        };
        let is_internal = |word: &str| {
            self.playbook.audiences.contains_key(word)
                || self.playbook.offer(word).is_some() && !self.owns(word)
        };
        let mentions_hidden_tag =
            words(message).chain(words(fix)).filter_map(|word| self.playbook.tag(word)).any(is_hidden);
        if mentions_hidden_tag || tag.is_some_and(is_unreadable) || tag_references(message).any(is_unreadable)
        {
            (*message, *fix) = self.unreadable_tag();
        } else if words(message).any(|word| is_other_partner(word) && !input_words.contains(word)) {
            *message = "this does not fit another part of the playbook".to_owned();
            *fix = "ask the operator".to_owned();
        } else if words(fix).any(|word| is_other_partner(word) || is_internal(word)) {
            *fix = "check its spelling, or ask the operator".to_owned();
        }
    }

    /// Applies [`Self::redact`] to each diagnostic.
    pub(crate) fn redact_all(self, mut diagnostics: Vec<MistakeAnswer>, input: &str) -> Vec<MistakeAnswer> {
        let input_words = words(input).collect();
        for diagnostic in &mut diagnostics {
            let tag = diagnostic.tag.take();
            self.redact(&mut diagnostic.what, &mut diagnostic.fix, tag.as_deref(), &input_words);

            // Neither the check that failed nor its place may tell a private tag from an unknown one.
            let is_about_tag = diagnostic.what == self.unreadable_tag().0;
            if is_about_tag {
                "unreadable_tag".clone_into(&mut diagnostic.code);
            }
            let offer = diagnostic.item.as_deref().and_then(|item| item.strip_prefix("offers/"));
            let is_own = offer.is_some_and(|id| self.owns(id) || self.playbook.offer(id).is_none());
            if is_about_tag || !is_own {
                diagnostic.item = None;
                diagnostic.path = None;
            }
        }
        diagnostics.dedup();
        diagnostics
    }
}

/// The tags that a text quotes in rule syntax, as `t.NAME`.
fn tag_references(text: &str) -> impl Iterator<Item = &str> {
    let paths = text.split(|ch: char| !ch.is_alphanumeric() && !"_.".contains(ch));
    paths.filter_map(|path| path.strip_prefix("t.")?.split('.').next()).filter(|id| !id.is_empty())
}

pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|ch: char| !ch.is_alphanumeric() && !"_-".contains(ch))
}
