//! Drafts that use a hidden tag differently from the active playbook. Nobody has approved a draft, and its author can make it print
//! a tag or test it.
//!
//! The two are compared as their authors wrote them, so every section is covered, also one that is added later.

use super::counts::Rounding;
use super::{TagMask, forbidden};
use crate::error::Problem;
use actix_web::HttpRequest;
use engine::customer::Customer;
use playbook::{Playbook, Rule, Tag, TagNumber, Timestamp};
use serde_json::Value as Json;
use std::collections::{BTreeSet, HashMap, HashSet};

/// How a draft uses hidden tags in ways that the active playbook does not. The default: in none.
#[derive(Debug, Default)]
pub struct DraftUse {
    /// The hidden tags that a new or changed part names.
    tags: BTreeSet<TagNumber>,
    /// Why the draft may not be used to count.
    refusal: Option<Problem>,
}

impl TagMask {
    /// Compares a draft with the active playbook, both as documents. Takes a while for a large catalogue.
    pub fn draft_use(&self, active: &Json, draft: &Json) -> DraftUse {
        let audiences = self.tags_by_audience();
        let key = |(owner, part): (String, &Json)| (owner, part.to_string());
        let names_hidden = |(_, part): &(String, &Json)| {
            strings(part).into_iter().any(|text| self.named_in(text, &audiences).any(|tag| self.hides(tag)))
        };
        let known: HashSet<_> = parts(active).filter(names_hidden).map(key).collect();
        let changed = parts(draft).filter(names_hidden).filter(|part| !known.contains(&key(part.clone())));
        let mut found = DraftUse::default();
        for text in changed.flat_map(|(_, part)| strings(part)) {
            let named: Vec<&Tag> = self.named_in(text, &audiences).collect();
            found.tags.extend(named.iter().filter(|tag| self.hides(tag)).map(|tag| tag.number));
            found.refusal = found.refusal.or_else(|| self.check_together(&named).err());
        }
        found
    }

    /// How to report counts under a draft. Audits the request if the draft adds a use of a hidden tag.
    ///
    /// # Errors
    /// 403 `forbidden` for a new rule that reads a hidden and an identifying tag.
    pub fn count_draft(
        &self,
        request: &HttpRequest,
        used: DraftUse,
        draft: &Playbook,
    ) -> Result<Rounding, Problem> {
        let rounding = self.audited(request, self.declared(used.tags.iter().copied()), &draft.id);
        used.refusal.map_or(Ok(rounding), Err)
    }

    /// Rejects a draft that adds a use of a hidden tag, for results that can't be rounded.
    pub fn check_draft(&self, used: &DraftUse) -> Result<(), Problem> {
        self.declared(used.tags.iter().copied()).next().map_or(Ok(()), |tag| {
            Err(forbidden(format!(
                "the draft changes how the private tag {} is used; ask an admin or the team that owns the tag to run this",
                tag.id
            )))
        })
    }

    /// The tags that each active audience reads. An audience that a draft adds or changes is a changed part itself.
    fn tags_by_audience(&self) -> HashMap<&str, Vec<&Tag>> {
        let mut tags = HashMap::new();
        let Some(playbook) = &self.playbook else { return tags };
        let scope = playbook.scope();
        for id in playbook.audiences.keys() {
            if let Ok(rule) = Rule::compile(&format!("in_audience('{id}')"), &scope) {
                tags.insert(&**id, self.declared(rule.reads_tags()).collect());
            }
        }
        tags
    }

    /// The tags that a text names: all of it, a word behind `t.` as rules and placeholders have it, or through an audience.
    fn named_in<'a>(
        &'a self,
        text: &'a str,
        audiences: &'a HashMap<&'a str, Vec<&'a Tag>>,
    ) -> impl Iterator<Item = &'a Tag> {
        // An escape can spell any id.
        let is_named = move |id: &str| text.contains('\\') || text.split(['\'', '"']).any(|part| part == id);
        let called = text.contains("in_audience").then_some(audiences).into_iter().flatten();
        let of_audiences = called.filter(move |(id, _)| is_named(id)).flat_map(|(_, tags)| tags).copied();
        let words = text
            .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
            .filter(|word| !word.is_empty());
        // A comment may stand between the two.
        let has_comment = text.contains("//");
        let pairs = words.clone().zip(words.skip(1));
        let of_tags = pairs.filter_map(move |(before, word)| (has_comment || before == "t").then_some(word));
        of_tags.chain([text.trim()]).filter_map(|id| self.playbook.as_ref()?.tag(id)).chain(of_audiences)
    }
}

impl DraftUse {
    /// Takes the tags out of a copy of a customer, so that a preview sees them as missing. Models lose the inputs that give them.
    pub fn withhold(&self, customer: &mut Customer, draft: &Playbook) {
        let mut withheld = self.tags.clone();
        // Once for each model, since one may read the answer of another.
        for _ in &draft.models {
            let models = draft.models.iter().filter(|model| withheld.contains(&model.tag));
            let inputs: Vec<_> = models.flat_map(|model| &model.inputs).map(|input| input.tag).collect();
            withheld.extend(inputs);
        }
        for number in withheld {
            customer.derivations.remove(number);
            customer.tags.remove(number, Timestamp::from_ms(i64::MAX));
        }
    }
}

/// The units that are compared, each with its owner: the items of a section, and of an offer each key, so that a new title does not
/// count as a new rule.
fn parts(document: &Json) -> impl Iterator<Item = (String, &Json)> {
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
