//! Finds a version that leaves many customers without any offer, as a switch to a KPI in which few offers have a value does.

use engine::forecast::lost_offers::LostOffers;
use node_api::uses::{Breakage, ItemUser, NO_OFFERS_LEFT};
use node_web::{Core, sample};
use playbook::Playbook;
use std::sync::Arc;
use tracing::warn;

/// Enough to tell a tenth from a twentieth.
const SAMPLE_CUSTOMERS: u64 = 400;
/// Many customers are this share of those who have an offer, and at least so many of the sample.
const SHARE_MIN: f64 = 0.1;
const CUSTOMERS_MIN: u64 = 20;

pub(super) async fn find(core: &Core, active: &Arc<Playbook>, next: &Arc<Playbook>) -> Option<Breakage> {
    let playbooks = [active, next].map(Arc::clone);
    let now = (core.clock)();
    let counts = crate::run_blocking(move || LostOffers::new(playbooks, now)).await.ok()??;

    let is_full = |counts: &LostOffers| counts.customers >= SAMPLE_CUSTOMERS;
    let sampled =
        sample::fold_for(core, sample::SAMPLE_TIME, active, counts, LostOffers::count, is_full).await;
    let (counts, _) =
        sampled.inspect_err(|error| warn!(%error, "could not sample who would lose all offers")).ok()?;

    let share = counts.losing_all as f64 / counts.with_offer as f64;
    (counts.losing_all >= CUSTOMERS_MIN && share >= SHARE_MIN).then(|| {
        let percent = (share * 10.0).round() * 10.0;
        let text = format!("about {percent} % of the customers who have an offer would be left without any");
        let item = ItemUser::new("setting", "offers", Some("All offers"));
        Breakage { loses_protection: true, ..item.breakage(NO_OFFERS_LEFT, text) }
    })
}
