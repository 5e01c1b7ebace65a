//! A node's active playbook, with its activation time and the current holds.

use crate::definitions::{Definition, DefinitionCache};
use crate::history::HistoryTable;
use crate::priors::LearnedTiers;
use crate::tiers::{Scorer, TierFault};
use crate::{InteractionTable, OfferModel, OutcomeCountsTable, PriorTable, scoring_time};
use parking_lot::{RwLock, RwLockWriteGuard};
use playbook::base::hold::{Hold, HoldCause, Holds};
use playbook::base::limits::CONTACTS_MAX;
use playbook::base::send_slots::SendSlots;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::offer::Offer;
use playbook::phases::Phases;
use playbook::{Journey, Playbook};
use std::sync::Arc;
use std::time::Duration;

/// An active playbook with its learned models, holds and other runtime state.
#[derive(Clone, Debug)]
pub struct PlaybookState {
    pub playbook: Arc<Playbook>,
    /// When the first playbook was activated. The exploration ramp starts here.
    pub learning_since: Timestamp,
    /// The offers' priors, updated by the outcome counts.
    pub priors: Arc<PriorTable>,
    /// The outcome counts so far, if any.
    pub outcome_counts: Option<Arc<OutcomeCountsTable>>,
    /// The learned models, if any have been trained.
    pub interactions: Option<Arc<InteractionTable>>,
    /// The fault that keeps the learned models from being used.
    pub fault: Option<TierFault>,
    /// Journey versions and offers of other playbooks, as far as they are loaded.
    pub definitions: DefinitionCache,
    /// The phases of its experiments and holdouts, and of removed ones.
    pub phases: Arc<Phases>,
    /// Manual sending pauses, which are independent of the playbook.
    pub holds: Arc<Holds>,
    /// Maximum contacts stored per customer: [`CONTACTS_MAX`], or fewer to test the limit.
    pub contacts_max: usize,
    /// Set only in a served turn. Without it, deferred messages are not spread.
    pub send_slots: Option<Arc<SendSlots>>,
    /// Set only in a forecast, to treat every use case as fully rolled out.
    pub assumes_full_rollout: bool,
}

impl PlaybookState {
    /// Starts with the playbook's declared priors and nothing learned.
    pub fn new(playbook: Arc<Playbook>, learning_since: Timestamp) -> Self {
        let effects_fault = playbook.objective.window_ms().map(|_| TierFault::Missing);
        let learned = LearnedTiers::default().with_faults(None, effects_fault);
        let priors = Arc::new(PriorTable::from_playbook(&playbook).with_learned_tiers(learned));
        PlaybookState {
            playbook,
            learning_since,
            priors,
            outcome_counts: None,
            interactions: None,
            fault: None,
            definitions: DefinitionCache::default(),
            phases: Arc::default(),
            holds: Arc::default(),
            contacts_max: CONTACTS_MAX,
            send_slots: None,
            assumes_full_rollout: false,
        }
    }

    /// What has been learned from history, if anything.
    pub fn history(&self) -> Option<&Arc<HistoryTable>> {
        self.interactions.as_ref()?.history()
    }

    /// The hold that stops an experiment.
    pub fn experiment_stop(&self, id: &str) -> Option<&Hold> {
        let hold =
            self.holds.iter().find(|hold| hold.cause() == HoldCause::Experiment && *hold.subject == *id);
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
    pub fn with_former_journeys<'a>(mut self, journeys: impl IntoIterator<Item = &'a Arc<Journey>>) -> Self {
        self.definitions.insert(journeys.into_iter().cloned().map(Definition::Journey));
        self
    }

    /// An offer that a customer may accept: of this playbook, or removed from an earlier one.
    pub fn offer_or_removed(&self, id: &str) -> Option<&Offer> {
        self.playbook.offer(id).or_else(|| Some(&self.definitions.offer(id)?.offer))
    }

    /// Updates the priors from the outcome counts.
    #[must_use]
    pub fn with_outcome_counts(self, outcome_counts: Arc<OutcomeCountsTable>) -> Self {
        let learned = self.priors.learned_tiers().clone();
        let priors = Arc::new(
            PriorTable::from_outcome_counts(&self.playbook, &outcome_counts).with_learned_tiers(learned),
        );
        PlaybookState { priors, outcome_counts: Some(outcome_counts), ..self }
    }

    /// Installs the table's tiers, as far as the playbook allows them and they are healthy.
    #[must_use]
    pub fn with_models(self, table: Arc<InteractionTable>) -> Self {
        PlaybookState { interactions: Some(table), fault: None, ..self }.select_tier()
    }

    /// Marks the learned models as unusable.
    #[must_use]
    #[inline]
    pub fn with_fault(self, fault: TierFault) -> Self {
        PlaybookState { fault: Some(fault), ..self }.select_tier()
    }

