//! Removes or replaces imported purchases. Nothing is applied before the whole body has arrived, and each customer takes one turn.

use super::purchases::PURCHASE_LINES;
use super::rejected_line;
use crate::events::REJECTED_LISTED_MAX;
use crate::import_body::{SniffedBody, acquire_permit};
use crate::{batches, lines};
use actix_web::web;
use engine::profile::products::ImportedPurchase;
use engine::profile::products::correction::{Corrected, Correction};
use engine::turn::{Command, Reply};
use node_api::purchase::{CORRECTION_LINES_MAX, CorrectionAnswer, CorrectionQuery};
use node_runtime::call_error::Applied;
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::iter;

type Rows = BTreeMap<CustomerId, Vec<ImportedPurchase>>;

/// `POST /v1/imports/purchases/remove`
pub async fn remove(
    core: web::Data<Core>,
    query: web::Query<CorrectionQuery>,
    payload: web::Payload,
) -> ApiResult<CorrectionAnswer> {
    let is_dry_run = query.dry_run == Some(true);
    correct(&core, payload, Correction { rows: Vec::new(), is_replacement: false, is_dry_run }).await
}

/// `POST /v1/imports/purchases/replace`
pub async fn replace(
    core: web::Data<Core>,
    query: web::Query<CorrectionQuery>,
    payload: web::Payload,
) -> ApiResult<CorrectionAnswer> {
    let is_dry_run = query.dry_run == Some(true);
    correct(&core, payload, Correction { rows: Vec::new(), is_replacement: true, is_dry_run }).await
}

async fn correct(core: &Core, payload: web::Payload, template: Correction) -> ApiResult<CorrectionAnswer> {
    let _permit = acquire_permit(core)?;
    let mut response = CorrectionAnswer::default();
    let mut by_customer = read_rows(core, payload, &mut response).await?;
    if template.is_replacement {
        if response.rejected_count > 0 {
            return Ok(reply::json(&response));
        }
        by_customer = join_aliases(core, by_customer).await?;
    }

    let calls = by_customer.into_iter().map(|(customer, rows)| (customer, Correction { rows, ..template }));
    for (_, counts) in call_each(core, calls.collect()).await? {
        response.customers += u64::from(counts.removed + counts.added > 0);
        response.removed += counts.removed;
        response.added += counts.added;
        response.unknown_source += counts.unknown_source;
    }
    Ok(reply::json(&response))
}

/// Puts the rows under several ids of one customer together, since each id's would replace the others'.
async fn join_aliases(core: &Core, mut by_id: Rows) -> Result<Rows, Problem> {
    let probe = Correction { rows: Vec::new(), is_replacement: false, is_dry_run: true };
    let calls = by_id.keys().map(|id| (id.clone(), probe.clone())).collect();

    let mut by_customer = Rows::new();
    for (id, found) in call_each(core, calls).await? {
        by_customer.entry(found.customer).or_default().extend(by_id.remove(&id).unwrap_or_default());
    }
    Ok(by_customer)
}

/// Fails if any call does. The others may have been applied.
async fn call_each(
    core: &Core,
    calls: Vec<(CustomerId, Correction)>,
) -> Result<Vec<(CustomerId, Corrected)>, Problem> {
    let is_dry_run = calls.iter().all(|(_, correction)| correction.is_dry_run);
    let others = if is_dry_run { Applied::No } else { Applied::Maybe };
    let commands = calls
        .into_iter()
        .map(|(customer, correction)| (customer, iter::once(((), Command::CorrectPurchases(correction)))));

    let mut results = Vec::new();
    batches::run_commands(core, commands, Applied::No, |customer, (), result| {
        results.push(match result {
            Ok(Reply::PurchasesCorrected(counts)) => Ok((customer.clone(), counts)),
            Ok(Reply::Refused(refusal)) => Err(Problem::invalid(refusal.code, refusal.detail)),
            Ok(_) => Err(reply::unexpected_reply()),
            Err(error) => Err(error.after(others).into()),
        });
    })
    .await;
    results.into_iter().collect()
}

/// Adds the invalid lines to `response`.
async fn read_rows(
    core: &Core,
    payload: web::Payload,
    response: &mut CorrectionAnswer,
) -> Result<Rows, Problem> {
    let mut reader = SniffedBody::read(payload, core, true).await?.lines(core);
    let mut by_customer = Rows::new();
    let mut line_count = 0;
    while let Some(batch) = reader.next_batch().await? {
        line_count += batch.len();
        if line_count > CORRECTION_LINES_MAX {
            let detail =
                format!("a correction has at most {CORRECTION_LINES_MAX} lines; divide it by customer");
            return Err(Problem::too_large("body_too_large", detail));
        }

        let mut parsed =
            lines::parse_lines(core, PURCHASE_LINES, batch, REJECTED_LISTED_MAX - response.rejected.len())
                .await?;
        for (customer, rows) in parsed.by_customer {
            for (index, row) in rows {
                match row.check_start((core.clock)()) {
                    Ok(()) => by_customer.entry(customer.clone()).or_default().push(row),
                    Err(error) => parsed.rejected.push(rejected_line(
                        index,
                        Some(customer.as_str().to_owned()),
                        error.code,
                        error.detail,
                    )),
                }
            }
        }

        response.rejected_count += parsed.unlisted_count + parsed.rejected.len() as u64;
        response.rejected.extend(parsed.rejected);
        response.rejected.truncate(REJECTED_LISTED_MAX);
    }
    Ok(by_customer)
}
