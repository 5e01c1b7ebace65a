//! A node's active playbook, with its activation time and the current holds.

use crate::definitions::{Definition, DefinitionCache};
use crate::priors::LearnedTiers;
use crate::tiers::{Scorer, TierFault};
use crate::{EvidenceTable, InteractionTable, OfferModel, PriorTable, scoring_time};
use parking_lot::{RwLock, RwLockWriteGuard};
use playbook::base::hold::{Hold, Holds};
use playbook::base::limits::CONTACTS_MAX;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::phases::Phases;
use playbook::{Journey, Playbook};
use std::sync::Arc;
use std::time::Duration;

/// An active playbook.
#[derive(Clone, Debug)]
pub struct Active {
    pub playbook: Arc<Playbook>,
    /// When this customer base got its first playbook: exploration is counted from here.
    pub learning_since: Timestamp,
    /// Its offers' priors, as far as evidence has moved them.
    pub priors: Arc<PriorTable>,
    /// What was counted so far; `None`: nothing yet.
    pub evidence: Option<Arc<EvidenceTable>>,
    /// Who likes what, as far as that is known.
    pub interactions: Option<Arc<InteractionTable>>,
    /// What keeps that from deciding.
    pub fault: Option<TierFault>,
    /// Journey versions and offers of other playbooks, as far as they are loaded.
    pub definitions: DefinitionCache,
    /// The phases of its experiments, and of removed ones.
    pub phases: Arc<Phases>,
    /// Which sending is stopped by hand, whatever the playbook.
    pub holds: Arc<Holds>,
    /// Contacts kept for a customer at most: [`CONTACTS_MAX`], and fewer where somebody wants to see what happens then.
    pub contacts_max: usize,
    /// The length of this node's short links before their token; 0: links are not shortened.
    pub link_prefix_chars: u16,
}

impl Active {
    /// A playbook with its priors as they are written.
    pub fn new(playbook: Arc<Playbook>, learning_since: Timestamp) -> Self {
        let effects_fault = playbook.objective.window_ms().map(|_| TierFault::Missing);
        let learned = LearnedTiers::default().instead_of(None, effects_fault);
        let priors = Arc::new(PriorTable::written(&playbook).with_learned(learned));
        Active {
            playbook,
            learning_since,
            priors,
            evidence: None,
            interactions: None,
            fault: None,
            definitions: DefinitionCache::default(),
            phases: Arc::default(),
            holds: Arc::default(),
            contacts_max: CONTACTS_MAX,
            link_prefix_chars: 0,
        }
    }

    /// The hold that stops an experiment.
    pub fn experiment_stop(&self, id: &str) -> Option<&Hold> {
        let hold = self.holds.iter().find(|hold| hold.stops_experiment && *hold.subject == *id);
        hold.filter(|hold| !self.phases.is_outdated_stop(hold))
    }

    /// The journey that a customer goes by; `None`: that version is not loaded.
    #[inline]
    pub fn journey(&self, id: &Name, version: &Name) -> Option<&Arc<Journey>> {
        let current = self.playbook.journeys.get(id).filter(|journey| journey.version == *version);
        current.or_else(|| self.definitions.journey(id, version))
    }

    /// The same playbook, beside journeys of others that customers may go by still.
    #[must_use]
    pub fn with_former<'a>(mut self, journeys: impl IntoIterator<Item = &'a Arc<Journey>>) -> Self {
        self.definitions.insert(journeys.into_iter().cloned().map(Definition::Journey));
        self
    }

    /// An offer that a customer may accept: of this playbook, or removed from an earlier one.
    pub fn offer_or_removed(&self, id: &str) -> Option<&Offer> {
        self.playbook.offer(id).or_else(|| Some(&self.definitions.offer(id)?.offer))
    }

    /// The same playbook with its priors as this evidence moves them.
    #[must_use]
    pub fn learned(self, evidence: Arc<EvidenceTable>) -> Self {
        let learned = self.priors.learned_tiers().clone();
        let priors = Arc::new(PriorTable::learned(&self.playbook, &evidence).with_learned(learned));
        Active { priors, evidence: Some(evidence), ..self }
    }

    /// The same playbook with the learned tiers that it allows and that are healthy.
    #[must_use]
    pub fn taught(self, table: Arc<InteractionTable>) -> Self {
        Active { interactions: Some(table), fault: None, ..self }.climbed()
    }

    /// The same playbook while the learned models can't decide.
    #[must_use]
    #[inline]
    pub fn failing(self, fault: TierFault) -> Self {
        Active { fault: Some(fault), ..self }.climbed()
    }

    /// Selects the highest healthy model tier.
    fn climbed(self) -> Self {
        let table = self.interactions.as_ref().filter(|_| self.fault.is_none());
        let choice = self.playbook.learning.model();
        // Trials may mature before any impression has.
        let scoring = table.filter(|table| table.upper.effects.is_none() || table.body.learned_from > 0);
        let (scorer, fallback) = Scorer::choose(choice, scoring.map(|table| &**table), self.fault);
        let effects_fault = match table.and_then(|table| table.upper.effects.as_ref()) {
            _ if self.playbook.objective.window_ms().is_none() => None,
            Some(effects) => effects.fault(),
            None => self.fault.or(Some(TierFault::Missing)),
        };
        let learned = table.map(|table| LearnedTiers::new(&self.playbook, table, scorer)).unwrap_or_default();
        let priors =
            PriorTable::clone(&self.priors).with_learned(learned.instead_of(fallback, effects_fault));
        Active { priors: Arc::new(priors), ..self }
    }
}

