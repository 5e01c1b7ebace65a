//! Private tags, hidden from whoever may not see them: an admin sees all, a team its own.
//!
//! What a customer decides by itself never tells private tags to anybody: explanations and the words for agents leave them out where
//! they are made. This is for what shows tags as they are.

use crate::access::caller::Caller;
use crate::error::Problem;
use actix_web::http::StatusCode;
use actors::playbook::{Playbook, Rule, Tag};
use node_api::customer::CustomerAnswer;
use serde_json::Value as Json;
use std::sync::Arc;

/// What a caller may not see of a playbook's tags.
pub struct TagMask {
    playbook: Option<Arc<Playbook>>,
    caller: Caller,
}

impl TagMask {
    /// The mask for this caller.
    #[must_use]
    pub fn of(caller: Caller, playbook: Option<Arc<Playbook>>) -> Self {
        TagMask { playbook, caller }
    }

    fn hides(&self, tag: &Tag) -> bool {
        let owner_team = tag.governance.as_ref().and_then(|governance| governance.owner_team.as_ref());
        tag.private && !self.caller.may_see_private(owner_team)
    }

    /// Whether there is anything that the caller may not see.
    #[must_use]
    pub fn hides_something(&self) -> bool {
        self.playbook.iter().flat_map(|playbook| playbook.tags.values()).any(|tag| self.hides(tag))
    }

    /// Takes the values of hidden tags out of a view.
    #[must_use]
    pub fn apply(&self, mut answer: CustomerAnswer) -> CustomerAnswer {
        let tags = self.playbook.iter().flat_map(|playbook| playbook.tags.values());
        for tag in tags.filter(|tag| self.hides(tag)) {
            if let Some(shown) = answer.tags.get_mut(&tag.id) {
                (shown.value, shown.hidden) = (Json::Null, Some(true));
            }
        }
        answer
    }

    /// Refuses a rule that reads a hidden tag: who fits it would tell the tag.
    ///
    /// # Errors
    /// 403 `forbidden`.
    pub fn check_rule(&self, rule: &Rule) -> Result<(), Problem> {
        if rule.public_text() == rule.text() || !self.hides_something() {
            return Ok(());
        }
        let detail =
            "the rule reads a private tag, which this token may not see; leave the tag out of the rule";
        Err(Problem::new(StatusCode::FORBIDDEN, "forbidden", detail))
    }
}
