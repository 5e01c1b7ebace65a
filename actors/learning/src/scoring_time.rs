//! Checks that a learned model scores fast enough for decisions.
//!
//! Measured when a table is loaded, on the worst case: a customer with every feature set. The fastest of several runs counts, so
//! that a busy machine does not disqualify a model.

use crate::OfferModel;
use playbook::Playbook;
use std::hint::black_box;
use std::time::{Duration, Instant};

/// The time limit for scoring a decision's best offers, about a hundred times the usual time.
pub const SCORING_MAX: Duration = Duration::from_millis(10);
/// How many of the best offers a model that is not linear reranks. Before revision 3, linear models did so too.
pub const RESCORED_MAX: usize = 80;
const TRIES: usize = 3;

/// Measures the worst-case time to score one decision's best offers.
#[allow(clippy::disallowed_methods, reason = "measures real elapsed time, not the injected clock")]
pub fn measure(model: &OfferModel, playbook: &Playbook) -> Duration {
    let feature_set = model.all_active();
    let try_once = |_| {
        let started = Instant::now();
        for (ix, offer) in playbook.offers.iter().enumerate().take(RESCORED_MAX) {
            black_box(model.logit((offer, ix, ""), &feature_set, std::iter::empty()));
        }
        started.elapsed()
    };
    (0..TRIES).map(try_once).min().unwrap_or_default()
}
