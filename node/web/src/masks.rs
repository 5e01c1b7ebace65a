//! Masks private tags and personal data for a caller. Handlers leave all such decisions to the [`TagMask`].
//!
//! A private tag is *hidden* from everybody but admins and the team that owns it. A `string` tag is *identifying*. Views, rules and
//! examples are masked here, counts in [`counts`], the scores of decisions in `scores`, and drafts in [`drafts`]. Texts, scripts and
//! reasons need no masking, because the engine omits private tags when it generates them.

pub mod counts;
pub mod drafts;
pub mod runs;
mod scores;

use crate::Core;
use crate::access::caller::Caller;
use crate::access::rights::Right;
use crate::error::Problem;
use actix_web::{HttpMessage, HttpRequest};
use node_api::customer::CustomerAnswer;
use playbook::{Name, Playbook, Rule, Tag, TagKind, TagNumber};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::sync::Arc;

/// Hides the playbook's tags that a caller may not see.
#[derive(Clone)]
pub struct TagMask {
    playbook: Option<Arc<Playbook>>,
    caller: Caller,
}

/// The part of a tag's declaration that determines who may see it. Stored with results that outlive their draft.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TagAccess {
    number: TagNumber,
    private: bool,
    owner_team: Option<Name>,
}

impl TagAccess {
    pub fn from_tag(tag: &Tag) -> Self {
        let owner_team = tag.governance.as_ref().and_then(|governance| governance.owner_team.clone());
        TagAccess { number: tag.number, private: tag.private, owner_team }
    }
}

impl TagMask {
    pub fn new(caller: Caller, playbook: Option<Arc<Playbook>>) -> Self {
        TagMask { playbook, caller }
    }

    /// The mask for a request's caller under the active playbook.
    pub fn from_request(request: &HttpRequest, core: &Core) -> Self {
        let caller = request.extensions().get::<Caller>().cloned().unwrap_or(Caller::Unauthenticated);
        TagMask::new(caller, core.node.playbook().map(|active| active.playbook))
    }

    /// Whether there is anything that the caller may not see.
    pub fn hides_any(&self) -> bool {
        self.tags().any(|tag| self.hides(tag))
    }

    /// Removes the values of hidden tags from a view.
    pub fn apply(&self, mut view: CustomerAnswer) -> CustomerAnswer {
        for tag in self.tags().filter(|tag| self.hides(tag)) {
            if let Some(tag_view) = view.tags.get_mut(&tag.id) {
                (tag_view.value, tag_view.hidden) = (Json::Null, Some(true));
            }
            view.predictions.retain(|prediction| prediction.id != tag.id);
            for prediction in &mut view.predictions {
                prediction.reasons.retain(|reason| reason.tag != tag.id);
            }
        }
        view
    }

    /// Whether a segment's sample customers may show this tag's value.
    pub fn shows_in_example(&self, tag: &Tag) -> bool {
        !tag.private && (!is_identifying(tag) || self.caller.has_right(Right::List))
    }

    /// Rejects a rule that selects customers by a hidden tag, since the matches would reveal the tag.
    pub fn check_rule(&self, rule: &Rule) -> Result<(), Problem> {
        match self.tags_by_number(rule.reads_tags()).find(|tag| self.hides(tag)) {
            None => Ok(()),
            Some(tag) => Err(forbidden(format!(
                "the rule reads the private tag {}, which this token may not see; leave the tag out of the rule",
                tag.id
            ))),
        }
    }

    /// Whether the caller may not see this tag. A partner sees only those that the playbook grants it, and no private one.
    pub fn hides(&self, tag: &Tag) -> bool {
        self.denies(&TagAccess::from_tag(tag))
    }

    /// Whether the active playbook hides the tag with this id, whatever type a draft gives it.
    pub fn hides_id(&self, id: &str) -> bool {
        self.playbook.as_ref().and_then(|playbook| playbook.tag(id)).is_some_and(|tag| self.hides(tag))
    }

    fn denies(&self, tag: &TagAccess) -> bool {
        if let Some(name) = self.caller.partner() {
            let mut partners = self.playbook.iter().flat_map(|playbook| &playbook.partners);
            return tag.private
                || !partners.any(|partner| partner.id == *name && partner.tags.contains(&tag.number));
        }
        tag.private && !self.caller.may_see_private(tag.owner_team.as_ref())
    }

    /// Like `hides`, for a tag of a draft, which can't unhide what the active playbook hides.
    pub fn hides_in_draft(&self, tag: &TagAccess) -> bool {
        self.denies(tag) || self.tags_by_number(std::iter::once(tag.number)).any(|tag| self.hides(tag))
    }

    /// Rejects a rule's tags if one is hidden and another can identify a person.
    fn check_combination(&self, tags: &[&Tag]) -> Result<(), Problem> {
        for hidden in tags.iter().filter(|tag| self.hides(tag)) {
            if let Some(other) = tags.iter().find(|tag| is_identifying(tag) && tag.number != hidden.number) {
                return Err(forbidden(format!(
                    "a rule reads the private tag {} together with {}, which can identify a person; leave one of them out",
                    hidden.id, other.id
                )));
            }
        }
        Ok(())
    }

    fn tags(&self) -> impl Iterator<Item = &Tag> {
        self.playbook.iter().flat_map(|playbook| playbook.tags.values())
    }

    fn tags_by_number(&self, numbers: impl Iterator<Item = TagNumber>) -> impl Iterator<Item = &Tag> {
        numbers.filter_map(|number| self.playbook.as_ref()?.tags.get(&number))
    }
}

fn is_identifying(tag: &Tag) -> bool {
    tag.kind == TagKind::Text
}

fn forbidden(detail: String) -> Problem {
    Problem::forbidden("forbidden", detail)
}
