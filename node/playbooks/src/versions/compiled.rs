//! Stored playbooks in compiled form. None is compiled again while the node still uses it.

use crate::versions::catalogue_versions::parse_catalogue_version;
use crate::versions::recent::{Recent, playbook_bytes};
use crate::{PlaybookError, Playbooks, run_blocking};
use compiler::compile::from_canonical_with;
use parking_lot::Mutex;
use playbook::{Name, Playbook};
use std::collections::HashMap;
use std::sync::{Arc, Weak};

#[derive(Default)]
pub(crate) struct CompiledPlaybooks {
    /// By id, whatever keeps them alive.
    alive: Mutex<HashMap<Name, Weak<Playbook>>>,
    recent: Recent<Arc<Playbook>>,
    /// Playbooks without the rows of their tables, but for this offer's.
    excerpts: Recent<(Name, Arc<Playbook>)>,
}

impl CompiledPlaybooks {
    pub fn get(&self, id: &str) -> Option<Arc<Playbook>> {
        let recent = self.recent.find(|playbook| *playbook.id == *id);
        recent.or_else(|| self.alive.lock().get(id)?.upgrade())
    }

    pub fn insert(&self, playbook: &Arc<Playbook>) {
        self.recent.insert(Arc::clone(playbook), playbook_bytes(playbook), |other| other.id == playbook.id);

        let mut alive = self.alive.lock();
        alive.retain(|_, playbook| playbook.strong_count() > 0);
        alive.insert(Name::clone(&playbook.id), Arc::downgrade(playbook));
    }

    pub fn evict_idle(&self) {
        self.recent.evict_idle();
        self.excerpts.evict_idle();
    }
}

impl Playbooks {
    /// A stored playbook that may lack the rows of its tables other than this offer's. It serves to show that offer's texts.
    pub async fn with_offer(&self, id: &str, offer: &Name) -> Result<Arc<Playbook>, PlaybookError> {
        let excerpts = &self.cache.excerpts;
        if self.cache.get(id).is_some() || parse_catalogue_version(id).is_some() {
            return self.by_id(id).await;
        }
        if let Some((_, excerpt)) = excerpts.find(|(other, excerpt)| other == offer && *excerpt.id == *id) {
            return Ok(excerpt);
        }

        let row = self.load_row(id).await?;
        let (_, dictionary) = self.dictionary().await?;
        let wanted = Name::clone(offer);
        let compile = move || from_canonical_with(&row.body, &dictionary, &|id| *id == *wanted);
        // A journey or an experiment may name another row.
        let Ok(excerpt) = run_blocking(compile).await? else { return self.by_id(id).await };

        let excerpt = self.overrides.apply(excerpt);
        excerpts.insert((Name::clone(offer), Arc::clone(&excerpt)), playbook_bytes(&excerpt), |_| false);
        Ok(excerpt)
    }
}