    /// Selects the highest healthy model tier.
    fn select_tier(self) -> Self {
        let table = self.interactions.as_ref().filter(|_| self.fault.is_none());
        let choice = self.playbook.learning.model();
        // Trials may mature before any impression has.
        let scoring =
            table.filter(|table| table.supplement.effects.is_none() || table.body.training_size > 0);
        let (scorer, fallback) = Scorer::choose(choice, scoring.map(|table| &**table), self.fault);
        let effects_fault = match table.and_then(|table| table.supplement.effects.as_ref()) {
            _ if self.playbook.objective.window_ms().is_none() => None,
            Some(effects) => effects.fault(),
            None => self.fault.or(Some(TierFault::Missing)),
        };
        let learned = table.map(|table| LearnedTiers::new(&self.playbook, table, scorer)).unwrap_or_default();
        let priors =
            PriorTable::clone(&self.priors).with_learned_tiers(learned.with_faults(fallback, effects_fault));
        PlaybookState { priors: Arc::new(priors), ..self }
    }
}

/// The active playbook, shared by a node's shards and swapped atomically.
#[derive(Clone, Debug)]
pub struct ActivePlaybook(Arc<RwLock<PlaybookState>>);

impl ActivePlaybook {
    pub fn new(active: PlaybookState) -> Self {
        ActivePlaybook(Arc::new(RwLock::new(active)))
    }

    /// The active playbook. A turn reads it once and uses it throughout.
    #[inline]
    pub fn current(&self) -> PlaybookState {
        self.0.read().clone()
    }

    /// Activates another playbook from the next turn on. Learned state and holds carry over.
    pub fn switch(&self, next: PlaybookState) {
        let previous = self.current();
        let mut definitions = previous.definitions;
        definitions.remove_offers(|id| next.playbook.offer(id).is_some());
        let removed = previous.playbook.removed_offers(&|id| next.playbook.offer(id).is_none());
        definitions.insert(removed.into_iter().map(Definition::Offer));
        let next =
            PlaybookState { definitions, ..next }.with_former_journeys(previous.playbook.journeys.iter());
        let next = match (&next.outcome_counts, previous.outcome_counts) {
            (None, Some(outcome_counts)) => next.with_outcome_counts(outcome_counts),
            _ => next,
        };
        let next = match (&next.interactions, previous.interactions) {
            (None, Some(table)) => next.with_models(table),
            _ => next,
        };
        let next = match previous.fault {
            Some(fault) => next.with_fault(fault),
            None => next.select_tier(),
        };
        let mut active = self.write();
        *active = PlaybookState { holds: Arc::clone(&active.holds), ..next };
    }

    /// Adds a definition that was loaded while `playbook_id` was active. After a switch it may be outdated, and is dropped.
    pub fn cache_definition(&self, definition: Definition, playbook_id: &str) {
        let mut active = self.write();
        if *active.playbook.id == *playbook_id && !active.definitions.contains(&definition) {
            active.definitions.insert([definition]);
        }
    }

    /// Replaces the sending pauses, from the next turn on.
    pub fn set_holds(&self, holds: Arc<Holds>) {
        self.write().holds = holds;
    }

    /// Updates the active playbook's priors from the next turn on. Takes a few milliseconds with a large catalogue.
    pub fn replace_outcome_counts(&self, outcome_counts: &Arc<OutcomeCountsTable>) {
        self.update(|active| active.with_outcome_counts(Arc::clone(outcome_counts)));
    }

    /// Uses this table from the next turn on, unless scoring one decision's best offers takes longer than `scoring_max`. Takes a few
    /// milliseconds.
    pub fn set_models(&self, table: &Arc<InteractionTable>, scoring_max: Duration) {
        self.update(|active| {
            let updated = active.with_models(Arc::clone(table));
            let is_slow =
                |model: &Arc<OfferModel>| scoring_time::measure(model, &updated.playbook) > scoring_max;
            if updated.priors.model().is_some_and(is_slow) {
                updated.with_fault(TierFault::Slow)
            } else {
                updated
            }
        });
    }

    /// Falls back to the base tier from the next turn on, until a table is available again.
    pub fn set_fault(&self, fault: TierFault) {
        self.update(|active| active.with_fault(fault));
    }

    fn update(&self, apply: impl Fn(PlaybookState) -> PlaybookState) {
        loop {
            let before = self.current();
            let after = apply(before.clone());
            let mut active = self.write();
            // Retry if the playbook or the priors changed concurrently.
            if Arc::ptr_eq(&active.playbook, &before.playbook) && Arc::ptr_eq(&active.priors, &before.priors)
            {
                let definitions = active.definitions.clone();
                *active = PlaybookState { holds: Arc::clone(&active.holds), definitions, ..after };
                return;
            }
        }
    }

    fn write(&self) -> RwLockWriteGuard<'_, PlaybookState> {
        self.0.write()
    }
}
