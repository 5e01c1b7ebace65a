//! Time-limited samples of customers. Stores scan in id hash order, so a prefix is an unbiased sample.

use crate::Core;
use crate::error::Problem;
use crate::scan::fold_page;
use engine::customer::Customer;
use node_api::scan::ScanPage;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use storage::ScanCursor;
use tokio::time::Instant;

/// How long customers are looked at.
const LOOK_MAX: Duration = Duration::from_millis(600);
/// Customers looked at between two looks at the clock.
const PAGE: usize = 200;

/// Has `note` look at customer after customer until the time is over. Returns the share of all customers that it has seen.
pub async fn look<T: Send + 'static>(
    core: &Core,
    playbook: &Arc<Playbook>,
    found: T,
    note: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    look_for(core, LOOK_MAX, playbook, found, note).await
}

/// The same for another time.
pub async fn look_for<T: Send + 'static>(
    core: &Core,
    time: Duration,
    playbook: &Arc<Playbook>,
    mut found: T,
    note: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    let (begun, now) = (Instant::now(), (core.clock)());
    let mut after: Option<ScanCursor> = None;
    while begun.elapsed() < time {
        let playbook = Arc::clone(playbook);
        let visit = move |found: &mut T, mut customer: Customer| {
            customer.refresh(&playbook, now);
            note(found, &customer, now);
        };
        let next;
        (found, _, next) = fold_page(core, ScanPage::of_all(after, PAGE), found, visit).await?;
        let Some(next) = next else { return Ok((found, Some(1.0))) };
        after = Some(next.into());
    }
    Ok((found, after.and_then(|place| place.share())))
}
