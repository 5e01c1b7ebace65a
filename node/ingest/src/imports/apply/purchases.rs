//! The lines of an import of purchases. A customer's lines of one batch share a turn, since a customer may have thousands.

use super::{BadLine, ByCustomer, Change, ImportTally, ObjectLines, parse_customer_id};
use crate::batches;
use crate::imports::apply::relay::ImportFormat;
use engine::inputs::event::EventOutcome;
use engine::profile::products::ImportedPurchase;
use engine::turn::{Command, Reply};
use node_api::purchase::PurchaseLine;
use node_runtime::call_error::CallError;
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use std::iter;

pub(crate) const PURCHASE_LINES: ObjectLines<PurchaseLine, ImportedPurchase> =
    ObjectLines { format: ImportFormat::Purchases, validate };

fn validate(line: PurchaseLine) -> Result<(CustomerId, ImportedPurchase), BadLine> {
    let customer = parse_customer_id(&line.customer)?;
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
