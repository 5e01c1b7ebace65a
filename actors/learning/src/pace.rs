//! Whether a learned model is quick enough to decide.
//!
//! Asked when a table is laid out, of a customer who answers every question with yes: none costs more. Of several tries the best counts, for
//! a busy machine is no slow model.

use crate::OfferModel;
use playbook::Playbook;
use std::hint::black_box;
use std::time::{Duration, Instant};

/// Longer than this no model may take to score the best offers of a decision. A hundred times as long as they do.
pub const SCORING_MAX: Duration = Duration::from_millis(10);
/// Offers that the learned model puts in order: the best of the first rung's. Each is scored exactly by both rungs.
pub const RESCORED_MAX: usize = 80;
const TRIES: usize = 3;

/// How long the model takes.
#[allow(
    clippy::disallowed_methods,
    reason = "what is slow is a matter of this machine, not of the customer's time"
)]
pub fn measure(model: &OfferModel, playbook: &Playbook) -> Duration {
    let answers = model.all_held();
    let try_once = |_| {
        let began = Instant::now();
        for (ix, offer) in playbook.offers.iter().enumerate().take(RESCORED_MAX) {
            black_box(model.logit((offer, ix, ""), &answers, std::iter::empty()));
        }
        began.elapsed()
    };
    (0..TRIES).map(try_once).min().unwrap_or_default()
}