/// The active playbook, shared by a node's shards and swapped atomically.
#[derive(Clone, Debug)]
pub struct ActivePlaybook(Arc<RwLock<Active>>);

impl ActivePlaybook {
    pub fn new(active: Active) -> Self {
        ActivePlaybook(Arc::new(RwLock::new(active)))
    }

    /// The active playbook. A turn reads it once and uses it throughout.
    #[inline]
    pub fn current(&self) -> Active {
        self.0.read().clone()
    }

    /// Activates another playbook from the next turn on. Learned state and holds carry over.
    pub fn switch(&self, next: Active) {
        let before = self.current();
        let mut definitions = before.definitions;
        definitions.remove_offers(|id| next.playbook.offer(id).is_some());
        let removed = before.playbook.removed_offers(&|id| next.playbook.offer(id).is_none());
        definitions.insert(removed.into_iter().map(Definition::Offer));
        let next = Active { definitions, ..next }.with_former(before.playbook.journeys.iter());
        let next = match (&next.evidence, before.evidence) {
            (None, Some(evidence)) => next.learned(evidence),
            _ => next,
        };
        let next = match (&next.interactions, before.interactions) {
            (None, Some(table)) => next.taught(table),
            _ => next,
        };
        let next = match before.fault {
            Some(fault) => next.failing(fault),
            None => next.climbed(),
        };
        let mut active = self.write();
        *active =
            Active { holds: Arc::clone(&active.holds), link_prefix_chars: active.link_prefix_chars, ..next };
    }

    /// Adds a definition that was loaded while `playbook_id` was active. After a switch it may be outdated, and is dropped.
    pub fn cache_definition(&self, definition: Definition, playbook_id: &str) {
        let mut active = self.write();
        if *active.playbook.id == *playbook_id && !active.definitions.contains(&definition) {
            active.definitions.insert([definition]);
        }
    }

    /// Sets [`Active::link_prefix_chars`], for later playbooks too. Call it before the first turn.
    pub fn set_link_prefix_chars(&self, chars: u16) {
        self.write().link_prefix_chars = chars;
    }

    /// Stops and releases sending, from the next turn on.
    pub fn hold(&self, holds: Arc<Holds>) {
        self.write().holds = holds;
    }

    /// Updates the active playbook's priors from the next turn on. Takes a few milliseconds with a large catalogue.
    pub fn learn(&self, evidence: &Arc<EvidenceTable>) {
        self.change(|active| active.learned(Arc::clone(evidence)));
    }

    /// Has decisions go by this table, from the next turn on, unless it takes longer than `scoring_max` to score the best offers of one.
    /// Takes a few milliseconds as well.
    pub fn teach(&self, table: &Arc<InteractionTable>, scoring_max: Duration) {
        self.change(|active| {
            let taught = active.taught(Arc::clone(table));
            let is_slow =
                |model: &Arc<OfferModel>| scoring_time::measure(model, &taught.playbook) > scoring_max;
            match taught.priors.model().is_some_and(is_slow) {
                true => taught.failing(TierFault::Slow),
                false => taught,
            }
        });
    }

    /// Falls back to the base tier from the next turn on, until a table is available again.
    pub fn fail(&self, fault: TierFault) {
        self.change(|active| active.failing(fault));
    }

    fn change(&self, changed: impl Fn(Active) -> Active) {
        loop {
            let before = self.current();
            let after = changed(before.clone());
            let mut active = self.write();
            // Another playbook may have come into force meanwhile, or something else been learned.
            if Arc::ptr_eq(&active.playbook, &before.playbook) && Arc::ptr_eq(&active.priors, &before.priors)
            {
                let definitions = active.definitions.clone();
                *active = Active { holds: Arc::clone(&active.holds), definitions, ..after };
                return;
            }
        }
    }

    fn write(&self) -> RwLockWriteGuard<'_, Active> {
        self.0.write()
    }
}
