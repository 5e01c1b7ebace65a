//! The prior log-odds of every offer in every channel, and the learned tiers that refine them.
//!
//! Built once per playbook and outcome counts table, and shared by their decisions. Each channel is a column indexed by offer, so a
//! decision selects its column once.

use crate::central::CentralPolicy;
use crate::ranking::LinearRanking;
use crate::smoothing::learned_logit;
use crate::tiers::{Fallback, Scorer, TierFault};
use crate::uplift::EffectModel;
use crate::{InteractionTable, OfferModel, OutcomeCountsTable};
use playbook::affinity::logit;
use playbook::base::value::Name;
use playbook::index::rows::Rows;
use playbook::{ModelChoice, Playbook};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Priors as log-odds (natural logarithm).
#[derive(Clone, Debug, PartialEq)]
pub struct PriorTable {
    counts_table_id: Option<Name>,
    columns: PriorColumns,
    /// The same, rounded and in the order of the index's rows. The ranker reads them in that order, which would miss the cache in `columns`.
    row_columns: PriorColumns<f32>,
    learned: LearnedTiers,
}

/// By channel and offer index.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PriorColumns<T = f64> {
    by_channel: BTreeMap<Name, Box<[T]>>,
    /// The column for channels that have neither a prior nor outcome counts.
    default: Box<[T]>,
}

impl PriorColumns {
    pub fn declared(playbook: &Playbook) -> PriorColumns {
        let offers = &playbook.offers;
        let channels: BTreeSet<&Name> =
            offers.iter().flat_map(|offer| &offer.prior).map(|(channel, _)| channel).collect();
        let column = |channel: &Name| offers.iter().map(|offer| logit(offer.prior_in(channel))).collect();
        PriorColumns {
            by_channel: channels.into_iter().map(|channel| (Name::clone(channel), column(channel))).collect(),
            default: offers.iter().map(|offer| logit(offer.prior_default)).collect(),
        }
    }

    fn in_row_order(&self, rows: &Rows) -> PriorColumns<f32> {
        let reorder = |column: &[f64]| rows.offers().map(|offer| column[offer as usize] as f32).collect();
        let by_channel =
            self.by_channel.iter().map(|(channel, column)| (Name::clone(channel), reorder(column)));
        PriorColumns { by_channel: by_channel.collect(), default: reorder(&self.default) }
    }
}

impl<T> PriorColumns<T> {
    #[inline]
    pub fn column(&self, channel: &str) -> &[T] {
        self.by_channel.get(channel).unwrap_or(&self.default)
    }
}

/// The learned tiers in use.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LearnedTiers {
    /// `None`: the base tier decides.
    model: Option<Arc<OfferModel>>,
    /// What ranks all offers.
    ranking: Arc<LinearRanking>,
    /// The table whose central policy is in use.
    central: Option<Arc<InteractionTable>>,
    /// The table whose incremental model ranks marketing.
    effects: Option<Arc<InteractionTable>>,
    /// Why the incremental model is not in use, although the playbook enables it.
    effects_fault: Option<TierFault>,
    /// The name under which decisions log these tiers.
    name: Option<Name>,
    /// The first tier that was skipped as unhealthy.
    fallback: Option<Fallback>,
}

impl LearnedTiers {
    /// Prepares a table's tiers for a playbook.
    pub fn new(playbook: &Playbook, table: &Arc<InteractionTable>, scorer: Scorer) -> LearnedTiers {
        let is_learned = scorer != Scorer::Bayes;
        let uses_central = playbook.learning.model() == ModelChoice::Central
            && table.supplement.central.as_ref().is_some_and(|policy| policy.passes_check);
        let has_effects = playbook.objective.window_ms().is_some()
            && table.supplement.effects.as_ref().is_some_and(|model| model.passes_check);
        let model = is_learned.then(|| Arc::new(OfferModel::new(playbook, Arc::clone(table), scorer)));
        let is_used = is_learned || uses_central || has_effects || table.history_id().is_some();
        LearnedTiers {
            ranking: Arc::new(LinearRanking::new(playbook, table, model.as_ref())),
            model,
            central: uses_central.then(|| Arc::clone(table)),
            effects: has_effects.then(|| Arc::clone(table)),
            effects_fault: None,
            name: is_used.then(|| scorer.name(table.id())),
            fallback: None,
        }
    }

    /// Records the tier that was skipped as unhealthy, and the incremental model's fault.
    #[must_use]
    pub fn with_faults(self, fallback: Option<Fallback>, effects_fault: Option<TierFault>) -> LearnedTiers {
        LearnedTiers { fallback, effects_fault, ..self }
    }
}

