//! The lines of an import of purchases. A customer's lines of one batch share a turn, since a customer may have thousands.

use super::subjects::check_subjects;
use super::{BadLine, ByCustomer, Change, ImportTally, ObjectLines, parse_customer_id, rejected_line};
use crate::batches;
use crate::events::EventStatus;
use crate::imports::apply::relay::ImportFormat;
use crate::imports::read::batches::Batches;
use crate::lines::Line;
use actix_web::http::StatusCode;
use engine::inputs::event::EventOutcome;
use engine::profile::products::ImportedPurchase;
use engine::turn::{Command, Reply};
use node_api::purchase::{ANY_PURCHASE, PurchaseLine};
use node_runtime::call_error::CallError;
use node_web::Core;
use node_web::error::Problem;
use playbook::base::customer_id::CustomerId;
use playbook::sources::UnknownSubjects;
use serde::Deserialize;
use std::collections::HashSet;
use std::iter;

const UNKNOWN_SALE: &str = "unknown_sale";
const UNMATCHED_RETURN: &str = "unmatched_return";

pub(crate) const PURCHASE_LINES: ObjectLines<PurchaseLine, ImportedPurchase> =
    ObjectLines { format: ImportFormat::Purchases, validate };

fn validate(line: PurchaseLine) -> Result<(CustomerId, ImportedPurchase), BadLine> {
    let customer = match (&line.customer, &line.returns) {
        (Some(id), _) => parse_customer_id(id)?,
        (None, Some(order)) if order != ANY_PURCHASE => {
            let detail = format!(
                "not exactly one customer has the order {order}; import its sale with that id first, or name the customer"
            );
            return Err(BadLine { customer: None, code: UNKNOWN_SALE, detail });
        }
        (None, _) => {
            return Err(BadLine {
                customer: None,
                code: "bad_request",
                detail: "missing field `customer`".into(),
            });
        }
    };
    match line.into_purchase() {
        Ok(purchase) => Ok((customer, purchase)),
        Err(error) => Err(BadLine::invalid_field(customer.as_str(), error)),
    }
}

impl Change for ImportedPurchase {
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>) {
        let calls = changes.into_iter().map(|(customer, lines)| {
            let (indexes, purchases): (Vec<u64>, _) = lines.into_iter().unzip();
            (customer, iter::once((indexes, Command::ImportPurchases(purchases))))
        });
        let created =
            batches::run_commands(core, calls, tally.earlier_attempt, |customer, indexes, reply| {
                count(tally, customer, indexes, reply);
            })
            .await;
        tally.response.created += created;
    }
}

/// The number of different customers that the lines name and that do not exist. It keeps 8 bytes for each customer.
pub(crate) async fn count_unknown_customers(core: &Core, mut batches: Batches) -> Result<u64, Problem> {
    #[derive(Deserialize)]
    struct Named {
        customer: String,
    }
    let customer_of =
        |line: Line| CustomerId::new(&serde_json::from_slice::<Named>(&line.text.ok()?).ok()?.customer);

    let mut seen = HashSet::new();
    let mut unknown_count = 0;
    while let Some(batch) = batches.next(core).await? {
        let customers = Vec::from_iter(
            batch.into_iter().flatten().filter_map(customer_of).filter(|id| seen.insert(id.hash64())),
        );
        for status in check_subjects(core, UnknownSubjects::Reject, customers.iter()).await.into_values() {
            if let EventStatus::Retry(reason) = status {
                return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", reason));
            }
            unknown_count += 1;
        }
    }
    Ok(unknown_count)
}

/// Counts the outcomes of one customer's lines.
fn count<F>(
    tally: &mut ImportTally<F>,
    customer: &CustomerId,
    indexes: Vec<u64>,
    reply: Result<Reply, CallError>,
) {
    match reply {
        Ok(Reply::Events(outcomes)) => {
            for (index, outcome) in indexes.into_iter().zip(outcomes) {
                match outcome {
                    EventOutcome::Accepted => tally.response.applied += 1,
                    EventOutcome::Duplicate => tally.response.unchanged += 1,
                    EventOutcome::Unmatched { is_new } => {
                        tally.response.applied += u64::from(is_new);
                        tally.response.unchanged += u64::from(!is_new);
                        let detail = "the return matches no purchase; it is stored, and counts once its sale is imported";
                        tally.add_waiting(rejected_line(
                            index,
                            Some(customer.as_str().to_owned()),
                            UNMATCHED_RETURN,
                            detail.to_owned(),
                        ));
                    }
                    EventOutcome::Rejected(refusal) => {
                        tally.add(index, customer, Ok(Reply::Refused(refusal)));
                    }
                }
            }
        }
        failure => {
            for index in indexes {
                tally.add(index, customer, failure.clone());
            }
        }
    }
}
