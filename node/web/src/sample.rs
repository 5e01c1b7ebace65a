//! As many customers as can be looked at while somebody waits. Stores walk them by the hash of their ids, so the first are a fair sample.

use crate::Core;
use crate::error::Problem;
use crate::scan::open_customer;
use actors::Timestamp;
use actors::customer::Customer;
use actors::playbook::Playbook;
use std::sync::Arc;
use std::time::Duration;
use storage::{WalkPage, WalkPlace};
use tokio::time::Instant;

/// How long customers are looked at.
const LOOK_MAX: Duration = Duration::from_millis(600);
/// Customers looked at between two looks at the clock.
const PAGE: usize = 200;

/// Has `note` look at customer after customer until the time is over. Gives the part of everybody that was looked at, where the store can
/// tell.
pub async fn look<T: Send + 'static>(
    core: &Core,
    in_force: &Arc<Playbook>,
    mut found: T,
    note: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    let (begun, now) = (Instant::now(), (core.clock)());
    let mut after: Option<WalkPlace> = None;
    while begun.elapsed() < LOOK_MAX {
        let WalkPage { customers, next } = core.store.walk(after, PAGE).await?;
        let playbook = Arc::clone(in_force);
        let count = move || {
            for mut customer in customers.iter().filter_map(|(id, stored)| open_customer(id, stored)) {
                customer.refresh(&playbook, now);
                note(&mut found, &customer, now);
            }
            found
        };
        found = core.long_work.run(count).await?;
        if next.is_none() {
            return Ok((found, Some(1.0)));
        }
        after = next;
    }
    Ok((found, after.and_then(|place| place.share())))
}
