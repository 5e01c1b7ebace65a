//! Drafts that use a hidden tag differently from the active playbook. Nobody has approved a draft, and its author can make it print
//! a tag or test it.
//!
//! Both are compared as source documents, so every section is covered, including any added later.

use super::counts::Rounding;
use super::{TagMask, forbidden};
use crate::error::Problem;
use actix_web::HttpRequest;
use engine::state::Customer;
use playbook::{Playbook, Rule, Tag, TagKind, TagNumber, Timestamp};
use serde_json::Value as Json;
use std::collections::{BTreeSet, HashMap, HashSet};

/// A draft's uses of hidden tags that the active playbook lacks. The default has none.
#[derive(Debug, Default)]
pub struct HiddenTagUsage {
    /// The hidden tags that a new or changed fragment of the document references.
    tags: BTreeSet<TagNumber>,
    /// The error to return if the draft is used for a count.
    refusal: Option<Problem>,
}

impl TagMask {
    /// Compares a draft with the active playbook, both as documents. Takes a while for a large catalogue.
    pub fn hidden_tag_usage(&self, active: &Json, draft: &Json) -> HiddenTagUsage {
        let audiences = self.tags_by_audience();
        let key = |(owner, fragment): (String, &Json)| (owner, fragment.to_string());
        let references_hidden = |(_, fragment): &(String, &Json)| {
            strings(fragment)
                .into_iter()
                .any(|text| self.tags_referenced_in(text, &audiences).any(|tag| self.hides(tag)))
        };
        let active_fragments: HashSet<_> = fragments(active).filter(references_hidden).map(key).collect();
        let changed = fragments(draft)
            .filter(references_hidden)
            .filter(|fragment| !active_fragments.contains(&key(fragment.clone())));
        let mut usage = HiddenTagUsage::default();
        for text in changed.flat_map(|(_, fragment)| strings(fragment)) {
            let referenced: Vec<&Tag> = self.tags_referenced_in(text, &audiences).collect();
            usage.tags.extend(referenced.iter().filter(|tag| self.hides(tag)).map(|tag| tag.number));
            usage.refusal = usage.refusal.or_else(|| self.check_combination(&referenced).err());
        }
        usage
    }

    /// The rounding for counts under a draft. Audits the request if the draft adds a use of a hidden tag.
    ///
    /// # Errors
    /// 403 `forbidden` for a new rule that reads a hidden and an identifying tag.
    pub fn rounding_for_draft(
        &self,
        request: &HttpRequest,
        usage: HiddenTagUsage,
        draft: &Playbook,
    ) -> Result<Rounding, Problem> {
        let rounding =
            self.audit_and_round(request, self.tags_by_number(usage.tags.iter().copied()), &draft.id);
        usage.refusal.map_or(Ok(rounding), Err)
    }

    /// Rejects a draft that adds a use of a hidden tag, for results that can't be rounded.
    pub fn check_draft(&self, usage: &HiddenTagUsage) -> Result<(), Problem> {
        self.tags_by_number(usage.tags.iter().copied()).next().map_or(Ok(()), |tag| {
            Err(forbidden(format!(
                "the draft changes how the private tag {} is used; ask an admin or the team that owns the tag to run this",
                tag.id
            )))
        })
    }

    /// The tags that each active audience reads. An audience that a draft adds or changes counts as a changed fragment itself.
    fn tags_by_audience(&self) -> HashMap<&str, Vec<&Tag>> {
        let mut tags = HashMap::new();
        let Some(playbook) = &self.playbook else { return tags };
        let scope = playbook.scope();
        for id in playbook.audiences.keys() {
            if let Ok(rule) = Rule::compile(&format!("in_audience('{id}')"), &scope) {
                tags.insert(&**id, self.tags_by_number(rule.reads_tags()).collect());
            }
        }
        tags
    }

    /// The tags that a text references: as the whole text, after `t.` as in rules and placeholders, or through an audience.
    fn tags_referenced_in<'a>(
        &'a self,
        text: &'a str,
        audiences: &'a HashMap<&'a str, Vec<&'a Tag>>,
    ) -> impl Iterator<Item = &'a Tag> {
        // An escape sequence could encode any id, so it matches all audiences.
        let is_named =
            move |id: &str| text.contains('\\') || text.split(['\'', '"']).any(|literal| literal == id);
        let candidates = text.contains("in_audience").then_some(audiences).into_iter().flatten();
        let audience_tags =
            candidates.filter(move |(id, _)| is_named(id)).flat_map(|(_, tags)| tags).copied();
        let tokens =
            text.split(|ch: char| !ch.is_alphanumeric() && ch != '_').filter(|token| !token.is_empty());
        // A comment may separate `t.` from the tag's id.
        let has_comment = text.contains("//");
        let pairs = tokens.clone().zip(tokens.skip(1));
        let tag_ids =
            pairs.filter_map(move |(previous, token)| (has_comment || previous == "t").then_some(token));
        tag_ids.chain([text.trim()]).filter_map(|id| self.playbook.as_ref()?.tag(id)).chain(audience_tags)
    }
}

impl HiddenTagUsage {
    /// Removes the tags from a copy of a customer, so that a preview sees them as missing. The inputs of models and formulas that compute them are
    /// removed too.
    pub fn withhold(&self, customer: &mut Customer, draft: &Playbook) {
        let mut withheld = self.tags.clone();
        for computed in self.tags.iter().filter_map(|tag| draft.computed.get(*tag)) {
            withheld.extend(&computed.inputs);
        }
        // A tag that was an `int` has values under both of its numbers.
        let ids: BTreeSet<_> = withheld.iter().filter_map(|number| draft.dictionary.id(*number)).collect();
        for kind in [TagKind::Int, TagKind::Number] {
            withheld.extend(ids.iter().filter_map(|id| draft.dictionary.number(id, kind)));
        }
        for number in withheld {
            customer.derivations.remove(number);
            customer.tags.remove(number, Timestamp::from_ms(i64::MAX));
        }
    }
}

/// The units that are compared, each with its owner: the items of a section, or each key of an offer, so that a new title does not count as
/// a new rule.
fn fragments(document: &Json) -> impl Iterator<Item = (String, &Json)> {
    document.as_object().into_iter().flatten().flat_map(|(section, value)| {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        items.iter().flat_map(move |item| match item.as_object().filter(|_| section == "offers") {
            Some(keys) => keys.iter().map(|(key, value)| (format!("{}.{key}", item["id"]), value)).collect(),
            None => vec![(section.clone(), item)],
        })
    })
}

fn strings(json: &Json) -> Vec<&str> {
    match json {
        Json::String(text) => vec![text],
        Json::Array(items) => items.iter().flat_map(strings).collect(),
        Json::Object(fields) => fields.values().flat_map(strings).collect(),
        Json::Null | Json::Bool(_) | Json::Number(_) => Vec::new(),
    }
}
