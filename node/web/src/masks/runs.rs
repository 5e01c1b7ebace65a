//! The figures of a campaign run whose rule reads a hidden tag. They count a segment, so they are rounded like any such count.

use super::counts::Rounding;
use super::{TagAccess, TagMask};
use node_api::campaign::audience_rule;
use node_runtime::store::kv::Document;
use playbook::{Name, Playbook, Rule};
use serde::{Deserialize, Serialize};
use storage::{Store, StoreError};

/// The fields of a run's record that determine rounding.
#[derive(Serialize, Deserialize)]
pub struct RunSelection {
    #[serde(rename = "question")]
    pub rule: RunRule,
    pub round: u32,
    /// The private tags that its rule has ever read: its audience may have changed since. `None`: not recorded.
    pub private_tags: Option<Vec<TagAccess>>,
}

#[derive(Serialize, Deserialize)]
pub struct RunRule {
    pub segment: Option<String>,
    pub audience: Option<Name>,
}

/// The private tags that a rule reads.
pub fn private_tags(rule: Option<&Rule>, playbook: &Playbook) -> Vec<TagAccess> {
    let tags = rule.into_iter().flat_map(Rule::reads_tags).filter_map(|number| playbook.tags.get(&number));
    tags.filter(|tag| tag.private).map(TagAccess::from_tag).collect()
}

impl TagMask {
    /// The rounding for a run's figures.
    pub fn rounding_for_run(&self, run: &RunSelection) -> Rounding {
        let has_read_hidden = run.private_tags.iter().flatten().any(|tag| self.hides_in_draft(tag));
        if has_read_hidden || self.reads_hidden_now(run) {
            Rounding::for_query((&run.rule.segment, &run.rule.audience)).over_rounds(run.round)
        } else {
            Rounding::default()
        }
    }

    /// The rounding for the run stored under `key`; exact if there is no such run.
    pub async fn rounding_for_stored_run(
        &self,
        store: &dyn Store,
        key: &str,
    ) -> Result<Rounding, StoreError> {
        let run = Document::<RunSelection>::new(store, key).peek().await?;
        Ok(run.map_or_else(Rounding::default, |run| self.rounding_for_run(&run)))
    }

    fn reads_hidden_now(&self, run: &RunSelection) -> bool {
        let text = audience_rule(run.rule.audience.as_deref(), run.rule.segment.as_deref());
        let Some((text, playbook)) = text.zip(self.playbook.as_ref()).filter(|_| self.hides_any()) else {
            return false;
        };
        match Rule::compile(&text, &playbook.scope()) {
            Ok(rule) => self.tags_by_number(rule.reads_tags()).any(|tag| self.hides(tag)),
            Err(_) => run.private_tags.is_none(),
        }
    }
}
