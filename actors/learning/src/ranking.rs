//! The learned weights that rank all offers of a playbook, and what a ranker needs to know about them in advance.

use crate::history::HistoryModel;
use crate::tiers::Scorer;
use crate::{InteractionTable, OfferModel};
use playbook::index::bits::Bits;
use playbook::offer::Offer;
use playbook::{Playbook, TagNumber, TagValue};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// An offer without history is explored more until it has this many outcomes.
const NEW_OFFER_OUTCOMES: u32 = 2_000;

/// The default has no weights.
#[derive(Debug, Default, PartialEq)]
pub struct LinearRanking {
    /// Part of every tier.
    pub history: Option<Arc<HistoryModel>>,
    /// The linear tier in use, or the one that finds the candidates of trees.
    pub model: Option<Arc<OfferModel>>,
    /// The offers that have to be scored one by one: those with a pinned prior or an imported model.
    pub exceptions: Vec<u32>,
    /// By offer index: equal for offers with the same prior and weights. Empty if there are no weights.
    pub tie_classes: Vec<u32>,
    /// The offers that neither history nor outcomes say much about. `None` without history, and under the incremental objective,
    /// whose trials need uniform samples.
    pub new_offers: Option<Bits>,
    /// The tags that the history and the tier in use read, if any.
    pub read_tags: Option<Arc<HashSet<TagNumber>>>,
}

impl LinearRanking {
    /// `model` is the tier in use.
    pub(crate) fn new(
        playbook: &Playbook,
        table: &Arc<InteractionTable>,
        model: Option<&Arc<OfferModel>>,
    ) -> Self {
        let history = table.history().map(|history| history.model(playbook));
        let linear = match model {
            Some(model) if model.scorer() != Scorer::Trees => Some(Arc::clone(model)),
            Some(_) if table.body.check_result.passes_check => {
                Some(Arc::new(OfferModel::new(playbook, Arc::clone(table), Scorer::Interactions)))
            }
            _ => None,
        };

        let pinned = linear.iter().flat_map(|model| model.pinned_offers());
        let mut exceptions: Vec<u32> =
            playbook.offers_with_imported_model().chain(pinned).map(|ix| ix as u32).collect();
        exceptions.sort_unstable();

        let new_offers = match &history {
            Some(history) if playbook.objective.window_ms().is_none() => {
                Some(find_new_offers(playbook, history, model.map(Arc::as_ref)))
            }
            _ => None,
        };

        let of_models = model.into_iter().chain(&linear).flat_map(|model| model.read_tags());
        let read_tags: HashSet<_> =
            history.iter().flat_map(|history| history.read_tags()).chain(of_models).collect();
        let read_tags = (!read_tags.is_empty()).then(|| Arc::new(read_tags));

        let ranking = LinearRanking {
            history,
            model: linear,
            exceptions,
            tie_classes: Vec::new(),
            new_offers,
            read_tags,
        };
        LinearRanking { tie_classes: ranking.find_tie_classes(playbook), ..ranking }
    }

    /// See [`TrainingExample::weights_logit`](crate::TrainingExample::weights_logit).
    pub fn weights_logit<'a>(
        &self,
        offer_ix: usize,
        channel: &str,
        tag: impl FnMut(TagNumber) -> Option<&'a TagValue>,
    ) -> f64 {
        let (Some(model), Some(_)) = (&self.model, &self.history) else { return 0.0 };
        model.weights().add_all(0.0, offer_ix, &model.weights().active(channel, tag))
    }

    fn find_tie_classes(&self, playbook: &Playbook) -> Vec<u32> {
        if self.history.is_none() && self.model.is_none() {
            return Vec::new();
        }

        let mut classes = HashMap::new();
        let class_of = |(ix, offer): (usize, &Offer)| {
            let priors = offer.prior.iter().map(|(channel, prior)| (channel.clone(), prior.to_bits()));
            let key = (
                self.exceptions.binary_search(&(ix as u32)).ok(),
                offer.prior_default.to_bits(),
                priors.collect::<Vec<_>>(),
                self.history.as_ref().map(|history| history.tie_key(ix)),
                self.model.as_ref().map(|model| model.weights().rows_of(ix)),
            );
            let next = classes.len() as u32;
            *classes.entry(key).or_insert(next)
        };
        playbook.offers.iter().enumerate().map(class_of).collect()
    }
}

/// Offers that were added since the history come first. A large catalogue has thousands that nobody bought, which would leave each too few
/// impressions to be found.
fn find_new_offers(playbook: &Playbook, history: &HistoryModel, model: Option<&OfferModel>) -> Bits {
    let outcomes = |ix: u32| model.and_then(|model| model.offer_outcome_count(ix as usize)).unwrap_or(0);
    let mut new_offers = Bits::empty(playbook.offers.len());
    for unknown in history.unknown_offers() {
        unknown.iter().filter(|ix| outcomes(**ix) < NEW_OFFER_OUTCOMES).for_each(|ix| new_offers.insert(*ix));
        if !new_offers.is_empty() {
            break;
        }
    }
    new_offers
}
