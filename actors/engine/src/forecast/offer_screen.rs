//! Takes all offers through the stages of a decision with the ranker's index, for the figures that a preflight reports per offer.
//!
//! A turn for each offer and channel would cost too much, so these figures ignore blocklists, the best hour and the central policy.

use crate::decision::DecisionEnv;
use crate::decision::context::DecisionContext;
use crate::decision::ranking::arbitration::check_one;
use crate::decision::ranking::kernel::{Excluded, Kernel};
use crate::decision::ranking::presented;
use crate::decision::reasons::explanation::DecisionStage;
use crate::decision::reasons::reason::ExclusionReason;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::decision_request::DecisionRequest;
use playbook::index::bits::{Bits, OfferSet};
use playbook::layers::Layer;
use playbook::{Playbook, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A reason without its details: its stage, its code, and the layer if it is one of the offer's rules.
pub(super) type Cause = (DecisionStage, &'static str, Option<Layer>);

/// What the stages of one request leave for one customer.
pub(super) struct OfferScreen {
    pub passed: Bits,
    /// Each other offer, under the first reason that excludes it.
    pub excluded: BTreeMap<Cause, Bits>,
    offer_count: usize,
}

impl OfferScreen {
    pub fn new(
        customer: &Customer,
        playbook: &Playbook,
        request: &DecisionRequest,
        env: &DecisionEnv,
    ) -> Self {
        let cx = DecisionContext::new(customer, playbook, request, env);
        let mut screen = OfferScreen {
            passed: Bits::default(),
            excluded: BTreeMap::new(),
            offer_count: playbook.offers.len(),
        };
        screen.passed.fill(screen.offer_count);

        // The presented offer leads regardless of why it was chosen, and a journey's offer can differ from its class.
        let presented_ix = presented::find_all(&cx).next().map(|(_, scored)| scored.ix);
        let of_journeys =
            customer.journeys.running().filter_map(|instance| playbook.offer_ix(instance.offer.as_ref()?));
        let set_aside = Vec::from_iter(of_journeys.chain(presented_ix));
        set_aside.iter().for_each(|ix| screen.passed.remove(*ix as u32));
        Kernel::for_current_thread().screen(&cx, &mut |reason, offers| screen.exclude(reason, offers));

        for ix in set_aside {
            screen.passed.insert(ix as u32);
            if let Some(reason) = check_one(&cx, ix).err().filter(|_| presented_ix != Some(ix)) {
                screen.exclude(reason, Excluded::Offer(ix as u32));
            }
        }

        if cfg!(debug_assertions) {
            for ix in (0..screen.offer_count).take(CROSS_CHECKED_MAX).filter(|ix| presented_ix != Some(*ix)) {
                let found = screen.excluded.iter().find(|(_, offers)| offers.contains(ix as u32));
                assert_eq!(found.map(|(cause, _)| *cause), check_one(&cx, ix).err().map(cause));
            }
        }
        screen
    }

    fn exclude(&mut self, reason: ExclusionReason, offers: Excluded<'_>) {
        let excluded = self.excluded.entry(cause(reason)).or_insert_with(|| Bits::empty(self.offer_count));
        let listed = match offers {
            Excluded::Offer(ix) => &[ix][..],
            Excluded::Class(OfferSet::Sparse(list)) => list,
            Excluded::Set(set) | Excluded::Class(OfferSet::Dense(set)) => {
                return self.passed.move_common(set, excluded);
            }
            Excluded::Class(OfferSet::All) => return self.passed.move_common(&self.passed.clone(), excluded),
        };
        for &ix in listed {
            if self.passed.contains(ix) {
                self.passed.remove(ix);
                excluded.insert(ix);
            }
        }
    }
}

/// Debug builds compare so many offers with the stages of the full scan.
const CROSS_CHECKED_MAX: usize = 16;

pub(super) fn cause(reason: ExclusionReason) -> Cause {
    let (stage, code) = reason.code();
    match reason {
        ExclusionReason::Rule(layer) | ExclusionReason::MissingTag(layer) => (stage, code, Some(layer)),
        _ => (stage, code, None),
    }
}

/// The environment of a simulated decision.
pub(super) fn simulated_env(active: &PlaybookState, now: Timestamp, revision: Revision) -> DecisionEnv {
    DecisionEnv {
        units_left: Vec::new(),
        now,
        decision_id: "reach".to_owned(),
        learning_since: active.learning_since,
        priors: Arc::clone(&active.priors),
        holds: Arc::clone(&active.holds),
        address: None,
        assumes_full_rollout: false,
        revision,
    }
}
