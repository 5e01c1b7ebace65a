//! Calls to one customer that several features make.

use crate::Core;
use crate::customer_rows::key;
use crate::error::Problem;
use crate::reply::{self, Origin};
use crate::scan::open_customer;
use actix_web::web;
use engine::command::view::CustomerView;
use engine::command::{Command, Reply};
use engine::customer::Customer;
use node_outbound::file::erase_lines;
use node_runtime::routing::Priority;
use playbook::Destination;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use std::path::PathBuf;

/// Everything known of a customer. Asking first makes every answer about the past follow the customer's last
/// turn.
pub async fn load_view(core: &Core, customer: &CustomerId) -> Result<(Origin, Box<CustomerView>), Problem> {
    let answer = core.router.call(customer, Command::View, Priority::Care).await?;
    let origin = Origin::from(&answer);
    match answer.reply {
        Reply::View(view) => Ok((origin, view)),
        other => Err(reply::problem_of(other)),
    }
}

/// The customer as the store has it: its last turn was saved before its view was given out.
pub async fn load_customer(core: &Core, id: &CustomerId) -> Result<Customer, Problem> {
    let stored = core.store.load(&key(id)).await?;
    Ok(stored.and_then(|stored| open_customer(id.as_str(), &stored)).unwrap_or_else(|| Customer::new(id)))
}

/// What a customer made of consent records.
pub struct RecordedConsents {
    /// Who answered.
    pub origin: Origin,
    /// How many were news.
    pub noted: usize,
    /// Opt-outs that still apply because the grant had no timestamp.
    pub outweighed: Vec<ConsentRecord>,
    /// False for an opt-out of a customer who was not known before.
    pub matched: bool,
}

/// Records consents. An entry point translates what it was sent into records; the customer's turn decides what they mean.
///
/// # Errors
/// Those of the call, and a refusal of the grants. The opt-outs beside them are recorded even then.
pub async fn record_consents(
    core: &Core,
    customer: &CustomerId,
    records: Vec<ConsentRecord>,
    priority: Priority,
) -> Result<RecordedConsents, Problem> {
    let answer = core.router.call(customer, Command::PutConsents(records), priority).await?;
    let origin = Origin::from(&answer);
    match answer.reply {
        Reply::Consents { recorded, prevailing_opt_outs, matched } => {
            Ok(RecordedConsents { origin, noted: recorded, outweighed: prevailing_opt_outs, matched })
        }
        other => Err(reply::problem_of(other)),
    }
}

/// Erases a customer's lines from those of the destinations that are files on this node. For erase hooks.
///
/// # Errors
/// 500 `internal` when a file can't be rewritten.
pub async fn erase_from_files(
    core: &Core,
    destinations: Vec<&Destination>,
    ids: &[CustomerId],
) -> Result<(), Problem> {
    let file = |destination: &Destination| match destination {
        Destination::File { path } => core.outbound.options().allowlist.usable_path(path).ok(),
        _ => None,
    };
    let (files, ids): (Vec<PathBuf>, _) = (destinations.into_iter().filter_map(file).collect(), ids.to_vec());
    let erased = web::block(move || {
        files.iter().try_for_each(|file| {
            erase_lines(file, &ids).map(drop).map_err(|error| format!("{}: {error}", file.display()))
        })
    });
    let erased = erased.await.map_err(|error| Problem::ours("internal", error.to_string()))?;
    erased.map_err(|why| {
        Problem::ours("internal", format!("the customer's messages can't be erased from {why}"))
    })
}