impl PriorTable {
    /// The playbook's declared priors.
    pub fn from_playbook(playbook: &Playbook) -> PriorTable {
        PriorTable::from_columns(playbook, PriorColumns::declared(playbook), None)
    }

    /// The playbook's priors, updated by outcome counts if learning is enabled. Counts of unknown offers are ignored.
    pub fn from_outcome_counts(playbook: &Playbook, table: &OutcomeCountsTable) -> PriorTable {
        let Some(strength) = playbook.learning.strength().filter(|_| !table.counts().is_empty()) else {
            return PriorTable::from_playbook(playbook);
        };

        let mut columns = PriorColumns::declared(playbook);
        for (offer, channel, counts) in table.counts().pairs() {
            let Some(ix) = playbook.offer_ix(offer) else { continue };
            let PriorColumns { by_channel, default } = &mut columns;
            let column = by_channel.entry(Name::clone(channel)).or_insert_with(|| default.clone());
            column[ix] = learned_logit(playbook.offers[ix].prior_in(channel), strength, counts);
        }
        PriorTable::from_columns(playbook, columns, Some(Name::clone(table.id())))
    }

    fn from_columns(playbook: &Playbook, columns: PriorColumns, counts_table_id: Option<Name>) -> PriorTable {
        let row_columns = columns.in_row_order(&playbook.index.values.rows);
        PriorTable { counts_table_id, columns, row_columns, learned: LearnedTiers::default() }
    }

    #[must_use]
    pub fn with_learned_tiers(self, learned: LearnedTiers) -> PriorTable {
        PriorTable { learned, ..self }
    }

    pub fn learned_tiers(&self) -> &LearnedTiers {
        &self.learned
    }

    #[inline]
    pub fn ranking(&self) -> &LinearRanking {
        &self.learned.ranking
    }

    /// The model that gives the propensities; `None`: the base tier decides.
    #[inline]
    pub fn model(&self) -> Option<&Arc<OfferModel>> {
        self.learned.model.as_ref()
    }

    /// Whether a tier is in use. One tier scores, and the central policy may apply on top.
    pub fn uses_tier(&self, tier: ModelChoice) -> bool {
        match tier {
            ModelChoice::Central => self.central().is_some(),
            _ => tier == self.model().map_or(ModelChoice::Bayes, |model| model.scorer().tier()),
        }
    }

    /// The central policy, if it is in use.
    #[inline]
    pub fn central(&self) -> Option<&CentralPolicy> {
        self.learned.central.as_ref()?.supplement.central.as_ref()
    }

    /// The incremental model, if it ranks marketing.
    #[inline]
    pub fn effects(&self) -> Option<&EffectModel> {
        self.learned.effects.as_ref()?.supplement.effects.as_ref()
    }

    /// Why the incremental model is not in use, although the playbook enables it.
    pub fn effects_fault(&self) -> Option<TierFault> {
        self.learned.effects_fault
    }

    /// The skipped models and their faults, as decisions log them.
    pub fn fallback_text(&self) -> Option<Name> {
        let effects =
            self.effects_fault().map(|fault| Name::from(format!("incremental is {}", fault.as_str())));
        let reasons = effects.into_iter().chain(self.fallback().map(Fallback::text));
        reasons.reduce(|first, second| format!("{first}, {second}").into())
    }

    /// The name under which decisions log the learned tiers; `None`: only the base tier is used.
    #[inline]
    pub fn learned_name(&self) -> Option<&Name> {
        self.learned.name.as_ref()
    }

    /// The first tier that was skipped as unhealthy.
    pub fn fallback(&self) -> Option<Fallback> {
        self.learned.fallback
    }

    /// The id of the outcome counts table that updated the priors, or `None` if they are as declared.
    #[inline]
    pub fn counts_table_id(&self) -> Option<&Name> {
        self.counts_table_id.as_ref()
    }

    /// One channel's priors, by offer index.
    #[inline]
    pub fn column(&self, channel: &str) -> &[f64] {
        self.columns.column(channel)
    }

    /// One channel's rounded priors, by the position of the offer's row.
    #[inline]
    pub fn row_column(&self, channel: &str) -> &[f32] {
        self.row_columns.column(channel)
    }

    /// The prior's log-odds of the offer at `offer_ix` of the playbook.
    #[inline]
    pub fn prior_logit(&self, offer_ix: usize, channel: &str) -> f64 {
        self.column(channel)[offer_ix]
    }
}
