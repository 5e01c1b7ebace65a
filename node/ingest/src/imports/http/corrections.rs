//! Removes or replaces imported purchases. Nothing is applied before the whole body has arrived, and each customer takes one turn.

use crate::events::REJECTED_LISTED_MAX;
use crate::imports::apply::order_owners::add_customers;
use crate::imports::apply::purchases::PURCHASE_LINES;
use crate::imports::apply::rejected_line;
use crate::imports::guard::corrections::objection;
use crate::imports::read::body::{SniffedBody, acquire_permit};
use crate::{batches, lines};
use actix_web::{HttpRequest, web};
use engine::profile::products::ImportedPurchase;
use engine::profile::products::correction::{Corrected, Correction};
use engine::turn::{Command, Reply};
use node_api::import_problems::StoppedFile;
use node_api::purchase::{CORRECTION_LINES_MAX, CorrectionAnswer, CorrectionQuery};
use node_runtime::call_error::Applied;
use node_web::Core;
use node_web::bulk::while_awaited;
use node_web::error::Problem;
use node_web::import_problems;
use node_web::reply::{self, ApiResult};
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::iter;

type Rows = BTreeMap<CustomerId, Vec<ImportedPurchase>>;

/// `POST /v1/imports/purchases/remove`
pub async fn remove(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CorrectionQuery>,
    payload: web::Payload,
) -> ApiResult<CorrectionAnswer> {
    let template = Correction { rows: Vec::new(), is_replacement: false, is_dry_run: true };
    while_awaited(&core, &request, correct(&core, payload, &query, template)).await
}

/// `POST /v1/imports/purchases/replace`
pub async fn replace(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CorrectionQuery>,
    payload: web::Payload,
) -> ApiResult<CorrectionAnswer> {
    let template = Correction { rows: Vec::new(), is_replacement: true, is_dry_run: true };
    while_awaited(&core, &request, correct(&core, payload, &query, template)).await
}

/// Judges the correction by a dry run, and then applies it.
async fn correct(
    core: &Core,
    payload: web::Payload,
    query: &CorrectionQuery,
    template: Correction,
) -> ApiResult<CorrectionAnswer> {
    let _permit = acquire_permit(core)?;
    let mut response = CorrectionAnswer::default();
    let mut by_customer = read_rows(core, payload, &mut response).await?;
    if template.is_replacement {
        if response.rejected_count > 0 {
            return Ok(reply::json(&response));
        }
        by_customer = join_aliases(core, by_customer).await?;
    }

    let name = if template.is_replacement { "replacement" } else { "removal" };
    let is_dry_run = query.dry_run == Some(true);
    if is_dry_run || !query.force {
        let mut preview = add_counts(core, &by_customer, &template, response.clone()).await?;
        preview.objection =
            objection(&by_customer, template.is_replacement, &preview).filter(|_| !query.force);
        if let Some(reason) = preview.objection.as_ref().filter(|_| !is_dry_run || query.check) {
            let row_count = by_customer.values().map(Vec::len).sum::<usize>() as u64;
            let file = StoppedFile::new("purchases", name, reason, row_count, reason.clone(), (core.clock)());
            import_problems::stop(core, &file).await?;
            if !is_dry_run {
                return Err(import_problems::refusal(&file));
            }
        }
        if is_dry_run {
            return Ok(reply::json(&preview));
        }
    }

    import_problems::forget(core, |file| file.is_replaced_by("purchases", name, 0)).await?;
    let template = Correction { is_dry_run: false, ..template };
    Ok(reply::json(&add_counts(core, &by_customer, &template, response).await?))
}

/// Sends the correction to each customer.
async fn add_counts(
    core: &Core,
    by_customer: &Rows,
    template: &Correction,
    mut response: CorrectionAnswer,
) -> Result<CorrectionAnswer, Problem> {
    let calls = by_customer
        .iter()
        .map(|(customer, rows)| (customer.clone(), Correction { rows: rows.clone(), ..*template }));
    for (_, counts) in call_each(core, calls.collect()).await? {
        response.customers += u64::from(counts.removed + counts.added > 0);
        response.removed += counts.removed;
        response.added += counts.added;
        response.unknown_source += counts.unknown_source;
    }
    Ok(response)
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
    while let Some(mut batch) = reader.next_batch().await? {
        line_count += batch.len();
        if line_count > CORRECTION_LINES_MAX {
            let detail =
                format!("a correction has at most {CORRECTION_LINES_MAX} lines; divide it by customer");
            return Err(Problem::too_large("body_too_large", detail));
        }

        add_customers(core, &mut batch).await?;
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
